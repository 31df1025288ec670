import { viewOf } from '../bytes/bytes.js'
import { CorruptionError } from '../errors/errors.js'
import type { VerifyReport } from '../interface/store.js'
import { readWhole } from '../io/read-whole.js'
import type { Storage } from '../io/storage.js'
import { writeWhole } from '../io/write-whole.js'
import { verifyFile, verifySegment } from '../log/segment-jobs.js'
import { truncateAfter } from '../log/segment-reader.js'
import type { FinalizeJob, VerifyDataJob } from './bitcask-jobs.js'
import { buildHint } from './hint-builder.js'
import { HintReader } from './hint-format.js'

/**
 * Runs a `FinalizeJob`, which fsyncs a sealed data file and writes its hint file. A crash at any point is safe: until
 * the manifest records the data file's end offset, the next open replays that file as part of the log and ignores the
 * hint.
 */
export function runFinalize(storage: Storage, { data, hint, secret }: FinalizeJob): void {
  const segment = storage.openSegment(data.path)
  let built: Uint8Array
  try {
    segment.sync()
    built = buildHint({ bytes: segment.bytes, view: viewOf(segment.bytes) }, data, secret, data.path)
  } finally {
    segment.close()
  }
  writeHint(storage, hint, built)
  truncateAfter(storage, data.path, data.end)
}

export function writeHint(storage: Storage, path: string, bytes: Uint8Array): void {
  storage.remove(path)
  writeWhole(storage, path, bytes)
}

export function runVerifyData(storage: Storage, job: VerifyDataJob): VerifyReport {
  const result: VerifyReport = { files: 0, bytes: 0, records: 0, errors: [], unusable: [] }
  const { data, hint } = job
  verifyFile(result, () => {
    verifySegment(storage, data, () => result.records++)
    result.bytes += data.end
  })
  // A missing hint is not corruption, because the next open reads the data file instead.
  if (storage.size(hint) === undefined) return result
  result.files++
  try {
    const bytes = readWhole(storage, hint)
    result.bytes += bytes.length
    new HintReader(bytes, data, hint)
  } catch (error) {
    if (!(error instanceof CorruptionError)) throw error
    result.unusable.push({ file: hint, message: `${error.message}. No record is lost: ${data.path} has them all` })
  }
  return result
}
