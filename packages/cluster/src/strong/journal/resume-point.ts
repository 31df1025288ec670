import { compareBytes, type LostKeys } from '@caskade/engine'
import type { ByteReader } from '../../wire/byte-reader.js'
import type { ByteWriter } from '../../wire/byte-writer.js'
import type { EntryId } from './entry.js'

/** The keys after `after`, up to `upTo`, whose records an owner has: see `isWithin`. */
export interface RetainedKeys {
  readonly after: Uint8Array
  readonly upTo: Uint8Array
}

/**
 * How much of an unfinished snapshot its receiver has. Any leader that has the entries from `added` to `newest` can go on
 * from there: it sends the records of all other keys, and all entries after `added`.
 */
export interface ResumePoint extends RetainedKeys {
  /** It has the writes of all entries up to this one. */
  readonly added: number
  /** It has nothing of later entries than this one, which is committed. */
  readonly newest: EntryId
}

/**
 * Whether a pass that goes on after the key `after` meets `key` no later than `upTo`. It may have to begin again at the
 * first key for that. Equal bounds contain nothing.
 */
export function isWithin(key: Uint8Array, after: Uint8Array, upTo: Uint8Array): boolean {
  const [isAfter, isUpTo] = [compareBytes(key, after) > 0, compareBytes(key, upTo) <= 0]
  return compareBytes(after, upTo) <= 0 ? isAfter && isUpTo : isAfter || isUpTo
}

/** All other keys, but for a few just before the lost ones: most keys have no greatest key before them. */
export function keysOutside({ gte, lte }: LostKeys): RetainedKeys {
  const last = gte.at(-1) ?? 0
  const end = last === 0 ? [] : [last - 1, 0xff, 0xff, 0xff, 0xff]
  return { after: lte, upTo: Uint8Array.from([...gte.subarray(0, -1), ...end]) }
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

/** The keys are copies. */
export function readResumePoint(reader: ByteReader): ResumePoint {
  const readKey = () => new Uint8Array(reader.bytes(reader.varint()))
  const added = reader.varint()
  const newest = { number: reader.varint(), term: reader.varint() }
  return { added, newest, after: readKey(), upTo: readKey() }
}
