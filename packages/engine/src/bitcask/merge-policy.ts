import { tieredCount } from '../log/tiered-policy.js'

/** A finalized data file that can be merged. */
export interface MergeCandidate {
  number: number
  /** Bytes of all its records. */
  bytes: number
  /** Bytes of the records that a merge would drop. */
  deadBytes: number
  largestSequence: number
}

export interface MergePolicyOptions {
  /** A file is merged when a larger part of it is dead. */
  deadRatioMax: number
  /** When a larger part of all files together is dead, the files are merged that free the most space for the work. */
  totalDeadRatioMax: number
  /** Then files of which a smaller part is dead are left out. */
  deadRatioMin: number
  /** So many small files are merged into one. */
  smallFiles: number
  /** Files with fewer bytes are small. */
  smallBytes: number
  /** One merge copies about so many bytes at most. */
  copyBytesMax: number
}

export const defaultMergePolicy = {
  deadRatioMax: 0.6,
  totalDeadRatioMax: 0.35,
  deadRatioMin: 0.15,
  smallFiles: 8,
} as const

/**
 * Chooses the files to merge next. An empty result: no merge is worth its work.
 *
 * Files are ranked by the space they free, divided by the bytes to read and copy, times their age: (1 - u) age / (1 +
 * u), where u is the live part (Rosenblum and Ousterhout, "Log-structured file system", 1992). Old files go first,
 * because more of a young file will soon be overwritten anyway. Under random overwrites the disk use stays near 1 / (1
 * - totalDeadRatioMax) times the live data, plus the outputs of the running merge.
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
  // A file without dead bytes would be chosen again and again.
  const eligible = files.filter(
    (file) => file.deadBytes > 0 && ratio(file) >= (tooDead ? options.deadRatioMin : options.deadRatioMax),
  )
  // On a nearly full disk only some files may have few enough live bytes.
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

/** Less than the space that a merge's own files take. */
const owedDeadBytesMin = 16 << 10

/**
 * Chooses a merge that is owed: `open` waits for it, because the process may end before background work does. `copiedBytes`
 * were merged since the open. They limit the wait of a large store, whose next open goes on.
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

/** The first files, as many as have no more than `copyBytesMax` live bytes together, but at least one. */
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

/** Data files have about this many bytes for each live byte while merges keep up. */
const normalRatio = 1.25
const delayPerRatio = 80
const delayMax = 40

/**
 * Milliseconds that writers should pause for each MiB they write. 0 while merges keep up. Then the pause grows with the
 * dead bytes that wait for a merge, up to a maximum: so writers slow down to the speed of the merges, and never stop.
 */
export function mergeDelayPerMiB(debt: { bytes: number; live: number; dataFileBytes: number }): number {
  // Four files do not count: in a small store, all bytes may be dead for a while.
  const ratio = (debt.bytes - 4 * debt.dataFileBytes) / Math.max(debt.live, debt.dataFileBytes)
  return ratio <= normalRatio ? 0 : Math.min(delayMax, (ratio - normalRatio) * delayPerRatio)
}
