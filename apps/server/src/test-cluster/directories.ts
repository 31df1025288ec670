import { accessSync, constants, copyFileSync, mkdirSync, mkdtempSync, readdirSync, rmSync, statfsSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'

/** Linux's in-memory file system, on which an fsync takes no time. */
const inMemory = '/dev/shm'
/** Free space required to use `/dev/shm`, which often has only 64 MiB in a container. */
const freeBytesMin = 2 ** 30

function parentDirectory(): string {
  if (process.env.TMPDIR !== undefined) return tmpdir()
  try {
    accessSync(inMemory, constants.W_OK)
    const { bavail, bsize } = statfsSync(inMemory)
    return bavail * bsize >= freeBytesMin ? inMemory : tmpdir()
  } catch {
    return tmpdir()
  }
}

const existing = new Set<string>()

function removeAll(): void {
  for (const directory of existing) removeDirectory(directory)
}

/**
 * Creates a test cluster's directory. It is removed at process exit unless `removeDirectory` has removed it earlier.
 */
export function createDirectory(): string {
  const directory = mkdtempSync(join(parentDirectory(), 'caskade-test-cluster-'))
  if (existing.size === 0) process.on('exit', removeAll)
  existing.add(directory)
  return directory
}

export function removeDirectory(directory: string): void {
  rmSync(directory, { recursive: true, force: true })
  existing.delete(directory)
  if (existing.size === 0) process.off('exit', removeAll)
}

/**
 * Copies a running node's directory as a crash would leave it now. The copy is synchronous, so only background threads
 * run meanwhile, and they write and remove only files that no manifest lists.
 */
export function copyDirectory(from: string, to: string): void {
  mkdirSync(to, { mode: 0o700 })
  for (const entry of readdirSync(from, { withFileTypes: true })) {
    // Skip the lock file, which has no data and cannot be read on Windows.
    if (entry.name === 'LOCK') continue
    const copy = entry.isDirectory() ? copyDirectory : copyFileSync
    try {
      copy(join(from, entry.name), join(to, entry.name))
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code !== 'ENOENT') throw error
    }
  }
}
