import type { VerifyReport } from '../interface/store.js'
import type { Storage } from '../io/storage.js'
import { verifyFile, verifySegment } from '../log/segment-jobs.js'
import type { VerifyJob } from './lsm-jobs.js'
import { openTable } from './open-table.js'
import { BlockCache } from './table/block-cache.js'

export function runVerify(storage: Storage, { tables, segments }: VerifyJob): VerifyReport {
  const result: VerifyReport = { files: 0, bytes: 0, records: 0, errors: [], unusable: [] }
  for (const { path, number } of tables) {
    verifyFile(result, () => {
      using reader = openTable(storage, path, number, new BlockCache(1 << 20))
      const { records, bytes } = reader.verify()
      result.records += records
      result.bytes += bytes
    })
  }
  for (const segment of segments) {
    verifyFile(result, () => verifySegment(storage, segment, () => {}))
    result.bytes += segment.end
  }
  return result
}
