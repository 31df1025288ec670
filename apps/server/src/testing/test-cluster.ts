import { afterAll, beforeAll } from 'vitest'
import type { NodeConfig } from '../config/node-config.js'
import type { Node } from '../node.js'
import { createTestCluster as create } from '../test-cluster/index.js'
import { type BucketKind, bucketKinds } from './bucket-kinds.js'

/** Number of partitions in the three-node test cluster. With only two partitions, one node leads none. */
export const testPartitions = 2

export interface TestCluster {
  /** The first two nodes each lead one partition. The third leads none, and forwards all commands. */
  readonly nodes: readonly Node[]
  close(): Promise<void>
}

/** Whether the node leads any partition, according to its own view of the cluster. */
function leads({ partitions }: Node): boolean {
  const overview = partitions!.node.overview
  return overview?.members.some(({ number, leads }) => number === overview.self && leads > 0) ?? false
}

/** Starts a cluster of three nodes in this process, on free ports. Resolves when all partitions have a leader. */
export async function createTestCluster({ defaultBucket, ...config }: Partial<NodeConfig> = {}): Promise<TestCluster> {
  const cluster = await create({
    nodes: 3,
    defaultBucket,
    partitions: testPartitions,
    config: { requestTimeoutMs: 30_000, ...config },
  })
  const nodes = cluster.nodes.map(({ server }) => server).sort((a, b) => Number(leads(b)) - Number(leads(a)))
  return { nodes, close: () => cluster.close() }
}

/** Starts a cluster for each kind of default bucket before the tests of a file, and closes them afterwards. */
export function sharedClusters(): (kind: BucketKind) => TestCluster {
  const clusters = new Map<BucketKind, TestCluster>()
  beforeAll(async () => {
    for (const kind of bucketKinds) clusters.set(kind, await createTestCluster({ defaultBucket: kind.name }))
  })
  afterAll(() => Promise.all(Array.from(clusters.values(), (cluster) => cluster.close())))
  return (kind) => clusters.get(kind)!
}
