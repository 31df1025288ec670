/**
 * What a record's `tag` says about its value. The server and the `caskade` package follow it, so that each can read
 * what the other wrote.
 */
export const valueTag = {
  /** Bytes as a Redis client sent them: text if they are UTF-8. */
  raw: 0,
  /** A string, as UTF-8. */
  text: 1,
  /** Another JSON value, as its text. */
  json: 2,
  /** Bytes. */
  binary: 3,
  /** The heads of collections. */
  hash: 8,
  list: 9,
  set: 10,
  zset: 11,
  stream: 12,
  /** A page of a collection, or its owner record. */
  page: 13,
  /** History and indexes: see `derivedKeys`. */
  derived: 14,
  /** What a cluster notes for its transactions. Nobody else writes such records, and listings leave them out. */
  hidden: 15,
} as const
