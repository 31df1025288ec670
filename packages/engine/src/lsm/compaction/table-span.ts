import { compareBytes } from '../../bytes/bytes.js'
import type { RangeSpan } from '../../manifest/manifest-state.js'

/** The range of keys that a table's records and range tombstones cover. */
export interface TableSpan {
  lower: Uint8Array
  /** Upper bound, or `undefined` if unbounded. */
  upper: Uint8Array | undefined
  /** Whether `upper` is included. */
  isUpperInclusive: boolean
}

export interface SpannedTable {
  smallestKey: Uint8Array
  largestKey: Uint8Array
  rangeSpan?: RangeSpan
}

export function spanOf({ smallestKey, largestKey, rangeSpan }: SpannedTable): TableSpan {
  const records = { lower: smallestKey, upper: largestKey, isUpperInclusive: true }
  return rangeSpan === undefined ? records : union(records, { ...rangeSpan, isUpperInclusive: false })
}

export function union(a: TableSpan, b: TableSpan): TableSpan {
  const lower = compareBytes(a.lower, b.lower) <= 0 ? a.lower : b.lower
  if (a.upper === undefined || b.upper === undefined) return { lower, upper: undefined, isUpperInclusive: false }
  const order = compareBytes(a.upper, b.upper)
  if (order === 0) return { lower, upper: a.upper, isUpperInclusive: a.isUpperInclusive || b.isUpperInclusive }
  return order > 0
    ? { lower, upper: a.upper, isUpperInclusive: a.isUpperInclusive }
    : { lower, upper: b.upper, isUpperInclusive: b.isUpperInclusive }
}

export function overlap(a: TableSpan, b: TableSpan): boolean {
  return !endsBefore(a, b.lower) && !endsBefore(b, a.lower)
}

/** Whether every key of `inner` lies within `outer`. */
export function contains(outer: TableSpan, inner: TableSpan): boolean {
  if (compareBytes(inner.lower, outer.lower) < 0) return false
  if (outer.upper === undefined || inner.upper === undefined) return outer.upper === undefined
  const order = compareBytes(inner.upper, outer.upper)
  return order < 0 || (order === 0 && (outer.isUpperInclusive || !inner.isUpperInclusive))
}

/** Whether every key of the span is before `key`. */
export function endsBefore({ upper, isUpperInclusive }: TableSpan, key: Uint8Array): boolean {
  if (upper === undefined) return false
  const order = compareBytes(upper, key)
  return order < 0 || (order === 0 && !isUpperInclusive)
}

/**
 * Whether the span overlaps any table of a sorted run. `tables` must be in key order and must not overlap each other.
 */
export function overlapsRun(tables: readonly SpannedTable[], span: TableSpan): boolean {
  const first = tables[firstNotBefore(tables, span.lower)]
  return first !== undefined && overlap(spanOf(first), span)
}

/** Returns the tables of a sorted run that overlap the span. */
export function overlappingInRun<T extends SpannedTable>(tables: readonly T[], span: TableSpan): T[] {
  const start = firstNotBefore(tables, span.lower)
  let end = start
  while (end < tables.length && overlap(spanOf(tables[end]!), span)) end++
  return tables.slice(start, end)
}

/** Returns the index of the first table in a sorted run that does not end before `key`. */
function firstNotBefore(tables: readonly SpannedTable[], key: Uint8Array): number {
  let low = 0
  for (let high = tables.length; low < high;) {
    const middle = (low + high) >>> 1
    if (endsBefore(spanOf(tables[middle]!), key)) low = middle + 1
    else high = middle
  }
  return low
}
