import type { Actor } from '../../port/identity.js'
import { folds } from './actor.js'

/**
 * A version vector: the writes (dots) that a record or client has seen, as the highest counter of each actor. The
 * layout is flat: actor, counter, actor, counter, … Actors ascend and counters are at least 1, so equal vectors are
 * equal arrays.
 *
 * After Parker et al., "Detection of Mutual Inconsistency in Distributed Systems" (1983).
 */
export type VersionVector = readonly number[]

export const emptyVector: VersionVector = []

/**
 * Returns the actor's counter in the vector, or 0 if it is absent. Returns Infinity if the actor's entry was collapsed
 * into one that covers all dots of its member's earlier actor ids (see `foldOf`).
 */
export function counterOf(vector: VersionVector, actor: Actor): number {
  for (let i = 0; i < vector.length; i += 2) {
    if (vector[i] === actor) return vector[i + 1]!
    if (folds(vector[i]!, vector[i + 1]!, actor)) return Number.POSITIVE_INFINITY
  }
  return 0
}

/** Whether `vector` has seen the dot. */
export const covers = (vector: VersionVector, actor: Actor, counter: number): boolean =>
  counterOf(vector, actor) >= counter

/** Whether `a` has seen everything that `b` has. A partial order: reflexive, transitive, antisymmetric. */
export function descends(a: VersionVector, b: VersionVector): boolean {
  let i = 0
  for (let j = 0; j < b.length; j += 2) {
    while (i < a.length && a[i]! < b[j]!) i += 2
    if (a[i] === b[j] ? a[i + 1]! < b[j + 1]! : !(i > 0 && folds(a[i - 2]!, a[i - 1]!, b[j]!))) return false
  }
  return true
}

/** The smallest vector that descends from both. */
export function joinVectors(a: VersionVector, b: VersionVector): VersionVector {
  if (b.length === 0) return a
  if (a.length === 0) return b
  const joined: number[] = []
  let i = 0
  let j = 0
  while (i < a.length || j < b.length) {
    const fromA = i < a.length ? a[i]! : Number.POSITIVE_INFINITY
    const fromB = j < b.length ? b[j]! : Number.POSITIVE_INFINITY
    if (fromA === fromB) joined.push(fromA, Math.max(a[i + 1]!, b[j + 1]!))
    else if (fromA < fromB) joined.push(fromA, a[i + 1]!)
    else joined.push(fromB, b[j + 1]!)
    const at = joined.length - 2
    if (at > 0 && folds(joined[at - 2]!, joined[at - 1]!, joined[at]!)) joined.length = at
    if (fromA <= fromB) i += 2
    if (fromB <= fromA) j += 2
  }
  return joined
}

export const withDot = (vector: VersionVector, actor: Actor, counter: number): VersionVector =>
  covers(vector, actor, counter) ? vector : joinVectors(vector, [actor, counter])
