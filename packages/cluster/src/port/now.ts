/** The time of an input. It is always an argument: the state machines never read a clock. */
export interface Now {
  /** Never goes back. For timers and deadlines. */
  monotonicMs: number
  /**
   * Milliseconds since 1970. May jump. Used only for the hybrid logical clock, for expiry, and for the age of forwarded
   * writes.
   */
  wallMs: number
  /** The machine's own wall clock, if `wallMs` may be corrected. Only this one shows that the machine was suspended. */
  machineMs?: number | undefined
}

/** Stamps are stored as whole milliseconds. With fractions, their order in memory would differ from the stored one. */
export const inWholeMs = (now: Now): Now =>
  Number.isInteger(now.wallMs) ? now : { ...now, wallMs: Math.floor(now.wallMs) }
