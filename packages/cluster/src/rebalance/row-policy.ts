import type { RowStep } from '../coordination/row-changes.js'
import { wantedOwners } from '../coordination/two-nodes.js'
import { countLeaders, evenLeaders } from '../placement/leader-policy.js'
import type { MemberNumber } from '../port/identity.js'
import { majorityOf, mayOwnNext, type Row, type Rows } from '../port/row.js'
import type { Topology } from '../port/topology.js'

/** After each further so many milliseconds, one more member proposes a successor for a dead leader. */
const turnMs = 500

export interface Alive {
  /** For how long the member has been considered dead. `undefined`: it is alive. */
  readonly deadForMs: (member: MemberNumber) => number | undefined
}

/** What a member knows in addition to the topology. Most is about partitions that it leads, or is to lead. */
export interface RowView extends Alive {
  readonly self: MemberNumber
  /** It has taken office in this term. */
  readonly isSettled: (partition: number, term: number) => boolean
  /** It cannot take office in this term, because it lacks records that the returned owner has. */
  readonly better: (partition: number, term: number) => MemberNumber | undefined
  /** It has promised this term before a restart, and so cannot lead in it any more. */
  readonly hasRestarted: (partition: number, term: number) => boolean
  /** The other member has all entries, or nearly all. */
  readonly isLevel: (partition: number, member: MemberNumber) => boolean
  /** The disk of the member refuses writes, or it is about to stop. Not known of all members. */
  readonly refuses: (member: MemberNumber) => boolean
}

/**
 * The next changes of leaders and owners that this member wishes.
 *
 * - A partition whose leader is dead gets another one. All members would choose the same, but they propose it one after
 *   the other. A leader whose disk refuses writes proposes another one itself.
 * - All else is proposed by the leader of the partition: that it has taken office, that another owner must lead, one
 *   owner more or less on the way to the `target`, and a successor if others lead fewer partitions. With
 *   `onlyUrgent`, these last two are left out.
 */
export function nextRows(given: Topology, view: RowView, onlyUrgent = false): RowStep[] {
  const topology = { ...given, target: wantedOwners(given) }
  const { self } = view
  const rank = topology.members.filter((each) => isAlive(view, each.number)).findIndex(({ number }) => number === self)
  if (rank < 0) return []
  const steps = [...restore(topology, view, rank * turnMs), ...settle(topology, view)]
  if (onlyUrgent) return steps
  const restored = new Set(steps.map(({ partition }) => partition))
  steps.push(
    ...changeOwners(topology, view, learnersOf(given, view)).filter(({ partition }) => !restored.has(partition)),
  )
  if (steps.length === 0) steps.push(...even(topology, view))
  return steps
}

/**
 * For each partition, the members that get its entries without being owners. For `StrongNode.adopt`, after each change of
 * the topology or of a verdict.
 *
 * All of them learn at the same time, so that one pass over a leader's store serves them all.
 */
export function learnersOf({ rows, target }: Topology, alive: Alive): MemberNumber[][] {
  return rows.map((each, partition) =>
    target[partition]!.filter((member) => !each.at(-1)!.owners.includes(member) && isAlive(alive, member)),
  )
}

/** Whether a member that wants to lead nothing still has partitions for which a successor can take office. */
export function isHandingOver({ rows, voters }: Topology, view: RowView): boolean {
  if (!hasMajority(view, voters)) return false
  return rows.some((each) => {
    const { owners } = each.at(-1)!
    const hasSuccessor = owners.some((owner) => isAlive(view, owner) && !view.refuses(owner))
    return each.some(({ leader }) => leader === view.self) && hasSuccessor && hasMajority(view, owners)
  })
}

export const isAlive = ({ deadForMs }: Alive, member: MemberNumber) => deadForMs(member) === undefined

const hasMajority = (alive: Alive, owners: readonly MemberNumber[]) =>
  owners.filter((owner) => isAlive(alive, owner)).length >= majorityOf(owners)

/** The leader is alive, and so is a majority of the owners. */
export const works = (alive: Alive, { leader, owners }: Row) => isAlive(alive, leader) && hasMajority(alive, owners)

const lastRows = ({ rows }: Topology): Row[] => rows.map((each) => each.at(-1)!)

// Partitions that cannot work

function restore(topology: Topology, view: RowView, patienceMs: number): RowStep[] {
  const { self, deadForMs } = view
  const last = lastRows(topology)
  const counts = countLeaders(last.map(({ leader }) => leader))
  const steps: RowStep[] = []
  for (const [partition, row] of last.entries()) {
    const { term, leader, owners } = row
    const better = leader === self ? view.better(partition, term) : undefined
    const hasRestarted = leader === self && view.hasRestarted(partition, term)
    const mayLead = (owner: MemberNumber) => isAlive(view, owner) && !view.refuses(owner)
    const givesWay = leader === self && !mayLead(self) && owners.some(mayLead)
    if (better === undefined && !hasRestarted && !givesWay && works(view, row)) continue
    const next = workingOwners(topology.rows[partition]!, view, better)
    if (next === undefined) continue
    const willing = next.filter(mayLead)
    const choice = willing.length > 0 ? willing : next.filter((owner) => isAlive(view, owner))
    const successor = better ?? (choice.includes(leader) ? leader : leastLoaded(topology, partition, choice, counts))
    counts.set(successor, (counts.get(successor) ?? 0) + 1)
    const deadMs = Math.min(...owners.map((owner) => deadForMs(owner) ?? Number.POSITIVE_INFINITY))
    if (better !== undefined || hasRestarted || givesWay || deadMs >= patienceMs)
      steps.push({ partition, term, leader: successor, owners: next })
  }
  return steps
}

/**
 * Owners of whom a majority is alive, `needed` included: the present ones, those of an earlier row that is not replaced
 * for good yet, or the present ones without a dead one. The last helps if exactly half of them are alive.
 */
function workingOwners(rows: Rows, alive: Alive, needed?: MemberNumber): readonly MemberNumber[] | undefined {
  const { owners } = rows.at(-1)!
  const dead = owners.filter((owner) => !isAlive(alive, owner))
  return [owners, ...rows.map((row) => row.owners), ...dead.map((gone) => without(owners, gone))].find(
    (each) =>
      each.length > 0 &&
      hasMajority(alive, each) &&
      (needed === undefined || (each.includes(needed) && isAlive(alive, needed))) &&
      mayOwnNext(rows, each),
  )
}

/** Members that remain owners are preferred. */
function leastLoaded(
  { target }: Topology,
  partition: number,
  members: readonly MemberNumber[],
  counts: ReadonlyMap<MemberNumber, number>,
): MemberNumber {
  const staying = members.filter((member) => target[partition]!.includes(member))
  return (staying.length > 0 ? staying : members).reduce((best, each) =>
    (counts.get(each) ?? 0) < (counts.get(best) ?? 0) ? each : best,
  )
}

// Partitions that this member leads

function settle(topology: Topology, { self, isSettled }: RowView): RowStep[] {
  const steps: RowStep[] = []
  for (const [partition, { term, leader, settled }] of lastRows(topology).entries())
    if (leader === self && !settled && isSettled(partition, term)) steps.push({ partition, term, settled: true })
  return steps
}

function changeOwners(topology: Topology, view: RowView, learners: readonly MemberNumber[][]): RowStep[] {
  const { self, isLevel } = view
  const changes = ownerChanges(topology, view)
  if (changes.length === 0) return []
  const last = lastRows(topology)
  const counts = countLeaders(last.map(({ leader }) => leader))
  const steps: RowStep[] = []
  for (const { partition, add, remove } of changes) {
    const { term, leader, owners, settled } = last[partition]!
    if (leader !== self || !settled) continue
    // Otherwise a partition that is to have fewer owners could be left with a single copy until the learners have theirs.
    if (
      remove !== undefined &&
      isAlive(view, remove) &&
      !learners[partition]!.every((each) => isLevel(partition, each))
    )
      continue
    if (add !== undefined) {
      // With a dead owner more, the partition would need all others.
      const dead = owners.find((owner) => !isAlive(view, owner) && !topology.target[partition]!.includes(owner))
      const next = dead === undefined ? [...owners, add] : without(owners, dead)
      if (isLevel(partition, add)) steps.push({ partition, term, leader, owners: next })
    } else if (remove !== self) steps.push({ partition, term, leader, owners: without(owners, remove!) })
    else {
      const successors = owners.filter((each) => each !== self && isAlive(view, each) && isLevel(partition, each))
      if (successors.length === 0) continue
      const successor = leastLoaded(topology, partition, successors, counts)
      counts.set(successor, (counts.get(successor) ?? 0) + 1)
      steps.push({ partition, term, leader: successor })
    }
  }
  return steps
}

interface OwnerChange {
  readonly partition: number
  readonly add?: MemberNumber
  readonly remove?: MemberNumber
}

/** The next change of owners in each partition on the way to the `target`. */
function ownerChanges(topology: Topology, alive: Alive): OwnerChange[] {
  const changes: OwnerChange[] = []
  for (const [partition, row] of lastRows(topology).entries()) {
    const change = ownerChange(row, topology.target[partition]!, alive)
    if (change !== undefined && works(alive, row)) changes.push({ partition, ...change })
  }
  return changes
}

function ownerChange(
  { leader, owners }: Row,
  target: readonly MemberNumber[],
  alive: Alive,
): Omit<OwnerChange, 'partition'> | undefined {
  if (owners.length <= target.length) {
    const add = target.find((member) => !owners.includes(member) && isAlive(alive, member))
    return add === undefined ? undefined : { add }
  }
  const leaving = owners.filter((owner) => !target.includes(owner))
  const remove =
    leaving.find((owner) => !isAlive(alive, owner)) ?? leaving.find((owner) => owner !== leader) ?? leaving[0]!
  return hasMajority(alive, without(owners, remove)) ? { remove } : undefined
}

const without = (owners: readonly MemberNumber[], gone: MemberNumber) => owners.filter((owner) => owner !== gone)

// Balance

/**
 * Waits until all leaders have taken office, so that it is known how many each one leads. All
 * members plan the same changes, and each proposes those of the partitions that it leads.
 */
function even(topology: Topology, view: RowView): RowStep[] {
  const last = lastRows(topology)
  if (last.some((row) => !row.settled && hasMajority(view, row.owners))) return []
  const candidates = last.map((row, partition) => {
    const living = topology.target[partition]!.filter((member) => isAlive(view, member))
    // Another leader would have to begin the snapshots for learners again.
    const hasLearners = living.some((member) => !row.owners.includes(member))
    return works(view, row) && !hasLearners ? row.owners.filter((owner) => living.includes(owner)) : []
  })
  const leaders = last.map(({ leader }) => leader)
  return evenLeaders(leaders, candidates)
    .filter(({ partition, to }) => leaders[partition] === view.self && view.isLevel(partition, to))
    .map(({ partition, to }) => ({ partition, term: last[partition]!.term, leader: to }))
}
