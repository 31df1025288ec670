import { existsSync, statfsSync } from 'node:fs'
import { tmpdir } from 'node:os'

/**
 * Like `tmpdir`, but returns `/dev/shm` if that has enough free space. It speeds up tests that fsync thousands of times
 * without testing durability.
 */
export function memoryDirectory(): string {
  if (!existsSync('/dev/shm')) return tmpdir()
  const { bavail, bsize } = statfsSync('/dev/shm')
  return bavail * bsize > 2 ** 31 ? '/dev/shm' : tmpdir()
}
