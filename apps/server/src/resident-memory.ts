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
