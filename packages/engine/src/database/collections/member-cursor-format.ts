import { CaskadeError } from '../../errors/errors.js'
import { collectionTypeOf } from './collection.js'

/*
 * Pagination cursor for a collection's members. It is self-contained, so nodes keep no state for it. It gives a
 * position as a truncated B-tree key (the anchor), and a number of members to skip from that key. The encoding is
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
   * Number of members between the truncated B-tree key `anchor` and the cursor's position. It is needed because several
   * members can have the same truncated key. If `anchor` is empty, it counts from the collection's first member.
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
    'invalid cursor: pass the value of "next" or "previous" from an earlier response, or no cursor for the ' +
      'first page',
  )
}
