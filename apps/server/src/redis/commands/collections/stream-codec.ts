import {
  type Consumer,
  decodeStreamId,
  type Stream,
  type StreamEntry,
  type StreamId,
  sequenceMax,
  streamIdMax,
  streamIdText,
} from '@caskade/engine'
import { entryParts, readEntry } from '@caskade/engine/internal'
import type { CommandArguments } from '../../../keyspace/command-arguments.js'
import type { ReplyWriter } from '../../reply-writer.js'
import type { Ranks } from './arguments.js'
import type { CollectionCall } from './collection-call.js'

/* Parsing and reply encoding of stream ids and entries. */

const invalidId = () => new RangeError('Invalid stream ID specified as stream command argument')

/**
 * Parses a stream id, or returns `undefined` if it is invalid. `sequence` is the default for an omitted sequence
 * number.
 */
export function readId(text: string, sequence = 0n): StreamId | undefined {
  const [, ms, given] = (text.length < 128 && /^\s*\+?(\d+)(?:-\s*\+?(\d+))?$/.exec(text)) || []
  if (ms === undefined) return undefined
  const [high, low] = [BigInt(ms), BigInt(given ?? sequence)]
  return high > sequenceMax || low > sequenceMax ? undefined : (high << 64n) | low
}

export function idOf(text: string, sequence = 0n): StreamId {
  const id = readId(text, sequence)
  if (id === undefined) throw invalidId()
  return id
}

export const idAt = (args: CommandArguments, index: number): StreamId => idOf(args.text(index))

/** Parses a stream id, also accepting `-` for the lowest id and `+` for the highest. */
export const anyIdOf = (text: string, sequence = 0n): StreamId =>
  text === '-' ? 0n : text === '+' ? streamIdMax : idOf(text, sequence)

/** Parses a range bound, and returns the first or last id within the range. A leading `(` makes the bound exclusive. */
export function boundAt(args: CommandArguments, index: number, side: 'start' | 'end'): StreamId {
  const text = args.text(index)
  const sequence = side === 'start' ? 0n : sequenceMax
  if (text.length < 2 || text[0] !== '(') return anyIdOf(text, sequence)
  const id = idOf(text.slice(1), sequence) + (side === 'start' ? 1n : -1n)
  if (id < 0n || id > streamIdMax) throw new RangeError(`invalid ${side} ID for the interval`)
  return id
}

export const writeId = (out: ReplyWriter, id: StreamId): void => out.bulkText(streamIdText(id))

export function writeEntry(out: ReplyWriter, { id, fields }: StreamEntry): void {
  out.array(2)
  writeId(out, id)
  out.array(fields.length)
  for (const field of fields) out.bulkBytes(field)
}

/**
 * Writes the binary stream id at offset `at` to the reply. Avoids a bigint when both halves are safe integers, as they
 * usually are.
 */
export function writeIdAt(out: ReplyWriter, bytes: Uint8Array, view: DataView, at: number): void {
  const ms = view.getUint32(at) * 2 ** 32 + view.getUint32(at + 4)
  const sequence = view.getUint32(at + 8) * 2 ** 32 + view.getUint32(at + 12)
  if (ms + sequence > Number.MAX_SAFE_INTEGER) writeId(out, decodeStreamId(bytes, at))
  else out.bulkNumbers(ms, sequence)
}

/** Writes the stream entries in a rank range to the reply, newest first if `isReverse` is set. */
export function writeEntries(
  out: ReplyWriter,
  { collection }: Stream,
  { rank, count }: Ranks,
  isReverse = false,
): void {
  const { cursor } = collection.trees[0]!
  out.array(count)
  if (count > 0) cursor.seekRank(isReverse ? rank + count : rank)
  for (let i = 0; i < count; i++) {
    cursor.advance(isReverse)
    const { bytes, view, keyStart, keyEnd, end } = cursor
    let pairs = 0
    for (let at = keyEnd; at < end; pairs++) at = readEntry(bytes, at)
    out.array(2)
    writeIdAt(out, bytes, view, keyStart)
    out.array(2 * pairs)
    for (let at = keyEnd; at < end;) {
      at = readEntry(bytes, at)
      out.bulkIn(cursor, entryParts.keyStart, entryParts.keyEnd)
      out.bulkIn(cursor, entryParts.keyEnd, at)
    }
  }
}

export function saveStream(call: CollectionCall, stream: Stream, event?: string, secondEvent?: string): void {
  stream.store()
  call.save(stream.collection, event, secondEvent)
}

/** Interval at which the last-seen time of a blocked consumer is updated. */
export const blockedSeenIntervalMs = 5000

/**
 * Returns whether to update the last-seen time of a stream consumer whose read found no entries. The update is a write,
 * and wakes clients blocked on the stream. It is therefore made at most once per 5 s for a blocking read, or else per
 * 100 ms. These intervals start at the same clock times for all consumers, so that they do not keep waking each other.
 */
export function isSeenTimeStale(consumer: Consumer | undefined, nowMs: number, isBlocking = false): boolean {
  return consumer === undefined || consumer.seenMs < nowMs - (nowMs % (isBlocking ? blockedSeenIntervalMs : 100))
}
