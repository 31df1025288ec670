import { counterOf } from '../causality/version-vector.js'
import type { Now } from '../port/now.js'
import { decodeRecord } from '../record/record-format.js'
import type { MintingEpoch } from '../replication/minting-epoch.js'
import type { SharedParts } from '../replication/shared-parts.js'
import { storeErrorCode } from '../store/store-error.js'
import { isCollectable } from './collectable.js'
import type { PartitionTrees } from './partition-trees.js'
import type { RepairStamps } from './repair-stamps.js'

const pageSize = 128

/**
 * Removes the records of deleted and expired keys from partitions that are repaired past them
 * (docs/cluster/tombstones.md). One page of each partition per turn.
 */
export class TombstoneCollection {
  /** Number of records removed. */
  collected = 0
  wakeAtMs = Number.POSITIVE_INFINITY
  readonly #parts: SharedParts
  readonly #trees: PartitionTrees
  readonly #stamps: RepairStamps
  readonly #epoch: MintingEpoch
  /** The partitions being scanned, each with the last key that was looked at. */
  readonly #cursors = new Map<number, Uint8Array | undefined>()
  /** Records removed since the last `tombstones-collected` event. */
  #unreported = 0

  constructor(parts: SharedParts, trees: PartitionTrees, stamps: RepairStamps, epoch: MintingEpoch) {
    this.#parts = parts
    this.#trees = trees
    this.#stamps = stamps
    this.#epoch = epoch
  }

  /** Scans the partition, if it can contain anything to collect. */
  look(partition: number): void {
    const tree = this.#trees.of(partition)
    if (tree.isReady && tree.transientRecords === 0) return
    if (!this.#cursors.has(partition)) this.#cursors.set(partition, undefined)
    this.wakeAtMs = 0
  }

  onTimer(now: Now): void {
    if (now.monotonicMs < this.wakeAtMs) return
    for (const partition of [...this.#cursors.keys()])
      try {
        this.#page(partition, this.#stamps.repairedMs[partition]!)
      } catch (error) {
        if (storeErrorCode(error) === undefined) throw error
        // Tried again after the next repair round.
        this.#cursors.delete(partition)
      }
    this.wakeAtMs = this.#cursors.size > 0 ? now.monotonicMs + 1 : Number.POSITIVE_INFINITY
  }

  #page(partition: number, throughMs: number): void {
    const { store, local } = this.#parts
    const page = store.scan(partition, this.#cursors.get(partition), pageSize)
    for (const { key, record } of page) {
      if (!isCollectable(record, throughMs)) continue
      // Dots of this node are forgotten with the record and must not be minted again.
      if (counterOf(decodeRecord(record).history, this.#epoch.actor) > 0) this.#epoch.raise()
      local.forget(partition, key, record)
      this.collected++
      this.#unreported++
    }
    if (page.length < pageSize) {
      this.#cursors.delete(partition)
      if (this.#unreported > 0) this.#parts.sink.event('tombstones-collected', { partition, records: this.#unreported })
      this.#unreported = 0
    } else this.#cursors.set(partition, page[page.length - 1]!.key)
  }
}
