import type { LostKeys } from '@caskade/engine'
import type { ByteReader } from '../../wire/byte-reader.js'
import type { ByteWriter } from '../../wire/byte-writer.js'
import { keyText } from './pending-writes.js'

/** A half-open range of keys. Keys are Latin-1 strings here, which compare as their bytes do. */
export interface KeyRange {
  readonly gte: string
  readonly lt: string
}

/** A sorted list of disjoint key ranges. */
export type KeyRanges = readonly KeyRange[]

/** Sentinel that is greater than every key. */
export const endOfKeys = '\u0100'
export const noRanges: KeyRanges = []
export const allKeys: KeyRanges = [{ gte: '', lt: endOfKeys }]

/** Maximum number of ranges that the journal stores with each partition. */
const rangesMax = 64

export const keyOf = (bytes: Uint8Array, start = 0, end = bytes.length): string => keyText(bytes, start, end)

export const bytesOf = (key: string): Uint8Array => Buffer.from(key, 'latin1')

export const keyAfter = (key: string): string => `${key}\0`

export const lowerKey = (a: string, b: string): string => (a < b ? a : b)

/**
 * Converts the store's report of the keys lost to corruption into key ranges. If `lost` is `undefined`, any key may be
 * affected, so the result covers all keys.
 */
export function rangesOf(lost: LostKeys | undefined): KeyRanges {
  if (lost === undefined) return allKeys
  return (lost.ranges ?? [lost]).map(({ gte, lte }) => ({ gte: keyOf(gte), lt: keyAfter(keyOf(lte)) }))
}

export function unionOf(a: KeyRanges, b: KeyRanges): KeyRanges {
  if (a.length === 0) return b
  const joined: KeyRange[] = []
  for (const range of [...a, ...b].sort((x, y) => (x.gte < y.gte ? -1 : 1))) {
    const last = joined.at(-1)
    if (last === undefined || last.lt < range.gte) joined.push(range)
    else if (last.lt < range.lt) joined[joined.length - 1] = { gte: last.gte, lt: range.lt }
  }
  return joined
}

/**
 * Shortens the list to at most `rangesMax` ranges by joining neighbours. The result still covers every key of the
 * input.
 */
export function coarsened(ranges: KeyRanges): KeyRanges {
  if (ranges.length <= rangesMax) return ranges
  const group = Math.ceil(ranges.length / rangesMax)
  return Array.from({ length: Math.ceil(ranges.length / group) }, (_, i) => ({
    gte: ranges[i * group]!.gte,
    lt: (ranges[(i + 1) * group - 1] ?? ranges.at(-1)!).lt,
  }))
}

/** Returns the parts of the ranges at or after `key`. */
export function rangesFrom(ranges: KeyRanges, key: string): KeyRanges {
  const first = ranges.findIndex(({ lt }) => lt > key)
  if (first < 0) return noRanges
  const rest = ranges.slice(first)
  if (rest[0]!.gte < key) rest[0] = { gte: key, lt: rest[0]!.lt }
  return rest
}

export function writeRange(writer: ByteWriter, { gte, lt }: KeyRange): void {
  for (const key of [gte, lt === endOfKeys ? '' : lt]) {
    writer.varint(key.length)
    writer.bytes(bytesOf(key))
  }
}

export function readRange(reader: ByteReader): KeyRange {
  const gte = keyOf(reader.bytes(reader.varint()))
  return { gte, lt: keyOf(reader.bytes(reader.varint())) || endOfKeys }
}
