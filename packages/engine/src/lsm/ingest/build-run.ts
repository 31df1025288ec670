import { hashKey } from '../../bytes/key-hash.js'
import type { Storage } from '../../io/storage.js'
import { TableOutput } from '../compaction/table-output.js'
import type { BuildJob, WrittenTable } from '../lsm-jobs.js'
import { noRangeTombstones } from '../range/range-tombstones.js'
import { batchRecords } from './record-batch.js'

/**
 * Runs a build job for `ingest`: writes a batch of sorted records as one table, which is durable when this function
 * returns.
 */
export function runBuild(storage: Storage, job: BuildJob, write: typeof writeBatch = writeBatch): WrittenTable[] {
  const output = new TableOutput(storage, [job.output], Infinity, job.tables, noRangeTombstones)
  try {
    write(job, output)
    return output.finish()
  } catch (error) {
    output.abandon()
    throw error
  }
}

/** Writes the batch in JavaScript. This is the fallback for the WebAssembly version, `buildInKernel`. */
function writeBatch({ records }: BuildJob, output: TableOutput): void {
  for (const record of batchRecords(records))
    output.add(record, hashKey(record.keyBytes, record.keyStart, record.keyEnd))
}
