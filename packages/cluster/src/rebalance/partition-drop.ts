import type { PartitionTrees } from '../convergence/partition-trees.js'
import type { RepairStamps } from '../convergence/repair-stamps.js'
import type { Now } from '../port/now.js'
import type { MintingEpoch } from '../replication/minting-epoch.js'
import type { SharedParts } from '../replication/shared-parts.js'
import { storeErrorCode } from '../store/store-error.js'

const retryMs = 1000

/**
 * Removes the records of partitions that this node does not own: after a move has finished or was aborted, and after a
 * start, if an earlier process did not get to it. This is safe because a move finishes only when the new owners have
 * all records.
 *
 * The order of durability is: a new minting epoch, because dots are forgotten; the removal of the partition's repair
 * stamps; the removal of the records. After a crash in between, the next start removes what is left.
 */
export class PartitionDrop {
  dropped = 0
  wakeAtMs = 0
  readonly #parts: SharedParts
  readonly #trees: PartitionTrees
  readonly #stamps: RepairStamps
  readonly #epoch: MintingEpoch
  /** Partitions that this node does not own and has not checked yet. */
  #open: number[] = []

  constructor(parts: SharedParts, trees: PartitionTrees, stamps: RepairStamps, epoch: MintingEpoch) {
    this.#parts = parts
    this.#trees = trees
    this.#stamps = stamps
    this.#epoch = epoch
    this.adopt()
  }

  adopt(): void {
    const { routes, self } = this.#parts
    const { topology } = routes
    const owned = new Set(topology.moves.filter(({ to }) => to.includes(self)).map(({ partition }) => partition))
    this.#open = topology.claim.flatMap((owners, partition) =>
      owners.includes(self) || owned.has(partition) ? [] : [partition],
    )
    this.wakeAtMs = 0
  }

  onTimer(now: Now): void {
    if (now.monotonicMs < this.wakeAtMs) return
    this.wakeAtMs = Number.POSITIVE_INFINITY
    try {
      for (; this.#open.length > 0; this.#open.pop()) this.#drop(this.#open[this.#open.length - 1]!)
    } catch (error) {
      if (storeErrorCode(error) === undefined) throw error
      this.wakeAtMs = now.monotonicMs + retryMs
    }
  }

  #drop(partition: number): void {
    const { store, sink } = this.#parts
    this.#trees.forget(partition)
    this.#stamps.leave(partition)
    if (!this.#holdsAny(partition)) return
    this.#epoch.raise()
    store.dropPartition(partition)
    this.dropped++
    sink.event('partition-dropped', { partition })
  }

  #holdsAny(partition: number): boolean {
    try {
      return this.#parts.store.scan(partition, undefined, 1).length > 0
    } catch (error) {
      if (storeErrorCode(error) === undefined) throw error
      return true
    }
  }
}
