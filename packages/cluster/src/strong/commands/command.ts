import type { MemberNumber } from '../../port/identity.js'
import type { CommandView, PartitionStore } from '../journal/command-view.js'
import type { ForwardedCommand } from './command-format.js'
import type { EncodePut } from './direct-put.js'

export const noBytes = new Uint8Array()
/** Estimated memory of a command or a pending reply, excluding its bytes. */
export const overheadBytes = 200
/** Maximum number of command objects that are pooled for reuse. */
export const poolSizeMax = 4096
/** Target size of a message with commands or responses. Further commands wait for the next event loop turn. */
export const bodyBytes = 1 << 20

/** Runs a command synchronously at its leader, and returns the reply. Must not throw after it has written anything. */
export type RunCommand = (store: PartitionStore, command: Uint8Array, partition: number) => Uint8Array

/**
 * Fast path for running a forwarded command without creating views or copies. `command` points into the message, and
 * the reply is valid until the next command runs. Returns `undefined`, without any effect, if `RunCommand` must run the
 * command instead.
 */
export type RunInPlace = (
  store: PartitionStore,
  command: EncodedCommand,
  partition: number,
) => EncodedCommand | undefined

/** Prefetches the records of forwarded commands that are about to run. Affects only speed. */
export type PrefetchCommands = (
  commands: readonly Pick<ForwardedCommand, 'command' | 'isStep' | keyof EncodedCommand>[],
) => void

/**
 * The outcome of a submitted command.
 *
 * - `ok`: the command has run, and `reply` is the leader's reply.
 * - `unavailable`: the command has not run, because the partition had no leader until the deadline, a queue was full
 *   here or at the leader, or a transaction has locked a key for too long.
 * - `uncertain`: the command may have run, or may still run.
 * - `too long`: the command has had no effect, because it is too large even for a worker thread (`LargeCommand`). Where
 *   such offloading is unsupported, the limit is 12 MiB: for its writes, and for a message with the command, its reply
 *   or the records that it reads in other partitions.
 * - `refused`: the command has written nothing, because the leader's disk is full.
 * - `exhausted`: the command has written nothing, because the leader is out of file descriptors or threads.
 */
export type CommandOutcome = 'ok' | 'unavailable' | 'uncertain' | 'too long' | 'refused' | 'exhausted'

/**
 * The result of `StrongPartitions.endHere`, for a command that the caller has executed directly because this node is
 * the leader.
 *
 * - `ran`: the `Asker` is called in a later event loop turn, as after `submit`. An empty reply then means that the
 *   reply which the caller already has is valid.
 * - `submit`: the execution has had no effect, and the command must be submitted.
 * - `too long`, `refused`, `exhausted`: the command has failed as described in `CommandOutcome`. The `Asker` is not
 *   called.
 */
export type HereOutcome = 'ran' | 'submit' | 'too long' | 'refused' | 'exhausted'

/** Consecutive commands of one client, which it has executed as one. See `StrongPartitions.endGroupHere`. */
export interface CommandGroup {
  readonly count: number
  /** Returns the encoded commands. Called only if the group has had no effect, and never will. */
  split(): readonly Uint8Array[]
}

/** The requester of commands, which receives their outcomes and replies. */
export interface Asker {
  /**
   * Client id. One client's commands for one partition run in submission order. If the id is absent or 0, later
   * commands may overtake a command that waits for a transaction.
   */
  readonly client?: number
  /**
   * Receives a command's outcome. Called once for each command, possibly before `submit` returns, and must not submit
   * commands. `replySlot` is the value that was submitted with the command. `version` is the partition version that the
   * client's later reads at `session` consistency must see: see `StrongPartitions.readHere`.
   */
  answered(replySlot: number, outcome: CommandOutcome, reply: Uint8Array, version: number): void
  /**
   * Called instead of `answered` when a command submitted with `StrongPartitions.pass` succeeds. It avoids allocating a
   * view of the reply. The reply's bytes stay valid, but the `reply` object is reused.
   */
  answeredIn?(replySlot: number, reply: EncodedCommand, version: number): void
}

export interface CommandSink {
  /**
   * Sends a batch of commands to another node; `sendResponses` does the same for responses. `body` is valid only during
   * the call. Returns false if the send queue is full and nothing was sent.
   */
  sendCommands(to: MemberNumber, body: Uint8Array): boolean
  sendResponses(to: MemberNumber, body: Uint8Array): boolean
}

/**
 * A command submitted by a client of this node. `place` is a number of the requester's choice, which it gets back as
 * `replySlot` in `Asker.answered`.
 */
export class Command implements EncodedCommand {
  /** Sequence number, assigned by the router in submission order. */
  id = 0
  /** The id of the router's newest command when this one was first sent. It is infinite until then. */
  sentAfterId = Number.POSITIVE_INFINITY
  asker: Asker
  place: number
  partition: number
  bytes: Uint8Array
  start = 0
  end: number
  /** Whether the command may write. If so, it must not be retried when its outcome is unknown. */
  writes: boolean
  deadlineMs: number
  /**
   * Whether the command is a step: one leader's part of a cross-partition transaction. Steps do not queue behind other
   * commands, because those may be waiting for the transaction to end.
   */
  readonly isStep: boolean
  /** Whether the router owns this object, and reuses it for another command after the reply. */
  isPooled = false
  /** Whether the command is waiting to be offloaded to a worker thread, because it is too large for its leader. */
  isLarge = false
  /**
   * The callback that the command has registered with `afterCommit`. Set only if the caller has executed the command
   * directly (`beginHere`).
   */
  effect: (() => void) | undefined
  /** Set while the command is a `DirectPut` that awaits its commit. `bytes` then has the writes of its entry instead. */
  encodePut: EncodePut | undefined
  /** Set while the command stands for a group that awaits its commit. */
  group: CommandGroup | undefined

  constructor(
    asker: Asker,
    replySlot: number,
    partition: number,
    bytes: Uint8Array,
    writes: boolean,
    deadlineMs: number,
    isStep = false,
  ) {
    this.asker = asker
    this.place = replySlot
    this.partition = partition
    this.bytes = bytes
    this.end = bytes.length
    this.writes = writes
    this.deadlineMs = deadlineMs
    this.isStep = isStep
  }

  get client(): number {
    return this.asker.client ?? 0
  }

  /** Estimated memory of the command, in bytes. */
  get memory(): number {
    return overheadBytes + this.end - this.start
  }
}

/** An encoded command or its reply: `bytes[start, end)`. */
export interface EncodedCommand {
  readonly bytes: Uint8Array
  readonly start: number
  readonly end: number
}

export const routeNumber = ({ partition, isStep }: { readonly partition: number; readonly isStep: boolean }): number =>
  2 * partition + (isStep ? 1 : 0)

/** A command that is too large to run on a leader's event loop, and runs in a worker thread instead. */
export interface LargeCommand {
  readonly command: Uint8Array
  readonly home: number
  /** Whether the command may use keys of any partition. See `PartitionStore.isSpanning`. */
  readonly isSpanning: boolean
  readonly writes: boolean
  readonly token?: Uint8Array | undefined
  /** Keys that the command is known to use, in addition to its declared keys. */
  readonly keys: readonly Uint8Array[]
  answered(outcome: CommandOutcome, reply: Uint8Array, version: number): void
}

/** Runs one step of a transaction at the leader of its partition, and returns the reply. */
export type RunStep = (view: CommandView, step: Uint8Array, partition: number) => Uint8Array
