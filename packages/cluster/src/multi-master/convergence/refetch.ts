import type { Now } from '../../port/now.js'
import { isDeparting } from '../../port/topology.js'
import { storeErrorOf } from '../../store/store-error.js'
import type { MintingEpoch } from '../replication/minting-epoch.js'
import { bitOf } from '../replication/route.js'
import { isAlive, type SharedParts } from '../replication/shared-parts.js'
import type { PartitionTrees } from './partition-trees.js'
import type { PullFrom, Pulls } from './pulls.js'

const lookEveryMs = 200

/**
 * An owner that cannot read a part of a partition becomes its own successor: it discards the damage, and pulls from all
 * other owners as the new owner of a move does. Until then it answers no client's request for the partition, also after
 * a restart. It keeps what it can read, and others may pull that, so two damaged owners refetch from each other.
 *
 * Damage in the only copy stays, so that its keys fail instead of appearing absent, until the node is drained or removed.
 */
export class Refetch {
  /** Partitions in which this process has given up records that no other node has. */
  readonly withLosses = new Set<number>()
  readonly #parts: SharedParts
  readonly #trees: PartitionTrees
  readonly #pulls: Pulls
  readonly #epoch: MintingEpoch
  readonly #pulling = new Set<number>()
  #looksAtMs = 0

  constructor(parts: SharedParts, trees: PartitionTrees, pulls: Pulls, epoch: MintingEpoch) {
    this.#parts = parts
    this.#trees = trees
    this.#pulls = pulls
    this.#epoch = epoch
  }

  get wakeAtMs(): number {
    const hasWork = this.#trees.unreadable.size + this.#parts.local.stamps.incomplete.size > 0
    return hasWork ? this.#looksAtMs : Number.POSITIVE_INFINITY
  }

  /** How many partitions are being refetched, or wait for that. Not those without another owner. */
  get partitions(): number {
    const { incomplete } = this.#parts.local.stamps
    const waiting = [...this.#trees.unreadable].filter((each) => !incomplete.has(each) && this.#mayDiscard(each))
    return incomplete.size + waiting.length
  }

  /** A partition with unreadable records that no other node has. */
  get irreparable(): number | undefined {
    return [...this.#trees.unreadable].find((each) => this.#copiesOf(each).hasOnlyCopy && !this.#mayDiscard(each))
  }

  /** The store has lost writes, perhaps of this partition. */
  onLostWrites(partition: number): void {
    this.#reportLoss(partition)
    if (this.#copiesOf(partition).isShared) this.#trees.damaged(partition)
    else this.#trees.forget(partition)
  }

  onTimer(now: Now): void {
    if (now.monotonicMs < this.wakeAtMs) return
    this.#looksAtMs = now.monotonicMs + lookEveryMs
    const { incomplete } = this.#parts.local.stamps
    for (const partition of new Set([...this.#trees.unreadable, ...incomplete])) {
      const from = this.#sourcesOf(partition)
      // Without the others it could not finish. So long, only the damaged keys are unavailable here.
      if (this.#pulling.has(partition) || !from.every(({ member }) => isAlive(this.#parts, member))) continue
      if (!incomplete.has(partition) && !this.#mayDiscard(partition)) continue
      if (!this.#trees.unreadable.has(partition) || this.#discard(partition)) this.#pull(partition, from)
    }
  }

  /** Whether, in any bucket, this node has the only copy, or shares records. The target of a move has no copy yet. */
  #copiesOf(partition: number): { hasOnlyCopy: boolean; isShared: boolean } {
    const { routes, self } = this.#parts
    const areOnly = routes.topology.buckets
      .map(({ n }) => routes.route(partition, n))
      .filter(({ members }) => members.includes(self))
      .map((route) => route.readSets[0] === bitOf(route, self))
    return { hasOnlyCopy: areOnly.includes(true), isShared: areOnly.includes(false) }
  }

  #mayDiscard(partition: number): boolean {
    const { routes, self } = this.#parts
    if (this.#sourcesOf(partition).length === 0) return false
    return this.#copiesOf(partition).isShared || isDeparting(routes.member(self)!)
  }

  #reportLoss(partition: number): void {
    if (!this.#copiesOf(partition).hasOnlyCopy) return
    this.withLosses.add(partition)
    this.#parts.sink.event('writes-may-be-lost', {
      partition,
      reason: 'the only copy of multi-master records is damaged',
    })
  }

  /** Any of them may have the only other copy of a write. Those that are dead and will not return are left out. */
  #sourcesOf(partition: number): PullFrom[] {
    const parts = this.#parts
    return this.#pulls
      .othersOf(partition)
      .filter(({ member }) => isAlive(parts, member) || !isDeparting(parts.routes.member(member)!))
  }

  /** The store makes writes durable in order: if the damage is gone after a crash, the mark is there. */
  #discard(partition: number): boolean {
    const { local, store, sink } = this.#parts
    const error = storeErrorOf(() => {
      local.stamps.markIncomplete(partition)
      this.#epoch.raise()
      const ranges = store.discardDamaged(partition)
      sink.event('records-discarded', { partition, ranges })
      if (ranges > 0) this.#reportLoss(partition)
      this.#trees.forget(partition)
    })
    return error === undefined
  }

  #pull(partition: number, from: readonly PullFrom[]): void {
    const { local, sink } = this.#parts
    this.#pulling.add(partition)
    this.#pulls.pull(partition, from, 'fill', (isComplete) => {
      this.#pulling.delete(partition)
      if (isComplete && storeErrorOf(() => local.stamps.markComplete(partition)) === undefined)
        sink.event('partition-refetched', { partition })
    })
  }
}
