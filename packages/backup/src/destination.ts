import type { Catalog, StoreIndexes } from '@caskade/engine'
import { type CopyMethod, copyCatalog, waitForIndexBuilds } from '@caskade/engine/internal'
import { BackupError } from './errors.js'
import type { RestoreBatch } from './load-commands.js'
import { pause } from './pace.js'
import type { RestorePosition } from './recovery-point-reader.js'
import type { DatabaseSettings } from './repository.js'

/** What a restore is to do, and how far it is. Its destination keeps it until the end. */
export interface RestorePlan extends RestorePosition {
  /** Random. It names the folder of the sorted changes. */
  readonly id: string
  readonly databaseId: string
  /** The name of its summary. */
  readonly base: string
  /** A hybrid time. */
  readonly time: number
  /** That of `time`. */
  readonly timeline?: string | undefined
  /** So many are written. */
  readonly records: number
}

/** A directory or a running database, which was empty. */
export interface Destination extends AsyncDisposable {
  readonly copyMethod: CopyMethod
  /** For the changes that a restore sorts. */
  workDirectoryOf(plan: RestorePlan): string
  /** Only of a server: by partition, its leader. */
  leaders?(): number[]
  /** So many calls of `write` may run at once. */
  readonly writesMax: number
  /** So many bytes of batches it wants at a time. */
  readonly batchBytes: number
  /** The plan of a restore that was interrupted. Throws `CASKADE_BAD_DESTINATION` if it has anything else. */
  unfinishedPlan(): Promise<RestorePlan | undefined>
  begin(plan: RestorePlan, settings: DatabaseSettings): Promise<void>
  /** Writing the same records again changes nothing. */
  write(batches: readonly RestoreBatch[]): Promise<void>
  savePlan(plan: RestorePlan): Promise<void>
  finish(settings: DatabaseSettings): Promise<void>
  /** Only of a server: the buckets that it has now. */
  buckets?(): Promise<DatabaseSettings['buckets']>
}

/** Resolves when the indexes are ready. */
export async function restoreCatalog(
  { copyMethod }: Destination,
  indexes: StoreIndexes,
  catalog: Catalog | undefined,
  signal: AbortSignal | undefined,
): Promise<void> {
  await copyCatalog(copyMethod, catalog, { catalog: { indexes } })
  const stuck = catalog?.indexes?.length ? await waitForIndexBuilds(indexes, () => pause(100, signal)) : undefined
  if (stuck !== undefined)
    throw new BackupError(
      'CASKADE_BAD_DESTINATION',
      `the index ${stuck.name} cannot be built: ${stuck.problem!.message}. Mend that, and run the restore again`,
    )
}
