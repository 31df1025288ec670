import type { MemberNumber } from '../../port/identity.js'
import type { Now } from '../../port/now.js'
import { gates, protocolOf } from '../../port/protocol.js'
import { isDeparting } from '../../port/topology.js'
import { storeErrorOf } from '../../store/store-error.js'
import type { MintingEpoch } from '../replication/minting-epoch.js'
import { bitOf, type Route } from '../replication/route.js'
import { isAlive, type SharedParts } from '../replication/shared-parts.js'
import type { PartitionTrees } from './partition-trees.js'
import type { PullFrom, Pulls } from './pulls.js'
import { PullFindings } from './removal.js'
import { otherReplicas } from './replica-poll.js'

const lookEveryMs = 200
const discardPageSize = 256

export interface RefetchParts {
  readonly trees: PartitionTrees
  readonly pulls: Pulls
  readonly epoch: MintingEpoch
  /** The partition is about to lose records, so that earlier pulls of it prove nothing. */
  invalidate(partition: number): void
}

/**
 * An owner that has lost a part of a partition discards the damage, and pulls from all other living owners. Until then it
 * answers no client's request for the partition, also after a restart. It keeps what it can read, and other damaged owners
 * may pull that. A dead owner is left out if another replica is intact (docs/cluster/repair.md#damaged-records).
 *
 * Damage in the only copy stays, so that its keys fail instead of appearing absent, until the node is drained or removed.
 */
export class Refetch {
  readonly #parts: SharedParts
  readonly #own: RefetchParts
  /** Partitions in which this process has given up records that no other node may have. */
  readonly #lost = new Set<number>()
  /** Partitions that were refetched without a dead owner, and whether only that one may have an acknowledged write. */
  readonly #behind = new Map<number, { readonly since: number; readonly mayLackWrites: boolean }>()
  /** By partition: the dead owner that its refetch waits for. */
  readonly #awaited = new Map<number, MemberNumber>()
  readonly #discarding = new Map<number, { after: Uint8Array | undefined; ranges: number }>()
  readonly #pulling = new Set<number>()
  /** The store is giving up writes. */
  #isHeld = false
  #looksAtMs = 0

  constructor(parts: SharedParts, own: RefetchParts) {
    this.#parts = parts
    this.#own = own
  }

  get wakeAtMs(): number {
    if (this.#discarding.size > 0) return 0
    const hasWork = this.#own.trees.unreadable.size + this.#parts.local.stamps.incomplete.size + this.#behind.size > 0
    return hasWork ? this.#looksAtMs : Number.POSITIVE_INFINITY
  }

  /** How many partitions are being refetched, or wait for that. Not those without another owner. */
  get partitions(): number {
    const { incomplete } = this.#parts.local.stamps
    const waiting = [...this.#own.trees.unreadable].filter((each) => !incomplete.has(each) && this.#mayDiscard(each))
    return incomplete.size + waiting.length
  }

  /** In how many partitions acknowledged writes may be lost, as far as this process has seen. */
  get partitionsWithLosses(): number {
    const lacking = [...this.#behind].filter(([, { mayLackWrites }]) => mayLackWrites).map(([partition]) => partition)
    return new Set([...this.#lost, ...lacking]).size
  }

  /** Describes damage that this node cannot repair at present. */
  get obstacle(): string | undefined {
    const { unreadable } = this.#own.trees
    const sole = [...unreadable].find((each) => this.#copiesOf(each).hasOnlyCopy && !this.#mayDiscard(each))
    if (sole !== undefined) return `the only copy of some multi-master records of partition ${sole}`
    for (const [partition, member] of this.#awaited)
      if ((unreadable.has(partition) || this.#parts.local.stamps.incomplete.has(partition)) && !this.#isAlive(member))
        return `only node ${member} can have an intact copy of some keys of partition ${partition}, and it is dead`
    return undefined
  }

  /** The store is about to give up writes of any partitions, which may uncover deleted values. @throws the store's errors */
  prepareLoss(): void {
    this.#isHeld = true
    this.#own.epoch.raise()
    for (const partition of this.#parts.routes.topology.claim.keys())
      if (this.#copiesOf(partition).isShared) this.#markIncomplete(partition)
  }

  /** The store has lost writes, of any partitions. */
  onLostWrites(): void {
    this.#isHeld = false
    for (const partition of this.#parts.routes.topology.claim.keys()) {
      this.#reportOnlyCopy(partition)
      this.#own.trees.forget(partition)
      if (!this.#copiesOf(partition).isShared) continue
      if (storeErrorOf(() => this.#markIncomplete(partition)) === undefined) continue
      // The partition must not be served even so. The discarding stores the mark.
      this.#parts.local.stamps.incomplete.add(partition)
      this.#own.trees.damaged(partition)
    }
  }

  onTimer(now: Now): void {
    if (this.#discarding.size > 0 && this.#own.trees.prepareScan()) this.#discardPage()
    if (now.monotonicMs < this.#looksAtMs || this.wakeAtMs === Number.POSITIVE_INFINITY) return
    this.#looksAtMs = now.monotonicMs + lookEveryMs
    if (this.#isHeld) return
    const { incomplete } = this.#parts.local.stamps
    const { unreadable } = this.#own.trees
    for (const partition of new Set([...unreadable, ...incomplete, ...this.#behind.keys()])) {
      if (this.#pulling.has(partition) || this.#discarding.has(partition)) continue
      if (unreadable.has(partition) || incomplete.has(partition)) this.#begin(partition)
      else this.#catchUp(partition)
    }
  }

  #begin(partition: number): void {
    const { local, routes } = this.#parts
    const { trees, pulls, epoch } = this.#own
    if (!local.stamps.incomplete.has(partition) && !this.#mayDiscard(partition)) return
    const living = pulls.othersOf(partition).filter(({ member }) => this.#isAlive(member))
    // Older programs do not tell whether they are intact.
    const dead =
      protocolOf(routes.topology) >= gates.refetchWithoutDead.protocol
        ? this.#awaitedOwner(partition, living, new Set())
        : this.#sourcesOf(partition).find(({ member }) => !this.#isAlive(member))?.member
    // The refetch could not finish. If it has not begun, only the damaged keys are unavailable here.
    if (dead !== undefined) this.#awaited.set(partition, dead)
    else if (!trees.unreadable.has(partition)) this.#pull(partition, living)
    else
      storeErrorOf(() => {
        // The store makes writes durable in order: if the damage is gone after a crash, the mark is there.
        this.#markIncomplete(partition)
        epoch.raise()
        this.#discarding.set(partition, { after: undefined, ranges: 0 })
      })
  }

  #markIncomplete(partition: number): void {
    this.#own.invalidate(partition)
    this.#parts.local.stamps.markIncomplete(partition)
  }

  /** After an error the discarding begins again. */
  #discardPage(): void {
    const { store, sink } = this.#parts
    const [partition, progress] = this.#discarding.entries().next().value!
    const error = storeErrorOf(() => {
      const { ranges, last } = store.discardDamaged(partition, progress.after, discardPageSize)
      if (ranges > 0 && progress.ranges === 0) this.#reportOnlyCopy(partition)
      progress.ranges += ranges
      progress.after = last
    })
    if (error === undefined && progress.after !== undefined) return
    this.#discarding.delete(partition)
    if (error !== undefined) return
    sink.event('records-discarded', { partition, ranges: progress.ranges })
    this.#own.trees.forget(partition)
    this.#looksAtMs = 0
  }

  #pull(partition: number, from: readonly PullFrom[]): void {
    const { local, sink } = this.#parts
    const findings = new PullFindings()
    const ended = (isComplete: boolean): void => {
      this.#pulling.delete(partition)
      const dead = this.#awaitedOwner(partition, from, findings.incomplete)
      if (dead === undefined) this.#awaited.delete(partition)
      else this.#awaited.set(partition, dead)
      if (!isComplete || dead !== undefined || storeErrorOf(() => local.stamps.markComplete(partition))) return
      this.#noteMissingOwners(partition, from, findings.incomplete)
      sink.event('partition-refetched', { partition })
    }
    this.#pulling.add(partition)
    this.#own.pulls.pull(partition, from, 'refetch', ended, findings)
  }

  /** A replica that was not asked, in a bucket of which none of the others is intact. One that will not return is left out. */
  #awaitedOwner(
    partition: number,
    asked: readonly PullFrom[],
    incomplete: ReadonlySet<MemberNumber>,
  ): MemberNumber | undefined {
    const { routes, self } = this.#parts
    const wasAsked = (member: MemberNumber): boolean => asked.some((each) => each.member === member)
    return this.#routesOf(partition)
      .map((route) => otherReplicas(route, self))
      .filter((others) => !others.some((member) => wasAsked(member) && !incomplete.has(member)))
      .flat()
      .find((member) => !wasAsked(member) && !isDeparting(routes.member(member)!))
  }

  /** A write is lost if all owners that acknowledged it were damaged or not asked. */
  #noteMissingOwners(partition: number, asked: readonly PullFrom[], incomplete: ReadonlySet<MemberNumber>): void {
    const { routes, self, sink } = this.#parts
    const isMissing = (member: MemberNumber): boolean => !asked.some((each) => each.member === member)
    const mayLackWrites = routes.topology.buckets.some(({ n, w, change }) => {
      const route = routes.route(partition, n)
      const others = route.members.includes(self) ? otherReplicas(route, self) : []
      const doubtful = others.filter((member) => isMissing(member) || incomplete.has(member)).length
      if (others.some(isMissing)) return 1 + doubtful >= (change?.copiesMin ?? w)
      return doubtful > 0 && doubtful === others.length
    })
    const missing = this.#own.pulls.othersOf(partition).find(({ member }) => isMissing(member))
    if (missing !== undefined) this.#behind.set(partition, { since: routes.sinceOf(partition), mayLackWrites })
    else if (mayLackWrites) this.#lost.add(partition)
    if (!mayLackWrites) return
    const reason =
      missing === undefined
        ? 'the multi-master records of all replicas were damaged'
        : `multi-master records were damaged, and node ${missing.member} may have their only other copy, but is dead`
    sink.event('writes-may-be-lost', { partition, reason })
  }

  /** Pulls as soon as the dead owner is back. After a move or a restart, hints and repair rounds bring its writes. */
  #catchUp(partition: number): void {
    const behind = this.#behind.get(partition)!
    if (behind.since !== this.#parts.routes.sinceOf(partition)) {
      if (behind.mayLackWrites) this.#lost.add(partition)
      this.#behind.delete(partition)
      return
    }
    const from = this.#own.pulls.othersOf(partition)
    if (!from.every(({ member }) => this.#isAlive(member))) return
    this.#pulling.add(partition)
    this.#own.pulls.pull(partition, from, 'repair', (isComplete) => {
      this.#pulling.delete(partition)
      if (isComplete) this.#behind.delete(partition)
    })
  }

  #isAlive(member: MemberNumber): boolean {
    return isAlive(this.#parts, member)
  }

  /** Of the buckets for which this node is an owner. */
  #routesOf(partition: number): Route[] {
    const { routes, self } = this.#parts
    return routes.topology.buckets
      .map(({ n }) => routes.route(partition, n))
      .filter(({ members }) => members.includes(self))
  }

  /** Whether, in any bucket, this node has the only copy, or shares records. The target of a move has no copy yet. */
  #copiesOf(partition: number): { hasOnlyCopy: boolean; isShared: boolean } {
    const areOnly = this.#routesOf(partition).map((route) => route.readSets[0] === bitOf(route, this.#parts.self))
    return { hasOnlyCopy: areOnly.includes(true), isShared: areOnly.includes(false) }
  }

  #mayDiscard(partition: number): boolean {
    const { routes, self } = this.#parts
    if (this.#sourcesOf(partition).length === 0) return false
    return this.#copiesOf(partition).isShared || isDeparting(routes.member(self)!)
  }

  #reportOnlyCopy(partition: number): void {
    if (!this.#copiesOf(partition).hasOnlyCopy) return
    this.#lost.add(partition)
    this.#parts.sink.event('writes-may-be-lost', {
      partition,
      reason: 'the only copy of multi-master records is damaged',
    })
  }

  /** The other owners, without those that are dead and will not return. */
  #sourcesOf(partition: number): PullFrom[] {
    return this.#own.pulls
      .othersOf(partition)
      .filter(({ member }) => this.#isAlive(member) || !isDeparting(this.#parts.routes.member(member)!))
  }
}
