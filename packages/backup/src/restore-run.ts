import { randomBytes } from 'node:crypto'
import { rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { resolve } from 'node:path'
import { isDate } from 'node:util/types'
import type { EncryptionOptions } from '@caskade/engine'
import { storeTimeOf, storeTimesOf } from '@caskade/engine/internal'
import { checkNonNegative, jobsOf, type MultiMasterAge } from './backup-options.js'
import { timelineIn } from './chain-policy.js'
import {
  ageOf,
  chooseRecoveryPoint,
  dateOf,
  exactUpTo,
  expiryOffsetMs,
  isoTimeOf,
  lastCompleteMs,
  type RecoveryPoint,
  usableBases,
} from './coverage-policy.js'
import type { Destination, RestorePlan } from './destination.js'
import { DirectoryDestination } from './directory-destination.js'
import { BackupError, nothingLeft } from './errors.js'
import { JobPool } from './job-pool.js'
import { addCounts, hasLiveKeys, type KeyCounts } from './key-counts.js'
import type { RestoreBatch } from './load-commands.js'
import { baseAlone, type MultiMasterPoint, multiMasterPointOf } from './multi-master-policy.js'
import type { RepositoryContents } from './object-name-format.js'
import { OrderedTasks } from './ordered-tasks.js'
import { protectionsFor, type RestoredProtections } from './protection-policy.js'
import { bytesOfWindow, type MergeWindow } from './record-merge.js'
import {
  type RecoveryPointOptions,
  RecoveryPointReader,
  type RestoreProgress,
  settingsAt,
} from './recovery-point-reader.js'
import { type DatabaseSettings, multiMasterPrefixes, Repository, type TargetOptions } from './repository.js'
import { ServerDestination } from './server-destination.js'
import { clientOf, type Database } from './source.js'
import { newestLogins } from './users-reader.js'

/** Options of `restore`. */
export interface RestoreOptions extends TargetOptions {
  /**
   * The point in time to restore. The result includes all writes up to the end of this millisecond.
   * @default the newest recovery point
   */
  at?: Date | undefined
  /**
   * Allows an `at` whose restore may miss earlier writes, because a clock was wrong or writes were lost.
   * @default false
   */
  inexact?: boolean | undefined
  /**
   * Set to `false` to omit bucket settings and multi-master keys from a restore to a directory. The restore fails if
   * that omits all records. Restores to a server ignore this option.
   * @default true
   */
  buckets?: boolean | undefined
  /**
   * Maximum rate at which records are sent to a server, in bytes per second. 0 means no limit. Restores to a directory
   * ignore this option.
   * @default 0
   */
  bytesPerSecond?: number | undefined
  /**
   * Directory in which a restore to a server sorts the changes since the base backup. A restore to a directory sorts
   * them inside that directory.
   * @default os.tmpdir()
   */
  workDirectory?: string | undefined
  /**
   * Keys for encrypting the restored directory at rest, in the form of the `encryption` option of `openStore`.
   * @default undefined (the directory is not encrypted)
   */
  fileEncryption?: EncryptionOptions | undefined
  /**
   * Number of worker threads that decrypt, sort and merge records, from 1 to 64.
   * @default the number of CPU cores, at most 8
   */
  jobs?: number | undefined
  /** Called repeatedly with the progress of the restore. */
  onProgress?: ((progress: RestoreProgress) => void) | undefined
}

/** The result of `restore`. It has `multiMasterAt` only if multi-master buckets were restored, or if changes are missing of
 * keys that have left one. */
export interface Restored extends Partial<MultiMasterAge>, RestoredProtections {
  /** The restored point in time. All writes to strong buckets acknowledged up to this time are included. */
  readonly at: Date
  /**
   * Present only if a wrong clock or lost writes made the restore inexact. The restored data then also includes writes
   * acknowledged after `at` whose timestamps are at most `inexactUpTo`.
   */
  readonly inexactUpTo?: Date
  /**
   * Present if the clock showed the requested time twice, because it was set back. It tells which occurrence was
   * restored: the one at which the clock was set as it is at the backup's end, or else the last.
   */
  readonly occurrence?: 'earlier' | 'later'
  /** Number of records restored, as of the recovery point. It includes `expiredRecords`. */
  readonly records: number
  /** Number of records that expired between the recovery point and their restore. The destination does not have them. */
  readonly expiredRecords: number
  /** Prefixes of the buckets that were omitted because of `buckets: false`. */
  readonly omittedBuckets: readonly string[]
  /**
   * Prefixes of the buckets that were restored to a directory, if any. A node loads them when it first starts there.
   * `open()` refuses the directory if they have multi-master keys.
   */
  readonly pendingBuckets?: readonly string[]
  /**
   * Prefixes of the multi-master buckets whose replica count (N) was lowered to the destination's replication factor.
   */
  readonly loweredBuckets?: readonly string[]
}

/**
 * Restores a backup from `target`, which is `s3://BUCKET/PATH` or a directory, to any point in time. `to` is the path
 * of a new or empty directory, or an empty node or cluster from `open('caskade://…')`. To resume an interrupted
 * restore, repeat the call.
 *
 * The destination refuses its clients until the restore has ended, `to` included. It then has the size limit of the
 * recovery point and the newest users, unless it has its own. Those users may require a new login. Indexes are rebuilt,
 * and history settings are not restored. To read the multi-master keys of a restored directory, start a node on it.
 *
 * @throws `CASKADE_BAD_TARGET` if the target is invalid, has no backup, or rejects the credentials.
 * @throws `CASKADE_WRONG_KEY` if `key` is missing, is not the target's, or is a write key.
 * @throws `CASKADE_NO_SUCH_MOMENT` if the requested time cannot be restored. The message names the nearest recovery
 * points or the missing changes.
 * @throws `CASKADE_BAD_DESTINATION` if `to` is not empty or holds a different unfinished restore, if it
 * cannot take the backup's users, if another restore takes over, or if `buckets: false` omits all records.
 * @throws `CASKADE_CORRUPTION` if a required object is missing or corrupt.
 * @throws `CASKADE_UNAVAILABLE` if the object store is unreachable, or the destination cluster stays unavailable for 5
 * minutes.
 * @throws `TypeError` or `RangeError` if an argument is invalid.
 * @example
 * ```ts
 * import { readFile } from 'node:fs/promises'
 * import { restore } from '@caskade/backup'
 *
 * const key = await readFile('restore.key', 'utf8')
 * const { at, records } = await restore('./backups', './restored', { key })
 * console.log(`restored ${records} records as of ${at.toISOString()}`)
 * ```
 */
export async function restore(target: string, to: string | Database, options: RestoreOptions = {}): Promise<Restored> {
  const { at, signal, workDirectory = tmpdir(), bytesPerSecond = 0 } = options
  if (at !== undefined && !(isDate(at) && Number.isFinite(at.getTime())))
    throw new TypeError('the option "at" must be a valid Date')
  checkNonNegative('bytesPerSecond', bytesPerSecond)
  // Reject file keys passed as `encryption`. Ignoring them would silently leave the restored directory unencrypted.
  if ('encryption' in options && typeof options.encryption === 'object')
    throw new TypeError('restore() has no option "encryption": use "fileEncryption" to encrypt the restored files')
  const client = typeof to === 'object' && to !== null ? clientOf(to) : undefined
  if (client === undefined && (typeof to !== 'string' || to === '' || /^\w{2,}:\/\//.test(to)))
    throw new TypeError("the destination of a restore must be a directory path, or a database from open('caskade://…')")
  using repository = await Repository.open(target, options)
  await repository.attach('contents')
  await using destination =
    client === undefined
      ? new DirectoryDestination(resolve(to as string), signal, options.fileEncryption)
      : new ServerDestination(client, { workDirectory, bytesPerSecond, signal })
  return await restoreTo(destination, repository, await repository.contents(), options)
}

interface RunOptions extends RestoreOptions {
  /** Lets `buckets: false` omit all records, for a caller that restores the multi-master keys separately. */
  readonly mayOmitAll?: boolean
}

export async function restoreTo(
  destination: Destination,
  repository: Repository,
  contents: RepositoryContents,
  { at, inexact, buckets = true, key, fileEncryption, jobs, signal, onProgress, mayOmitAll = false }: RunOptions,
): Promise<Restored> {
  await using pool = new JobPool(jobsOf(jobs))
  const { databaseId } = repository
  const interrupted = await destination.unfinishedPlan()
  const resumed = interrupted && recoveryPointOf(interrupted, databaseId, contents, at)
  const recoveryPoint = resumed ?? chooseRecoveryPoint(contents, at?.getTime(), inexact)
  const multiMaster = resumed?.multiMaster ?? multiMasterPointOf(contents, recoveryPoint)
  const summary = await repository.summaryOf(recoveryPoint.base)
  const settings = await settingsAt(repository, recoveryPoint, summary, multiMaster)
  const isDirectory = destination.copyMethod === 'targetToDirectory'
  const prefixes = settings.buckets.map(({ prefix }) => prefix)
  const omittedBuckets = isDirectory && !buckets ? prefixes : []
  const hasBucketFile = isDirectory && buckets && prefixes.length > 0
  if (interrupted !== undefined && (interrupted.hasBucketFile ?? false) !== hasBucketFile)
    throw cannotResume(contents, interrupted, `which was begun ${hasBucketFile ? 'with' : 'without'} --no-buckets`)
  const { base, chain, time } = recoveryPoint
  const hasMultiMaster = omittedBuckets.length === 0 && multiMasterPrefixes(settings).length > 0
  const moves = settings.moves!
  const appliesChanges = (hasMultiMaster || moves.length > 0) && multiMaster.pieces.length > 0
  const plan: RestorePlan = {
    databaseId,
    base: appliesChanges ? `${base.name}+${multiMaster.changesTo}` : base.name,
    time,
    timeline: timelineIn(chain, time),
    slices: 0,
    records: 0,
    ...(hasBucketFile && { hasBucketFile }),
    ...interrupted,
    // Restore progress saved by earlier releases has no id, so generate one.
    id: /^[0-9a-f]{12}$/.exec(interrupted?.id ?? '')?.[0] ?? randomBytes(6).toString('hex'),
  }
  const logins = await newestLogins(repository, contents, settings)
  const { protections, result } = protectionsFor(logins, settings.catalog ?? {}, destination.own)
  const { clockSteps: steps } = contents
  const offsetMs = expiryOffsetMs(contents, Date.now())
  await destination.begin(plan, settings, protections, { steps, now: () => Date.now() + offsetMs })
  const directory = destination.workDirectoryOf(plan)
  const removeRuns = () => rm(directory, { recursive: true, force: true })
  const reading = {
    repository,
    recoveryPoint,
    offsetMs,
    summary,
    pool,
    directory,
    secret: key?.trim() ?? fileEncryption?.keys[0],
    multiMaster,
    settings,
    hasMultiMaster,
    signal,
    onProgress,
  }
  const counts = await writeRecords(destination, plan, reading).catch(async (error: unknown) => {
    // After a failed restore to a server, delete its temporary sort files, because the restore may never be rerun.
    if (destination.leaders !== undefined && !signal?.aborted) await removeRuns()
    throw error
  })
  const omitsKeys = !hasMultiMaster && multiMasterPrefixes(settings).length > 0
  if (
    omitsKeys &&
    !mayOmitAll &&
    !hasLiveKeys(counts) &&
    (await hasLiveRecords({ ...reading, hasMultiMaster: true }))
  ) {
    await destination.discard?.()
    throw nothingLeft()
  }
  await removeRuns()
  const lowered = loweredBuckets(settings, (await destination.buckets?.()) ?? [])
  await destination.finish(settings, protections)
  const exactTime = exactUpTo(chain.unsure, time)
  const inexactFields = exactTime < time && { inexactUpTo: dateOf(steps, time) }
  const lacksChanges = moves.some(({ endTime = time }) => multiMaster.changesTo < Math.min(endTime, time))
  const shownMs = at === undefined ? [] : storeTimesOf(steps, at.getTime())
  return {
    at: dateOf(steps, exactTime),
    ...(shownMs.length > 1 && { occurrence: shownMs.at(-1) === lastCompleteMs(time) ? 'later' : 'earlier' }),
    ...((hasMultiMaster || lacksChanges) && ageOf(steps, multiMaster)),
    ...inexactFields,
    ...counts,
    omittedBuckets,
    ...(hasBucketFile && { pendingBuckets: prefixes }),
    ...(lowered.length > 0 && { loweredBuckets: lowered }),
    ...result,
  }
}

function loweredBuckets({ buckets }: DatabaseSettings, restored: DatabaseSettings['buckets']): string[] {
  return restored
    .filter(({ prefix, n = 0 }) => buckets.some((each) => each.prefix === prefix && (each.n ?? 0) > n))
    .map(({ prefix }) => prefix)
}

/** `offsetMs` is the `expiryOffsetMs` of the backup. */
type ReadOptions = RecoveryPointOptions & { readonly offsetMs: number }

function mergeBatch(
  { pool, recoveryPoint, offsetMs }: ReadOptions,
  window: MergeWindow,
  leaders?: readonly number[],
): Promise<RestoreBatch & KeyCounts> {
  const times = { pointMs: lastCompleteMs(recoveryPoint.time), nowMs: Date.now() + offsetMs }
  return pool.run('batch', { window, leaders, times, offsetMs }, bytesOfWindow(window))
}

/** Whether the recovery point has a record that has not expired. It reads only up to the first one. */
async function hasLiveRecords(options: ReadOptions): Promise<boolean> {
  for await (const { window } of new RecoveryPointReader({ ...options, onProgress: undefined }).windows({ slices: 0 }))
    if (hasLiveKeys(await mergeBatch(options, window))) return true
  return false
}

/**
 * Merges key ranges in worker threads while writing earlier ranges to the destination. Progress is saved in key order.
 * Resolves to the totals of the whole restore.
 */
async function writeRecords(destination: Destination, plan: RestorePlan, options: ReadOptions): Promise<KeyCounts> {
  const { pool, signal, onProgress } = options
  await using writes = new OrderedTasks(destination.writesMax)
  await using merges = new OrderedTasks(pool.size)
  const pendingBatches: (RestoreBatch & KeyCounts)[] = []
  let counts: KeyCounts = { records: plan.records, expiredRecords: plan.expiredRecords ?? 0 }
  let isInStates = false
  for await (const { window, position, progress } of new RecoveryPointReader(options).windows(plan)) {
    // A strong record that expired before its key became multi-master must not arrive after the key's new state.
    if (window.holdsStates && !isInStates) await merges.finish().then(() => writes.finish())
    isInStates = window.holdsStates === true
    const write = (batches: typeof pendingBatches) =>
      writes.add(
        () => destination.write(batches),
        async () => {
          counts = batches.reduce(addCounts, counts)
          await destination.savePlan({ ...plan, ...position, ...counts })
          onProgress?.({ ...progress, records: counts.records })
          signal?.throwIfAborted()
        },
      )
    await merges.add(
      () => mergeBatch(options, window, destination.leaders?.()),
      async (batch) => {
        pendingBatches.push(batch)
        // Measure the batches by their allocated buffers, not by their content. A merge allocates room for all its
        // input records, even if it drops most of them.
        const heldBytes = pendingBatches.reduce((sum, { bytes }) => sum + bytes.buffer.byteLength, 0)
        // The keys start again after the last window of the parts.
        if (heldBytes >= destination.batchBytes || window.last === undefined) await write(pendingBatches.splice(0))
      },
    )
  }
  await merges.finish()
  await writes.finish()
  return counts
}

const cannotResume = ({ clockSteps }: RepositoryContents, { time }: RestorePlan, why: string): BackupError =>
  new BackupError(
    'CASKADE_BAD_DESTINATION',
    `the destination contains an unfinished restore to ${isoTimeOf(clockSteps, time)}, ${why}. To start over, remove its ` +
      'directory, or for a server run "caskade restore --discard --url ADDRESS", or FLUSHALL if it serves clients',
  )

/**
 * Returns the recovery point of an interrupted restore. Throws `CASKADE_BAD_DESTINATION` if that point differs from the
 * requested one, or is missing from the backup.
 */
function recoveryPointOf(
  plan: RestorePlan,
  databaseId: string,
  contents: RepositoryContents,
  at: Date | undefined,
): RecoveryPoint & { readonly multiMaster: MultiMasterPoint } {
  const { time, timeline = '' } = plan
  const [baseName, changesTo] = plan.base.split('+')
  const refusal = (why: string) => cannotResume(contents, plan, why)
  if (plan.databaseId !== databaseId) throw refusal('from a different backup')
  if (at !== undefined && storeTimeOf(contents.clockSteps, at.getTime()) !== lastCompleteMs(time))
    throw refusal('which differs from the requested moment')
  const usable = usableBases(contents).find(
    ({ base, chain }) => base.name === baseName && timelineIn(chain, time) === timeline,
  )
  if (usable === undefined) throw refusal('which the backup can no longer restore')
  const { base, chain } = usable
  if (changesTo === undefined) return { base, chain, time, multiMaster: baseAlone(base) }
  const multiMaster = multiMasterPointOf(contents, { base, chain, time: Number(changesTo) })
  if (multiMaster.changesTo !== Number(changesTo))
    throw refusal('whose multi-master changes are no longer in the backup')
  return { base, chain, time, multiMaster }
}
