/** At the full pace, a leader with clients changes so many partitions at a time. */
const stepsMax = 32
/** The pace does not fall below this share, so that a cluster that is always slow gets done too. */
const shareMin = 1 / 32
/** New copies in place of a member that is out are made up to so many times faster than the full pace. */
const boostMax = 4
/** With fewer commands in a second, a node counts as having no clients. */
const commandsMin = 20
/** The pace is set anew after so long. */
const periodMs = 1000
/** Heartbeats are late if they take so many times as long as usual, and so many milliseconds more. */
const [lateFactor, lateMs] = [1.2, 0.1]
/** The usual round trip falls quickly, also during moves, if heartbeats are so many times faster. */
const wrongFactor = 2
const [slower, faster] = [0.6, 1.2]
/** The weight of one period in the usual round trip: without moves, and with moves at the lowest pace. */
const [idleWeight, movingWeight] = [0.2, 0.015]

/** Counts of a node since its start. */
export interface Activity {
  /** Commands that have run here, or whose writes have arrived here. */
  readonly commands: number
  /** Answered heartbeats, and the sum of their round trips. */
  readonly beats: number
  readonly beatsMs: number
  /** Rises with all work for moves. */
  readonly moved: number
}

/**
 * How fast a node with clients copies partitions and changes their owners. Heartbeats wait for the same turns, sockets and
 * cores as commands do. So it begins slowly, goes faster while they take as long as without moves, and slower otherwise.
 */
export class PlannedPace {
  hasClients = false
  /** Of the full pace, up to 1. */
  share = 1
  /** The share that the heartbeats allow. */
  #allowed = shareMin
  #usualMs: number | undefined
  #before: Activity = { commands: 0, beats: 0, beatsMs: 0, moved: 0 }
  #beforeMs = Number.NEGATIVE_INFINITY

  /** How many partitions a leader changes at a time. */
  get steps(): number {
    return this.hasClients ? Math.ceil(stepsMax * this.share * this.stretch) : Number.POSITIVE_INFINITY
  }

  /** At a low pace, plans are so many times more seldom, because each topology costs all nodes some time. A power of two. */
  get stretch(): number {
    return 2 ** Math.round(Math.log2(1 / this.share) / 2)
  }

  /** For new copies in place of a member that is out: so many times the full pace, as far as the heartbeats allow it. */
  boost(hasClients = this.hasClients): number {
    return hasClients ? Math.max(1, boostMax * this.#allowed) : boostMax
  }

  /** Call it often. `lacksCopies`: partitions have fewer copies than they should have. */
  note(activity: Activity, lacksCopies: boolean, nowMs: number): void {
    if (nowMs - this.#beforeMs >= periodMs) {
      const before = this.#before
      this.hasClients = 1000 * (activity.commands - before.commands) > commandsMin * (nowMs - this.#beforeMs)
      const beats = activity.beats - before.beats
      if (beats > 0) this.#adapt((activity.beatsMs - before.beatsMs) / beats, activity.moved > before.moved)
      this.#before = activity
      this.#beforeMs = nowMs
    }
    this.share = this.hasClients && !lacksCopies ? this.#allowed : 1
  }

  #adapt(ms: number, isMoving: boolean): void {
    const usualMs = this.#usualMs ?? ms
    const allowedMs = lateFactor * usualMs + lateMs
    // The usual time may be from a bad moment. A new node, for example, measures it while it loads its code.
    if (usualMs > wrongFactor * ms + lateMs) this.#usualMs = (usualMs + ms) / 2
    // At the lowest pace, moves are hardly the cause of a delay. Perhaps the load has risen.
    else if (!isMoving || this.share === shareMin) {
      // A few slow seconds must not count much: those in which a move is planned are slow.
      this.#usualMs = usualMs + (Math.min(ms, allowedMs) - usualMs) * (isMoving ? movingWeight : idleWeight)
    }
    const mayRise = isMoving && ms <= allowedMs
    this.#allowed = Math.min(1, Math.max(shareMin, this.#allowed * (mayRise ? faster : slower)))
  }
}
