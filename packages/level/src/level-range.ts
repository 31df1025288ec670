import { compareBytes, type KeyRange } from '@caskade/engine'
import { storedKey } from './stored-key.js'

/** A key or value as abstract-level encodes it. */
export type Encoded = string | Uint8Array

export interface LevelRange {
  gt?: Encoded
  gte?: Encoded
  lt?: Encoded
  lte?: Encoded
}

export function encodedKey(key: Encoded): Uint8Array {
  return storedKey(typeof key === 'string' ? Buffer.from(key) : key)
}

/** Encodes a range's bounds. As in abstract-level, `gte` takes precedence over `gt`, and `lte` over `lt`. */
export function storedRange({ gt, gte, lt, lte }: LevelRange): KeyRange {
  const range: KeyRange = {}
  if (gte !== undefined) range.gte = encodedKey(gte)
  else if (gt !== undefined) range.gt = encodedKey(gt)
  if (lte !== undefined) range.lte = encodedKey(lte)
  else if (lt !== undefined) range.lt = encodedKey(lt)
  return range
}

/**
 * Returns the rest of `range` after a seek to `target`, in reading direction, or `undefined` if `target` is outside the
 * range.
 */
export function rangeFrom(range: KeyRange, target: Uint8Array, reverse: boolean): KeyRange | undefined {
  const { gt, gte, lt, lte } = range
  if (gt !== undefined && compareBytes(target, gt) <= 0) return undefined
  if (gte !== undefined && compareBytes(target, gte) < 0) return undefined
  if (lt !== undefined && compareBytes(target, lt) >= 0) return undefined
  if (lte !== undefined && compareBytes(target, lte) > 0) return undefined
  const rest: KeyRange = {}
  if (reverse) {
    rest.lte = target
    if (gt !== undefined) rest.gt = gt
    if (gte !== undefined) rest.gte = gte
  } else {
    rest.gte = target
    if (lt !== undefined) rest.lt = lt
    if (lte !== undefined) rest.lte = lte
  }
  return rest
}
