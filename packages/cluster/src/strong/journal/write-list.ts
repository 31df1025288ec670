import { OwnedMemory, ownedTogetherMax, viewOf } from '@caskade/engine'
import { unpooledBuffer } from '@caskade/engine/internal'
import { ByteWriter } from '../../wire/byte-writer.js'
import { MalformedFrameError } from '../../wire/malformed-frame-error.js'
import { entryHeaderBytes, paddedBytes, sealEntry } from './block-format.js'
import { type Entry, NumberedEntry, SealedEntry } from './entry.js'
import type { Replica } from './replica.js'

/**
 * The entry object that `WriteListBuilder.entry` returns. That method exists only for external callers: a leader stores
 * the same fields in its `EntryRing`, without an object.
 */
interface PlacedEntry extends NumberedEntry {
  readonly partition: number
  readonly number: number
  isCommitted: boolean
  /** Whether this entry lies directly after `other` in the same buffer. */
  follows(other: NumberedEntry): boolean
}

/*
 * A write list is a command's writes, concatenated (docs/internals/cluster/strong-formats.md#strong-format). Each write
 * is:
 *
 * flags u8 | key length u16 | value length u32, unless deleted | [expires at u53] | [stamp u53] | key | value
 */
const flagDelete = 1
const flagExpires = 2
/**
 * Flag for a write that carries its own version or write time (stamp) instead of using the entry's time, as in
 * snapshots.
 */
const flagStamp = 4

const sharedEntryBytesMax = 32 << 10

export const noWrites = new Uint8Array()

/**
 * Encodes puts and deletions into a write list, the payload of journal entries and snapshot chunks. It is similar to a
 * RocksDB `WriteBatch`. `WriteCursor` reads the result.
 */
export class WriteListBuilder {
  readonly #writer = new ByteWriter()
  /**
   * Buffer shared by the small entries that `seal` encodes. These entries are short-lived: they are kept only until the
   * followers have applied them, or for about a second.
   */
  readonly #entryMemory = new OwnedMemory(64 << 10)
  /**
   * Buffer shared by the larger entries that `seal` encodes, such as those with several B-tree pages of a collection.
   */
  readonly #longEntryMemory = new OwnedMemory(8 * sharedEntryBytesMax)
  readonly sealed: SealedEntry = new SealedEntry()
  /** Number of writes. */
  count = 0

  /** Size of the encoded writes, in bytes. */
  get length(): number {
    return this.#writer.length
  }

  /** The internal buffer, whose first `length` bytes are the writes. Valid until the next write. */
  get bytes(): Uint8Array {
    return this.#writer.buffer
  }

  put(
    keySource: Uint8Array,
    keyStart: number,
    keyEnd: number,
    valueSource: Uint8Array,
    valueStart: number,
    valueEnd: number,
    expiresAt: number,
    tag: number,
    stamp = 0,
  ): void {
    const writer = this.#writer
    writer.u8((expiresAt === 0 ? 0 : flagExpires) | (stamp === 0 ? 0 : flagStamp) | (tag << 4))
    writer.u16(keyEnd - keyStart)
    writer.u32(valueEnd - valueStart)
    if (expiresAt !== 0) writer.u53(expiresAt)
    if (stamp !== 0) writer.u53(stamp)
    writer.slice(keySource, keyStart, keyEnd)
    writer.slice(valueSource, valueStart, valueEnd)
    this.count++
  }

  delete(source: Uint8Array, start: number, end: number): void {
    const writer = this.#writer
    writer.u8(flagDelete)
    writer.u16(end - start)
    writer.slice(source, start, end)
    this.count++
  }

  /**
   * Adds those writes of an entry that pass `isWanted`. A put without its own version gets `time`, the entry's time.
   */
  addEntry(writes: Uint8Array, time: number, isWanted: (write: WriteCursor) => boolean = () => true): void {
    const from = new WriteCursor().begin(writes)
    while (from.next()) {
      if (!isWanted(from)) continue
      const { bytes, keyStart, keyEnd, valueStart, valueEnd, expiresAt, tag } = from
      if (from.isDelete) this.delete(bytes, keyStart, keyEnd)
      else this.put(bytes, keyStart, keyEnd, bytes, valueStart, valueEnd, expiresAt, tag, from.stamp || time)
    }
  }

  /** Rolls the list back to its first `length` bytes, which must contain `count` writes. */
  cut(length: number, count: number): void {
    this.#writer.length = length
    this.count = count
  }

  copy(): Uint8Array {
    return this.#writer.copy()
  }

  /** Encodes the writes as the replica's next journal entry, and returns it as a new object. */
  entry({ partition, journal, commit }: Replica, term: number, time: number, hasHidden: boolean): PlacedEntry {
    Object.assign(this.sealed, { partition, number: journal.last + 1, term, time })
    const entry = this.seal(commit, hasHidden).toEntry()
    const follows = (other: NumberedEntry): boolean => entry.bytes === other.bytes && entry.from === other.to
    return Object.assign(entry, { partition, number: journal.last + 1, isCommitted: false, follows })
  }

  /**
   * Encodes the writes as a journal entry (block-format.ts), and returns `sealed`, whose header fields the caller must
   * have set. See `sealEntry` for the arguments.
   */
  seal(commit: number, hasHidden: boolean): SealedEntry {
    const { length } = this.#writer
    const size = paddedBytes(entryHeaderBytes + length)
    const isShared = size <= sharedEntryBytesMax
    const memory = size <= ownedTogetherMax ? this.#entryMemory : this.#longEntryMemory
    const start = entryHeaderBytes + (isShared ? memory.reserve(size) : 0)
    const bytes = isShared ? memory.bytes : unpooledBuffer(size)
    const view = isShared ? memory.view : viewOf(bytes)
    const entry = this.sealed
    entry.bytes = bytes
    entry.start = start
    entry.end = start + length
    this.#writer.copyTo(bytes, view, start)
    sealEntry(view, entry, commit, hasHidden)
    return entry
  }

  /** Clears the builder, and begins a message that consists of the byte `kind` and the writes. */
  beginMessage(kind: number): void {
    this.clear()
    this.#writer.u8(kind)
  }

  /** Returns that message, and clears the builder. A large one is not copied. */
  takeMessage(): Uint8Array {
    this.count = 0
    return this.#writer.take()
  }

  /** Returns a copy of the writes, and clears the builder. */
  take(): Uint8Array {
    const writes = this.copy()
    this.clear()
    return writes
  }

  clear(): void {
    this.#writer.clear()
    this.count = 0
  }
}

/** Iterates over a write list without allocating. Its fields describe the current write. */
export class WriteCursor {
  bytes: Uint8Array = noWrites
  isDelete = false
  keyStart = 0
  keyEnd = 0
  valueStart = 0
  valueEnd = 0
  /** Expiry time in milliseconds since 1970, or 0 for no expiry. */
  expiresAt = 0
  tag = 0
  /** The record's version or write time, or 0 if the entry's time applies. */
  stamp = 0
  #next = 0
  #end = 0

  begin(writes: Uint8Array, start = 0, end = writes.length): this {
    this.bytes = writes
    this.#next = start
    this.#end = end
    return this
  }

  beginEntry(entry: Entry): this {
    return entry instanceof NumberedEntry ? this.begin(entry.bytes, entry.start, entry.end) : this.begin(entry.writes)
  }

  /** Whether the current write is the last one. */
  get isLast(): boolean {
    return this.#next >= this.#end
  }

  /** Advances to the next write. Returns false at the end of the list. */
  next(): boolean {
    const { bytes } = this
    let at = this.#next
    if (at >= this.#end) return false
    const flags = bytes[at]!
    this.isDelete = (flags & flagDelete) !== 0
    const keyLength = bytes[at + 1]! | (bytes[at + 2]! << 8)
    at += 3
    let valueLength = 0
    if (!this.isDelete) {
      valueLength = u32(bytes, at)
      at += 4
    }
    this.expiresAt = 0
    if (flags & flagExpires) {
      this.expiresAt = u53(bytes, at)
      at += 8
    }
    this.stamp = 0
    if (flags & flagStamp) {
      this.stamp = u53(bytes, at)
      at += 8
    }
    this.tag = flags >>> 4
    this.keyStart = at
    this.keyEnd = at + keyLength
    this.valueStart = this.keyEnd
    this.valueEnd = this.keyEnd + valueLength
    this.#next = this.valueEnd
    if (!(keyLength > 0 && this.valueEnd <= this.#end))
      throw new MalformedFrameError(at, 'a write extends beyond the end of its entry')
    return true
  }
}

/** Appends an entry's write list to `writer`. */
export function writeWrites(writer: ByteWriter, entry: Entry): void {
  if (entry instanceof NumberedEntry) writer.slice(entry.bytes, entry.start, entry.end)
  else writer.bytes(entry.writes)
}

const u32 = (bytes: Uint8Array, at: number) =>
  (bytes[at]! | (bytes[at + 1]! << 8) | (bytes[at + 2]! << 16) | (bytes[at + 3]! << 24)) >>> 0

const u53 = (bytes: Uint8Array, at: number) => u32(bytes, at) + u32(bytes, at + 4) * 0x1_0000_0000
