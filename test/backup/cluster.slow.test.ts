import { existsSync, writeFileSync } from 'node:fs'
import { setTimeout as sleep } from 'node:timers/promises'
import { backup, listBackup, restore } from '@caskade/backup'
import { connect } from '@caskade/client'
import { openStore, wallMsOf } from '@caskade/engine'
import { rounds, SeededRandom } from '@caskade/engine/testing'
import { RespClient } from '@caskade/loadgen/testing'
import type { TestCluster } from '@caskade/server/testing'
import { open } from 'caskade'
import { expect, onTestFinished, test } from 'vitest'
import { hasRestored, killed, Runner, restoreKey, scratch, writeKey } from './runner.js'
import { clusterOf, timeoutMs, urlOf } from './served.js'

const key = restoreKey

async function call({ port }: { port: number }, ...commands: string[]): Promise<string> {
  const client = await RespClient.connect(port)
  let reply = ''
  for (const command of commands) reply = await client.call(...command.split(' '))
  client.close()
  return reply
}

async function ask({ url }: TestCluster, method: string, path: string, body?: object) {
  const headers = { 'content-type': 'application/json' }
  const response = await fetch(`${url}/api/v1/${path}`, {
    method,
    ...(body && { headers, body: JSON.stringify(body) }),
  })
  return (await response.json()) as Record<string, unknown>
}

async function recordsIn(directory: string): Promise<Map<string, string>> {
  await using store = await openStore(directory, { readOnly: true })
  return new Map(Array.from(store.scan(), ({ key, value }) => [String(Buffer.from(key)), String(Buffer.from(value))]))
}

/** Writes single keys, whose versions it notes, and pairs of keys in transactions. */
async function startWriters(cluster: TestCluster) {
  const client = await connect(urlOf(cluster))
  const random = new SeededRandom(1)
  const writes: { key: string; value: string | undefined; ms: number }[] = []
  let isOver = false
  const repeat = async (write: (step: number) => Promise<unknown>) => {
    for (let step = 0; !isOver; step++) await Promise.all([write(step), sleep(5)])
  }
  const ended = Promise.all([
    ...[0, 1].map((writer) =>
      repeat(async (step) => {
        const [key, value] = [`single:${writer}:${random.below(30)}`, random.chance(0.8) ? `${step}` : undefined]
        const operation = value === undefined ? { type: 'delete' as const, key } : { type: 'put' as const, key, value }
        const version = await client.write([operation], { timeoutMs })
        if (version !== 0) writes.push({ key, value, ms: wallMsOf(version!) })
      }),
    ),
    ...[0, 1, 2].map((pair) =>
      repeat((step) =>
        client.write(
          ['a', 'z'].map((side) => ({ type: 'put', key: `${side}:${pair}`, value: `${step}` })),
          { timeoutMs },
        ),
      ),
    ),
  ])
  ended.catch(() => {})
  const stop = async () => {
    isOver = true
    await ended.finally(() => client.close())
  }
  onTestFinished(stop)
  const more = (count: number) =>
    expect.poll(() => writes.length, { timeout: 90_000 }).toBeGreaterThan(writes.length + count)
  return { writes, stop, more }
}

type Writes = Awaited<ReturnType<typeof startWriters>>['writes']

const singlesOf = (records: Iterable<readonly [string, unknown]>) =>
  Object.fromEntries([...records].filter(([key, value]) => key.startsWith('single:') && value !== undefined))

const singlesAt = (writes: Writes, atMs: number) =>
  singlesOf(new Map(writes.filter(({ ms }) => ms <= atMs).map(({ key, value }) => [key, value])))

function expectCompletePairs(records: Map<string, unknown>): void {
  for (const pair of [0, 1, 2]) expect(records.get(`a:${pair}`)).toBe(records.get(`z:${pair}`))
}

test('five nodes are restored to random moments, in a directory and on three nodes; a node, a runner and a restore are killed', async () => {
  const inside = scratch()
  const { cluster, db } = await clusterOf(5)
  const { writes, stop, more } = await startWriters(cluster)
  await more(30)
  writeFileSync(inside('write.key'), writeKey)
  writeFileSync(inside('restore.key'), restoreKey)
  const run = ['backup', 'run', inside('target'), '--key-file', inside('write.key'), '--url', cluster.url]
  await killed(run, () => existsSync(inside('target/bases')))
  await more(30)
  const start = () => new Runner(db, inside('target'), { pieceEveryMs: 100, baseEveryMs: 1500 })
  const first = start()
  await first.reach(1)
  await more(50)
  const second = start()
  await cluster.kill(3)
  await more(50)
  await first.stop()
  await cluster.restart(3)
  await more(50)
  await stop()
  await second.reach(Math.max(...writes.map(({ ms }) => ms)))
  await second.stop()
  expect((await ask(cluster, 'GET', 'status')).backup).toMatchObject({ restorableAt: second.restorableMs })
  await cluster.close()

  const { spans } = await listBackup(inside('target'))
  const covered = writes.filter(({ ms }) => spans.some(({ from, to }) => +from < ms && ms <= +to))
  expect(covered.length).toBeGreaterThan(100)
  const random = new SeededRandom(2)
  for (let i = 0; i < rounds(20, 6); i++) {
    const at = new Date(random.pick(covered).ms - (i % 2))
    await restore(inside('target'), inside(`${i}`), { key, at })
    const records = await recordsIn(inside(`${i}`))
    expect(singlesOf(records)).toEqual(singlesAt(writes, +at))
    expectCompletePairs(records)
  }

  const three = await clusterOf(3)
  const at = new Date(random.pick(covered).ms)
  const flags = ['--key-file', inside('restore.key'), '--at', at.toISOString(), '--work-dir', inside('')]
  await killed(['restore', inside('target'), ...flags, '--url', three.cluster.url, '--bytes-per-second', '1'], () =>
    hasRestored(three.db, 'a:0'),
  )
  const stopping = new AbortController()
  const onProgress = ({ records }: { records: number }) => records > 0 && stopping.abort(new Error('stopped'))
  await expect(restore(inside('target'), three.db, { key, at, signal: stopping.signal, onProgress })).rejects.toThrow(
    'stopped',
  )
  await restore(inside('target'), three.db, { key, at })
  const records = new Map<string, unknown>()
  for await (const { key, value } of three.db.scan()) records.set(key, value)
  expect(singlesOf(records)).toEqual(singlesAt(writes, +at))
  expectCompletePairs(records)
  expect(records.size).toBe(Object.keys(singlesOf(records)).length + 6)
  await expect(restore(inside('target'), three.db, { key })).rejects.toThrow('the database is not empty')
})

test('any of five members makes a backup of all records at one moment, and leaves the history off', async () => {
  const { cluster, db } = await clusterOf(5)
  const { writes, stop, more } = await startWriters(cluster)
  const backups: { path: string; before: number }[] = []
  for (let round = 0; round < rounds(4, 2); round++) {
    await more(30)
    const before = writes.length
    const made = cluster.nodes.slice(round, round + 2).map(({ url }) => ask({ url } as never, 'POST', 'checkpoint', {}))
    for (const answer of await Promise.all(made)) {
      expect(answer.error).toBeUndefined()
      backups.push({ path: answer.path as string, before })
    }
  }
  await stop()
  expect(await call(cluster.node(5), 'SAVE')).toBe('+OK\r\n')
  expect(await db.history()).toMatchObject({ isOn: false })
  for (const { path, before } of backups) {
    const records = await recordsIn(path)
    expectCompletePairs(records)
    // The state after some write, and not before one that was acknowledged when the backup began.
    const earliestMs = Math.max(...writes.slice(0, before).map(({ ms }) => ms))
    const found = singlesOf(records)
    const isOfMoment = (ms: number) => {
      const [earlier, later] = [singlesAt(writes, ms - 1), singlesAt(writes, ms)]
      return Object.keys({ ...found, ...later, ...earlier }).every((key) =>
        [earlier[key], later[key]].includes(found[key]),
      )
    }
    expect(writes.some(({ ms }) => ms >= earliestMs && isOfMoment(ms))).toBe(true)
  }
})

test('a backup has all databases, expiries, buckets with their settings, and siblings', async () => {
  const inside = scratch()
  const { cluster, db } = await clusterOf(3)
  await call(cluster, 'SET session:old forever', 'SET short x PXAT 4000000000000', 'SELECT 7', 'SET in-seven 7')
  await ask(cluster, 'PUT', 'buckets/session:', { kind: 'strong', ttlSeconds: 3600 })
  await ask(cluster, 'PUT', 'buckets/cart:', { kind: 'multi-master', rule: 'siblings', siblingsMax: 5 })
  for (const value of ['apple', { pears: 2 }]) await ask(cluster, 'PUT', 'kv/cart:1', { value })
  await ask(cluster, 'PUT', 'kv/cart:2', { value: 'plum' })
  await backup(db, inside('target'), { key: writeKey, once: true })

  expect(await restore(inside('target'), inside('all'), { key })).toMatchObject({
    records: 5,
    omittedBuckets: [],
    pendingBuckets: ['cart:', 'session:'],
  })
  const inDirectory = await restore(inside('target'), inside('data'), { key, buckets: false })
  expect(inDirectory).toMatchObject({ records: 3, omittedBuckets: ['cart:', 'session:'] })

  const restored = await clusterOf(1)
  expect((await restore(inside('target'), restored.db, { key })).records).toBe(5)
  expect(await ask(restored.cluster, 'GET', 'buckets')).toEqual(await ask(cluster, 'GET', 'buckets'))
  const siblings = [{ value: { pears: 2 } }, { value: 'apple' }]
  expect(await ask(restored.cluster, 'GET', 'kv/cart:1')).toMatchObject({ siblings })
  expect(await ask(restored.cluster, 'GET', 'kv/cart:2')).not.toHaveProperty('siblings')
  for (const commands of [['SELECT 7', 'GET in-seven'], ['PEXPIRETIME short'], ['TTL session:old'], ['GET cart:2']])
    expect(await call(restored.cluster, ...commands)).toBe(await call(cluster, ...commands))
})

test('records go from five replicas to one and back, and a bucket gets the N that its cluster allows', async () => {
  const inside = scratch()
  const [five, one] = [await clusterOf(5, undefined, 5), await clusterOf(2, undefined, 1)]
  await ask(five.cluster, 'PUT', 'buckets/cart:', { kind: 'multi-master' })
  const keys = ['cart:', 'key:'].flatMap((prefix) => Array.from({ length: 20 }, (_, i) => `${prefix}${i}`))
  for (const name of keys) await five.db.put(name, name)
  await backup(five.db, inside('five'), { key: writeKey, once: true })
  expect(await restore(inside('five'), one.db, { key })).toMatchObject({ records: 40, loweredBuckets: ['cart:'] })
  expect(await ask(one.cluster, 'GET', 'buckets/cart:')).toMatchObject({ n: 1, r: 1, w: 1 })

  const { path } = await ask(one.cluster, 'POST', 'checkpoint', {})
  expect((await recordsIn(path as string)).size).toBe(20)
  await backup(one.db, inside('one'), { key: writeKey, once: true })
  const again = await clusterOf(1, undefined, 5)
  expect(await restore(inside('one'), again.db, { key })).not.toHaveProperty('loweredBuckets')
  expect(await Promise.all(keys.map((name) => again.db.get(name)))).toEqual(keys)
})

test('buckets and indexes come back as they were at the moment, also before the next base is complete', async () => {
  const inside = scratch()
  const { cluster, db } = await clusterOf(1)
  await ask(cluster, 'PUT', 'buckets/session:', { kind: 'strong', ttlSeconds: 3600 })
  await ask(cluster, 'PUT', 'buckets/cart:', { kind: 'multi-master' })
  await call(cluster, 'SET cart:old apple', 'SET kept 1')
  await db.createIndex('by-city', { prefix: 'user:', paths: ['city'] })
  await backup(db, inside('target'), { key: writeKey, once: true })
  // At this pace it completes no base that has a record.
  const runner = new Runner(db, inside('target'), { bytesPerSecond: 0.001 })
  const stateOf = async (of: TestCluster) => ({
    buckets: await ask(of, 'GET', 'buckets'),
    indexes: JSON.stringify(await ask(of, 'GET', 'indexes')).match(/by-\w+/g),
    keys: await call(of, 'KEYS *'),
  })
  const moment = async () => {
    // The piece that is under way may have the settings of before.
    const reports = runner.count('restorable')
    await expect.poll(() => runner.count('restorable'), { timeout: 60_000 }).toBeGreaterThan(reports + 1)
    await runner.reach(Date.now())
    return { at: new Date(runner.restorableMs), state: await stateOf(cluster) }
  }
  const before = await moment()
  await ask(cluster, 'PUT', 'buckets/session:', { ttlSeconds: 60 })
  await call(cluster, 'DEL cart:old')
  await ask(cluster, 'DELETE', 'buckets/cart:')
  await call(cluster, 'SET cart:new plum')
  await ask(cluster, 'DELETE', 'indexes/by-city')
  await db.createIndex('by-age', { prefix: 'user:', paths: ['age'] })
  const after = await moment()
  await runner.stop()
  expect(runner.count('base')).toBe(0)
  expect([before.state.indexes, after.state.indexes]).toEqual([['by-city'], ['by-age']])
  expect(after.state.buckets).not.toEqual(before.state.buckets)

  for (const { at, state } of [before, after]) {
    const restored = await clusterOf(1)
    await restore(inside('target'), restored.db, { key, at })
    expect(await stateOf(restored.cluster)).toEqual(state)
  }
})

test('indexes come back with every kind of restore', async () => {
  const inside = scratch()
  const { cluster, db } = await clusterOf(3)
  await db.createIndex('by-city', { prefix: 'user:', paths: ['city'] })
  for (const [i, city] of ['Oslo', 'Rome', 'Oslo'].entries()) await db.put(`user:${i}`, { city })
  await backup(db, inside('target'), { key: writeKey, once: true })
  const inOslo = async (restored: Pick<typeof db, 'query'>) => {
    const keys: string[] = []
    for await (const entry of restored.query('by-city', { eq: ['Oslo'] })) keys.push(entry.key)
    return keys.sort()
  }
  const wanted = ['user:0', 'user:2']

  const empty = await clusterOf(3)
  for (const to of [empty.db, inside('data')]) await restore(inside('target'), to, { key })
  expect(await inOslo(empty.db)).toEqual(wanted)
  await using inDirectory = await open(inside('data'))
  expect(await inOslo(inDirectory)).toEqual(wanted)

  await using copied = await open((await ask(cluster, 'POST', 'checkpoint', {})).path as string)
  await expect.poll(() => inOslo(copied), { timeout: 60_000 }).toEqual(wanted)
})

test.each([1, 2])('the commands for backups refuse wrong arguments at %i nodes', async (nodes) => {
  const { cluster } = await clusterOf(nodes)
  for (const command of [
    'CASKADE.DUMP a OTHER',
    'CASKADE.DUMP a PARTITIONS 101',
    'CASKADE.LOAD a b 0 0 c',
    'CASKADE.LOAD a b 14 0',
    'CASKADE.LOAD a b 0 -1',
    'CASKADE.LOAD \0caskade\0{a b 0 0',
    'CASKADE.BACKUP BUCKET a: {',
    'CASKADE.BACKUP BUCKET a: {"kind":"strong","ttlSeconds":-1}',
    'CASKADE.BACKUP REPORT 1 x',
    'CASKADE.BACKUP OTHER',
  ])
    expect(await call(cluster, command), command).toMatch(/^-ERR (?!internal)/)
  expect(await call(cluster, 'DBSIZE')).toBe(':0\r\n')
})
