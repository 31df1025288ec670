/**
 * The lowest rebalancing speed, as a multiple of the base copy rate. It lets moves finish even in a cluster that is
 * always slow.
 */
const paceMin = 1 / 32
/** Re-replicating a dead member's partitions may exceed a configured rate limit by this factor. */
const recopyFactor = 4
/**
 * A node counts as having no clients after `quietSecondsMin` seconds with at most `commandsMin` commands per second.
 */
const [commandsMin, quietSecondsMin] = [20, 1.5]
/**
 * Above `busyCommands` commands per second, the latency that rebalancing may add shrinks in inverse proportion to the
 * load, down to the fraction `busyFractionMin`.
 */
const [busyCommands, busyFractionMin] = [200, 1 / 40]
/**
 * Half-life of the remembered peak command rate while partitions move. The peak decays slowly, because a drop in the
 * command rate may be caused by the move itself.
 */
const peakSeconds = 60
/**
 * Rebalancing starts more slowly on a busy node. Such a node lets rebalancing add only a fraction of `moveLatencyMs` to
 * its latency (see `busyCommands`). The initial speed, as a multiple of the base copy rate, is that fraction times this
 * factor, but at most 1.
 */
const startFactor = 4
/**
 * Rebalancing still counts as running during a pause shorter than this, such as between two batches of changes. Slow
 * heartbeats in such a pause therefore do not raise the estimated round-trip time of an idle cluster.
 */
const gapSecondsMax = 3
/** The rebalancing speed is adjusted at most this often. */
const periodMs = 500
/**
 * Rebalancing may always lengthen the heartbeat round trip by this fraction of its usual value, even if that exceeds
 * `moveLatencyMs`. On a slow network, jitter alone would otherwise throttle rebalancing.
 */
const jitterFraction = 0.2
/**
 * The node estimates the heartbeat round trip without rebalancing. If measured round trips are shorter than that
 * estimate by this factor, the estimate is stale and is lowered quickly, even during rebalancing.
 */
const staleBaselineFactor = 2
/** Bounds of the factor by which one adjustment changes the rebalancing speed. */
const [slowest, fastest] = [0.5, 2]
/**
 * Weights of a new measurement in the moving average that estimates the heartbeat round trip without rebalancing.
 * `idleWeight` applies while nothing moves, and `movingWeight` while rebalancing runs at its lowest speed.
 */
const [idleWeight, movingWeight] = [0.2, 0.015]
/**
 * Maximum number of replica additions and removals that a leader proposes in one topology change while it serves
 * clients. The limit is lower while rebalancing is throttled below the base copy rate.
 */
const stepsMax = 128
/**
 * In the size limit for a batch of rebalancing changes, one leadership transfer counts as this many replica changes. A
 * transfer counts for more because it pauses its partition until all transfers of the batch are done.
 */
const stepsPerLeaderTransfer = 4
/** Maximum number of partitions for which a leader starts sending snapshots at once, while it serves client traffic. */
const learnersMax = 48

export interface PaceConfig {
  /**
   * The base rate for copying partitions, in bytes per second. A record is charged against this rate when it is read,
   * and again each time it is sent or removed.
   */
  readonly passBytesPerSecond: number
  /** Whether copying may exceed the base rate. If not, the base rate is a limit. */
  readonly isPassUnlimited?: boolean
  /** The latency target: how many milliseconds moving partitions may add to the mean heartbeat round trip. */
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
  /** Bytes processed for moving partitions, counted as for `PaceConfig.passBytesPerSecond`. */
  readonly movedBytes: number
  readonly epoch: number
}

/**
 * Why partitions are being copied: ordinary rebalancing (`planned`), under-replication (`lacking`), or re-replication
 * of a long-dead member's partitions (`recopy`).
 */
export type Urgency = 'planned' | 'lacking' | 'recopy'

/**
 * Throttles rebalancing by latency feedback. It computes a speed (`share`) as a multiple of the base copy rate. That
 * speed controls how fast this node copies partitions and changes their configurations. `TopologyReconciler` owns it
 * and calls `update`.
 *
 * Heartbeats queue for the same event loop, sockets and CPUs as commands do, so their round-trip time stands in for
 * client latency. The speed rises while rebalancing adds less than the latency target to that time, and falls
 * otherwise. See docs/internals/cluster/strong.md.
 */
export class PlannedPace {
  hasClients = false
  /** The current rebalancing speed, as a multiple of the base copy rate (`passBytesPerSecond`). */
  share = 1
  /**
   * The speed at which new replicas fetch multi-master partitions, as a multiple of the base copy rate. It never falls
   * below 1.
   */
  pullShare = 1
  readonly #config: PaceConfig
  /** The rebalancing speed that the heartbeat latency allows, as a multiple of the base copy rate. */
  #allowed = 1
  /** Estimated heartbeat round-trip time while no partitions are moving. */
  #baselineMs: number | undefined
  #isAtFloor = false
  #quietSeconds = 0
  #peakPerSecond = 0
  /** Seconds since rebalancing last made progress, by moving bytes or changing the topology. */
  #secondsSinceMove = gapSecondsMax
  #previous: Activity = { commands: 0, roundTrips: 0, roundTripsMs: 0, movedBytes: 0, epoch: 0 }
  #previousAtMs = Number.NEGATIVE_INFINITY

  constructor(config: PaceConfig) {
    this.#config = config
  }

  /** Maximum number of partitions that a leader reconfigures in one batch of rebalancing changes. */
  get steps(): number {
    return this.hasClients
      ? Math.ceil(stepsMax * Math.min(1, this.share * Math.max(1, this.intervalFactor)))
      : Number.POSITIVE_INFINITY
  }

  /** Maximum number of leadership transfers in one batch of rebalancing changes. */
  get leaderTransfers(): number {
    return Math.ceil(this.steps / stepsPerLeaderTransfer)
  }

  /** Maximum number of partitions for which a leader starts snapshots at a time. */
  get learners(): number {
    return Math.ceil(learnersMax * Math.min(1, 2 * this.share))
  }

  /**
   * Returns the factor by which the time between batches of rebalancing changes is multiplied. It is always a power of
   * two. To speed up, rebalancing makes batches more frequent rather than larger, because larger batches would delay
   * clients.
   */
  get intervalFactor(): number {
    return this.share > 1 ? 1 / 2 : 2 ** Math.round(Math.log2(1 / this.share) / 2)
  }

  /** Recomputes the rebalancing speed. Call this frequently: it evaluates the latency at most once per `periodMs`. */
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
    // On a busy node, rebalancing may add only a fraction of `moveLatencyMs` to the latency. Clients that wait for each
    // reply before sending their next command lose throughput with any added latency.
    const fraction = Math.max(busyFractionMin, Math.min(1, busyCommands / this.#peakPerSecond))
    const usedShare = (movedBytes - previous.movedBytes) / seconds / passBytesPerSecond
    if (roundTrips > previous.roundTrips) {
      const ms = (roundTripsMs - previous.roundTripsMs) / (roundTrips - previous.roundTrips)
      const factor = this.#factorFor(ms, fraction * moveLatencyMs, isMoving)
      // Keep the allowed copy rate near the achieved rate. If the CPU or the receiver is the bottleneck, the allowed
      // rate would otherwise keep rising, and would take long to come down once client latency rises.
      if (isMoving) this.#allowed = Math.min(this.#allowed, Math.max(1, 1.5 * usedShare)) * factor
    }
    // While no partition moves, bring the allowed speed back to its starting value, but raise it only gradually.
    // Otherwise throttled rebalancing would resume at full speed after a short pause.
    if (!isMoving) this.#allowed = Math.min(1, startFactor * fraction, this.#allowed * fastest)
  }

  /**
   * Updates the estimate of the idle heartbeat round trip with a measured mean of `ms`, and returns the factor by which
   * to change the rebalancing speed.
   */
  #factorFor(ms: number, targetMs: number, isMoving: boolean): number {
    const baselineMs = this.#baselineMs ?? ms
    const allowedMs = Math.max(targetMs, jitterFraction * baselineMs)
    const addedMs = ms - baselineMs
    const isIdle = !isMoving && (addedMs < 0 || this.#secondsSinceMove >= gapSecondsMax)
    // If rebalancing is already at its lowest speed, let the baseline (the estimated idle round trip) adapt slowly,
    // because the delay probably has another cause, such as higher load.
    const weight = isIdle ? idleWeight : this.#isAtFloor ? movingWeight : 0
    // The baseline estimates the heartbeat round trip without rebalancing. Lower it quickly if it is far too high,
    // because it may date from a slow phase such as startup. Cap each rise, so that a few slow seconds do not raise it
    // much.
    if (baselineMs > staleBaselineFactor * ms) this.#baselineMs = (baselineMs + ms) / 2
    else this.#baselineMs = baselineMs + Math.min(addedMs, allowedMs) * weight
    return addedMs <= 0 ? fastest : Math.min(fastest, Math.max(slowest, Math.sqrt(allowedMs / addedMs)))
  }
}
