/** The time of an input. It is always an argument: the state machines never read a clock. */
export interface Now {
  /** Never goes back. For timers and deadlines. */
  monotonicMs: number
  /**
   * Milliseconds since 1970. May jump. Used only for the hybrid logical clock, for expiry, and for the age of forwarded
   * writes and hints.
   */
  wallMs: number
}
