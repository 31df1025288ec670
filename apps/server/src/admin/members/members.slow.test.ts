import { encodeCommand, RespClient } from '@caskade/loadgen/testing'
import { expect, onTestFinished, test, vi } from 'vitest'
import { progressText } from '../../cli/cluster/wait-for-moves.js'
import type { NodeConfig } from '../../config/node-config.js'
import { caskade } from '../../testing/caskade-process.js'
import { testNode } from '../../testing/test-node.js'
import type { MovesReport } from './member-schema.js'

const pollOptions = { timeout: 60_000 }

async function start(machine: string, config: Partial<NodeConfig> = {}) {
  const { node, url } = await testNode({ machine, peerPort: 0, partitions: 16, requestTimeoutMs: 30_000, ...config })
  const redis = await RespClient.connect(node.resp.port)
  onTestFinished(() => redis.close())
  const run = (line: string) => caskade([...line.split(' '), '--url', url])
  return {
    node,
    url,
    redis,
    run,
    moves: async () => (await (await fetch(`${url}/api/v1/cluster/moves`)).json()) as MovesReport,
    async ok(line: string) {
      const { code, out, err } = await run(line)
      expect(code, err).toBe(0)
      return out
    },
  }
}

async function fill(redis: RespClient, keys: number): Promise<void> {
  for (let i = 0; i < keys; i++) redis.send(encodeCommand(['SET', `key:${i}`, 'x'.repeat(1000)]))
  await redis.replies(keys)
}

/**
 * Keeps incrementing counters in all partitions. The returned function stops the loop, and fails unless every increment
 * was applied exactly once.
 */
function countUp(redis: RespClient): () => Promise<void> {
  let isOver = false
  const counting = (async () => {
    for (let i = 0; !isOver; i++)
      expect(await redis.call('INCR', `count:${i % 50}`)).toBe(`:${Math.floor(i / 50) + 1}\r\n`)
  })()
  counting.catch(() => {})
  return () => {
    isOver = true
    return counting
  }
}

test('a plan lets another node sort in steps, and has its size even if it never gets done', async () => {
  const [a, b, c] = await Promise.all([start('a'), start('b'), start('c')])
  await fill(a.redis, 100)
  await a.ok(`node add ${b.url} --wait`)
  const plan = () => b.ok(`node add ${c.url} --dry-run -o json`)
  const usual = await plan()
  const steps = vi.spyOn(a.node.partitions!.node.records, 'prepareScan').mockReturnValue(false)
  expect(await plan()).toBe(usual)
  expect(steps).toHaveBeenCalled()
})

test('a node with records grows to four nodes and shrinks again, and no request fails', async () => {
  const [a, b, c, d, e] = await Promise.all([
    start('a'),
    start('b'),
    start('c', { drainMs: 30_000 }),
    start('d'),
    start('e'),
  ])
  await fill(a.redis, 2000)
  const endCounting = countUp(a.redis)

  expect(await a.ok(`node add ${b.url} --dry-run`)).toContain('The change needs 16 new copies of partitions')
  expect([a, b].map(({ node }) => node.partitions!.isClustered)).toEqual([false, false])
  await a.ok(`node add ${b.url} --wait`)
  expect(await b.ok('status')).toMatch(/a leader and 2 copies.\sNode 2 is an asynchronous replica that does not vote/)

  expect(await a.ok(`node add ${c.url} --wait`)).toContain('Any one node can fail')
  const { sentBytes } = await a.moves()
  const plan = JSON.parse(await b.ok(`node add ${d.url} --wait -o json`))
  expect(plan.nodes[3]).toEqual({ node: 4, before: 0, gets: 12, after: 12 })
  expect(((await a.moves()).sentBytes - sentBytes) / (0.75 * 2000 * 1008)).toBeLessThan(1.1)
  expect(await a.ok(`node add ${d.url}`)).toContain('The change needs no new copies of partitions.')

  await a.ok('node drain 1 --wait')
  expect(await a.ok('status')).toMatch(/1 +drained /)
  await expect.poll(() => [...a.node.store.borrowRange({ limit: 1 })].length, pollOptions).toBe(0)
  await a.ok('node add 1 --wait')

  await c.node.handOver()
  expect(c.node.partitions!.node.overview!.members[2]!.leads).toBe(0)
  await c.node.close()
  await a.ok(`node replace 3 ${e.url} --wait`)
  expect(await a.ok(`node replace 3 ${e.url}`)).toContain('The change needs no new copies of partitions.')

  const ended = Promise.all(
    [b, d, e].map(({ node, redis }) => Promise.all([redis.untilClosed(), node.removed]).then(node.close)),
  )
  expect(await b.ok('node remove 2 4 5 --wait')).toContain(
    'Afterwards the cluster has only one copy of each record, on one node.',
  )
  await ended
  await endCounting()
  expect(await a.redis.call('DBSIZE')).toBe(':2050\r\n')
  await expect(start('b', { dataDir: b.node.config.dataDir })).rejects.toThrow('the cluster has removed this node')
})

test('the first of two nodes goes on while the second is away, and copying goes on where it was', async () => {
  const [a, b] = await Promise.all([start('a', { moveBytesPerSecond: 4 << 20 }), start('b')])
  await fill(a.redis, 5000)
  await a.ok(`node add ${b.url}`)
  await expect.poll(() => b.node.store.stats().sequence, { ...pollOptions, interval: 5 }).toBeGreaterThan(2500)
  await b.node.close()
  expect(await a.redis.call('SET', 'key:1', 'meanwhile')).toBe('+OK\r\n')
  for (const key of ['key:0', 'key:999']) expect(await a.redis.call('DEL', key)).toBe(':1\r\n')
  await expect.poll(a.moves, pollOptions).toMatchObject({ done: false, waitsFor: [2] })
  const again = await start('b', { dataDir: b.node.config.dataDir })
  await a.ok(`node add ${again.url} --wait`)
  const { store } = again.node
  expect([...store.borrowRange({})]).toHaveLength(4998)
  expect(String(store.getSync(Buffer.from('key:1')))).toBe('meanwhile')
  // The copy to node 2 must resume where it stopped. Starting over would send more than 1.5 times the data size.
  expect((await a.moves()).sentBytes / (5000 * 1020)).toBeLessThan(1.3)
})

test('what is not possible is refused with the reason, and changes nothing', async () => {
  const [a, b] = await Promise.all([start('a'), start('b')])
  await b.redis.call('SET', 'own', 'record')
  for (const [line, reason] of [
    ['node drain 1', 'node 1 cannot leave, because it is the only one that is up'],
    ['node remove 7', 'there is no node 7'],
    ['node remove a', 'a node must be given by its number'],
    ['node add', 'give its HTTP address'],
    [`node add ${b.url}`, 'give it an empty data directory'],
    [`node add ${a.url}`, 'cannot reach any node of the cluster'],
    [`node replace 7 ${b.url}`, 'there is no node 7'],
  ] as const)
    expect((await a.run(line)).err).toContain(reason)
  for (const body of ['{"drain": 1}', '{"drain": ["1"]}', '{"x": 1}', '[]', '{"replaces": 1}', '{"join": [{}]}']) {
    const request = { method: 'POST', headers: { 'content-type': 'application/json' }, body }
    expect((await fetch(`${a.url}/api/v1/cluster/changes`, request)).status, body).toBe(400)
  }
  expect([a, b].map(({ node }) => node.partitions!.isClustered)).toEqual([false, false])
})

test('the time that is left is estimated from the progress so far', () => {
  const moves = { done: false, copiesLeft: 600, waitsFor: [], sentBytes: 0 }
  expect(progressText(moves, 800, 10_000)).toBe('Copying: 25 % of 800 copies of partitions, about 30 s left.')
})
