import type { BigIntStats } from 'node:fs'
import { lstat, readdir, stat } from 'node:fs/promises'
import { join, sep } from 'node:path'
import { storageError } from './storage-error.js'

/** The unit of `Stats.blocks`, on every file system. */
const blockBytes = 512

/**
 * Errors for which an entry is left out: background work has removed it, or it belongs to another user, as the
 * `lost+found` of a volume does.
 */
const skippedCodes = ['ENOENT', 'ENOTDIR', 'ESTALE', 'EACCES', 'EPERM']

function skip(error: NodeJS.ErrnoException): undefined {
  if (!skippedCodes.includes(error.code ?? '')) throw error
}

export interface OpenFile {
  readonly path: string
  readonly size: number
}

/** The files that this thread has open or mapped for reading. One that is deleted takes its space until it is closed. */
export const openFiles: Set<OpenFile> = new Set()

/**
 * Resolves to the disk space of a directory and all that is in it, as `du` counts it: allocated blocks instead of file
 * sizes, hard-linked files once, and symbolic links without their targets. It adds the deleted files that this thread
 * still reads. It makes one call at a time, so that fsyncs do not wait for the thread pool.
 */
export async function allocatedBytes(directory: string): Promise<number> {
  const linked = new Set<string>()
  const unseen = new Map(
    [...openFiles].filter(({ path }) => path.startsWith(join(directory, sep))).map((file) => [file.path, file]),
  )
  async function bytesOfEntries(parent: string, names: readonly string[]): Promise<number> {
    let bytes = 0
    for (const name of names) {
      const path = join(parent, name)
      const stats = await lstat(path, { bigint: true }).catch(skip)
      if (stats === undefined) continue
      unseen.delete(path)
      if (stats.isDirectory()) bytes += await bytesOfEntries(path, (await readdir(path).catch(skip)) ?? [])
      else if (stats.nlink > 1n) {
        const identity = `${stats.dev}:${stats.ino}`
        if (linked.has(identity)) continue
        linked.add(identity)
      }
      bytes += bytesOf(stats)
    }
    return bytes
  }
  try {
    const bytes =
      bytesOf(await stat(directory, { bigint: true })) + (await bytesOfEntries(directory, await readdir(directory)))
    return unseen.values().reduce((sum, file) => sum + (openFiles.has(file) ? file.size : 0), bytes)
  } catch (error) {
    throw storageError('measure', directory, error)
  }
}

const bytesOf = ({ blocks }: BigIntStats): number => blockBytes * Number(blocks)
