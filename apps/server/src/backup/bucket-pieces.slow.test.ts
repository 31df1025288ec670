import { execFileSync } from 'node:child_process'
import { readdir, readFile, rm } from 'node:fs/promises'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import {
  type BackupEvent,
  type BackupOptions,
  backup,
  listBackup,
  newKeys,
  pruneBackup,
  type RestoreOptions,
  restore,
  verifyBackup,
} from '@caskade/backup'
import { openStore } from '@caskade/engine'
import { expect, onTestFinished, test, vi } from 'vitest'
import { startScratchNode } from '../cli/backup/scratch-node.js'
import { createTestCluster, type TestClusterOptions } from '../test-cluster/index.js'
import { caskade } from '../testing/caskade-process.js'
import {
  type Clients,
  clientsOf,
  connectTo,
  contentOf,
  emptyCluster,
  fill,
  nestedCluster,
  nodeOn,
} from '../testing/nested-buckets.js'
import { temporaryDirectory } from '../testing/test-node.js'

/* Tests how continuous backups follow multi-master buckets. */

const { writeKey, restoreKey: key } = newKeys()
const pollOptions = { timeout: 60_000, interval: 20 }

async function clusterWithBucket(settings: object, options: TestClusterOptions = {}) {
  const cluster = await createTestCluster({ nodes: 3, partitions: 4, config: { requestTimeoutMs: 60_000 }, ...options })
  onTestFinished(() => cluster.close())
  const from = await clientsOf(cluster.node(1).server)
  expect((await from.http.create('m:', settings)).status).toBe(200)
  return { cluster, from }
}

/** Returns a moment after all earlier writes and before all later ones. */
async function moment(): Promise<Date> {
  const at = new Date(Date.now() + 1)
  await expect.poll(Date.now, pollOptions).toBeGreaterThan(+at)
  return at
}

async function startRunner(from: Clients, target: string, options: BackupOptions = {}) {
  const events: BackupEvent[] = []
  const controller = new AbortController()
  const all = { key: writeKey, pieceEveryMs: 50, jobs: 1, ...options, signal: controller.signal }
  const running = backup(await connectTo(from), target, { ...all, onEvent: (event) => void events.push(event) })
  const stop = () => {
    controller.abort()
    return running
  }
  onTestFinished(stop)
  const newest = () => events.findLast((event) => event.type === 'restorable')
  /** Waits until the target has all writes made so far, and returns a recovery point with exactly these. */
  async function caughtUp(): Promise<Date> {
    const nowMs = Date.now()
    await expect.poll(() => Number(newest()?.multiMasterAt), pollOptions).toBeGreaterThan(nowMs)
    const { at } = newest()!
    await expect.poll(Date.now, pollOptions).toBeGreaterThan(+at)
    return at
  }
  await caughtUp()
  return { stop, newest, caughtUp, count: (type: string) => events.filter((event) => event.type === type).length }
}

async function restored(target: string, options: RestoreOptions = {}) {
  const to = await emptyCluster()
  return { to, ...(await restore(target, await connectTo(to), { key, jobs: 1, ...options })) }
}

const valuesAt = async (target: string, keys: string, at?: Date) =>
  (await restored(target, { at })).to.redis.last(`MGET ${keys}`)

test('each moment has its values, siblings, deletions and expiry times, in every kind of bucket', async () => {
  const [from, target] = [await nestedCluster({ nodes: 3 }), await temporaryDirectory()]
  const { redis, http } = from
  const keys = [...(await fill(from, 10)), 'new', 'a:new', 'lock:cart:new', 'brief', 'again']
  const runner = await startRunner(from, target, { partBytes: 1 })
  const points = [{ at: await runner.caughtUp(), content: await contentOf(from, keys) }]
  async function change(...commands: string[]) {
    expect((await redis.all(...commands)).filter((reply) => reply.startsWith('-'))).toEqual([])
    points.push({ at: await runner.caughtUp(), content: await contentOf(from, keys) })
  }
  await http.set('lock:cart:both', 'sugar', '')
  await change(
    ...['1', 'a:1', 'lock:1', 'lock:cart:1', 'new', 'a:new', 'lock:cart:new', 'again'].map(
      (k) => `SET ${k} classified`,
    ),
    ...['2', 'a:2', 'lock:2', 'lock:cart:2'].map((each) => `DEL ${each}`),
    'SET 3 expiring EX 5000',
    'SET soon lasting',
    'SET 4 expired PX 1',
    'SET brief 1',
    'DEL brief',
  )
  expect(points[1]!.content.siblings).toEqual(['sugar', 'tea', 'milk'])
  await change('SET lock:cart:both merged', 'DEL again', 'SET 2 back', 'SET again later')
  await change('FLUSHALL', 'SET new afterwards')
  expect([runner.count('base'), runner.count('multi-master-gap'), runner.count('failure')]).toEqual([1, 0, 0])

  for (const { at, content } of points) {
    const { to, multiMasterAt } = await restored(target, { at })
    expect(await contentOf(to, keys)).toEqual(content)
    expect(+at - +multiMasterAt!).toBeLessThan(10_000)
  }
  const dataDir = await temporaryDirectory()
  expect(await restore(target, dataDir, { key, at: points[1]!.at, jobs: 1 })).toHaveProperty('multiMasterAt')
  expect(await contentOf(await nodeOn(dataDir), keys)).toEqual(points[1]!.content)

  // A restore that is interrupted after every step goes on, and its temporary files are encrypted.
  const [to, workDirectory] = [await emptyCluster(), await temporaryDirectory()]
  const client = await connectTo(to)
  const folders = new Set<string>()
  for (let records = 0, isDone = false; !isDone;) {
    const stop = new AbortController()
    const onProgress: RestoreOptions['onProgress'] = (progress) => {
      if (progress.records > records) stop.abort()
      records = Math.max(records, progress.records)
    }
    const options = { key, at: points[1]!.at, jobs: 1, workDirectory, onProgress, signal: stop.signal }
    isDone = await restore(target, client, options).then(
      () => true,
      (error: unknown) => (stop.signal.aborted ? false : Promise.reject(error)),
    )
    for (const entry of await readdir(workDirectory, { recursive: true, withFileTypes: true }))
      if (entry.isDirectory()) folders.add(entry.name)
      else expect(await readFile(join(entry.parentPath, entry.name), 'latin1')).not.toContain('classified')
  }
  expect([...folders]).toEqual(expect.arrayContaining(['multi-master-changes', 'multi-master-base']))
  expect(await contentOf(to, keys)).toEqual(points[1]!.content)

  const directory = await temporaryDirectory()
  await expect(restore(target, directory, { key, buckets: false })).rejects.toThrow('without --no-buckets')
  const withoutBuckets = await restore(target, directory, { key, at: points[1]!.at, buckets: false, jobs: 1 })
  expect(withoutBuckets).not.toHaveProperty('multiMasterAt')
  await using store = await openStore(directory)
  const stored = ['lock:1', 'lock:2', '1', 'new', 'lock:cart:new'].map((each) => store.get(Buffer.from(each)))
  expect((await Promise.all(stored)).map(Boolean)).toEqual([true, false, false, false, false])
})

test('a key never goes back to an older state, also across bases and restarts of the runner', async () => {
  const [{ from }, target] = [await clusterWithBucket({}), await temporaryDirectory()]
  const keys = Array.from({ length: 8 }, (_, i) => `m:${i}`)
  /** When each round of writes was begun and acknowledged. */
  const rounds: { beganMs: number; endedMs: number }[] = []
  let isWriting = true
  const writing = (async () => {
    while (isWriting) {
      const beganMs = Date.now()
      await from.redis.all(...keys.map((each) => `SET ${each} ${rounds.length + 1}`))
      rounds.push({ beganMs, endedMs: Date.now() })
    }
  })()
  for (let i = 0; i < 2; i++) {
    const runner = await startRunner(from, target, { baseEveryMs: 200 })
    await expect.poll(() => runner.count('base'), pollOptions).toBeGreaterThan(1)
    await runner.stop()
    expect(runner.count('multi-master-gap')).toBe(0)
  }
  isWriting = false
  await writing

  const { bases, spans } = await listBackup(target)
  const moments = bases.flatMap((at) => [-1, 0, 100].map((ms) => +at + ms))
  let before = keys.map(() => 0)
  for (const ms of moments.filter((each) => +bases[0]! <= each && each <= +spans[0]!.to).sort()) {
    const { to, multiMasterAt } = await restored(target, { at: new Date(ms) })
    const values = (await to.redis.all(...keys.map((each) => `GET ${each}`))).map((reply) => Number(reply) || 0)
    const acknowledged = rounds.filter(({ endedMs }) => endedMs < +multiMasterAt!).length
    for (const [i, value] of values.entries()) {
      expect(value).toBeGreaterThanOrEqual(Math.max(before[i]!, acknowledged))
      expect(value).toBeLessThanOrEqual(rounds.filter(({ beganMs }) => beganMs <= ms).length)
    }
    before = values
  }
  expect(Math.min(...before)).toBeGreaterThan(0)
})

test('the write of an isolated node is stated as possibly missing, and arrives when the node returns', async () => {
  const [{ cluster, from }, target] = [await clusterWithBucket({ r: 1, w: 1 }), await temporaryDirectory()]
  const runner = await startRunner(from, target)
  const isolated = await clientsOf(cluster.node(3).server)
  cluster.partition(3)
  expect([await isolated.redis.last('SET m:alone 1'), await from.redis.last('SET m:shared 2')]).toEqual(['+OK', '+OK'])
  await runner.caughtUp()
  const line =
    /have all writes up to \S+, \d+ s before the recovery point, except any that were only on 1 unreachable node\n/
  await expect.poll(async () => (await from.attempt('status')).out, pollOptions).toMatch(line)
  expect((await caskade(['backup', 'list', target])).out).toMatch(line)
  const { to, unreachableNodes } = await restored(target)
  expect([unreachableNodes, ...(await to.redis.all('EXISTS m:alone', 'GET m:shared'))]).toEqual([1, ':0', '2'])

  cluster.heal()
  await expect.poll(() => runner.newest()?.unreachableNodes, pollOptions).toBeUndefined()
  await runner.caughtUp()
  expect(await valuesAt(target, 'm:alone m:shared')).toBe('*2 1 2')
})

test('while one old change is unpublished, the stated time stays back and the other keys go on', async () => {
  const [{ from }, target] = [await clusterWithBucket({}, { nodes: 1 }), await temporaryDirectory()]
  const runner = await startRunner(from, target, { baseEveryMs: 500, keepMs: 0 })
  const stalledMs = Date.now()
  const { changeFeed, topology } = from.server.partitions!.node
  const stall = vi.spyOn(changeFeed!, 'agesAt')
  stall.mockImplementation((wallMs) => [[topology!.buckets[0]!.number, Math.max(1, wallMs - stalledMs)]])
  const bases = runner.count('base')
  await expect.poll(() => runner.count('base'), pollOptions).toBeGreaterThan(bases + 1)
  await from.redis.last('SET m:1 published')
  await expect.poll(() => valuesAt(target, 'm:1'), { ...pollOptions, interval: 200 }).toBe('*1 published')
  const stated = [runner.newest()!, await listBackup(target), await restored(target)]
  for (const { multiMasterAt } of stated) expect(+multiMasterAt!).toBeLessThanOrEqual(stalledMs)

  stall.mockRestore()
  await runner.caughtUp()
  await expect.poll(async () => +(await listBackup(target)).bases[0]!, pollOptions).toBeGreaterThan(stalledMs)
})

test('a base reads a majority, also if the bucket reads one replica', async () => {
  const { cluster, from } = await clusterWithBucket({ r: 1, w: 1 })
  await from.redis.last('SET m:1 1')
  await from.run('history on')
  const scans = cluster.nodes.map(({ server }) => vi.spyOn(server.clusterParts!.bucketPages, 'next'))
  await backup(await connectTo(from), await temporaryDirectory(), { key: writeKey, once: true, jobs: 1 })
  expect(scans.flatMap(({ mock }) => mock.calls.map(([, range]) => range.atMajority))).toEqual([true, true, true, true])
})

test('after a reset the runner takes a new base, and the strong keys have no gap', async () => {
  const { cluster, from } = await clusterWithBucket({ n: 1, r: 1, w: 1 }, { nodes: 4, partitions: 8 })
  const target = await temporaryDirectory()
  const keys = Array.from({ length: 100 }, (_, i) => `m:${i * 7919}`).join(' ')
  const runner = await startRunner(from, target)
  await from.redis.all(...keys.split(' ').map((each) => `SET ${each} 1`))
  const [before, all] = [await runner.caughtUp(), await from.redis.last(`MGET ${keys}`)]
  await cluster.kill(4)
  await vi.waitFor(() => from.run('node give-up 4 --accept-loss'), { ...pollOptions, interval: 500 })
  await expect.poll(() => runner.count('base'), pollOptions).toBeGreaterThan(1)
  expect([runner.count('multi-master-gap') > 0, runner.count('gap')]).toEqual([true, 0])
  await from.redis.last('SET m:0 2')
  await runner.caughtUp()
  await runner.stop()

  const left = await from.redis.last(`MGET ${keys}`)
  expect(left.split(' ').filter((value) => value === '1').length).toBeLessThan(99)
  expect([await valuesAt(target, keys, before), await valuesAt(target, keys)]).toEqual([all, left])
  expect((await listBackup(target)).spans).toHaveLength(1)
  expect((await verifyBackup(target, { key })).problems).toEqual([])
})

test('a missing piece is reported and limits the restore, and pruning removes old ones', async () => {
  const [{ from }, target] = [await clusterWithBucket({}, { nodes: 1 }), await temporaryDirectory()]
  const pieces = async () => (await readdir(join(target, 'multi-master'))).sort()
  const runner = await startRunner(from, target)
  await from.redis.all('SET m:1 early', 'SET strong early')
  await runner.caughtUp()
  await runner.caughtUp()
  const lost = (await pieces()).at(-1)!
  const late = await moment()
  await from.redis.all('SET m:1 late', 'SET strong late')
  await runner.caughtUp()
  await runner.stop()
  const proof = { key, restore: true, workDirectory: await temporaryDirectory(), startNode: startScratchNode }
  expect(await verifyBackup(target, proof)).toMatchObject({ problems: [], restored: { records: 2 } })

  await rm(join(target, 'multi-master', lost))
  expect((await verifyBackup(target, { key })).problems).toEqual([
    expect.stringMatching(/^the multi-master changes between \S+ and \S+ are missing$/),
  ])
  const { to, multiMasterAt } = await restored(target)
  expect([await to.redis.last('MGET m:1 strong'), +multiMasterAt! < +late]).toEqual(['*2 early late', true])

  const old = await pieces()
  const next = await startRunner(from, target)
  expect([next.count('multi-master-gap'), next.count('base')]).toEqual([1, 1])
  await from.redis.last('SET m:2 new')
  await next.caughtUp()
  await next.stop()
  await pruneBackup(target, { key, keepMs: 0 })
  expect((await pieces()).filter((name) => old.includes(name))).toEqual([])
  expect(await verifyBackup(target, proof)).toMatchObject({ problems: [], restored: { records: 3 } })
  expect(await valuesAt(target, 'm:1 m:2')).toBe('*2 late new')
})

test('a runner notices a lost piece, and takes a new base', async () => {
  const [{ from }, target] = [await clusterWithBucket({}, { nodes: 1 }), await temporaryDirectory()]
  const runner = await startRunner(from, target)
  await from.redis.last('SET m:1 kept')
  await runner.caughtUp()
  const folder = join(target, 'multi-master')
  for (const name of await readdir(folder)) if (!name.endsWith('.tmp')) await rm(join(folder, name))
  await expect.poll(() => runner.count('base'), pollOptions).toBe(2)
  expect([runner.count('failure') > 0, await valuesAt(target, 'm:1')]).toEqual([true, '*1 kept'])
})

test('a bucket that is created later is restored from its first write, before the next base is complete', async () => {
  const [from, target] = [await emptyCluster({ nodes: 3 }), await temporaryDirectory()]
  await from.redis.all(...['a', 'b', 'c'].map((each) => `SET ${each} ${'x'.repeat(600_000)}`))
  await backup(await connectTo(from), target, { key: writeKey, once: true, jobs: 1 })
  // At this pace the runner completes no base.
  const starting = startRunner(from, target, { bytesPerSecond: 0.001 })
  await expect
    .poll(async () => Number((await listBackup(target)).spans[0]!.to), pollOptions)
    .toBeGreaterThan(Date.now())
  expect(await readdir(target)).not.toContain('multi-master')
  expect((await listBackup(target)).multiMasterAt).toBeUndefined()
  await from.redis.all('SET m:1 strong PX 50', 'RPUSH m:2 job', 'PEXPIRE m:2 50')
  await expect.poll(() => from.redis.last('EXISTS m:1 m:2'), pollOptions).toBe(':0')
  await from.http.create('m:')
  await from.redis.last('SET m:1 first')
  await (await starting).caughtUp()
  expect([await valuesAt(target, 'm:1'), (await listBackup(target)).bases.length]).toEqual(['*1 first', 1])
  expect((await listBackup(target)).multiMasterAt).toBeInstanceOf(Date)
  const dataDir = await temporaryDirectory()
  expect(await restore(target, dataDir, { key, jobs: 1 })).toMatchObject({ records: 4, expiredRecords: 0 })
  expect(await (await nodeOn(dataDir)).redis.last('GET m:1')).toBe('first')
})

// The first target with multi-master pieces, with the buckets of `nestedCluster`. Its base has `kept`, `changed`,
// `deleted` and `lock:cart:1` with one value. All else was written later. The archive never changes.
const archive = fileURLToPath(new URL('../../../../test/fixtures/multi-master-target.tar.gz', import.meta.url))

test('a stored target with multi-master pieces is restored', async () => {
  const cwd = await temporaryDirectory()
  execFileSync('tar', ['-xzf', archive], { cwd })
  const { to, at, multiMasterAt } = await restored(join(cwd, 'target'), { key: undefined })
  expect(await to.redis.all('DBSIZE', 'MGET kept changed a:1', 'PEXPIRETIME a:1', 'GET lock:1')).toEqual([
    ':5',
    '*3 base piece piece',
    ':4102444800000',
    'piece',
  ])
  expect((await to.http.get('lock:cart:1')).body.siblings).toMatchObject([{ value: 'tea' }, { value: 'milk' }])
  expect([at, multiMasterAt].map((each) => each?.toISOString())).toEqual([
    '2027-01-04T09:15:06.481Z',
    '2027-01-04T09:15:06.468Z',
  ])
})
