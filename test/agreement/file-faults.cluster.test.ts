import { readFile, writeFile } from 'node:fs/promises'
import { connect } from '@caskade/client'
import { cursorOf, newEncryptionKey } from '@caskade/engine'
import { createTestCluster } from '@caskade/server/testing'
import { expect, test, vi } from 'vitest'
import { scratch } from '../backup/runner.js'
import { caskade } from '../backup/served.js'
import { latin1, recordsOfServer } from '../support/stored-records.js'
import { contentsOf } from './contents.js'
import { compareIndexes, createIndexes } from './index-checks.js'
import { faults } from './leader-faults.js'
import { indexedPrefix } from './operations.js'

const call = { timeoutMs: 60_000 }
/** First byte of the fences that nodes submit in the background after a catalog change, such as a new index. */
const fenceKind = 16
const keys = Array.from({ length: 2400 }, (_, i) => `${i % 6 === 0 ? indexedPrefix : 'plain:'}${i}`)
const put = (key: string, n: number) => `{"key": "${key}", "value": {"group":${n % 3},"tags":["x"]}}\n`
const members = Array.from({ length: 400 }, (_, i) => `"${`${i}`.padStart(60, '0')}"`).join(', ')
const list = (key: string) => `{"key": "${key}", "type": "list", "members": [${members}]}\n`
const [deleted, kept] = [keys.slice(0, 50), keys.slice(50)]
const lastPuts = kept.map(put)
const bucketKeys = Array.from({ length: 300 }, (_, i) => `m:${i}`)
const input = [
  list('!'),
  ...bucketKeys.map(put),
  ...keys.map(put),
  ...deleted.map((key) => `{"type": "delete", "key": "${key}"}\n`),
  ...bucketKeys.slice(0, 50).map((key) => `{"type": "delete", "key": "${key}"}\n`),
  ...lastPuts,
  list('~'),
]
const expected = [list('!'), ...lastPuts.toSorted(), list('~')].join('')

test.for(Object.keys(faults))(
  'an import and an export survive %s, with indexes, collections, history, a multi-master bucket and encryption',
  { timeout: 400_000 },
  async (fault) => {
    const config = { encryption: { keys: [newEncryptionKey()] }, requestTimeoutMs: 30_000 }
    await using cluster = await createTestCluster({ nodes: 4, partitions: 8, config })
    await using client = await connect(`caskade://${cluster.host}:${cluster.port}`, {}, call)
    const history = client.history(call)
    await history.set({})
    const bucket = { method: 'PUT', headers: { 'content-type': 'application/json' }, body: '{"kind":"multi-master"}' }
    expect((await fetch(`${cluster.node(1).url}/api/v1/buckets/m:`, bucket)).ok).toBe(true)
    await createIndexes(client.indexes(call))
    const { newest } = (await history.status()) as { newest: string }

    /** The fault strikes the node of the command's URL, at its second write or page. Later ones wait for it. */
    async function struck(method: 'submit' | 'page', ...words: string[]): Promise<() => Promise<unknown>> {
      await vi.waitFor(() => expect(kept.map((key) => cluster.leaderOf(key).number)).toContain(2), 90_000)
      await cluster.ready()
      const { server, url } = cluster.node(2)
      const owner = method === 'page' ? server.clusterParts!.scans : server.partitions!
      const spied = owner as unknown as Record<typeof method, (...args: unknown[]) => Promise<never>>
      const original = spied[method].bind(owner)
      let requests = 0
      let repair: Promise<() => Promise<unknown>> | undefined
      vi.spyOn(spied, method).mockImplementation(async (...args: unknown[]) => {
        if (method === 'submit' && (args[3] as Uint8Array)[0] === fenceKind) return original(...args)
        if (++requests === 2) repair = faults[fault]!(cluster)
        else await repair
        if (method === 'page') await repair
        return original(...args)
      })
      expect(await caskade(...words, '--url', url)).toEqual({ code: 0, text: expect.any(String) })
      expect(repair).toBeDefined()
      return repair!
    }

    const path = scratch()
    await writeFile(path('in'), input.join(''))
    const repair = await struck('submit', 'import', path('in'), '--batch-records', '50', '--jobs', '2')
    await repair()
    await struck('page', 'export', path('out'))
    const [header, ...lines] = (await readFile(path('out'), 'utf8')).split(/(?<=\n)/)
    expect(JSON.parse(header!).buckets).toMatchObject([{ prefix: 'm:' }])
    const isOfBucket = (line: string): boolean => JSON.parse(line).key.startsWith('m:')
    expect(lines.filter((line) => !isOfBucket(line)).join('')).toBe(expected)
    expect(lines.filter(isOfBucket).toSorted()).toEqual(bucketKeys.map(put).slice(50).toSorted())
    await compareIndexes('the cluster', client.indexes(call), contentsOf(await recordsOfServer(client)))
    const isDeleted = new Map<string, boolean>()
    let since = newest
    await vi.waitFor(async () => {
      const { id, changes, end } = await history.read({ since, database: 0 })
      since = cursorOf(id, end)
      for (const { type, key } of changes) isDeleted.set(latin1(key), type === 'delete')
      expect(keys.map((key) => isDeleted.get(key))).toEqual(keys.map((key) => deleted.includes(key)))
    }, 60_000)
  },
)
