import { closeSync, fdatasyncSync, fstatSync, openSync, readdirSync, readFileSync, realpathSync } from 'node:fs'
import { join } from 'node:path'
import { dropCached, releasePages } from '@caskade/mmap'

const pageBytes = 4096
/** The files in which the compared stores keep their records. */
const isDataFile = (path: string): boolean => /\.(sst|data|log|ldb|mdb)$/.test(path)

/**
 * Returns the length of the part of a file that is evicted. The last hundredth of a sorted table has its filter and
 * index. Every read uses those, so a page cache under pressure would keep them.
 */
function coldBytesOf(path: string, fileBytes: number): number {
  if (!/\.(sst|ldb)$/.test(path)) return fileBytes
  return pageBytes * Math.floor(Math.max(0.99 * fileBytes - 4 * pageBytes, 0) / pageBytes)
}

/**
 * Drops the records of an idle store from the page cache, also those that this process has mapped, and with `isWhole` its
 * filters and indexes too. Needs Linux.
 */
export function evictRecords(directory: string, isWhole = false): void {
  const real = realpathSync(directory)
  // The kernel keeps pages that are mapped or dirty.
  const mappings = readFileSync('/proc/self/maps', 'utf8').matchAll(/^(\w+)-(\w+) (?:r--.|rw-s) \S+ \S+ \S+ +(.+)$/gm)
  for (const [, start, end, path] of mappings) {
    if (!path!.startsWith(`${real}/`) || !isDataFile(path!)) continue
    const address = Number.parseInt(start!, 16)
    const length = Number.parseInt(end!, 16) - address
    releasePages({ address, length }, 0, coldBytesOf(path!, length))
  }
  for (const name of readdirSync(real).filter(isDataFile)) {
    const fd = openSync(join(real, name), 'r')
    try {
      fdatasyncSync(fd)
      const { size } = fstatSync(fd)
      dropCached(fd, 0, isWhole ? size : coldBytesOf(name, size))
    } finally {
      closeSync(fd)
    }
  }
}
