import { storeErrorOf } from '../../store/store-error.js'
import type { MultiMasterDeps } from '../replication/multi-master-deps.js'
import { keyPrefix, leafOfKey } from '../replication/stored-key.js'
import { CollectableTimes } from './collectable-times.js'
import type { PartitionTrees } from './partition-trees.js'

const pageSizeMax = 128

/**
 * Purges tombstones and expired records once all replicas are known to have them, that is, once the partition's
 * repaired watermark has passed them (docs/internals/cluster/repair.md).
 *
 * `Repair` schedules a partition whenever its watermark advances, and scans one batch of records per event loop turn.
 * Only the hash tree leaves that may hold such records are scanned.
 */
export class TombstoneCollection {
  /** Number of tombstones and expired records purged so far. */
  collected = 0
  /** The pending scans for purgeable records, by partition. Each `next()` call reads at most one batch of records. */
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

  /**
   * Scans one batch of one partition's records, and purges those that can be purged. After a store error, the scan is
   * abandoned. The partition is scanned again when the timestamp up to which all replicas have every write
   * (`repairedMs`) next advances.
   */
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
    // Normally only the hash tree leaves (key ranges) that are known to hold purgeable records are scanned. That
    // knowledge is kept with the hash tree, which a corrupt partition lacks, so all its leaves are scanned.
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

  /**
   * Removes the purgeable tombstones and expired records in these hash tree leaves of a bucket. For each remaining
   * record, it notes in `times` when that record can be purged. One store read may span many leaves.
   */
  *#scan(partition: number, bucket: number, leaves: readonly number[], times: CollectableTimes): Generator<void> {
    const { store, local } = this.#deps
    const pageSize = Math.min(pageSizeMax, this.#deps.config.pageRecordsMax)
    let last: Uint8Array | undefined
    for (const leaf of leaves)
      while (last === undefined || leafOfKey(last) <= leaf) {
        while (!this.#trees.prepareScan()) yield
        const after = last !== undefined && leafOfKey(last) === leaf ? last : keyPrefix(bucket, leaf)
        const page = store.scan(partition, after, pageSize, keyPrefix(bucket))
        for (const { key, record } of page) {
          if (
            local.watermarks.isCollectable(partition, record) &&
            !local.marks?.isUnpublished(partition, key, record)
          ) {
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
