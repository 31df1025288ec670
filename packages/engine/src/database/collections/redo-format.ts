import { copyBytes } from '../../bytes/copy-bytes.js'
import { hashKey } from '../../bytes/key-hash.js'
import { damagedCollection, ownerKeyBytes, pageKey, readVarint, varintEnd, writeVarint } from './collection-format.js'
import type { BytesWithView } from './scratch.js'

/*
 * A redo record lists the changes of one B-tree page since that page was written.
 * See docs/internals/engine/collections.md#redo-format.
 *
 *   page   0x80 0x00 | entries. No entry begins like that, because a varint never ends in a zero byte
 *   key    the page's key | 0x00
 *   value  low 16 bits of the entries' hash | edits, oldest first, each: offset | removed length | added length | added bytes
 */

/** The start of a stored page that has a redo record. */
export const redoMark: Uint8Array = Uint8Array.of(0x80, 0)
export const redoBytesMax = 256
/** The manifest version of a store with redo records, which locks out release 0.6.0. */
export const redoManifestVersion = 8
const hashBytes = 2
/** The three numbers of an edit take at least this many bytes, so it is no shorter to skip as many equal ones. */
const gapBytes = 3
const editHeaderBytesMax = 6

export const hasRedoMark = (bytes: Uint8Array, start: number, end: number): boolean =>
  end - start >= redoMark.length && bytes[start] === redoMark[0] && bytes[start + 1] === redoMark[1]

/** Extends the page key `key[0, end)`, which must have spare capacity, to that of its redo record. Returns the length. */
export function writeRedoSuffix(key: Uint8Array, end: number): number {
  key[end] = 0
  return end + 1
}

/** Returns the key of a page's redo record. `prefix` is the collection's `pagesPrefix`. */
export const redoKey = (prefix: Uint8Array, page: number): Buffer =>
  Buffer.concat([pageKey(prefix, page), Uint8Array.of(0)])

/** Given the key of a page or of a redo record, returns whether it is the latter. */
export function isRedoKey(key: Uint8Array): boolean {
  readVarint(key, ownerKeyBytes)
  return varintEnd < key.length
}

/** Returns how many of the first `length` bytes at two addresses are equal, from the front. */
function commonPrefix(a: DataView, aStart: number, b: DataView, bStart: number, length: number): number {
  let at = 0
  while (at + 4 <= length && a.getInt32(aStart + at, true) === b.getInt32(bStart + at, true)) at += 4
  while (at < length && a.getUint8(aStart + at) === b.getUint8(bStart + at)) at++
  return at
}

function commonSuffix(a: DataView, aEnd: number, b: DataView, bEnd: number, length: number): number {
  let at = 0
  while (at + 4 <= length && a.getInt32(aEnd - at - 4, true) === b.getInt32(bEnd - at - 4, true)) at += 4
  while (at < length && a.getUint8(aEnd - at - 1) === b.getUint8(bEnd - at - 1)) at++
  return at
}

/** The output of `encodeEdits`. */
export const edits: Uint8Array = new Uint8Array(redoBytesMax + editHeaderBytesMax)

/**
 * Encodes into `edits` what turns a page of less than 16 KiB into another. Returns the length, which is 0 if the pages
 * are equal, and infinite if it would exceed `redoBytesMax`.
 */
export function encodeEdits(
  before: DataView,
  from: number,
  oldLength: number,
  { bytes, view }: BytesWithView,
  page: number,
  length: number,
): number {
  const shorter = Math.min(oldLength, length)
  let start = commonPrefix(before, from, view, page, shorter)
  if (length !== oldLength) {
    const kept = commonSuffix(before, from + oldLength, view, page + length, shorter - start)
    return writeEdit(0, start, oldLength - kept - start, bytes, page + start, length - kept - start)
  }
  let at = 0
  while (start < length && at <= redoBytesMax) {
    let end = start
    let equal = 0
    while (equal <= gapBytes && end + equal < length) {
      end += equal + 1
      equal = commonPrefix(before, from + end, view, page + end, length - end)
    }
    at = writeEdit(at, start, end - start, bytes, page + start, end - start)
    start = end + equal
  }
  return at
}

function writeEdit(
  at: number,
  offset: number,
  removed: number,
  source: Uint8Array,
  start: number,
  added: number,
): number {
  const addedAt = writeVarint(edits, writeVarint(edits, writeVarint(edits, at, offset), removed), added)
  if (addedAt + added > redoBytesMax) return Number.POSITIVE_INFINITY
  return copyBytes(source, start, start + added, edits, addedAt)
}

/**
 * Writes a redo record without edits at `bytes[at]`, for the page `bytes[start, end)`. Returns its length. It names its
 * page, because a repair can bring back an older version of either.
 */
export function beginRedo(bytes: Uint8Array, at: number, start: number, end: number): number {
  const hash = hashKey(bytes, start, end)
  bytes[at] = hash
  bytes[at + 1] = hash >>> 8
  return hashBytes
}

const misfit = (): Error => damagedCollection('a redo record does not fit its page')

/**
 * Applies the redo record `redo[start, end)` to `page[0, length)`, which must have `redoBytesMax` spare bytes. Returns
 * the new length.
 */
export function applyEdits(page: Uint8Array, length: number, redo: Uint8Array, start: number, end: number): number {
  if (end - start < hashBytes || end - start > redoBytesMax) throw misfit()
  if ((redo[start]! | (redo[start + 1]! << 8)) !== (hashKey(page, 0, length) & 0xffff)) throw misfit()
  for (let at = start + hashBytes; at < end;) {
    const offset = readVarint(redo, at)
    const removed = readVarint(redo, varintEnd)
    const added = readVarint(redo, varintEnd)
    at = varintEnd + added
    if (at > end || offset + removed > length) throw misfit()
    if (added !== removed) page.copyWithin(offset + added, offset + removed, length)
    copyBytes(redo, at - added, at, page, offset)
    length += added - removed
  }
  return length
}
