import type { ColdReceiver, SendCold } from '../port/cold-messages.js'
import type { Fitness } from '../port/fitness.js'
import type { MemberNumber, NodeId } from '../port/identity.js'
import type { NodeSink } from '../port/node-sink.js'
import type { Now } from '../port/now.js'
import { isPlaced, presentMembers, type Topology } from '../port/topology.js'
import type { ReplicaStore } from '../store/replica-store.js'
import { storeErrorOf } from '../store/store-error.js'
import { ClockComparison } from './clock-comparison.js'
import { clockOffsetMaxMs } from './clock-policy.js'
import type { ClusterClock } from './cluster-clock.js'
import {
  crashesName,
  decodeCrashes,
  decodeHealth,
  encodeCrashes,
  encodeHealth,
  type HealthMessage,
  type HealthReport,
  healthType,
} from './health-format.js'
import { SharedOffset } from './shared-offset.js'
import { StarvationMeter } from './starvation-meter.js'
import { type SyncSource, SyncWatch } from './sync-watch.js'
import {
  crashProbationMs,
  fitVerdict,
  hasActiveSymptom,
  isHealthier,
  nextVerdict,
  reasonsOf,
  type UnfitReason,
} from './verdict-policy.js'
import { nextProgress, progressAtStart, type WarmupProgress } from './warmup-policy.js'

export interface HealthOptions {
  /** The source of `Now.wallMs`. */
  readonly clock: ClusterClock
  /** Returns the CPU time used so far, in milliseconds. See `StarvationMeter`. */
  readonly cpuMs?: () => number
  /**
   * Fsyncs the store that holds the node's metadata, regardless of the durability setting, to test whether the disk has
   * stalled. If absent, that test relies on `ReplicaStore.sync`.
   */
  readonly stateSync?: Omit<SyncSource, 'quietMs'>
  /** Returns how many bytes of SSTables remain to be preloaded after startup. See `Store.warmupBytesLeft`. */
  readonly warmupBytesLeft?: (() => number) | undefined
  /** Disables crash loop detection, for test clusters whose nodes are killed on purpose. */
  readonly ignoresCrashes?: boolean | undefined
}

export interface HealthDeps extends HealthOptions {
  readonly self: MemberNumber
  readonly topology: () => Topology
  readonly store: ReplicaStore
  readonly send: SendCold
  readonly event: NodeSink['event']
  /** Returns a lower bound of the time from the node's strong partitions, or 0. */
  readonly journalMs: () => number
  /** Called when the set of health checks that any member fails has changed. */
  readonly changed: () => void
}

const roundMs = 1000
/**
 * After startup or a clock jump, pings are sent at this interval until the time is confirmed, for at most `fastPingMs`.
 */
const retryMs = 100
const fastPingMs = 2000
/**
 * After startup or a clock jump, requests wait for the other members to confirm this node's time, but for at most this
 * long.
 */
const confirmWaitMsMax = 500
/**
 * Number of one-second health check rounds for which a peer's report stays valid. Ages are counted in rounds rather
 * than in time, so that a pause of this process expires no reports.
 */
const reportRounds = 4
const pingsMax = 64
/**
 * After repeated crashes, a process must stay up for `crashProbationMs` to count as healthy. If it stays up for this
 * much longer, its count of consecutive crashes is reset.
 */
const stableMs = 60_000
const stateQuietMs = 10_000
const noReasons: readonly UnfitReason[] = []

/**
 * Detects gray failures of this node: stalled fsyncs, CPU starvation, a wrong clock and crash loops
 * (docs/internals/cluster/health.md). Once per second, it takes measurements, decides whether the node is fit to lead,
 * and exchanges reports and clock readings with all other members.
 *
 * `CoordinatedNode` owns and drives it. Leader placement and re-replication read the results. Each member evaluates
 * only itself, and an unfit node keeps running.
 */
export class Health implements ColdReceiver, Fitness {
  readonly clocks: ClockComparison
  readonly offset: SharedOffset
  shouldYield = false
  readonly #deps: HealthDeps
  readonly #startedAtMs: number
  readonly #meter: StarvationMeter
  readonly #syncs: SyncWatch[] = []
  readonly #reports = new Map<MemberNumber, HealthMessage & { readonly round: number }>()
  /** Tokens of recent pings. A token is the monotonic send time in microseconds. */
  #pings: number[] = []
  #verdict = fitVerdict
  #ownReport: HealthReport = { reasons: noReasons, isWarming: false, syncMs: 0, starvedShare: 0, crashes: 0 }
  #warmup: WarmupProgress | undefined = progressAtStart
  #crashes = 0
  #round = 0
  #offsetRounds = 0
  #roundAtMs: number
  #pingsAtMs = 0
  #jumps: number
  #hasNewReading = false

  constructor(deps: HealthDeps, { monotonicMs }: Now) {
    const { self, clock, store, stateSync } = deps
    this.#deps = deps
    this.#startedAtMs = this.#roundAtMs = monotonicMs
    this.#jumps = clock.jumps
    this.clocks = new ClockComparison(self, clock, deps.journalMs)
    this.offset = new SharedOffset(self, clock, deps.journalMs)
    this.#meter = new StarvationMeter(monotonicMs, deps.cpuMs)
    storeErrorOf(() => {
      if (store.lostUnsynced && deps.ignoresCrashes !== true) this.#crashes = decodeCrashes(store.getMeta(crashesName))
      this.#storeCrashes()
    })
    this.watch({
      quietMs: stateQuietMs,
      synced: () => stateSync?.synced() ?? store.durableTicket,
      sync: () => {
        // Rewrite the stored crash count, so that the fsync that tests the disk has a write to flush even if the
        // metadata store is idle.
        this.#storeCrashes()
        return stateSync?.sync() ?? store.ticket
      },
    })
    this.#evaluate(monotonicMs)
  }

  watch(source: SyncSource): void {
    this.#syncs.push(new SyncWatch(source))
  }

  // The health of each member, as leader placement and re-replication query it

  reasonsOf(member: MemberNumber): readonly UnfitReason[] {
    return (member === this.#deps.self ? this.#ownReport : this.#reports.get(member))?.reasons ?? noReasons
  }

  isStalled(member: MemberNumber): boolean {
    return this.reasonsOf(member).includes('disk-stalled')
  }

  isWarming(member: MemberNumber): boolean | undefined {
    return (member === this.#deps.self ? this.#ownReport : this.#reports.get(member))?.isWarming
  }

  /** Whether the member has a stalled disk or is in a crash loop. Re-replication treats such a member as dead. */
  cannotStore(member: MemberNumber): boolean {
    return this.isStalled(member) || this.reasonsOf(member).includes('crash-loop')
  }

  mayTakeOver(member: MemberNumber): boolean {
    const report = this.#reports.get(member)
    return report?.reasons.length === 0 && this.#isRecent(report) && isHealthier(report, this.#ownReport)
  }

  /** Whether another member passes all health checks, so that clients have a better node to go to. */
  get hasFitPeer(): boolean {
    return this.#peers.some(({ reasons }) => reasons.length === 0)
  }

  /** Whether requests should still wait for the other members to confirm or correct this node's time. */
  awaitsTime({ monotonicMs }: Now): boolean {
    return monotonicMs < this.#unconfirmedSinceMs + confirmWaitMsMax
  }

  /** Whether this node has only its own clock for the time, so that it must not take part in requests with its peers. */
  get lacksPeerTime(): boolean {
    return !this.#deps.clock.isKnown && !this.clocks.hasPeerTime
  }

  /**
   * Whether a waiting multi-master request may start. The second of two nodes then falls back to its own clock for
   * good. In a larger cluster, no request changes the clock.
   */
  admitRequest(needsPeer: boolean, now: Now): boolean {
    const { clock, topology } = this.#deps
    if (this.awaitsTime(now)) return false
    if (presentMembers(topology()).size < 3) clock.trust()
    return !needsPeer || !this.lacksPeerTime
  }

  get #unconfirmedSinceMs(): number {
    const { unconfirmedSinceMs } = this.#deps.clock
    return unconfirmedSinceMs === undefined ? Number.NEGATIVE_INFINITY : Math.max(unconfirmedSinceMs, this.#startedAtMs)
  }

  get #peers(): HealthReport[] {
    return [...this.#reports.values()].filter((report) => this.#isRecent(report))
  }

  #isRecent({ round }: { readonly round: number }): boolean {
    return this.#round - round <= reportRounds
  }

  // Periodic measurements and pings

  get wakeAtMs(): number {
    return Math.min(this.#meter.wakeAtMs, this.#pingsAtMs)
  }

  /**
   * Runs due measurements and pings, and returns whether the clock may have been corrected. Must be called before the
   * node's other work in each event loop turn.
   */
  onTimer({ monotonicMs: nowMs }: Now): boolean {
    this.#meter.onTurn(nowMs)
    this.#checkForJump()
    const isDue = nowMs >= this.#pingsAtMs
    if (!isDue && !this.#hasNewReading) return false
    this.#hasNewReading = false
    this.#decideTime(nowMs)
    if (!isDue) return true
    if (nowMs >= this.#roundAtMs + roundMs) this.#evaluate(nowMs)
    this.#pingsAtMs = nowMs < this.#unconfirmedSinceMs + fastPingMs ? nowMs + retryMs : this.#roundAtMs + roundMs
    for (const [id, { number }] of presentMembers(this.#deps.topology()))
      if (number !== this.#deps.self) this.#ping(id, nowMs)
    return true
  }

  #decideTime(nowMs: number): void {
    const [{ clock }, topology] = [this.#deps, this.#deps.topology()]
    if (!clock.isKnown) this.offset.resume(topology, nowMs)
    this.clocks.decide(topology, nowMs)
    if (clock.isKnown) this.offset.agree(topology, nowMs)
  }

  #checkForJump(): void {
    const { jumps } = this.#deps.clock
    if (jumps === this.#jumps) return
    this.#jumps = jumps
    this.clocks.forget()
    this.#pings = []
    this.#pingsAtMs = 0
  }

  /**
   * Logs `clock-differs` when the local clock has been far from the others in two consecutive health checks. One check
   * is not enough, because so far only one peer may have responded, and its clock may be the wrong one.
   */
  #reportOffset(): void {
    const { offsetMs } = this.clocks
    this.#offsetRounds = Math.abs(offsetMs) > clockOffsetMaxMs ? this.#offsetRounds + 1 : 0
    if (this.#offsetRounds === 2) this.#deps.event('clock-differs', { offsetMs })
  }

  #evaluate(nowMs: number): void {
    const { topology, event, changed } = this.#deps
    const [elapsedMs, uptimeMs] = [nowMs - this.#roundAtMs, nowMs - this.#startedAtMs]
    this.#roundAtMs = nowMs
    this.#round++
    this.#reportOffset()
    if (this.#crashes > 0 && uptimeMs > crashProbationMs(this.#crashes) + stableMs) {
      this.#crashes = 0
      storeErrorOf(() => this.#storeCrashes())
    }
    const [before, peers] = [this.#ownReport, this.#peers]
    const metrics = {
      syncMs: this.#syncMs(elapsedMs, peers),
      starvedShare: (before.starvedShare + this.#meter.sample(elapsedMs)) / 2,
      crashes: this.#crashes,
    }
    const members = Math.max(1 + peers.length, topology().members.filter(isPlaced).length)
    const isClockWrong = this.clocks.isWrong
    this.#verdict = nextVerdict(this.#verdict, { ...metrics, elapsedMs, uptimeMs, isClockWrong, members, peers })
    const reasons = reasonsOf(this.#verdict)
    this.#warmup &&= nextProgress(this.#warmup, this.#deps.warmupBytesLeft?.() ?? 0, uptimeMs)
    this.#ownReport = { ...metrics, reasons, isWarming: this.#warmup !== undefined }
    this.shouldYield = hasActiveSymptom(this.#verdict)
    if (reasons.join() === before.reasons.join()) return
    if (reasons.length > 0) event('node-unfit', { reasons: reasons.join() })
    else event('node-fit', {})
    changed()
  }

  #syncMs(elapsedMs: number, peers: readonly HealthReport[]): number {
    // When a peer's fsyncs begin to stall, probe the local disk too, because both may share the cause.
    const isUrgent = this.isStalled(this.#deps.self) || peers.some(({ syncMs }) => syncMs > 0 && syncMs < stateQuietMs)
    // Add at most one second to an fsync's waiting time per check. A paused process cannot observe an fsync completing,
    // so the pause would otherwise look like a disk stall.
    return Math.max(...this.#syncs.map((watch) => watch.check(Math.min(elapsedMs, roundMs), isUrgent)))
  }

  #storeCrashes(): void {
    this.#deps.store.putMeta(crashesName, encodeCrashes(this.#crashes + 1))
  }

  // Exchanging pings and pongs with the other members

  receive(from: NodeId, type: number, body: Uint8Array, { monotonicMs: nowMs }: Now, member: MemberNumber): void {
    if (member === 0) return
    const { clock, changed } = this.#deps
    const [message, before] = [decodeHealth(body), this.#reports.get(member)]
    const { token, machineMs: peerMs, confirmedMs, jumps, reasons } = message
    this.#checkForJump()
    this.#reports.set(member, { ...message, round: this.#round })
    if (reasons.join() !== (before?.reasons ?? noReasons).join()) changed()
    this.offset.record(member, message.time ?? { timeMs: confirmedMs || peerMs, steps: [], isExact: true }, nowMs)
    if (jumps !== before?.jumps) this.clocks.forget(member)
    if (type === healthType.ping) {
      this.#send(from, healthType.pong, token)
      // A starting node needs samples of its peers' clocks to learn the cluster time. If it has no sample of this peer
      // yet, it sends its next pings immediately.
      if (!clock.isKnown && !this.clocks.has(member) && nowMs - (this.#pings.at(-1) ?? 0) / 1000 > retryMs / 10)
        this.#pingsAtMs = 0
    } else if (this.#pings.includes(token)) {
      const roundTripMs = nowMs - token / 1000
      const correctionMs = confirmedMs === 0 ? undefined : confirmedMs - peerMs
      this.clocks.record(
        member,
        { localMs: Math.floor(clock.machineMs - roundTripMs), peerMs, roundTripMs, correctionMs },
        nowMs,
      )
      this.#hasNewReading = clock.unconfirmedSinceMs !== undefined
    }
  }

  #ping(to: NodeId, nowMs: number): void {
    const token = Math.floor(1000 * nowMs)
    if (this.#pings.at(-1) !== token) this.#pings = [...this.#pings.slice(1 - pingsMax), token]
    this.#send(to, healthType.ping, token)
  }

  #send(to: NodeId, type: number, token: number): void {
    const { machineMs, correctionMs, jumps } = this.#deps.clock
    const confirmedMs = this.clocks.isConfirmed ? machineMs + correctionMs : 0
    const time = this.offset.report(this.#deps.topology())
    this.#deps.send(to, type, encodeHealth({ ...this.#ownReport, token, machineMs, confirmedMs, jumps, time }))
  }
}
