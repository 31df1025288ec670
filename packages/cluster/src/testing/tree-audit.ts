import { HashTree } from '../multi-master/convergence/hash-tree.js'
import type { PartitionTrees } from '../multi-master/convergence/partition-trees.js'
import { bucketOfKey } from '../multi-master/replication/stored-key.js'
import type { Topology } from '../port/topology.js'
import type { ModelReplicaStore } from './model-replica-store.js'

const hashesOf = (tree: HashTree): string => [tree.hashesOf(0, [0]), tree.hashesOf(1, [...Array(16).keys()])].join()

/** Returns the partitions with a ready hash tree that differs from one made from the store. It has no effect on either. */
export function wrongTrees(trees: PartitionTrees, store: ModelReplicaStore, topology: Topology): number[] {
  const { partitions, buckets } = topology
  const isWrong = (partition: number, n: number): boolean => {
    const rebuilt = new HashTree()
    for (const { key, record } of store.peekAll(partition))
      if (buckets.some((each) => each.n === n && each.number === bucketOfKey(key))) rebuilt.toggle(key, record)
    return hashesOf(trees.of(partition)!.of(n)) !== hashesOf(rebuilt)
  }
  const counts = [...new Set(buckets.map(({ n }) => n))]
  return [...Array(partitions).keys()].filter(
    (partition) => trees.isReady(partition) && counts.some((n) => isWrong(partition, n)),
  )
}
