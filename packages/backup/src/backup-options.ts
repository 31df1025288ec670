import { availableParallelism } from 'node:os'
import { checkInteger, describeValue } from '@caskade/engine/internal'
import type { TargetOptions } from './repository.js'

/** How recent the keys of multi-master buckets are at a recovery point. */
export interface MultiMasterAge {
  /** The keys include all writes up to this time, and may include later ones. */
  readonly multiMasterAt: Date
  /** Present if nodes were unreachable then. Earlier writes that only those nodes had are missing. */
  readonly unreachableNodes?: number
}

/** An event that `backup` passes to `onEvent`. Switch on `type`. */
export type BackupEvent =
  /** The backup has started. `place` is the URL or absolute path at which it is stored. */
  | { readonly type: 'begun'; readonly place: string }
  /**
   * A base (full) backup is in progress, and has uploaded `records` records. `fraction` estimates the progress from 0
   * to 1: through the multi-master `bucket` if one is being scanned, and otherwise through all strongly consistent
   * keys.
   */
  | { readonly type: 'progress'; readonly records: number; readonly fraction?: number; readonly bucket?: string }
  /** A base backup with `records` records is complete. `at` is its earliest recovery point. */
  | { readonly type: 'base'; readonly records: number; readonly at: Date }
  /** Reports `at`, the newest recovery point that can be restored, and how recent its multi-master keys are, if any. */
  | ({ readonly type: 'restorable'; readonly at: Date } & Partial<MultiMasterAge>)
  /** Changes are missing from the backup, so there are no further recovery points until the next base backup. */
  | { readonly type: 'gap'; readonly reason: string }
  /**
   * Changes of multi-master keys are missing from the backup, so a base backup begins. Until it is complete, new
   * recovery points have older multi-master keys.
   */
  | { readonly type: 'multi-master-gap' }
  /**
   * The backup's user lacks the permission `acl|list`, so the backup has no users. Nodes without a password refuse
   * clients after its restore, until a login is set.
   */
  | { readonly type: 'users-omitted' }
  /** Changes are still archived, but a wrong clock prevents an exact restore to the current time. */
  | { readonly type: 'unsure'; readonly reason: string }
  /** Pruning has deleted `objects` objects from the backup storage. */
  | { readonly type: 'pruned'; readonly objects: number }
  /** An operation has failed, and the backup will retry it. */
  | { readonly type: 'failure'; readonly error: Error }

/** Options of `backup`. */
export interface BackupOptions extends TargetOptions {
  /**
   * Whether to encrypt the backup, which requires `key`. For an unencrypted backup, which anyone with access to the
   * target can read, pass `false` and no `key`.
   * @default true
   */
  encryption?: boolean | undefined
  /**
   * Takes one base (full) backup and resolves, or rejects at the first failure. Otherwise `backup` runs until `signal`
   * aborts.
   * @default false
   */
  once?: boolean | undefined
  /**
   * Retention period in milliseconds. After each base backup, objects that only older recovery points need are deleted.
   * @default undefined (nothing is deleted)
   */
  keepMs?: number | undefined
  /**
   * Interval between base (full) backups, in milliseconds.
   * @default 86_400_000 (one day)
   */
  baseEveryMs?: number | undefined
  /**
   * Interval between uploads of new changes (incremental "pieces"), in milliseconds. It is also the delay before a
   * retry after a failure. Values above 2 ** 31 - 1 (almost 25 days) count as that maximum.
   * @default 5000
   */
  pieceEveryMs?: number | undefined
  /**
   * Maximum rate at which a base backup reads the database, in bytes per second. 0 means no limit.
   * @default 32 MiB per second for each leader node, or for an embedded database
   */
  bytesPerSecond?: number | undefined
  /**
   * Approximate size of the records in each object of a base backup, in bytes before compression.
   * @default 8 MiB
   */
  partBytes?: number | undefined
  /**
   * Minimum interval, in milliseconds, at which a base backup saves its progress so that a later run can resume it.
   * @default 1000, rising to 60_000 as the base backup grows
   */
  progressEveryMs?: number | undefined
  /**
   * Number of worker threads that merge, compress and encrypt a base backup, from 1 to 64.
   * @default the number of CPU cores, at most 8
   */
  jobs?: number | undefined
  /** Called with progress, new recovery points, gaps, and failures that will be retried. */
  onEvent?: ((event: BackupEvent) => void) | undefined
}

export type BackupTuning = Record<'baseEveryMs' | 'pieceEveryMs' | 'partBytes' | 'jobs', number> &
  Pick<BackupOptions, 'bytesPerSecond' | 'progressEveryMs'>

export function checkNonNegative(name: string, value: unknown): void {
  if (value !== undefined && !(typeof value === 'number' && value >= 0))
    throw new RangeError(`${name} must be a number of at least 0, got ${describeValue(value)}`)
}

/**
 * Validates the `jobs` option and applies its default: one job per CPU core, capped at 8 because each job holds a batch
 * in memory.
 */
export function jobsOf(jobs: number = Math.min(availableParallelism(), 8)): number {
  checkInteger('jobs', jobs, 1, 64)
  return jobs
}

export function tuningOf(options: BackupOptions): BackupTuning {
  for (const name of [
    'baseEveryMs',
    'pieceEveryMs',
    'bytesPerSecond',
    'partBytes',
    'progressEveryMs',
    'keepMs',
  ] as const)
    checkNonNegative(name, options[name])
  const {
    baseEveryMs = 86_400_000,
    pieceEveryMs = 5000,
    partBytes = 8 << 20,
    bytesPerSecond,
    progressEveryMs,
  } = options
  return {
    baseEveryMs,
    pieceEveryMs,
    partBytes: partBytes || 1,
    bytesPerSecond,
    progressEveryMs,
    jobs: jobsOf(options.jobs),
  }
}
