import { compareBytes, prefixSuccessor } from './bytes/bytes.js'
import { keptCopy } from './bytes/copy-bytes.js'
import { derivedKeys, hiddenPrefix, isDerivedKey, spaceOf } from './hidden-key-format.js'
import { type Change, type KeyRange, keyBytesMax, type ScanOptions } from './store.js'

/** The keys from `lower` up to, but without, `upper`. `undefined`: no bound. */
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
 * Shortens a bound that is longer than any key to the longest key's length, so that the same keys lie before it.
 * `undefined`: all keys do.
 */
function asKey(bound: Uint8Array): Uint8Array | undefined {
  return bound.length <= keyBytesMax ? bound : prefixSuccessor(bound.subarray(0, keyBytesMax))
}

const smallestKey = Uint8Array.of(0)

/**
 * The same interval with a lower bound that can be a key, and an upper bound that is not longer than a key.
 * `undefined`: no key lies in it.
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

/** Combines all bounds into one interval. `after` counts as a bound, as in an ordered store. */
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

/** Whether the interval has no keys but those of `derivedKeys`. */
export const isWithinDerived = ({ lower, upper }: KeyInterval): boolean =>
  lower !== undefined &&
  upper !== undefined &&
  compareBytes(derivedKeys.gte, lower) <= 0 &&
  compareBytes(upper, derivedKeys.lt) <= 0

/** The space that has all keys of the interval. 0: there is none. */
export function spaceContaining({ lower, upper }: KeyInterval): number {
  const space = lower === undefined ? 0 : spaceOf(lower, 0, lower.length)
  return space !== 0 && upper !== undefined && compareBytes(upper, hiddenPrefix(space + 1)) <= 0 ? space : 0
}

/** Whether it changes no keys but those of `derivedKeys`. */
export const isDerivedChange = (change: Change): boolean =>
  change.type === 'deleteRange' ? isWithinDerived(scanRange(change.range)) : isDerivedKey(change.key)

/** Whether it may change a key that begins with `prefix`. */
export const isChangeUnder = (change: Change, prefix: Uint8Array): boolean =>
  change.type === 'deleteRange'
    ? overlaps(change.range, prefix)
    : compareBytes(change.key.subarray(0, prefix.length), prefix) === 0

function overlaps({ gte, lt }: KeyRange, prefix: Uint8Array): boolean {
  const end = prefixSuccessor(prefix)
  return (lt === undefined || compareBytes(prefix, lt) < 0) && (!gte || !end || compareBytes(gte, end) < 0)
}
