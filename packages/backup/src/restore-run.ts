import { Buffer } from 'node:buffer'
import { randomBytes } from 'node:crypto'
import { rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { resolve } from 'node:path'
import type { EncryptionOptions } from '@caskade/engine'
import { copyRules } from '@caskade/engine/internal'
import { checkNonNegative, jobsOf } from './backup-options.js'
import { timelineIn } from './chain-policy.js'
import {
  chooseRecoveryPoint,
  exactUpTo,
  isoTimeOf,
  lastCompleteMs,
  type RecoveryPoint,
  usableBases,
} from './coverage-policy.js'
import type { Destination, RestorePlan } from './destination.js'
import { DirectoryDestination } from './directory-destination.js'
import { BackupError } from './errors.js'
import { JobPool } from './job-pool.js'
import type { RestoreBatch } from './load-commands.js'
import type { RepositoryContents } from './object-name-format.js'
import { OrderedTasks } from './ordered-tasks.js'
import { bytesOfWindow } from './record-merge.js'
import {
  allBuckets,
  type RecoveryPointOptions,
  type RestoreProgress,
  recoveryPointWindows,
  settingsAt,
} from './recovery-point-reader.js'
import { type DatabaseSettings, multiMasterPrefixes, Repository, type TargetOptions } from './repository.js'
import { ServerDestination } from './server-destination.js'
import { clientOf, type Database } from './source.js'

export interface RestoreOptions extends TargetOptions {
  /** All writes up to the end of this millisecond. Default: the newest moment. */
  at?: Date | undefined
  /** Also restores a moment `at` that may lack earlier writes, because a clock was wrong. */
  inexact?: boolean | undefined
  /** A directory can have no buckets. A backup with some is restored to one only if this is false. */
  buckets?: boolean | undefined
  /** So fast records are sent to a server. Default 0: no limit. */
  bytesPerSecond?: number | undefined
  /** For a server: where the changes since the base are sorted. Default: the directory for temporary files. */
  workDirectory?: string | undefined
  /** The keys for the files of a directory, as in the option `encryption` of a store. */
  fileEncryption?: EncryptionOptions | undefined
  /** Threads that decrypt, sort and merge. Default: the number of cores, at most 8. */
  jobs?: number | undefined
  onProgress?: ((progress: RestoreProgress) => void) | undefined
}

export interface Restored {
  /** All writes that were acknowledged up to this moment are restored. */
  readonly at: Date
  /** Only after a wrong clock: so are those later writes whose own times are up to this one. */
  readonly inexactUpTo?: Date
  readonly records: number
  /** Only with multi-master buckets: their keys have the writes up to this time, when the base began. */
  readonly multiMasterAt?: Date
  /** Prefixes of the buckets that a directory has not got. */
  readonly omittedBuckets: readonly string[]
  /** Prefixes of the multi-master buckets whose N was above the replication factor of the destination, and is that now. */
  readonly loweredBuckets?: readonly string[]
  /** The original had a `maxmemory`, which no restore sets. */
  readonly omitsEviction?: true
}

/**
 * Restores into a new or empty directory, or into an empty node or cluster that `open('caskade://…')` has returned. After an
 * interruption, the same call goes on.
 */
export async function restore(target: string, to: string | Database, options: RestoreOptions = {}): Promise<Restored> {
  const { at, signal, workDirectory = tmpdir(), bytesPerSecond = 0 } = options
  if (at !== undefined && !(at instanceof Date && Number.isFinite(at.getTime())))
    throw new TypeError('at is a valid Date')
  checkNonNegative('bytesPerSecond', bytesPerSecond)
  // Otherwise the directory would be plain.
  if ('encryption' in options && typeof options.encryption === 'object')
    throw new TypeError('the keys for the files of a restored directory are the option fileEncryption')
  const client = typeof to === 'object' && to !== null ? clientOf(to) : undefined
  if (client === undefined && (typeof to !== 'string' || to === '' || /^\w{2,}:\/\//.test(to)))
    throw new TypeError("a restore goes to the path of a directory, or to what open('caskade://…') has returned")
  using repository = await Repository.open(target, options)
  await repository.attach('contents')
  await using destination =
    client === undefined
      ? new DirectoryDestination(resolve(to as string), signal, options.fileEncryption)
      : new ServerDestination(client, { workDirectory, bytesPerSecond, signal })
  return await restoreTo(destination, repository, await repository.contents(), options)
}

export async function restoreTo(
  destination: Destination,
  repository: Repository,
  contents: RepositoryContents,
  { at, inexact, buckets = true, key, fileEncryption, jobs, signal, onProgress }: RestoreOptions,
): Promise<Restored> {
  await using pool = new JobPool(jobsOf(jobs))
  const { databaseId } = repository
  const interrupted = await destination.unfinishedPlan()
  const recoveryPoint = interrupted
    ? recoveryPointOf(interrupted, databaseId, contents, at)
    : chooseRecoveryPoint(contents, at?.getTime(), inexact)
  const summary = await repository.summaryOf(recoveryPoint.base)
  const settings = (await settingsAt(repository, recoveryPoint)) ?? summary
  const omittedBuckets =
    copyRules[destination.copyMethod].buckets === 'left out' ? settings.buckets.map(({ prefix }) => prefix) : []
  if (omittedBuckets.length > 0 && buckets)
    throw new BackupError(
      'CASKADE_BAD_DESTINATION',
      `a directory cannot have the buckets ${omittedBuckets.join(', ')}: restore to a running node with --url. With ` +
        '--no-buckets, their settings and the keys of multi-master buckets are left out',
    )
  const { base, chain, time } = recoveryPoint
  const plan: RestorePlan = {
    databaseId,
    base: base.name,
    time,
    timeline: timelineIn(chain, time),
    slices: 0,
    records: 0,
    ...interrupted,
    // The plans of earlier releases have none.
    id: /^[0-9a-f]{12}$/.exec(interrupted?.id ?? '')?.[0] ?? randomBytes(6).toString('hex'),
  }
  await destination.begin(plan, settings)
  const directory = destination.workDirectoryOf(plan)
  const removeRuns = () => rm(directory, { recursive: true, force: true })
  const records = await writeRecords(destination, plan, {
    repository,
    recoveryPoint,
    summary,
    pool,
    directory,
    secret: key?.trim() ?? fileEncryption?.keys[0],
    omittedBuckets: destination.leaders ? deletedBuckets(summary, settings) : allBuckets,
    signal,
    onProgress,
  }).catch(async (error: unknown) => {
    // After a failure, there may be no next run that removes them from the work directory.
    if (destination.leaders !== undefined && !signal?.aborted) await removeRuns()
    throw error
  })
  await removeRuns()
  const lowered = loweredBuckets(settings, (await destination.buckets?.()) ?? [])
  await destination.finish(settings)
  const exactTime = exactUpTo(chain.unsure, time)
  const inexactFields = exactTime < time && { inexactUpTo: new Date(lastCompleteMs(time)) }
  const eviction = Boolean(settings.catalog?.eviction?.maxmemory) && ({ omitsEviction: true } as const)
  const hasMultiMaster = omittedBuckets.length === 0 && multiMasterPrefixes(settings).length > 0
  return {
    at: new Date(lastCompleteMs(exactTime)),
    ...(hasMultiMaster && { multiMasterAt: new Date(lastCompleteMs(base.from)) }),
    ...inexactFields,
    records,
    omittedBuckets,
    ...(lowered.length > 0 && { loweredBuckets: lowered }),
    ...eviction,
  }
}

function loweredBuckets({ buckets }: DatabaseSettings, restored: DatabaseSettings['buckets']): string[] {
  return restored
    .filter(({ prefix, n = 0 }) => buckets.some((each) => each.prefix === prefix && (each.n ?? 0) > n))
    .map(({ prefix }) => prefix)
}

/** Prefixes of the multi-master buckets that were deleted after the base. Each was empty then. */
export function deletedBuckets(base: DatabaseSettings, { buckets }: DatabaseSettings): Buffer[] {
  return base.buckets
    .filter(({ kind }) => kind === 'multi-master')
    .filter(
      ({ prefix, rule, siblingsMax }) =>
        !buckets.some((each) => each.prefix === prefix && each.rule === rule && each.siblingsMax === siblingsMax),
    )
    .map(({ prefix }) => Buffer.from(prefix))
}

/** Merges in the jobs and writes, both in parallel. The plan advances in key order. Resolves to the number of all records. */
async function writeRecords(
  destination: Destination,
  plan: RestorePlan,
  options: RecoveryPointOptions,
): Promise<number> {
  const { pool, signal, onProgress } = options
  await using writes = new OrderedTasks(destination.writesMax)
  await using merges = new OrderedTasks(pool.size)
  const pendingBatches: RestoreBatch[] = []
  let { records } = plan
  for await (const { window, position, progress } of recoveryPointWindows(options, plan)) {
    const write = (batches: readonly RestoreBatch[]) =>
      writes.add(
        () => destination.write(batches),
        async () => {
          for (const batch of batches) records += batch.records
          await destination.savePlan({ ...plan, ...position, records })
          onProgress?.({ ...progress, records })
          signal?.throwIfAborted()
        },
      )
    await merges.add(
      () => pool.run('batch', { window, leaders: destination.leaders?.() }, bytesOfWindow(window)),
      async (batch) => {
        pendingBatches.push(batch)
        // A merge that drops most records still holds the memory for all.
        const heldBytes = pendingBatches.reduce((sum, { bytes }) => sum + bytes.buffer.byteLength, 0)
        if (heldBytes >= destination.batchBytes || progress.done === progress.total)
          await write(pendingBatches.splice(0))
      },
    )
  }
  await merges.finish()
  await writes.finish()
  return records
}

/** That of an interrupted restore, which must be the one that is asked for. */
function recoveryPointOf(
  plan: RestorePlan,
  databaseId: string,
  contents: RepositoryContents,
  at: Date | undefined,
): RecoveryPoint {
  const { time, timeline = '' } = plan
  const refusal = (why: string) =>
    new BackupError(
      'CASKADE_BAD_DESTINATION',
      `a restore to ${isoTimeOf(time)} has begun there, ${why}: empty the destination to begin anew`,
    )
  if (plan.databaseId !== databaseId) throw refusal('from another target')
  if (at !== undefined && at.getTime() !== lastCompleteMs(time)) throw refusal('which is another moment')
  const usable = usableBases(contents).find(
    ({ base, chain }) => base.name === plan.base && timelineIn(chain, time) === timeline,
  )
  if (usable === undefined) throw refusal('and the target no longer has that moment')
  return { base: usable.base, chain: usable.chain, time }
}
