/**
 * The conventional values of a record's `tag`, which identify the type of its value. The server and the `caskade`
 * package both follow them, so that each can read what the other wrote.
 */
export const valueTag = {
  /** Bytes as a Redis client sent them, treated as text if they are valid UTF-8. */
  raw: 0,
  /** A string, encoded as UTF-8. */
  text: 1,
  /** A JSON value other than a string, stored as JSON text. */
  json: 2,
  /** Binary data. */
  binary: 3,
  /**
   * The root (head) record of a Redis hash, stored under the user's key. The tags `list`, `set`, `zset` and `stream`
   * mark the root records of the other collection types.
   */
  hash: 8,
  list: 9,
  set: 10,
  zset: 11,
  stream: 12,
  /** An internal record of a collection: a B-tree page, or the record that maps the collection's id back to its key. */
  page: 13,
  /** A history record or an index entry. See `derivedKeys`. */
  derived: 14,
  /**
   * A cluster's internal transaction record. Only the cluster writes such records, and key scans for clients omit them.
   */
  hidden: 15,
} as const
