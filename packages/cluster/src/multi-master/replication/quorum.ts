/**
 * Counts answers. Separate from everything that sends messages or waits, as `raft/quorum` in etcd.
 *
 * The nodes of a request are numbered by their index in `Route.members`, and a set of them is a bit mask. While a
 * partition moves, there are two sets of owners, and a quorum must be reached in each.
 */

/** The most nodes of one request, old and new owners together. */
export const membersMax = 30

export function countBits(mask: number): number {
  let bits = mask - ((mask >>> 1) & 0x55555555)
  bits = (bits & 0x33333333) + ((bits >>> 2) & 0x33333333)
  return (((bits + (bits >>> 4)) & 0x0f0f0f0f) * 0x01010101) >>> 24
}

/**
 * Whether at least `needed` members of every set have answered. Of a set that is smaller than `needed`, all must answer.
 */
export function isQuorum(sets: readonly number[], responded: number, needed: number): boolean {
  for (let i = 0; i < sets.length; i++) {
    const set = sets[i]!
    const missing = set & ~responded
    if (missing !== 0 && countBits(set) - countBits(missing) < needed) return false
  }
  return true
}

/** Whether the quorum can still be reached if the nodes in `failed` never answer. */
export function canReachQuorum(sets: readonly number[], failed: number, needed: number): boolean {
  return isQuorum(sets, ~failed, needed)
}

/** If r is at most half of n, more than r owners must have the result of a read. Asking them at once saves the write-back. */
export const responsesNeeded = (n: number, r: number): number => (r === 1 ? 1 : Math.max(r, n - r + 1))

export function majority(n: number): number {
  return (n >>> 1) + 1
}

/** Whether every read of `r` owners in every set includes one of the holders: fewer than `r` owners lack the record. */
export function intersectsReadQuorums(sets: readonly number[], holders: number, r: number): boolean {
  for (let i = 0; i < sets.length; i++) {
    const set = sets[i]!
    if (countBits(set & ~holders) >= Math.min(r, countBits(set))) return false
  }
  return true
}
