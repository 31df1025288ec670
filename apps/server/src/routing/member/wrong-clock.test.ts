import { RespClient } from '@caskade/loadgen/testing'
import { afterEach, expect, test, vi } from 'vitest'
import { createTestCluster, type TestCluster } from '../../test-cluster/index.js'

// Tests the effects of wrong clocks that the table in docs/internals/cluster/wrong-clocks.md lists.
const minuteMs = 60_000
const hourMs = 60 * minuteMs
/** The clock offset of each node. */
const offsetsMs = new Map<number, number>()
let cluster: TestCluster
let client: RespClient
let leader: number
let follower: number

async function start(nodes = 3) {
  offsetsMs.clear()
  const config = (node: number) => ({ requestTimeoutMs: 60_000, clock: () => Date.now() + (offsetsMs.get(node) ?? 0) })
  cluster = await createTestCluster({ nodes, partitions: 1, config })
  leader = cluster.leaderOf('').number
  follower = (leader % nodes) + 1
  client = await RespClient.connect(cluster.node(follower).port)
}

afterEach(async () => {
  client.close()
  await cluster.close()
})

const exists = async (key: string) => (await client.call('EXISTS', key)) === ':1\r\n'

async function write(key: string, ttlMs?: number) {
  expect(await client.call('SET', key, 'x', ...(ttlMs === undefined ? [] : ['PX', `${ttlMs}`]))).toBe('+OK\r\n')
  const response = await fetch(`${cluster.node(follower).url}/api/v1/kv/${key}`)
  return (await response.json()) as { version: number; timestamp: number }
}

test('a majority that is ahead expires records early, and after its correction new ones expire on time', async () => {
  await start()
  await write('lasting')
  await write('session', 30 * minuteMs)
  offsetsMs.set(leader, hourMs).set(follower, hourMs)
  expect(await exists('session')).toBe(false)
  const during = await write('key')
  expect(during.timestamp).toBeGreaterThan(cluster.now() + 50 * minuteMs)

  await cluster.stop(leader)
  offsetsMs.clear()
  expect((await write('key')).version).toBeGreaterThan(during.version)
  expect([await exists('session'), await exists('lasting')]).toEqual([false, true])
  await write('lock', 100)
  await expect.poll(() => exists('lock'), { timeout: 30_000 }).toBe(false)
})

test.for([
  [3, 'jumps'],
  [3, 'starts'],
  [2, 'starts'],
] as const)('of %i nodes, a follower that %s ahead drops no record', async ([nodes, how]) => {
  await start(nodes)
  const session = () => cluster.node(follower).server.store.getEntry(Buffer.from('session'))
  await write('session', 30 * minuteMs)
  await vi.waitFor(() => expect(session()).toBeDefined(), 30_000)
  if (how === 'starts') await cluster.stop(follower)
  offsetsMs.set(follower, hourMs)
  if (how === 'starts') await cluster.restart(follower)
  await cluster.node(follower).server.store.compactRange()
  expect(session()).toBeDefined()
})

test('a leader whose clock jumps stamps and expires nothing by it, is named, and gives way', async () => {
  await start()
  await write('session', 30 * minuteMs)
  offsetsMs.set(leader, hourMs)
  expect(await exists('session')).toBe(true)
  expect((await write('key')).timestamp).toBeLessThan(cluster.now() + minuteMs)
  await vi.waitFor(() => expect(cluster.leaderOf('').number).not.toBe(leader), 30_000)
  const text = async (path: string) => (await fetch(`${cluster.node(follower).url}/${path}`)).text()
  const { member, unfitReasons } = cluster.node(leader).server.partitions!.node
  expect(unfitReasons).toEqual(['wrong-clock'])
  expect(await text('api/v1/cluster')).toMatch(RegExp(`Node ${member} is unfit to lead: its clock.*"spareNodes":0`))
  expect(await text('metrics')).toContain(`caskade_cluster_unfit{member="${member}",reason="wrong-clock"} 1`)
})

test('if the first of two nodes is behind, records expire, and none early once its clock is right', async () => {
  await start(2)
  const before = await write('lock', 500)
  offsetsMs.set(leader, -hourMs)
  await expect.poll(() => exists('lock'), { timeout: 30_000 }).toBe(false)
  expect((await write('session', 20 * minuteMs)).version).toBeGreaterThan(before.version)
  offsetsMs.clear()
  expect([await exists('lock'), await exists('session')]).toEqual([false, true])
})
