/** Minimum size of a partial copy from which its final size can be extrapolated. */
const copiedBytesMin = 256 << 20
/**
 * Factor by which the size estimate may be too high, because the node's store also holds overwritten and deleted
 * records.
 */
const tolerance = 1.5

/**
 * Returns an error message if a copy of the cluster is not expected to fit on its disk, otherwise `undefined`. So far,
 * the copy holds `fraction` of the records in `copiedBytes`.
 */
export function spaceProblem(copiedBytes: number, fraction: number, freeBytes: number): string | undefined {
  const neededBytes = copiedBytes / fraction - copiedBytes
  // Keys may be distributed unevenly over the nodes, so trust the size estimate only once the backup has used half of
  // the disk space available to it.
  if (copiedBytes < Math.max(copiedBytesMin, freeBytes) || fraction < 0.02 || neededBytes <= tolerance * freeBytes)
    return undefined
  const [needed, free] = [neededBytes, freeBytes].map((bytes) => `${((bytes + copiedBytes) / 1e9).toFixed(1)} GB`)
  return `a copy of the whole cluster needs about ${needed}, and this node has ${free} free for it: use "caskade backup run"`
}
