import type { Bucket, ReplicaCopy } from '@caskade/cluster/internal/checking'
import type { Plan } from '../plans/plan.js'
import type { NodeFactory } from '../world/node-process.js'
import type { World } from '../world/world.js'

/** The cluster of a run, and functions to inspect it. */
export interface ClusterUnderTest {
  readonly factory: NodeFactory
  /** Indexes of the nodes that own the key. */
  owners(world: World, bucket: Bucket, key: string): readonly number[]
  /** The copies of the key in the stores of its owners. Empty if the cluster has no such thing. */
  copies(world: World, bucket: Bucket, key: string): ReplicaCopy[]
}

export type MakeCluster = (plan: Plan) => ClusterUnderTest
