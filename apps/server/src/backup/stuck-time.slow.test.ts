import { rmSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout } from 'node:timers/promises'
import type { Catalog, CatalogLoading } from '@caskade/engine'
import { afterEach, describe, expect, onTestFinished, test, vi } from 'vitest'
import { RequestError } from '../keyspace/request-error.js'
import type { Node } from '../node.js'
import { ClusterEnv } from '../routing/database/cluster-env.js'
import { BucketSubtask } from '../routing/database/ranges/bucket-subtask.js'
import { RangeCursors } from '../routing/database/ranges/range-cursors.js'
import { RangeJobs } from '../routing/database/ranges/range-jobs.js'
import { failedSubtask, isRetryable, subtaskLimits } from '../routing/database/ranges/subtask-run.js'
import { createTestCluster } from '../test-cluster/index.js'
import { redis as redisAt } from '../testing/api-client.js'
import { bucketClient } from '../testing/bucket-client.js'

const hourMs = 3_600_000
const poll = { timeout: 60_000 }
const encryption = { keys: [new Uint8Array(32).fill(7)] }
/** A key of each store, in the order in which they are rewritten. */
const storeKeys = ['strong', 'lww:key', 'siblings:key']

const redis = ({ resp }: Node, ...args: (string | number)[]) => redisAt(resp.port, ...args.map(String))
const integer = async (node: Node, ...args: (string | number)[]) => Number((await redis(node, ...args)).slice(1))

afterEach(() => void vi.restoreAllMocks())

/** A stopped cluster whose journals are an hour ahead. Without CLOCK files, its time is held like that of release 0.6.0. */
async function stuckCluster(nodes: number, fill?: (node: Node, expiresAt: number) => Promise<unknown>) {
  const clock = { errorMs: hourMs }
  const config = { requestTimeoutMs: 15_000, encryption, clock: () => Date.now() + clock.errorMs }
  const cluster = await createTestCluster({ nodes, partitions: 4, config })
  onTestFinished(() => cluster.close())
  const first = () => cluster.node(1).server
  const untilOk = (...args: (string | number)[]) => expect.poll(() => redis(first(), ...args), poll).toMatch(/^[+:]/)
  const http = bucketClient(cluster.node(1))
  await http.create('lww:')
  await http.create('siblings:', { rule: 'siblings' })
  const expiresAt = Date.now() + 2 * hourMs
  await untilOk('HSET', 'hash', ...Array.from({ length: 3000 }, (_, i) => [`field ${i}`, i]).flat())
  await untilOk('HSET', 'hash', 'field 7', 'changed')
  await untilOk('PEXPIREAT', 'hash', expiresAt)
  for (const key of storeKeys) await untilOk('SET', key, 1, 'PXAT', expiresAt)
  for (const key of ['lasting', 'lww:lasting']) await untilOk('SET', key, 1)
  await fill?.(first(), expiresAt)
  const directories = cluster.nodes.map(({ server }) => server.config.dataDir)
  for (const node of cluster.nodes) await cluster.stop(node)
  for (const directory of directories) rmSync(join(directory, 'CLOCK'))
  clock.errorMs = 0

  const isResumed = () =>
    cluster.nodes.every(({ server }) => server.store.clock.offsetMs > hourMs / 2 && server.refusal === undefined)
  const subtasks = vi.spyOn(RangeCursors.prototype, 'end')
  /**
   * Checks how often each key has been postponed. Once leaves its expiry exactly as it was by the clock. A subtask that
   * is repeated, as when a leader gives way, may add to that.
   */
  async function expectPostponed(keys: readonly string[], counts = keys.map(() => 1), node = first()) {
    const hasRepeated = subtasks.mock.calls.some(([, { error }]) => error !== undefined && isRetryable(error.code))
    for (const [i, key] of keys.entries()) {
      const count = 1 + ((await integer(node, 'PEXPIRETIME', key)) - expiresAt) / node.store.clock.offsetMs
      // Separate runs have slightly different leads.
      const rounded = counts[i] === 1 ? count : Math.round(count)
      expect(hasRepeated ? Math.min(rounded, counts[i]!) : rounded, key).toBe(counts[i])
    }
  }
  async function expectResumed() {
    await expect.poll(isResumed, poll).toBe(true)
    await untilOk('SET', 'lock', 1, 'PX', 100)
    await expect.poll(() => integer(first(), 'EXISTS', 'lock'), poll).toBe(0)
    await cluster.ready()
    expect([await integer(first(), 'HLEN', 'hash'), await redis(first(), 'HGET', 'hash', 'field 7')]).toEqual([
      3000,
      '$7\r\nchanged\r\n',
    ])
    for (const key of ['lasting', 'lww:lasting']) expect(await integer(first(), 'PTTL', key)).toBe(-1)
  }
  const start = () => Promise.all(cluster.nodes.map((node) => cluster.restart(node)))
  return { cluster, clock, expiresAt, first, start, isResumed, expectPostponed, expectResumed }
}

type Mark = CatalogLoading | undefined
const cursorOf = (mark: Mark): string | undefined => JSON.parse(mark?.plan ?? '{}').after
/** Whether the change takes the mark, ends a job or opens the cluster. */
const isStep = (from: Mark, to: Mark): boolean => to !== from && (to?.id !== from?.id || cursorOf(to) === undefined)

/** Halts a run before or after the `nth` change of the mark that counts, until `release` is called. */
function haltAtChange(nth: number, when: 'before' | 'after', counts = isStep) {
  const [reached, released] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()]
  const { change } = ClusterEnv.prototype
  let changes = 0
  vi.spyOn(ClusterEnv.prototype, 'change').mockImplementation(async function (this: ClusterEnv, edit) {
    const catalog = this.catalog ?? ({} as Catalog)
    const halts = counts(catalog.loading, edit(catalog).loading) && ++changes === nth
    if (!halts || when === 'after') await change.call(this, edit)
    if (!halts) return
    reached.resolve()
    await released.promise
    if (when === 'before') await change.call(this, edit)
  })
  // In one process, no write is delayed on its way.
  vi.spyOn(RangeJobs.prototype, 'lateDeletionMs', 'get').mockReturnValue(0)
  return { reached: reached.promise, release: released.resolve }
}

test('a cluster of one has resumed when it starts', async () => {
  const large = 'x'.repeat(4 << 20)
  const largeKeys = [1, 2, 3, 4].map((i) => `{large}${i}`)
  const { first, start, isResumed, expiresAt, expectPostponed, expectResumed } = await stuckCluster(
    1,
    async (node, expiresAt) => {
      for (const key of largeKeys) await redis(node, 'SET', key, large, 'PXAT', expiresAt)
      await redis(node, 'EVAL', "redis.call('select', 3) redis.call('set', 'k', 1, 'pxat', ARGV[1])", 0, expiresAt)
      const http = bucketClient({ server: node })
      for (const expiry of [{}, { expiresAt }]) await http.put('siblings:two', JSON.stringify({ value: 1, ...expiry }))
      expect((await http.create('siblings:', { rule: 'siblings', ttlSeconds: 60 })).status).toBe(200)
    },
  )
  await start()
  expect(isResumed()).toBe(true)
  await expectResumed()
  await expectPostponed(['hash', ...storeKeys, ...largeKeys])
  expect(await integer(first(), 'EVAL', "redis.call('select', 3) return redis.call('pexpiretime', 'k')", 0)).toBe(
    expiresAt,
  )
  const { siblings } = (await bucketClient({ server: first() }).get('siblings:two')).body
  expect(siblings.map((each: { expiresAt?: number }) => each.expiresAt)).toEqual([expiresAt, undefined])
})

test.each([2, 3])('%i nodes postpone each expiry once, while clients write', async (nodes) => {
  const { cluster, expiresAt, start, isResumed, expectPostponed, expectResumed } = await stuckCluster(nodes)
  await start()
  const keys = ['hash', ...storeKeys]
  for (let i = 0; !isResumed(); i++) {
    const key = `${storeKeys[i % storeKeys.length]}${i}`
    const { server } = cluster.node(1 + ((i >> 2) % nodes))
    if ((await redis(server, 'SET', key, 1, 'PXAT', expiresAt).catch(() => '')) === '+OK\r\n') keys.push(key)
    await setTimeout(10)
  }
  await expectResumed()
  for (const { server } of cluster.nodes) await expectPostponed(keys, undefined, server)
})

test('meanwhile, nodes serve reads, and refuse writes and moves. They open once their clocks have caught up', async () => {
  const { cluster, clock, start, expiresAt } = await stuckCluster(2)
  const halt = haltAtChange(2, 'after')
  await start()
  await halt.reached
  const { server, url } = cluster.node(2)
  expect(await redis(server, 'GET', 'lww:key')).toBe('$1\r\n1\r\n')
  expect(await redis(server, 'SET', 'lasting', 2)).toMatch(/^-LOADING .*refuses writes while it rewrites its expiries/)
  expect((await bucketClient({ server }).create('strong')).body.error.message).toMatch(
    'while their expiries are rewritten',
  )
  await expect.poll(async () => (await fetch(`${url}/readyz`)).status, poll).toBe(200)
  clock.errorMs = 1.5 * hourMs
  halt.release()
  await expect.poll(() => redis(server, 'SET', 'lasting', 2), poll).toBe('+OK\r\n')
  expect([server.store.clock.offsetMs, await integer(server, 'PEXPIRETIME', 'lww:key')]).toEqual([0, expiresAt])
})

test('a node that is taken for dead when the others get the offset has it as soon as it opens', async () => {
  const { cluster, first, start, expectPostponed, expectResumed } = await stuckCluster(2)
  const halt = haltAtChange(4, 'after')
  await start()
  await halt.reached
  const { clusterParts, store } = cluster.node(2).server
  const opened = Promise.withResolvers<number>()
  clusterParts!.localMember.catalogListeners.push((catalog) => catalog?.loading ?? opened.resolve(store.clock.offsetMs))
  const living = vi.spyOn(first().clusterParts!.localMember, 'livingOthers', 'get').mockReturnValue([])
  halt.release()
  expect(await opened.promise).toBe(first().store.clock.offsetMs)
  living.mockRestore()
  await expectResumed()
  await expectPostponed(storeKeys)
})

test('if the rewrite fails, each node tries once, and the cluster stays open', async () => {
  const { cluster, first, start, expectPostponed, expectResumed } = await stuckCluster(2)
  const opened = haltAtChange(6, 'after')
  const failure = failedSubtask(new RequestError('CASKADE_DISK_FULL', 'the disk is full'))
  const failing = vi.spyOn(BucketSubtask.prototype, 'run').mockResolvedValue(failure)
  await start()
  await opened.reached
  opened.release()
  for (const { server } of cluster.nodes) {
    await expect.poll(() => redis(server, 'DEL', 'other'), poll).toBe(':0\r\n')
    const { peers, node } = server.clusterParts!.localMember
    expect(await peers.callMember(node.member!, { about: 'stuck-time' })).toMatchObject({ wantsToBegin: false })
  }
  expect(first().store.clock.offsetMs).toBe(0)
  failing.mockRestore()
  await cluster.restart(2)
  await expectResumed()
  await expectPostponed(storeKeys, [3, 1, 1])
})

describe('a run that is killed', () => {
  test.for([
    ['when it has closed the cluster', 1, 'after', 'its node', [1, 1, 1]],
    ['before it has saved its progress', 2, 'before', 'all nodes', [2, 1, 1]],
    ['when it has saved its progress', 3, 'after', 'all nodes', [1, 1, 1]],
    ['before any node has the offset', 4, 'after', 'its node', [1, 1, 1]],
    ['before it has opened the cluster', 5, 'before', 'all nodes', [1, 1, 1]],
  ] as const)('%s is continued', async ([, nth, when, whom, expected]) => {
    const { cluster, start, expectPostponed, expectResumed } = await stuckCluster(3)
    const halt = haltAtChange(nth, when)
    await start()
    await halt.reached
    const killed = whom === 'all nodes' ? cluster.nodes : [cluster.node(1)]
    await Promise.all(killed.map((node) => cluster.kill(node)))
    if (whom === 'its node') await expect.poll(() => cluster.node(2).server.refusal, poll).toBeUndefined()
    await Promise.all(killed.map((node) => cluster.restart(node)))
    await expectResumed()
    await expectPostponed(storeKeys, [...expected])
  })

  test('within a bucket is continued from its cursor', async () => {
    const keys = Array.from({ length: 30 }, (_, i) => `lww:${i}`)
    const { cluster, start, expectPostponed, expectResumed } = await stuckCluster(2, async (node, expiresAt) => {
      for (const key of keys) await redis(node, 'SET', key, 1, 'PXAT', expiresAt)
    })
    // The first of two nodes runs all subtasks, so none is ahead of the cursor.
    const limits = { ...subtaskLimits }
    onTestFinished(() => void Object.assign(subtaskLimits, limits))
    Object.assign(subtaskLimits, { keys: 1, batchKeys: 1 })
    const halt = haltAtChange(1, 'after', (_, to) => Boolean(cursorOf(to)))
    await start()
    await halt.reached
    await Promise.all(cluster.nodes.map((node) => cluster.kill(node)))
    await start()
    await expectResumed()
    await expectPostponed(keys)
  })
})
