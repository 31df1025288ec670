import { hashKey } from '../../bytes/key-hash.js'
import type { Storage } from '../../io/storage.js'
import { forSalvage } from '../../io/unreadable.js'
import type { LostRange } from '../../store-healing.js'
import { TableOutput } from '../compaction/table-output.js'
import type { Salvaged, SalvageJob } from '../lsm-jobs.js'
import { RangeTombstones } from '../range/range-tombstones.js'
import { salvageOpenTable, salvageTable } from './table-salvage.js'

/** Copies what is readable of a damaged table to a new one. */
export function runSalvage(storage: Storage, { input, outline, output, tables }: SalvageJob): Salvaged {
  const file = forSalvage(storage).open(input.path)
  try {
    const lost: LostRange[] = []
    const { number, sequenceShift } = input
    const { ranges, records } =
      outline === undefined
        ? salvageTable(file, number, sequenceShift)
        : {
            ranges: new RangeTombstones(outline.ranges),
            records: salvageOpenTable(file, number, sequenceShift, outline, lost),
          }
    const written = new TableOutput(storage, [output], Infinity, tables, ranges)
    try {
      for (const record of records) written.add(record, hashKey(record.keyBytes, record.keyStart, record.keyEnd))
      return { written: written.finish(), lost }
    } catch (error) {
      written.abandon()
      throw error
    }
  } finally {
    file.close()
  }
}
