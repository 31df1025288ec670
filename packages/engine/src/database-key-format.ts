import { crc16 } from './bytes/key-slot.js'

/* docs/server/internals.md#database-key-format */

/** A server has so many databases for Redis clients. */
export const databaseCount = 16

const commonPrefix = Buffer.from('\0caskade\0db')

/** The keys of databases 1 to 15 are in this range, and none of database 0. */
export const databaseKeys: { readonly gte: Uint8Array; readonly lt: Uint8Array } = {
  gte: commonPrefix,
  lt: Buffer.from('\0caskade\0dc'),
}

/**
 * By database: what its keys begin with in the store. Bytes that end with their own CRC have the CRC 0, so a key has the
 * same slot with each prefix.
 */
export const databasePrefixes: readonly Uint8Array[] = Array.from({ length: databaseCount }, (_, database) => {
  if (database === 0) return new Uint8Array()
  const crc = crc16(Uint8Array.of(...commonPrefix, database), 0, commonPrefix.length + 1)
  return Uint8Array.of(...commonPrefix, database, crc >> 8, crc & 255)
})

/** The database of a key in the store. -1: it is in the range `databaseKeys`, but of no database. */
export function databaseOfKey(bytes: Uint8Array, start = 0, end: number = bytes.length): number {
  if (bytes[start] !== 0 || commonPrefix.compare(bytes, start, Math.min(end, start + commonPrefix.length)) !== 0)
    return 0
  const database = bytes[start + commonPrefix.length]!
  const prefix = database > 0 ? databasePrefixes[database] : undefined
  if (prefix === undefined || end - start <= prefix.length) return -1
  return prefix.every((byte, i) => byte === bytes[start + i]) ? database : -1
}
