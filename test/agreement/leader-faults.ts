import type { TestCluster } from '@caskade/server/testing'
import { expect, vi } from 'vitest'

/** Each takes the partitions from node 2, and resolves to its repair. */
export const faults: Record<string, (cluster: TestCluster) => Promise<() => Promise<unknown>>> = {
  async 'a killed leader'(cluster) {
    await cluster.kill(2)
    return () => cluster.restart(2)
  },
  async 'a move'(cluster) {
    const { node } = cluster.node(1).server.partitions!
    const { member } = cluster.node(2).server.partitions!.node
    const change = async (type: 'drain' | 'refill') =>
      expect(await node.change({ type, member }, 30_000)).toMatchObject({ status: 'ok' })
    await change('drain')
    await vi.waitFor(
      () => expect(node.topology!.rows.flatMap((configs) => configs.at(-1)!.owners)).not.toContain(member),
      90_000,
    )
    return () => change('refill')
  },
}
