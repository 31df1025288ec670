import { execFileSync } from 'node:child_process'
import { readdir, readFile } from 'node:fs/promises'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import {
  type BackupEvent,
  type BackupOptions,
  backup,
  listBackup,
  newKeys,
  restore,
  verifyBackup,
} from '@caskade/backup'
import { newEncryptionKey } from '@caskade/engine'
import { ciCases } from '@caskade/engine/testing'
import { expect, onTestFinished, test, vi } from 'vitest'
import { startScratchNode } from '../cli/backup/scratch-node.js'
import { createTestCluster } from '../test-cluster/index.js'
import { caskade } from '../testing/caskade-process.js'
import { type Clients, clientsOf, connectTo, emptyCluster, linesOf, nodeOn } from '../testing/nested-buckets.js'
import { ended, stopBefore } from '../testing/stopped-moves.js'
import { temporaryDirectory } from '../testing/test-node.js'
import { ClusterCheckpoint } from './cluster-checkpoint.js'

/* Tests backups while keys move between buckets. */

const { writeKey, restoreKey: key } = newKeys()
const encryption = { keys: [newEncryptionKey()] }
const pollOptions = { timeout: 60_000, interval: 20 }
const keys = Array.from({ length: 400 }, (_, i) => `user:${100 + i}`)
const farFuture = 4_102_444_800_000
const kinds = {
  strong: { kind: 'strong' },
  lww: { kind: 'multi-master', rule: 'lww' },
  siblings: { kind: 'multi-master', rule: 'siblings' },
} as const
type Kind = keyof typeof kinds

/** Stores keys of several types before, in and after the bucket `user:`, and in a strong bucket inside it. */
async function filled(clients: Clients, kind: Kind | undefined): Promise<Clients> {
  const { http, run, redis } = clients
  if (kind !== undefined)
    for (const [prefix, settings] of Object.entries({ 'user:': kinds[kind], 'user:2q': kinds.strong }))
      expect((await http.create(prefix, settings)).status).toBe(200)
  const records = keys.map((each, i) => ({
    key: each,
    value: i % 2 ? { n: 1 } : 'old',
    ...(i % 3 === 0 && { expiresAt: farFuture }),
  }))
  const queue = { key: 'user:2q', type: 'list', members: Array.from({ length: 2000 }, (_, i) => `job ${i}`) }
  await run('import -', linesOf([{ key: 'a', value: 1 }, ...records, ...(kind ? [queue] : []), { key: 'z', value: 1 }]))
  await run('index put by-n n')
  await redis.all('SELECT 3', 'SET user:100 three', 'SELECT 0')
  return clients
}

async function contentOf({ run, redis }: Clients) {
  const lines = (await run('export -')).trimEnd().split('\n').slice(1)
  const records = lines.map((line) => {
    const { key, value, type, expiresAt, members, siblings } = JSON.parse(line)
    return JSON.stringify([
      key,
      value,
      type,
      expiresAt,
      members,
      siblings?.map((each: { value: unknown }) => each.value),
    ])
  })
  return { records: records.sort(), other: await redis.all('DBSIZE', 'SELECT 3', 'GET user:100', 'SELECT 0') }
}

async function kindOf({ http }: Clients, prefix = 'user:'): Promise<Kind> {
  return (
    (await http.ask('GET', '/api/v1/buckets')).body.buckets.find((each: { prefix: string }) => each.prefix === prefix)
      ?.rule ?? 'strong'
  )
}

/** Changes keys of the first window, and of the second. Each round takes other keys. */
async function change({ server, redis, http }: Clients, round: number): Promise<void> {
  for (const at of [4 * round, 300 + 4 * round]) {
    const replies = await redis.all(
      `DEL ${keys[at]}`,
      `SET ${keys[at + 1]} new${round} PXAT ${farFuture + round}`,
      `SET ${keys[at + 2]}x added`,
    )
    expect(replies).toEqual([':1', '+OK', '+OK'])
    // With the empty context, this adds a sibling where there can be any.
    const context = server.clusterParts!.localMember.buckets?.multiMasterOf(Buffer.from(keys[at + 3]!)) && ''
    expect((await http.set(keys[at + 3]!, 'more', context)).status).toBe(200)
  }
}

async function merge({ redis }: Clients): Promise<void> {
  await redis.all(...keys.filter((_, i) => i % 4 === 3).map((each) => `SET ${each} merged`))
}

async function startRunner(from: Clients, target: string, options: BackupOptions = {}) {
  const events: BackupEvent[] = []
  const abort = new AbortController()
  const all = { key: writeKey, pieceEveryMs: 50, jobs: 1, partBytes: 4096, ...options, signal: abort.signal }
  const running = backup(await connectTo(from), target, { ...all, onEvent: (event) => void events.push(event) })
  const stop = () => {
    abort.abort()
    return running
  }
  onTestFinished(stop)
  async function caughtUp(): Promise<Date> {
    const at = await moment(from)
    await expect.poll(() => events.some((each) => each.type === 'restorable' && each.at > at), pollOptions).toBe(true)
    return at
  }
  await expect.poll(() => events.some(({ type }) => type === 'restorable'), pollOptions).toBe(true)
  return { stop, caughtUp, count: (type: string) => events.filter((event) => event.type === type).length }
}

/** Returns a moment at which the history has all earlier writes, and no later ones. */
async function moment({ server }: Clients): Promise<Date> {
  const unpublishedMs = async () => {
    const status = await server.clusterParts!.localMember.node.history?.status()
    return status?.isOn ? (status.multiMaster?.unpublishedMs ?? 0) : 0
  }
  await expect.poll(unpublishedMs, pollOptions).toBe(0)
  const at = new Date(Date.now() + 1)
  await expect.poll(Date.now, pollOptions).toBeGreaterThan(+at)
  return at
}

async function restored(target: string, at: Date | undefined, where: 'server' | 'directory'): Promise<Clients> {
  if (where === 'directory') {
    const directory = await temporaryDirectory()
    await restore(target, directory, { key, at, jobs: 1, fileEncryption: encryption })
    return nodeOn(directory, { encryption })
  }
  const to = await emptyCluster()
  await restore(target, await connectTo(to), { key, at, jobs: 1 })
  return to
}

async function expectProven(target: string): Promise<void> {
  const proof = { key, restore: true, workDirectory: await temporaryDirectory(), startNode: startScratchNode }
  expect((await verifyBackup(target, proof)).problems).toEqual([])
}

async function backedUp({ run }: Clients): Promise<Clients> {
  const { path } = JSON.parse(await run('backup -o json'))
  return nodeOn(path, { encryption })
}

const moves: [Kind, Kind][] = [
  ['strong', 'siblings'],
  ['siblings', 'strong'],
  ['lww', 'siblings'],
  ['siblings', 'lww'],
  ['strong', 'lww'],
  ['lww', 'strong'],
]

test.each(ciCases(moves, 0, 1, 2))(
  'each step of a move from %s to %s is restored from any base',
  async (source, to) => {
    const from = await filled(await emptyCluster({ nodes: 3, config: { encryption } }), source)
    const wider = [source, to].includes('siblings') ? 'siblings' : 'lww'
    const [target, late, stale] = [await temporaryDirectory(), await temporaryDirectory(), await temporaryDirectory()]
    await backup(await connectTo(from), stale, { key: writeKey, once: true, jobs: 1 })
    const runner = await startRunner(from, target)
    const points: { at: Date; kind: Kind; content: object }[] = []
    async function record(kind: Kind, content?: object): Promise<void> {
      points.push({ at: await runner.caughtUp(), kind, content: content ?? (await contentOf(from)) })
    }
    await change(from, 0)
    await record(source)
    await merge(from)
    const [first, second, copied, end] = [
      stopBefore(from, 'hold', 0),
      stopBefore(from, 'hold'),
      stopBefore(from, 'switch'),
      stopBefore(from, 'end'),
    ]
    expect((await from.http.create('user:', kinds[to])).status).toBe(200)
    await first.reached
    expect(await kindOf(await backedUp(from))).toBe(source)
    first.resume()
    await second.reached
    await change(from, 1)
    await record(wider)
    const copy = await backedUp(from)
    expect([await kindOf(copy), await contentOf(copy)]).toEqual([wider, points.at(-1)!.content])
    const lateRunner = await startRunner(from, late)
    await change(from, 2)
    if (source === 'siblings') await merge(from)
    await record(wider)
    second.resume()
    await copied.reached
    // Both stores have the keys of this window, whose copies count as unpublished until it has switched.
    const closedAt = new Date(Date.now() + 1)
    await expect.poll(Date.now, pollOptions).toBeGreaterThan(+closedAt)
    points.push({ ...points.at(-1)!, at: closedAt })
    copied.resume()
    await end.reached
    await change(from, 3)
    if (to === 'strong') await from.redis.last('SADD user:set a')
    await record(to)
    await lateRunner.caughtUp()
    await expectProven(late)
    end.resume()
    await ended(from)
    await change(from, 4)
    await record(to)
    await lateRunner.caughtUp()
    await (await startRunner(from, stale, { bytesPerSecond: 0.001 })).caughtUp()
    expect([runner.count('gap'), runner.count('multi-master-gap'), runner.count('failure')]).toEqual([0, 0, 0])
    expect((await listBackup(target)).spans).toHaveLength(1)
    expect(JSON.parse(await readFile(join(target, 'repository.json'), 'utf8')).format).toBe(4)

    for (const [i, { at, kind, content }] of points.entries()) {
      const copy = await restored(target, at, i % 2 ? 'server' : 'directory')
      expect([i, await kindOf(copy), await contentOf(copy)]).toEqual([i, kind, content])
      // The first runner of this target has missed the whole move.
      expect([i, await contentOf(await restored(stale, at, i % 2 ? 'directory' : 'server'))]).toEqual([i, content])
      if (i > 1 && i % 2 === 0)
        expect([i, await contentOf(await restored(late, at, 'directory'))]).toEqual([i, content])
    }
    const last = await restored(stale, undefined, 'server')
    expect([await kindOf(last), await last.run('index check by-n')]).toEqual([
      to,
      expect.stringContaining('matches the records'),
    ])
    await runner.stop()
    await expectProven(target)
  },
)

test('a node alone becomes multi-master under writes, and every moment has each key at its last published state', async () => {
  const from = await filled(await emptyCluster(), undefined)
  const target = await temporaryDirectory()
  const runner = await startRunner(from, target)
  // Round N sets every 20th key to N, and deletes one more key for good.
  const written = keys.filter((_, i) => i % 20 === 0)
  const deleted = keys.filter((each) => !written.includes(each)).toSorted((a, b) => Number(a.at(-1)) - Number(b.at(-1)))
  const rounds: { beganMs: number; endedMs: number }[] = []
  async function round(): Promise<void> {
    const beganMs = Date.now()
    const commands = [...written.map((each) => `SET ${each} ${rounds.length}`), `DEL ${deleted[rounds.length]}`]
    for (const command of commands) await expect.poll(() => from.redis.last(command), pollOptions).toMatch(/^[+:]/)
    rounds.push({ beganMs, endedMs: Date.now() })
  }
  await round()
  const startMs = +(await runner.caughtUp())
  const moving = from.run('bucket put --default --kind multi-master --wait').then(() => 'ended')
  while (rounds.length < deleted.length && (await Promise.race([round(), moving])) !== 'ended');
  await moving
  const endMs = +(await runner.caughtUp())
  expect(runner.count('gap')).toBe(0)
  for (let step = 0; step <= 6; step++) {
    const atMs = Math.round(startMs + ((endMs - startMs) * step) / 6)
    const to = await emptyCluster()
    const { multiMasterAt } = await restore(target, await connectTo(to), { key, at: new Date(atMs), jobs: 1 })
    const sure = rounds.filter(({ endedMs }) => endedMs < Math.min(atMs, +(multiMasterAt ?? atMs))).length
    const possible = rounds.filter(({ beganMs }) => beganMs <= atMs).length
    for (const value of await to.redis.all(...written.map((each) => `GET ${each}`)))
      expect(Number(value)).toSatisfy((last: number) => last >= sure - 1 && last < possible)
    const exists = await to.redis.all(...deleted.map((each) => `EXISTS ${each}`))
    expect([exists.slice(0, sure).includes(':1'), exists.slice(possible + 1).includes(':0')]).toEqual([false, false])
  }
  expect(await contentOf(await restored(target, undefined, 'directory'))).toEqual(await contentOf(from))
})

test.each(ciCases(moves.slice(-2), 1))(
  'backups work while a dead node holds up a move from %s to %s',
  async (source, to) => {
    const cluster = await createTestCluster({
      nodes: 3,
      partitions: 4,
      config: { requestTimeoutMs: 60_000, encryption },
    })
    onTestFinished(() => cluster.close())
    const from = await filled(await clientsOf(cluster.node(1).server), source)
    const second = stopBefore(from, 'hold')
    await from.http.create('user:', kinds[to])
    await second.reached
    await cluster.kill(3)
    second.resume()
    await expect
      .poll(() => from.server.clusterParts!.localMember.buckets!.move!.problem, pollOptions)
      .toMatch('node 3 is down')
    const target = await temporaryDirectory()
    const runner = await startRunner(from, target)
    await change(from, 0)
    const [at, content] = [await runner.caughtUp(), await contentOf(from)]
    expect(await contentOf(await restored(target, at, 'server'))).toEqual(content)
    expect(await contentOf(await backedUp(from))).toEqual(content)
    const imported = await emptyCluster()
    await imported.run('import -', await from.run('export -'))
    expect([await kindOf(imported), await contentOf(imported)]).toEqual(['lww', content])
    expect(await from.redis.last('CASKADE.BACKUP SETTINGS NESTED')).toMatch(/UPGRADE_NEEDED .* after 0\.6\.0/)
  },
)

test('a reversed move that no runner has seen keeps its siblings, also if the restore is interrupted', async () => {
  const from = await filled(await emptyCluster(), 'strong')
  const target = await temporaryDirectory()
  await backup(await connectTo(from), target, { key: writeKey, once: true, jobs: 1, partBytes: 4096 })
  const second = stopBefore(from, 'hold')
  await from.http.create('user:', kinds.siblings)
  await second.reached
  await change(from, 0)
  const [at, content] = [await moment(from), await contentOf(from)]
  await merge(from)
  await from.http.create('user:', kinds.strong)
  second.resume()
  await ended(from)
  await (await startRunner(from, target, { bytesPerSecond: 0.001 })).caughtUp()
  const directory = await temporaryDirectory()
  for (let records = 0, isDone = false; !isDone;) {
    const abort = new AbortController()
    function onProgress(progress: { records: number }): void {
      if (progress.records > records) abort.abort()
      records = Math.max(records, progress.records)
    }
    isDone = await restore(target, directory, { key, at, jobs: 1, signal: abort.signal, onProgress }).then(
      () => true,
      (error: unknown) => (abort.signal.aborted ? false : Promise.reject(error)),
    )
  }
  const copy = await nodeOn(directory)
  expect([await kindOf(copy), await contentOf(copy)]).toEqual(['siblings', content])
  const last = await restored(target, undefined, 'server')
  expect([await kindOf(last), await contentOf(last)]).toEqual(['strong', await contentOf(from)])
})

test('a local backup starts again if a move begins while it runs', async () => {
  const from = await filled(await emptyCluster({ nodes: 3, config: { encryption } }), undefined)
  const { checkpoint } = ClusterCheckpoint.prototype
  using _ = vi.spyOn(ClusterCheckpoint.prototype, 'checkpoint').mockImplementationOnce(async function (
    this: ClusterCheckpoint,
    ...args
  ) {
    await from.run('bucket put user: --kind multi-master --wait')
    return checkpoint.apply(this, args)
  })
  const copy = await backedUp(from)
  expect([await kindOf(copy), await contentOf(copy)]).toEqual(['lww', await contentOf(from)])
  expect(await readdir(join(copy.server.store.directory, '..'))).toHaveLength(1)
})

test.each(moves.slice(-2))(
  'a member that stopped in a move from %s to %s has each key in one copy',
  async (source, to) => {
    const dataDir = await temporaryDirectory()
    const from = await filled(await nodeOn(dataDir), source)
    const copied = stopBefore(from, 'switch')
    await from.http.create('user:', kinds[to])
    await copied.reached
    await from.server.close()
    const exported = await caskade(['export', '-', '--data-dir', dataDir, '--records-only'])
    const multiMaster = exported.out
      .trimEnd()
      .split('\n')
      .map((line) => JSON.parse(line).key)
      .sort()
    const [backups, restoredDir] = [await temporaryDirectory(), await temporaryDirectory()]
    expect((await caskade(['convert', dataDir, restoredDir, '--store', 'lsm'])).err).toContain('only part of the data')
    expect((await caskade(['backup', 'part', '--data-dir', dataDir, '--backup-dir', backups, '--partial'])).code).toBe(
      0,
    )
    expect((await caskade(['restore', dataDir, '--data-dir', restoredDir, '--partial'])).code).toBe(0)
    const [moved, left] = [keys.slice(0, 200), keys.slice(200)]
    expect(multiMaster).toEqual(source === 'strong' ? moved : left)
    for (const directory of [join(backups, 'part'), restoredDir]) {
      const strong = await (await nodeOn(directory)).http.keys('prefix=user:&limit=1000')
      expect(strong.filter((each) => each !== 'user:2q')).toEqual(source === 'strong' ? left : moved)
    }
  },
)

// The archive never changes. Its 300 keys `user:100` to `user:399` are moving from strong to multi-master, and 256 have
// moved. user:100 and user:399 were deleted meanwhile, and `page:` has a size limit. `node` is a cluster of one that has
// stopped with a closed window, and `target` is a continuous backup of another up to that window.
test('a stored move goes on, and a stored backup of one is restored', async () => {
  const directory = await temporaryDirectory()
  const archive = fileURLToPath(new URL('../../../../test/fixtures/key-move-v1.tar.gz', import.meta.url))
  execFileSync('tar', ['-xzf', archive, '-C', directory])
  await restore(join(directory, 'target'), join(directory, 'restored'), { jobs: 1 })
  for (const name of ['node', 'restored']) {
    // The move first waits for as long as a write may take.
    const clients = await nodeOn(join(directory, name), { requestTimeoutMs: 5000 })
    await ended(clients)
    expect(await clients.http.keys('prefix=user:&limit=1000')).toEqual(keys.slice(1, 299))
    expect((await clients.http.ask('GET', '/api/v1/buckets')).body.buckets).toMatchObject([
      { prefix: 'page:', kind: 'strong', maxBytes: 1_000_000 },
      { prefix: 'user:', kind: 'multi-master', state: 'active' },
    ])
  }
})
