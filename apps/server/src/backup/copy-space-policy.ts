/** A smaller copy says too little about its final size. */
const copiedBytesMin = 256 << 20
/** The estimate may be too high by this factor, because the node's store also has overwritten and deleted records. */
const tolerance = 1.5

/** Why a copy of a cluster cannot fit on its disk. It has `copiedBytes` for this `fraction` of the records. */
export function spaceProblem(copiedBytes: number, fraction: number, freeBytes: number): string | undefined {
  const neededBytes = copiedBytes / fraction - copiedBytes
  // Keys may lie unevenly on the nodes, so the estimate counts only once the copy has taken half of the space.
  if (copiedBytes < Math.max(copiedBytesMin, freeBytes) || fraction < 0.02 || neededBytes <= tolerance * freeBytes)
    return undefined
  const [needed, free] = [neededBytes, freeBytes].map((bytes) => `${((bytes + copiedBytes) / 1e9).toFixed(1)} GB`)
  return `a copy of the whole cluster needs about ${needed}, and this node has ${free} free for it: use "caskade backup run"`
}
