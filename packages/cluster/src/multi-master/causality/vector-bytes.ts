import { folds } from './actor.js'
import type { VersionVector } from './version-vector.js'

/**
 * Size of one encoded version vector entry in records and causal contexts: the writer's member number (u24) and epoch
 * (u32), then the counter (u48), all big-endian. Entries are sorted by member and epoch.
 */
export const vectorEntryBytes = 13

/** Largest counter of a dot: 48 bits. */
export const counterMax = 2 ** 48 - 1

export function readU32(bytes: Uint8Array, at: number): number {
  return ((bytes[at]! << 24) | (bytes[at + 1]! << 16) | (bytes[at + 2]! << 8) | bytes[at + 3]!) >>> 0
}

export function readU48(bytes: Uint8Array, at: number): number {
  return ((bytes[at]! << 8) | bytes[at + 1]!) * 0x1_0000_0000 + readU32(bytes, at + 2)
}

/** Reads a member number (u24) and that member's epoch (u32) as one actor id, which identifies a writer. */
export function readActor(bytes: Uint8Array, at: number): number {
  return ((bytes[at]! << 16) | (bytes[at + 1]! << 8) | bytes[at + 2]!) * 0x1_0000_0000 + readU32(bytes, at + 3)
}

export const readCounter = (bytes: Uint8Array, entry: number): number => readU48(bytes, entry + 7)

export function writeU32(bytes: Uint8Array, at: number, value: number): void {
  bytes[at] = value >>> 24
  bytes[at + 1] = value >>> 16
  bytes[at + 2] = value >>> 8
  bytes[at + 3] = value
}

export function writeU48(bytes: Uint8Array, at: number, value: number): void {
  const high = Math.floor(value / 0x1_0000_0000)
  bytes[at] = high >>> 8
  bytes[at + 1] = high
  writeU32(bytes, at + 2, value >>> 0)
}

/** Writes a version vector entry or a dot, and returns its end offset. */
export function writeEntry(bytes: Uint8Array, at: number, actor: number, counter: number): number {
  const member = Math.floor(actor / 0x1_0000_0000)
  bytes[at] = member >>> 16
  bytes[at + 1] = member >>> 8
  bytes[at + 2] = member
  writeU32(bytes, at + 3, actor >>> 0)
  writeU48(bytes, at + 7, counter)
  return at + vectorEntryBytes
}

export function writeVector(bytes: Uint8Array, at: number, vector: VersionVector): number {
  let end = at
  for (let i = 0; i < vector.length; i += 2) end = writeEntry(bytes, end, vector[i]!, vector[i + 1]!)
  return end
}

export function readVector(bytes: Uint8Array, at: number, entries: number): VersionVector {
  const vector: number[] = []
  for (let entry = at; vector.length < 2 * entries; entry += vectorEntryBytes)
    vector.push(readActor(bytes, entry), readCounter(bytes, entry))
  return vector
}

/**
 * Returns why an encoded version vector is invalid, or `undefined` if it is valid. It checks actors, their order and
 * counters, but not the buffer's length.
 */
export function findVectorProblem(bytes: Uint8Array, at: number, entries: number): string | undefined {
  let before = 0
  for (let i = 0, entry = at; i < entries; i++, entry += vectorEntryBytes) {
    const actor = readActor(bytes, entry)
    if (actor < 0x1_0000_0000 || actor > Number.MAX_SAFE_INTEGER) return 'an actor without a member'
    if (actor <= before) return 'actors out of order'
    if (readCounter(bytes, entry) === 0) return 'a counter of 0'
    before = actor
  }
  return undefined
}

/**
 * Copies `source[start, end)` to `target`, and returns the end offset there. For a few tens of bytes, a loop is faster
 * than `subarray` and `set`.
 */
export function copyEntries(source: Uint8Array, start: number, end: number, target: Uint8Array, at: number): number {
  while (start < end) target[at++] = source[start++]!
  return at
}

/**
 * Bits in the result of `vectorOrder`. If neither is set, the vectors are equal. If both are set, they are concurrent.
 */
export const leftKnowsMore = 1
export const rightKnowsMore = 2

/** Compares two encoded vectors of `aEntries` and `bEntries` entries. */
export function vectorOrder(
  a: Uint8Array,
  aAt: number,
  aEntries: number,
  b: Uint8Array,
  bAt: number,
  bEntries: number,
): number {
  const aEnd = aAt + aEntries * vectorEntryBytes
  const bEnd = bAt + bEntries * vectorEntryBytes
  const aStart = aAt
  const bStart = bAt
  let order = 0
  while (aAt < aEnd && bAt < bEnd) {
    const byActor = readActor(a, aAt) - readActor(b, bAt)
    if (byActor === 0) {
      const byCounter = readCounter(a, aAt) - readCounter(b, bAt)
      if (byCounter !== 0) order |= byCounter > 0 ? leftKnowsMore : rightKnowsMore
    } else if (byActor < 0) order |= isFolded(b, bAt, bStart, readActor(a, aAt)) ? 0 : leftKnowsMore
    else order |= isFolded(a, aAt, aStart, readActor(b, bAt)) ? 0 : rightKnowsMore
    if (byActor <= 0) aAt += vectorEntryBytes
    if (byActor >= 0) bAt += vectorEntryBytes
  }
  if (aAt < aEnd && !isFolded(b, bAt, bStart, readActor(a, aEnd - vectorEntryBytes))) order |= leftKnowsMore
  if (bAt < bEnd && !isFolded(a, aAt, aStart, readActor(b, bEnd - vectorEntryBytes))) order |= rightKnowsMore
  return order
}

/**
 * Whether the version vector entry before offset `at` is a "fold" that covers all dots of `actor`. A fold is a single
 * entry that replaces the entries of a member's earlier actor ids (see `foldOf`).
 */
const isFolded = (bytes: Uint8Array, at: number, start: number, actor: number) =>
  at > start && folds(readActor(bytes, at - vectorEntryBytes), readCounter(bytes, at - vectorEntryBytes), actor)

/**
 * Returns the actor's counter in an encoded version vector, or 0 if it is absent. Returns Infinity if the actor's entry
 * was collapsed into one that covers all dots of its member's earlier actor ids (see `foldOf`).
 */
export function findCounter(bytes: Uint8Array, at: number, entries: number, actor: number): number {
  for (let entry = at; entries > 0; entries--, entry += vectorEntryBytes) {
    const found = readActor(bytes, entry)
    if (found === actor) return readCounter(bytes, entry)
    if (folds(found, readCounter(bytes, entry), actor)) return Number.POSITIVE_INFINITY
  }
  return 0
}
