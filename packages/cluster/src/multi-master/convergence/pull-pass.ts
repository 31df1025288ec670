import { childrenOf, type HashTree, treeLevels } from './hash-tree.js'
import type { PullQuery, PullResponse } from './repair-format.js'

/** The most leaves whose records one request asks for. */
const leavesMax = 128
const noBytes = new Uint8Array(0)

/** Yields each question to the source, and is resumed with its answer. */
export type PullPass = Generator<PullQuery, void, PullResponse>

/**
 * Asks another owner for everything that it has of these buckets and this node may lack. It compares the hash trees from
 * the root down, then asks for the records of the leaves that differ. An owner without records asks for all at once.
 *
 * Records may change during the pass. It ends when it has asked about everything once, not when both owners are equal.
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
    for (let after: Uint8Array | undefined = noBytes; after !== undefined; ) {
      const response: PullResponse = yield { level, indexes, hashes: [], bucket, after }
      const last = response.hasMore ? response.records.at(-1)?.key : undefined
      // The key is a view into the answer.
      after = last && new Uint8Array(last)
    }
}
