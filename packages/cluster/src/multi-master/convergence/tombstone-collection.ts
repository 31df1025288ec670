import { storeErrorOf } from '../../store/store-error.js'
import { isCollectable } from '../record/collectable.js'
import type { MultiMasterDeps } from '../replication/multi-master-deps.js'
import { keyPrefix, leafOfKey } from '../replication/stored-key.js'
import { CollectableTimes } from './collectable-times.js'
import type { PartitionTrees } from './partition-trees.js'

const pageSize = 128

/**
 * Removes the records of deleted and expired keys from partitions that are repaired past them (docs/cluster/repair.md). It
 * scans only the leaves that have such records.
 */
export class TombstoneCollection {
  /** Number of records removed. */
  collected = 0
  /** The partitions to scan. Each step of a scan reads one page. */
  readonly cursors = new Map<number, Iterator<void>>()
  readonly #deps: MultiMasterDeps
  readonly #trees: PartitionTrees

  constructor(deps: MultiMasterDeps, trees: PartitionTrees) {
    this.#deps = deps
    this.#trees = trees
  }

  schedule(partition: number): void {
    if (!this.cursors.has(partition)) this.cursors.set(partition, this.#collect(partition))
  }

  /** Scans one page of one partition. After an error the partition waits until it is repaired further. */
  step(): void {
    const [partition, scan] = this.cursors.entries().next().value!
    this.cursors.delete(partition)
    storeErrorOf(() => {
      if (scan.next().done !== true) this.cursors.set(partition, scan)
    })
  }

  *#collect(partition: number): Generator<void> {
    const trees = this.#trees
    while (trees.of(partition) === undefined && !trees.unreadable.has(partition)) yield
    // A damaged partition has no tree, so any of its leaves may have something to collect.
    const times = trees.of(partition)?.collectable ?? new CollectableTimes().markAllDue()
    const leaves = times.takeDue(this.#deps.local.watermarks.repairedMs[partition]!)
    if (leaves.length === 0) return
    try {
      for (const { number } of this.#deps.routes.topology.buckets) yield* this.#scan(partition, number, leaves, times)
    } catch (error) {
      times.markAllDue()
      throw error
    }
  }

  /** Scans these leaves of a bucket, and gives `times` the records that stay. A page may cover many leaves. */
  *#scan(partition: number, bucket: number, leaves: readonly number[], times: CollectableTimes): Generator<void> {
    const { store, local } = this.#deps
    let last: Uint8Array | undefined
    for (const leaf of leaves)
      while (last === undefined || leafOfKey(last) <= leaf) {
        while (!this.#trees.prepareScan()) yield
        const after = last !== undefined && leafOfKey(last) === leaf ? last : keyPrefix(bucket, leaf)
        const page = store.scan(partition, after, pageSize, keyPrefix(bucket))
        for (const { key, record } of page) {
          if (isCollectable(record, local.watermarks.repairedMs[partition]!)) {
            local.purge(partition, key, record)
            this.collected++
          } else times.add(key, record)
        }
        yield
        if (page.length < pageSize) return
        last = page.at(-1)!.key
      }
  }
}
