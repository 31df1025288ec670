import { noPage } from './collection-format.js'
import { decodeStreamId, encodeNumbers, encodeStreamId, type Stream, type StreamId, streamIdMax } from './stream.js'
import type { Tree, TreeEntry } from './tree.js'

/* Consumer groups, which are stored in a stream's second tree. See docs/internals/engine/collections.md#streams. */

/** Entry types in the B-tree that holds a stream's consumer groups. The type is the first byte of each key. */
const kind = { group: 0, consumer: 1, pending: 2, pendingOfConsumer: 3 } as const

/** A consumer in a stream's consumer group. */
export interface Consumer {
  readonly name: Buffer
  /** Time of the consumer's last attempt to read or claim entries, in milliseconds since the epoch. */
  seenMs: number
  /**
   * Time at which the consumer last received an entry that became pending, in milliseconds since the epoch. -1 if it
   * never has.
   */
  activeMs: number
  /** Number of entries that were delivered to the consumer and are not yet acknowledged. */
  pending: number
}

/** A stream entry that has been delivered to a consumer, but not yet acknowledged. */
export interface PendingEntry {
  readonly id: StreamId
  readonly consumer: Buffer
  /** Time of the last delivery, in milliseconds since the epoch. */
  readonly deliveredMs: number
  readonly deliveries: number
}

function lengthPrefixed(name: Uint8Array): Buffer {
  const bytes = Buffer.allocUnsafe(4 + name.length)
  bytes.set(name, bytes.writeUInt32BE(name.length))
  return bytes
}

const keyOf = (first: number, ...parts: Uint8Array[]) => Buffer.concat([Uint8Array.of(first), ...parts])

/**
 * Returns up to `limit` entries whose keys begin with `prefix`, starting at the key `prefix` + `from`. The returned
 * keys omit the prefix.
 */
function entriesUnder(
  tree: Tree,
  prefix: Buffer,
  from: Uint8Array = noPage,
  limit = Number.POSITIVE_INFINITY,
): TreeEntry[] {
  const found: TreeEntry[] = []
  for (const { key, value } of tree.from(Buffer.concat([prefix, from]))) {
    if (found.length >= limit || !key.subarray(0, prefix.length).equals(prefix)) break
    found.push({ key: key.subarray(prefix.length), value })
  }
  return found
}

const consumerOf = ({ key, value }: TreeEntry): Consumer => ({
  name: key,
  seenMs: value.readDoubleLE(0),
  pending: value.readDoubleLE(8),
  // Version 0.1.0 stores only one time, and updates it only when the consumer receives entries.
  activeMs: value.readDoubleLE(value.length > 16 ? 16 : 0),
})

const pendingOf = (id: StreamId, value: Buffer): PendingEntry => ({
  id,
  deliveredMs: value.readDoubleLE(0),
  deliveries: value.readDoubleLE(8),
  consumer: value.subarray(16),
})

/**
 * A Redis stream consumer group, with its consumers and pending entries. All of these are stored in the stream's second
 * tree. After a change, call `store` and then save the collection.
 */
export class StreamGroup {
  readonly stream: Stream
  readonly name: Buffer
  /** Id of the last entry delivered to the group. */
  lastId: StreamId = 0n
  /** Number of entries ever added to the stream up to `lastId` (`entries-read` in Redis), or `undefined` if unknown. */
  read: number | undefined
  pendingCount = 0
  readonly #tree: Tree
  readonly #prefix: Buffer
  /**
   * Whether an entry has been delivered to the group through this object (see `advance`). From then on `lastId` cannot
   * precede the stream's first entry, so later deliveries skip that check.
   */
  #hasAdvanced = false

  static find(stream: Stream, name: Buffer): StreamGroup | undefined {
    const value = stream.collection.trees[1]!.get(keyOf(kind.group, name))
    return value && new StreamGroup(stream, name, value)
  }

  static all(stream: Stream): StreamGroup[] {
    return entriesUnder(stream.collection.trees[1]!, keyOf(kind.group)).map(
      ({ key, value }) => new StreamGroup(stream, key, value),
    )
  }

  /** Decodes a group from its `stored` value, or creates a new group if `stored` is omitted. */
  constructor(stream: Stream, name: Buffer, stored?: Buffer) {
    this.stream = stream
    this.name = name
    this.#tree = stream.collection.trees[1]!
    this.#prefix = lengthPrefixed(name)
    if (stored === undefined) return
    const read = stored.readDoubleLE(0)
    this.read = read < 0 ? undefined : read
    this.pendingCount = stored.readDoubleLE(8)
    this.lastId = decodeStreamId(stored, 16)
  }

  store(): void {
    const value = Buffer.concat([encodeNumbers(this.read ?? -1, this.pendingCount), encodeStreamId(this.lastId)])
    this.#tree.put(keyOf(kind.group, this.name), value)
  }

  destroy(): void {
    for (const { name } of this.consumers()) this.deleteConsumer(name)
    this.#tree.delete(keyOf(kind.group, this.name))
  }

  /** Records that the entry with this id is the next one delivered to the group, by updating `lastId` and `read`. */
  advance(id: StreamId): void {
    const { stream, lastId, read } = this
    // Entries that were trimmed or deleted before their delivery count as read.
    const maySkip = (!this.#hasAdvanced && lastId < stream.idAtEnd(false)) || stream.hasGapFrom(lastId)
    this.read = read === undefined || maySkip ? stream.addedUpTo(id) : read + 1
    this.#hasAdvanced = true
    this.lastId = id
  }

  /** Number of entries not yet delivered to the group, or `undefined` if unknown. */
  get lag(): number | undefined {
    const { stream, lastId } = this
    const firstId = stream.idAtEnd(false)
    if (stream.size === 0 || (lastId < firstId && stream.deletedId < firstId)) return stream.size
    const read = this.read !== undefined && !stream.hasGapFrom(lastId) ? this.read : stream.addedUpTo(lastId)
    return read === undefined ? undefined : stream.added - read
  }

  // Reading, updating and deleting the group's consumers

  consumer(name: Buffer): Consumer | undefined {
    const value = this.#tree.get(keyOf(kind.consumer, this.#prefix, name))
    return value && consumerOf({ key: name, value })
  }

  consumers(): Consumer[] {
    return entriesUnder(this.#tree, keyOf(kind.consumer, this.#prefix)).map(consumerOf)
  }

  /**
   * Records that a consumer tried to read or claim entries at the time `seenMs`. Creates the consumer if necessary, and
   * returns whether it is new. Set `isActive` if it received entries that await acknowledgement, to update `activeMs`
   * too.
   */
  see(name: Buffer, seenMs: number, isActive = false): boolean {
    const { pending = 0, activeMs = -1 } = this.consumer(name) ?? {}
    return this.#putConsumer({ name, seenMs, pending, activeMs: isActive ? seenMs : activeMs })
  }

  #putConsumer({ name, seenMs, pending, activeMs }: Consumer): boolean {
    return this.#tree.put(keyOf(kind.consumer, this.#prefix, name), encodeNumbers(seenMs, pending, activeMs))
  }

  /** Deletes a consumer and its pending entries. */
  deleteConsumer(name: Buffer): void {
    for (const { id } of this.pendingRange(0n, streamIdMax, Number.POSITIVE_INFINITY, name)) this.acknowledge(id)
    this.#tree.delete(keyOf(kind.consumer, this.#prefix, name))
  }

  // Pending entries, which have been delivered but not yet acknowledged

  pending(id: StreamId): PendingEntry | undefined {
    const value = this.#tree.get(keyOf(kind.pending, this.#prefix, encodeStreamId(id)))
    return value && pendingOf(id, value)
  }

  /**
   * Returns up to `limit` pending entries with ids from `first` to `last` inclusive, for one consumer or for the entire
   * group.
   */
  pendingRange(first: StreamId, last: StreamId, limit: number, consumer?: Buffer): PendingEntry[] {
    if (first > last) return []
    const prefix =
      consumer === undefined
        ? keyOf(kind.pending, this.#prefix)
        : keyOf(kind.pendingOfConsumer, this.#prefix, lengthPrefixed(consumer))
    return entriesUnder(this.#tree, prefix, encodeStreamId(first), limit).flatMap(({ key, value }) => {
      const id = decodeStreamId(key)
      return id > last ? [] : [consumer === undefined ? pendingOf(id, value) : this.pending(id)!]
    })
  }

  /** Highest id among the pending entries. The group must have at least one. */
  get lastPendingId(): StreamId {
    const { key } = this.#tree
      .before(keyOf(kind.pending, this.#prefix, encodeStreamId(streamIdMax), Uint8Array.of(0)))
      .next().value!
    return decodeStreamId(key, 1 + this.#prefix.length)
  }

  /** Adds or replaces a pending entry. The entry's consumer must exist. */
  deliver({ id, consumer, deliveredMs, deliveries }: PendingEntry): void {
    const before = this.pending(id)?.consumer
    if (before?.equals(consumer) !== true) {
      if (before !== undefined) this.#adjustPending(before, id, -1)
      this.#adjustPending(consumer, id, 1)
    }
    const value = Buffer.concat([encodeNumbers(deliveredMs, deliveries), consumer])
    this.#tree.put(keyOf(kind.pending, this.#prefix, encodeStreamId(id)), value)
  }

  /** Removes an entry from the pending entries. Returns whether it was pending. */
  acknowledge(id: StreamId): boolean {
    const found = this.pending(id)
    if (found === undefined) return false
    this.#adjustPending(found.consumer, id, -1)
    return this.#tree.delete(keyOf(kind.pending, this.#prefix, encodeStreamId(id)))
  }

  #adjustPending(name: Buffer, id: StreamId, change: 1 | -1): void {
    const key = keyOf(kind.pendingOfConsumer, this.#prefix, lengthPrefixed(name), encodeStreamId(id))
    if (change > 0) this.#tree.put(key, noPage)
    else this.#tree.delete(key)
    const consumer = this.consumer(name)!
    consumer.pending += change
    this.#putConsumer(consumer)
    this.pendingCount += change
  }
}
