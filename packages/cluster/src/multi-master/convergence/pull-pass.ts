import { childrenOf, type HashTree, treeLevels } from './hash-tree.js'
import type { PullQuery, PullResponse } from './repair-format.js'

/** Maximum number of hash tree leaves whose records one anti-entropy request fetches. */
const leavesMax = 128
const noBytes = new Uint8Array(0)

/**
 * One anti-entropy exchange, as a generator that yields each query for the source replica and is resumed with the
 * response.
 */
export type PullPass = Generator<PullQuery, void, PullResponse>

/**
 * Runs one anti-entropy exchange, which fetches from another replica all records of these buckets that this node may be
 * missing. It compares the hash trees from the root down, then requests the records of the differing leaves. If the
 * local tree is empty, it requests all records directly.
 *
 * Records may change meanwhile. The exchange ends after covering every key range once, not when both replicas are
 * equal.
 */
export function* pullPass(tree: HashTree, buckets: readonly number[]): PullPass {
  if (tree.isEmpty) return yield* recordsUnder(0, [0], buckets)
  let differing: readonly number[] = [0]
  for (let level = 0; level <= treeLevels && differing.length > 0; level++) {
    const indexes = level === 0 ? differing : childrenOf(differing)
    const response = yield { level, indexes, hashes: tree.hashesOf(level, indexes), bucket: 0, after: noBytes }
    const reported = new Set(response.differing)
    differing = indexes.filter((index) => reported.has(index))
  }
  for (let i = 0; i < differing.length; i += leavesMax)
    yield* recordsUnder(treeLevels, differing.slice(i, i + leavesMax), buckets)
}

function* recordsUnder(level: number, indexes: readonly number[], buckets: readonly number[]): PullPass {
  for (const bucket of buckets)
    for (let after: Uint8Array | undefined = noBytes; after !== undefined;) {
      const response: PullResponse = yield { level, indexes, hashes: [], bucket, after }
      const last = response.hasMore ? response.records.at(-1)?.key : undefined
      // Copy the key, because it is a view into the response.
      after = last && new Uint8Array(last)
    }
}
