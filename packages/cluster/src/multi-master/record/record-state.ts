import type { Stamp } from '../../port/client-request.js'
import { firstIndex } from '../../port/first-index.js'
import type { Actor } from '../../port/identity.js'
import { compareStamps } from '../causality/hybrid-clock.js'
import type { VersionVector } from '../causality/version-vector.js'

/** A write that no other known write has overwritten. Its dot (actor, counter) identifies it and its revisions. */
export interface Sibling {
  actor: Actor
  counter: number
  /** Hybrid logical timestamp of the write. No write that this one has seen has a later one. */
  stampMs: number
  stampLogical: number
  /**
   * Set for a revision, which is a conditional write with the dot and timestamp of the write that it has read. It orders
   * the revisions of that write (docs/internals/cluster/conditions.md#revisions).
   */
  revisedAt?: Stamp | undefined
  /** Whether the write was made at the level `eventual`. Only `lww` buckets record that. */
  isEventual?: true | undefined
  /** Expiry time in milliseconds since 1970, or 0 for no expiry. */
  expiresAt: number
  /** Whether the write is a deletion. `value` is then empty. */
  tombstone: boolean
  /** The id of the client's request, in two 32-bit halves. Both are 0 if there is none. A retry has the same id. */
  requestHigh: number
  requestLow: number
  value: Uint8Array
}

/**
 * A replica's state for one key, as a dotted version vector set: the history of all writes that it has seen, and the
 * siblings that are not overwritten. There is at least one sibling. Siblings are sorted by dot, and the history covers
 * all of them.
 *
 * After Preguica et al., "Dotted Version Vectors" (2012), and dvvset in basho/riak_core.
 */
export interface RecordState {
  history: VersionVector
  siblings: readonly Sibling[]
}

export const compareDots = (a: Sibling, b: Sibling): number => a.actor - b.actor || a.counter - b.counter

/**
 * Orders siblings for last-write-wins: by timestamp, then by dot, then by time of revision. The result is positive if
 * `a` wins, and 0 only if both are the same write.
 */
export const compareWinners = (a: Sibling, b: Sibling): number =>
  compareStamps(a.stampMs, a.stampLogical, b.stampMs, b.stampLogical) || compareDots(a, b) || compareRevisions(a, b)

const compareRevisions = ({ revisedAt: a }: Sibling, { revisedAt: b }: Sibling): number =>
  compareStamps(a?.stampMs ?? 0, a?.stampLogical ?? 0, b?.stampMs ?? 0, b?.stampLogical ?? 0)

/** Returns the time of the write that clients see. */
export const writtenAtOf = (sibling: Sibling): Stamp => sibling.revisedAt ?? sibling

export const sameRequest = (a: Sibling, b: Sibling): boolean =>
  a.requestHigh === b.requestHigh && a.requestLow === b.requestLow && (a.requestHigh | a.requestLow) !== 0

export const winnerOf = (siblings: readonly Sibling[]): Sibling =>
  siblings.reduce((best, each) => (compareWinners(each, best) > 0 ? each : best))

/** Whether the record has a sibling with this dot. Its siblings must be sorted by dot. */
export function hasDot({ siblings }: RecordState, dot: Sibling): boolean {
  const found = siblings[firstIndex(siblings, (each) => compareDots(each, dot) < 0)]
  return found !== undefined && compareDots(found, dot) === 0
}
