import { compareBytes, prefixSuccessor } from '../bytes/bytes.js'
import { keptCopy } from '../bytes/copy-bytes.js'
import { type Change, type KeyRange, keyBytesMax, type ScanOptions } from '../interface/store.js'
import { derivedKeys, hiddenPrefix, isDerivedKey, spaceOf } from './hidden-key-format.js'

/** The keys from `lower`, inclusive, to `upper`, exclusive. An `undefined` bound means that the side is unbounded. */
export interface KeyInterval {
  lower: Uint8Array | undefined
  upper: Uint8Array | undefined
}

/** The smallest key greater than `key`. */
export function successor(key: Uint8Array): Uint8Array {
  const next = new Uint8Array(key.length + 1)
  next.set(key)
  return next
}

const greater = (a: Uint8Array | undefined, b: Uint8Array | undefined) =>
  a === undefined ? b : b === undefined || compareBytes(a, b) >= 0 ? a : b
const lesser = (a: Uint8Array | undefined, b: Uint8Array | undefined) =>
  a === undefined ? b : b === undefined || compareBytes(a, b) <= 0 ? a : b

/**
 * Shortens a bound that exceeds the maximum key length, without changing which keys sort before it. Returns `undefined`
 * if all keys sort before the bound.
 */
function asKey(bound: Uint8Array): Uint8Array | undefined {
  return bound.length <= keyBytesMax ? bound : prefixSuccessor(bound.subarray(0, keyBytesMax))
}

const smallestKey = Uint8Array.of(0)

/**
 * Returns an equivalent interval whose lower bound is a valid key, and whose upper bound does not exceed the maximum
 * key length. Returns `undefined` if no key can lie in the interval.
 */
export function keysWithin({
  lower,
  upper,
}: KeyInterval): { lower: Uint8Array; upper: Uint8Array | undefined } | undefined {
  const from = lower === undefined || lower.length === 0 ? smallestKey : asKey(lower)
  const to = upper && asKey(upper)
  if (from === undefined || (to !== undefined && compareBytes(from, to) >= 0)) return undefined
  return { lower: keptCopy(from, 0, from.length), upper: to && keptCopy(to, 0, to.length) }
}

/**
 * Combines all bounds of a scan into one half-open interval. `after` counts as a bound, as it does in an ordered store.
 */
export function scanRange(options: KeyRange & Pick<ScanOptions, 'after' | 'reverse'>): KeyInterval {
  const { gt, gte, lt, lte, prefix, after, reverse } = options
  let lower = greater(gte, gt && successor(gt))
  let upper = lesser(lt, lte && successor(lte))
  if (after !== undefined && reverse === true) upper = lesser(upper, after)
  else if (after !== undefined) lower = greater(lower, successor(after))
  if (prefix !== undefined && prefix.length > 0) {
    lower = greater(lower, prefix)
    upper = lesser(upper, prefixSuccessor(prefix))
  }
  return { lower, upper }
}

/** Whether the interval lies entirely within `derivedKeys`, the range of history and index entries. */
export const isWithinDerived = ({ lower, upper }: KeyInterval): boolean =>
  lower !== undefined &&
  upper !== undefined &&
  compareBytes(derivedKeys.gte, lower) <= 0 &&
  compareBytes(upper, derivedKeys.lt) <= 0

/**
 * Returns the key space (a Redis database from 1 to 15, or a kind of internal record) that contains the entire
 * interval, or 0 if there is none.
 */
export function spaceContaining({ lower, upper }: KeyInterval): number {
  const space = lower === undefined ? 0 : spaceOf(lower, 0, lower.length)
  return space !== 0 && upper !== undefined && compareBytes(upper, hiddenPrefix(space + 1)) <= 0 ? space : 0
}

/** Whether the change affects only keys in `derivedKeys`, the range of history and index entries. */
export const isDerivedChange = (change: Change): boolean =>
  change.type === 'deleteRange' ? isWithinDerived(scanRange(change.range)) : isDerivedKey(change.key)

/** Whether the change may affect a key that begins with `prefix`. */
export const isChangeUnder = (change: Change, prefix: Uint8Array): boolean =>
  change.type === 'deleteRange'
    ? overlaps(change.range, prefix)
    : compareBytes(change.key.subarray(0, prefix.length), prefix) === 0

function overlaps({ gte, lt }: KeyRange, prefix: Uint8Array): boolean {
  const end = prefixSuccessor(prefix)
  return (lt === undefined || compareBytes(prefix, lt) < 0) && (!gte || !end || compareBytes(gte, end) < 0)
}
