import type { ColdReceiver, SendCold } from '../port/cold-messages.js'
import type { MemberNumber, NodeId } from '../port/identity.js'
import type { NodeConfig } from '../port/node-config.js'
import type { NodeSink } from '../port/node-sink.js'
import type { Now } from '../port/now.js'
import { keepsMajority } from '../port/partition-config.js'
import { heldBy, isPlaced, type Member, type Topology } from '../port/topology.js'
import type { Propose } from './rebalance.js'
import {
  type DiskUse,
  decodeRecopyReport,
  encodeRecopyReport,
  type MemberFinding,
  type RecopyReport,
  recopyType,
} from './recopy-format.js'
import { planRecopy, probationMs, type RecopyPlan, type RecopyStatus } from './recopy-policy.js'

const checkEveryMs = 1000
/** Time after which a member's re-replication report is discarded. */
const reportTtlMs = 3500
/**
 * Delay between successive members proposing the same topology change for re-replication, so that they do not all
 * propose together.
 */
const proposerStaggerMs = 2000
const proposalTimeoutMs = 3000
/**
 * A blocked re-replication is logged only after it has been blocked for this long. Short delays are normal while
 * liveness changes and reports propagate.
 */
const holdLogDelayMs = 5000
/** When several dead machines return together, gossip finds them within this time of each other. */
const returnSpreadMs = 10_000

export interface RecopyDeps {
  readonly self: MemberNumber
  readonly config: NodeConfig
  readonly topology: () => Topology
  readonly dead: () => readonly MemberNumber[]
  /**
   * Whether the member has a stalled disk or is in a crash loop, and so cannot store writes. Re-replication treats such
   * a member as dead, even though it responds.
   */
  readonly cannotStore: (member: MemberNumber) => boolean
  readonly disk: () => DiskUse
  /** Returns how many of the given partitions this node has copied to learners, counting fractions. */
  readonly copied: (partitions: readonly number[]) => number
  /** Whether this node's multi-master records of the partition are damaged. */
  readonly isDamaged: (partition: number) => boolean
  readonly send: SendCold
  readonly propose: Propose
  readonly event: NodeSink['event']
}

/**
 * Runs automatic re-replication on this node. It times how long members have been dead or back, exchanges reports with
 * all other members once a second, and proposes the change that `planRecopy` finds due.
 *
 * `CoordinatedNode` owns it. Every member runs the same logic, so there is no coordinator that could fail. The timers
 * are kept only in memory, and a healthy cluster sends no reports.
 */
export class Recopy implements ColdReceiver {
  statuses: readonly RecopyStatus[] = []
  readonly #deps: RecopyDeps
  readonly #reports = new Map<MemberNumber, RecopyReport & { readonly atMs: number }>()
  /**
   * The monotonic times at which members were first seen dead, or first seen alive again after their partitions were
   * reassigned. A map key consists of the member number, `dead` or `back`, and the time of the member's last outage.
   */
  #sinceMs = new Map<string, number>()
  /**
   * When to log each re-replication status, keyed by member, phase, blocking reason and progress in steps of 10 %.
   * Infinity means already logged.
   */
  #logsAtMs = new Map<string, number>()
  #dueSinceMs = Number.POSITIVE_INFINITY
  /** No member is due before this time, because many were away until shortly before. */
  #heldUntilMs = 0
  #nextCheckAtMs = 0
  #isProposing = false

  constructor(deps: RecopyDeps) {
    this.#deps = deps
  }

  /**
   * When `onTimer` must run next. While there are no re-replication reports, no timer is needed, because the failure
   * detector's probes wake the node often enough.
   */
  get wakeAtMs(): number {
    return this.#reports.size > 0 ? this.#nextCheckAtMs : Number.POSITIVE_INFINITY
  }

  get isCopying(): boolean {
    return this.statuses.some(({ phase }) => phase === 'copying')
  }

  receive(_from: NodeId, _type: number, body: Uint8Array, now: Now, member: MemberNumber): void {
    if (member !== 0) this.#reports.set(member, { ...decodeRecopyReport(body), atMs: now.monotonicMs })
  }

  onTimer(now: Now): void {
    const nowMs = now.monotonicMs
    if (nowMs < this.#nextCheckAtMs) return
    this.#nextCheckAtMs = nowMs + checkEveryMs
    const { self, config } = this.#deps
    const [topology, unreachable] = [this.#deps.topology(), this.#deps.dead()]
    const living = topology.members.filter(({ number, state }) => state !== 'removed' && !unreachable.includes(number))
    const dead = [...unreachable, ...living.map(({ number }) => number).filter(this.#deps.cannotStore)]
    for (const [member, { atMs }] of this.#reports)
      if (member === self || nowMs - atMs > reportTtlMs || dead.includes(member)) this.#reports.delete(member)
    this.#report(this.#findings(topology, dead, now), living, nowMs)
    const wallMs = Math.floor(now.wallMs)
    const view = { self, dead, reports: this.#reports, wallMs, diskShareMax: config.recopyDiskShareMax }
    const { statuses, change } = planRecopy(topology, view)
    this.statuses = statuses
    this.#log(nowMs)
    this.#dueSinceMs = change === undefined ? Number.POSITIVE_INFINITY : Math.min(this.#dueSinceMs, nowMs)
    const rank = living.filter(({ number }) => !dead.includes(number)).findIndex(({ number }) => number === self)
    if (change !== undefined && rank >= 0 && nowMs - this.#dueSinceMs >= rank * proposerStaggerMs)
      this.#propose(change, now)
  }

  #findings(topology: Topology, dead: readonly MemberNumber[], now: Now): MemberFinding[] {
    const { recopyAfterMs } = this.#deps.config
    // Restart all timers while no majority of the voters is reachable, because this node may be the isolated one.
    const before = keepsMajority(topology.voters, dead) ? this.#sinceMs : new Map<string, number>()
    this.#sinceMs = new Map()
    if (this.statuses.some(({ brake }) => brake === 'many-away'))
      this.#heldUntilMs = now.monotonicMs + Math.min(recopyAfterMs, returnSpreadMs)
    const after = ({ number, outages }: Member, kind: MemberFinding['kind'], ms: number, minMs = 0): MemberFinding => {
      const name = `${number} ${kind} ${outages?.lastAtMs ?? 0}`
      const sinceMs = before.get(name) ?? now.monotonicMs
      this.#sinceMs.set(name, sinceMs)
      return { member: number, kind, value: Math.round(Math.max(0, minMs, sinceMs + ms - now.monotonicMs)) }
    }
    return topology.members.flatMap((member): MemberFinding | MemberFinding[] => {
      const isDead = dead.includes(member.number)
      const maintenanceMs = (member.outages?.maintenanceUntilMs ?? 0) - now.wallMs
      if (isDead && isPlaced(member) && recopyAfterMs < Number.POSITIVE_INFINITY)
        return after(member, 'dead', recopyAfterMs, Math.max(maintenanceMs, this.#heldUntilMs - now.monotonicMs))
      if (member.state !== 'out') return []
      if (!isDead) return after(member, 'back', probationMs(member, recopyAfterMs))
      return this.#copyFindings(member.number, heldBy(topology, member.number))
    })
  }

  #copyFindings(member: MemberNumber, left: readonly number[]): MemberFinding[] {
    if (left.length === 0) return []
    const damaged = left
      .filter(this.#deps.isDamaged)
      .map((value): MemberFinding => ({ member, kind: 'damaged', value }))
    return [{ member, kind: 'copied', value: 1000 * this.#deps.copied(left) }, ...damaged]
  }

  /**
   * Sends this node's re-replication report to all live members. Reports are sent only while some node reports a member
   * that is dead or back from an outage. This node then sends one even if it has seen no such member itself, because
   * the others need its disk usage.
   */
  #report(findings: readonly MemberFinding[], living: readonly Member[], nowMs: number): void {
    if (findings.length === 0 && this.#reports.values().every((report) => report.findings.length === 0)) return
    const { self, send, disk } = this.#deps
    const report = { disk: disk(), findings, atMs: nowMs }
    this.#reports.set(self, report)
    const body = encodeRecopyReport(report)
    for (const { number, id } of living) if (number !== self) send(id, recopyType.report, body)
  }

  /** Logs each phase of a member's re-replication once, and the copying progress at every 10 %. */
  #log(nowMs: number): void {
    const before = this.#logsAtMs
    this.#logsAtMs = new Map()
    for (const { phase, inMs, progress, ...details } of this.statuses) {
      const name = `${details.member} ${phase} ${details.brake} ${Math.floor(10 * (progress ?? 0))}`
      const atMs = before.get(name) ?? nowMs + (phase === 'held' ? holdLogDelayMs : 0)
      this.#logsAtMs.set(name, nowMs < atMs ? atMs : Number.POSITIVE_INFINITY)
      if (nowMs < atMs) continue
      this.#deps.event(`recopy-${phase}`, {
        ...details,
        ...(inMs !== undefined && { inSeconds: Math.round(inMs / 1000) }),
        ...(progress !== undefined && { percent: Math.floor(100 * progress) }),
      })
    }
  }

  #propose(change: NonNullable<RecopyPlan['change']>, now: Now): void {
    if (this.#isProposing) return
    this.#isProposing = true
    const onDone = () => {
      this.#isProposing = false
    }
    this.#deps.propose(change, now.monotonicMs + proposalTimeoutMs, onDone, now)
  }
}
