import { OwnedMemory, ownedTogetherMax, viewOf } from '@caskade/engine'
import { ByteWriter } from '../../wire/byte-writer.js'
import { MalformedFrameError } from '../../wire/malformed-frame-error.js'
import { entryHeaderBytes, paddedBytes, sealEntry } from './block-format.js'
import { type Entry, NumberedEntry, SealedEntry } from './entry.js'
import type { Replica } from './replica.js'

/** What `WriteListBuilder.entry` returns to other programs. A leader keeps these fields in its `EntryRing`. */
interface PlacedEntry extends NumberedEntry {
  readonly partition: number
  readonly number: number
  isCommitted: boolean
  /** Whether it lies right after the other one in memory. */
  follows(other: NumberedEntry): boolean
}

/*
 * The writes of a command, one after another (docs/cluster/strong-formats.md#strong-format):
 *
 * flags u8 | key length u16 | value length u32, unless deleted | [expires at u53] | [stamp u53] | key | value
 */
const flagDelete = 1
const flagExpires = 2
/** The stamp is not the time of the entry. Only snapshots have such writes. */
const flagStamp = 4

const sharedEntryBytesMax = 32 << 10

export const noWrites = new Uint8Array()

/** Collects the writes of a command. */
export class WriteListBuilder {
  readonly #writer = new ByteWriter()
  /** Short entries share it. They are kept only until the followers have applied them, or for about a second. */
  readonly #entryMemory = new OwnedMemory(64 << 10)
  /** The same for longer ones, such as those with several pages of collections. */
  readonly #longEntryMemory = new OwnedMemory(8 * sharedEntryBytesMax)
  readonly sealed: SealedEntry = new SealedEntry()
  /** Number of writes. */
  count = 0

  /** In bytes. */
  get length(): number {
    return this.#writer.length
  }

  /** Valid until the next write. */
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

  /** Adds the writes of an entry, or some of them, each with the time of the entry as its stamp. */
  addEntry(writes: Uint8Array, time: number, isWanted: (write: WriteCursor) => boolean = () => true): void {
    const from = new WriteCursor().begin(writes)
    while (from.next()) {
      if (!isWanted(from)) continue
      const { bytes, keyStart, keyEnd, valueStart, valueEnd, expiresAt, tag } = from
      if (from.isDelete) this.delete(bytes, keyStart, keyEnd)
      else this.put(bytes, keyStart, keyEnd, bytes, valueStart, valueEnd, expiresAt, tag, from.stamp || time)
    }
  }

  /** Takes back the writes from the byte `length` on: `count` are before it. */
  cut(length: number, count: number): void {
    this.#writer.length = length
    this.count = count
  }

  copy(): Uint8Array {
    return this.#writer.copy()
  }

  /** The next entry of the owner's journal, as an object of its own. */
  entry({ partition, journal, commit }: Replica, term: number, time: number, hasHidden: boolean): PlacedEntry {
    Object.assign(this.sealed, { partition, number: journal.last + 1, term, time })
    const entry = this.seal(commit, hasHidden).toEntry()
    const follows = (other: NumberedEntry): boolean => entry.bytes === other.bytes && entry.from === other.to
    return Object.assign(entry, { partition, number: journal.last + 1, isCommitted: false, follows })
  }

  /** Copies the writes into `sealed`, whose header the caller has filled in. See `sealEntry`. */
  seal(commit: number, hasHidden: boolean): SealedEntry {
    const { length } = this.#writer
    const size = paddedBytes(entryHeaderBytes + length)
    const isShared = size <= sharedEntryBytesMax
    const memory = size <= ownedTogetherMax ? this.#entryMemory : this.#longEntryMemory
    const start = entryHeaderBytes + (isShared ? memory.reserve(size) : 0)
    const bytes = isShared ? memory.bytes : Buffer.allocUnsafeSlow(size)
    const view = isShared ? memory.view : viewOf(bytes)
    const entry = this.sealed
    entry.bytes = bytes
    entry.start = start
    entry.end = start + length
    this.#writer.copyTo(bytes, view, start)
    sealEntry(view, entry, commit, hasHidden)
    return entry
  }

  /** Returns the writes, and begins again. */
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

/** Goes through writes without allocating anything. */
export class WriteCursor {
  bytes: Uint8Array = noWrites
  isDelete = false
  keyStart = 0
  keyEnd = 0
  valueStart = 0
  valueEnd = 0
  /** 0: never. */
  expiresAt = 0
  tag = 0
  /** The version of the record, or when it was written. 0: the time of the entry. */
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

  /** No write follows the present one. */
  get isLast(): boolean {
    return this.#next >= this.#end
  }

  /** Moves to the next write. False: there is none. */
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
    if (!(keyLength > 0 && this.valueEnd <= this.#end)) throw new MalformedFrameError(at, 'a write beyond the end')
    return true
  }
}

/** Appends the writes of an entry. */
export function writeWrites(writer: ByteWriter, entry: Entry): void {
  if (entry instanceof NumberedEntry) writer.slice(entry.bytes, entry.start, entry.end)
  else writer.bytes(entry.writes)
}

const u32 = (bytes: Uint8Array, at: number) =>
  (bytes[at]! | (bytes[at + 1]! << 8) | (bytes[at + 2]! << 16) | (bytes[at + 3]! << 24)) >>> 0

const u53 = (bytes: Uint8Array, at: number) => u32(bytes, at) + u32(bytes, at + 4) * 0x1_0000_0000
