// The global `Buffer` is a getter, which costs 20 ns for each use.
import { Buffer } from 'node:buffer'
import { u32At, writeU32 } from '../../bytes/bytes.js'
import { copyBytes, FastBuffer } from '../../bytes/copy-bytes.js'
import { slotOfKey } from '../../bytes/key-slot.js'
import { CaskadeError } from '../../errors.js'
import {
  hiddenPrefix,
  hiddenPrefixBytes,
  hiddenSpace,
  slotMark,
  slotMarkBytes,
  writeSlotMark,
} from '../../hidden-key-format.js'

/*
 * docs/engine/collections.md#collection-format
 *
 *   head   format u8 | length, attributes | next page | id (8 bytes, if next page is not 0) | trees
 *   tree   count | root | if root is 0: length, leaf | else: height, lacking at the first and at the last leaf (i32 each)
 *   page   entries: key length | value length | key | value. The value in an inner page is child u32 | count u32
 *
 * Numbers without a size are varints. The others are little-endian.
 */

const format = 1
const signBit = 1 << 31
export const idBytes = 8
export const linkBytes = 8
export const noPage: Buffer = Buffer.alloc(0)

export interface TreeRoot {
  count: number
  /** Not above 0: its only leaf is in the head. */
  root: number
  /** Levels of inner pages. */
  height: number
  /** What the counts on the way to the first leaf lack, and those on the way to the last one. */
  lackingFirst: number
  lackingLast: number
}

interface TreeHead extends TreeRoot {
  leaf: Buffer
}

export interface Head {
  /** What the type keeps besides its members. */
  attributes: Buffer
  /** Absent while the collection has never had a page. */
  id: Buffer | undefined
  nextPage: number
  readonly trees: TreeHead[]
}

export const emptyRoot = (root: number): TreeRoot => ({ count: 0, root, height: 0, lackingFirst: 0, lackingLast: 0 })

/** The records of a collection can be read, but do not fit together. */
export class DamagedCollection extends CaskadeError {}

export const damagedCollection = (what: string): CaskadeError =>
  new DamagedCollection('CASKADE_CORRUPTION', `a collection is damaged: ${what}`)

const varintBytes = (value: number): number => (value < 128 ? 1 : Math.ceil((32 - Math.clz32(value)) / 7))

function writeVarint(bytes: Uint8Array, at: number, value: number): number {
  for (; value > 127; value >>>= 7) bytes[at++] = value | 128
  bytes[at] = value
  return at + 1
}

/** Where the varint that was read last ends. */
let varintEnd = 0

function readVarint(bytes: Uint8Array, at: number): number {
  let value = bytes[at++]!
  if (value > 127) {
    value &= 127
    for (let shift = 7, byte = 128; byte > 127; shift += 7) {
      byte = bytes[at++]!
      value |= (byte & 127) << shift
    }
  }
  varintEnd = at
  return value >>> 0
}

// Copies of keys and values

const poolBytes = 256 << 10
let pool: ArrayBufferLike = noPage.buffer
let poolOffset = poolBytes

/** As `Buffer.allocUnsafe`, whose pool has room for only a few pages. */
export function allocatePooled(length: number): Buffer {
  if (length > poolBytes / 16) return Buffer.allocUnsafeSlow(length)
  if (poolOffset + length > poolBytes) {
    pool = Buffer.allocUnsafeSlow(poolBytes).buffer
    poolOffset = 0
  }
  poolOffset += length
  return new FastBuffer(pool, poolOffset - length, length)
}

export function copyOf(bytes: Uint8Array, start: number, end: number): Buffer {
  if (start === end) return noPage
  const copy = allocatePooled(end - start)
  copyBytes(bytes, start, end, copy, 0)
  return copy
}

/** The memory of copies is used again after `run`, while the processor still has it. So none of them may outlive it. */
export function withShortLivedPages<Argument>(run: (argument: Argument) => void, argument: Argument): void {
  const poolBefore = pool
  const poolOffsetBefore = poolOffset
  try {
    run(argument)
  } finally {
    poolOffset = pool === poolBefore ? poolOffsetBefore : 0
  }
}

// Pages

/** Where the parts of the entry are that `readEntry` has read last. Its value ends with the entry. */
export const entryParts = { keyStart: 0, keyEnd: 0 }

/** Returns where the entry ends. */
export function readEntry(page: Uint8Array, at: number): number {
  let keyLength = page[at]!
  let valueLength = page[at + 1]!
  let keyStart = at + 2
  if (!(keyLength < 128 && valueLength < 128)) {
    keyLength = readVarint(page, at)
    valueLength = readVarint(page, varintEnd)
    keyStart = varintEnd
  }
  entryParts.keyStart = keyStart
  entryParts.keyEnd = keyStart + keyLength
  return keyStart + keyLength + valueLength
}

/** The first four bytes of a key, filled up with zeros. If those of two keys differ, these numbers have the order of the keys. */
export function firstWordOf(key: Uint8Array, start: number, end: number): number {
  if (end - start >= 4)
    return ((key[start]! - 128) << 24) | (key[start + 1]! << 16) | (key[start + 2]! << 8) | key[start + 3]!
  let word = signBit
  for (let at = start; at < end; at++) word ^= key[at]! << (24 - 8 * (at - start))
  return word
}

/** By the lengths of its key and its value. */
export const entryBytes = (key: number, value: number): number => varintBytes(key) + varintBytes(value) + key + value

/** Begins an entry. Returns where its key goes. */
export const writeLengths = (page: Uint8Array, at: number, key: number, value: number): number =>
  writeVarint(page, writeVarint(page, at, key), value)

/** Of the entry of an inner page that ends there. */
export const childBefore = (page: Uint8Array, end: number): number => u32At(page, end - linkBytes)
export const countBefore = (page: Uint8Array, end: number): number => u32At(page, end - 4)
export const setCountBefore = (page: Uint8Array, end: number, count: number): void =>
  void writeU32(page, end - 4, count)
export const setLinkBefore = (page: Uint8Array, end: number, child: number, count: number): void =>
  void writeU32(page, writeU32(page, end - linkBytes, child), count)

// Members

export const hashBytes = 4
export const scoreBytes = 8

const double = new DataView(new ArrayBuffer(scoreBytes))

/** The bytes have the order of the numbers. -0 becomes 0. */
export function writeScore(view: DataView, at: number, score: number): void {
  double.setFloat64(0, score + 0)
  const flipped = double.getInt32(0) >> 31
  view.setInt32(at, double.getInt32(0) ^ (flipped | signBit))
  view.setInt32(at + 4, double.getInt32(4) ^ flipped)
}

export function scoreAt(view: DataView, at: number): number {
  const flipped = ~view.getInt32(at) >> 31
  double.setInt32(4, view.getInt32(at) ^ (flipped | signBit), true)
  double.setInt32(0, view.getInt32(at + 4) ^ flipped, true)
  return double.getFloat64(0, true)
}

// Heads. These functions return where their part ends.

/** Besides its attributes and leaves. */
export const headBytesMax = 80

/** All before the trees. The id begins at `id[idStart]`. */
export function writeHeadStart(
  bytes: Uint8Array,
  attributes: Uint8Array,
  attributesLength: number,
  nextPage: number,
  id: Uint8Array,
  idStart: number,
): number {
  bytes[0] = format
  const attributesEnd = copyBytes(attributes, 0, attributesLength, bytes, writeVarint(bytes, 1, attributesLength))
  const at = writeVarint(bytes, attributesEnd, nextPage)
  return nextPage === 0 ? at : copyBytes(id, idStart, idStart + idBytes, bytes, at)
}

/** Without the bytes of its leaf, which follow. */
export function writeTree(bytes: Uint8Array, start: number, tree: TreeRoot, leafLength: number): number {
  const { count, root, height, lackingFirst, lackingLast } = tree
  const at = writeVarint(bytes, writeVarint(bytes, start, count), Math.max(0, root))
  if (root <= 0) return writeVarint(bytes, at, leafLength)
  return writeU32(bytes, writeU32(bytes, writeVarint(bytes, at, height), lackingFirst), lackingLast)
}

/** What `readHeadStart` and `readTree` have found last. A leaf ends with its tree. */
export const headParts = { attributesStart: 0, attributesEnd: 0, nextPage: 0, idStart: 0, leafStart: 0 }

export function readHeadStart(bytes: Uint8Array, start: number, end: number): number {
  if (start === end || bytes[start] !== format)
    throw damagedCollection(`its head has the format ${bytes[start]}, and this release knows ${format}`)
  headParts.attributesStart = skipBytes(readVarint(bytes, start + 1), end)
  headParts.attributesEnd = varintEnd
  headParts.nextPage = readVarint(bytes, varintEnd)
  headParts.idStart = skipBytes(headParts.nextPage === 0 ? 0 : idBytes, end)
  return varintEnd
}

/** Where the id begins. -1: the head has none, or is damaged. */
export function idInHead(head: Uint8Array): number {
  try {
    readHeadStart(head, 0, head.length)
  } catch {
    return -1
  }
  return headParts.nextPage === 0 ? -1 : headParts.idStart
}

/** Into a root that is empty. */
export function readTree(bytes: Uint8Array, start: number, end: number, tree: TreeRoot): number {
  tree.count = readVarint(bytes, start)
  tree.root = readVarint(bytes, varintEnd)
  if (tree.root === 0) headParts.leafStart = skipBytes(readVarint(bytes, varintEnd), end)
  else {
    tree.height = readVarint(bytes, varintEnd)
    const at = skipBytes(8, end)
    tree.lackingFirst = u32At(bytes, at) | 0
    tree.lackingLast = u32At(bytes, at + 4) | 0
  }
  return varintEnd
}

/** The result has copies. */
export function decodeHead(bytes: Uint8Array, start = 0, end = bytes.length): Head {
  let at = readHeadStart(bytes, start, end)
  const { attributesStart, attributesEnd, nextPage, idStart } = headParts
  const id = nextPage === 0 ? undefined : copyOf(bytes, idStart, at)
  const trees: TreeHead[] = []
  while (at < end) {
    const tree = emptyRoot(0)
    at = readTree(bytes, at, end, tree)
    trees.push({ ...tree, leaf: tree.root === 0 ? copyOf(bytes, headParts.leafStart, at) : noPage })
  }
  return { attributes: copyOf(bytes, attributesStart, attributesEnd), id, nextPage, trees }
}

/** Moves `varintEnd` over so many bytes of a head, and returns where they begin. */
function skipBytes(length: number, end: number): number {
  varintEnd += length
  if (varintEnd > end) throw damagedCollection('its head is too short')
  return varintEnd - length
}

// Keys of hidden records

/** Of the key of an owner record, and of the prefix of the pages of a collection. */
export const ownerKeyBytes: number = hiddenPrefixBytes + slotMarkBytes + idBytes
const pagePrefix = hiddenPrefix(hiddenSpace.page)

/** Where such a key has the id. */
export const idAt: number = ownerKeyBytes - idBytes

/** Writes the part of a page's key that comes before the id. `key`: of the collection. */
export function writePagesSlot(prefix: Uint8Array, key: Uint8Array): void {
  writeSlotMark(prefix, copyBytes(pagePrefix, 0, hiddenPrefixBytes, prefix, 0), slotMark(slotOfKey(key, 0, key.length)))
}

/** What the keys of its pages begin with. */
export function pagesPrefix(key: Uint8Array, id: Uint8Array): Buffer {
  const prefix = allocatePooled(ownerKeyBytes)
  writePagesSlot(prefix, key)
  prefix.set(id, idAt)
  return prefix
}

export const pageNumberBytesMax = 5

/** Makes a prefix with spare bytes the key of a page. Returns its length. */
export const writePageNumber = (prefix: Uint8Array, page: number): number => writeVarint(prefix, ownerKeyBytes, page)

export function pageKey(prefix: Uint8Array, page: number): Buffer {
  const key = allocatePooled(ownerKeyBytes + varintBytes(page))
  key.set(prefix)
  writePageNumber(key, page)
  return key
}

export const pageNumberOf = (key: Uint8Array): number => readVarint(key, ownerKeyBytes)

/** The beginning of a page's key or of an owner record's, in this space. */
export function inSpace(key: Uint8Array, space: number): Buffer {
  const other = Buffer.from(key.subarray(0, ownerKeyBytes))
  other[hiddenPrefixBytes - 1] = space
  return other
}
