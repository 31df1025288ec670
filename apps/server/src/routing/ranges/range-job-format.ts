import { ByteReader, ByteWriter, type Level } from '@caskade/cluster'
import { commandKind } from '../../keyspace/forwarded-command-format.js'

/* docs/cluster/range-jobs.md#range-job-format. Its version is the protocol of the cluster. Keys in JSON are latin1 strings. */

/** What a range job does with the keys that it finds. */
export type RangeAction =
  | { readonly name: 'count'; readonly slot?: number | undefined }
  | { readonly name: 'clear' }
  | { readonly name: 'collect' }
  | { readonly name: 'index'; readonly number: number }
  | { readonly name: 'unindex' }

export interface SubtaskBounds {
  readonly partitions: readonly number[]
  /** The subtask begins after this key. Empty: at the first key. */
  readonly after: string
  /** It ends with this key at the latest. */
  readonly until?: string | undefined
}

/** The quorum for the deletions of a clear in a multi-master bucket. Absent: as the bucket says. */
export interface ClearQuorum {
  readonly level?: Level | undefined
  readonly w?: number | undefined
}

export interface SubtaskBucket extends ClearQuorum {
  readonly prefix: string
  /** Of a topology that has the bucket. */
  readonly epoch: number
}

/** Asks a leader for about a second of work. The answer is a handle of `LeasedWork`. */
export interface SubtaskRequest extends SubtaskBounds {
  readonly about: 'range-subtask'
  readonly action: RangeAction
  /** Ascending, without overlap. */
  readonly ranges: readonly { readonly gte: string; readonly lt?: string | undefined }[]
  /** False before protocol 8: the asking node runs the subtask itself, with commands that all leaders know. */
  readonly isAtLeader: boolean
  /** The subtask counts or clears this multi-master bucket. Another node gets such an order only from protocol 9 on. */
  readonly bucket?: SubtaskBucket | undefined
}

/** The answer is `Polled<SubtaskResult>`, or `null` for an unknown handle. */
export interface SubtaskPoll {
  readonly about: 'range-poll'
  readonly handle: string
}

export interface SubtaskResult {
  /** Number of keys that were counted or written. */
  readonly count: number
  /** The partitions that are complete up to `last`. */
  readonly completed: readonly number[]
  /** Absent: the end of the ranges. */
  readonly last?: string | undefined
  /** Why other partitions are not complete. */
  readonly error?: { readonly code: string; readonly message: string } | undefined
}

/** A command that runs only at the node that has this subtask, and only while its lease is valid. */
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
