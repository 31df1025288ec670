import { readdirSync, statSync } from 'node:fs'
import { join } from 'node:path'

/** Bytes that the files of a directory take on disk. Sparse files take less than their length. */
export function diskBytes(directory: string, suffix = ''): number {
  return readdirSync(directory, { recursive: true, withFileTypes: true })
    .filter((entry) => entry.isFile() && entry.name.endsWith(suffix))
    .reduce(
      (sum, entry) =>
        sum + (statSync(join(entry.parentPath, entry.name), { throwIfNoEntry: false })?.blocks ?? 0) * 512,
      0,
    )
}
