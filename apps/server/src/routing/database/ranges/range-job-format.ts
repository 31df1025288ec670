import { ByteReader, ByteWriter, type Level } from '@caskade/cluster/internal'
import { commandKind } from '../../../keyspace/forwarded-command-format.js'

/*
 * The peer messages of range jobs, the scatter-gather operations over key ranges:
 * docs/internals/cluster/range-jobs.md#range-job-format. They are versioned by the cluster protocol. Keys in JSON are
 * latin1 strings.
 */

/** The action that a scatter-gather job applies to each key in its ranges. */
export type RangeAction =
  | { readonly name: 'count'; readonly slot?: number | undefined }
  | { readonly name: 'clear' }
  | { readonly name: 'collect' }
  | { readonly name: 'index'; readonly number: number }
  | { readonly name: 'unindex' }
  | { readonly name: 'postpone'; readonly leadMs: number }
  | MoveAction

/** Work of the key move's `step`: copying its closed window, or deleting records that belong to the other store. */
export interface MoveAction {
  readonly name: 'move'
  readonly work: 'copy' | 'sweepSource' | 'sweepTarget'
  readonly step: number
}

export interface SubtaskBounds {
  readonly partitions: readonly number[]
  /** The subtask begins after this key, or at the first key if this is empty. */
  readonly after: string
  /** Inclusive upper bound of the subtask's keys. */
  readonly until?: string | undefined
}

/** The write quorum for a bulk deletion in a multi-master bucket. Omitted fields default to the bucket's settings. */
export interface ClearQuorum {
  readonly level?: Level | undefined
  readonly w?: number | undefined
}

export interface SubtaskBucket extends ClearQuorum {
  readonly prefix: string
  /** The name of the bucket's store. During a move, a prefix has two. Release 0.6.0 omits it. */
  readonly name?: string
  /**
   * The epoch of a topology that contains the bucket. A node with an older topology fails the request, because it may
   * not know the bucket yet.
   */
  readonly epoch: number
  /** Whether the job follows the key index. Its cursors are then the clients' keys. */
  readonly inKeyOrder?: boolean | undefined
}

/**
 * Asks a leader for about a second of work on a scatter-gather job. The response is a handle, with which the
 * coordinator polls the work and renews its lease (see `LeasedWork`).
 */
export interface SubtaskRequest extends SubtaskBounds {
  readonly about: 'range-subtask'
  readonly action: RangeAction
  /** The job's key ranges, ascending and non-overlapping. */
  readonly ranges: readonly { readonly gte: string; readonly lt?: string | undefined }[]
  /** Release 0.6.0 reads this field. */
  readonly isAtLeader: true
  /** The multi-master bucket that the subtask counts or clears. */
  readonly bucket?: SubtaskBucket | undefined
}

/**
 * Polls a leader for the result of its piece of a job, and renews that work's lease. The response is a
 * `PollResponse<SubtaskResult>`, or `null` if the leader does not know `handle`.
 */
export interface SubtaskPoll {
  readonly about: 'range-poll'
  readonly handle: string
}

export interface SubtaskResult {
  /** Number of keys that were counted or written. */
  readonly count: number
  /** The partitions in which all requested keys up to the key `last` have been processed. */
  readonly completed: readonly number[]
  /** The last key processed. Absent if the subtask reached the end of the ranges. */
  readonly last?: string | undefined
  /** The reason why some of the subtask's partitions are not in `completed`. */
  readonly error?: { readonly code: string; readonly message: string } | undefined
}

/**
 * Wraps a command so that it runs only under the lease `id`. The leader rejects the command unless it is itself running
 * the piece of a scatter-gather job (subtask) with that id, and the lease is still valid.
 */
export function encodeLeased(id: string, command: Uint8Array): Uint8Array {
  const writer = new ByteWriter(3 + id.length + command.length)
  writer.u8(commandKind.leased)
  writer.shortBytes(Buffer.from(id))
  writer.bytes(command)
  return writer.buffer.subarray(0, writer.length)
}

export function decodeLeased(bytes: Uint8Array): { id: string; command: Uint8Array } {
  const reader = new ByteReader()
  reader.reset(bytes, 1)
  return { id: Buffer.from(reader.shortBytes()).toString(), command: reader.bytes(reader.remaining) }
}

/**
 * Wraps an `operations` or `deletions` command so that it runs only while `step` is the latest of the key move. An empty
 * command resets the streams of only strong keys.
 */
export function encodeMoveWrite(step: number, command: Uint8Array): Uint8Array {
  const writer = new ByteWriter(9 + command.length)
  writer.u8(commandKind.moveWrite)
  writer.u53(step)
  writer.bytes(command)
  return writer.buffer.subarray(0, writer.length)
}

export function decodeMoveWrite(bytes: Uint8Array): { step: number; command: Uint8Array } {
  const reader = new ByteReader()
  reader.reset(bytes, 1)
  return { step: reader.u53(), command: reader.bytes(reader.remaining) }
}
