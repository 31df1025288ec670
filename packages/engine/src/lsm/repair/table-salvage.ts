import { viewOf } from '../../bytes/bytes.js'
import type { LostRange } from '../../interface/store-healing.js'
import type { ReadFile } from '../../io/storage.js'
import { RecordView } from '../../log/record.js'
import type { TableOutline } from '../lsm-jobs.js'
import { noRangeTombstones, type RangeTombstones } from '../range/range-tombstones.js'
import { blockHeaderBytes, checkBlock, decodeRecord, getUint48, offsetAt } from '../table/block-layout.js'
import { PartChecksum } from '../table/checksum.js'
import { decodeIndex, type IndexColumns } from '../table/index-section.js'
import {
  blocksStart,
  checksumBytes,
  decodeFooter,
  decodeProperties,
  type Footer,
  footerBytes,
  headerBytes,
  partBlock,
  partDictionary,
  partIndex,
  partProperties,
} from '../table/table-format.js'
import { readPart, readSection } from '../table/table-sections.js'
import { ValueDecoder } from '../table/value-decoder.js'
import { dictionaryBytesMax } from '../table/value-dictionary.js'

/** The readable contents of a corrupt table. */
export interface SalvagedTable {
  /** The table's range tombstones, or an empty set if its properties are corrupt. */
  rangeTombstones: RangeTombstones
  records: Iterable<RecordView>
}

/**
 * Reads the records of every block with a valid checksum, in order. If the index is readable, it locates the blocks.
 * Otherwise blocks are recognised by their structure and checksum. If the dictionary is corrupt, the records whose
 * values need it are lost. The entire table is read into memory unless it is mapped.
 */
export function salvageTable(file: ReadFile, number: number, sequenceShift: number): SalvagedTable {
  const bytes = readPart(file, 0, file.size)
  const footer = attempt(() =>
    decodeFooter(bytes.subarray(bytes.length - footerBytes), number, bytes.length, file.path),
  )
  const checksum = new PartChecksum(number)
  const properties = footer && attempt(() => readProperties(file, footer, checksum))
  const dictionaryBytes = properties?.dictionaryBytes ?? findDictionary(bytes, checksum)
  const start = blocksStart(dictionaryBytes)
  const index = footer && attempt(() => readIndex(file, footer, checksum, start))
  const blocks = index === undefined ? walkBlocks(bytes, checksum, start) : indexedBlocks(bytes, checksum, index)
  const dictionary =
    dictionaryBytes === 0 || checksumMatches(bytes, checksum, partDictionary, headerBytes, dictionaryBytes)
      ? bytes.subarray(headerBytes, headerBytes + dictionaryBytes)
      : undefined
  return {
    rangeTombstones: properties?.rangeTombstones ?? noRangeTombstones,
    records: recordsOf(blocks, dictionary, properties?.baseStamp, sequenceShift),
  }
}

/**
 * Yields the records of every intact block of an open table, and adds the key range of each corrupt block to `lost`.
 */
export function* salvageOpenTable(
  file: ReadFile,
  number: number,
  sequenceShift: number,
  outline: TableOutline,
  lost: LostRange[],
): Generator<RecordView> {
  const { dictionary, baseStamp } = outline
  const index = decodeIndex(outline.index, blocksStart(dictionary.length), checksumBytes)!
  const blocks = indexedBlocks(readPart(file, 0, file.size), new PartChecksum(number), index)
  yield* recordsOf(blocks, dictionary, baseStamp, sequenceShift, (block) => lost.push(keysOf(block, index, outline)))
}

function keysOf(block: number, index: IndexColumns, { smallestKey, largestKey }: TableOutline): LostRange {
  const { bytes, commonPrefix, separatorStarts, separatorEnds, flags } = index
  const separator = (block: number): Uint8Array =>
    Buffer.concat([commonPrefix, bytes.subarray(separatorStarts[block], separatorEnds[block])])
  // The upper bound is the next block's separator key in the index. It is inclusive, because versions of that key may
  // lie in both the corrupt block and the next one.
  return {
    gte: new Uint8Array(block === 0 ? smallestKey : separator(block)),
    lte: new Uint8Array(block + 1 === flags.length ? largestKey : separator(block + 1)),
  }
}

/**
 * Decodes the records of the intact blocks. Each record's stamp (its write time or version) is stored as a delta from
 * the table's `baseStamp`. If `baseStamp` is unknown, the stamps are lost and set to 0.
 */
function* recordsOf(
  blocks: Iterable<Uint8Array | undefined>,
  dictionary: Uint8Array | undefined,
  baseStamp: number | undefined,
  sequenceShift: number,
  onLoss?: (block: number) => void,
): Generator<RecordView> {
  const record = new RecordView()
  const decoder = dictionary && new ValueDecoder(dictionary)
  let number = -1
  for (const block of blocks) {
    number++
    if (block === undefined) {
      onLoss?.(number)
      continue
    }
    const view = viewOf(block)
    const count = block[0]! | (block[1]! << 8)
    for (let i = 0; i < count; i++) {
      const at = offsetAt(block, blockHeaderBytes + count, block[2]!, i)
      const size = decodeRecord(block, at, getUint48(block, 4) + sequenceShift, baseStamp ?? 0, record)
      if (baseStamp === undefined) record.stamp = 0
      if (size === 0 || decoder?.decompressRecord(record, view, size)) yield record
      else onLoss?.(number)
    }
  }
}

function attempt<T>(read: () => T | undefined): T | undefined {
  try {
    return read()
  } catch {
    return undefined
  }
}

const readIndex = (file: ReadFile, footer: Footer, checksum: PartChecksum, start: number) =>
  decodeIndex(readSection(file, footer.index, partIndex, checksum, 'index'), start, checksumBytes)

const readProperties = (file: ReadFile, footer: Footer, checksum: PartChecksum) =>
  decodeProperties(readSection(file, footer.properties, partProperties, checksum, 'properties'), file.size)

/** Yields each block that the index lists, or `undefined` in place of a corrupt block. */
function* indexedBlocks(
  bytes: Uint8Array,
  checksum: PartChecksum,
  index: IndexColumns,
): Generator<Uint8Array | undefined> {
  for (let i = 0; i < index.flags.length; i++) {
    const start = index.offsets[i]!
    const length = index.offsets[i + 1]! - checksumBytes - start
    yield start + length + checksumBytes <= bytes.length ? openBlock(bytes, checksum, start, length) : undefined
  }
}

/**
 * Yields the intact blocks without using the index. After a corrupt block, it tries every byte offset until a valid
 * block starts.
 */
function* walkBlocks(bytes: Uint8Array, checksum: PartChecksum, firstStart: number): Generator<Uint8Array> {
  for (let start = firstStart; start < bytes.length;) {
    const length = blockLength(bytes, start)
    const block = length === undefined ? undefined : openBlock(bytes, checksum, start, length)
    if (block !== undefined) yield block
    start += block === undefined ? 1 : block.length + checksumBytes
  }
}

/**
 * Returns the length of the block at `start`, derived from the end of its last record, or `undefined` if the block is
 * malformed.
 */
function blockLength(bytes: Uint8Array, start: number): number | undefined {
  const count = (bytes[start] ?? 0) | ((bytes[start + 1] ?? 0) << 8)
  const offsetBytes = bytes[start + 2]
  if (count === 0 || (offsetBytes !== 2 && offsetBytes !== 4)) return undefined
  const offsets = start + blockHeaderBytes + count
  if (offsets + count * offsetBytes > bytes.length) return undefined
  if (start + offsetAt(bytes, offsets, offsetBytes, 0) !== offsets + count * offsetBytes) return undefined
  const lastRecord = start + offsetAt(bytes, offsets, offsetBytes, count - 1)
  if (lastRecord >= bytes.length) return undefined
  const record = new RecordView()
  decodeRecord(bytes, lastRecord, 0, 0, record)
  const length = record.valueEnd - start
  return length > 0 && start + length + checksumBytes <= bytes.length ? length : undefined
}

/**
 * Finds the size of a table's compression dictionary when the table's properties, which record that size, are corrupt.
 * It tries increasing lengths until the checksum of that many bytes equals the four bytes after them. Returns 0 if no
 * length matches.
 */
function findDictionary(bytes: Uint8Array, checksum: PartChecksum): number {
  const lengthMax = Math.min(dictionaryBytesMax, bytes.length - checksumBytes - headerBytes)
  let running = checksum.begin(partDictionary, headerBytes) ^ -1
  for (let length = 0; length < lengthMax;) {
    running = (crcTable[(running ^ bytes[headerBytes + length]!) & 0xff]! ^ (running >>> 8)) | 0
    length++
    const at = headerBytes + length
    const stored = bytes[at]! | (bytes[at + 1]! << 8) | (bytes[at + 2]! << 16) | (bytes[at + 3]! << 24)
    if ((running ^ -1) === stored) return length
  }
  return 0
}

const crcTable = Int32Array.from({ length: 256 }, (_, byte) => {
  let value = byte
  for (let bit = 0; bit < 8; bit++) value = value & 1 ? (value >>> 1) ^ 0xedb88320 : value >>> 1
  return value
})

function checksumMatches(
  bytes: Uint8Array,
  checksum: PartChecksum,
  kind: number,
  start: number,
  length: number,
): boolean {
  const stored = viewOf(bytes).getUint32(start + length, true)
  return checksum.of(kind, start, bytes.subarray(start, start + length)) === stored
}

/** Returns the block's bytes, or `undefined` if its checksum or structure is invalid. */
function openBlock(bytes: Uint8Array, checksum: PartChecksum, start: number, length: number): Uint8Array | undefined {
  if (length <= 0 || !checksumMatches(bytes, checksum, partBlock, start, length)) return undefined
  const block = bytes.subarray(start, start + length)
  return checkBlock(block, 0, block.length) === undefined ? block : undefined
}
