/* Constants of Redis's RDB format. See docs/internals/rdb-format.md. */

export const valueType = {
  string: 0,
  list: 1,
  set: 2,
  zsetTextScores: 3,
  hash: 4,
  zset: 5,
  module: 7,
  hashZipmap: 9,
  listZiplist: 10,
  intset: 11,
  zsetZiplist: 12,
  hashZiplist: 13,
  quicklist: 14,
  stream1: 15,
  hashListpack: 16,
  zsetListpack: 17,
  quicklist2: 18,
  stream2: 19,
  setListpack: 20,
  stream3: 21,
  /** From 22 upwards, Redis and Valkey assign different meanings to type numbers. Valkey uses only 22. */
  hashTtlPreGa: 22,
  hashTtlListpackPreGa: 23,
  hashTtl: 24,
  hashTtlListpack: 25,
  stream4: 26,
  stream5: 27,
  array: 28,
} as const

export const opcode = {
  /** Introduces metadata that a Redis module has attached to the next key. Valkey does not have this opcode. */
  keyMetadata: 243,
  slotInfo: 244,
  functions: 245,
  moduleAux: 247,
  idle: 248,
  frequency: 249,
  aux: 250,
  resizeDb: 251,
  expiryMs: 252,
  expirySeconds: 253,
  database: 254,
  end: 255,
} as const

/** The RDB version that Caskade writes. Redis 7.0 and later, and Valkey, can read it. */
export const writtenVersion = 10
export const valkeyVersionMin = 80

export const streamEntryFlag = { deleted: 1, sameFields: 2 } as const

/**
 * Imported stream counters are lowered to this value. Redis's counters have 63 bits but Caskade's only 53, and this cap
 * leaves room for increments. Such large values do occur: Redis's `XNACK FATAL` sets a delivery count to the maximum.
 */
export const counterMax: number = 2 ** 52
export const counterText = (count: number): string => `${Math.min(count, counterMax)}`

/**
 * Messages about Redis features that an imported key loses, shared by imports from RDB files and from replicated
 * commands.
 */
export const keyWarning = {
  expiringFields: 'it has fields with their own expiry, which Caskade does not support',
  producers: 'the ids by which XADD IDMP finds repeated entries are not kept',
  released: 'entries that XNACK has released are pending for a consumer with the empty name',
} as const

/** One argument of a Redis command. Strings are encoded as UTF-8. */
export type Argument = string | Uint8Array

export const isRdb = (start: string): boolean => /^(?:REDIS\d{4}|VALKEY\d{3})/.test(start)

export const appendOnlyAdvice =
  'start redis-server with it and --appendonly yes, then run "caskade import --from redis://127.0.0.1"'

/** Returns the size in bytes of the trailing length that follows a listpack entry of `length` bytes. */
export const backLengthBytes = (length: number): number =>
  length <= 127 ? 1 : length < 16_383 ? 2 : length < 2_097_151 ? 3 : length < 268_435_455 ? 4 : 5

/** Thrown for input that is not valid RDB data. */
export class RdbError extends Error {
  override readonly name = 'RdbError'
}

/**
 * Thrown for an unknown value type or opcode, which a later Redis may have written. Reading cannot continue, because
 * the item's length is unknown.
 */
export class UnknownTypeError extends RdbError {}
