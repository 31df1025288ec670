import { join } from 'node:path'
import { CaskadeError } from '../errors/errors.js'
import type { Storage } from '../io/storage.js'
import { writeWhole } from '../io/write-whole.js'
import { nextTurn } from '../tools/real-timers.js'
import type { CopyJob } from './copy-run.js'
import { firstContentOf } from './empty-directory.js'
import { clockPath, dataPath, hintPath, lockPath, parseFileName, tablePath, unfinishedName } from './file-names.js'
import { currentName } from './manifest-format.js'
import { ManifestLog } from './manifest-log.js'
import type { ManifestState } from './manifest-state.js'

/** Number of hard links created per event loop turn. Each takes about 10 µs. */
const linksPerTurn = 64

const unfinishedText =
  'A checkpoint is being written here. If no process is at it any more, it was never finished: remove this directory.\n'

/**
 * Writes a checkpoint: a second store with its own manifest and hard links to this store's files, or copies where
 * linking is impossible. The files in `state` must not be changed or deleted during the call, and must be durable when
 * `synced` resolves. `addFiles` writes and fsyncs the files that the manifest does not list.
 *
 * Crash safety: an `UNFINISHED` file, made durable before the first link and deleted last, prevents opening the
 * directory. The next checkpoint into that directory starts over. An error or abort removes the partial checkpoint.
 */
export async function writeCheckpoint(
  storage: Storage,
  source: string,
  target: string,
  state: ManifestState,
  synced: Promise<void>,
  copy: (job: CopyJob) => Promise<void>,
  addFiles: () => void,
  signal: AbortSignal,
): Promise<void> {
  // Suppress an unhandled rejection. `synced` is awaited below, unless another step fails first.
  synced.catch(() => {})
  const isNew = storage.makeDirectory(target)
  checkEmpty(storage, target)
  const lock = storage.lock(lockPath(target), 'exclusive')
  let begun = false
  try {
    if (storage.list(target).includes(unfinishedName)) removeLeftovers(storage, target)
    checkEmpty(storage, target)
    begun = true
    writeWhole(storage, join(target, unfinishedName), new TextEncoder().encode(unfinishedText))
    storage.syncDirectory(target)
    const copies = await linkFiles(storage, source, target, state, signal)
    for (const job of copies) {
      signal.throwIfAborted()
      await copy(job)
    }
    await synced
    signal.throwIfAborted()
    addFiles()
    storage.syncDirectory(target)
    ManifestLog.begin(storage, target, asCopy(state)).close()
    storage.remove(join(target, unfinishedName))
    storage.syncDirectory(target)
    lock.release()
  } catch (error) {
    try {
      if (begun) removeLeftovers(storage, target)
      storage.remove(lockPath(target))
      if (isNew) storage.removeDirectory(target)
    } finally {
      lock.release()
    }
    throw error
  }
}

/**
 * Returns the checkpoint's manifest state. A checkpoint is a standalone store, even if the original belongs to a
 * cluster.
 */
function asCopy({ catalog, ...state }: ManifestState): ManifestState {
  const stale = (catalog?.hasStaleIndexes === true || catalog?.handedOverAt !== undefined) && { hasStaleIndexes: true }
  const bare = catalog?.isBare && { isBare: catalog.isBare }
  const copied =
    catalog && ({ value: catalog.value, reserved: catalog.reserved, past: 'copied', ...stale, ...bare } as const)
  return { ...state, mayBeBehind: true, ...(copied && { catalog: copied }) }
}

function checkEmpty(storage: Storage, target: string): void {
  const names = storage.list(target)
  const content = firstContentOf(names)
  if (content !== undefined && !names.includes(unfinishedName))
    throw new CaskadeError(
      'CASKADE_IO',
      `cannot write a checkpoint to ${target}: it contains ${content}; choose an empty or new directory`,
    )
}

/** Deletes the files of an unfinished checkpoint, ending with the `UNFINISHED` marker. */
function removeLeftovers(storage: Storage, target: string): void {
  storage.remove(join(target, currentName))
  storage.remove(clockPath(target))
  for (const name of storage.list(target)) {
    if (parseFileName(name) !== undefined) storage.remove(join(target, name))
  }
  storage.syncDirectory(target)
  storage.remove(join(target, unfinishedName))
  storage.syncDirectory(target)
}

/** Hard-links the live files into `target`, and returns copy jobs for the files that could not be linked. */
async function linkFiles(
  storage: Storage,
  source: string,
  target: string,
  state: ManifestState,
  signal: AbortSignal,
): Promise<CopyJob[]> {
  const files: { path: (directory: string) => string; bytes: number }[] = []
  for (const { number, fileBytes } of state.tables.values())
    files.push({ path: (directory) => tablePath(directory, number), bytes: fileBytes })
  for (const { number, end, merged = false } of state.segments.values()) {
    files.push({ path: (directory) => dataPath(directory, number, merged), bytes: end! })
    const hintBytes = state.bitcask && storage.size(hintPath(source, number))
    if (hintBytes !== undefined) files.push({ path: (directory) => hintPath(directory, number), bytes: hintBytes })
  }
  const copies: CopyJob[] = []
  for (const [i, { path, bytes }] of files.entries()) {
    if (i % linksPerTurn === linksPerTurn - 1) await nextTurn()
    signal.throwIfAborted()
    const from = path(source)
    const to = path(target)
    if (!storage.link(from, to)) copies.push({ type: 'copy', from, to, bytes })
  }
  return copies
}

/** Throws if the directory is an unfinished checkpoint. */
export function refuseUnfinished(storage: Storage, directory: string): void {
  if (storage.size(join(directory, unfinishedName)) === undefined) return
  throw new CaskadeError(
    'CASKADE_IO',
    `${directory} is an unfinished checkpoint or restore: run that again, or remove the directory`,
  )
}
