import { openSync, readSync } from 'node:fs'

let lastBytes = 0

/**
 * Returns the resident memory of this process, in bytes. On Linux, reading it opens a file, so the result is the last
 * known value while no file descriptor is free.
 */
export function residentMemoryBytes(): number {
  try {
    lastBytes = process.memoryUsage.rss()
  } catch {}
  return lastBytes
}

/**
 * Returns a function that reads the resident memory without mapped files, or `undefined` if there is no /proc. The
 * status file stays open, so that this still works when file descriptors run out.
 */
export function watchAnonymousBytes(): (() => number) | undefined {
  let fd: number
  try {
    fd = openSync('/proc/self/status', 'r')
  } catch {
    return undefined
  }
  const buffer = Buffer.alloc(8192)
  return () => {
    try {
      const status = buffer.toString('latin1', 0, readSync(fd, buffer, 0, buffer.length, 0))
      return 1024 * Number(/^RssAnon:\s+(\d+)/m.exec(status)?.[1] ?? 0)
    } catch {
      // The read can fail when the kernel is out of memory. One missing sample is harmless.
      return 0
    }
  }
}
