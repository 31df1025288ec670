import type { Now } from '../../port/now.js'
import { storeErrorOf } from '../../store/store-error.js'
import { treatmentOf } from '../../store/store-error-policy.js'
import type { MintingEpoch } from '../replication/minting-epoch.js'
import type { MultiMasterDeps } from '../replication/multi-master-deps.js'
import { keyPrefix } from '../replication/stored-key.js'
import type { PartitionHandoff } from './partition-handoff.js'
import type { PartitionTrees } from './partition-trees.js'

const retryMs = 1000
const partitionsPerTurn = 32
const purgedPerTurn = 128

/**
 * Drops the records of partitions that this node does not replicate. `Repair` runs it after a partition move has
 * finished or was aborted, after a bucket's `n` was lowered, and at startup, in case the previous process did not
 * finish.
 *
 * The current replicas have already copied the records, or get them from `PartitionHandoff`. Before each drop, this
 * node takes a new actor id (`MintingEpoch.raise`), so that its later writes cannot reuse a dot of the dropped records.
 */
export class PartitionDrop {
  wakeAtMs = 0
  /** Partitions whose replica set has changed, and that have not yet been checked for records to drop. */
  readonly unchecked = new Set<number>()
  readonly #deps: MultiMasterDeps
  readonly #trees: PartitionTrees
  readonly #epoch: MintingEpoch
  readonly #handoff: PartitionHandoff
  #adoptedEpoch = 0
  /** The drop that has begun, by partition, bucket and version of the replica set, and the last key that it has purged. */
  #dropping: { readonly id: string; after: Uint8Array | undefined } | undefined

  constructor(deps: MultiMasterDeps, trees: PartitionTrees, epoch: MintingEpoch, handoff: PartitionHandoff) {
    this.#handoff = handoff
    this.#deps = deps
    this.#trees = trees
    this.#epoch = epoch
    this.adopt()
  }

  adopt(): void {
    const { routes } = this.#deps
    for (let partition = 0; partition < routes.topology.partitions; partition++)
      if (routes.replicaEpochOf(partition) > this.#adoptedEpoch) this.unchecked.add(partition)
    this.#adoptedEpoch = routes.epoch
    this.wakeAtMs = 0
  }

  /**
   * Checks all partitions again for records that this node no longer replicates. Call it after the store has lost
   * writes, because losing a deletion can bring back records that were already dropped.
   */
  checkAll(): void {
    this.#adoptedEpoch = 0
    this.adopt()
  }

  onTimer(now: Now): void {
    if (now.monotonicMs < this.wakeAtMs) return
    const error = storeErrorOf(() => {
      for (const partition of [...this.unchecked].slice(0, partitionsPerTurn)) if (!this.#check(partition, now)) break
    })
    if (error !== undefined) this.wakeAtMs = now.monotonicMs + retryMs
    else if (this.unchecked.size === 0) this.wakeAtMs = Number.POSITIVE_INFINITY
  }

  /**
   * Drops the partition's records in buckets that this node does not replicate. Returns false if the work must continue
   * in a later event loop turn.
   */
  #check(partition: number, now: Now): boolean {
    const { routes, self, store, sink } = this.#deps
    for (const bucket of routes.topology.buckets) {
      const { number, n } = bucket
      if (routes.route(partition, n).members.includes(self)) continue
      if (store.prepareScan?.() === false) return false
      const id = `${partition} ${number} ${routes.replicaEpochOf(partition)}`
      if (this.#dropping?.id !== id) {
        let isEmpty = false
        storeErrorOf(() => {
          isEmpty = store.scan(partition, undefined, 1, keyPrefix(number)).length === 0
        })
        if (isEmpty) continue
        const outcome = this.#handoff.step(partition, bucket)
        if (outcome === 'no room') this.wakeAtMs = now.monotonicMs + retryMs
        if (outcome !== 'done') return false
        this.#epoch.raise()
        this.#dropping = { id, after: undefined }
      }
      this.#trees.discard(partition)
      if (!this.#purgeIndexed(partition, number)) return false
      this.#dropping = undefined
      store.dropPartition(partition, keyPrefix(number))
      sink.event('partition-dropped', { partition, bucket: number })
    }
    this.unchecked.delete(partition)
    return true
  }

  /**
   * Purges the next records of a bucket with indexes, and returns whether none is left. Entries are not stored by
   * partition, so each goes with its record, which keeps the index complete even if the partition comes back.
   */
  #purgeIndexed(partition: number, bucket: number): boolean {
    const { store, local, config } = this.#deps
    if (local.indexes.all.every((index) => index.bucket !== bucket)) return true
    const pageSize = Math.min(purgedPerTurn, config.pageRecordsMax)
    try {
      const page = store.scan(partition, this.#dropping!.after, pageSize, keyPrefix(bucket))
      for (const { key, record } of page) local.purge(partition, key, record)
      this.#dropping!.after = page.at(-1)?.key
      return page.length < pageSize
    } catch (error) {
      // A range deletion needs neither readable records nor room for their tombstones.
      if (!['heal', 'full'].includes(treatmentOf(error))) throw error
      local.indexes.rebuild()
      return true
    }
  }
}
