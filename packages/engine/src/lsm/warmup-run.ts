import type { Storage } from '../io/storage.js'
import { throwIfStopping } from '../jobs/job-runner.js'
import { KernelBuffer, withKernel } from '../kernel/kernel.js'
import { yieldCpu } from '../tools/cpu-yield.js'
import { checkInKernel } from './kernel/table-run.js'
import type { WarmupJob } from './lsm-jobs.js'
import { openTable } from './open-table.js'
import { BlockCache } from './table/block-cache.js'
import { newBlockRef } from './table/block-memory.js'
import { BlockScratch } from './table/table-blocks.js'
import type { TableContents } from './table/table-cursor.js'

/**
 * Runs a warm-up job: prefaults a table's mapping, and verifies its blocks if `job.verifies`. Throws `CorruptionError`
 * at the first corrupt block. Verification uses `pread`, so that a bad sector cannot raise SIGBUS.
 */
export function runWarmup(storage: Storage, job: WarmupJob, stopping?: Int32Array): boolean {
  if (!job.verifies) return load(storage, job, undefined, stopping)
  using reader = openTable(storage, job.path, job.number, new BlockCache(0), 0, false)
  return reader.summary.digest === job.digest && load(storage, job, reader.contents, stopping)
}

function load(
  storage: Storage,
  { path, pages }: WarmupJob,
  unverified: TableContents | undefined,
  stopping: Int32Array | undefined,
): boolean {
  // The page loader may evict cached pages in order to reload them as huge pages. Allow that only in the part of the
  // file before the Bloom filter, because reads access the filter without first checking that it is in memory.
  const loader = pages && storage.pageLoader?.(path, pages, unverified?.sections.filterOffset ?? 0)
  let loadedTo = 0
  const loadTo = (end: number): void => {
    for (;;) {
      throwIfStopping(stopping)
      yieldCpu()
      if (loader === undefined || loadedTo >= Math.min(end, pages!.length)) return
      loadedTo = loader.loadNext()
    }
  }
  try {
    if (unverified !== undefined) verify(unverified, loadTo)
    loadTo(Infinity)
    return loader?.hasFailed !== true
  } finally {
    loader?.close()
  }
}

function verify(table: TableContents, beforeRead: (end: number) => void): void {
  const isDone = withKernel((kernel) => {
    checkInKernel(kernel, table, new KernelBuffer(kernel), beforeRead)
    return true
  })
  if (isDone) return
  const [blockRef, scratch] = [newBlockRef(), new BlockScratch('sequential')]
  for (let block = 0; block < table.index.blocks; block++) {
    beforeRead(table.blocks.offsetOf(block + 1))
    table.blocks.readUncached(block, blockRef, scratch, false)
  }
}
