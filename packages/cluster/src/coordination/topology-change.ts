import type { MemberNumber } from '../port/identity.js'
import { type ChangeId, type ClientAddresses, isDeleted, type Settings, type Topology } from '../port/topology.js'
import { bucketNames, displayNameOf } from './bucket-replicas.js'
import { alterBucket, type BucketOptions, createBucket, raiseBuckets, takeBackRaises } from './bucket-settings.js'
import { type SetCatalog, setCatalog } from './catalog-change.js'
import { type ChangeOutcome, ChangeRefusal } from './change-outcome.js'
import type { NewNode } from './create-topology.js'
import { type GiveUp, giveUp } from './give-up-changes.js'
import { applyKeyMoveChange, type KeyMoveChange } from './key-move-changes.js'
import {
  join,
  leave,
  memberOf,
  promoteJoining,
  readdress,
  refill,
  removeDeparted,
  renewVoters,
  replace,
  retargetForFactor,
} from './member-changes.js'
import { applyMoveStep, type MoveStep } from './move-changes.js'
import { applyConfigSteps, type ConfigStep } from './partition-config-changes.js'
import { applyPrefixStep, type PrefixStep } from './prefix-changes.js'
import { type RaiseProtocol, raiseProtocol } from './protocol-change.js'
import { type Maintenance, type MarkOut, markOut, setMaintenance, type TakeBack, takeBack } from './recopy-changes.js'
import { checkTopologyChange } from './topology-invariants.js'
import { topologyLimits } from './topology-limits.js'
import { voterCandidates } from './voter-policy.js'

export type TopologyChange =
  /**
   * Adds a node as a member. `life` is the id of its data directory. If `after` is given, the join is refused unless it
   * equals the node's latest incarnation number in the topology.
   */
  | { readonly type: 'join'; readonly node: NewNode; readonly life: string; readonly after?: number }
  | { readonly type: 'leave'; readonly member: MemberNumber }
  /** `drain` moves all partitions off a member without removing it. `refill` assigns partitions to it again. */
  | { readonly type: 'drain' | 'refill'; readonly member: MemberNumber }
  /** Removes a member that is dead and will not return with its data. */
  | { readonly type: 'remove'; readonly member: MemberNumber }
  | { readonly type: 'replace'; readonly member: MemberNumber; readonly node: NewNode; readonly life: string }
  | {
      readonly type: 'readdress'
      readonly member: MemberNumber
      readonly address: string
      readonly clientAddresses?: ClientAddresses
    }
  | { readonly type: 'createBucket'; readonly name: string; readonly options: BucketOptions }
  | { readonly type: 'alterBucket'; readonly name: string; readonly options: Partial<BucketOptions> }
  | ({ readonly type: 'prefix' } & PrefixStep)
  | KeyMoveChange
  | { readonly type: 'setVoters'; readonly voters: readonly MemberNumber[] }
  /** With `raisesBuckets`, each multi-master bucket whose `n` is below the replication factor is raised to it. */
  | { readonly type: 'setSettings'; readonly settings: Partial<Settings>; readonly raisesBuckets?: boolean }
  /**
   * Starts, advances, finishes or aborts (`step`) the replica moves of multi-master partitions. `readyAt` is the
   * topology epoch in which the replicas were ready for that (see `applyMoveStep`).
   */
  | {
      readonly type: 'moves'
      readonly step: MoveStep
      readonly partitions: readonly number[]
      readonly readyAt?: number
    }
  /** Changes the configurations (leader and replicas) of strong partitions. */
  | { readonly type: 'rows'; readonly steps: readonly ConfigStep[] }
  | MarkOut
  | TakeBack
  | Maintenance
  | GiveUp
  | RaiseProtocol
  | SetCatalog

/**
 * Computes the next topology, or the reason why the change is refused. This is a pure function. Membership changes
 * recompute the entire placement, and all other changes take O(partitions).
 */
export function changeTopology(topology: Topology, change: TopologyChange, id: ChangeId): ChangeOutcome {
  if (topology.recentChanges.includes(id)) return { status: 'unchanged' }
  try {
    const changed = apply(topology, change)
    if (changed === topology) return { status: 'unchanged' }
    const promoted = promoteJoining(changed)
    const next = removeDeparted(
      change.type === 'setVoters' ? promoted : renewVoters(promoted, change.type === 'giveUp'),
    )
    const recentChanges = [...topology.recentChanges, id].slice(-topologyLimits.recentChanges)
    const result = { ...next, epoch: topology.epoch + 1, previousVoters: topology.voters, recentChanges }
    checkTopologyChange(topology, result, change.type === 'giveUp')
    return { status: 'changed', topology: result }
  } catch (error) {
    if (!(error instanceof ChangeRefusal)) throw error
    return { status: 'refused', code: error.code, message: error.message }
  }
}

function apply(topology: Topology, change: TopologyChange): Topology {
  switch (change.type) {
    case 'join':
      checkNode(change.node, change.life)
      return join(topology, change.node, change.life, change.after)
    case 'leave':
    case 'remove':
      return leave(topology, change.member)
    case 'drain':
      return leave(topology, change.member, 'drained')
    case 'refill':
      return refill(topology, change.member)
    case 'replace':
      checkNode(change.node, change.life)
      return replace(topology, change.member, change.node, change.life)
    case 'readdress': {
      const { tls = {}, ...plain } = change.clientAddresses ?? {}
      for (const address of [change.address, ...Object.values<string>(plain), ...Object.values<string>(tls)])
        checkLabel('address', address)
      return readdress(topology, change.member, change)
    }
    case 'createBucket':
      return createBucket(topology, change.name, change.options)
    case 'alterBucket':
      return alterBucket(topology, change.name, change.options)
    case 'prefix':
      return applyPrefixStep(topology, change)
    case 'keyMove':
      return applyKeyMoveChange(topology, change)
    case 'setVoters':
      return setVoters(topology, change.voters)
    case 'setSettings':
      return setSettings(topology, change.settings, change.raisesBuckets)
    case 'moves':
      return applyMoveStep(topology, change.step, change.partitions, change.readyAt)
    case 'rows':
      return applyConfigSteps(topology, change.steps)
    case 'markOut':
      return markOut(topology, change)
    case 'takeBack':
      return takeBack(topology, change)
    case 'maintenance':
      return setMaintenance(topology, change)
    case 'giveUp':
      return giveUp(topology, change)
    case 'raiseProtocol':
      return raiseProtocol(topology, change)
    case 'setCatalog':
      return setCatalog(topology, change)
  }
}

/**
 * Replaces the voters. Any set may follow any other, because majorities of both the old and the new voters must accept
 * the change. See docs/internals/cluster/topology.md.
 */
function setVoters(topology: Topology, wanted: readonly MemberNumber[]): Topology {
  const voters = [...new Set(wanted)].sort((a, b) => a - b)
  if (voters.length < 1 || voters.length > topologyLimits.voters || voters.length !== wanted.length)
    throw new ChangeRefusal(
      'CASKADE_BAD_REQUEST',
      `there must be 1 to ${topologyLimits.voters} different voters, got [${wanted}]`,
    )
  for (const voter of voters)
    if (!voterCandidates(topology).includes(memberOf(topology, voter)))
      throw new ChangeRefusal('CASKADE_BAD_REQUEST', `member ${voter} is not up, so it cannot be a voter`)
  return { ...topology, voters }
}

function setSettings(topology: Topology, change: Partial<Settings>, raisesBuckets = false): Topology {
  const settings = { ...topology.settings, ...change }
  const { replicas, movesMax } = settings
  if (!(Number.isInteger(replicas) && replicas >= 1 && replicas <= topologyLimits.replicas))
    throw new ChangeRefusal(
      'CASKADE_BAD_REQUEST',
      `replicas must be from 1 to ${topologyLimits.replicas}, got ${replicas}`,
    )
  const fitted = takeBackRaises(topology, replicas)
  checkBucketsFit(fitted, replicas)
  if (!(Number.isInteger(movesMax) && movesMax >= 1 && movesMax <= topologyLimits.moves))
    throw new ChangeRefusal(
      'CASKADE_BAD_REQUEST',
      `movesMax must be from 1 to ${topologyLimits.moves}, got ${movesMax}`,
    )
  const changed = { ...fitted, settings }
  const placed = replicas === topology.settings.replicas ? changed : retargetForFactor(changed)
  return raisesBuckets ? raiseBuckets(placed) : placed
}

/**
 * Refuses a replication factor below any bucket's `n`. Deleted buckets are exempt: they hold only tombstones, on
 * however many replicas there are.
 */
function checkBucketsFit(topology: Topology, replicas: number): void {
  const bucket = topology.buckets.find((each) => each.n > replicas && !isDeleted(topology, each))
  if (bucket === undefined) return
  const name = displayNameOf(topology, bucket)
  const isBeingLowered = bucket.change !== undefined && bucket.change.n <= replicas
  const advice = isBeingLowered ? 'wait until its change has ended' : 'lower its n, r and w first, or delete it'
  throw new ChangeRefusal(
    'CASKADE_BAD_REQUEST',
    `${bucketNames([name])} has n=${bucket.n}, so the replication factor cannot be ${replicas}: ${advice}`,
  )
}

function checkNode({ id, host, zone, address }: NewNode, life: string): void {
  for (const hex of [id, life])
    if (!/^[0-9a-f]{16}$/.test(hex))
      throw new ChangeRefusal(
        'CASKADE_BAD_REQUEST',
        `a node id or process id must have 16 hex digits, got ${JSON.stringify(hex)}`,
      )
  checkLabel('host', host)
  checkLabel('zone', zone)
  checkLabel('address', address)
}

function checkLabel(what: string, text: string): void {
  const bytes = new TextEncoder().encode(text).length
  if (bytes > topologyLimits.name)
    throw new ChangeRefusal(
      'CASKADE_BAD_REQUEST',
      `${what} must have at most ${topologyLimits.name} bytes, got ${bytes}`,
    )
}
