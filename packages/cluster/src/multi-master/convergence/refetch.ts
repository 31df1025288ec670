import type { MemberNumber } from '../../port/identity.js'
import type { Now } from '../../port/now.js'
import { type Bucket, isDeparting } from '../../port/topology.js'
import { storeErrorOf } from '../../store/store-error.js'
import type { MintingEpoch } from '../replication/minting-epoch.js'
import { isAlive, type MultiMasterDeps } from '../replication/multi-master-deps.js'
import { bitOf, type Route } from '../replication/route.js'
import { PullFindings } from './deleted-value-remover.js'
import type { LossReports } from './loss-reports.js'
import type { PartitionTrees } from './partition-trees.js'
import type { PullScheduler, PullSource } from './pull-scheduler.js'
import { otherReplicas } from './replica-poll.js'

const checkEveryMs = 200
const discardPageSize = 256

export interface RefetchDeps {
  readonly trees: PartitionTrees
  readonly pulls: PullScheduler
  readonly epoch: MintingEpoch
  readonly losses: LossReports
  /**
   * Invalidates the results of finished and running anti-entropy exchanges for a partition that is about to lose
   * records.
   */
  invalidate(partition: number): void
}

/**
 * Recovers partitions from local corruption (a "refetch"): it discards the corrupt ranges, and fetches the records from
 * all other live replicas (docs/internals/cluster/repair.md#damaged-records). A dead replica is skipped if another one
 * is intact. `Repair` drives it.
 *
 * Until the fetch completes, this node serves no client requests for the partition, even after a restart. It keeps its
 * readable records, which other damaged replicas may fetch. A sole replica discards nothing until it is drained or
 * removed, so that reads of its corrupt keys fail instead of finding nothing.
 */
export class Refetch {
  readonly #deps: MultiMasterDeps
  readonly #repair: RefetchDeps
  /**
   * Partitions whose recovery from corruption skipped a dead replica. In the buckets `atRisk`, that replica may
   * hold the only copy of an acknowledged write.
   */
  readonly #skippedReplicas = new Map<number, { readonly replicaEpoch: number; readonly atRisk: readonly Bucket[] }>()
  /** For each corrupt partition, the dead replica that its recovery is waiting for. */
  readonly #awaited = new Map<number, MemberNumber>()
  readonly #discarding = new Map<number, { after: Uint8Array | undefined; ranges: number }>()
  readonly #pulling = new Set<number>()
  /** True from `prepareLoss` to `onLostWrites`, while the store is discarding writes. */
  #isPaused = false
  #nextCheckAtMs = 0

  constructor(deps: MultiMasterDeps, repair: RefetchDeps) {
    this.#deps = deps
    this.#repair = repair
  }

  get wakeAtMs(): number {
    if (this.#discarding.size > 0) return 0
    const hasWork =
      this.#repair.trees.unreadable.size + this.#deps.local.watermarks.incomplete.size + this.#skippedReplicas.size > 0
    return hasWork ? this.#nextCheckAtMs : Number.POSITIVE_INFINITY
  }

  /**
   * Number of partitions that are being recovered from corruption or waiting for it. Partitions without another replica
   * are not counted.
   */
  get partitions(): number {
    const { incomplete } = this.#deps.local.watermarks
    const waiting = [...this.#repair.trees.unreadable].filter((each) => !incomplete.has(each) && this.#mayDiscard(each))
    return incomplete.size + waiting.length
  }

  /** The partitions that may lack acknowledged writes until a dead replica returns. */
  get withMissingWrites(): number[] {
    return [...this.#skippedReplicas].filter(([, { atRisk }]) => atRisk.length > 0).map(([partition]) => partition)
  }

  /** Describes corruption that this node cannot currently repair, or is `undefined` if there is none. */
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

  /**
   * Marks all replicated partitions as incomplete, so that they serve no clients until recovered from other replicas.
   * Call it before the store discards writes: if a tombstone is discarded, clients could otherwise read the deleted
   * value.
   *
   * @throws the store's errors
   */
  prepareLoss(): void {
    this.#isPaused = true
    this.#repair.epoch.raise()
    for (const partition of this.#deps.routes.topology.claim.keys())
      if (this.#redundancyOf(partition).isReplicated) this.#markIncomplete(partition)
  }

  /**
   * Schedules a refetch of all replicated partitions after the store has lost writes, which may belong to any
   * partition.
   */
  onLostWrites(): void {
    this.#isPaused = false
    this.start([...this.#deps.routes.topology.claim.keys()])
  }

  /** Schedules a refetch of these partitions. `cause` explains a loss in the log, unless the cause is corruption. */
  start(partitions: readonly number[], cause?: string): void {
    for (const partition of partitions) {
      this.#reportSoleReplicaLoss(partition, cause)
      this.#repair.trees.discard(partition)
      if (!this.#redundancyOf(partition).isReplicated) continue
      if (storeErrorOf(() => this.#markIncomplete(partition)) === undefined) continue
      // Marking the partition as incomplete on disk has failed. Mark it in memory, so that it still serves no clients.
      // `#begin` persists the mark before it discards any records.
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
    for (const partition of new Set([...unreadable, ...incomplete, ...this.#skippedReplicas.keys()])) {
      if (this.#pulling.has(partition) || this.#discarding.has(partition)) continue
      if (unreadable.has(partition) || incomplete.has(partition)) this.#begin(partition)
      else this.#catchUp(partition)
    }
  }

  #begin(partition: number): void {
    const { local } = this.#deps
    const { trees, pulls, epoch } = this.#repair
    if (!local.watermarks.incomplete.has(partition) && !this.#mayDiscard(partition)) return
    const liveSources = pulls.sourcesOf(partition).filter(({ member }) => this.#isAlive(member))
    const dead = this.#awaitedReplica(partition, liveSources, new Set())
    // If recovery from corruption needs a dead replica, do not start it yet. Starting would make the entire partition
    // unavailable on this node, instead of only the corrupt keys.
    if (dead !== undefined) this.#awaited.set(partition, dead)
    else if (!trees.unreadable.has(partition)) this.#pull(partition, liveSources)
    else
      storeErrorOf(() => {
        // Persist the `incomplete` flag before discarding records. The store makes writes durable in order, so a crash
        // cannot keep the discard and lose the flag.
        this.#markIncomplete(partition)
        epoch.raise()
        this.#discarding.set(partition, { after: undefined, ranges: 0 })
      })
  }

  #markIncomplete(partition: number): void {
    this.#repair.invalidate(partition)
    this.#deps.local.watermarks.markIncomplete(partition)
  }

  /**
   * Scans the next batch of a partition's records, and discards the corrupt ranges in it. After an error, the scan
   * restarts from the partition's beginning.
   */
  #discardPage(): void {
    const { store, local, sink, config } = this.#deps
    const pageSize = Math.min(discardPageSize, config.pageRecordsMax)
    const [partition, progress] = this.#discarding.entries().next().value!
    const error = storeErrorOf(() => {
      const { ranges, last } = store.discardDamaged(partition, progress.after, pageSize)
      if (ranges > 0 && progress.ranges === 0) this.#reportSoleReplicaLoss(partition)
      // The index entries of discarded records can no longer be found through them.
      if (ranges > 0) local.indexes.rebuild()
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
      this.#recordMissingReplicas(partition, from, findings)
      sink.event('partition-refetched', { partition })
    }
    this.#pulling.add(partition)
    this.#repair.pulls.pull(partition, from, 'refetch', onDone, findings)
  }

  /**
   * Returns a replica that recovery from corruption must wait for, if any. That is the case if the replica was not
   * queried, and no queried replica of the same bucket is intact. Members that are leaving the cluster are not awaited.
   */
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

  /**
   * Records the replicas that a finished recovery from corruption skipped, and logs possible data loss. A write may be
   * lost if every replica that acknowledged it was damaged or not queried.
   */
  #recordMissingReplicas(
    partition: number,
    queried: readonly PullSource[],
    { incomplete, unverified }: PullFindings,
  ): void {
    const { routes, self } = this.#deps
    const { losses } = this.#repair
    const isMissing = (member: MemberNumber): boolean => !queried.some((each) => each.member === member)
    const atRisk = routes.topology.buckets.filter(({ n, w, change }) => {
      const route = routes.route(partition, n)
      const others = route.members.includes(self) ? otherReplicas(route, self) : []
      const unreliable = others.filter(
        (member) => isMissing(member) || incomplete.has(member) || unverified.has(member),
      ).length
      if (others.some(isMissing)) return 1 + unreliable >= (change?.copiesMin ?? w)
      return unreliable > 0 && unreliable === others.length
    })
    const missing = this.#repair.pulls.sourcesOf(partition).find(({ member }) => isMissing(member))
    if (missing !== undefined)
      this.#skippedReplicas.set(partition, { replicaEpoch: routes.replicaEpochOf(partition), atRisk })
    if (atRisk.length === 0) return
    if (missing === undefined) losses.keep(partition, atRisk)
    const reason =
      missing === undefined
        ? 'the multi-master records of all replicas were damaged'
        : `multi-master records were damaged, and node ${missing.member} may have their only other copy, but is dead`
    losses.announce(partition, atRisk, reason)
  }

  /**
   * Fetches the records of a replica that was dead during recovery from corruption, as soon as it is alive again. This
   * is skipped if the partition has moved or this node has restarted meanwhile. Hints and periodic anti-entropy then
   * deliver that replica's writes.
   */
  #catchUp(partition: number): void {
    const behind = this.#skippedReplicas.get(partition)!
    if (behind.replicaEpoch !== this.#deps.routes.replicaEpochOf(partition)) {
      if (behind.atRisk.length > 0) this.#repair.losses.keep(partition, behind.atRisk)
      this.#skippedReplicas.delete(partition)
      return
    }
    const from = this.#repair.pulls.sourcesOf(partition)
    if (!from.every(({ member }) => this.#isAlive(member))) return
    this.#pulling.add(partition)
    this.#repair.pulls.pull(partition, from, 'repair', (isComplete) => {
      this.#pulling.delete(partition)
      if (isComplete) this.#skippedReplicas.delete(partition)
    })
  }

  #isAlive(member: MemberNumber): boolean {
    return isAlive(this.#deps, member)
  }

  /** Returns the partition's preference list (`Route`) in each bucket for which this node is a replica. */
  #routesOf(partition: number): Route[] {
    const { routes, self } = this.#deps
    return routes.topology.buckets
      .map(({ n }) => routes.route(partition, n))
      .filter(({ members }) => members.includes(self))
  }

  /**
   * Returns whether this node is the partition's sole replica in any bucket, and whether another replica exists in any
   * bucket. A node to which the partition is still being copied does not count as a replica.
   */
  #redundancyOf(partition: number): { isSoleReplica: boolean; isReplicated: boolean } {
    const areSole = this.#routesOf(partition).map((route) => route.readSets[0] === bitOf(route, this.#deps.self))
    return { isSoleReplica: areSole.includes(true), isReplicated: areSole.includes(false) }
  }

  #mayDiscard(partition: number): boolean {
    const { routes, self } = this.#deps
    if (this.#viableSourcesOf(partition).length === 0) return false
    return this.#redundancyOf(partition).isReplicated || isDeparting(routes.member(self)!)
  }

  #reportSoleReplicaLoss(partition: number, cause?: string): void {
    const { routes, self } = this.#deps
    const buckets = routes.topology.buckets.filter(({ n }) => {
      const route = routes.route(partition, n)
      return route.readSets[0] === bitOf(route, self)
    })
    if (buckets.length === 0) return
    this.#repair.losses.keep(partition, buckets)
    this.#repair.losses.announce(
      partition,
      buckets,
      cause
        ? `${cause}, and no other node has its multi-master records`
        : 'the only copy of multi-master records is damaged',
    )
  }

  /** Returns the partition's other replicas, except dead members that are leaving the cluster. */
  #viableSourcesOf(partition: number): PullSource[] {
    return this.#repair.pulls
      .sourcesOf(partition)
      .filter(({ member }) => this.#isAlive(member) || !isDeparting(this.#deps.routes.member(member)!))
  }
}
