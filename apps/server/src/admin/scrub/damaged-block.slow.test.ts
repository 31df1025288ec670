import { createHash } from 'node:crypto'
import { closeSync, openSync, readdirSync, readFileSync, statSync, writeSync } from 'node:fs'
import { join } from 'node:path'
import { hiddenPrefix, hiddenSpace, newEncryptionKey, type Store } from '@caskade/engine'
import { ciCases } from '@caskade/engine/testing'
import { expect, test, vi } from 'vitest'
import { createTestCluster } from '../../test-cluster/index.js'
import { redisClient } from '../../testing/redis-client.js'

const pollOptions = { timeout: 90_000, interval: 100 }
const numbers = Array.from({ length: 3000 }, (_, i) => i)
const noiseOf = (text: string): string => createHash('sha256').update(text).digest('hex')
const writesOf = (i: number, round: string): string[] => [
  `SET order:${i} {"name":"${noiseOf(round + i)}"}`,
  `HSET hash:${i % 4} ${i} ${noiseOf(i + round)}`,
]

/** Returns all records of the store as strings, including internal ones such as index entries. */
function recordsOf(store: Store): string[] {
  return Array.from(
    store.borrowRange({}),
    ({ keyBytes, keyStart, keyEnd, bytes, valueStart, valueEnd, tag, stamp }) => {
      const parts = [keyBytes.subarray(keyStart, keyEnd), bytes.subarray(valueStart, valueEnd)]
      return [...parts.map((part) => Buffer.from(part).toString('latin1')), tag, stamp].join(' ')
    },
  )
}

const tablesOf = ({ directory }: Store): string[] =>
  readdirSync(directory).flatMap((name) => (name.endsWith('.sst') ? join(directory, name) : []))

/** If the store has flushed by itself, the newest table has only the few records that came afterwards. */
function flipInLargestTable(store: Store, except: readonly string[], part: number): void {
  const paths = tablesOf(store).filter((path) => !except.includes(path))
  const path = paths.sort((a, b) => statSync(a).size - statSync(b).size).at(-1)!
  const bytes = readFileSync(path)
  const at = Math.floor(bytes.length * part)
  const file = openSync(path, 'r+')
  writeSync(file, Buffer.of(bytes[at]! ^ 1), 0, 1, at)
  closeSync(file)
}

const spaceOf = (key: Uint8Array): string =>
  Object.entries(hiddenSpace).find(([, space]) => Buffer.from(key).indexOf(hiddenPrefix(space)) === 0)?.[0] ?? 'plain'

// Only strong partitions have collection B-tree pages, index entries and a change history. Corrupt blocks of
// multi-master records are tested in damage.slow.test.ts.
test.each(ciCases(['encrypted', 'plain'], 0))(
  'a block of pages, index entries, history or values in %s files heals with less than a twentieth of the records',
  async (files) => {
    await using cluster = await createTestCluster({
      nodes: 3,
      partitions: 8,
      config: () => ({
        requestTimeoutMs: 60_000,
        ...(files === 'encrypted' && { encryption: { keys: [newEncryptionKey()] } }),
      }),
    })
    const client = await redisClient(cluster.node(1).server)
    const run = async (commands: string[]): Promise<void> =>
      expect((await client.all(...commands)).filter((reply) => reply.startsWith('-'))).toEqual([])
    const { store, partitions } = cluster.node(2).server
    const differences = (): string[] => {
      const own = new Set(recordsOf(store))
      return [...recordsOf(cluster.node(1).server.store).filter((record) => !own.delete(record)), ...own]
    }
    await run(['CASKADE.HISTORY ON', 'CASKADE.INDEX CREATE by-name order: name'])
    await expect.poll(() => client.last('CASKADE.INDEX LIST'), pollOptions).toContain('"isReady":true')
    await run(numbers.flatMap((i) => writesOf(i, 'old')))
    await expect.poll(differences, pollOptions).toEqual([])
    await store.compactRange()
    const compacted = tablesOf(store)
    // Overwrite or delete every record, so that each block of the next flushed SSTable shadows older records.
    await run(
      numbers.flatMap((i) => (i % 3 === 0 ? [`DEL order:${i}`, `HDEL hash:${i % 4} ${i}`] : writesOf(i, 'new'))),
    )
    await expect.poll(differences, pollOptions).toEqual([])
    await store.flush()

    using discard = vi.spyOn(store.healing!, 'discardDamagedBlocks')
    const records = recordsOf(store).length
    for (const part of [0.02, 0.14, 0.6, 0.96]) {
      const { sequence } = store.stats()
      flipInLargestTable(store, compacted, part)
      for await (const { damage } of store.healing!.checkFiles()) if (damage !== undefined) break
      await run(numbers.slice(0, 10).flatMap((i) => writesOf(i, `${part}`)))
      await expect.poll(() => partitions!.node.files!.damage.partitions, pollOptions).toBe(0)
      await expect.poll(differences, pollOptions).toEqual([])
      // The repair must touch less than 5 % of the records. Each record that it deletes or fetches advances the store's
      // sequence number.
      expect((store.stats().sequence - sequence) / records).toBeLessThan(0.05)
      await cluster.ready()
    }
    expect(discard.mock.settledResults.map(({ value }) => spaceOf(value.gte))).toEqual([
      'page',
      'index',
      'history',
      'plain',
    ])
  },
)
