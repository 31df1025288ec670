import fs from 'node:fs'
import { dirname } from 'node:path'
// Import the real timers, because a test may replace the global ones with fakes. A fake interval never ends, so the
// test could never finish running all pending timers.
import { clearInterval, setInterval } from 'node:timers'
import { bootTime } from './boot-time.js'
import { isCopyOnWrite } from './copy-on-write.js'
import { lockDirectory, lockMethods } from './file-lock.js'
import { installedMmap, type MmapModule } from './load-mmap.js'
import { NodeAppendFile } from './node-append-file.js'
import { NodePageLoader } from './node-page-loader.js'
import { openReadFile } from './node-read-file.js'
import { createSegmentFile, openSegmentFile, resumeSegmentFile } from './node-segment-file.js'
import { fileWitnesses, posixWitnesses } from './node-witness.js'
import { trackLock } from './own-locks.js'
import { checkSyncIsPermitted } from './permission-model.js'
import { nonBlockingReader } from './read-now.js'
import type { DiskBytes, Storage } from './storage.js'
import { attempt, storageError } from './storage-error.js'
import { isUnsupported } from './unsupported.js'
import { lockFileOnWindows, releaseForRemoval } from './windows-lock.js'

const isWindows = () => process.platform === 'win32'

/**
 * Returns the `Storage` for the real file system. With `mmap: 'auto'`, files are memory-mapped if FFI can be loaded.
 * Otherwise they use pread and pwrite, which gives the same results but is slower and buffers open segments in memory.
 */
export function openNodeStorage(options: { mmap?: 'auto' | 'off' } = {}): Storage {
  const mmap = installedMmap()
  return nodeStorage(options.mmap === 'off' ? undefined : mmap, mmap)
}

/**
 * Builds the storage. `map` is used for mapping files, and `native` for locks and allocation, so that tests can disable
 * them separately.
 */
export function nodeStorage(map: MmapModule | undefined, native: MmapModule | undefined, salvages = false): Storage {
  const readNow = nonBlockingReader(native)
  const methods = lockMethods(native)
  const syscalls = { map, fallocate: native }
  const syscallsForWrite = (path: string) =>
    map !== undefined && isCopyOnWrite(path) ? { ...syscalls, map: undefined } : syscalls
  return {
    mapped: map !== undefined,
    salvaging: () => nodeStorage(undefined, native, true),
    makeDirectory: (path) => attempt('create', path, () => makeDirectories(path)),
    removeDirectory: (path) => attempt('remove', path, () => removeEmptyDirectory(path)),
    space: diskBytes,
    bootTime,
    witnesses:
      process.platform === 'darwin' && native !== undefined
        ? posixWitnesses(native)
        : fileWitnesses((path, bytes) => createSegmentFile(path, bytes, bytes, syscalls)),
    identify: (path) => attempt('examine', path, () => identify(path)),
    every,
    list: (directory) => attempt('list', directory, () => fs.readdirSync(directory).sort()),
    size: (path) => attempt('examine', path, () => fs.statSync(path, { throwIfNoEntry: false })?.size),
    remove: (path) => attempt('remove', path, () => removeIfPresent(path)),
    removeLater: (path) => removeIfPresentLater(path),
    rename: (from, to) => attempt('rename', from, () => fs.renameSync(from, to)),
    link: (from, to) => attempt('link', from, () => linkIfPossible(from, to)),
    syncFile: (path) => attempt('sync', path, () => syncIfPresent(path)),
    syncDirectory: (directory) => attempt('sync', directory, () => syncDirectory(directory)),
    syncDirectoryLater,
    lock(path, mode) {
      if (mode === 'exclusive') checkSyncIsPermitted(dirname(path))
      return trackLock(dirname(path), () =>
        isWindows() ? lockFileOnWindows(path, mode) : lockDirectory(path, mode, methods),
      )
    },
    create: (path) => NodeAppendFile.create(path),
    append: (path, length) => NodeAppendFile.append(path, length),
    open: (path, mapped = true) => openReadFile(path, mapped ? map : undefined, readNow, salvages),
    pageLoader: (path, target, coldBytes) => map && new NodePageLoader(map, path, target, coldBytes),
    createSegment: (path, capacity, allocated) => createSegmentFile(path, capacity, allocated, syscallsForWrite(path)),
    resumeSegment: (path, allocated, alreadyAllocated) =>
      resumeSegmentFile(path, allocated, alreadyAllocated, syscallsForWrite(path)),
    openSegment: (path, loads = true) => openSegmentFile(path, syscalls, loads, salvages),
  }
}

function diskBytes(directory: string): DiskBytes {
  try {
    const { blocks, bavail, bsize } = fs.statfsSync(directory)
    return { total: blocks * bsize, free: bavail * bsize }
  } catch {
    return { total: Infinity, free: Infinity }
  }
}

function identify(path: string): string | undefined {
  try {
    const { dev, ino } = fs.statSync(path, { bigint: true })
    return `${dev}:${ino}`
  } catch (error) {
    // ESTALE means that another client of a network file system has deleted the file.
    if (['ENOENT', 'ENOTDIR', 'ESTALE'].includes((error as NodeJS.ErrnoException).code ?? '')) return undefined
    throw error
  }
}

/** All stores share one listener, because Node warns of more than ten. */
const exitTasks = new Set<() => void>()

function runExitTasks(): void {
  for (const task of exitTasks) task()
}

function every(intervalMs: number, run: () => void, atExit?: () => void): () => void {
  const timer = setInterval(run, intervalMs).unref()
  if (atExit !== undefined && exitTasks.add(atExit).size === 1) process.on('exit', runExitTasks)
  return () => {
    clearInterval(timer)
    if (exitTasks.delete(atExit!) && exitTasks.size === 0) process.off('exit', runExitTasks)
  }
}

function removeIfPresent(path: string): void {
  releaseForRemoval(path)
  try {
    fs.unlinkSync(path)
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== 'ENOENT') throw error
  }
}

async function removeIfPresentLater(path: string): Promise<void> {
  try {
    await fs.promises.unlink(path)
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== 'ENOENT') throw storageError('remove', path, error)
  }
}

function removeEmptyDirectory(path: string): void {
  try {
    fs.rmdirSync(path)
  } catch (error) {
    if (!['ENOENT', 'ENOTEMPTY', 'EEXIST'].includes((error as NodeJS.ErrnoException).code ?? '')) throw error
  }
}

/**
 * Error codes that mean a hard link is impossible. EMLINK: the file has reached its link limit. EPERM: the file system
 * has no hard links, or the kernel forbids this link.
 */
const cannotLink = ['EXDEV', 'EPERM', 'EMLINK']

function linkIfPossible(from: string, to: string): boolean {
  try {
    fs.linkSync(from, to)
    return true
  } catch (error) {
    if (isUnsupported(error) || cannotLink.includes((error as NodeJS.ErrnoException).code ?? '')) return false
    throw error
  }
}

function syncIfPresent(path: string): void {
  let fd: number
  try {
    fd = fs.openSync(path, fs.constants.O_RDWR)
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'ENOENT') return
    throw error
  }
  try {
    fs.fdatasyncSync(fd)
  } finally {
    fs.closeSync(fd)
  }
}

/**
 * Errors ignored on Windows, where some file systems and permissions do not allow syncing a directory. NTFS journals
 * name changes itself.
 */
const cannotSyncDirectory = ['EPERM', 'EACCES', 'EISDIR', 'EBUSY']

/** Some network and shared-folder file systems cannot sync directories either. */
const hasNoDirectorySync = (error: unknown): boolean =>
  isUnsupported(error) || (isWindows() && cannotSyncDirectory.includes((error as NodeJS.ErrnoException).code ?? ''))

/** Windows can sync only handles that are open for writing. */
const directoryFlags = (): number => (isWindows() ? fs.constants.O_RDWR : fs.constants.O_RDONLY)

function syncDirectory(directory: string): void {
  let fd: number | undefined
  try {
    fd = fs.openSync(directory, directoryFlags())
    fs.fsyncSync(fd)
  } catch (error) {
    if (!hasNoDirectorySync(error)) throw error
  } finally {
    if (fd !== undefined) fs.closeSync(fd)
  }
}

async function syncDirectoryLater(directory: string): Promise<void> {
  try {
    const handle = await fs.promises.open(directory, directoryFlags())
    await handle.sync().finally(() => handle.close())
  } catch (error) {
    if (!hasNoDirectorySync(error)) throw storageError('sync', directory, error)
  }
}

/**
 * Creates a directory and its missing parents. It avoids `recursive: true`, because Node loops forever if a parent
 * exists but cannot hold new directories, as in /proc.
 */
function makeDirectories(path: string): boolean {
  const exists = () => fs.statSync(path, { throwIfNoEntry: false })?.isDirectory() ?? false
  if (exists()) return false
  checkSyncIsPermitted(path)
  const parent = dirname(path)
  if (parent !== path) makeDirectories(parent)
  try {
    fs.mkdirSync(path, { mode: 0o700 })
  } catch (error) {
    // Another process may have created it meanwhile.
    if (!exists()) throw error
  }
  syncDirectory(parent)
  return true
}
