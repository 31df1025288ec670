import { hash } from 'node:crypto'
import { crc32 } from 'node:zlib'
import { CaskadeError } from '../../errors/errors.js'
import { bufferOf, bytesOf } from './index-key-format.js'
import type { IndexShape } from './index-shape.js'

// The cursors of queries and checks: docs/internals/engine/indexes.md#query-cursor-format.

const checkBytes = 4
/** A cursor has at most so many bytes of its row's values, and a hash of longer ones. */
const headBytesMax = 2048
const hashBytes = 16
/** A zero byte, and the lengths (u16) of the group and the head. */
const groupHeaderBytes = 5

/** The place after which a query continues. */
export interface CursorPosition {
  /** It is incomplete if there is a `hash`. */
  readonly rank: string
  /** Within a group, the parts of the rank: the group, the beginning of the values, and the record's name. */
  readonly group?: string | undefined
  readonly head?: string
  readonly name?: string
  /** The hash of the values, if `head` is not all of them. */
  readonly hash?: string | undefined
  /** Then also that of the next row's values, or of the empty string if they have another head. */
  readonly nextHash?: string | undefined
}

export const hashOfValues = (values: string): string =>
  hash('sha256', bytesOf(values), 'buffer').toString('latin1', 0, hashBytes)

/** `nextValues` are those of the next row, or empty if it belongs to another group. */
export function encodeGroupPosition(group: string, values: string, name: string, nextValues: string): Uint8Array {
  const head = values.slice(0, headBytesMax)
  const hashes =
    head.length < headBytesMax ? '' : hashOfValues(values) + hashOfValues(nextValues.startsWith(head) ? nextValues : '')
  const bytes = bytesOf('\0'.repeat(groupHeaderBytes) + group + head + hashes + name)
  bytes.writeUInt16LE(group.length, 1)
  bytes.writeUInt16LE(head.length, 3)
  return bytes
}

export function decodePosition(position: Uint8Array): CursorPosition {
  const bytes = bufferOf(position)
  const text = bytes.toString('latin1')
  if (bytes[0] !== 0 || bytes.length < groupHeaderBytes) return { rank: text }
  const headAt = groupHeaderBytes + bytes.readUInt16LE(1)
  const hashAt = headAt + bytes.readUInt16LE(3)
  const nameAt = hashAt + (hashAt - headAt === headBytesMax ? 2 * hashBytes : 0)
  const [group, head, name] = [text.slice(groupHeaderBytes, headAt), text.slice(headAt, hashAt), text.slice(nameAt)]
  const parts = { rank: group + head + name, group, head, name }
  if (nameAt === hashAt) return parts
  return { ...parts, hash: text.slice(hashAt, hashAt + hashBytes), nextHash: text.slice(hashAt + hashBytes, nameAt) }
}

/**
 * Encodes a checksum and a position as base64url. The checksum also covers the index name and `purpose`, so that other
 * queries reject the cursor.
 */
export function encodeCursor({ name }: IndexShape, purpose: string, position: Uint8Array): string {
  const bytes = Buffer.allocUnsafe(checkBytes + position.length)
  bytes.writeUInt32LE(crc32(position, crc32(`${name} ${purpose}`)))
  bytes.set(position, checkBytes)
  return bytes.toString('base64url')
}

/** Returns `undefined` if the cursor has another purpose. */
export function positionIn(shape: IndexShape, purpose: string, cursor: string): Uint8Array | undefined {
  const position = Buffer.from(cursor, 'base64url').subarray(checkBytes)
  return encodeCursor(shape, purpose, position) === cursor ? position : undefined
}

export function decodeCursor(shape: IndexShape, purpose: string, cursor: string): Uint8Array {
  const position = positionIn(shape, purpose, cursor)
  if (position !== undefined) return position
  throw new CaskadeError(
    'CASKADE_BAD_CURSOR',
    'this cursor belongs to another query: use it with the same index, values and direction as the page that ' +
      'returned it',
  )
}
