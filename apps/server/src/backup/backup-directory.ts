import { existsSync } from 'node:fs'
import { mkdir, readdir, rename, rm, rmdir, writeFile } from 'node:fs/promises'
import { dirname, join } from 'node:path'
import { type BucketBlocks, bucketFileOf, syncDirectory, writeBucketFile } from '@caskade/backup/internal'
import {
  CaskadeError,
  destroyStore,
  type EncryptionOptions,
  firstContentOf,
  LockedError,
  openStore,
} from '@caskade/engine'
import { storageError } from '@caskade/engine/internal'

/*
 * Writes and removes backup directories. A backup, like a data directory restored from one, consists of a store
 * checkpoint and, if there are buckets, the file `BUCKETS`.
 */

/** Name of the marker file that a checkpoint contains until it is complete. See docs/internals/engine/durability.md. */
export const unfinishedMarker = 'UNFINISHED'

const workDirectoryOf = (path: string) => join(path, 'copying')
/** Path of an empty store that serves only as a lock, showing other processes that the backup is being written. */
const lockStoreOf = (path: string) => join(workDirectoryOf(path), 'lock')

/**
 * Writes a backup to `path`, which must be missing, empty or an unfinished backup. The directory is marked as
 * unfinished until all files are in place. A failure removes the partial backup. `amend` may change the checkpoint before
 * that.
 */
export async function writeBackup(
  path: string,
  checkpoint: (path: string) => Promise<void>,
  buckets: BucketBlocks | undefined,
  encryption?: EncryptionOptions,
  amend?: (directory: string) => Promise<void>,
): Promise<void> {
  const markerPath = join(path, unfinishedMarker)
  const isCheckpoint = buckets === undefined && amend === undefined
  if (existsSync(markerPath) && (!isCheckpoint || [workDirectoryOf(path), bucketFileOf(path)].some(existsSync)))
    await removeFiles(path)
  if (isCheckpoint) return checkpoint(path)
  const isNew = (await mkdir(path, { recursive: true, mode: 0o700 })) !== undefined
  const content = firstContentOf(await readdir(path))
  if (content !== undefined) throw new CaskadeError('CASKADE_IO', `${path} is not empty: it contains ${content}`)
  try {
    await writeFile(markerPath, 'A backup or a restore has not ended. Run it again, or remove this directory.\n')
    await using _ = await openStore(lockStoreOf(path), { memtableBytes: 1 << 20 })
    await syncDirectory(path)
    if (buckets !== undefined) await writeBucketFile(path, buckets, encryption)
    // A checkpoint requires an empty directory, so write it to a subdirectory and move its files up.
    const store = join(workDirectoryOf(path), 'store')
    await checkpoint(store)
    await amend?.(store)
    for (const name of await readdir(store)) await rename(join(store, name), join(path, name))
    await syncDirectory(path)
    await rm(markerPath)
    await syncDirectory(path)
    if (isNew) await syncDirectory(dirname(path))
  } catch (error) {
    await (isNew ? destroyBackup(path) : removeFiles(path)).catch(() => {})
    throw Error.isError(error) && 'syscall' in error ? storageError('write', path, error) : error
  }
  await rm(workDirectoryOf(path), { recursive: true })
}

/**
 * Removes a backup, but leaves unrelated files in its directory. Throws `LockedError`, and removes nothing, if another
 * process is reading or writing the backup.
 */
export async function destroyBackup(path: string): Promise<void> {
  await removeFiles(path)
  await rmdir(path).catch(() => {})
}

async function removeFiles(path: string): Promise<void> {
  if (existsSync(lockStoreOf(path))) await destroyStore(lockStoreOf(path))
  await destroyStore(path).catch((error: unknown) => {
    // Ignore the error if the store's files are gone and only the directory remains, as a mount point does.
    if (error instanceof LockedError || ['CURRENT', unfinishedMarker].some((name) => existsSync(join(path, name))))
      throw error
  })
  for (const each of [bucketFileOf(path), workDirectoryOf(path)]) await rm(each, { recursive: true, force: true })
}
