import { viewOf } from '../../bytes/bytes.js'
import { CorruptionError, NewerFormatError } from '../../errors/errors.js'
import type { RangeSpan, TableSummary } from '../../manifest/manifest-state.js'
import { decodeRangeTombstones, encodeRangeTombstones } from '../range/range-section.js'
import type { RangeTombstones } from '../range/range-tombstones.js'
import { PartChecksum } from './checksum.js'

/**
 * Encodes and decodes a table's header, properties and footer. All numbers are little-endian. See
 * docs/internals/engine/table-format.md.
 */
export const tableVersion = 1
/** "CASKSST" followed by 0x89, a byte that never occurs in ASCII text. */
const magic = Uint8Array.of(0x43, 0x41, 0x53, 0x4b, 0x53, 0x53, 0x54, 0x89)

export const headerBytes = 24
export const footerBytes = 64
export const checksumBytes = 4
/**
 * The Bloom filter's file offset is a multiple of this, so that each 64-byte group of filter bits occupies exactly one
 * CPU cache line.
 */
export const filterAlignment = 64

/** The kinds of table parts. Each part's checksum covers its kind. */
export const partHeader = 1
export const partBlock = 2
export const partDictionary = 3
export const partFilter = 4
export const partIndex = 5
export const partProperties = 6
export const partFooter = 7

export interface TableOptions {
  /** Maximum size of a data block, in bytes. A larger record gets its own block. */
  blockBytes: number
  /** Bloom filter bits per key. 0 disables the filter. */
  bloomBitsPerKey: number
  compression: 'lz4' | 'none'
}

export interface TableProperties extends TableSummary {
  blocks: number
  /**
   * Size of the compression dictionary, which is stored between the header and the first block, or 0 if there is none.
   */
  dictionaryBytes: number
  filterProbes: number
  /**
   * The table's first stamp (a record's version or write time, see `hybrid-time.ts`), or 0 if it has none. All stamps
   * are stored as deltas from this base.
   */
  baseStamp: number
  rangeTombstones: RangeTombstones
}

/** Returns the file offset of the first data block. */
export const blocksStart = (dictionaryBytes: number) =>
  headerBytes + (dictionaryBytes === 0 ? 0 : dictionaryBytes + checksumBytes)

export interface Section {
  offset: number
  /** The section's length, excluding its checksum. */
  length: number
}

export interface Footer {
  filter: Section
  index: Section
  properties: Section
}

export function encodeHeader(fileNumber: number): Uint8Array {
  const bytes = new Uint8Array(headerBytes)
  const view = new DataView(bytes.buffer)
  bytes.set(magic)
  putUint64(view, 8, fileNumber)
  view.setUint32(16, tableVersion, true)
  view.setUint32(20, new PartChecksum(fileNumber).of(partHeader, 0, bytes.subarray(0, 20)), true)
  return bytes
}

/**
 * Verifies a table's header. Its layout is the same in every format version, so that a newer file can be distinguished
 * from a corrupt one.
 */
export function checkHeader(bytes: Uint8Array, fileNumber: number, file: string): void {
  const view = viewOf(bytes)
  if (!hasMagic(bytes, 0)) throw new CorruptionError(file, 0, 'it does not begin with the magic bytes of a table')
  const storedNumber = getUint64(view, 8)
  if (view.getUint32(20, true) !== new PartChecksum(storedNumber).of(partHeader, 0, bytes.subarray(0, 20))) {
    throw new CorruptionError(file, 0, 'the header does not match its checksum')
  }
  const version = view.getUint32(16, true)
  if (version > tableVersion) throw new NewerFormatError(file, version, tableVersion)
  if (version !== tableVersion) throw new CorruptionError(file, 16, `it has the invalid format version ${version}`)
  if (storedNumber !== fileNumber) {
    throw new CorruptionError(
      file,
      8,
      `it is table ${storedNumber}, expected table ${fileNumber}: were files swapped or copied?`,
    )
  }
}

export function encodeFooter(footer: Footer, fileNumber: number, offset: number): Uint8Array {
  const bytes = new Uint8Array(footerBytes)
  const view = new DataView(bytes.buffer)
  putSection(view, 0, footer.filter)
  putSection(view, 16, footer.index)
  putSection(view, 32, footer.properties)
  view.setUint32(48, tableVersion, true)
  view.setUint32(52, new PartChecksum(fileNumber).of(partFooter, offset, bytes.subarray(0, 52)), true)
  bytes.set(magic, 56)
  return bytes
}

export function decodeFooter(bytes: Uint8Array, fileNumber: number, fileBytes: number, file: string): Footer {
  const offset = fileBytes - footerBytes
  const view = viewOf(bytes)
  const fail = (reason: string): never => {
    throw new CorruptionError(file, offset, reason)
  }
  if (!hasMagic(bytes, 56)) fail('it does not end with the magic bytes of a table: was it truncated?')
  if (view.getUint32(52, true) !== new PartChecksum(fileNumber).of(partFooter, offset, bytes.subarray(0, 52))) {
    fail('the footer does not match its checksum')
  }
  const footer = { filter: getSection(view, 0), index: getSection(view, 16), properties: getSection(view, 32) }
  const sectionsEnd = (section: Section) => section.offset + section.length + checksumBytes
  if (
    footer.filter.offset < headerBytes ||
    footer.filter.offset % filterAlignment !== 0 ||
    sectionsEnd(footer.filter) !== footer.index.offset ||
    sectionsEnd(footer.index) !== footer.properties.offset ||
    sectionsEnd(footer.properties) !== offset
  ) {
    fail('the sections in the footer are not contiguous')
  }
  return footer
}

/**
 * Size of the fixed fields of the properties. The smallest and largest key follow, and then `baseStamp` and the range
 * tombstones, if the table has either.
 */
const propertiesFixedBytes = 84

export function encodeProperties(properties: TableProperties): Uint8Array {
  const { smallestKey, largestKey, baseStamp } = properties
  const rangeTombstones = encodeRangeTombstones(properties.rangeTombstones)
  const keysEnd = propertiesFixedBytes + smallestKey.length + largestKey.length
  const hasTail = baseStamp !== 0 || rangeTombstones.length > 0
  const bytes = new Uint8Array(keysEnd + (hasTail ? 8 + rangeTombstones.length : 0))
  const view = new DataView(bytes.buffer)
  putUint64(view, 0, properties.entries)
  putUint64(view, 8, properties.tombstones)
  putUint64(view, 16, properties.smallestSequence)
  putUint64(view, 24, properties.largestSequence)
  putUint64(view, 32, properties.keyBytes)
  putUint64(view, 40, properties.valueBytes)
  putUint64(view, 48, properties.soonestExpiry)
  putUint64(view, 56, properties.blocks)
  view.setUint32(64, properties.dictionaryBytes, true)
  view.setUint32(68, properties.filterProbes, true)
  view.setUint32(72, smallestKey.length, true)
  view.setUint32(76, largestKey.length, true)
  view.setUint32(80, properties.digest, true)
  bytes.set(smallestKey, propertiesFixedBytes)
  bytes.set(largestKey, propertiesFixedBytes + smallestKey.length)
  if (hasTail) {
    putUint64(view, keysEnd, baseStamp)
    bytes.set(rangeTombstones, keysEnd + 8)
  }
  return bytes
}

/** Decodes a properties section, or returns `undefined` if it is malformed. */
export function decodeProperties(bytes: Uint8Array, fileBytes: number): TableProperties | undefined {
  if (bytes.length < propertiesFixedBytes) return undefined
  const view = viewOf(bytes)
  const largestStart = propertiesFixedBytes + view.getUint32(72, true)
  const keysEnd = largestStart + view.getUint32(76, true)
  if (keysEnd !== bytes.length && keysEnd + 8 > bytes.length) return undefined
  const rangeTombstones = decodeRangeTombstones(bytes.subarray(keysEnd + 8))
  if (rangeTombstones === undefined) return undefined
  return {
    fileBytes,
    entries: getUint64(view, 0),
    tombstones: getUint64(view, 8),
    smallestSequence: getUint64(view, 16),
    largestSequence: getUint64(view, 24),
    keyBytes: getUint64(view, 32),
    valueBytes: getUint64(view, 40),
    soonestExpiry: getUint64(view, 48),
    blocks: getUint64(view, 56),
    baseStamp: keysEnd === bytes.length ? 0 : getUint64(view, keysEnd),
    dictionaryBytes: view.getUint32(64, true),
    filterProbes: view.getUint32(68, true),
    digest: view.getUint32(80, true),
    smallestKey: new Uint8Array(bytes.subarray(propertiesFixedBytes, largestStart)),
    largestKey: new Uint8Array(bytes.subarray(largestStart, keysEnd)),
    rangeTombstones,
    ...rangeSpanOf(rangeTombstones),
  }
}

/**
 * Returns the `rangeSpan` field of a table summary: the key range that the range tombstones span. It is omitted if
 * there are none.
 */
export function rangeSpanOf({ fragments }: RangeTombstones): { rangeSpan?: RangeSpan } {
  const first = fragments[0]
  return first === undefined ? {} : { rangeSpan: { lower: first.lower, upper: fragments.at(-1)!.upper } }
}

function hasMagic(bytes: Uint8Array, at: number): boolean {
  return magic.every((byte, i) => bytes[at + i] === byte)
}

function putSection(view: DataView, at: number, section: Section): void {
  putUint64(view, at, section.offset)
  putUint64(view, at + 8, section.length)
}

function getSection(view: DataView, at: number): Section {
  return { offset: getUint64(view, at), length: getUint64(view, at + 8) }
}

function putUint64(view: DataView, at: number, value: number): void {
  view.setUint32(at, value, true)
  view.setUint32(at + 4, Math.floor(value / 2 ** 32), true)
}

function getUint64(view: DataView, at: number): number {
  return view.getUint32(at, true) + view.getUint32(at + 4, true) * 2 ** 32
}
