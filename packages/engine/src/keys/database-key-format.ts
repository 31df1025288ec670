import { crc16 } from '../bytes/key-slot.js'

/* Maps Redis's numbered databases to key prefixes in one store. See docs/internals/server.md#database-key-format. */

/** Number of logical databases that Redis clients can choose with `SELECT`. */
export const databaseCount = 16

const commonPrefix = Buffer.from('\0caskade\0db')

/** The key range that holds all keys of Redis databases 1 to 15, and no key of database 0. */
export const databaseKeys: { readonly gte: Uint8Array; readonly lt: Uint8Array } = {
  gte: commonPrefix,
  lt: Buffer.from('\0caskade\0dc'),
}

/**
 * The prefix of each Redis database's keys in the store, indexed by database number. Each non-empty prefix ends with
 * its own CRC16, which makes its CRC 0, so a key hashes to the same slot in every database.
 */
export const databasePrefixes: readonly Uint8Array[] = Array.from({ length: databaseCount }, (_, database) => {
  if (database === 0) return new Uint8Array()
  const crc = crc16(Uint8Array.of(...commonPrefix, database), 0, commonPrefix.length + 1)
  return Uint8Array.of(...commonPrefix, database, crc >> 8, crc & 255)
})

/**
 * Returns the Redis database number of a stored key, or -1 if the key lies in `databaseKeys` but belongs to no
 * database.
 */
export function databaseOfKey(bytes: Uint8Array, start = 0, end: number = bytes.length): number {
  if (bytes[start] !== 0 || commonPrefix.compare(bytes, start, Math.min(end, start + commonPrefix.length)) !== 0)
    return 0
  const database = bytes[start + commonPrefix.length]!
  const prefix = database > 0 ? databasePrefixes[database] : undefined
  if (prefix === undefined || end - start <= prefix.length) return -1
  return prefix.every((byte, i) => byte === bytes[start + i]) ? database : -1
}
