import type { MemberNumber } from '../port/identity.js'
import type { Now } from '../port/now.js'
import type { Topology } from '../port/topology.js'

/**
 * Holds the current topology. It is changed only by compare-and-set on the epoch, and is linearizable: at most one
 * value is chosen per epoch, and a read that begins after a value was chosen returns that one or a later one.
 *
 * A state machine: each call is answered once through `reply`, at once or after a later input. The implementations are
 * `Proposer` and `EtcdRegister`.
 */
export interface Register {
  /** These members were given up, and no answer of them is waited for any more. */
  continueWithout(members: readonly MemberNumber[], now: Now): void
  readonly wakeAtMs: number
  /** Why calls fail, for error messages. */
  readonly failureReason: string
  onTimer(now: Now): void
  /** Another node has told of this chosen value. */
  learn(topology: Topology, now: Now): void
  /** The newest value. */
  read(deadlineMs: number, reply: RegisterReply, now: Now): void
  /** Sets `value` if the epoch is still `value.epoch - 1`. */
  compareAndSet(value: Topology, deadlineMs: number, reply: RegisterReply, now: Now): void
}

export interface RegisterReply {
  /** The value that was read or set. */
  done(topology: Topology, now: Now): void
  /**
   * Another value was chosen for this epoch or for a later one: `topology`, which need not be the newest one. If its
   * epoch is later than the requested one, the requested value may have been chosen in between.
   */
  conflict(topology: Topology, now: Now): void
  /** There was no answer before the deadline. If `uncertain`, the value may have been set or may still be set. */
  failed(uncertain: boolean, now: Now): void
}

/** A call that has no answer yet. */
export interface RegisterOperation {
  /** `undefined` for a read. */
  readonly value: Topology | undefined
  readonly deadlineMs: number
  readonly reply: RegisterReply
  /** The value was sent. From then on it may be chosen. */
  proposed: boolean
}
