import { randomBytes } from 'node:crypto'
import { CaskadeError } from '@caskade/engine'
import { createTestCluster, type TestCluster } from '@caskade/server/testing'
import { open } from 'caskade'
import { diskSuite } from 'caskade/testing'
import { Redis } from 'ioredis'
import { afterAll, afterEach, describe, expect, onTestFinished, test, vi } from 'vitest'
import { eventually, patient, urlOf, withCode } from './test-servers.js'

const config = { requestTimeoutMs: 60_000 }
const single = await createTestCluster()
const three = await createTestCluster({ nodes: 3, partitions: 4, config })
afterAll(() => Promise.all([single.close(), three.close()]))
afterEach(() => void vi.restoreAllMocks())

const bucket = await fetch(`${three.url}/api/v1/buckets/m:`, {
  method: 'PUT',
  headers: { 'content-type': 'application/json' },
  body: JSON.stringify({ kind: 'multi-master', w: 3 }),
})
if (!bucket.ok) throw new Error(await bucket.text())

const storeOf = (cluster: TestCluster, node: number) => cluster.node(node).server.store
const directoriesOf = ({ nodes }: TestCluster): string[] => nodes.map(({ server }) => server.store.directory)
const connect = (cluster: TestCluster) => open(urlOf(cluster), patient)

function redisClient({ port }: TestCluster): Redis {
  const redis = new Redis(port)
  onTestFinished(() => redis.disconnect())
  return redis
}

/** Makes the next compaction of a node wait until `release` is called. */
function holdCompaction(cluster: TestCluster, node: number) {
  let release!: () => void
  const held = new Promise<void>((resolve) => (release = resolve))
  return { release, spy: vi.spyOn(storeOf(cluster, node), 'compactRange').mockReturnValueOnce(held) }
}

diskSuite('one node', () => connect(single), { directories: directoriesOf(single), hasIndexes: true })
diskSuite('three nodes', () => connect(three), { directories: directoriesOf(three) })
diskSuite('a multi-master bucket', () => connect(three), { directories: directoriesOf(three), prefix: 'm:' })

test('the totals are the sums over the nodes, and HTTP and the Redis port can also measure one node', async () => {
  await using db = await connect(three)
  const { diskBytes, liveBytes, nodes } = await db.diskUsage()
  const sum = (name: 'diskBytes' | 'liveBytes') => nodes.reduce((total, node) => total + node[name], 0)
  expect([diskBytes, liveBytes, nodes.map(({ node }) => node)]).toEqual([sum('diskBytes'), sum('liveBytes'), [1, 2, 3]])
  const get = (query: string) => fetch(`${three.url}/api/v1/cluster/disk-usage${query}`)
  const figures = { diskBytes: expect.any(Number), liveBytes: expect.any(Number) }
  const reportOf = (...numbers: number[]) => ({ ...figures, nodes: numbers.map((node) => ({ node, ...figures })) })
  expect(await (await get('')).json()).toEqual(reportOf(1, 2, 3))
  expect(await (await get('?node=2')).json()).toEqual(reportOf(2))
  expect((await get('?node=9')).status).toBe(400)
  const redis = redisClient(three)
  expect(JSON.parse(String(await redis.call('CASKADE.DISKUSAGE', 3)))).toEqual(reportOf(3))
  await expect(redis.call('CASKADE.DISKUSAGE', 1, 2)).rejects.toThrow('syntax error')
  await expect(redis.call('CASKADE.COMPACT', 'START', 9)).rejects.toThrow('there is no node 9')
  await expect(redis.call('CASKADE.COMPACT', 'START', 'x')).rejects.toThrow('the number of a node')
})

test('after compact(), the journals of a small cluster have also given up a burst of overwrites', async () => {
  await using db = await connect(three)
  await db.clear()
  for (let i = 0; i < 30; i++) await db.put('key', randomBytes(1e6))
  await db.compact()
  for (const { diskBytes } of (await db.diskUsage()).nodes) expect(diskBytes).toBeLessThan(20e6)
})

test('compact() removes the members of a Redis collection that has just been overwritten', async () => {
  await using db = await connect(single)
  const redis = redisClient(single)
  await db.clear()
  await Promise.all(Array.from({ length: 2000 }, (_, i) => redis.hset('hash', i, randomBytes(1000))))
  await db.put('hash', 'small')
  await db.compact()
  expect((await db.diskUsage()).liveBytes).toBeLessThan(100_000)
})

test('compact() outlasts timeoutMs, and does not take a compaction that began earlier for its own', async () => {
  await using db = await connect(single)
  const { release, spy } = holdCompaction(single, 1)
  const redis = redisClient(single)
  await redis.call('CASKADE.COMPACT', 'START', 1)
  await redis.config('RESETSTAT')
  const compacted = db.with({ timeoutMs: 1500 }).compact()
  // The pauses between 12 requests add up to more than the timeout.
  await eventually(async () => expect(await redis.info('commandstats')).toMatch(/compact\|status:calls=1[2-9]/))
  release()
  await compacted
  expect(spy).toHaveBeenCalledTimes(2)
})

test('a signal ends compact(), and the later nodes are left alone', async () => {
  await using db = await connect(three)
  const [first, second] = [holdCompaction(three, 1), holdCompaction(three, 2)]
  const controller = new AbortController()
  const compacted = db.compact({ signal: controller.signal })
  await eventually(() => expect(first.spy).toHaveBeenCalled())
  controller.abort('enough')
  await expect(compacted).rejects.toBe('enough')
  first.release()
  expect(second.spy).not.toHaveBeenCalled()
})

test('compact() goes on after nodes that fail, and reports each with the code of the first', async () => {
  await using db = await connect(three)
  const spies = [1, 2, 3].map((node) => vi.spyOn(storeOf(three, node), 'compactRange'))
  spies[0]!.mockRejectedValue(new CaskadeError('CASKADE_DISK_FULL', 'no room'))
  spies[1]!.mockRejectedValue(new CaskadeError('CASKADE_CLOSED', 'closed'))
  await expect(db.compact()).rejects.toMatchObject({
    ...withCode('DISK_FULL'),
    message:
      'node 1 could not be compacted: no room; node 2 could not be compacted: the compaction has stopped: closed',
  })
  expect(spies[2]).toHaveBeenCalledOnce()
})

describe('permissions', () => {
  test.each([
    ['+@read +@write -@dangerous', false, false],
    ['+@read', false, false],
    ['+@read +info', true, false],
    ['+caskade.compact', false, true],
    ['+@all -config', true, false],
    ['+@all', true, true],
  ])('a user with %s may measure: %s, and may compact: %s', async (rules, mayMeasure, mayCompact) => {
    await redisClient(single).call('ACL', 'SETUSER', 'ada', 'reset', 'on', 'nopass', ...rules.split(' '))
    await using db = await open(urlOf(single), { ...patient, user: 'ada', password: 'any' })
    const spy = vi.spyOn(storeOf(single, 1), 'compactRange')
    const outcome = (call: Promise<unknown>) =>
      call.then(() => true).catch(({ code }) => code !== 'CASKADE_FORBIDDEN' && code)
    expect([await outcome(db.diskUsage()), await outcome(db.compact())]).toEqual([mayMeasure, mayCompact])
    expect(spy).toHaveBeenCalledTimes(Number(mayCompact))
  })
})

test('a dead node is named by both calls, and the other nodes are compacted', async () => {
  const spy = vi.spyOn(storeOf(three, 3), 'compactRange')
  await three.stop(2)
  await eventually(() => expect(three.node(1).server.clusterParts!.localMember.livingOthers).toEqual([3]))
  await using db = (await connect(three)).with({ timeoutMs: 2000 })
  await Promise.all([
    expect(db.diskUsage()).rejects.toMatchObject({
      ...withCode('UNAVAILABLE'),
      message: expect.stringContaining('node 2 does not answer'),
    }),
    expect(db.compact()).rejects.toMatchObject({
      ...withCode('UNAVAILABLE'),
      message: expect.stringMatching(/^node 2 could not be compacted: [^;]*$/),
    }),
  ])
  expect(spy).toHaveBeenCalledOnce()
  expect((await fetch(`${three.url}/api/v1/cluster/disk-usage`)).status).toBe(503)
})
