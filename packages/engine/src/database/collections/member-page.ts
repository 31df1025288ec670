import { prefixSuccessor } from '../../bytes/bytes.js'
import type { Collection, CollectionType } from './collection.js'
import { hashBytes, noPage } from './collection-format.js'
import { anchorBytesMax, encodeMemberCursor, type MemberCursor } from './member-cursor-format.js'
import { type MemberPreview, previewMember } from './member-preview.js'
import { Fields } from './members.js'
import type { Tree } from './tree.js'
import type { TreeCursor } from './tree-cursor.js'

/*
 * Keyset pagination over a collection's members, in both directions. Each page of results needs only a few B-tree
 * searches, however far into the collection it lies. Writes elsewhere in the collection do not shift the page. Lists
 * and small hashes have no key order, and are paginated by numeric position instead.
 */

/**
 * A page of members ends once this many stored bytes have been read, or `jsonBytesMax` bytes of JSON have been
 * produced.
 */
const readBytesMax = 4 << 20
const jsonBytesMax = 256 << 10

export interface MemberPage {
  type: CollectionType
  /** The number of members in the whole collection. */
  size: number
  /**
   * Zero-based position of this page's first member. Absent for sets and large hashes, whose B-trees store no subtree
   * counts.
   */
  offset?: number
  members: MemberPreview[]
  previous?: string
  next?: string
  /** Set if the cursor was issued for another collection type or member order, in which case this is the first page. */
  restarted?: true
}

/** An argument of `Tree.cursorAt`: a rank, or a key, which denotes the position before that key. */
type TreePosition = number | Uint8Array
type AnchoredPosition = Pick<MemberCursor, 'anchor' | 'skip'>

const keyOf = ({ bytes, keyStart, keyEnd }: TreeCursor): Buffer =>
  Buffer.from(bytes.buffer, bytes.byteOffset + keyStart, keyEnd - keyStart)
const anchorOf = (key: Buffer): Buffer => key.subarray(0, anchorBytesMax)
const justAfter = (key: Buffer): Buffer => Buffer.concat([key, Uint8Array.of(0)])

function positionOf(tree: Tree, { anchor, skip }: AnchoredPosition): TreePosition {
  if (anchor.length === 0) return Math.min(skip, tree.count)
  if (tree.cursor.isCounted) {
    const end = anchor.length < anchorBytesMax ? justAfter(anchor) : prefixSuccessor(anchor)
    return Math.min(tree.rankOf(anchor) + skip, end === undefined ? tree.count : tree.rankOf(end))
  }
  // Skip the members that share the truncated key `anchor`, one by one. There are few: keys of sets and large hashes
  // start with a hash of the member, so their truncated keys are equal only after a hash collision.
  let position = anchor
  const entry = tree.cursorAt(anchor)
  for (let i = 0; i < skip && entry.next() && anchorOf(keyOf(entry)).equals(anchor); i++)
    position = justAfter(keyOf(entry))
  return position
}

/** Returns the position just before the member with this key, as a truncated key and a number of members to skip. */
function anchoredBefore(tree: Tree, key: Buffer): AnchoredPosition {
  const anchor = anchorOf(key)
  if (anchor.length === key.length) return { anchor, skip: 0 }
  if (tree.cursor.isCounted) return { anchor, skip: tree.rankOf(key) - tree.rankOf(anchor) }
  let skip = 0
  for (const entry = tree.cursorAt(anchor); entry.next() && keyOf(entry).compare(key) < 0;) skip++
  return { anchor, skip }
}

interface PageMember {
  readonly key: Buffer
  readonly member: MemberPreview
}

/** Reads up to `limit` members from a position, in either direction. The result is always in tree order. */
function readMembers(
  { type, trees }: Collection,
  nameAt: number,
  from: TreePosition,
  isReverse: boolean,
  limit: number,
): PageMember[] {
  const entries: PageMember[] = []
  const entry = trees[0]!.cursorAt(from)
  let readBytes = 0
  let jsonBytes = 0
  while (entries.length < limit && readBytes < readBytesMax && jsonBytes < jsonBytesMax) {
    if (!(isReverse ? entry.previous() : entry.next())) break
    const member = previewMember(type, entry, nameAt)
    entries.push({ key: Buffer.from(keyOf(entry)), member })
    readBytes += entry.end - entry.keyStart
    jsonBytes += Buffer.byteLength(JSON.stringify(member))
  }
  return isReverse ? entries.reverse() : entries
}

/** Reads a page of 1 to `limit` members. Only an empty stream yields an empty page. */
export function readMemberPage(collection: Collection, cursor: MemberCursor | undefined, limit: number): MemberPage {
  const { type, tag, size } = collection
  const tree = collection.trees[0]!
  const nameAt = type === 'hash' ? new Fields(collection).nameAt : hashBytes
  const isByRank = type === 'list' || nameAt === 0
  const isUsable = cursor?.tag === tag && (cursor.anchor.length === 0) === isByRank

  let isReverse = isUsable && cursor.isReverse
  const from = isUsable ? positionOf(tree, cursor) : 0
  let entries = readMembers(collection, nameAt, from, isReverse, limit)
  if (entries.length === 0) {
    // All members in the requested direction have been removed. Read in the opposite direction instead, which returns
    // the collection's last page (or its first, if the request was backwards).
    isReverse = !isReverse
    entries = readMembers(collection, nameAt, from, isReverse, limit)
  }

  const page: MemberPage = { type, size, members: entries.map(({ member }) => member) }
  if (cursor !== undefined && !isUsable) page.restarted = true
  if (typeof from === 'number' && (isByRank || tree.cursor.isCounted))
    page.offset = isReverse ? from - entries.length : from
  if (entries.length === 0) return page

  const { offset } = page
  const before = (index: number): AnchoredPosition =>
    isByRank ? { anchor: noPage, skip: offset! + index } : anchoredBefore(tree, entries[index]!.key)
  if (offset === undefined ? tree.cursorAt(entries[0]!.key).previous() : offset > 0)
    page.previous = encodeMemberCursor({ tag, isReverse: true, ...before(0) })
  if (offset === undefined ? tree.cursorAt(justAfter(entries.at(-1)!.key)).next() : offset + entries.length < size) {
    const { anchor, skip } = before(entries.length - 1)
    page.next = encodeMemberCursor({ tag, isReverse: false, anchor, skip: skip + 1 })
  }
  return page
}
