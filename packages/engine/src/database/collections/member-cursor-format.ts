import { CaskadeError } from '../../errors.js'
import { collectionTypeOf } from './collection.js'

/*
 * Pagination cursor for a collection's members. It is self-contained, so nodes keep no state for it. The encoding is
 * base64url, with little-endian numbers:
 *
 *   version u8 = 1 | tag of the collection u8 | backward u8 | skip u32 | length of the anchor u16 | anchor
 */

/** A position between two members, and the direction in which to read from it. */
export interface MemberCursor {
  readonly tag: number
  readonly isReverse: boolean
  /**
   * The B-tree key from which the position is counted, truncated to `anchorBytesMax`. Empty for lists and small hashes,
   * which are not ordered by key.
   */
  readonly anchor: Buffer
  /**
   * Number of members to skip from `anchor` to reach the position. Several members can have the same truncated key, and
   * this counts those before the position. If `anchor` is empty, it counts all members before the position.
   */
  readonly skip: number
}

export const anchorBytesMax = 256
const version = 1
const headerBytes = 9

export function encodeMemberCursor({ tag, isReverse, anchor, skip }: MemberCursor): string {
  const header = Buffer.alloc(headerBytes)
  header.set([version, tag, Number(isReverse)])
  header.writeUInt32LE(skip, 3)
  header.writeUInt16LE(anchor.length, 7)
  return Buffer.concat([header, anchor]).toString('base64url')
}

export function decodeMemberCursor(text: string): MemberCursor {
  const bytes = Buffer.from(text, 'base64url')
  const anchor = bytes.subarray(headerBytes)
  if (bytes.length >= headerBytes && anchor.length <= anchorBytesMax && collectionTypeOf(bytes[1]!) !== undefined) {
    const cursor = { tag: bytes[1]!, isReverse: bytes[2] === 1, anchor, skip: bytes.readUInt32LE(3) }
    if (encodeMemberCursor(cursor) === text) return cursor
  }
  throw new CaskadeError(
    'CASKADE_BAD_CURSOR',
    'invalid cursor: pass "next" or "previous" from a page of members, or no cursor for the first page',
  )
}
