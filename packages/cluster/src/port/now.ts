/**
 * The clock readings taken for one event, such as a message or a tick. Time is always passed as an argument, because
 * the state machines never read a clock.
 */
export interface Now {
  /** Monotonic time, for timers and deadlines. */
  monotonicMs: number
  /**
   * Wall-clock time in milliseconds since 1970, which may jump. Used only for the hybrid logical clock, for expiry, and
   * for the age of forwarded writes.
   */
  wallMs: number
  /**
   * The machine's uncorrected wall clock, present if `wallMs` may be corrected. Only the uncorrected clock reveals that
   * the machine was suspended.
   */
  machineMs?: number | undefined
  /**
   * Set while a starting node does not know the cluster's time, so that `wallMs` is only a lower bound. It is the node's
   * best guess, which a multi-master request may use for its own result and record, and for nothing else.
   */
  guessMs?: number | undefined
}

/** Returns the time by which a multi-master request timestamps its write, and decides which values have expired. */
export const requestTimeOf = ({ wallMs, guessMs }: Now): number => guessMs ?? wallMs

/**
 * Rounds `wallMs` down. Timestamps are stored as integer milliseconds, so fractions would order them differently in
 * memory and on disk.
 */
export const inWholeMs = (now: Now): Now =>
  Number.isInteger(now.wallMs) ? now : { ...now, wallMs: Math.floor(now.wallMs) }
