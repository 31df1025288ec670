import type { SendCold } from '../../port/cold-messages.js'
import type { MemberNumber } from '../../port/identity.js'
import type { Now } from '../../port/now.js'
import type { Member } from '../../port/topology.js'
import { storeErrorOf } from '../../store/store-error.js'
import { messageType } from '../../wire/message-type.js'
import { isAlive, type MultiMasterDeps } from '../replication/multi-master-deps.js'
import { FenceClock } from './fence-clock.js'
import type { PullScheduler } from './pull-scheduler.js'
import { encodeRepairReport, type RepairReport } from './repair-format.js'

const reportsPerInterval = 4
const checksPerInterval = 8
const checkEveryMaxMs = 1000

export interface RoundDeps {
  readonly pulls: PullScheduler
  readonly send: SendCold
  /**
   * Returns the partitions whose replicas may still be missing writes, for example because this node holds undelivered
   * hints for them. Those replicas must not yet report that they have every write. See `RepairReport.blocked`.
   */
  blocked(): Iterable<number>
  /**
   * Called when the partition's `repairedMs`, the timestamp up to which all replicas have every write, has advanced.
   */
  onRepaired(partition: number): void
}

/**
 * Runs periodic anti-entropy: it fetches each partition from the other replicas once per `repairIntervalMs`, and
 * derives which tombstones are safe to purge (docs/internals/cluster/repair.md). `Repair` drives it. There is no
 * leader: each cluster member reports to all others, and computes three timestamps in turn.
 *
 * 1. `fencedMs`: this member neither issues nor accepts new writes up to this timestamp. It is the slowest member's
 *    clock minus the grace period, or the time of the `FenceClock` if that is later.
 * 2. `pulledMs`: this member has every write of the partition up to this timestamp. It is the lowest `fencedMs` in the
 *    cluster at the start of the last complete fetch from all other replicas.
 * 3. `repairedMs`: all replicas of the partition have every write up to this timestamp, so tombstones up to it may be
 *    purged. It is the lowest `pulledMs` of those replicas.
 */
export class RepairRounds {
  wakeAtMs = 0
  readonly fenceClock: FenceClock
  readonly #deps: MultiMasterDeps
  readonly #round: RoundDeps
  /** The latest anti-entropy progress report of each member, including this node. */
  readonly #reports = new Map<MemberNumber, RepairReport>()
  /**
   * For each partition, the timestamp up to which this node has fetched every write. It is valid only for the replica
   * set of `replicaEpoch`.
   */
  readonly #pulled = new Map<number, { replicaEpoch: number; ms: number }>()
  readonly #dueAtMs: number[] = []
  readonly #pulling = new Set<number>()
  #nextReportAtMs = 0

  constructor(deps: MultiMasterDeps, round: RoundDeps) {
    this.#deps = deps
    this.#round = round
    this.fenceClock = new FenceClock(deps.clock, deps.config.tombstoneGraceMs, deps.local.watermarks.fencedMs)
  }

  onReport(from: MemberNumber, report: RepairReport, now: Now): void {
    this.fenceClock.raise(report.fencedMs, now.monotonicMs)
    if (report.epoch <= this.#deps.routes.epoch) this.#reports.set(from, report)
  }

  /**
   * Withdraws this node's claim that it has all writes of a partition up to some timestamp (`pulledMs`), because it is
   * about to lose records of that partition. Schedules an immediate report to the other members.
   */
  invalidate(partition: number): void {
    this.#pulled.delete(partition)
    this.wakeAtMs = this.#nextReportAtMs = 0
  }

  /** Discards a member's report, which may be from a later state of its disk. */
  discardReport(member: MemberNumber): void {
    this.#reports.delete(member)
  }

  onTimer(now: Now): void {
    if (now.monotonicMs < this.wakeAtMs) return
    const { routes, config, random, self } = this.#deps
    const { claim, moves, buckets } = routes.topology
    const intervalMs = config.repairIntervalMs
    this.wakeAtMs = now.monotonicMs + Math.min(checkEveryMaxMs, intervalMs / checksPerInterval)
    if (buckets.length === 0 || intervalMs === Number.POSITIVE_INFINITY) return
    this.#readClocks(now)
    if (now.monotonicMs >= this.#nextReportAtMs) this.#report(now)
    // Skip partitions that are being moved, because their new replicas fetch all records anyway.
    const moving = new Set(moves.map(({ partition }) => partition))
    for (const [partition, replicas] of claim.entries()) {
      if (!replicas.includes(self) || moving.has(partition)) continue
      this.#advanceRepaired(partition, replicas)
      this.#dueAtMs[partition] ??= now.monotonicMs + random() * intervalMs
      if (now.monotonicMs < this.#dueAtMs[partition] || this.#pulling.has(partition)) continue
      this.#dueAtMs[partition] = now.monotonicMs + intervalMs
      this.#pull(partition)
    }
  }

  #readClocks({ monotonicMs, wallMs }: Now): void {
    const { local, self } = this.#deps
    const reported = [...this.#reports].filter(([member]) => member !== self).map(([, report]) => report.wallMs)
    local.watermarks.wallMs = wallMs
    local.watermarks.slowestWallMs = Math.min(wallMs, ...reported)
    this.fenceClock.at(monotonicMs)
  }

  #report(now: Now): void {
    const { routes, config, local, self } = this.#deps
    this.#nextReportAtMs = now.monotonicMs + config.repairIntervalMs / reportsPerInterval
    const wallMs = Math.floor(now.wallMs)
    const others = this.#members.filter(({ number }) => number !== self)
    const slowestMs = Math.min(wallMs, ...others.map(({ number }) => this.#reports.get(number)?.wallMs ?? 0))
    const fenceMs = Math.max(slowestMs - config.tombstoneGraceMs, this.fenceClock.at(now.monotonicMs))
    // Persist `fencedMs` before sending the report, because that write also makes the records fetched so far durable.
    // The report says that this node has those records, and other members rely on it, so a power loss must not undo
    // them.
    const reachesDisk = storeErrorOf(() => local.watermarks.raiseFence(fenceMs)) === undefined
    const { fencedMs } = local.watermarks
    this.fenceClock.raise(fencedMs, now.monotonicMs)
    const pulledMs = new Map<number, number>()
    for (const [partition, { replicaEpoch, ms }] of this.#pulled)
      if (reachesDisk && replicaEpoch === routes.replicaEpochOf(partition)) pulledMs.set(partition, ms)
    const report = { epoch: routes.epoch, wallMs, fencedMs, blocked: new Set(this.#round.blocked()), pulledMs }
    for (const member of this.#reports.keys())
      if (!others.some(({ number }) => number === member)) this.#reports.delete(member)
    this.#reports.set(self, report)
    const body = encodeRepairReport(report)
    for (const { id } of others) this.#round.send(id, messageType.repairReport, body)
  }

  /**
   * Fetches a partition from its live replicas. The timestamp up to which this node has all writes (`pulledMs`)
   * advances only if the fetch completes and no replica was dead.
   */
  #pull(partition: number): void {
    const replicaEpoch = this.#deps.routes.replicaEpochOf(partition)
    const members = this.#members.map(({ number }) => number)
    const ms = this.#lowest(members, partition, ({ blocked, fencedMs }) => (blocked.has(partition) ? 0 : fencedMs))
    const others = this.#round.pulls.sourcesOf(partition)
    const alive = others.filter(({ member }) => isAlive(this.#deps, member))
    this.#pulling.add(partition)
    this.#round.pulls.pull(partition, alive, 'repair', (isComplete) => {
      this.#pulling.delete(partition)
      if (isComplete && alive.length === others.length && ms > 0) this.#pulled.set(partition, { replicaEpoch, ms })
    })
  }

  #advanceRepaired(partition: number, replicas: readonly MemberNumber[]): void {
    const { watermarks } = this.#deps.local
    const ms = this.#lowest(replicas, partition, (report) => report.pulledMs.get(partition) ?? 0)
    if (ms <= watermarks.repairedMs[partition]!) return
    if (storeErrorOf(() => watermarks.markRepaired(partition, ms)) === undefined) this.#round.onRepaired(partition)
  }

  /**
   * Returns the minimum of `timeOf` over the members' reports, or 0 if any member has not reported under the
   * partition's current replica set.
   */
  #lowest(members: readonly MemberNumber[], partition: number, timeOf: (report: RepairReport) => number): number {
    const replicaEpoch = this.#deps.routes.replicaEpochOf(partition)
    const reports = members.map((member) => this.#reports.get(member))
    return Math.min(
      ...reports.map((report) => (report !== undefined && report.epoch >= replicaEpoch ? timeOf(report) : 0)),
    )
  }

  get #members(): Member[] {
    return this.#deps.routes.topology.members.filter(({ state }) => state !== 'removed')
  }
}
