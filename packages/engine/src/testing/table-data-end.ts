import { viewOf } from '../bytes/bytes.js'
import { footerBytes } from '../lsm/table/table-format.js'

/**
 * Returns the end offset of a table's data blocks, for tests that corrupt a block. Returns 0 if the file is too short
 * to have a footer.
 */
export function tableDataEnd(table: Uint8Array): number {
  if (table.length < footerBytes) return 0
  return Math.min(table.length, Number(viewOf(table).getBigUint64(table.length - footerBytes, true)))
}
