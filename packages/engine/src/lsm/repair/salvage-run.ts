import { hashKey } from '../../bytes/key-hash.js'
import type { Storage } from '../../io/storage.js'
import { TableOutput } from '../compaction/table-output.js'
import type { Salvaged, SalvageJob } from '../lsm-jobs.js'
import { salvageTable } from './table-salvage.js'

/** Copies what is readable of a damaged table to a new one. */
export function runSalvage(storage: Storage, { input, output, tables }: SalvageJob): Salvaged {
  const file = storage.open(input.path)
  try {
    const { ranges, records, lostKeys } = salvageTable(file, input.number, input.sequenceShift)
    const written = new TableOutput(storage, [output], Infinity, tables, ranges)
    try {
      for (const record of records) written.add(record, hashKey(record.keyBytes, record.keyStart, record.keyEnd))
      return { written: written.finish(), lost: lostKeys() }
    } catch (error) {
      written.abandon()
      throw error
    }
  } finally {
    file.close()
  }
}
