import { expect, test, vi } from 'vitest'
import type { NodeConfig } from '../../config/node-config.js'
import type { Node } from '../../node.js'
import { bucketClient } from '../../testing/bucket-client.js'
import { caskade } from '../../testing/caskade-process.js'
import { fixedNodes, pollOptions, untilHealthy } from '../../testing/fixed-nodes.js'
import { redisClient } from '../../testing/redis-client.js'

async function clusterOf(count: number, config: Partial<NodeConfig> = {}) {
  const fixed = await fixedNodes({ recopyAfterSeconds: 2, recopyDiskPercent: 100, ...config })
  const numbers = Array.from({ length: count }, (_, i) => i + 1)
  const nodes: Node[] = []
  const start = async (i: number, own: Partial<NodeConfig> = {}) => {
    nodes[i] = await fixed.start(i, { join: i === 1 ? [] : [fixed.peer(1)], ...own })
  }
  for (const i of numbers) await start(i)
  await untilHealthy(nodes[1]!, numbers)
  const client = bucketClient({ server: nodes[1]! })
  const run = (line: string) => caskade([...line.split(' '), '--url', client.url])
  return {
    ...fixed,
    nodes,
    start,
    client,
    run,
    async ok(line: string) {
      const { code, out, err } = await run(line)
      expect(code, out + err).toBe(0)
      return out
    },
    says: (text: string) =>
      vi.waitFor(
        async () => expect((await client.ask('GET', '/api/v1/cluster')).body.summary.join(' ')).toContain(text),
        pollOptions,
      ),
  }
}

test('five machines lose two, one after the other, with all features on. One returns, and one is emptied', async () => {
  const { nodes, client, ok, says, start, empty } = await clusterOf(5, { encryption: { keys: [Buffer.alloc(32, 7)] } })
  await ok('history on')
  await ok('index put by-round round --prefix order:')
  await client.create('cart:')
  const redis = await redisClient(nodes[1]!)
  await redis.last(`SADD large ${Array.from({ length: 5000 }, (_, i) => i).join(' ')}`)
  const keys = Array.from({ length: 40 }, (_, i) => [`order:${i}`, `cart:${i}`]).flat()
  const write = async (round: number) => {
    for (const key of keys)
      await vi.waitFor(async () => expect((await client.set(key, { round })).status).toBeLessThan(300), pollOptions)
  }
  await write(1)

  await nodes[5]!.halt()
  await says('Other nodes have taken over the partitions of node 5.')
  await write(2)
  await nodes[4]!.halt()
  await says('Every partition has a leader and 3 copies. Any one node can fail')
  await says('Other nodes have taken over the partitions of nodes 4 and 5.')
  await write(3)
  await ok('check --cluster')

  // With node 3 stopped, only two of five members run. They are still a majority of the three members that hold
  // partitions.
  await nodes[3]!.halt()
  await says('Re-replication is on hold for the partitions of node 3: every live machine already has a copy.')
  await says('only 2 copies, because node 3 is dead.')
  await ok('index list')
  expect((await ok('query by-round 3 -o ndjson')).trim().split('\n')).toHaveLength(40)
  await start(3)

  await start(5)
  const returned = bucketClient({ server: nodes[5]! })
  for (const key of keys) expect((await returned.get(key)).body.value).toEqual({ round: 3 })
  // Even eventual reads at the restarted node must not return its stale values (`round: 1`), which were overwritten
  // while it was down.
  for (const key of keys) expect((await returned.get(`${key}?consistency=eventual`)).body.value.round).not.toBe(1)
  empty(4)
  await start(4)
  await untilHealthy(nodes[1]!, [1, 2, 3, 5, 6])
  await ok('node add --wait')
  expect(nodes[1]!.partitions!.node.topology!.voters).toEqual([1, 2, 3, 5, 6])
  expect(await redis.last('SCARD large')).toBe(':5000')
  await ok('index check by-round')
  await ok('check --cluster')
})

test('maintenance holds the copies off until it is ended, and the metrics say so', async () => {
  const { nodes, ok, run, says, probe } = await clusterOf(4)
  for (const [args, error] of [
    ['4', '--for must be a time'],
    ['4 --for 31d', 'at most 30 days'],
    ['4 9 --for 2h', 'there is no node 9'],
  ])
    expect((await run(`node maintenance ${args}`)).err).toContain(error)
  expect(await ok('status')).not.toContain('Maintenance')
  expect(await ok('node maintenance 4 --for 5h')).toMatch(/^Maintenance until 2\S+Z: .* node 4 /)
  await says('Maintenance until')

  await nodes[4]!.halt()
  await says('Because of maintenance, the partitions of node 4 will be re-replicated later, in 5 h.')
  const metrics = await probe(1, '/metrics')
  expect(metrics).toContain('caskade_cluster_recopy_nodes{phase="maintenance",brake=""} 1')
  expect(metrics).toMatch(/caskade_cluster_recopy_wait_seconds 1[78]\d\d\d/)

  expect(await ok('node maintenance 4 --for 0')).toBe('The maintenance of node 4 has ended.\n')
  await says('Other nodes have taken over the partitions of node 4.')
  expect((await run('node maintenance 4 --for 1h')).err).toContain('already re-replicated')
  await ok('node remove 4 --wait')
  await untilHealthy(nodes[1]!, [1, 2, 3])
})

test('a disk that is too full gets no copies', async () => {
  const { nodes, says } = await clusterOf(4, { recopyDiskPercent: 0 })
  await nodes[4]!.halt()
  await says('node 4: the disk of node 1 would be fuller than --recopy-disk-percent.')
})
