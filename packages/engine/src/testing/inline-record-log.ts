import type { RecordLog } from '../interface/record-log.js'
import type { Storage } from '../io/storage.js'
import { StoredRecordLog, type StoredRecordLogOptions } from '../records/stored-record-log.js'
import { encryptedOn } from './encrypted-disk.js'
import { inlineRunners } from './inline-jobs.js'
import { lendingLog } from './lender.js'

/** Opens a record log on any storage. Like `openInline`, it is deterministic. */
export function openUnwrappedRecordLog(
  storage: Storage,
  options: Partial<StoredRecordLogOptions> = {},
  later: (run: () => void) => void = queueMicrotask,
  directory = '/records',
): Promise<RecordLog> {
  let salt = 1
  const resolvedOptions = { segmentBytes: 16 << 10, salt: () => salt++, onEvent: () => {}, later, ...options }
  return StoredRecordLog.open(storage, directory, resolvedOptions, inlineRunners(storage, later))
}

/**
 * Like `openUnwrappedRecordLog`, but each call to the log overwrites the bytes that the previous call returned, so that
 * code which keeps such a temporary view fails its tests.
 */
export const openInlineRecordLog: typeof openUnwrappedRecordLog = async (...parameters) =>
  lendingLog(await openUnwrappedRecordLog(...parameters))

/** The storage variants on which record logs are tested, each with a function that opens the log. */
export const recordLogCases = [
  { name: 'mapped', mapped: true, open: openInlineRecordLog },
  { name: 'not mapped', mapped: false, open: openInlineRecordLog },
  ...(['koffi', 'node:crypto'] as const).map((cipher) => {
    const open: typeof openInlineRecordLog = (disk, ...others) =>
      openInlineRecordLog(encryptedOn(disk, cipher), ...others)
    return { name: `encrypted by ${cipher}`, mapped: cipher === 'koffi', open }
  }),
]
