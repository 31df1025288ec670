/**
 * Counts answers. Separate from everything that sends messages or waits, as `raft/quorum` in etcd.
 *
 * The nodes of a request are numbered by their index in `Route.members`, and a set of them is a bit mask. While a
 * partition moves, there are two sets of owners, and a quorum must be reached in each.
 */

/** The most nodes of one request, old and new owners together. */
export const membersMax = 30

export function count(mask: number): number {
  let bits = mask - ((mask >>> 1) & 0x55555555)
  bits = (bits & 0x33333333) + ((bits >>> 2) & 0x33333333)
  return (((bits + (bits >>> 4)) & 0x0f0f0f0f) * 0x01010101) >>> 24
}

/**
 * Whether at least `need` members of every set have answered. Of a set that is smaller than `need`, all must answer.
 */
export function reached(sets: readonly number[], answers: number, need: number): boolean {
  for (let i = 0; i < sets.length; i++) {
    const set = sets[i]!
    const missing = set & ~answers
    if (missing !== 0 && count(set) - count(missing) < need) return false
  }
  return true
}

/** Whether the quorum can still be reached if the nodes in `failed` never answer. */
export function reachable(sets: readonly number[], failed: number, need: number): boolean {
  return reached(sets, ~failed, need)
}

/** If r is at most half of n, more than r owners must have the result of a read. Asking them at once saves the write-back. */
export const answersNeeded = (n: number, r: number): number => (r === 1 ? 1 : Math.max(r, n - r + 1))

export function majority(n: number): number {
  return (n >>> 1) + 1
}

/** Whether every read of `r` owners in every set includes one of the holders: fewer than `r` owners lack the record. */
export function met(sets: readonly number[], holders: number, r: number): boolean {
  for (let i = 0; i < sets.length; i++) {
    const set = sets[i]!
    if (count(set & ~holders) >= Math.min(r, count(set))) return false
  }
  return true
}
