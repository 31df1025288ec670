import { execFile } from 'node:child_process'
import { existsSync, readdirSync } from 'node:fs'
import { fileURLToPath } from 'node:url'
import { promisify } from 'node:util'
import { expect, onTestFinished, test, vi } from 'vitest'
import { redisClient } from '../testing/redis-client.js'
import { temporaryDirectory } from '../testing/test-node.js'
import { createTestCluster, type TestClusterNode, type TestClusterOptions } from './index.js'
import { PortBlock } from './port-block.js'

const pollOptions = { timeout: 60_000 }
const keys = Array.from({ length: 50 }, (_, i) => `key${i}`)
const clientOf = (node: TestClusterNode) => redisClient(node.server)
const run = async (node: TestClusterNode, ...commands: string[]) => (await clientOf(node)).last(...commands)

async function clusterOf(options: TestClusterOptions) {
  const cluster = await createTestCluster({ config: { requestTimeoutMs: 30_000 }, ...options })
  onTestFinished(() => cluster.close())
  return cluster
}

test.each([1, 2, 3, 5])('%i nodes are ready at once, and all have the same records', async (nodes) => {
  const cluster = await clusterOf({ nodes })
  // The event loop delay depends on the machine. No other reason may remain.
  expect(await (await fetch(`${cluster.url}/readyz`)).text()).toMatch(
    /^\{"status":(?:"ready"|"not ready","reasons":\["the event loop is [^"]+"\])\}$/,
  )
  await expect.poll(async () => (await fetch(`${cluster.url}/readyz`)).status).toBe(200)
  await run(cluster.node(nodes), ...keys.map((key) => `SET ${key} 1`))
  for (const node of cluster.nodes) expect(await run(node, `EXISTS ${keys.join(' ')}`)).toBe(':50')
  expect(await (await fetch(`${cluster.url}/api/v1/kv/key1`)).text()).toContain('"key1"')
  await cluster.close()
  expect(existsSync(cluster.directory)).toBe(false)
  await expect(cluster.restart()).rejects.toThrow('is closed')
})

test.each([3, 5])('%i nodes begin with the same owners and leaders each time', async (nodes) => {
  const [one, other] = [await clusterOf({ nodes }), await clusterOf({ nodes })]
  const claimOf = ({ server }: TestClusterNode) => server.partitions!.node.topology!.claim
  expect(claimOf(one.node(1))).toEqual(claimOf(other.node(1)))
  expect(keys.map((key) => one.leaderOf(key).number)).toEqual(keys.map((key) => other.leaderOf(key).number))
})

test('a killed node leaves its records in the log, a stopped one in a table', async () => {
  const cluster = await clusterOf({})
  const { port, url, server } = cluster.node(1)
  const hasTable = () => readdirSync(server.config.dataDir).some((name) => name.endsWith('.sst'))
  await run(cluster.node(1), 'SET a 1')
  await cluster.kill()
  expect(hasTable()).toBe(false)
  await expect(fetch(url)).rejects.toThrow()
  await cluster.restart()
  expect([cluster.port, cluster.url]).toEqual([port, url])
  expect(await run(cluster.node(1), 'INCR a')).toBe(':2')
  await cluster.stop()
  expect(hasTable()).toBe(true)
})

test.each([1, 3])('%i nodes that are killed during writes have all acknowledged ones afterwards', async (nodes) => {
  const cluster = await clusterOf({ nodes })
  const { last } = await clientOf(cluster.node(1))
  let acknowledged = 0
  const writing = (async () => {
    while ((await last('INCR n')).startsWith(':')) acknowledged++
  })().catch(() => {})
  await vi.waitFor(() => expect(acknowledged).toBeGreaterThan(20), pollOptions)
  await Promise.all([writing, ...cluster.nodes.map((node) => cluster.kill(node))])
  await Promise.all(cluster.nodes.map((node) => cluster.restart(node)))
  await cluster.ready()
  expect(Number(await run(cluster.node(1), 'GET n')) - acknowledged).toBeOneOf([0, 1])
})

test('another node leads after a kill, and the killed one catches up', async () => {
  const cluster = await clusterOf({ nodes: 3 })
  const leader = cluster.leaderOf('a')
  await run(leader, 'SET a 1')
  await cluster.kill(leader)
  expect(await run(cluster.nodes.find((node) => node.isRunning)!, 'INCR a')).toBe(':2')
  expect(cluster.leaderOf('a')).not.toBe(leader)
  await cluster.restart(leader)
  await cluster.ready()
  await vi.waitFor(
    () => expect(String(Buffer.from(leader.server.store.getEntry(Buffer.from('a'))!.value))).toBe('2'),
    pollOptions,
  )
})

test('in a partition the majority goes on, and the old leader gives no stale answer', async () => {
  const cluster = await clusterOf({ nodes: 3 })
  const leader = cluster.leaderOf('a')
  await run(leader, 'SET a 1')
  cluster.partition(leader)
  await cluster.ready()
  expect(await run(cluster.leaderOf('a'), 'INCR a')).toBe(':2')
  const read = run(leader, 'GET a')
  cluster.partition(cluster.leaderOf('a'))
  await vi.waitFor(() => expect(cluster.ready(0)).rejects.toThrow('has no leader'), pollOptions)
  cluster.heal()
  expect(await read).toBe('2')
  await cluster.ready()
})

test('a silent partition holds messages back until it heals', async () => {
  const cluster = await clusterOf({ nodes: 3 })
  const leader = cluster.leaderOf('a')
  cluster.partition(leader, { silent: true })
  const written = run(leader, 'SET a 1')
  await expect(Promise.race([written, cluster.ready(200)])).rejects.toThrow('not ready after 200 ms')
  expect(leader.server.clusterParts!.localMember.livingOthers).toHaveLength(2)
  cluster.heal()
  expect(await written).toBe('+OK')
})

test.each([1, 3])('advance lets keys of %i nodes expire, and changes no leader', async (nodes) => {
  const cluster = await clusterOf({ nodes, config: { keyspaceEvents: 'Ex', requestTimeoutMs: 30_000 } })
  const [{ all, last }, subscriber] = [await clientOf(cluster.node(1)), await clientOf(cluster.node(nodes))]
  await subscriber.last('SUBSCRIBE __keyevent@0__:expired')
  await all('SET hour 1 EX 3600', 'SET day 1 EX 86400', 'SET ever 1')
  cluster.advance(3_600_000)
  expect(await all('EXISTS hour', 'EXISTS day')).toEqual([':0', ':1'])
  expect(await subscriber.read(1)).toEqual(['*3 message __keyevent@0__:expired hour'])
  cluster.advance(10 * 365 * 86_400_000)
  for (const query of ['', '?consistency=eventual'])
    expect((await fetch(`${cluster.url}/api/v1/kv/day${query}`)).status).toBe(404)
  expect(await last('MSET a 1 b 2', 'SET new 1 EX 3600', 'EXISTS a b new ever')).toBe(':4')
  expect(cluster.node(1).server.partitions!.node.topology?.epoch).toBe(nodes === 1 ? undefined : 1)
})

test('a node alone gets two more, and is then not needed', async () => {
  const cluster = await clusterOf({ partitions: 4 })
  await run(cluster.node(1), 'SET a 1')
  await cluster.add()
  const third = await cluster.add()
  await cluster.ready()
  await cluster.kill(1)
  expect(await run(third, 'GET a')).toBe('1')
})

test('a closed cluster leaves no timer, descriptor, listener or file; an open one leaves no file at the exit', async () => {
  const program = fileURLToPath(new URL('../testing/left-behind-process.js', import.meta.url))
  const directory = await temporaryDirectory()
  const { stdout, stderr } = await promisify(execFile)(process.execPath, [program], { env: { TMPDIR: directory } })
  const { before, during, after } = JSON.parse(stdout)
  expect(during.timers.length).toBeGreaterThan(0)
  expect(during.files).toHaveLength(1)
  expect(after).toEqual({ ...before, timers: [], files: [] })
  expect([stderr, readdirSync(directory)]).toEqual(['', []])
})

test('a stopped node keeps its ports from the system and from other test clusters', async () => {
  const cluster = await clusterOf({ nodes: 1 })
  await cluster.stop(1)
  const blocks = await Promise.all(Array.from({ length: 200 }, () => PortBlock.acquire(cluster.host)))
  await Promise.all(blocks.map((block) => block.release()))
  expect(cluster.port).toBeLessThan(32_768)
  expect(new Set([cluster.port, ...blocks.flatMap(({ ports }) => ports)]).size).toBe(1 + 200 * 7)
})

test('wrong arguments get an error that says what is right', async () => {
  const listeners = process.listenerCount('exit')
  for (const [options, message] of [
    [3, 'such as { nodes: 3 }'],
    [{ node: 3 }, 'no option "node"'],
    [{ nodes: 0 }, 'from 1 to 32'],
    [{ partitions: 12 }, 'a power of two'],
    [{ config: { dataDir: '.' } }, 'must not have dataDir'],
    [{ nodes: 3, config: { store: 'bitcask' } }, "must use store: 'lsm'"],
    [{ nodes: 3, config: (node: number) => (node === 2 ? { memtableBytes: 1 } : {}) }, 'memtableBytes'],
  ] as const)
    await expect(createTestCluster(options as TestClusterOptions)).rejects.toThrow(message)
  expect(process.listenerCount('exit')).toBe(listeners)
  const cluster = await clusterOf({})
  await expect(cluster.kill(0)).rejects.toThrow('numbers 1 to 1')
  expect(() => cluster.advance(-1)).toThrow('of at least 0')
  expect(() => cluster.advance(1e13)).toThrow('beyond the year 2088')
})

test('close leaves no node that was being added', async () => {
  const cluster = await createTestCluster()
  const added = cluster.add().catch((error: Error) => error.message)
  await cluster.close()
  expect(cluster.nodes).toHaveLength(1)
  expect(await added).toMatch(/closed/)
})

test('nodes that are added together have their member numbers', async () => {
  await using cluster = await createTestCluster({ partitions: 1 })
  const added = await Promise.all([cluster.add(), cluster.add(), cluster.add()])
  expect(added.map(({ server }) => server.partitions!.node.member)).toEqual(added.map(({ number }) => number))
})
