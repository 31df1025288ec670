import { defaultSizingLimits } from '../log/sizing-policy.js'
import { tieredCount } from '../log/tiered-policy.js'

/** A finalized data file that can be merged. */
export interface MergeCandidate {
  number: number
  /** Total size of the file's records. */
  bytes: number
  /** Bytes of the records that a merge would drop. */
  deadBytes: number
  largestSequence: number
}

export interface MergePolicyOptions {
  /** Dead fraction at which a file is merged. */
  deadRatioMax: number
  /** Store-wide dead fraction that triggers a merge of the files with the best cost-benefit ratio. */
  totalDeadRatioMax: number
  /** Minimum dead fraction of a file that is merged because `totalDeadRatioMax` is exceeded. */
  deadRatioMin: number
  /** Number of small files that triggers merging them into one. */
  smallFiles: number
  /** Size below which a file counts as small. */
  smallBytes: number
  /** Approximate limit on the bytes that one merge copies. */
  copyBytesMax: number
}

export const defaultMergePolicy = {
  deadRatioMax: 0.6,
  totalDeadRatioMax: 0.35,
  deadRatioMin: 0.15,
  smallFiles: 8,
} as const

/** The results of a store's `StoreSizer` that its merges depend on. */
export interface MergeSizes {
  liveBytes: number
  garbageRatio: number
  /** The garbage that a data file may hold at the current write rate, and while the store is idle. */
  fileGarbage: number
  idleFileGarbage: number
}

/**
 * Scales a policy down to a store's live data. A merge copies a quarter of it at most, so that its outputs need little
 * space, and the garbage that triggers merges is in proportion to `garbageRatio`.
 */
export function sizedMergePolicy(policy: MergePolicyOptions, sizes: MergeSizes): MergePolicyOptions {
  const { liveBytes, garbageRatio, fileGarbage, idleFileGarbage } = sizes
  const scale = garbageRatio / defaultSizingLimits.garbageRatio
  const deadPerLive = (scale * policy.totalDeadRatioMax) / Math.max(1 - policy.totalDeadRatioMax, 0)
  return {
    ...policy,
    totalDeadRatioMax: 1 - 1 / (1 + deadPerLive),
    deadRatioMin: Math.min(scale, 1) * policy.deadRatioMin,
    smallBytes: Math.min(policy.smallBytes, idleFileGarbage / 2),
    copyBytesMax: Math.min(policy.copyBytesMax, Math.max(liveBytes / 4, 2 * fileGarbage)),
  }
}

/**
 * Returns the numbers of the files to merge next, or an empty array if no merge is worthwhile.
 *
 * Files are ranked by the cost-benefit formula of the log-structured file system (Rosenblum and Ousterhout, 1992):
 * `(1 - u) * age / (1 + u)`, where `u` is the live fraction. That is the space freed per byte read and copied, weighted
 * by age, because more of a young file will soon be overwritten anyway.
 *
 * Under random overwrites, disk use stays near `1 / (1 - totalDeadRatioMax)` times the live data, plus the outputs of
 * the running merge.
 */
export function chooseMerge(files: readonly MergeCandidate[], options: MergePolicyOptions): number[] {
  const bytes = files.reduce((sum, file) => sum + file.bytes, 0)
  const dead = files.reduce((sum, file) => sum + file.deadBytes, 0)
  const newest = files.reduce((max, file) => Math.max(max, file.largestSequence), 1)
  const ratio = (file: MergeCandidate) => file.deadBytes / Math.max(file.bytes, 1)
  const score = (file: MergeCandidate) => {
    const age = 0.1 + (newest - file.largestSequence) / newest
    return (ratio(file) * age) / (2 - ratio(file))
  }
  const tooDead = dead > options.totalDeadRatioMax * bytes
  // Exclude files without dead bytes. Merging them frees nothing, so they would be chosen again endlessly.
  const eligible = files.filter(
    (file) => file.deadBytes > 0 && ratio(file) >= (tooDead ? options.deadRatioMin : options.deadRatioMax),
  )
  // Prefer files whose live bytes fit within the copy limit, which is low on a nearly full disk.
  const fitting = eligible.filter(({ bytes, deadBytes }) => bytes - deadBytes <= options.copyBytesMax)
  const chosen = firstFitting(
    (fitting.length > 0 ? fitting : eligible).sort((a, b) => score(b) - score(a)),
    options.copyBytesMax,
  )
  if (chosen.length > 0) return chosen
  const small = files.filter((file) => file.bytes < options.smallBytes)
  const smallMerge = small.length >= options.smallFiles ? firstFitting(small, options.copyBytesMax) : []
  return smallMerge.length > 1 ? smallMerge : []
}

/**
 * Opening a store waits for a merge of dead records only if they total more than this many bytes. A smaller saving
 * would be used up by the overhead of the files that the merge creates.
 */
const owedDeadBytesMin = 16 << 10

/**
 * Chooses a merge that is so overdue (*owed*) that opening the store waits for it, because a short-lived process may
 * exit before a background merge finishes.
 *
 * `copiedBytes` is the amount merged since the store was opened. Once it reaches `copyBytesMax`, only small files are
 * merged. This bounds the wait in a large store, and the next open continues the work.
 */
export function chooseOwedMerge(
  files: readonly MergeCandidate[],
  options: MergePolicyOptions,
  copiedBytes: number,
): number[] {
  const bytes = files.reduce((sum, file) => sum + file.bytes, 0)
  const dead = files.reduce((sum, file) => sum + file.deadBytes, 0)
  const isHalfDead = dead > Math.max(bytes / 2, options.smallBytes / 16, owedDeadBytesMin)
  const chosen = isHalfDead && copiedBytes < options.copyBytesMax ? chooseMerge(files, options) : []
  const small = files.filter((file) => file.bytes < options.smallBytes).sort((a, b) => a.bytes - b.bytes)
  if (chosen.length > 0 || small.length <= Math.max(options.smallFiles / 2, 1)) return chosen
  const sizes = small.map((file) => file.bytes)
  const smallMerge = firstFitting(
    small.slice(0, tieredCount(sizes, Math.ceil(options.smallFiles / 4))),
    options.copyBytesMax,
  )
  return smallMerge.length > 1 ? smallMerge : []
}

/**
 * Returns the numbers of the leading files whose live bytes total at most `copyBytesMax`. The first file is always
 * included.
 */
export function firstFitting(files: readonly MergeCandidate[], copyBytesMax: number): number[] {
  const chosen: number[] = []
  let copied = 0
  for (const { number, bytes, deadBytes } of files) {
    copied += bytes - deadBytes
    if (chosen.length > 0 && copied > copyBytesMax) break
    chosen.push(number)
  }
  return chosen
}

/** Space amplification (total bytes per live byte) up to which writers are not throttled. */
const normalRatio = 1.25
const delayPerRatio = 80
const delayMax = 40

/**
 * Returns how many milliseconds writers should pause per MiB written. The delay is 0 up to `normalRatio`, and then
 * grows with the share of dead bytes, up to `delayMax`. Writers thus slow down to the merge rate, but never stop.
 */
export function mergeDelayPerMiB(debt: { bytes: number; live: number; dataFileBytes: number }): number {
  // Subtract the size of four data files, so that a small store is not throttled even if all its data is dead for a
  // while.
  const ratio = (debt.bytes - 4 * debt.dataFileBytes) / Math.max(debt.live, debt.dataFileBytes)
  return ratio <= normalRatio ? 0 : Math.min(delayMax, (ratio - normalRatio) * delayPerRatio)
}
