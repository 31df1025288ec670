import type { MemberNumber } from '../port/identity.js'
import type { Now } from '../port/now.js'
import type { Topology } from '../port/topology.js'

/**
 * The consensus register that holds the current topology. It changes only by compare-and-set on the epoch, and is
 * linearizable: at most one value is chosen per epoch, and a read that begins after a value was chosen returns that
 * value or a later one.
 *
 * The implementations, `Proposer` and `EtcdRegister`, are state machines. Each operation gets exactly one callback
 * through `reply`, either synchronously or after a later input.
 */
export interface Register {
  /** Stops waiting for responses from these members, which an operator has declared lost. */
  continueWithout(members: readonly MemberNumber[], now: Now): void
  readonly wakeAtMs: number
  /** Why operations on this register time out, as text for error messages. */
  readonly failureReason: string
  onTimer(now: Now): void
  /** Records a chosen value that another node has reported. */
  learn(topology: Topology, now: Now): void
  /** Reads the newest chosen value. */
  read(deadlineMs: number, reply: RegisterReply, now: Now): void
  /** Sets `value` if the epoch is still `value.epoch - 1`. */
  compareAndSet(value: Topology, deadlineMs: number, reply: RegisterReply, now: Now): void
}

export interface RegisterReply {
  /** The operation succeeded. `topology` is the value that was read or set. */
  done(topology: Topology, now: Now): void
  /**
   * The compare-and-set failed, because `topology` was chosen for the requested epoch or a later one. Even newer
   * topologies may exist. If `topology` has a later epoch than requested, the outcome is unknown: the requested value
   * may have been chosen and then superseded.
   */
  conflict(topology: Topology, now: Now): void
  /** The operation timed out. If `uncertain`, the value may have been set, or may still be set. */
  failed(uncertain: boolean, now: Now): void
}

/** A pending read or compare-and-set. */
export interface RegisterOperation {
  /** The value to set, or `undefined` for a read. */
  readonly value: Topology | undefined
  readonly deadlineMs: number
  readonly reply: RegisterReply
  /**
   * Whether `value` has been sent to the voters or to etcd, so that it may take effect even if the operation times out.
   */
  proposed: boolean
}
