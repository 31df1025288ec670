import { Buffer } from 'node:buffer'
import { compareSlices } from '../../bytes/bytes.js'

/*
 * The keys that a reset of multi-master buckets concerns. See docs/internals/engine/history.md#key-scope-format.
 *
 *   scope: entries
 *   entry: 0 (included) or 1 (excluded from the included one before it) u8 | length u16 | prefix
 *
 * The concatenation of two scopes is their union.
 */
const included = 0
const excluded = 1
const entryHeaderBytes = 3

const entryOf = (kind: number, prefix: Uint8Array): Uint8Array[] => [
  Uint8Array.of(kind, prefix.length, prefix.length >> 8),
  prefix,
]

/** Returns the scope of the keys that have `prefix`, but none of the longer prefixes in `nested`. */
export const encodeKeyScope = (prefix: Uint8Array, nested: readonly Uint8Array[]): Uint8Array =>
  Buffer.concat([...entryOf(included, prefix), ...nested.flatMap((each) => entryOf(excluded, each))])

/** Whether some key in the scope has this prefix. An empty or malformed scope has all keys. */
export function scopeOverlaps(scope: Uint8Array, prefix: Uint8Array): boolean {
  let overlaps = scope.length === 0
  for (let at = 0; at < scope.length;) {
    const start = at + entryHeaderBytes
    const length = scope[at + 1]! | (scope[at + 2]! << 8)
    if (start + length > scope.length) return true
    const common = Math.min(length, prefix.length)
    const agrees = compareSlices(scope, start, start + common, prefix, 0, common) === 0
    if (scope[at] !== excluded) {
      if (overlaps) return true
      overlaps = agrees
    } else if (agrees && length <= prefix.length) overlaps = false
    at = start + length
  }
  return overlaps
}
