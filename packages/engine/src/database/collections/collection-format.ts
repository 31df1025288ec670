// The global `Buffer` is a getter, which costs 20 ns for each use.
import { Buffer } from 'node:buffer'
import { u32At, writeU32 } from '../../bytes/bytes.js'
import { BufferOver, copyBytes } from '../../bytes/copy-bytes.js'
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
export const idBytes = 8
export const linkBytes = 8
export const noPage: Buffer = Buffer.alloc(0)

export interface TreeHead {
  count: number
  /** 0: its only leaf is in the head. */
  root: number
  leaf: Buffer
  /** Levels of inner pages. */
  height: number
  /** What the counts on the way to the first leaf lack, and those on the way to the last one. */
  lackingFirst: number
  lackingLast: number
}

export interface Head {
  /** What the type keeps besides its members. */
  attributes: Buffer
  /** Absent while the collection has never had a page. */
  id: Buffer | undefined
  nextPage: number
  readonly trees: TreeHead[]
}

export const emptyTree = (): TreeHead => ({
  count: 0,
  root: 0,
  leaf: noPage,
  height: 0,
  lackingFirst: 0,
  lackingLast: 0,
})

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

// Pages

const poolBytes = 256 << 10
let pool: ArrayBufferLike = noPage.buffer
let pooled = poolBytes

/** As `Buffer.allocUnsafe`, whose pool has room for only a few pages. */
export function newPage(length: number): Buffer {
  if (length > poolBytes / 16) return Buffer.allocUnsafeSlow(length)
  if (pooled + length > poolBytes) {
    pool = Buffer.allocUnsafeSlow(poolBytes).buffer
    pooled = 0
  }
  pooled += length
  return new BufferOver(pool, pooled - length, length)
}

export function copyOf(bytes: Uint8Array, start: number, end: number): Buffer {
  if (start === end) return noPage
  const copy = newPage(end - start)
  copyBytes(bytes, start, end, copy, 0)
  return copy
}

/** Memory for pages is used again after `run`, while the processor still has it. So no view of a page may outlive it. */
export function withShortLivedPages<Argument>(run: (argument: Argument) => void, argument: Argument): void {
  const poolBefore = pool
  const pooledBefore = pooled
  try {
    run(argument)
  } finally {
    pooled = pool === poolBefore ? pooledBefore : 0
  }
}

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

export const entryBytes = ({ length: key }: Uint8Array, { length: value }: Uint8Array): number =>
  varintBytes(key) + varintBytes(value) + key + value

/** Returns where it ends. */
export function writeEntry(page: Uint8Array, at: number, key: Uint8Array, value: Uint8Array): number {
  const keyStart = writeVarint(page, writeVarint(page, at, key.length), value.length)
  return append(value, page, append(key, page, keyStart))
}

const append = (part: Uint8Array, to: Uint8Array, at: number): number => copyBytes(part, 0, part.length, to, at)

export function encodeEntry(key: Uint8Array, value: Uint8Array): Buffer {
  const entry = newPage(entryBytes(key, value))
  writeEntry(entry, 0, key, value)
  return entry
}

const link = Buffer.alloc(linkBytes)

/** An entry of an inner page. */
export function encodeLink(key: Uint8Array, child: number, count: number): Buffer {
  writeU32(link, writeU32(link, 0, child), count)
  return encodeEntry(key, link)
}

/** Of the entry of an inner page that ends there. */
export const childBefore = (page: Uint8Array, end: number): number => u32At(page, end - linkBytes)
export const countBefore = (page: Uint8Array, end: number): number => u32At(page, end - 4)
export const setCountBefore = (page: Buffer, end: number, count: number): void => void writeU32(page, end - 4, count)

// Heads

export function encodeHead({ attributes, id, nextPage, trees }: Head): Buffer {
  let length = 1 + varintBytes(attributes.length) + attributes.length + (id ? varintBytes(nextPage) + idBytes : 1)
  for (const { count, root, leaf, height } of trees)
    length +=
      varintBytes(count) +
      varintBytes(root) +
      (root === 0 ? varintBytes(leaf.length) + leaf.length : varintBytes(height) + 8)
  const bytes = newPage(length)
  bytes[0] = format
  let at = append(attributes, bytes, writeVarint(bytes, 1, attributes.length))
  at = id === undefined ? writeVarint(bytes, at, 0) : append(id, bytes, writeVarint(bytes, at, nextPage))
  for (const { count, root, leaf, height, lackingFirst, lackingLast } of trees) {
    at = writeVarint(bytes, writeVarint(bytes, at, count), root)
    if (root === 0) at = append(leaf, bytes, writeVarint(bytes, at, leaf.length))
    else at = writeU32(bytes, writeU32(bytes, writeVarint(bytes, at, height), lackingFirst), lackingLast)
  }
  return bytes
}

/** The result has copies. */
export function decodeHead(bytes: Uint8Array, start = 0, end = bytes.length): Head {
  if (start === end || bytes[start] !== format)
    throw damagedCollection(`its head has the format ${bytes[start]}, and this release knows ${format}`)
  const attributes = takeBytes(bytes, readVarint(bytes, start + 1), end)
  const nextPage = readVarint(bytes, varintEnd)
  const head: Head = {
    attributes,
    id: nextPage === 0 ? undefined : takeBytes(bytes, idBytes, end),
    nextPage,
    trees: [],
  }
  while (varintEnd < end) {
    const tree = emptyTree()
    tree.count = readVarint(bytes, varintEnd)
    tree.root = readVarint(bytes, varintEnd)
    if (tree.root === 0) tree.leaf = takeBytes(bytes, readVarint(bytes, varintEnd), end)
    else {
      tree.height = readVarint(bytes, varintEnd)
      const at = skipBytes(8, end)
      tree.lackingFirst = u32At(bytes, at) | 0
      tree.lackingLast = u32At(bytes, at + 4) | 0
    }
    head.trees.push(tree)
  }
  return head
}

/** Moves `varintEnd` over so many bytes of a head, and returns where they begin. */
function skipBytes(length: number, end: number): number {
  varintEnd += length
  if (varintEnd > end) throw damagedCollection('its head is too short')
  return varintEnd - length
}

const takeBytes = (bytes: Uint8Array, length: number, end: number): Buffer =>
  copyOf(bytes, skipBytes(length, end), varintEnd)

// Keys of hidden records

/** Of the key of an owner record, and of the prefix of the pages of a collection. */
export const ownerKeyBytes: number = hiddenPrefixBytes + slotMarkBytes + idBytes
const pagePrefix = hiddenPrefix(hiddenSpace.page)

/** What the keys of its pages begin with, and then so many spare bytes. `key`: of the collection. */
export function pagesPrefix(key: Uint8Array, id: Uint8Array, spareBytes = 0): Buffer {
  const prefix = newPage(ownerKeyBytes + spareBytes)
  append(id, prefix, writeSlotMark(prefix, append(pagePrefix, prefix, 0), slotMark(slotOfKey(key, 0, key.length))))
  return prefix
}

export const pageNumberBytesMax = 5

/** Makes a prefix with spare bytes the key of a page. Returns its length. */
export const writePageNumber = (prefix: Uint8Array, page: number): number => writeVarint(prefix, ownerKeyBytes, page)

export function pageKey(prefix: Uint8Array, page: number): Buffer {
  const key = newPage(ownerKeyBytes + varintBytes(page))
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
