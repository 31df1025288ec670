import type { Storage } from '../../io/storage.js'
import { withKernel } from '../../kernel/kernel.js'
import { runCompaction } from '../compaction/compaction-run.js'
import { runFlush } from '../compaction/flush-run.js'
import { runBuild } from '../ingest/build-run.js'
import type { BuildJob, CompactJob, FlushJob, WrittenTable } from '../lsm-jobs.js'
import { buildInKernel } from './kernel-build.js'
import { kernelFlush } from './kernel-flush.js'
import { mergeInKernel } from './kernel-merge.js'

/** Runs a flush job in the WebAssembly kernel, falling back to JavaScript. */
export const flush = (storage: Storage, job: FlushJob): WrittenTable[] =>
  withKernel((kernel) => markByKernel(runFlush(storage, job, kernelFlush(kernel)))) ?? runFlush(storage, job)

/** Runs a compaction job in the WebAssembly kernel, falling back to JavaScript. */
export const compact = (storage: Storage, job: CompactJob, stopping?: Int32Array): WrittenTable[] =>
  withKernel((kernel) =>
    markByKernel(
      runCompaction(storage, job, stopping, (compaction, output) => mergeInKernel(kernel, compaction, output)),
    ),
  ) ?? runCompaction(storage, job, stopping)

/** Runs an ingest's build job in the WebAssembly kernel, falling back to JavaScript. */
export const build = (storage: Storage, job: BuildJob): WrittenTable[] =>
  withKernel((kernel) => markByKernel(runBuild(storage, job, (_, output) => buildInKernel(kernel, job, output)))) ??
  runBuild(storage, job)

const markByKernel = (tables: readonly WrittenTable[]): WrittenTable[] =>
  tables.map((table) => ({ ...table, byKernel: true }))
