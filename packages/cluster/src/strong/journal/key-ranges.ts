import type { LostKeys } from '@caskade/engine'
import type { ByteReader } from '../../wire/byte-reader.js'
import type { ByteWriter } from '../../wire/byte-writer.js'
import { keyText } from './pending-writes.js'

/** A half-open range of keys. Keys are Latin-1 strings here, which compare as their bytes do. */
export interface KeyRange {
  readonly gte: string
  readonly lt: string
}

/** Sorted and disjoint. */
export type KeyRanges = readonly KeyRange[]

/** Greater than every key. */
export const endOfKeys = '\u0100'
export const noRanges: KeyRanges = []
export const allKeys: KeyRanges = [{ gte: '', lt: endOfKeys }]

/** Maximum number of ranges in a list, which is stored with each partition. More are joined with their neighbours. */
const rangesMax = 64

export const keyOf = (bytes: Uint8Array, start = 0, end = bytes.length): string => keyText(bytes, start, end)

export const bytesOf = (key: string): Uint8Array => Buffer.from(key, 'latin1')

export const keyAfter = (key: string): string => `${key}\0`

export const lowerKey = (a: string, b: string): string => (a < b ? a : b)

/** Without `lost`, any key may be affected. */
export function rangesOf(lost: LostKeys | undefined): KeyRanges {
  if (lost === undefined) return allKeys
  return (lost.ranges ?? [lost]).map(({ gte, lte }) => ({ gte: keyOf(gte), lt: keyAfter(keyOf(lte)) }))
}

/** Contains all keys of both lists. */
export function unionOf(a: KeyRanges, b: KeyRanges): KeyRanges {
  const joined: KeyRange[] = []
  for (const range of [...a, ...b].sort((x, y) => (x.gte < y.gte ? -1 : 1))) {
    const last = joined.at(-1)
    if (last === undefined || last.lt < range.gte) joined.push(range)
    else if (last.lt < range.lt) joined[joined.length - 1] = { gte: last.gte, lt: range.lt }
  }
  const group = Math.ceil(joined.length / rangesMax)
  return joined.flatMap(({ gte }, i) =>
    i % group === 0 ? { gte, lt: joined[Math.min(i + group, joined.length) - 1]!.lt } : [],
  )
}

/** The part of the ranges from `key` on. */
export const rangesFrom = (ranges: KeyRanges, key: string): KeyRanges =>
  ranges.filter(({ lt }) => lt > key).map(({ gte, lt }) => ({ gte: gte < key ? key : gte, lt }))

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
