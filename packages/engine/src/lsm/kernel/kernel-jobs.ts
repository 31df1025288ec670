import type { Storage } from '../../io/storage.js'
import { withKernel } from '../../kernel/kernel.js'
import { runCompaction } from '../compaction/compaction-run.js'
import { runFlush } from '../compaction/flush-run.js'
import { runBuild } from '../ingest/build-run.js'
import type { BuildJob, CompactJob, FlushJob, WrittenTable } from '../lsm-jobs.js'
import { buildInKernel } from './kernel-build.js'
import { kernelFlush } from './kernel-flush.js'
import { mergeInKernel } from './kernel-merge.js'

/** `runFlush` in the kernel, or in JavaScript if that is not possible. */
export const flush = (storage: Storage, job: FlushJob): WrittenTable[] =>
  withKernel((kernel) => marked(runFlush(storage, job, kernelFlush(kernel)))) ?? runFlush(storage, job)

/** The same for `runCompaction`. */
export const compact = (storage: Storage, job: CompactJob, stopping?: Int32Array): WrittenTable[] =>
  withKernel((kernel) =>
    marked(runCompaction(storage, job, stopping, (merge, output) => mergeInKernel(kernel, merge, output))),
  ) ?? runCompaction(storage, job, stopping)

/** The same for `runBuild`. */
export const build = (storage: Storage, job: BuildJob): WrittenTable[] =>
  withKernel((kernel) => marked(runBuild(storage, job, (_, output) => buildInKernel(kernel, job, output)))) ??
  runBuild(storage, job)

const marked = (tables: readonly WrittenTable[]): WrittenTable[] =>
  tables.map((table) => ({ ...table, byKernel: true }))
