import type { BitcaskJob } from './bitcask/bitcask-jobs.js'
import { runFinalize, runVerifyData } from './bitcask/finalize-run.js'
import { runMerge } from './bitcask/merge-run.js'
import { withEncryption } from './encryption/encrypted-storage.js'
import { exposingInvariants } from './errors/invariant-guard.js'
import type { KeyRing } from './interface/key-ring.js'
import { openNodeStorage } from './io/node-storage.js'
import type { Storage } from './io/storage.js'
import { packError } from './jobs/job-error.js'
import { type Job, throwIfStopping } from './jobs/job-runner.js'
import type { JobQueue, JobResponse, PostedJob } from './jobs/worker-pool.js'
import { runAllocate, runCreate, type SegmentJob } from './log/segment-jobs.js'
import { runSample } from './lsm/garbage/sample-run.js'
import { build, compact, flush } from './lsm/kernel/kernel-jobs.js'
import { runHashIndex } from './lsm/lookup/hash-index-run.js'
import type { LsmJob } from './lsm/lsm-jobs.js'
import { runSalvage } from './lsm/repair/salvage-run.js'
import { runVerify } from './lsm/verify-run.js'
import { runWarmup } from './lsm/warmup-run.js'
import { type CopyJob, runCopy } from './manifest/copy-run.js'
import { type RemoveJob, runRemove } from './manifest/live-files.js'
import { type GatherJob, runGather } from './records/gather-run.js'

export type StoreJob = SegmentJob | CopyJob | RemoveJob | GatherJob | LsmJob | BitcaskJob

/** The queue of each type of job, which sets its priority. Only online repair runs them elsewhere. */
export const queueByJobType: Record<StoreJob['type'], JobQueue> = {
  create: 'writers',
  allocate: 'writers',
  remove: 'writers',
  flush: 'writers',
  finalize: 'writers',
  compact: 'background',
  merge: 'background',
  build: 'background',
  copy: 'background',
  gather: 'background',
  salvage: 'background',
  sample: 'background',
  verify: 'background',
  'verify-data': 'background',
  'hash-index': 'optional',
  warmup: 'warmup',
}

export const queueOf = ({ type }: Job): JobQueue => queueByJobType[type as StoreJob['type']]

/**
 * Runs one background job. `stopping` is a flag in shared memory: once it is nonzero, long jobs abort with an error. If
 * an invariant breaks, the job fails with that error, even if its cleanup fails too.
 */
export const runJob = (storage: Storage, job: StoreJob, stopping?: Int32Array): unknown =>
  exposingInvariants(() => dispatch(storage, job, stopping))

function dispatch(storage: Storage, job: StoreJob, stopping: Int32Array | undefined): unknown {
  switch (job.type) {
    case 'create':
      return runCreate(storage, job)
    case 'allocate':
      return runAllocate(storage, job)
    case 'copy':
      return runCopy(storage, job)
    case 'gather':
      return runGather(storage, job, stopping)
    case 'remove':
      return runRemove(storage, job)
    case 'flush':
      return flush(storage, job)
    case 'compact':
      return compact(storage, job, stopping)
    case 'build':
      return build(storage, job)
    case 'salvage':
      return runSalvage(storage, job)
    case 'sample':
      return runSample(storage, job)
    case 'verify':
      return runVerify(storage, job)
    case 'warmup':
      return runWarmup(storage, job, stopping)
    case 'hash-index':
      return runHashIndex(storage, job, stopping)
    case 'finalize':
      return runFinalize(storage, job)
    case 'merge':
      return runMerge(storage, job)
    case 'verify-data':
      return runVerifyData(storage, job)
  }
}

/** Runs a job that was posted to a thread of the pool. */
export function runPostedJob({ job, mmap, keys, stopping }: PostedJob): JobResponse {
  try {
    throwIfStopping(stopping)
    const storage = withEncryption(openNodeStorage({ mmap }), keys as KeyRing | undefined)
    return { result: runJob(storage, job as StoreJob, stopping) }
  } catch (error) {
    return { error: packError(error) }
  }
}
