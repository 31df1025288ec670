import type { MemberNumber } from '../port/identity.js'

/**
 * Paxos proposal number of one attempt to change or read the topology by consensus. Higher ballots win. Ballots are
 * unique: `counter` restarts at 0 with the proposer's process, but `boot` counts process starts and is durable before
 * the process sends anything.
 */
export interface Ballot {
  readonly counter: number
  readonly member: MemberNumber
  readonly boot: number
}

/** A ballot that is lower than every ballot that a proposer uses. */
export const noBallot: Ballot = { counter: 0, member: 0, boot: 0 }

/** Orders ballots by counter, member and boot number. The result is negative if `a` is lower. */
export const compareBallots = (a: Ballot, b: Ballot): number =>
  a.counter - b.counter || a.member - b.member || a.boot - b.boot
