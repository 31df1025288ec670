import { availableParallelism } from 'node:os'
import type { TargetOptions } from './repository.js'

export type BackupEvent =
  /** Where it writes: a URL or an absolute path. */
  | { readonly type: 'begun'; readonly place: string }
  /**
   * So many records of a base are in the target. `fraction` estimates their share, from 0 to 1: of the strong buckets, or of
   * the multi-master `bucket` that is being listed.
   */
  | { readonly type: 'progress'; readonly records: number; readonly fraction?: number; readonly bucket?: string }
  | { readonly type: 'base'; readonly records: number; readonly at: Date }
  /** The newest moment that can be restored. */
  | { readonly type: 'restorable'; readonly at: Date }
  /** The moments until the next base cannot be restored. */
  | { readonly type: 'gap'; readonly reason: string }
  /** Changes are still written, but clocks do not allow an exact restore of the present moments. */
  | { readonly type: 'unsure'; readonly reason: string }
  | { readonly type: 'pruned'; readonly objects: number }
  /** It tries again. */
  | { readonly type: 'failure'; readonly error: Error }

export interface BackupOptions extends TargetOptions {
  /** Without `key` it must be false. */
  encryption?: boolean | undefined
  /** Makes one base and resolves, or rejects at the first failure. Otherwise it runs until `signal` aborts. */
  once?: boolean | undefined
  /** After each base, removes what older moments need. Default: nothing is removed. */
  keepMs?: number | undefined
  /** Default a day. */
  baseEveryMs?: number | undefined
  /** Default 5 s. */
  pieceEveryMs?: number | undefined
  /** So fast a base is read. Default 32 MiB for each leader. 0: no limit. */
  bytesPerSecond?: number | undefined
  /** Of the records in one object of a base. Default 8 MiB. */
  partBytes?: number | undefined
  /** So often a base notes how far it is, for the next run. Default: a second at first, and a minute in a large base. */
  progressEveryMs?: number | undefined
  /** Threads that merge, compress and encrypt a base. Default: the number of cores, at most 8. */
  jobs?: number | undefined
  onEvent?: ((event: BackupEvent) => void) | undefined
}

export type BackupTuning = Record<'baseEveryMs' | 'pieceEveryMs' | 'partBytes' | 'jobs', number> &
  Pick<BackupOptions, 'bytesPerSecond' | 'progressEveryMs'>

export function checkNonNegative(name: string, value: unknown): void {
  if (value !== undefined && !(typeof value === 'number' && value >= 0))
    throw new RangeError(`${name} is a number from 0, not ${value}`)
}

/** Checks the option `jobs`. The default is capped because each job holds a batch in memory. */
export function jobsOf(jobs: number = Math.min(availableParallelism(), 8)): number {
  if (Number.isInteger(jobs) && jobs >= 1 && jobs <= 64) return jobs
  throw new RangeError(`jobs is a whole number from 1 to 64, not ${jobs}`)
}

export function tuningOf(options: BackupOptions): BackupTuning {
  for (const name of [
    'baseEveryMs',
    'pieceEveryMs',
    'bytesPerSecond',
    'partBytes',
    'progressEveryMs',
    'keepMs',
  ] as const)
    checkNonNegative(name, options[name])
  const {
    baseEveryMs = 86_400_000,
    pieceEveryMs = 5000,
    partBytes = 8 << 20,
    bytesPerSecond,
    progressEveryMs,
  } = options
  return {
    baseEveryMs,
    pieceEveryMs,
    partBytes: partBytes || 1,
    bytesPerSecond,
    progressEveryMs,
    jobs: jobsOf(options.jobs),
  }
}
