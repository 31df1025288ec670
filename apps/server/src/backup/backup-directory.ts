import { existsSync } from 'node:fs'
import { mkdir, readdir, rename, rm, rmdir, writeFile } from 'node:fs/promises'
import { dirname, join } from 'node:path'
import { syncDirectory } from '@caskade/backup/node-side'
import {
  CaskadeError,
  destroyStore,
  type EncryptionOptions,
  firstContentOf,
  LockedError,
  openStore,
} from '@caskade/engine'
import { storageError } from '@caskade/engine/internal'
import { type BucketBlocks, bucketFileOf, writeBucketFile } from './bucket-file.js'

/* A backup, and what a restore makes of it: a checkpoint, with the file of the buckets if there are any. */

/** The file that a checkpoint has until it is complete: see docs/engine/durability.md. */
export const unfinishedMarker = 'UNFINISHED'

const workDirectoryOf = (path: string) => join(path, 'copying')
/** An empty store. Its lock tells other processes that this one is writing the directory. */
const lockStoreOf = (path: string) => join(workDirectoryOf(path), 'lock')

/** `path` is new, empty or unfinished. It is unfinished until it has everything, and after a failure nothing of it is left. */
export async function writeBackup(
  path: string,
  checkpoint: (path: string) => Promise<void>,
  buckets: BucketBlocks | undefined,
  encryption?: EncryptionOptions,
): Promise<void> {
  const markerPath = join(path, unfinishedMarker)
  if (existsSync(markerPath) && (buckets !== undefined || [workDirectoryOf(path), bucketFileOf(path)].some(existsSync)))
    await removeFiles(path)
  if (buckets === undefined) return checkpoint(path)
  const isNew = (await mkdir(path, { recursive: true, mode: 0o700 })) !== undefined
  const content = firstContentOf(await readdir(path))
  if (content !== undefined) throw new CaskadeError('CASKADE_IO', `${path} is not empty: it contains ${content}`)
  try {
    await writeFile(markerPath, 'A backup or a restore has not ended. Run it again, or remove this directory.\n')
    await using _ = await openStore(lockStoreOf(path), { memtableBytes: 1 << 20 })
    await syncDirectory(path)
    await writeBucketFile(path, buckets, encryption)
    // A checkpoint takes only an empty directory.
    const store = join(workDirectoryOf(path), 'store')
    await checkpoint(store)
    for (const name of await readdir(store)) await rename(join(store, name), join(path, name))
    await syncDirectory(path)
    await rm(markerPath)
    await syncDirectory(path)
    if (isNew) await syncDirectory(dirname(path))
  } catch (error) {
    await (isNew ? destroyBackup(path) : removeFiles(path)).catch(() => {})
    throw error instanceof Error && 'syscall' in error ? storageError('write', path, error) : error
  }
  await rm(workDirectoryOf(path), { recursive: true })
}

/** Throws `LockedError`, and removes nothing, if another process reads or writes it. Files of others stay. */
export async function destroyBackup(path: string): Promise<void> {
  await removeFiles(path)
  await rmdir(path).catch(() => {})
}

async function removeFiles(path: string): Promise<void> {
  if (existsSync(lockStoreOf(path))) await destroyStore(lockStoreOf(path))
  await destroyStore(path).catch((error: unknown) => {
    // Otherwise only the directory itself has stayed, as a mount point does.
    if (error instanceof LockedError || ['CURRENT', unfinishedMarker].some((name) => existsSync(join(path, name))))
      throw error
  })
  for (const each of [bucketFileOf(path), workDirectoryOf(path)]) await rm(each, { recursive: true, force: true })
}
