import { PeerTransport } from '@caskade/cluster/testing'
import { expect, onTestFinished, test, vi } from 'vitest'
import { createTestCluster } from '../test-cluster/index.js'
import { caskade } from '../testing/caskade-process.js'
import { pollOptions } from '../testing/fixed-nodes.js'
import { redisClient } from '../testing/redis-client.js'
import type { ClusterReport } from './cluster-schema.js'
import { HealthTracker } from './live/health-tracker.js'

// This test covers only strong partitions. Multi-master buckets have no leader and no log whose commits could stall.
test('a partition that commits nothing, although all nodes are alive, shows in the status, the page and a metric', async () => {
  const cluster = await createTestCluster({ nodes: 3, partitions: 1, config: { requestTimeoutMs: 120_000 } })
  onTestFinished(() => cluster.close())
  const leader = cluster.leaderOf('a')
  const { url } = cluster.nodes.find((node) => node !== leader)!
  // Simulate a network that drops large frames.
  const { send } = PeerTransport.prototype
  const lossy = vi.spyOn(PeerTransport.prototype, 'send').mockImplementation(function (this: PeerTransport, to, frame) {
    if (frame.length < 50_000) send.call(this, to, frame)
  })
  onTestFinished(() => lossy.mockRestore())
  const metrics = async () => (await fetch(`${leader.url}/metrics`)).text()
  const status = async () => (await caskade(['status', '--url', url])).out
  const written = (await redisClient(leader.server)).last(`SET a ${'x'.repeat(50_000)}`)
  written.catch(() => {})
  await expect.poll(metrics, { ...pollOptions, interval: 500 }).toContain('caskade_cluster_partitions_stalled 1')
  const expectedSummary = `Partition 0 is stalled: it commits nothing, although writes are waiting on node ${leader.number}.`
  await expect.poll(status, pollOptions).toContain(expectedSummary)
  const report = (await (await fetch(`${url}/api/v1/cluster`)).json()) as ClusterReport
  expect(new HealthTracker().next(report, [], 0).health).toEqual({
    level: 'bad',
    sentences: expect.arrayContaining([expectedSummary]),
  })
  lossy.mockRestore()
  await expect.poll(metrics, pollOptions).toContain('caskade_cluster_partitions_stalled 0')
  await expect.poll(status, pollOptions).toContain('Every partition has a leader and 3 copies.')
})
