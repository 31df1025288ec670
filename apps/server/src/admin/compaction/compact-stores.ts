import { readdir, stat } from 'node:fs/promises'
import { join } from 'node:path'
import type { CaskadeError, Store } from '@caskade/engine'
import type { CompactionReport } from './compaction-schema.js'

/**
 * Returns the disk space that the stores' files occupy. `stats().diskBytes` can be larger, because it includes the
 * parts of log segment files that have no disk blocks yet.
 */
async function diskBytesOf(stores: readonly Store[]): Promise<number> {
  let bytes = 0
  for (const { directory } of stores)
    for (const name of await readdir(directory)) {
      // Background work may have removed the file.
      const stats = await stat(join(directory, name)).catch(() => undefined)
      if (stats?.isFile() === true) bytes += 512 * stats.blocks
    }
  return bytes
}

/**
 * Fully compacts the stores, one at a time. If a store's compaction fails because the disk is full, it is retried once
 * after the other stores. The last store is not retried.
 */
export async function compactStores(
  stores: readonly Store[],
  onProgress: (report: CompactionReport) => void,
  signal?: AbortSignal,
): Promise<CompactionReport> {
  const diskBytesBefore = await diskBytesOf(stores)
  let report: CompactionReport = { state: 'running', doneBytes: 0, totalBytes: 0, diskBytesBefore }
  const queue = [...stores]
  for (const [i, store] of queue.entries()) {
    const [earlierBytes, laterBytes] = [report.doneBytes, await diskBytesOf(queue.slice(i + 1))]
    const compaction = store.compactRange({
      signal,
      onProgress({ doneBytes, totalBytes }) {
        report = { ...report, doneBytes: earlierBytes + doneBytes, totalBytes: earlierBytes + totalBytes + laterBytes }
        onProgress(report)
      },
    })
    await compaction.catch((error: CaskadeError) => {
      if (error.code !== 'CASKADE_DISK_FULL' || i >= stores.length - 1) throw error
      queue.push(store)
    })
  }
  return { ...report, state: 'done', diskBytesAfter: await diskBytesOf(stores) }
}
