/** A running backup must have copied at least this many bytes before its final size is extrapolated. */
const copiedBytesMin = 256 << 20
/**
 * Factor by which the estimate of a backup's size may be too high. The estimate is based on this node's store, which
 * also holds overwritten and deleted records.
 */
const tolerance = 1.5

/**
 * Returns an error message if a running cluster backup is not expected to fit on the disk, otherwise `undefined`. The
 * backup has so far written `copiedBytes`, which cover `fraction` (0 to 1) of all records.
 */
export function spaceProblem(copiedBytes: number, fraction: number, freeBytes: number): string | undefined {
  const neededBytes = copiedBytes / fraction - copiedBytes
  // The size estimate comes from this node's keys, which may not be typical of the cluster. So act on it only once the
  // backup has used half of the disk space available to it.
  if (copiedBytes < Math.max(copiedBytesMin, freeBytes) || fraction < 0.02 || neededBytes <= tolerance * freeBytes)
    return undefined
  const [needed, free] = [neededBytes, freeBytes].map((bytes) => `${((bytes + copiedBytes) / 1e9).toFixed(1)} GB`)
  return `a copy of the whole cluster needs about ${needed}, and this node has ${free} free for it: use "caskade backup run"`
}
