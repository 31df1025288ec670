// Import `Buffer`, because the global one is a getter that takes 20 ns on each use.
import { Buffer } from 'node:buffer'
import { u32At, writeU32 } from '../../bytes/bytes.js'
import { copyBytes, FastBuffer } from '../../bytes/copy-bytes.js'
import { slotOfKey } from '../../bytes/key-slot.js'
import { CaskadeError } from '../../errors/errors.js'
import { valueTag } from '../../interface/value-tag.js'
import {
  hiddenPrefix,
  hiddenPrefixBytes,
  hiddenSpace,
  slotMark,
  slotMarkBytes,
  writeSlotMark,
} from '../../keys/hidden-key-format.js'

/*
 * Binary format of a collection (hash, list, set, sorted set or stream): its head record, which is stored under the
 * user's key, and its B-tree pages. See docs/internals/engine/collections.md#collection-format.
 *
 *   head   format u8 | length, attributes | next page | id (8 bytes, if next page is not 0) | trees
 *   tree   count | root | if root is 0: length, leaf | else: height, pending count of first and last leaf (i32 each)
 *   page   entries: key length | value length | key | value. The value in an inner page is child u32 | count u32
 *
 * Numbers without a size are varints. The others are little-endian.
 */

/** The versions of a head record. Only pages under one of version 2 may have redo records: see redo-format.ts. */
const formats = { plain: 1, withRedo: 2 } as const
const signBit = 1 << 31
export const idBytes = 8
export const linkBytes = 8
export const noPage: Buffer = Buffer.alloc(0)

export interface TreeRoot {
  count: number
  /**
   * Page number of the B-tree's root. 0 or negative if the tree is a single leaf, stored inline in the record under the
   * collection's key.
   */
  root: number
  /** Number of levels of inner pages. 0 if the root is a leaf. */
  height: number
  /**
   * Member count changes not yet applied to the inner B-tree pages above the first and the last leaf. They are buffered
   * in the record under the collection's key, so that pushes and pops write no inner pages.
   */
  lackingFirst: number
  lackingLast: number
}

interface TreeHead extends TreeRoot {
  leaf: Buffer
}

export interface Head {
  /** Type-specific metadata, such as a stream's last id. */
  attributes: Buffer
  /**
   * The collection's 8-byte id, which is part of the keys of its B-tree pages. `undefined` if the collection has always
   * been small enough to need no page.
   */
  id: Buffer | undefined
  nextPage: number
  readonly trees: TreeHead[]
}

export const emptyRoot = (root: number): TreeRoot => ({ count: 0, root, height: 0, lackingFirst: 0, lackingLast: 0 })

/**
 * Error with the code `CASKADE_CORRUPTION`: a collection's records are readable but inconsistent, for example because a
 * page is missing or a count is wrong.
 */
export class DamagedCollection extends CaskadeError {}

export const damagedCollection = (what: string): CaskadeError =>
  new DamagedCollection('CASKADE_CORRUPTION', `a collection is damaged: ${what}`)

const varintBytes = (value: number): number => (value < 128 ? 1 : Math.ceil((32 - Math.clz32(value)) / 7))

export function writeVarint(bytes: Uint8Array, at: number, value: number): number {
  for (; value > 127; value >>>= 7) bytes[at++] = value | 128
  bytes[at] = value
  return at + 1
}

/** Offset just after the varint that `readVarint` read last. */
export let varintEnd = 0

export function readVarint(bytes: Uint8Array, at: number): number {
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

// Pooled memory for the keys and values that are copied out of collections

const poolBytes = 256 << 10
let pool: ArrayBufferLike = noPage.buffer
let poolOffset = poolBytes

/** Allocates like `Buffer.allocUnsafe`, but from a larger pool, because Node's pool holds only a few B-tree pages. */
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

/**
 * Calls `run(argument)`, then reuses the pooled memory of the keys, values and pages that were copied out of
 * collections during the call, while that memory is still in the CPU cache. No such copy may be used after `run`
 * returns.
 */
export function withShortLivedPages<Argument>(run: (argument: Argument) => void, argument: Argument): void {
  const poolBefore = pool
  const poolOffsetBefore = poolOffset
  try {
    run(argument)
  } finally {
    poolOffset = pool === poolBefore ? poolOffsetBefore : 0
  }
}

// Encoding and parsing of the entries in a B-tree page

/** Key offsets of the entry that `readEntry` parsed last. The value extends from `keyEnd` to the end of the entry. */
export const entryParts = { keyStart: 0, keyEnd: 0 }

/**
 * Parses the entry at offset `at`, stores its key offsets in `entryParts`, and returns the offset just after the entry.
 */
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

/**
 * Returns the first four bytes of a key, padded with zeros, as a signed integer. If the integers of two keys differ,
 * they compare in the same order as the keys.
 */
export function firstWordOf(key: Uint8Array, start: number, end: number): number {
  if (end - start >= 4)
    return ((key[start]! - 128) << 24) | (key[start + 1]! << 16) | (key[start + 2]! << 8) | key[start + 3]!
  let word = signBit
  for (let at = start; at < end; at++) word ^= key[at]! << (24 - 8 * (at - start))
  return word
}

/** Encoded size of an entry, in bytes, given the lengths of its key and value. */
export const entryBytes = (key: number, value: number): number => varintBytes(key) + varintBytes(value) + key + value

/** Writes the two lengths that begin an entry, and returns the offset at which the key goes. */
export const writeLengths = (page: Uint8Array, at: number, key: number, value: number): number =>
  writeVarint(page, writeVarint(page, at, key), value)

/** Reads the child page number from the inner page entry that ends at offset `end`. */
export const childBefore = (page: Uint8Array, end: number): number => u32At(page, end - linkBytes)
export const countBefore = (page: Uint8Array, end: number): number => u32At(page, end - 4)
export const setCountBefore = (page: Uint8Array, end: number, count: number): void =>
  void writeU32(page, end - 4, count)
export const setLinkBefore = (page: Uint8Array, end: number, child: number, count: number): void =>
  void writeU32(page, writeU32(page, end - linkBytes, child), count)

// Encoding of member hashes and sorted set scores

export const hashBytes = 4
export const scoreBytes = 8

const double = new DataView(new ArrayBuffer(scoreBytes))

/** Encodes a score so that byte order equals numeric order. -0 becomes 0. */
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

// Encoding of a collection's root (head) record, which is stored under the user's key. It consists of some leading
// fields, and then a description of each B-tree. Each function that reads or writes one of these returns its end
// offset.

/**
 * Maximum size of a collection's root (head) record, in bytes, excluding its type-specific attributes and inline B-tree
 * leaves.
 */
export const headBytesMax = 80

/**
 * Writes the fields of a collection's root (head) record that precede its B-trees. The collection's id begins at
 * `id[idStart]`.
 */
export function writeHeadStart(
  bytes: Uint8Array,
  attributes: Uint8Array,
  attributesLength: number,
  nextPage: number,
  id: Uint8Array,
  idStart: number,
  hasRedo: boolean,
): number {
  bytes[0] = hasRedo ? formats.withRedo : formats.plain
  const attributesEnd = copyBytes(attributes, 0, attributesLength, bytes, writeVarint(bytes, 1, attributesLength))
  const at = writeVarint(bytes, attributesEnd, nextPage)
  return nextPage === 0 ? at : copyBytes(id, idStart, idStart + idBytes, bytes, at)
}

/**
 * Writes one B-tree's section of a collection's root (head) record. If the tree is a single inline leaf, the caller
 * must append the leaf's bytes.
 */
export function writeTree(bytes: Uint8Array, start: number, tree: TreeRoot, leafLength: number): number {
  const { count, root, height, lackingFirst, lackingLast } = tree
  const at = writeVarint(bytes, writeVarint(bytes, start, count), Math.max(0, root))
  if (root <= 0) return writeVarint(bytes, at, leafLength)
  return writeU32(bytes, writeU32(bytes, writeVarint(bytes, at, height), lackingFirst), lackingLast)
}

/**
 * Output of the most recent `readHeadStart` and `readTree` calls, which parse a collection's root (head) record. If a
 * B-tree is a single leaf inside that record, the leaf extends from `leafStart` to the offset that `readTree` returns.
 */
export const headParts = { attributesStart: 0, attributesEnd: 0, nextPage: 0, idStart: 0, leafStart: 0 }

/**
 * Whether a record is the head of a collection whose pages may have redo records, which release 0.6.0 cannot read. Its
 * value begins at `bytes[start]`.
 */
export const hasRedoRecords = (tag: number, bytes: Uint8Array, start = 0): boolean =>
  tag >= valueTag.hash && tag < valueTag.page && bytes[start] === formats.withRedo

export function readHeadStart(bytes: Uint8Array, start: number, end: number): number {
  if (start === end || (bytes[start] !== formats.plain && bytes[start] !== formats.withRedo))
    throw damagedCollection(
      `its head record has format version ${bytes[start]}, but this release supports only 1 and 2`,
    )
  headParts.attributesStart = skipBytes(readVarint(bytes, start + 1), end)
  headParts.attributesEnd = varintEnd
  headParts.nextPage = readVarint(bytes, varintEnd)
  headParts.idStart = skipBytes(headParts.nextPage === 0 ? 0 : idBytes, end)
  return varintEnd
}

/**
 * Returns the offset of the collection's id in its root (head) record, or -1 if that record has no id or is corrupt.
 */
export function idInHead(head: Uint8Array): number {
  try {
    readHeadStart(head, 0, head.length)
  } catch {
    return -1
  }
  return headParts.nextPage === 0 ? -1 : headParts.idStart
}

/**
 * Parses one B-tree's section of a collection's root (head) record into `tree`, which must be as `emptyRoot` returns
 * it.
 */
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

/**
 * Decodes the value of a collection's head record, the record stored under the user's key. The result holds copies of
 * the bytes.
 *
 * @throws `DamagedCollection` if the head is truncated or has an unknown format.
 */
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

/**
 * Advances `varintEnd` past `length` bytes of the record being parsed, and returns the offset at which those bytes
 * begin.
 */
function skipBytes(length: number, end: number): number {
  varintEnd += length
  if (varintEnd > end) throw damagedCollection('its head record is too short')
  return varintEnd - length
}

// Keys of a collection's internal records: its B-tree pages, and the owner record, which maps its id back to its key

/**
 * Key length of an owner record (which maps a collection's id back to its key), in bytes. The prefix shared by the keys
 * of a collection's B-tree pages has the same length.
 */
export const ownerKeyBytes: number = hiddenPrefixBytes + slotMarkBytes + idBytes
const pagePrefix = hiddenPrefix(hiddenSpace.page)

/** Offset of the collection's id in the keys of its internal records (B-tree pages and owner record). */
export const idAt: number = ownerKeyBytes - idBytes

/**
 * Writes the part of a B-tree page's key that precedes the collection's id: the prefix of all page keys, and a hash tag
 * (`slotMark`) that puts the page in the same hash slot as the collection's `key`.
 */
export function writePagesSlot(prefix: Uint8Array, key: Uint8Array): void {
  writeSlotMark(prefix, copyBytes(pagePrefix, 0, hiddenPrefixBytes, prefix, 0), slotMark(slotOfKey(key, 0, key.length)))
}

/** Returns the prefix shared by all page keys of the collection with this key and id. */
export function pagesPrefix(key: Uint8Array, id: Uint8Array): Buffer {
  const prefix = allocatePooled(ownerKeyBytes)
  writePagesSlot(prefix, key)
  prefix.set(id, idAt)
  return prefix
}

export const pageNumberBytesMax = 5

/**
 * Appends a page number to a page key prefix, which must have spare capacity. Returns the length of the resulting key.
 */
export const writePageNumber = (prefix: Uint8Array, page: number): number => writeVarint(prefix, ownerKeyBytes, page)

/** Returns the key under which a collection's page is stored. `prefix` is the collection's `pagesPrefix`. */
export function pageKey(prefix: Uint8Array, page: number): Buffer {
  const key = allocatePooled(ownerKeyBytes + varintBytes(page))
  key.set(prefix)
  writePageNumber(key, page)
  return key
}

/** Returns the page number in the key of a collection's page. */
export const pageNumberOf = (key: Uint8Array): number => readVarint(key, ownerKeyBytes)

/**
 * Given the key of any internal record of a collection, replaces the byte that identifies the kind of record. With
 * `hiddenSpace.owner`, the result is the key of the record that maps the collection's id to the user's key. With
 * `hiddenSpace.page`, it is the key prefix of the collection's B-tree pages.
 */
export function inSpace(key: Uint8Array, space: number): Buffer {
  const other = Buffer.from(key.subarray(0, ownerKeyBytes))
  other[hiddenPrefixBytes - 1] = space
  return other
}
