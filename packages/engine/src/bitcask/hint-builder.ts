import { viewOf } from '../bytes/bytes.js'
import { hashKey } from '../bytes/key-hash.js'
import { slotCount, slotOfKey } from '../bytes/key-slot.js'
import { CorruptionError } from '../errors/errors.js'
import {
  align8,
  flagDelete,
  flagExpires,
  flagsAt,
  frameHeaderBytes,
  keyLengthAt,
  recordHeaderBytes,
} from '../log/segment-format.js'
import { walkFrames } from '../log/segment-frames.js'
import { recordEnd, recordKeyStart, recordSequence, type SegmentBytes } from '../log/segment-record.js'
import { yieldCpuAt } from '../tools/cpu-yield.js'
import { addToSummary, type DataSummary, emptySummary } from './data-summary.js'
import {
  type DataFileId,
  finishHint,
  type HintEntry,
  hintEntryBytes,
  hintFileBytes,
  hintHeaderBytes,
  writeHintEntry,
} from './hint-format.js'
import { KeyedHash } from './keyed-hash.js'

/** Builds a hint file. It accepts records in data file order, and `finish` groups their entries by Redis hash slot. */
export class HintBuilder {
  readonly #hash: KeyedHash
  #entries: DataView = new DataView(new ArrayBuffer(1024 * hintEntryBytes))
  readonly #slotCounts = new Uint32Array(slotCount + 1)
  #count = 0
  readonly summary: DataSummary = emptySummary()
  readonly #entry: HintEntry = {
    slot: 0,
    hash: 0,
    identityLow: 0,
    identityHigh: 0,
    offset: 0,
    tombstone: false,
    sequence: 0,
    size: 0,
  }

  constructor(secret: readonly [number, number]) {
    this.#hash = new KeyedHash(secret)
  }

  /**
   * Adds the entry of one record. `position` is the record's position in `bytes`, and `offset` is its offset in the
   * data file.
   */
  add({ bytes, view }: SegmentBytes, position: number, offset: number): void {
    const keyStart = recordKeyStart(view, position)
    const keyEnd = keyStart + view.getUint16(position + keyLengthAt, true)
    this.#hash.update(bytes, keyStart, keyEnd)
    const entry = this.#entry
    entry.slot = slotOfKey(bytes, keyStart, keyEnd)
    entry.hash = hashKey(bytes, keyStart, keyEnd)
    entry.identityLow = this.#hash.low
    entry.identityHigh = this.#hash.high & 0xffff
    entry.offset = offset
    entry.tombstone = (view.getUint8(position + flagsAt) & flagDelete) !== 0
    entry.sequence = recordSequence(view, position)
    entry.size = align8(frameHeaderBytes + recordEnd(view, position) - position)
    if ((this.#count + 1) * hintEntryBytes > this.#entries.byteLength) this.#grow()
    writeHintEntry(this.#entries, this.#count++ * hintEntryBytes, entry)
    this.#slotCounts[entry.slot + 1]!++
    const expires = (view.getUint8(position + flagsAt) & flagExpires) !== 0
    const expiresAt = expires ? view.getFloat64(position + recordHeaderBytes, true) : 0
    addToSummary(this.summary, entry.sequence, entry.tombstone, entry.size, expiresAt)
  }

  /** Returns the bytes of the hint file. */
  finish(dataFile: DataFileId): Uint8Array {
    const starts = this.#slotCounts
    for (let slot = 1; slot < starts.length; slot++) starts[slot]! += starts[slot - 1]!
    const bytes = new Uint8Array(hintFileBytes(this.#count))
    const words = new Uint32Array(bytes.buffer, hintHeaderBytes, this.#count * (hintEntryBytes / 4))
    const entryWords = new Uint32Array(this.#entries.buffer)
    const wordsPerEntry = hintEntryBytes / 4
    for (let i = 0; i < this.#count; i++) {
      yieldCpuAt(i)
      const from = i * wordsPerEntry
      const to = starts[entryWords[from + 2]! >>> 16]!++ * wordsPerEntry
      for (let word = 0; word < wordsPerEntry; word++) words[to + word] = entryWords[from + word]!
    }
    finishHint(bytes, dataFile, this.summary, this.#count)
    return bytes
  }

  #grow(): void {
    const larger = new Uint8Array(2 * this.#entries.byteLength)
    larger.set(new Uint8Array(this.#entries.buffer))
    this.#entries = viewOf(larger)
  }
}

/** Builds the hint file of a data file, and verifies the checksum of every frame. */
export function buildHint(
  segment: SegmentBytes,
  dataFile: DataFileId,
  secret: readonly [number, number],
  file: string,
): Uint8Array {
  const builder = new HintBuilder(secret)
  const walk = walkFrames(segment, dataFile.salt, file, dataFile.end, (offset) => builder.add(segment, offset, offset))
  if (walk.end < dataFile.end) throw new CorruptionError(file, walk.end, 'a record does not match its checksum')
  return builder.finish(dataFile)
}
