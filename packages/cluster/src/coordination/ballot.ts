import type { MemberNumber } from '../port/identity.js'

/**
 * The number of one attempt to change or read the register. Higher ballots win. No two attempts ever have the same
 * ballot: `counter` begins again at 0 when the proposer's process restarts, but `boot` counts the starts, and is
 * durable before the process sends anything.
 */
export interface Ballot {
  readonly counter: number
  readonly member: MemberNumber
  readonly boot: number
}

/** Lower than the ballot of every attempt. */
export const noBallot: Ballot = { counter: 0, member: 0, boot: 0 }

/** Negative if `a` is lower. */
export const compareBallots = (a: Ballot, b: Ballot): number =>
  a.counter - b.counter || a.member - b.member || a.boot - b.boot
