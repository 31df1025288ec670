import { viewOf } from '../../bytes/bytes.js'
import { CorruptionError } from '../../errors/errors.js'
import type { ReadFile } from '../../io/storage.js'
import { checkReadable } from '../../io/unreadable.js'
import { filterLineBytes } from './bloom-filter.js'
import { PartChecksum } from './checksum.js'
import { decodeIndex, type IndexColumns } from './index-section.js'
import {
  blocksStart,
  checkHeader,
  checksumBytes,
  decodeFooter,
  decodeProperties,
  filterAlignment,
  footerBytes,
  headerBytes,
  partDictionary,
  partFilter,
  partIndex,
  partProperties,
  type Section,
  type TableProperties,
} from './table-format.js'

const noBytes = new Uint8Array(0)

/**
 * Everything in a table except its data blocks. In a mapped file, `filter` may be a view of the mapping, which is valid
 * until `close`. The other fields are copies, so later corruption of the file cannot affect them.
 */
export interface TableSections {
  properties: TableProperties
  /** The compression dictionary. It is empty if values are not compressed, or were too few to sample. */
  dictionary: Uint8Array
  filter: Uint8Array
  filterOffset: number
  /** The raw index section. `indexColumns` decodes it. */
  index: Uint8Array
  indexOffset: number
}

/**
 * Reads and verifies all sections. Checks each length against the file's size before it allocates memory. With
 * `copiesFilter`, it does not use `file.mapping`.
 */
export function readSections(file: ReadFile, fileNumber: number, copiesFilter = false): TableSections {
  if (file.size < headerBytes + footerBytes) {
    throw new CorruptionError(file.path, 0, `${file.size} bytes are too few for a table: was it truncated?`)
  }
  checkHeader(copyPart(file, 0, headerBytes), fileNumber, file.path)
  const footerPart = copyPart(file, file.size - footerBytes, footerBytes)
  const footer = decodeFooter(footerPart, fileNumber, file.size, file.path)
  const checksum = new PartChecksum(fileNumber)
  const properties = decodeProperties(
    readSection(file, footer.properties, partProperties, checksum, 'properties'),
    file.size,
  )
  if (properties === undefined || blocksStart(properties.dictionaryBytes) > footer.filter.offset) {
    throw new CorruptionError(file.path, footer.properties.offset, "the table's properties section is malformed")
  }
  const filter = readSection(file, footer.filter, partFilter, checksum, 'filter', copiesFilter ? copyPart : readPart)
  if (filter.length % filterLineBytes !== 0 || (filter.length === 0) !== (properties.filterProbes === 0)) {
    throw new CorruptionError(file.path, footer.filter.offset, 'the filter has an impossible size')
  }
  const index = readSection(file, footer.index, partIndex, checksum, 'index')
  const { dictionaryBytes } = properties
  const dictionary =
    dictionaryBytes === 0
      ? noBytes
      : readSection(file, { offset: headerBytes, length: dictionaryBytes }, partDictionary, checksum, 'dictionary')
  return { properties, dictionary, filter, filterOffset: footer.filter.offset, index, indexOffset: footer.index.offset }
}

/** Decodes the index, and verifies that it is consistent with the other sections. */
export function indexColumns(
  path: string,
  { properties, filterOffset, index, indexOffset }: TableSections,
): IndexColumns {
  const columns = decodeIndex(index, blocksStart(properties.dictionaryBytes), checksumBytes)
  const blocks = columns?.flags.length ?? 0
  const padding = filterOffset - (columns?.offsets[blocks] ?? 0)
  if (
    columns === undefined ||
    blocks === 0 ||
    blocks !== properties.blocks ||
    padding < 0 ||
    padding >= filterAlignment
  )
    throw new CorruptionError(path, indexOffset, 'the index does not match the data blocks')
  return columns
}

/** Reads a byte range of the file. The result is a view if the file is mapped, and otherwise a copy. */
export function readPart(file: ReadFile, offset: number, length: number): Uint8Array {
  if (file.mapping === undefined) return copyPart(file, offset, length)
  checkReadable(file, offset, length)
  return file.mapping.subarray(offset, offset + length)
}

function copyPart(file: ReadFile, offset: number, length: number): Uint8Array {
  const bytes = new Uint8Array(length)
  file.read(bytes, 0, length, offset)
  return bytes
}

export function readSection(
  file: ReadFile,
  section: Section,
  kind: number,
  checksum: PartChecksum,
  name: string,
  read: typeof readPart = copyPart,
): Uint8Array {
  const part = read(file, section.offset, section.length + checksumBytes)
  const bytes = part.subarray(0, section.length)
  const isForged = file.isForged?.(section.offset, part.length) === true
  if (isForged || viewOf(part).getUint32(section.length, true) !== checksum.of(kind, section.offset, bytes)) {
    throw new CorruptionError(file.path, section.offset, `the ${name} does not match its checksum`)
  }
  return bytes
}
