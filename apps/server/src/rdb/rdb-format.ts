/* docs/server/rdb-format.md */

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
  /** From here on, Redis and Valkey give a number different meanings. Valkey has only this one. */
  hashTtlPreGa: 22,
  hashTtlListpackPreGa: 23,
  hashTtl: 24,
  hashTtlListpack: 25,
  stream4: 26,
  stream5: 27,
  array: 28,
} as const

export const opcode = {
  /** Only in Redis. */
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

/** The version that is written. Redis 7.0 and later, and Valkey, read it. */
export const writtenVersion = 10
export const valkeyVersionMin = 80

export const streamEntryFlag = { deleted: 1, sameFields: 2 } as const

/** Redis's counters of a stream have 63 bits, and ours 53, with room to count on. XNACK FATAL sets one to its highest value. */
export const counterMax: number = 2 ** 52
export const counterText = (count: number): string => `${Math.min(count, counterMax)}`

/** What is said of a key, whether it comes in a file or by a command. */
export const keyWarning = {
  expiringFields: 'its fields expire',
  producers: 'the ids by which XADD IDMP finds repeated entries are not kept',
  released: 'entries that XNACK has released are pending for a consumer with the empty name',
} as const

/** A word of a command. A string is UTF-8. */
export type Argument = string | Uint8Array

export const isRdb = (start: string): boolean => /^(?:REDIS\d{4}|VALKEY\d{3})/.test(start)

export const appendOnlyAdvice =
  'start redis-server with it and --appendonly yes, then run "caskade import --from redis://127.0.0.1"'

/** After an entry of a listpack, its length takes so many bytes. */
export const backLengthBytes = (length: number): number =>
  length <= 127 ? 1 : length < 16_383 ? 2 : length < 2_097_151 ? 3 : length < 268_435_455 ? 4 : 5

/** The bytes are not what Redis writes. */
export class RdbError extends Error {
  override readonly name = 'RdbError'
}

/** A later Redis may have written it. Where it ends is unknown. */
export class UnknownTypeError extends RdbError {}
