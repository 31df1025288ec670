import type { Storage } from '../io/storage.js'
import type { BlockCache } from './table/block-cache.js'
import { TableReader, type TableReaderOptions } from './table/table-reader.js'

/** Error message for a table whose digest (a checksum over its contents) differs from the digest in the manifest. */
export const digestMismatchMessage =
  'it is not the table that the manifest lists, but one from another store or an older copy'

/** Opens a table by its path. If that fails, for example on corruption, the file is closed again. */
export function openTable(
  storage: Storage,
  path: string,
  number: number,
  cache: BlockCache,
  sequenceShift = 0,
  mapped = true,
  options?: TableReaderOptions,
): TableReader {
  const file = storage.open(path, mapped)
  try {
    return TableReader.open(file, number, cache, sequenceShift, options)
  } catch (error) {
    file.close()
    throw error
  }
}
