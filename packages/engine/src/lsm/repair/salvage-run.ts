import { hashKey } from '../../bytes/key-hash.js'
import type { LostRange } from '../../interface/store-healing.js'
import type { Storage } from '../../io/storage.js'
import { forSalvage } from '../../io/unreadable.js'
import { TableOutput } from '../compaction/table-output.js'
import type { SalvageJob, SalvageResult } from '../lsm-jobs.js'
import { RangeTombstones } from '../range/range-tombstones.js'
import { salvageOpenTable, salvageTable } from './table-salvage.js'

/** Runs a salvage job: copies the readable records of a corrupt table to a new table. */
export function runSalvage(storage: Storage, { input, outline, output, tables }: SalvageJob): SalvageResult {
  using file = forSalvage(storage).open(input.path)
  const lost: LostRange[] = []
  const { number, sequenceShift } = input
  const { rangeTombstones, records } =
    outline === undefined
      ? salvageTable(file, number, sequenceShift)
      : {
          rangeTombstones: new RangeTombstones(outline.rangeTombstones),
          records: salvageOpenTable(file, number, sequenceShift, outline, lost),
        }
  const tableOutput = new TableOutput(storage, [output], Infinity, tables, rangeTombstones)
  try {
    for (const record of records) tableOutput.add(record, hashKey(record.keyBytes, record.keyStart, record.keyEnd))
    return { written: tableOutput.finish(), lost }
  } catch (error) {
    tableOutput.abandon()
    throw error
  }
}
