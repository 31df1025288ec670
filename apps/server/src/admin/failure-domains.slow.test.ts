import { foundTogether } from '@caskade/cluster/internal'
import { RespClient } from '@caskade/loadgen/testing'
import { expect, onTestFinished, test, vi } from 'vitest'
import type { NodeConfig } from '../config/node-config.js'
import { Network } from '../test-cluster/network.js'
import { caskade } from '../testing/caskade-process.js'
import { testNode } from '../testing/test-node.js'

const pollOptions = { timeout: 60_000, interval: 200 }
const partitions = 8
const keys = Array.from({ length: 32 }, (_, i) => `key${i}`)

async function found(configs: Partial<NodeConfig>[]) {
  const nodes = await Promise.all(
    configs.map((config, i) => {
      const testCluster = { isFounder: true, ...config.testCluster }
      return testNode({ machine: `machine-${i}`, peerPort: 0, partitions, ...config, testCluster })
    }),
  )
  await foundTogether(
    nodes.map(({ node }) => node.partitions!.node.founder),
    partitions,
  )
  const run = async (...args: string[]) => {
    const { out, err, code } = await caskade([...args, '--url', nodes.at(-1)!.url])
    // `status` and `doctor` report cluster problems through their exit code, so they may exit with an error.
    if (!['status', 'doctor'].includes(args[0]!)) expect(code, err).toBe(0)
    return out
  }
  await expect.poll(() => run('status'), pollOptions).toContain('Every partition has a leader')
  return { nodes, run }
}

/** Resolves when this node accepts writes to all partitions of both bucket kinds, over both Redis and HTTP. */
async function writesAll({ node, url }: Awaited<ReturnType<typeof testNode>>, value: string) {
  const redis = await RespClient.connect(node.resp.port)
  onTestFinished(() => redis.close())
  await vi.waitFor(async () => {
    for (const key of keys.flatMap((each) => [each, `cart:${each}`])) {
      expect(await redis.call('SET', key, value)).toBe('+OK\r\n')
      const headers = { 'content-type': 'application/json' }
      const body = JSON.stringify({ value })
      expect((await fetch(`${url}/api/v1/kv/${key}`, { method: 'PUT', headers, body })).ok).toBe(true)
    }
  }, pollOptions)
}

test.for(['drops packets', 'refuses connections'])('a third node relays where a firewall %s', async (how) => {
  const ends = [{ peerPort: 0 }, { peerPort: 0 }]
  const network = new Network(ends)
  const { nodes, run } = await found([
    ...ends.map((end) => ({ testCluster: { connect: network.connect.bind(network, end) } })),
    {},
  ])
  for (const [i, end] of ends.entries()) end.peerPort = nodes[i]!.node.peers!.port
  await run('bucket', 'put', 'cart:', '--kind', 'multi-master', '--read-quorum', '1', '--write-quorum', '3')
  network.split([ends[0]!], how === 'drops packets')

  const link = 'The link between nodes 1 and 2 is broken: their messages are relayed by node 3.'
  await expect.poll(() => run('status'), pollOptions).toContain(link)
  for (const node of nodes) await writesAll(node, 'relayed')
  expect(await run('doctor')).toContain(link)
  expect(await (await fetch(`${nodes[0]!.url}/metrics`)).text()).toContain('caskade_cluster_broken_links 1')

  network.heal()
  await expect.poll(() => run('status'), pollOptions).not.toContain('link')
  for (const node of nodes) await writesAll(node, 'direct')
})

test('status names the voters and the failures that are tolerated, and the largest zone may fail', async () => {
  const { nodes, run } = await found([...'aaabc'].map((zone) => ({ zone })))
  await run('bucket', 'put', 'cart:', '--kind', 'multi-master')
  await expect.poll(() => run('status'), pollOptions).toContain('Any one machine can fail, or any one zone.')
  expect(await run('status')).toContain('Replication factor: 3. Voters: nodes 1, 4 and 5.')
  expect(await run('doctor')).toMatch(/^cluster +ok/)

  await run('replicas', '5', '--wait')
  await expect.poll(() => run('status'), pollOptions).toContain('Any one machine can fail, but not every zone.')
  await expect
    .poll(() => run('doctor'), pollOptions)
    .toContain('The failure of a single zone would leave some partitions')

  await run('replicas', '3', '--confirm', '--wait')
  await expect.poll(() => run('status'), pollOptions).toContain('Any one machine can fail, or any one zone.')
  await Promise.all(nodes.slice(0, 3).map(({ node }) => node.close()))
  await writesAll(nodes[4]!, 'without zone a')
})
