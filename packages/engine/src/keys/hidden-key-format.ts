import { crc16, slotCount } from '../bytes/key-slot.js'
import { databaseKeys } from './database-key-format.js'

/*
 * Key format of hidden (internal) records, such as collection pages, index entries and history. The slot mark is a hash
 * tag that places the record in a hash slot. See docs/internals/engine/history.md#hidden-key-format.
 *
 *   "\0caskade\0db" | space u8 | any bytes without "{" | slot mark | any bytes
 */

/** The key spaces of hidden (internal) records, by purpose. Spaces 1 to 15 are the Redis databases. */
export const hiddenSpace = { page: 16, owner: 17, index: 32, history: 40 } as const

const commonPrefix = databaseKeys.gte
const spaceAt = commonPrefix.length
const firstSpace = 16
const lastSpace = 254

/** Length of a key space's prefix, in bytes. */
export const hiddenPrefixBytes: number = spaceAt + 1
/** Length in bytes of a slot mark: the hash tag that places a hidden record in a given hash slot. */
export const slotMarkBytes = 4

/** Returns the prefix of all keys in a key space. */
export const hiddenPrefix = (space: number): Uint8Array => Uint8Array.of(...commonPrefix, space)

/**
 * The key range of spaces 32 to 47, which hold the records derived from user writes: history and index entries. Their
 * tag is `valueTag.derived`.
 */
export const derivedKeys: { readonly gte: Uint8Array; readonly lt: Uint8Array } = {
  gte: hiddenPrefix(32),
  lt: hiddenPrefix(48),
}

/**
 * Returns the byte that identifies the key space of an internal record's key, or of a key in Redis databases 1 to 15.
 * Returns 0 for any other key.
 */
export function spaceOf(bytes: Uint8Array, start: number, end: number): number {
  if (bytes[start] !== 0 || end - start <= spaceAt) return 0
  for (let i = 1; i < spaceAt; i++) if (bytes[start + i] !== commonPrefix[i]) return 0
  const space = bytes[start + spaceAt]!
  return space <= lastSpace ? space : 0
}

/** Returns the key space of a hidden (internal) key, or 0 if the key is not hidden. */
export function hiddenSpaceOf(bytes: Uint8Array, start: number, end: number): number {
  const space = spaceOf(bytes, start, end)
  return space >= firstSpace ? space : 0
}

/** Whether the key belongs to a hidden (internal) record, such as a collection page, an index entry or the history. */
export const isHiddenKey = (bytes: Uint8Array, start = 0, end: number = bytes.length): boolean =>
  hiddenSpaceOf(bytes, start, end) !== 0

/** Whether the key space lies within `derivedKeys`, the range of history and index entries. */
export const isDerivedSpace = (space: number): boolean => space >> 4 === 2

/** Whether the key lies in `derivedKeys`, the range of history and index entries. */
export const isDerivedKey = (bytes: Uint8Array, start = 0, end: number = bytes.length): boolean =>
  isDerivedSpace(hiddenSpaceOf(bytes, start, end))

export const transactionKeyPrefix: Uint8Array = Buffer.from('\0caskade\0{')

/**
 * Whether the key belongs to a transaction lock, a transaction outcome or an idempotency token. Such keys begin with
 * "\0caskade\0{".
 */
export function isTransactionKey(bytes: Uint8Array, start = 0, end: number = bytes.length): boolean {
  const braceAt = spaceAt - 2
  if (bytes[start] !== 0 || end - start <= braceAt || bytes[start + braceAt] !== openBrace) return false
  for (let i = 1; i < braceAt; i++) if (bytes[start + i] !== commonPrefix[i]) return false
  return true
}

const openBrace = 0x7b
const closeBrace = 0x7d
let marks: Uint16Array | undefined

/**
 * Returns the two-byte hash tag that maps a key to this hash slot, as a 16-bit number. It is the lowest such value that
 * contains no "}".
 */
export function slotMark(slot: number): number {
  marks ??= findMarks()
  return marks[slot]!
}

function findMarks(): Uint16Array {
  const markBySlot = new Uint16Array(slotCount)
  const pair = new Uint8Array(2)
  for (let mark = 0xffff; mark >= 0; mark--) {
    pair[0] = mark >> 8
    pair[1] = mark
    if (pair[0] !== closeBrace && pair[1] !== closeBrace) markBySlot[crc16(pair, 0, 2) & (slotCount - 1)] = mark
  }
  return markBySlot
}

/** Returns the offset just after the hash tag in an internal record's key. */
export function afterSlotMark(bytes: Uint8Array, start: number, end: number): number {
  let at = start + hiddenPrefixBytes
  while (at < end && bytes[at] !== openBrace) at++
  return Math.min(at + slotMarkBytes, end)
}

/**
 * Writes a hash tag at offset `at`: "{", the two bytes of `mark` (a result of `slotMark`) and "}". Returns the end
 * offset.
 */
export function writeSlotMark(target: Uint8Array, at: number, mark: number): number {
  target[at] = openBrace
  target[at + 1] = mark >> 8
  target[at + 2] = mark
  target[at + 3] = closeBrace
  return at + slotMarkBytes
}
