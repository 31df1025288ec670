/** The minimum pace, as a multiple of the base rate. It lets moves finish even in a cluster that is always slow. */
const paceMin = 1 / 32
/** Re-replication for a member that is marked out may exceed a configured rate limit by this factor. */
const recopyFactor = 4
/**
 * A node counts as having no clients after `quietSecondsMin` seconds with at most `commandsMin` commands per second.
 */
const [commandsMin, quietSecondsMin] = [20, 1.5]
/**
 * Above `busyCommands` commands per second, the latency target shrinks proportionally, down to the fraction
 * `busyFractionMin`.
 */
const [busyCommands, busyFractionMin] = [200, 1 / 40]
/**
 * Half-life of the peak command rate during a move. The peak decays slowly, because the move itself may have slowed the
 * clients.
 */
const peakSeconds = 60
/**
 * A move's initial pace is `startFactor` times the fraction of the latency target that applies at the current load, but
 * at most 1.
 */
const startFactor = 4
/**
 * A pause in a move that is shorter than this, such as for sorting or between two plans, still counts as moving, and
 * must not raise the latency baseline.
 */
const gapSecondsMax = 3
/** The pace is adjusted at most this often. */
const periodMs = 500
/**
 * Fraction by which round trips may always exceed the baseline, because the jitter of a slow network exceeds the
 * latency target.
 */
const jitterFraction = 0.2
/**
 * If heartbeats are faster than the baseline by this factor, the baseline is stale and falls quickly, even during
 * moves.
 */
const staleBaselineFactor = 2
/** Bounds of the factor by which one period changes the pace. */
const [slowest, fastest] = [0.5, 2]
/** Weight of one period in the baseline's moving average: without moves, and with moves at the minimum pace. */
const [idleWeight, movingWeight] = [0.2, 0.015]
/** Maximum number of replica changes in one plan of a leader that has clients, reached at pace 1 and above. */
const stepsMax = 128
/**
 * Number of plan steps that one leadership transfer counts as, because it pauses its partition until all transfers of
 * the plan are done.
 */
const stepsPerLeaderTransfer = 4
/** Maximum number of partitions for which a leader with clients starts snapshots together. */
const learnersMax = 48

export interface PaceConfig {
  /**
   * The base rate for copying partitions. A record's bytes count when it is read, and each time it is sent or removed.
   */
  readonly passBytesPerSecond: number
  /** Whether copying may exceed the base rate. If not, the base rate is a limit. */
  readonly isPassUnlimited?: boolean
  /** The latency target: how many milliseconds moves may add to the mean heartbeat round trip. */
  readonly moveLatencyMs?: number | undefined
}

const defaultMoveLatencyMs = 20

/** A node's cumulative counters since startup, which are the input of `PlannedPace`. */
export interface Activity {
  /** Number of commands executed on this node, or whose writes were replicated to it. */
  readonly commands: number
  /** Number of acknowledged heartbeats. `roundTripsMs` is the sum of their round-trip times. */
  readonly roundTrips: number
  readonly roundTripsMs: number
  /** Bytes processed for moves, counted as for `PaceConfig.passBytesPerSecond`. */
  readonly movedBytes: number
  readonly epoch: number
}

/**
 * Why partitions are being copied: ordinary rebalancing (`planned`), under-replication (`lacking`), or re-replication
 * for a member that is marked out (`recopy`).
 */
export type Urgency = 'planned' | 'lacking' | 'recopy'

/**
 * Throttles rebalancing by latency feedback. The pace (`share`) is a multiple of the base rate, and controls how fast
 * this node copies partitions and changes their configurations. `TopologyReconciler` owns it and calls `update`.
 *
 * Heartbeats queue for the same event loop, sockets and CPUs as commands do, so their round-trip time stands in for
 * client latency. The pace rises while the round trip exceeds its baseline by less than the latency target, and falls
 * otherwise. See docs/cluster/strong.md.
 */
export class PlannedPace {
  hasClients = false
  /** The current pace, as a multiple of the base rate. */
  share = 1
  /** The pace for pulling multi-master partitions, as a multiple of the base rate. It never falls below 1. */
  pullShare = 1
  readonly #config: PaceConfig
  /** The pace that the heartbeat latency allows. */
  #allowed = 1
  /** Estimated heartbeat round-trip time without moves. */
  #baselineMs: number | undefined
  #isAtFloor = false
  #quietSeconds = 0
  #peakPerSecond = 0
  /** Seconds since the last period in which a move made progress. */
  #secondsSinceMove = gapSecondsMax
  #previous: Activity = { commands: 0, roundTrips: 0, roundTripsMs: 0, movedBytes: 0, epoch: 0 }
  #previousAtMs = Number.NEGATIVE_INFINITY

  constructor(config: PaceConfig) {
    this.#config = config
  }

  /** Maximum number of partitions that a leader reconfigures in one plan. */
  get steps(): number {
    return this.hasClients
      ? Math.ceil(stepsMax * Math.min(1, this.share * Math.max(1, this.intervalFactor)))
      : Number.POSITIVE_INFINITY
  }

  /** Maximum number of leadership transfers in one plan. */
  get leaderTransfers(): number {
    return Math.ceil(this.steps / stepsPerLeaderTransfer)
  }

  /** Maximum number of partitions for which a leader starts snapshots at a time. */
  get learners(): number {
    return Math.ceil(learnersMax * Math.min(1, 2 * this.share))
  }

  /**
   * Multiplier for the time between plans, always a power of two. A high pace makes plans more frequent rather than
   * larger, because larger plans would delay clients.
   */
  get intervalFactor(): number {
    return this.share > 1 ? 1 / 2 : 2 ** Math.round(Math.log2(1 / this.share) / 2)
  }

  /** Recomputes the pace. Call this frequently: it evaluates the latency at most once per `periodMs`. */
  update(activity: Activity, urgency: Urgency, nowMs: number): void {
    if (nowMs - this.#previousAtMs >= periodMs) {
      this.#adjust(activity, (nowMs - this.#previousAtMs) / 1000)
      this.#previous = activity
      this.#previousAtMs = nowMs
    }
    const limit = urgency === 'recopy' ? recopyFactor : 1
    const floor = this.hasClients && urgency === 'planned' ? paceMin : 1
    this.#allowed = Math.max(floor, this.#config.isPassUnlimited ? this.#allowed : Math.min(limit, this.#allowed))
    this.#isAtFloor = this.#allowed <= paceMin * fastest || this.#allowed === floor
    this.share = this.hasClients ? this.#allowed : Math.max(limit, this.#allowed)
    this.pullShare = Math.max(1, this.#allowed)
  }

  #adjust({ commands, roundTrips, roundTripsMs, movedBytes, epoch }: Activity, seconds: number): void {
    const previous = this.#previous
    const { passBytesPerSecond, moveLatencyMs = defaultMoveLatencyMs } = this.#config
    const commandsPerSecond = (commands - previous.commands) / seconds
    this.#quietSeconds = commandsPerSecond > commandsMin ? 0 : this.#quietSeconds + seconds
    this.hasClients = this.#quietSeconds < quietSecondsMin
    const isMoving = movedBytes > previous.movedBytes || epoch > previous.epoch
    this.#secondsSinceMove = isMoving ? 0 : this.#secondsSinceMove + seconds
    const faded =
      this.#secondsSinceMove < gapSecondsMax && this.hasClients
        ? this.#peakPerSecond * 0.5 ** (seconds / peakSeconds)
        : 0
    this.#peakPerSecond = Math.max(commandsPerSecond, faded)
    // A busy node has a lower latency target, because any delay reduces the throughput of clients that wait for each
    // reply.
    const fraction = Math.max(busyFractionMin, Math.min(1, busyCommands / this.#peakPerSecond))
    const usedShare = (movedBytes - previous.movedBytes) / seconds / passBytesPerSecond
    if (roundTrips > previous.roundTrips) {
      const ms = (roundTripsMs - previous.roundTripsMs) / (roundTrips - previous.roundTrips)
      const factor = this.#factorFor(ms, fraction * moveLatencyMs, isMoving)
      // Keep the pace near the achieved rate. If the CPU or the receiver is the bottleneck, a much higher pace would
      // take long to come down.
      if (isMoving) this.#allowed = Math.min(this.#allowed, Math.max(1, 1.5 * usedShare)) * factor
    }
    // Without moves, return to the initial pace gradually, so that a move that has only paused does not jump back to
    // it.
    if (!isMoving) this.#allowed = Math.min(1, startFactor * fraction, this.#allowed * fastest)
  }

  /** Updates the baseline with a mean round trip of `ms`, and returns the factor by which to change the pace. */
  #factorFor(ms: number, targetMs: number, isMoving: boolean): number {
    const baselineMs = this.#baselineMs ?? ms
    const allowedMs = Math.max(targetMs, jitterFraction * baselineMs)
    const addedMs = ms - baselineMs
    const isIdle = !isMoving && (addedMs < 0 || this.#secondsSinceMove >= gapSecondsMax)
    // At the minimum pace, let the baseline adapt slowly, because the delay probably has another cause, such as higher
    // load.
    const weight = isIdle ? idleWeight : this.#isAtFloor ? movingWeight : 0
    // Lower a stale baseline quickly: it may date from a slow phase such as startup. Cap each rise, so that a few slow
    // seconds do not raise the baseline much.
    if (baselineMs > staleBaselineFactor * ms) this.#baselineMs = (baselineMs + ms) / 2
    else this.#baselineMs = baselineMs + Math.min(addedMs, allowedMs) * weight
    return addedMs <= 0 ? fastest : Math.min(fastest, Math.max(slowest, Math.sqrt(allowedMs / addedMs)))
  }
}
