import type { SendCold } from '../../port/cold-messages.js'
import type { MemberNumber } from '../../port/identity.js'
import type { Now } from '../../port/now.js'
import type { Member } from '../../port/topology.js'
import { storeErrorOf } from '../../store/store-error.js'
import { messageType } from '../../wire/message-type.js'
import { isAlive, type MultiMasterDeps } from '../replication/multi-master-deps.js'
import type { PullScheduler } from './pull-scheduler.js'
import { encodeRepairReport, type RepairReport } from './repair-format.js'

const reportsPerInterval = 4
const checksPerInterval = 8
const checkEveryMaxMs = 1000

export interface RoundDeps {
  readonly pulls: PullScheduler
  readonly send: SendCold
  /** See `RepairReport.blocked`. */
  blocked(): Iterable<number>
  /** The partition's `repairedMs` has risen. */
  onRepaired(partition: number): void
}

/**
 * Pulls each partition from its other owners once per `repairIntervalMs`, and proves with that how far it is repaired
 * (docs/cluster/repair.md). There is no leader. Each member reports to all others, and computes three minimums:
 *
 * 1. fenced: the slowest clock of all members, less the grace time. No new write with such a stamp is minted or accepted.
 * 2. pulled: the lowest fence of all members when a pull from all other owners began.
 * 3. repaired: the lowest pulled time of all owners. What was deleted up to then may be collected.
 */
export class RepairRounds {
  wakeAtMs = 0
  readonly #deps: MultiMasterDeps
  readonly #round: RoundDeps
  /** The last report of each member, this one included. */
  readonly #reports = new Map<MemberNumber, RepairReport>()
  /** By partition. It is valid only for the owners of epoch `replicaEpoch`. */
  readonly #pulled = new Map<number, { replicaEpoch: number; ms: number }>()
  readonly #dueAtMs: number[] = []
  readonly #pulling = new Set<number>()
  #nextReportAtMs = 0

  constructor(deps: MultiMasterDeps, round: RoundDeps) {
    this.#deps = deps
    this.#round = round
  }

  onReport(from: MemberNumber, report: RepairReport): void {
    if (report.epoch <= this.#deps.routes.epoch) this.#reports.set(from, report)
  }

  /** The partition loses records. The others learn at once that this node's pulled time no longer holds. */
  invalidate(partition: number): void {
    this.#pulled.delete(partition)
    this.wakeAtMs = this.#nextReportAtMs = 0
  }

  onTimer(now: Now): void {
    if (now.monotonicMs < this.wakeAtMs) return
    const { routes, config, random, self } = this.#deps
    const { claim, moves, buckets } = routes.topology
    const intervalMs = config.repairIntervalMs
    this.wakeAtMs = now.monotonicMs + Math.min(checkEveryMaxMs, intervalMs / checksPerInterval)
    if (buckets.length === 0 || intervalMs === Number.POSITIVE_INFINITY) return
    if (now.monotonicMs >= this.#nextReportAtMs) this.#report(now)
    // While a partition moves, its new owners pull it anyway.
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

  #report(now: Now): void {
    const { routes, config, clock, local, self } = this.#deps
    this.#nextReportAtMs = now.monotonicMs + config.repairIntervalMs / reportsPerInterval
    const wallMs = Math.floor(now.wallMs)
    const others = this.#members.filter(({ number }) => number !== self)
    const slowestMs = Math.min(wallMs, ...others.map(({ number }) => this.#reports.get(number)?.wallMs ?? 0))
    // Without this write, a power cut could undo what was pulled after others have relied on the report.
    const reachesDisk =
      storeErrorOf(() => local.watermarks.raiseFence(slowestMs - config.tombstoneGraceMs)) === undefined
    const { fencedMs } = local.watermarks
    clock.raise(fencedMs + 1)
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

  /** Owners that are dead are left out. Then the pull proves nothing. */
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
    const ms = this.#lowest(replicas, partition, ({ pulledMs }) => pulledMs.get(partition) ?? 0)
    if (ms <= watermarks.repairedMs[partition]!) return
    if (storeErrorOf(() => watermarks.markRepaired(partition, ms)) === undefined) this.#round.onRepaired(partition)
  }

  /** 0 unless each of the members has reported since the partition has its present owners. */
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
