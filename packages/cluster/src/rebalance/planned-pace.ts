/** The lowest pace, so that a cluster that is always slow finishes too. */
const shareMin = 1 / 32
/** New copies in place of a member that is out may exceed a configured limit by this factor. */
const recopyFactor = 4
/** With fewer commands per second for so many seconds, a node counts as having no clients. */
const [commandsMin, quietSecondsMin] = [20, 1.5]
/** Above this rate of commands the latency target shrinks in proportion, down to `busyFractionMin` of it. */
const [busyCommands, busyFractionMin] = [200, 1 / 40]
/** During a move, a peak of that rate fades with this half-life: the move itself may have slowed the clients. */
const peakSeconds = 60
/** A move starts at so many times that part of the base rate, and never above the base rate. */
const startFactor = 4
/** A shorter gap is part of the move, which may be sorting or between two plans. It must not raise the baseline. */
const gapSecondsMax = 3
/** The pace is adjusted at most this often. */
const periodMs = 500
/** Round trips may always rise by this part: those of a slow network vary by more than the target. */
const jitterFraction = 0.2
/** The baseline falls quickly, also during moves, if heartbeats are so many times faster. */
const staleBaselineFactor = 2
/** Bounds of the factor by which one period changes the pace. */
const [slowest, fastest] = [0.5, 2]
/** The weight of one period in the baseline: without moves, and with moves at the lowest pace. */
const [idleWeight, movingWeight] = [0.2, 0.015]
/** Changes of owners in one plan of a leader with clients, from the base rate on. */
const stepsMax = 128
/** A hand-over counts as so many of them: it pauses its partition until all hand-overs of its plan are done. */
const stepsPerLeaderTransfer = 4
/** Partitions whose snapshots such a leader begins together. */
const learnersMax = 48

export interface PaceConfig {
  /** The base rate of copies. A record counts when it is read, and each time it is sent or removed. */
  readonly passBytesPerSecond: number
  /** Whether copies may exceed the base rate. Otherwise it is a limit. */
  readonly isPassUnlimited?: boolean
  /** How much moves may add to the mean round trip of heartbeats. */
  readonly moveLatencyMs?: number | undefined
}

const defaultMoveLatencyMs = 20

/** Counts of a node since its start. */
export interface Activity {
  /** Commands that have run here, or whose writes have arrived here. */
  readonly commands: number
  /** Answered heartbeats, and the sum of their round trips. */
  readonly roundTrips: number
  readonly roundTripsMs: number
  /** Counted as for `passBytesPerSecond`. */
  readonly movedBytes: number
  readonly epoch: number
}

/** `lacking`: partitions have too few copies. `recopy`: they get new ones in place of a member that is out. */
export type Urgency = 'planned' | 'lacking' | 'recopy'

/**
 * Controls how fast a node copies partitions and changes their rows. Heartbeats wait for the same turns, sockets and cores
 * as commands do. The pace rises while their round trip is within the latency target of its baseline, and falls otherwise.
 */
export class PlannedPace {
  hasClients = false
  /** The present rate, as a multiple of the base rate. */
  share = 1
  /** The same for pulls of multi-master partitions. It never falls below 1. */
  pullShare = 1
  readonly #config: PaceConfig
  /** The share that the heartbeats allow. */
  #allowed = 1
  /** The round trip without moves. */
  #baselineMs: number | undefined
  #isAtFloor = false
  #quietSeconds = 0
  #peakPerSecond = 0
  /** Since the last period with work for a move. */
  #secondsSinceMove = gapSecondsMax
  #previous: Activity = { commands: 0, roundTrips: 0, roundTripsMs: 0, movedBytes: 0, epoch: 0 }
  #previousAtMs = Number.NEGATIVE_INFINITY

  constructor(config: PaceConfig) {
    this.#config = config
  }

  /** How many partitions a leader changes at a time. */
  get steps(): number {
    return this.hasClients
      ? Math.ceil(stepsMax * Math.min(1, this.share * Math.max(1, this.intervalFactor)))
      : Number.POSITIVE_INFINITY
  }

  /** How many of these steps may change the leader. */
  get leaderTransfers(): number {
    return Math.ceil(this.steps / stepsPerLeaderTransfer)
  }

  /** For how many partitions a leader begins snapshots at a time. */
  get learners(): number {
    return Math.ceil(learnersMax * Math.min(1, 2 * this.share))
  }

  /** Multiplies the time between plans: a power of two. A high pace makes more plans, because larger ones would delay clients. */
  get intervalFactor(): number {
    return this.share > 1 ? 1 / 2 : 2 ** Math.round(Math.log2(1 / this.share) / 2)
  }

  /** Call it often. */
  update(activity: Activity, urgency: Urgency, nowMs: number): void {
    if (nowMs - this.#previousAtMs >= periodMs) {
      this.#adjust(activity, (nowMs - this.#previousAtMs) / 1000)
      this.#previous = activity
      this.#previousAtMs = nowMs
    }
    const limit = urgency === 'recopy' ? recopyFactor : 1
    const floor = this.hasClients && urgency === 'planned' ? shareMin : 1
    this.#allowed = Math.max(floor, this.#config.isPassUnlimited ? this.#allowed : Math.min(limit, this.#allowed))
    this.#isAtFloor = this.#allowed <= shareMin * fastest || this.#allowed === floor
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
    // Clients that wait for each reply lose throughput to every delay, so a busy node allows less.
    const fraction = Math.max(busyFractionMin, Math.min(1, busyCommands / this.#peakPerSecond))
    const usedShare = (movedBytes - previous.movedBytes) / seconds / passBytesPerSecond
    if (roundTrips > previous.roundTrips) {
      const ms = (roundTripsMs - previous.roundTripsMs) / (roundTrips - previous.roundTrips)
      const factor = this.#factorFor(ms, fraction * moveLatencyMs, isMoving)
      // If the processor or the receiver is the limit, a pace far above the real rate would take long to brake.
      if (isMoving) this.#allowed = Math.min(this.#allowed, Math.max(1, 1.5 * usedShare)) * factor
    }
    // A move that has only paused does not jump back to its starting pace.
    if (!isMoving) this.#allowed = Math.min(1, startFactor * fraction, this.#allowed * fastest)
  }

  /** Updates the baseline, and returns by how much the pace should change after a mean round trip of `ms`. */
  #factorFor(ms: number, targetMs: number, isMoving: boolean): number {
    const baselineMs = this.#baselineMs ?? ms
    const allowedMs = Math.max(targetMs, jitterFraction * baselineMs)
    const addedMs = ms - baselineMs
    const isIdle = !isMoving && (addedMs < 0 || this.#secondsSinceMove >= gapSecondsMax)
    // At the lowest pace, a delay probably has another cause, such as a higher load.
    const weight = isIdle ? idleWeight : this.#isAtFloor ? movingWeight : 0
    // The baseline may be from a bad moment, such as the start of the node. A few slow seconds must not raise it much.
    if (baselineMs > staleBaselineFactor * ms) this.#baselineMs = (baselineMs + ms) / 2
    else this.#baselineMs = baselineMs + Math.min(addedMs, allowedMs) * weight
    return addedMs <= 0 ? fastest : Math.min(fastest, Math.max(slowest, Math.sqrt(allowedMs / addedMs)))
  }
}
