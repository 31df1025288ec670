import { commonAdvice, type EventRow } from './event-row.js'

const { checkDirectory, checkDisk, freeSpace, retriedTask, scrub } = commonAdvice
const fullDisk = 'runbooks/full-disk.md'
const storageFailure = 'engine/durability.md#when-storage-fails'
const afterCrash =
  'This is expected after a crash. To keep all acknowledged writes in a power cut too, use --durability sync.'
const rebuilt = 'No record is lost. If it happens again, check the disk.'

/** A warning about work that the engine repeats until it succeeds. */
const retried = (event: string, text: string, advice: string, page?: string): EventRow => ({
  event,
  level: 'warn',
  text,
  cause: ({ message, reason }) => message ?? reason,
  advice,
  ...(page && { page }),
  repeats: 'retried',
})

/** The events of the storage engine, in any of a node's stores or in its journal. */
export const storeEvents: readonly EventRow[] = [
  {
    event: 'values-refused',
    level: 'warn',
    text: 'the disk is nearly full, so new values are refused',
    cause: 'message',
    advice: freeSpace,
    page: fullDisk,
  },
  {
    event: 'values-accepted',
    level: 'info',
    text: 'the disk has {freeBytes} free, so new values are accepted again',
    endsBursts: true,
  },
  retried('disk-full', 'the disk is full, so flushes and compactions wait', freeSpace, fullDisk),
  retried('reserve-used', 'the disk is full, so the reserved space was released', freeSpace, fullDisk),
  retried('no-reserve', 'no space could be reserved for a full disk', freeSpace, fullDisk),
  retried('out-of-descriptors', 'the process has reached its limit of open files', commonAdvice.raiseOpenFiles),
  retried('segment-not-prepared', 'the next file of the write-ahead log could not be created', checkDirectory),
  retried('segments-not-listed', 'the manifest could not be updated after an fsync', checkDirectory),
  retried('loss-still-noted', 'the record of a power loss could not be cleared from the manifest', checkDirectory),
  retried('time-not-kept', 'the latest time could not be saved', checkDirectory),
  retried('before-flush-failed', 'a flush waits, because the fsync that must precede it has failed', checkDisk),
  retried('space-not-reclaimed', 'a compaction that reclaims the space of deleted records has failed', scrub),
  retried(
    'compaction-postponed',
    'a flush or compaction has failed at startup, and is left to the background',
    checkDisk,
    'engine/lsm.md#short-lived-processes',
  ),
  retried('history-not-trimmed', 'old entries could not be removed from the history', retriedTask),
  // Numbers may be all that tells two indexes apart.
  { ...retried('index-not-built', 'an index could not be built or removed', retriedTask), repeats: 'combined' },
  {
    event: 'read-only',
    level: 'error',
    text: 'the store has failed, and is read-only',
    cause: 'reason',
    advice: commonAdvice.restartAfterDiskFailure,
    page: storageFailure,
  },
  {
    event: 'files-lost',
    level: 'error',
    text: 'files of the store were removed or replaced while it was open',
    cause: 'reason',
    advice: 'Find the program that changes the data directory, then restart the node.',
    page: storageFailure,
  },
  {
    event: 'tables-set-aside',
    level: 'error',
    text: 'a damaged table is left out of compactions',
    cause: 'reason',
    advice: scrub,
    page: 'runbooks/damaged-member.md',
  },
  {
    event: 'repaired',
    level: 'warn',
    text: 'the store was damaged, and was repaired at startup without its unreadable records',
    cause: 'reason',
    advice: 'Check the disk. The node fetches the records from other replicas, if there are any.',
    page: 'runbooks/damaged-member.md',
  },
  {
    event: 'warmup-failed',
    when: { code: 'CASKADE_CORRUPTION' },
    level: 'error',
    text: 'the warm-up has found a damaged table',
    cause: 'message',
    advice: 'Check the disk. A cluster repairs the table automatically, and a standalone node needs "caskade repair".',
    page: 'runbooks/damaged-member.md',
  },
  {
    event: 'warmup-failed',
    level: 'warn',
    text: 'the warm-up has skipped a table, so its reads may be slower',
    cause: 'message',
    advice: 'Check the disk, and the limit of open files.',
  },
  {
    event: 'tail-cut',
    level: 'warn',
    text: 'the write-ahead log ended with an incomplete record, which was removed',
    cause: 'file',
    advice: afterCrash,
  },
  {
    event: 'segment-dropped',
    level: 'warn',
    text: 'a file of the write-ahead log followed an incomplete one, and was dropped',
    cause: 'file',
    advice: afterCrash,
  },
  {
    event: 'changes-lost',
    level: 'warn',
    text: 'a flushed log file is missing, so the feed of changes begins after it',
    cause: 'file',
    advice: 'No record is lost. Find the program that has removed the file.',
  },
  {
    event: 'clock-behind',
    level: 'warn',
    text: 'the clock is {behindMs} behind the time of the store',
    cause: 'message',
    advice: 'If the clock is wrong, correct it. If it is right, do not set it forward, which would expire records.',
    page: 'runbooks/wrong-clock.md',
  },
  { event: 'hint-unusable', level: 'warn', text: 'a Bitcask hint file is unusable', cause: 'reason', advice: rebuilt },
  { event: 'keydir-unusable', level: 'warn', text: 'the saved keydir is unusable', cause: 'reason', advice: rebuilt },
  {
    event: 'keydir-unsaved',
    level: 'warn',
    text: 'the keydir could not be saved, so the next start takes longer',
    cause: 'reason',
    advice: checkDirectory,
  },
  {
    event: 'cleared-work-failed',
    level: 'warn',
    text: 'a background job has failed after its records were cleared',
    cause: 'message',
    advice: checkDisk,
  },
  {
    event: 'closed-unflushed',
    level: 'warn',
    text: 'the last flush has failed, so the next start replays the write-ahead log',
    cause: 'reason',
    advice: checkDisk,
  },
  {
    event: 'closed-unsynced',
    level: 'warn',
    text: 'the journal was closed without an fsync',
    cause: 'message',
    advice: checkDisk,
  },
  {
    event: 'segment-not-cut',
    level: 'warn',
    text: 'a file of the journal keeps its unused space',
    cause: 'message',
    advice: checkDisk,
  },
  { event: 'recovered', level: 'info', text: 'the store was opened' },
  { event: 'warmup-started', level: 'info', text: 'the warm-up of {bytes} has started' },
  { event: 'warmup-finished', level: 'info', text: 'the warm-up has finished' },
]
