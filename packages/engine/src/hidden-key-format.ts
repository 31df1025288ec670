import { crc16, slotCount } from './bytes/key-slot.js'
import { databaseKeys } from './database-key-format.js'

/*
 * docs/engine/history.md#hidden-key-format
 *
 *   "\0caskade\0db" | space u8 | any bytes without "{" | slot mark | any bytes
 */

/** What a hidden record is for. Spaces 1 to 15 are the databases of Redis clients. */
export const hiddenSpace = { page: 16, owner: 17, index: 32, history: 40 } as const

const commonPrefix = databaseKeys.gte
const spaceAt = commonPrefix.length
const firstSpace = 16
const lastSpace = 254

export const hiddenPrefixBytes: number = spaceAt + 1
export const slotMarkBytes = 4

/** What the keys of a space begin with. */
export const hiddenPrefix = (space: number): Uint8Array => Uint8Array.of(...commonPrefix, space)

/** Spaces 32 to 47: the records that are derived from the writes of users. Their tag is `valueTag.derived`. */
export const derivedKeys: { readonly gte: Uint8Array; readonly lt: Uint8Array } = {
  gte: hiddenPrefix(32),
  lt: hiddenPrefix(48),
}

/** The space of a key, hidden or of a database. 0: it is in none. */
export function spaceOf(bytes: Uint8Array, start: number, end: number): number {
  if (bytes[start] !== 0 || end - start <= spaceAt) return 0
  for (let i = 1; i < spaceAt; i++) if (bytes[start + i] !== commonPrefix[i]) return 0
  const space = bytes[start + spaceAt]!
  return space <= lastSpace ? space : 0
}

/** The space of a hidden key. 0: it is another key. */
export function hiddenSpaceOf(bytes: Uint8Array, start: number, end: number): number {
  const space = spaceOf(bytes, start, end)
  return space >= firstSpace ? space : 0
}

export const isHiddenKey = (bytes: Uint8Array, start = 0, end: number = bytes.length): boolean =>
  hiddenSpaceOf(bytes, start, end) !== 0

export const isDerivedSpace = (space: number): boolean => space >> 4 === 2

/** Whether the key is in `derivedKeys`. */
export const isDerivedKey = (bytes: Uint8Array, start = 0, end: number = bytes.length): boolean =>
  isDerivedSpace(hiddenSpaceOf(bytes, start, end))

export const transactionKeyPrefix: Uint8Array = Buffer.from('\0caskade\0{')

/** Whether the key is one of a lock, an outcome or a token. They begin with "\0caskade\0{". */
export function isTransactionKey(bytes: Uint8Array, start = 0, end: number = bytes.length): boolean {
  const braceAt = spaceAt - 2
  if (bytes[start] !== 0 || end - start <= braceAt || bytes[start + braceAt] !== openBrace) return false
  for (let i = 1; i < braceAt; i++) if (bytes[start + i] !== commonPrefix[i]) return false
  return true
}

const openBrace = 0x7b
const closeBrace = 0x7d
let marks: Uint16Array | undefined

/** The lowest two bytes without "}" that a hash tag can have to bring a key into this slot, as one number. */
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

/** Where the bytes after the slot mark of a hidden key begin. */
export function afterSlotMark(bytes: Uint8Array, start: number, end: number): number {
  let at = start + hiddenPrefixBytes
  while (at < end && bytes[at] !== openBrace) at++
  return Math.min(at + slotMarkBytes, end)
}

/** Writes "{", the two bytes of `mark` and "}". Returns where they end. */
export function writeSlotMark(target: Uint8Array, at: number, mark: number): number {
  target[at] = openBrace
  target[at + 1] = mark >> 8
  target[at + 2] = mark
  target[at + 3] = closeBrace
  return at + slotMarkBytes
}
