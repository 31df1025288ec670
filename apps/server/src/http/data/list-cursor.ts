import { hash } from 'node:crypto'
import { RequestError } from '../../keyspace/request-error.js'

/**
 * Encodes a pagination cursor: the format letter `a`, followed by the page's last key in base64url. The node keeps no
 * state for cursors.
 */
export function encodeCursor(lastKey: Uint8Array): string {
  return `a${Buffer.from(lastKey.buffer, lastKey.byteOffset, lastKey.byteLength).toString('base64url')}`
}

export function decodeCursor(cursor: string): Buffer {
  const key = Buffer.from(cursor.slice(1), 'base64url')
  if (encodeCursor(key) !== cursor || key.length === 0)
    throw new RequestError(
      'CASKADE_BAD_REQUEST',
      '"cursor" is invalid: pass the cursor of the previous page, or omit it for the first page',
    )
  return key
}

/**
 * Longest key that a cursor contains in full. The limit exists because a cursor must fit within a request's header size
 * limit.
 */
const inlineKeyBytesMax = 8192
const hashBytes = 32

/**
 * Returns the cursor for the page after `key`. For a key longer than `inlineKeyBytesMax`, it is the letter `b`,
 * followed by the key's first bytes and its SHA-256 in base64url.
 */
export function cursorAfter(key: Uint8Array): string {
  if (key.length <= inlineKeyBytesMax) return encodeCursor(key)
  const digest = hash('sha256', key, 'buffer')
  return `b${Buffer.concat([key.subarray(0, inlineKeyBytesMax), digest]).toString('base64url')}`
}

/**
 * Returns the key that a pagination cursor refers to. For a long key, the cursor has only a prefix and a hash, so the
 * key is looked up with `visitKeys`. That function must call `visit` for each key with the given prefix, until `visit`
 * returns false.
 */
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
  throw new RequestError(
    'CASKADE_BAD_REQUEST',
    '"cursor" is no longer valid, because the key that it refers to has been deleted: restart the listing',
  )
}
