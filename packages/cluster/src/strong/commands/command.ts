import type { MemberNumber } from '../../port/identity.js'
import type { CommandView, PartitionStore } from '../journal/command-view.js'
import type { ForwardedCommand } from './command-format.js'

export const noBytes = new Uint8Array()
/** Memory that a command or a waiting reply takes besides its bytes, about. */
export const overheadBytes = 200
/** So many objects are kept for the next commands. */
export const poolSizeMax = 4096
/** A message has about so many bytes. More commands wait for the next turn. */
export const bodyBytes = 1 << 20

/** Runs a command at its leader, in one go. It must not throw after it has written something. */
export type RunCommand = (store: PartitionStore, command: Uint8Array, partition: number) => Uint8Array

/**
 * The same for a command of another node, without views or copies: it is a part of a message, and the reply is valid until
 * the next command runs. `undefined`: nothing has happened, and `RunCommand` must run it.
 */
export type RunInPlace = (
  store: PartitionStore,
  command: EncodedCommand,
  partition: number,
) => EncodedCommand | undefined

/** These commands of another node will run next. It has no effect but on speed. */
export type PrefetchCommands = (
  commands: readonly Pick<ForwardedCommand, 'command' | 'isStep' | keyof EncodedCommand>[],
) => void

/**
 * - `ok`: `reply` is the answer of the leader.
 * - `unavailable`: the command has not run, because the partition had no leader until the deadline, or there was no room
 *   for it, here or at the leader, or because a transaction has locked a key for too long.
 * - `uncertain`: it may have run, or may still run.
 * - `too long`: it has no effect, because it is beyond the limits of a large command. Without those: it would write more than 12 MiB,
 *   or it, its reply or what it reads in other partitions would take a message of more than 12 MiB.
 * - `refused`: it has written nothing, because the disk of the leader is full.
 */
export type CommandOutcome = 'ok' | 'unavailable' | 'uncertain' | 'too long' | 'refused'

/**
 * Of a command that has run where it was parsed.
 * - `ran`: the asker is answered as after `submit`, in a later turn. An empty reply then means that the one of this run holds.
 * - `submit`: the run has had no effect, and the command must be submitted.
 * - The others are as above. The asker gets no answer.
 */
export type HereOutcome = 'ran' | 'submit' | 'too long' | 'refused'

/** Gets the answers to commands. */
export interface Asker {
  /**
   * Commands of the same client for one partition run in the order in which they are submitted. Absent or 0: if one of them
   * waits for a transaction, later ones may overtake it.
   */
  readonly client?: number
  /**
   * Called once for each command, perhaps before `submit` returns. It must not submit commands. `place`: as given to
   * `submit`. `version`: see `StrongPartitions.readHere`.
   */
  answered(replySlot: number, outcome: CommandOutcome, reply: Uint8Array, version: number): void
  /** In place of `answered`, if a command of `pass` is `ok`. The bytes stay, but `reply` is used again. */
  answeredIn?(replySlot: number, reply: EncodedCommand, version: number): void
}

export interface CommandSink {
  /**
   * Commands for the other node, or answers to its commands. The bytes are valid until it returns. False: there is no room
   * now, and nothing was sent.
   */
  sendCommands(to: MemberNumber, body: Uint8Array): boolean
  sendResponses(to: MemberNumber, body: Uint8Array): boolean
}

/** A command of a client of this node. */
export class Command implements EncodedCommand {
  /** The router numbers them: later commands have higher ones. */
  id = 0
  asker: Asker
  place: number
  partition: number
  bytes: Uint8Array
  start = 0
  end: number
  /** If its outcome is unknown, it must not run again. */
  writes: boolean
  deadlineMs: number
  /** It is a step of a transaction. It does not wait for other commands, which may wait for the end of the transaction. */
  readonly isStep: boolean
  /** The router has made it, and uses it for another command after the answer. */
  isPooled = false
  /** It waits to be run as a large command. */
  isLarge = false
  /** See `afterCommit`. Only if it has run where it was parsed. */
  effect: (() => void) | undefined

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

  /** The memory that it takes, about. */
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

/** A command that is too large for a leader. */
export interface LargeCommand {
  readonly command: Uint8Array
  readonly home: number
  /** See `PartitionStore`. */
  readonly isSpanning: boolean
  readonly writes: boolean
  readonly token?: Uint8Array | undefined
  /** Those that it is known to use, besides the ones that it names. */
  readonly keys: readonly Uint8Array[]
  answered(outcome: CommandOutcome, reply: Uint8Array, version: number): void
}

/** Runs one step of a transaction at the leader of its partition, and returns the reply. */
export type RunStep = (view: CommandView, step: Uint8Array, partition: number) => Uint8Array
