import { compareBytes } from '@caskade/engine'
import type { ByteReader } from '../../wire/byte-reader.js'
import type { ByteWriter } from '../../wire/byte-writer.js'
import type { EntryId } from './entry.js'

/**
 * A key range whose records a replica already has, from `after` (exclusive) to `upTo` (inclusive). The range may wrap
 * around: see `isWithin`.
 */
export interface RetainedKeys {
  readonly after: Uint8Array
  readonly upTo: Uint8Array
}

/**
 * How much of an unfinished snapshot the receiver has: the records of one key range, and the writes of all entries up
 * to index `added`. Any leader that has the entries from `added` to `newest` can resume the snapshot, by sending the
 * records outside that range and all entries after `added`.
 */
export interface ResumePoint extends RetainedKeys {
  /** Index up to which the receiver has the writes of all entries. */
  readonly added: number
  /** The newest entry that the receiver's records may reflect. It is committed. */
  readonly newest: EntryId
}

/**
 * Whether `key` lies between `after` (exclusive) and `upTo` (inclusive). If `upTo` is less than `after`, the range
 * wraps around the end of the key space. Equal bounds contain no keys.
 */
export function isWithin(key: Uint8Array, after: Uint8Array, upTo: Uint8Array): boolean {
  const [isAfter, isUpTo] = [compareBytes(key, after) > 0, compareBytes(key, upTo) <= 0]
  return compareBytes(after, upTo) <= 0 ? isAfter && isUpTo : isAfter || isUpTo
}

export function sameResumePoint(a: ResumePoint | undefined, b: ResumePoint | undefined): boolean {
  if (a === undefined || b === undefined) return a === b
  const haveSameEntries = a.added === b.added && a.newest.number === b.newest.number && a.newest.term === b.newest.term
  return haveSameEntries && compareBytes(a.after, b.after) === 0 && compareBytes(a.upTo, b.upTo) === 0
}

export function writeResumePoint(writer: ByteWriter, { after, upTo, added, newest }: ResumePoint): void {
  writer.varint(added)
  writer.varint(newest.number)
  writer.varint(newest.term)
  for (const key of [after, upTo]) {
    writer.varint(key.length)
    writer.bytes(key)
  }
}

/** Decodes a resume point, copying its keys out of the reader's buffer. */
export function readResumePoint(reader: ByteReader): ResumePoint {
  const readKey = () => new Uint8Array(reader.bytes(reader.varint()))
  const added = reader.varint()
  const newest = { number: reader.varint(), term: reader.varint() }
  return { added, newest, after: readKey(), upTo: readKey() }
}
