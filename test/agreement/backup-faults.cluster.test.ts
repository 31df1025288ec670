import { once } from 'node:events'
import { readdirSync } from 'node:fs'
import { type AddressInfo, createServer } from 'node:net'
import { type BackupEvent, backup, type RestoreProgress, restore } from '@caskade/backup'
import { decodeRecords } from '@caskade/backup/internal'
import { type Client, connect } from '@caskade/client'
import { newEncryptionKey } from '@caskade/engine'
import { createTestCluster, type TestCluster } from '@caskade/server/testing'
import { expect, onTestFinished, test, vi } from 'vitest'
import { restoreKey as key, Runner, scratch, writeKey } from '../backup/runner.js'
import { latin1, recordsOfServer } from '../support/stored-records.js'
import { type Contents, contentsOf, expectSame } from './contents.js'
import { compareIndexes, createIndexes } from './index-checks.js'
import { indexedPrefix } from './operations.js'

const call = { timeoutMs: 60_000 }
const options = { key: writeKey, once: true, partBytes: 1 << 20, progressEveryMs: 0, jobs: 2 }

interface Served {
  readonly cluster: TestCluster
  /** It was given only the address of node 1. */
  readonly client: Client
}

/** With encrypted files and a history. */
async function serve(nodes: number, configOf: (node: number) => object = () => ({})): Promise<Served> {
  const encryption = { keys: [newEncryptionKey()] }
  const config = (node: number) => ({ encryption, requestTimeoutMs: 30_000, ...configOf(node) })
  const cluster = await createTestCluster({ nodes, partitions: 8, config })
  onTestFinished(() => cluster.close())
  const client = await connect(`caskade://${cluster.host}:${cluster.port}`, {}, call)
  onTestFinished(() => client.close())
  await client.history(call).set({})
  return { cluster, client }
}

async function putMany(client: Client, prefix: string, count: number, valueAt: (i: number) => string): Promise<void> {
  for (let at = 0; at < count; at += 50) {
    const records = Array.from({ length: 50 }, (_, i) => [`${prefix}${at + i}`, valueAt(at + i), 0, 0])
    await client.rawCommand(['CASKADE.LOAD', ...records.flat()], call)
  }
}

/** Indexed records, collections, and two adjacent multi-master buckets between `count` long values on each side. */
async function fill({ client }: Served, count: number, bucketCount = 100): Promise<void> {
  await createIndexes(client.indexes(call))
  await putMany(client, indexedPrefix, 200, (i) => JSON.stringify({ group: i % 3, tags: ['x'] }))
  const words = Array.from({ length: 400 }, (_, i) => `${i}`.padStart(60, '0'))
  for (const name of ['RPUSH', 'HSET', 'SADD', 'ZADD']) await client.rawCommand([name, name, ...words], call)
  for (const prefix of ['L', 'O']) await putMany(client, prefix, count, (i) => `${i}`.padEnd(20_000, '.'))
  for (const prefix of ['M', 'N']) {
    const settings = JSON.stringify({ kind: 'multi-master', rule: prefix === 'M' ? 'lww' : 'siblings' })
    await client.rawCommand(['CASKADE.BACKUP', 'BUCKET', prefix, settings], call)
    await putMany(client, prefix, bucketCount, (i) => `${i}`.padEnd(prefix === 'M' || count === 0 ? 20_000 : 0, '.'))
  }
  // More siblings than a client can write.
  await client.rawCommand(['CASKADE.LOAD', ...Array.from({ length: 40 }, (_, i) => ['N1', i >> 1, 0, 0]).flat()], call)
}

async function siblingsOf({ client }: Served): Promise<string[]> {
  const found: string[] = []
  for (let after = 'Lz'; after !== '' && after < 'O';) {
    const [last, page] = (await client.rawCommand(['CASKADE.DUMP', after], call)) as [Buffer, Buffer]
    for (const { kind, key, value } of decodeRecords(page))
      if (kind === 'sibling') found.push(`${latin1(key)} ${latin1(value.subarray(0, 3))}`)
    after = String(last)
  }
  return found.sort()
}

/** A server gives restored records new versions. */
const bare = (contents: Contents): Contents =>
  new Map(Array.from(contents, ([key, record]) => [key, { ...record, version: 0 }]))

async function expectAgreement(from: Served, to: Served, records: number): Promise<void> {
  const restored = contentsOf(await recordsOfServer(to.client))
  expectSame('the restore differs', bare(restored), bare(contentsOf(await recordsOfServer(from.client))))
  await compareIndexes('the restore', to.client.indexes(call), restored)
  const siblings = await siblingsOf(from)
  expect(siblings.length).toBeGreaterThan(200)
  expect(await siblingsOf(to)).toEqual(siblings)
  expect(records).toBe(restored.size + new Set(siblings.map((each) => each.split(' ')[0])).size)
}

/**
 * Counts the commands that go to leaders. With the fourth under way, a leader is killed. With the twelfth, it returns and
 * a node joins. The eighteenth waits for the end of the move. The result tells whether all that has happened.
 */
function strikeDuringCommands({ cluster, client }: Served, meanwhile = async (): Promise<void> => {}): () => boolean {
  const faults: Record<number, () => Promise<unknown>> = {
    4: () => cluster.kill(2),
    12: () =>
      cluster
        .restart(2)
        .then(meanwhile)
        .then(() => cluster.add()),
    18: () =>
      vi.waitFor(
        () => expect([...'abcdefghijklmnop'].map((name) => cluster.leaderOf(name).number)).toContain(4),
        90_000,
      ),
  }
  let count = 0
  let struck: Promise<unknown> = Promise.resolve()
  function watch(watched: typeof client): typeof client {
    const send = watched.rawCommand.bind(watched)
    vi.spyOn(watched, 'rawCommand').mockImplementation(async (args, options, slot) => {
      if (slot === undefined) return send(args, options)
      struck = struck.then(faults[++count])
      return (await Promise.all([send(args, options, slot), struck]))[0]
    })
    return watched
  }
  // A restore sends its records on connections of its own.
  const connectAgain = client.rawConnect.bind(client)
  vi.spyOn(watch(client), 'rawConnect').mockImplementation((...args) => connectAgain(...args).then(watch))
  return () => count > 18
}

/** The faults strike while the records of this kind of bucket are under way. */
const fillings = [
  { kind: 'strong', count: 300, bucketCount: 100 },
  { kind: 'multi-master', count: 0, bucketCount: 450 },
]

test.for(fillings)(
  'a base and a restore each survive a killed leader and a move: $kind',
  { timeout: 400_000 },
  async ({ count, bucketCount }) => {
    const target = scratch()('target')
    const from = await serve(3)
    await fill(from, count, bucketCount)
    const wasBaseStruck = strikeDuringCommands(from, async () => {
      for (const line of [
        'DEL L0 O0',
        'MSET L1 new O1 new',
        'LTRIM RPUSH 100 300',
        `SET ${indexedPrefix}1 {"group":2}`,
      ])
        await from.client.rawCommand(line.split(' '), call)
    })
    await backup(from.client, target, options)
    const to = await serve(3)
    const wasRestoreStruck = strikeDuringCommands(to)
    const { records } = await restore(target, to.client, { key, jobs: 2 })
    expect([wasBaseStruck(), wasRestoreStruck()]).toEqual([true, true])
    await expectAgreement(from, to, records)
  },
)

test('both go on after each interruption, also if advertised addresses are silent or of another database', {
  timeout: 400_000,
}, async () => {
  const [target, workDirectory] = ['target', 'work'].map(scratch()) as [string, string]
  const silent = createServer((socket) => socket.resume().on('error', () => {})).listen(0, '127.0.0.1')
  onTestFinished(() => void silent.close())
  await once(silent, 'listening')
  await using other = await createTestCluster({ config: { password: 'of another database' } })
  const ports = [(silent.address() as AddressInfo).port, other.port]
  const config = (node: number) => (node > 1 ? { advertiseResp: `127.0.0.1:${ports[node - 2]}` } : {})
  const from = await serve(3, config)
  await fill(from, 100)

  /** Stops the work whenever it reports more records, and begins it again. Resolves to its result. */
  async function interrupted<T>(
    work: (signal: AbortSignal, seen: (records: number) => void) => Promise<T>,
  ): Promise<T> {
    for (let [stops, most] = [0, 0]; ; stops++) {
      const stop = new AbortController()
      const seen = (records: number) => {
        if (records > 0) expect(records).toBeGreaterThanOrEqual(most)
        if (records > most) stop.abort()
        most = Math.max(most, records)
      }
      try {
        const result = await work(stop.signal, seen)
        expect(stops).toBeGreaterThan(3)
        return result
      } catch (error) {
        if ((error as Error).name !== 'AbortError') throw error
      }
    }
  }
  const events: Extract<BackupEvent, { type: 'progress' }>[] = []
  await interrupted((signal, seen) => {
    const onEvent = (event: BackupEvent) => event.type === 'progress' && events.push(event) && seen(event.records)
    return backup(from.client, target, { ...options, signal, onEvent })
  })
  expect(events.some(({ fraction = 0, bucket }) => fraction > 0 && fraction < 1 && !bucket)).toBe(true)
  expect(events.map(({ bucket }) => bucket)).toContain('M')

  // The last slice gets more changes than one job merges.
  const runner = new Runner(from.client, target, { pieceEveryMs: 200 })
  await putMany(from.client, 'zz', 500, (i) => `${i}`.padEnd(20_000, '.'))
  await runner.reach(Date.now() + 300)
  await runner.stop()
  const to = await serve(3, config)
  const { records } = await interrupted((signal, seen) => {
    const onProgress = (progress: RestoreProgress) => seen(progress.records)
    return restore(target, to.client, { key, workDirectory, jobs: 1, signal, onProgress })
  })
  expect(readdirSync(workDirectory)).toEqual([])
  await expectAgreement(from, to, records)
})

test('a client that would skip multi-master changes is refused', async () => {
  const older = { rawCommand() {}, async close() {} }
  await expect(backup(older, scratch()('target'), options)).rejects.toThrow('too old for "@caskade/backup"')
})
