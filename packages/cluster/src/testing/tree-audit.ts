import { HashTree } from '../multi-master/convergence/hash-tree.js'
import type { PartitionTrees } from '../multi-master/convergence/partition-trees.js'
import { bucketOfKey } from '../multi-master/replication/stored-key.js'
import type { Topology } from '../port/topology.js'
import type { ReplicaStore } from '../store/replica-store.js'
import { storeErrorOf } from '../store/store-error.js'

/** Returns the readable partitions with a ready hash tree that differs from one made from the store. */
export function wrongTrees(trees: PartitionTrees, store: ReplicaStore, { partitions, buckets }: Topology): number[] {
  const hashesOf = (tree: HashTree): string => [tree.hashesOf(0, [0]), tree.hashesOf(1, [...Array(16).keys()])].join()
  const isWrong = (partition: number, n: number): boolean => {
    const kept = trees.of(partition)?.of(n)
    const rebuilt = new HashTree()
    const error = storeErrorOf(() => {
      for (const { key, record } of store.scan(partition, undefined, Number.MAX_SAFE_INTEGER))
        if (buckets.some((each) => each.n === n && each.number === bucketOfKey(key))) rebuilt.toggle(key, record)
    })
    return kept !== undefined && error === undefined && hashesOf(kept) !== hashesOf(rebuilt)
  }
  const counts = [...new Set(buckets.map(({ n }) => n))]
  return [...Array(partitions).keys()].filter((partition) => counts.some((n) => isWrong(partition, n)))
}
