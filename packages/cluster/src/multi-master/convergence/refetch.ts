import type { MemberNumber } from '../../port/identity.js'
import type { Now } from '../../port/now.js'
import { gates, protocolOf } from '../../port/protocol.js'
import { isDeparting } from '../../port/topology.js'
import { storeErrorOf } from '../../store/store-error.js'
import type { MintingEpoch } from '../replication/minting-epoch.js'
import { isAlive, type MultiMasterDeps } from '../replication/multi-master-deps.js'
import { bitOf, type Route } from '../replication/route.js'
import { PullFindings } from './deleted-value-remover.js'
import type { PartitionTrees } from './partition-trees.js'
import type { PullScheduler, PullSource } from './pull-scheduler.js'
import { otherReplicas } from './replica-poll.js'

const checkEveryMs = 200
const discardPageSize = 256

export interface RefetchDeps {
  readonly trees: PartitionTrees
  readonly pulls: PullScheduler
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
  readonly #deps: MultiMasterDeps
  readonly #repair: RefetchDeps
  /** Partitions in which this process has given up records that no other node may have. */
  readonly #lost = new Set<number>()
  /** Partitions that were refetched without a dead owner, and whether only that one may have an acknowledged write. */
  readonly #behind = new Map<number, { readonly replicaEpoch: number; readonly mayMissWrites: boolean }>()
  /** By partition: the dead owner that its refetch waits for. */
  readonly #awaited = new Map<number, MemberNumber>()
  readonly #discarding = new Map<number, { after: Uint8Array | undefined; ranges: number }>()
  readonly #pulling = new Set<number>()
  /** The store is giving up writes. */
  #isPaused = false
  #nextCheckAtMs = 0

  constructor(deps: MultiMasterDeps, repair: RefetchDeps) {
    this.#deps = deps
    this.#repair = repair
  }

  get wakeAtMs(): number {
    if (this.#discarding.size > 0) return 0
    const hasWork =
      this.#repair.trees.unreadable.size + this.#deps.local.watermarks.incomplete.size + this.#behind.size > 0
    return hasWork ? this.#nextCheckAtMs : Number.POSITIVE_INFINITY
  }

  /** How many partitions are being refetched, or wait for that. Not those without another owner. */
  get partitions(): number {
    const { incomplete } = this.#deps.local.watermarks
    const waiting = [...this.#repair.trees.unreadable].filter((each) => !incomplete.has(each) && this.#mayDiscard(each))
    return incomplete.size + waiting.length
  }

  /** In how many partitions acknowledged writes may be lost, as far as this process has seen. */
  get partitionsWithLosses(): number {
    const withMissingWrites = [...this.#behind]
      .filter(([, { mayMissWrites }]) => mayMissWrites)
      .map(([partition]) => partition)
    return new Set([...this.#lost, ...withMissingWrites]).size
  }

  /** Describes damage that this node cannot repair at present. */
  get blockedReason(): string | undefined {
    const { unreadable } = this.#repair.trees
    const sole = [...unreadable].find((each) => this.#redundancyOf(each).isSoleReplica && !this.#mayDiscard(each))
    if (sole !== undefined) return `the only copy of some multi-master records of partition ${sole}`
    for (const [partition, member] of this.#awaited)
      if (
        (unreadable.has(partition) || this.#deps.local.watermarks.incomplete.has(partition)) &&
        !this.#isAlive(member)
      )
        return `only node ${member} can have an intact copy of some keys of partition ${partition}, and it is dead`
    return undefined
  }

  /** The store is about to give up writes of any partitions, which may uncover deleted values. @throws the store's errors */
  prepareLoss(): void {
    this.#isPaused = true
    this.#repair.epoch.raise()
    for (const partition of this.#deps.routes.topology.claim.keys())
      if (this.#redundancyOf(partition).isReplicated) this.#markIncomplete(partition)
  }

  /** The store has lost writes, of any partitions. */
  onLostWrites(): void {
    this.#isPaused = false
    for (const partition of this.#deps.routes.topology.claim.keys()) {
      this.#reportSoleReplicaLoss(partition)
      this.#repair.trees.discard(partition)
      if (!this.#redundancyOf(partition).isReplicated) continue
      if (storeErrorOf(() => this.#markIncomplete(partition)) === undefined) continue
      // The partition must not be served even so. The discarding stores the mark.
      this.#deps.local.watermarks.incomplete.add(partition)
      this.#repair.trees.damaged(partition)
    }
  }

  onTimer(now: Now): void {
    if (this.#discarding.size > 0 && this.#repair.trees.prepareScan()) this.#discardPage()
    if (now.monotonicMs < this.#nextCheckAtMs || this.wakeAtMs === Number.POSITIVE_INFINITY) return
    this.#nextCheckAtMs = now.monotonicMs + checkEveryMs
    if (this.#isPaused) return
    const { incomplete } = this.#deps.local.watermarks
    const { unreadable } = this.#repair.trees
    for (const partition of new Set([...unreadable, ...incomplete, ...this.#behind.keys()])) {
      if (this.#pulling.has(partition) || this.#discarding.has(partition)) continue
      if (unreadable.has(partition) || incomplete.has(partition)) this.#begin(partition)
      else this.#catchUp(partition)
    }
  }

  #begin(partition: number): void {
    const { local, routes } = this.#deps
    const { trees, pulls, epoch } = this.#repair
    if (!local.watermarks.incomplete.has(partition) && !this.#mayDiscard(partition)) return
    const living = pulls.sourcesOf(partition).filter(({ member }) => this.#isAlive(member))
    // Older programs do not tell whether they are intact.
    const dead =
      protocolOf(routes.topology) >= gates.refetchWithoutDead.protocol
        ? this.#awaitedReplica(partition, living, new Set())
        : this.#viableSourcesOf(partition).find(({ member }) => !this.#isAlive(member))?.member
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
    this.#repair.invalidate(partition)
    this.#deps.local.watermarks.markIncomplete(partition)
  }

  /** After an error the discarding begins again. */
  #discardPage(): void {
    const { store, sink } = this.#deps
    const [partition, progress] = this.#discarding.entries().next().value!
    const error = storeErrorOf(() => {
      const { ranges, last } = store.discardDamaged(partition, progress.after, discardPageSize)
      if (ranges > 0 && progress.ranges === 0) this.#reportSoleReplicaLoss(partition)
      progress.ranges += ranges
      progress.after = last
    })
    if (error === undefined && progress.after !== undefined) return
    this.#discarding.delete(partition)
    if (error !== undefined) return
    sink.event('records-discarded', { partition, ranges: progress.ranges })
    this.#repair.trees.discard(partition)
    this.#nextCheckAtMs = 0
  }

  #pull(partition: number, from: readonly PullSource[]): void {
    const { local, sink } = this.#deps
    const findings = new PullFindings()
    const onDone = (isComplete: boolean): void => {
      this.#pulling.delete(partition)
      const dead = this.#awaitedReplica(partition, from, findings.incomplete)
      if (dead === undefined) this.#awaited.delete(partition)
      else this.#awaited.set(partition, dead)
      if (!isComplete || dead !== undefined || storeErrorOf(() => local.watermarks.markComplete(partition))) return
      this.#recordMissingReplicas(partition, from, findings.incomplete)
      sink.event('partition-refetched', { partition })
    }
    this.#pulling.add(partition)
    this.#repair.pulls.pull(partition, from, 'refetch', onDone, findings)
  }

  /** A replica that was not asked, in a bucket of which none of the others is intact. One that will not return is left out. */
  #awaitedReplica(
    partition: number,
    queried: readonly PullSource[],
    incomplete: ReadonlySet<MemberNumber>,
  ): MemberNumber | undefined {
    const { routes, self } = this.#deps
    const wasQueried = (member: MemberNumber): boolean => queried.some((each) => each.member === member)
    return this.#routesOf(partition)
      .map((route) => otherReplicas(route, self))
      .filter((others) => !others.some((member) => wasQueried(member) && !incomplete.has(member)))
      .flat()
      .find((member) => !wasQueried(member) && !isDeparting(routes.member(member)!))
  }

  /** A write is lost if all owners that acknowledged it were damaged or not asked. */
  #recordMissingReplicas(
    partition: number,
    queried: readonly PullSource[],
    incomplete: ReadonlySet<MemberNumber>,
  ): void {
    const { routes, self, sink } = this.#deps
    const isMissing = (member: MemberNumber): boolean => !queried.some((each) => each.member === member)
    const mayMissWrites = routes.topology.buckets.some(({ n, w, change }) => {
      const route = routes.route(partition, n)
      const others = route.members.includes(self) ? otherReplicas(route, self) : []
      const unreliable = others.filter((member) => isMissing(member) || incomplete.has(member)).length
      if (others.some(isMissing)) return 1 + unreliable >= (change?.copiesMin ?? w)
      return unreliable > 0 && unreliable === others.length
    })
    const missing = this.#repair.pulls.sourcesOf(partition).find(({ member }) => isMissing(member))
    if (missing !== undefined)
      this.#behind.set(partition, { replicaEpoch: routes.replicaEpochOf(partition), mayMissWrites })
    else if (mayMissWrites) this.#lost.add(partition)
    if (!mayMissWrites) return
    const reason =
      missing === undefined
        ? 'the multi-master records of all replicas were damaged'
        : `multi-master records were damaged, and node ${missing.member} may have their only other copy, but is dead`
    sink.event('writes-may-be-lost', { partition, reason })
  }

  /** Pulls as soon as the dead owner is back. After a move or a restart, hints and repair rounds bring its writes. */
  #catchUp(partition: number): void {
    const behind = this.#behind.get(partition)!
    if (behind.replicaEpoch !== this.#deps.routes.replicaEpochOf(partition)) {
      if (behind.mayMissWrites) this.#lost.add(partition)
      this.#behind.delete(partition)
      return
    }
    const from = this.#repair.pulls.sourcesOf(partition)
    if (!from.every(({ member }) => this.#isAlive(member))) return
    this.#pulling.add(partition)
    this.#repair.pulls.pull(partition, from, 'repair', (isComplete) => {
      this.#pulling.delete(partition)
      if (isComplete) this.#behind.delete(partition)
    })
  }

  #isAlive(member: MemberNumber): boolean {
    return isAlive(this.#deps, member)
  }

  /** Of the buckets for which this node is an owner. */
  #routesOf(partition: number): Route[] {
    const { routes, self } = this.#deps
    return routes.topology.buckets
      .map(({ n }) => routes.route(partition, n))
      .filter(({ members }) => members.includes(self))
  }

  /** Whether, in any bucket, this node has the only copy, or shares records. The target of a move has no copy yet. */
  #redundancyOf(partition: number): { isSoleReplica: boolean; isReplicated: boolean } {
    const areSole = this.#routesOf(partition).map((route) => route.readSets[0] === bitOf(route, this.#deps.self))
    return { isSoleReplica: areSole.includes(true), isReplicated: areSole.includes(false) }
  }

  #mayDiscard(partition: number): boolean {
    const { routes, self } = this.#deps
    if (this.#viableSourcesOf(partition).length === 0) return false
    return this.#redundancyOf(partition).isReplicated || isDeparting(routes.member(self)!)
  }

  #reportSoleReplicaLoss(partition: number): void {
    if (!this.#redundancyOf(partition).isSoleReplica) return
    this.#lost.add(partition)
    this.#deps.sink.event('writes-may-be-lost', {
      partition,
      reason: 'the only copy of multi-master records is damaged',
    })
  }

  /** The other owners, without those that are dead and will not return. */
  #viableSourcesOf(partition: number): PullSource[] {
    return this.#repair.pulls
      .sourcesOf(partition)
      .filter(({ member }) => this.#isAlive(member) || !isDeparting(this.#deps.routes.member(member)!))
  }
}
