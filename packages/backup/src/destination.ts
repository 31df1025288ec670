import type { Catalog, StoreClock, StoreIndexes } from '@caskade/engine'
import { type CopyMethod, indexDefinitionsIn, waitForIndexBuilds } from '@caskade/engine/internal'
import { BackupError } from './errors.js'
import type { RestoreBatch } from './load-commands.js'
import type { Protections } from './loading-protocol.js'
import { pause } from './pace.js'
import type { OwnProtections } from './protection-policy.js'
import type { RestorePosition } from './recovery-point-reader.js'
import type { DatabaseSettings } from './repository.js'

/**
 * The parameters and progress of a restore. The destination stores the plan until the restore completes, so that it can
 * be resumed.
 */
export interface RestorePlan extends RestorePosition {
  /**
   * Random id of the restore. It names the temporary directory in which the changes since the base backup are sorted.
   */
  readonly id: string
  readonly databaseId: string
  /**
   * Name of the base backup's summary object, which lists its data objects. If changes of multi-master keys are applied,
   * `+` and their end time follow. Release 0.4.0, which would lose these keys, then refuses to resume.
   */
  readonly base: string
  /** The recovery point, as a hybrid timestamp. */
  readonly time: number
  /** Id of the timeline (the period between two database restarts) that contains `time`. */
  readonly timeline?: string | undefined
  /** Number of records written so far. */
  readonly records: number
  /** Number of these that had expired since the recovery point. Earlier releases do not save it. */
  readonly expiredRecords?: number | undefined
  /** Whether buckets are restored to a directory. Earlier releases never do that. */
  readonly hasBucketFile?: boolean | undefined
}

/** Where a restore writes: a directory or a running database, empty when the restore began. */
export interface Destination extends AsyncDisposable {
  readonly copyMethod: CopyMethod
  /** Returns the directory in which the restore sorts the changes since the base backup. */
  workDirectoryOf(plan: RestorePlan): string
  /** Returns the leader of each partition. Only server destinations have this method. */
  leaders?(): number[]
  /** Maximum number of concurrent `write` calls. */
  readonly writesMax: number
  /** Number of bytes of batches to accumulate for each `write` call. */
  readonly batchBytes: number
  /**
   * Returns the saved parameters and progress of an interrupted restore, or `undefined` if the destination is empty.
   * Throws `CASKADE_BAD_DESTINATION` if the destination holds other data.
   */
  unfinishedPlan(): Promise<RestorePlan | undefined>
  /** Set by `unfinishedPlan`. */
  readonly own: OwnProtections
  /** Closes the destination to its users until `finish`, also across restarts. */
  begin(plan: RestorePlan, settings: DatabaseSettings, protections: Protections, clock: BackupClock): Promise<void>
  /** Writes the batches. It is idempotent, so a resumed restore may repeat records. */
  write(batches: readonly RestoreBatch[]): Promise<void>
  savePlan(plan: RestorePlan): Promise<void>
  finish(settings: DatabaseSettings, protections: Protections): Promise<void>
  /** Deletes what an unfinished restore has written. Only directories have this method. */
  discard?(): Promise<void>
  /** Returns the destination's current buckets. Only server destinations have this method. */
  buckets?(): Promise<DatabaseSettings['buckets']>
}

/** Creates the backup's indexes in the destination, and resolves once they are built. */
export async function restoreIndexes(
  indexes: StoreIndexes,
  catalog: Catalog | undefined,
  signal: AbortSignal | undefined,
): Promise<void> {
  for (const { name, ...definition } of indexDefinitionsIn(catalog)) await indexes.create(name, definition)
  const stuck = catalog?.indexes?.length ? await waitForIndexBuilds(indexes, () => pause(100, signal)) : undefined
  if (stuck !== undefined)
    throw new BackupError(
      'CASKADE_BAD_DESTINATION',
      `the index ${stuck.name} cannot be built: ${stuck.problem!.message}. Fix that, and run the restore again`,
    )
}

/** The time of the backed-up database, which its records have. */
export type BackupClock = Pick<StoreClock, 'now' | 'steps'>
