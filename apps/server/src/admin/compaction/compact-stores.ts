import { readdir, stat } from 'node:fs/promises'
import { join } from 'node:path'
import type { Store } from '@caskade/engine'
import type { CompactionReport } from './compaction-schema.js'

/** Allocated size of the stores' files. `stats().diskBytes` also counts the unallocated part of log segments. */
async function diskBytesOf(stores: readonly Store[]): Promise<number> {
  let bytes = 0
  for (const { directory } of stores)
    for (const name of await readdir(directory)) {
      // Background work may have removed the file.
      const found = await stat(join(directory, name)).catch(() => undefined)
      if (found?.isFile() === true) bytes += 512 * found.blocks
    }
  return bytes
}

/** Compacts all keys of the stores, one store after the other. */
export async function compactStores(
  stores: readonly Store[],
  onProgress: (report: CompactionReport) => void,
  signal?: AbortSignal,
): Promise<CompactionReport> {
  const diskBytesBefore = await diskBytesOf(stores)
  let report: CompactionReport = { state: 'running', doneBytes: 0, totalBytes: 0, diskBytesBefore }
  for (const [i, store] of stores.entries()) {
    const [earlierBytes, laterBytes] = [report.doneBytes, await diskBytesOf(stores.slice(i + 1))]
    await store.compactRange({
      signal,
      onProgress({ doneBytes, totalBytes }) {
        report = { ...report, doneBytes: earlierBytes + doneBytes, totalBytes: earlierBytes + totalBytes + laterBytes }
        onProgress(report)
      },
    })
  }
  return { ...report, state: 'done', diskBytesAfter: await diskBytesOf(stores) }
}
