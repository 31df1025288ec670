import { createHash } from 'node:crypto'
import { RequestError } from '../keyspace/request-error.js'

/**
 * A cursor is the last key of a page in base64url, after the letter `a` for this format. The node keeps no state for
 * it.
 */
export function encodeCursor(lastKey: Uint8Array): string {
  return `a${Buffer.from(lastKey.buffer, lastKey.byteOffset, lastKey.byteLength).toString('base64url')}`
}

export function decodeCursor(cursor: string): Buffer {
  const key = Buffer.from(cursor.slice(1), 'base64url')
  if (encodeCursor(key) !== cursor || key.length === 0)
    throw new RequestError(
      'CASKADE_BAD_REQUEST',
      'this is no cursor of this API: pass "cursor" from the previous page, or none for the first page',
    )
  return key
}

/** A cursor must fit into the headers of a request. */
const inlineKeyBytesMax = 8192
const hashBytes = 32

/** For a longer key, the cursor is the letter `b`, and in base64url the start of the key and its SHA-256. */
export function cursorAfter(key: Uint8Array): string {
  if (key.length <= inlineKeyBytesMax) return encodeCursor(key)
  const hash = createHash('sha256').update(key).digest()
  return `b${Buffer.concat([key.subarray(0, inlineKeyBytesMax), hash]).toString('base64url')}`
}

/** `visitKeys` calls `visit` for the keys with a prefix, until that returns false. */
export async function keyOfCursor(
  cursor: string,
  visitKeys: (prefix: Uint8Array, visit: (entry: { key: Uint8Array }) => boolean) => Promise<void>,
): Promise<Uint8Array> {
  const bytes = cursor.startsWith('b') ? Buffer.from(cursor.slice(1), 'base64url') : undefined
  if (bytes?.length !== inlineKeyBytesMax + hashBytes) return decodeCursor(cursor)
  let found: Uint8Array | undefined
  await visitKeys(bytes.subarray(0, inlineKeyBytesMax), ({ key }) => {
    if (cursorAfter(key) === cursor) found = key
    return found === undefined
  })
  if (found !== undefined) return found
  throw new RequestError('CASKADE_BAD_REQUEST', 'the long key at which the previous page ended is gone: list again')
}
