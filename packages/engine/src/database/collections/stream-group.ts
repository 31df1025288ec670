import { noPage } from './collection-format.js'
import { decodeStreamId, encodeNumbers, encodeStreamId, type Stream, type StreamId, streamIdMax } from './stream.js'
import type { Tree, TreeEntry } from './tree.js'

/* docs/engine/collections.md#streams */

/** The first byte of a key in the second tree of a stream. */
const kind = { group: 0, consumer: 1, pending: 2, pendingOfConsumer: 3 } as const

export interface Consumer {
  readonly name: Buffer
  /** When it has last tried to read or claim. */
  seenMs: number
  /** When it has last got a pending entry. -1: never. */
  activeMs: number
  pending: number
}

/** An entry that was delivered, and is not acknowledged yet. */
export interface PendingEntry {
  readonly id: StreamId
  readonly consumer: Buffer
  readonly deliveredMs: number
  readonly deliveries: number
}

function lengthPrefixed(name: Uint8Array): Buffer {
  const bytes = Buffer.allocUnsafe(4 + name.length)
  bytes.set(name, bytes.writeUInt32BE(name.length))
  return bytes
}

const keyOf = (first: number, ...parts: Uint8Array[]) => Buffer.concat([Uint8Array.of(first), ...parts])

/** Up to `limit` entries whose keys have the prefix, and then at least `from`. The keys come without the prefix. */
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
  // The release before writes one time, and only if the consumer gets something.
  activeMs: value.readDoubleLE(value.length > 16 ? 16 : 0),
})

const pendingOf = (id: StreamId, value: Buffer): PendingEntry => ({
  id,
  deliveredMs: value.readDoubleLE(0),
  deliveries: value.readDoubleLE(8),
  consumer: value.subarray(16),
})

/** A consumer group. Call `store` after a change, and then save the collection. */
export class StreamGroup {
  readonly stream: Stream
  readonly name: Buffer
  /** Of the last entry that was delivered. */
  lastId: StreamId = 0n
  /** How many entries were added up to that one. `undefined`: unknown. */
  read: number | undefined
  pendingCount = 0
  readonly #tree: Tree
  readonly #prefix: Buffer
  /** Saves the search for the first entry. */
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

  /** Without `stored` it is new. */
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

  /** The entry with this id is the next one that it gets. */
  advance(id: StreamId): void {
    const { stream, lastId, read } = this
    // Entries that were trimmed or deleted before it got them count as read.
    const maySkip = (!this.#hasAdvanced && lastId < stream.idAtEnd(false)) || stream.hasGapFrom(lastId)
    this.read = read === undefined || maySkip ? stream.addedUpTo(id) : read + 1
    this.#hasAdvanced = true
    this.lastId = id
  }

  /** How many entries it has still to get. `undefined`: unknown. */
  get lag(): number | undefined {
    const { stream, lastId } = this
    const firstId = stream.idAtEnd(false)
    if (stream.size === 0 || (lastId < firstId && stream.deletedId < firstId)) return stream.size
    const read = this.read !== undefined && !stream.hasGapFrom(lastId) ? this.read : stream.addedUpTo(lastId)
    return read === undefined ? undefined : stream.added - read
  }

  // Consumers

  consumer(name: Buffer): Consumer | undefined {
    const value = this.#tree.get(keyOf(kind.consumer, this.#prefix, name))
    return value && consumerOf({ key: name, value })
  }

  consumers(): Consumer[] {
    return entriesUnder(this.#tree, keyOf(kind.consumer, this.#prefix)).map(consumerOf)
  }

  /** Returns whether it is new. `isActive`: it gets pending entries. */
  see(name: Buffer, seenMs: number, isActive = false): boolean {
    const { pending = 0, activeMs = -1 } = this.consumer(name) ?? {}
    return this.#putConsumer({ name, seenMs, pending, activeMs: isActive ? seenMs : activeMs })
  }

  #putConsumer({ name, seenMs, pending, activeMs }: Consumer): boolean {
    return this.#tree.put(keyOf(kind.consumer, this.#prefix, name), encodeNumbers(seenMs, pending, activeMs))
  }

  /** With its pending entries. */
  deleteConsumer(name: Buffer): void {
    for (const { id } of this.pendingRange(0n, streamIdMax, Number.POSITIVE_INFINITY, name)) this.acknowledge(id)
    this.#tree.delete(keyOf(kind.consumer, this.#prefix, name))
  }

  // Pending entries

  pending(id: StreamId): PendingEntry | undefined {
    const value = this.#tree.get(keyOf(kind.pending, this.#prefix, encodeStreamId(id)))
    return value && pendingOf(id, value)
  }

  /** Up to `limit` from `first` to `last`, of one consumer or of all. */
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

  /** The id of the newest one. There must be one. */
  get lastPendingId(): StreamId {
    const { key } = this.#tree
      .before(keyOf(kind.pending, this.#prefix, encodeStreamId(streamIdMax), Uint8Array.of(0)))
      .next().value!
    return decodeStreamId(key, 1 + this.#prefix.length)
  }

  /** Adds or replaces one. Its consumer must exist. */
  deliver({ id, consumer, deliveredMs, deliveries }: PendingEntry): void {
    const before = this.pending(id)?.consumer
    if (before?.equals(consumer) !== true) {
      if (before !== undefined) this.#adjustPending(before, id, -1)
      this.#adjustPending(consumer, id, 1)
    }
    const value = Buffer.concat([encodeNumbers(deliveredMs, deliveries), consumer])
    this.#tree.put(keyOf(kind.pending, this.#prefix, encodeStreamId(id)), value)
  }

  /** Returns whether it was pending. */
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
