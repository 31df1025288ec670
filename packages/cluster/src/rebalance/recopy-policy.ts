import type { MarkOut, TakeBack } from '../coordination/recopy-changes.js'
import { hostOf } from '../placement/quota-policy.js'
import { type NoPlace, targetWithout } from '../placement/replacement-policy.js'
import { loadsOf } from '../port/claim.js'
import type { MemberNumber } from '../port/identity.js'
import { protocolOf, recopyProtocol } from '../port/protocol.js'
import { isOwnerIn, majorityOf } from '../port/row.js'
import { hasAll, heldBy, holdersOf, isPlaced, type Member, type Topology } from '../port/topology.js'
import { awaitsOutOwner } from './move-policy.js'
import type { Finding, RecopyReport } from './recopy-format.js'

/* When the partitions of a dead member get new copies: docs/cluster/placement.md#new-copies-without-an-operator. */

/** What a member knows in addition to the topology. */
export interface RecopyView {
  readonly self: MemberNumber
  readonly dead: readonly MemberNumber[]
  /** The recent reports of living members, its own included. */
  readonly reports: ReadonlyMap<MemberNumber, RecopyReport>
  readonly wallMs: number
  /** See `NodeConfig.recopyDiskShareMax`. */
  readonly diskShareMax: number
}

/** Why nothing is copied, or not all. The runbook for a dead machine explains each. */
export type Brake =
  | 'upgrade'
  | 'off'
  | 'majority'
  | 'many-away'
  | NoPlace
  | 'disk'
  | 'no-report'
  | 'lost-majority'
  | 'new-owner-dead'
  | 'bucket'

/** What happens about a member that is dead or out. */
export interface RecopyStatus {
  readonly member: MemberNumber
  readonly phase: 'waiting' | 'maintenance' | 'held' | 'copying' | 'copied' | 'returning'
  /** Until it is marked out, or gets its share again. */
  readonly inMs?: number
  readonly brake?: Brake
  /** With `disk`, `no-report` and `new-owner-dead`: whose. */
  readonly brakeNode?: MemberNumber
  /** Of a member that is out: the partitions that lack their new copy, and how far all copying is, from 0 to 1. */
  readonly partitionsLeft?: number
  readonly progress?: number
}

type Obstacle = Pick<RecopyStatus, 'brakeNode'> & { readonly brake: Brake }

export interface RecopyPlan {
  readonly statuses: readonly RecopyStatus[]
  /** What is due now. */
  readonly change?: MarkOut | TakeBack
}

const probationMaxMs = 24 * 3600 * 1000

/** How long a member that is out must be alive to get its share again. It doubles each time, so one that comes and goes stays out. */
export function probationMs({ outages }: Member, afterMs: number): number {
  if (afterMs === Number.POSITIVE_INFINITY) return 0
  const times = outages?.times ?? 1
  return Math.min(times === 1 ? afterMs / 20 : afterMs * 2 ** (times - 1), probationMaxMs)
}

export const seesMajority = ({ voters }: Topology, dead: readonly MemberNumber[]): boolean =>
  voters.filter((voter) => !dead.includes(voter)).length >= majorityOf(voters)

export function planRecopy(topology: Topology, view: RecopyView): RecopyPlan {
  const isDead = ({ number }: Member) => view.dead.includes(number)
  const out = topology.members.filter(({ state }) => state === 'out')
  const missed = planMissed(topology, view, topology.members.filter(isPlaced).filter(isDead))
  const returned = planReturned(
    topology,
    view,
    out.filter((member) => !isDead(member)),
  )
  const copying = out.filter(isDead).map((member) => copyStatus(topology, view, member))
  const statuses = [...missed, ...returned, ...copying].sort((a, b) => a.member - b.member)
  const due = (those: RecopyStatus[]) => those.filter(({ inMs }) => inMs === 0).map(({ member }) => member)
  if (due(missed).length > 0)
    return { statuses, change: { type: 'markOut', members: due(missed), dead: view.dead, atMs: view.wallMs } }
  return due(returned).length > 0 ? { statuses, change: { type: 'takeBack', members: due(returned) } } : { statuses }
}

// Dead members that are not out

/** In the order in which they are due. Each is planned as if those before it were out, so that the disks have room for all. */
function planMissed(topology: Topology, view: RecopyView, members: readonly Member[]): RecopyStatus[] {
  if (members.length === 0) return []
  const general = generalBrake(topology, view)
  const waits = members.map((member) => ({ ...member, wait: agreedWait(topology, view, member.number, 'dead') }))
  const order = (wait: number | Brake) => (typeof wait === 'number' ? wait : Number.MAX_VALUE)
  let planned = topology
  return waits
    .sort((a, b) => order(a.wait) - order(b.wait))
    .map(({ number: member, wait, outages }): RecopyStatus => {
      if (general !== undefined) return { member, phase: 'held', brake: general }
      if (typeof wait === 'string') return { member, phase: 'held', brake: wait }
      const target = targetWithout(planned, member, view.dead)
      if (typeof target === 'string') return { member, phase: 'held', brake: target }
      const obstacle = diskBrake(topology, view, gainsOf({ ...topology, target }))
      // The first reports take a moment.
      if (obstacle !== undefined && (obstacle.brake === 'disk' || wait === 0))
        return { member, phase: 'held', ...obstacle }
      planned = { ...planned, target }
      const maintenanceMs = (outages?.maintenanceUntilMs ?? 0) - view.wallMs
      return { member, phase: maintenanceMs > 0 ? 'maintenance' : 'waiting', inMs: Math.max(wait, maintenanceMs) }
    })
}

function generalBrake(topology: Topology, { dead }: RecopyView): Brake | undefined {
  if (protocolOf(topology) < recopyProtocol) return 'upgrade'
  if (!seesMajority(topology, dead)) return 'majority'
  const loads = holdingsOf(topology)
  const owners = topology.members.filter(({ number }) => loads.has(number))
  const machines = new Set(owners.map(hostOf))
  const living = new Set(owners.filter(({ number }) => !dead.includes(number)).map(hostOf))
  return 3 * (machines.size - living.size) > machines.size ? 'many-away' : undefined
}

const valueIn = (report: RecopyReport | undefined, member: MemberNumber, kind: Finding['kind']) =>
  report?.findings.find((each) => each.member === member && each.kind === kind)?.value

/**
 * The time after which a majority of the voters wants the change. So neither a wrong clock, nor a restart, nor the cable of one node
 * decides. Until they have reported, it is this node's own estimate, which never makes a change due.
 */
function agreedWait(
  { voters }: Topology,
  view: RecopyView,
  member: MemberNumber,
  kind: 'dead' | 'back',
): number | Brake {
  const waits = voters.flatMap((voter) => valueIn(view.reports.get(voter), member, kind) ?? []).sort((a, b) => a - b)
  const own = valueIn(view.reports.get(view.self), member, kind)
  return waits[majorityOf(voters) - 1] ?? (own === undefined ? 'off' : own || 'majority')
}

// Disks

const holdingsOf = (topology: Topology) =>
  loadsOf(topology.target.map((_, partition) => holdersOf(topology, partition)))

/** By member: how many partitions it has yet to get. */
const gainsOf = (topology: Topology) =>
  loadsOf(topology.target.map((wanted, partition) => wanted.filter((owner) => !hasAll(topology, partition, owner))))

/** Each partition is taken to have the average size. */
function diskBrake(
  topology: Topology,
  view: RecopyView,
  gains: ReadonlyMap<MemberNumber, number>,
): Obstacle | undefined {
  const holdings = holdingsOf(topology)
  let [bytes, partitions] = [0, 0]
  for (const [member, { disk }] of view.reports) {
    if (!holdings.has(member)) continue
    bytes += disk.dataBytes
    partitions += holdings.get(member)!
  }
  const added = new Map<string, number>()
  for (const member of topology.members) {
    const { number } = member
    if (!gains.get(number) || view.dead.includes(number)) continue
    const disk = view.reports.get(number)?.disk
    if (disk === undefined) return { brake: 'no-report', brakeNode: number }
    const name = `${hostOf(member)} ${disk.device}`
    // What a returned member still has on its disk is kept in place of a copy, or removed.
    const more = (gains.get(number)! * bytes) / Math.max(1, partitions) - (member.state === 'out' ? disk.dataBytes : 0)
    added.set(name, (added.get(name) ?? 0) + more)
    if (disk.totalBytes > 0 && disk.usedBytes + added.get(name)! > view.diskShareMax * disk.totalBytes)
      return { brake: 'disk', brakeNode: number }
  }
  return undefined
}

// Members that are out

function planReturned(topology: Topology, view: RecopyView, members: readonly Member[]): RecopyStatus[] {
  const sharing = topology.members.filter(isPlaced).length + members.length
  const share = topology.partitions * Math.min(1, topology.settings.replicas / sharing)
  const reporting = members.filter(({ number }) => view.reports.has(number))
  return members.map((each): RecopyStatus => {
    const member = each.number
    const wait = agreedWait(topology, view, member, 'back')
    if (typeof wait === 'string') return { member, phase: 'held', brake: 'majority' }
    // Its own finding shows that it knows that it is out, and has not restarted meanwhile.
    const own = valueIn(view.reports.get(member), member, 'back')
    if (own === undefined && wait === 0) return { member, phase: 'held', brake: 'no-report', brakeNode: member }
    const beside = reporting.filter((other) => hostOf(other) === hostOf(each))
    const obstacle = diskBrake(topology, view, new Map(beside.map(({ number }) => [number, share])))
    if (obstacle !== undefined) return { member, phase: 'held', ...obstacle }
    return { member, phase: 'returning', inMs: Math.max(wait, own ?? 0) }
  })
}

function copyStatus(topology: Topology, view: RecopyView, { number: member, outages }: Member): RecopyStatus {
  const left = heldBy(topology, member)
  if (left.length === 0) return { member, phase: 'copied' }
  const { rows, claim } = topology
  let strongLeft = left.filter((partition) => isOwnerIn(rows[partition] ?? [], member)).length
  for (const report of view.reports.values()) strongLeft -= (valueIn(report, member, 'copied') ?? 0) / 1000
  const multiMasterLeft = left.filter((partition) => claim[partition]!.includes(member)).length
  const progress = 1 - Math.max(strongLeft, multiMasterLeft) / Math.max(outages!.partitions, left.length)
  const figures = { member, partitionsLeft: left.length, progress }
  if (!seesMajority(topology, view.dead)) return { ...figures, phase: 'held', brake: 'majority' }
  const obstacleOf = (partition: number) => copyBrake(topology, view.dead, member, partition)
  return left.every(obstacleOf)
    ? { ...figures, phase: 'held', ...obstacleOf(left[0]!) }
    : { ...figures, phase: 'copying' }
}

function copyBrake(
  topology: Topology,
  dead: readonly MemberNumber[],
  member: MemberNumber,
  partition: number,
): Obstacle | undefined {
  const isAlive = (each: MemberNumber) => !dead.includes(each)
  const rows = topology.rows[partition] ?? []
  const owners = isOwnerIn(rows, member) ? rows.at(-1)!.owners : topology.claim[partition]!
  if (2 * owners.filter(isAlive).length < owners.length) return { brake: 'lost-majority' }
  const awaited = topology.target[partition]!.find((each) => !isAlive(each) && !owners.includes(each))
  if (awaited !== undefined) return { brake: 'new-owner-dead', brakeNode: awaited }
  return !isOwnerIn(rows, member) && awaitsOutOwner(topology, partition, isAlive) ? { brake: 'bucket' } : undefined
}
