import type { MemberNumber } from './identity.js'

/**
 * Who leads and who owns a strong partition during one term. The topology holds these rows. A row never changes, except
 * that it becomes settled: each change of leader or owners is a new row with the next term.
 */
export interface Row {
  readonly term: number
  readonly leader: MemberNumber
  readonly owners: readonly MemberNumber[]
  /** The leader has committed the first entry of this term. */
  readonly settled: boolean
}

/** The rows of a partition from the last settled one on, by term. */
export type Rows = readonly Row[]

/** Of one partition. */
export const sameRows = (a: Rows, b: Rows): boolean =>
  a.length === b.length && a.every(({ term, settled }, i) => term === b[i]!.term && settled === b[i]!.settled)

export const majorityOf = (owners: readonly MemberNumber[]): number => (owners.length >> 1) + 1

export const keepsMajority = (members: readonly MemberNumber[], lost: readonly MemberNumber[]): boolean =>
  members.filter((member) => !lost.includes(member)).length >= majorityOf(members)

/** Whether any row of any partition names the member. */
export const ownsAny = (partitions: readonly Rows[], member: MemberNumber): boolean =>
  partitions.some((rows) => isOwnerIn(rows, member))

export function isOwnerIn(rows: Rows, member: MemberNumber): boolean {
  for (let i = 0; i < rows.length; i++) if (rows[i]!.owners.includes(member)) return true
  return false
}

/** The highest number that a majority of the owners has reached. */
export function reachedByMajority(owners: readonly MemberNumber[], reachedBy: (owner: MemberNumber) => number): number {
  if (owners.length === 1) return reachedBy(owners[0]!)
  if (owners.length !== 3) return owners.map(reachedBy).sort((a, b) => (a > b ? -1 : 1))[majorityOf(owners) - 1]!
  // Each write needs this, so the usual cases make no list.
  const a = reachedBy(owners[0]!)
  const b = reachedBy(owners[1]!)
  return Math.max(Math.min(a, b), Math.min(Math.max(a, b), reachedBy(owners[2]!)))
}

/** The rows whose leaders may have acknowledged a write: the last settled one before `term`, and all since. */
export function rowsSinceSettled(rows: Rows, term: number): Rows {
  const until = rows.filter((each) => each.term <= term)
  return until.slice(
    Math.max(
      until.findLastIndex((row) => row.settled && row.term < term),
      0,
    ),
  )
}

export const ownersSinceSettled = (rows: Rows, term: number): MemberNumber[] => [
  ...new Set(rowsSinceSettled(rows, term).flatMap(({ owners }) => owners)),
]

/**
 * Whether these may be the owners of the next row: they differ by at most one from the owners of every row since the last
 * settled one. Then a majority of them includes an owner of each majority that may have taken a write, and the way back
 * stays open: a new owner that dies at once does not block the partition.
 */
export function mayOwnNext(rows: Rows, owners: readonly MemberNumber[]): boolean {
  const settled = rows.findLastIndex((row) => row.settled)
  return rows.slice(Math.max(settled, 0)).every((row) => difference(row.owners, owners) <= 1)
}

function difference(a: readonly MemberNumber[], b: readonly MemberNumber[]): number {
  return a.filter((owner) => !b.includes(owner)).length + b.filter((owner) => !a.includes(owner)).length
}
