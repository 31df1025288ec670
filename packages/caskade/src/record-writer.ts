import { Buffer } from 'node:buffer'
import { type Store, valueTag } from '@caskade/engine'
import type { Key } from './database.js'

// Fast path for `put`: encodes string keys and common values directly into a scratch buffer. For a small object, this
// takes less than half the time of validation, `JSON.stringify` and UTF-8 encoding, and produces the same bytes.
//
// Each `write…` function returns the end offset of its output, or `notWritten` if the value is too long, unusual or
// invalid. The caller then falls back to `encodeValue`, which also produces the error message for an invalid value.

export const notWritten = -1

const bytesMax = 192 << 10
/** Maximum nesting depth on the fast path. Deeper values fall back to `encodeValue`, which also detects cycles. */
const depthMax = 32
/** Up to this string length, copying in a loop is faster than calling Node's native encoder. */
const loopUnitsMax = 40
/**
 * Extra space after `bytesMax` for output that is written without a bounds check: a number, a literal or punctuation.
 */
const slackBytes = 64 + depthMax

/** The output buffer, shared by all databases of this thread. It is not a Buffer, whose `subarray` is slow. */
const scratch = new Uint8Array(bytesMax + slackBytes)
const asBuffer = Buffer.from(scratch.buffer)
/**
 * Preallocated views of the first `length` bytes of `scratch`, indexed by length. Given one, the store copies the whole
 * array, and so need not allocate a subarray.
 */
const views = Array.from({ length: 512 }, (_, length) => scratch.subarray(0, length))

const view = new DataView(scratch.buffer)

const nameSlots = 64
/**
 * Cache of short property names, indexed by their position within a value. `nameWords` holds each name's encoded bytes,
 * and `nameBytes` their length.
 */
const names = new Array<string | undefined>(nameSlots).fill(undefined)
const nameWords = new Int32Array(4 * nameSlots)
const nameBytes = new Uint8Array(nameSlots)
let nameCount = 0

const { hasOwnProperty: isOwn } = Object.prototype
const [quote, backslash, comma, colon, zero] = [0x22, 0x5c, 0x2c, 0x3a, 0x30]
const [arrayStart, arrayEnd, objectStart, objectEnd] = [0x5b, 0x5d, 0x7b, 0x7d]

/** Guards `scratch` against reentry: a getter in the value, or a store listener, may put another record. */
let isInUse = false

/** Writes a record through the fast path. Returns its version, or `notWritten` if the caller must use `encodeValue`. */
export function putDirectly(store: Store, key: Key, value: unknown, expiresAt: number): number {
  if (isInUse || typeof key !== 'string') return notWritten
  isInUse = true
  nameCount = 0
  try {
    const isText = typeof value === 'string'
    const end = isText ? writeText(value, 0) : writeJson(value, 0, 0)
    const keyEnd = end === notWritten ? notWritten : writeText(key, end)
    if (keyEnd === notWritten) return notWritten
    const tag = isText ? valueTag.text : valueTag.json
    return store.putFrom(
      scratch,
      end,
      keyEnd,
      end < views.length ? views[end]! : scratch,
      0,
      end,
      expiresAt,
      tag,
      store.clock.now(),
    )
  } finally {
    isInUse = false
  }
}

/** Writes `text` as UTF-8, without quotes or escapes. */
function writeText(text: string, at: number): number {
  const { length } = text
  if (at + 3 * length > bytesMax) return notWritten
  if (length <= loopUnitsMax) {
    let all = 0
    for (let i = 0; i < length; i++) {
      const unit = text.charCodeAt(i)
      scratch[at + i] = unit
      all |= unit
    }
    if (all < 0x80) return at + length
  }
  return text.isWellFormed() ? at + asBuffer.write(text, at) : notWritten
}

function writeJson(value: unknown, at: number, depth: number): number {
  if (typeof value === 'string') return writeString(value, at)
  if (at > bytesMax) return notWritten
  if (typeof value === 'number') return writeNumber(value, at)
  if (typeof value === 'boolean') return writeAscii(value ? 'true' : 'false', at)
  if (value === null) return writeAscii('null', at)
  if (typeof value !== 'object' || depth === depthMax || 'toJSON' in value) return notWritten
  if (Array.isArray(value)) return writeArray(value, at, depth + 1)
  // Checking `constructor` is much cheaper than `Object.getPrototypeOf`. `writeObject` catches inherited properties.
  return value.constructor === Object ? writeObject(value, at, depth + 1) : notWritten
}

function writeArray(array: readonly unknown[], start: number, depth: number): number {
  let at = start
  for (let i = 0; i < array.length; i++) {
    scratch[at] = comma
    at = writeJson(array[i], at + 1, depth)
    if (at === notWritten) return notWritten
  }
  return enclose(start, at, arrayStart, arrayEnd)
}

function writeObject(object: object, start: number, depth: number): number {
  let at = start
  for (const name in object) {
    if (!isOwn.call(object, name)) return notWritten
    const property: unknown = object[name as never]
    if (property === undefined) continue
    at = writeName(name, at)
    if (at === notWritten) return notWritten
    at = writeJson(property, at, depth)
    if (at === notWritten) return notWritten
  }
  return enclose(start, at, objectStart, objectEnd)
}

/**
 * Writes `,"name":`. Most values have the same property names in the same order as the previous value, so a cached name
 * is copied as four 32-bit words.
 */
function writeName(name: string, at: number): number {
  if (at > bytesMax) return notWritten
  const slot = nameCount++ & (nameSlots - 1)
  const first = 4 * slot
  if (names[slot] === name) {
    view.setInt32(at, nameWords[first]!, true)
    view.setInt32(at + 4, nameWords[first + 1]!, true)
    view.setInt32(at + 8, nameWords[first + 2]!, true)
    view.setInt32(at + 12, nameWords[first + 3]!, true)
    return at + nameBytes[slot]!
  }
  scratch[at] = comma
  const end = writeString(name, at + 1)
  if (end === notWritten) return notWritten
  scratch[end] = colon
  if (end - at < 16) {
    names[slot] = name
    nameBytes[slot] = end + 1 - at
    for (let i = 0; i < 4; i++) nameWords[first + i] = view.getInt32(at + 4 * i, true)
  }
  return end + 1
}

/**
 * Adds the brackets of an array or object. Every element was written with a leading comma, so the opening bracket
 * overwrites the first comma.
 */
function enclose(start: number, end: number, opening: number, closing: number): number {
  const last = end === start ? end + 1 : end
  scratch[start] = opening
  scratch[last] = closing
  return last + 1
}

function writeString(text: string, at: number): number {
  const { length } = text
  if (at + length > bytesMax) return notWritten
  scratch[at] = quote
  for (let i = 0; i < length; i++) {
    const unit = text.charCodeAt(i)
    if (unit < 0x20 || unit >= 0x80 || unit === quote || unit === backslash) return writeText(JSON.stringify(text), at)
    scratch[at + 1 + i] = unit
  }
  scratch[at + 1 + length] = quote
  return at + 2 + length
}

function writeNumber(number: number, at: number): number {
  if (number < 0 || (number | 0) !== number)
    return Number.isFinite(number) ? writeAscii(String(number), at) : notWritten
  let end = at + 1
  for (let rest = number | 0; rest >= 10; rest = (rest / 10) | 0) end++
  for (let i = end - 1, rest = number | 0; i >= at; i--, rest = (rest / 10) | 0) scratch[i] = zero + (rest % 10)
  return end
}

function writeAscii(text: string, at: number): number {
  for (let i = 0; i < text.length; i++) scratch[at + i] = text.charCodeAt(i)
  return at + text.length
}
