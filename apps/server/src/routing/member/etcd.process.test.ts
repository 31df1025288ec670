import { join } from 'node:path'
import { EtcdProcess, hasEtcd } from '@caskade/cluster/testing'
import { afterAll, beforeAll, describe, expect, test, vi } from 'vitest'
import type { ClusterReport } from '../../admin/cluster-schema.js'
import type { NodeConfig } from '../../config/node-config.js'
import { startNode } from '../../node.js'
import { createTestCluster, type TestCluster, type TestClusterNode } from '../../test-cluster/index.js'
import { redisClient } from '../../testing/redis-client.js'

const eventually = (check: () => unknown) => vi.waitFor(check, { timeout: 60_000 })
const run = async (node: TestClusterNode, command: string) => (await redisClient(node.server)).last(command)
const topologyOf = (node: TestClusterNode) => node.server.partitions!.node.topology!
const problemOf = (node: TestClusterNode) => node.server.partitions!.node.overview!.etcdProblem
const running = (cluster: TestCluster) => cluster.nodes.find(({ isRunning }) => isRunning)!

/** Kills the leader of the key `n`, and then sends `INCR n` to a surviving node. */
async function failOver(cluster: TestCluster): Promise<{ killed: TestClusterNode; reply: Promise<string> }> {
  await cluster.ready()
  const killed = cluster.leaderOf('n')
  await cluster.kill(killed)
  return { killed, reply: run(running(cluster), 'INCR n') }
}

describe.runIf(hasEtcd())('a cluster with etcd (needs etcd, etcdctl and openssl)', () => {
  let etcd: EtcdProcess
  beforeAll(async () => {
    etcd = await new EtcdProcess().start()
  })
  afterAll(() => etcd[Symbol.asyncDispose]())

  const settings = (prefix: string) => ({ endpoints: [etcd.url], prefix })
  const create = (nodes: number, etcdOf: (node: number) => NodeConfig['etcd']) =>
    createTestCluster({ nodes, partitions: 4, config: (node) => ({ requestTimeoutMs: 60_000, etcd: etcdOf(node) }) })
  const hasKey = (prefix: string) =>
    eventually(async () => expect(await etcd.etcdctl('get', '--prefix', prefix)).toContain('CPT2'))

  test('grows from one node; without etcd it serves and says so, and a dead leader gets a successor afterwards', async () => {
    await using cluster = await create(1, () => settings('/away'))
    await cluster.add()
    await cluster.add()
    await eventually(() =>
      expect(new Set(topologyOf(cluster.node(1)).rows.map(([config]) => config!.leader)).size).toBe(3),
    )
    await cluster.ready()
    await etcd.kill()
    await eventually(() => expect(problemOf(cluster.node(1))).toContain('ECONNREFUSED'))
    const report = (await (await fetch(`${cluster.url}/api/v1/cluster`)).json()) as ClusterReport
    expect(report.summary.join(' ')).toContain('Node 1 cannot change leaders or members: etcd cannot be used')
    expect(report.spareNodes).toBe(0)
    expect(await run(cluster.node(1), 'INFO')).toContain('cluster_etcd_unusable:1')
    expect(await run(cluster.node(2), 'MSET a 1 b 1 c 1 n 1')).toBe('+OK')
    await expect(cluster.add()).rejects.toThrow('etcd cannot be used')

    const { killed, reply } = await failOver(cluster)
    await expect(cluster.ready(300)).rejects.toThrow('has no leader')
    expect(cluster.leaderOf('n')).toBe(killed)
    await etcd.start()
    expect(await reply).toBe(':2')
    await eventually(() => expect(problemOf(running(cluster))).toBeUndefined())
  })

  test('after etcd was restored from an old snapshot, it gets the newest topology when all nodes answer', async () => {
    await using cluster = await create(3, () => settings('/restored'))
    const snapshot = join(etcd.directory, 'snapshot')
    await hasKey('/restored/')
    await etcd.etcdctl('snapshot', 'save', snapshot)
    const { killed, reply } = await failOver(cluster)
    expect(await reply).toBe(':1')
    await etcd.restore(snapshot)
    await eventually(() => expect(problemOf(running(cluster))).toContain(`missing: ${killed.number})`))
    expect(await run(running(cluster), 'INCR n')).toBe(':2')
    // The restarted node knows only the topology in the etcd snapshot.
    await cluster.restart(killed)
    await hasKey('/restored/')
    expect(await (await failOver(cluster)).reply).toBe(':3')
  })

  test('a copy of the key in another etcd counts only when all nodes use that etcd', async () => {
    const each = [1, 2, 3].map(() => settings('/moved'))
    await using cluster = await create(3, (node) => each[node - 1])
    await using other = new EtcdProcess()
    const snapshot = join(other.directory, 'snapshot')
    await hasKey('/moved/')
    await etcd.etcdctl('snapshot', 'save', snapshot)
    await other.restore(snapshot)
    const [copy, before] = [await other.etcdctl('get', '--prefix', '/moved/'), topologyOf(cluster.node(1)).etcd]
    const move = async (node: number) => {
      await cluster.kill(node)
      each[node - 1]!.endpoints = [other.url]
      await cluster.restart(node)
    }
    await move(3)
    await move(2)
    await cluster.ready()
    await eventually(() => expect(problemOf(cluster.node(2))).toContain(`but the topology is in etcd ${before}`))
    expect(await other.etcdctl('get', '--prefix', '/moved/')).toBe(copy)
    await move(1)
    await eventually(() => expect(topologyOf(cluster.node(1)).etcd).not.toBe(before))
    expect(await run(cluster.node(1), 'MSET a 1 b 1 c 1 n 1')).toBe('+OK')
  })

  test.each([
    ['/a', undefined, /keeps its topology in etcd \w+:\/a: start this node with the --etcd/],
    [undefined, '/a', /start this one without --etcd/],
    ['/a', '/b', /in etcd \w+:\/a, not in etcd \w+:\/b/],
  ])('a cluster with the prefix %s refuses a node with %s', async (ours, theirs, message) => {
    const [same, other] = [ours, theirs].map((prefix) => (prefix === undefined ? undefined : settings(prefix)))
    await expect(create(2, (node) => (node === 1 ? same : other))).rejects.toThrow('the same etcd')
    await using cluster = await create(3, (node) => (node <= 3 ? same : other))
    await expect(cluster.add()).rejects.toThrow(message)
    expect(topologyOf(cluster.node(1)).members).toHaveLength(3)
    if (same !== undefined && other !== undefined) return
    const { config } = cluster.node(3).server
    await cluster.kill(3)
    await expect(startNode({ ...config, etcd: other })).rejects.toThrow(message)
  })
})
