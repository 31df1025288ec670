import type { MemberNumber } from '../../port/identity.js'
import type { NodeConfig } from '../../port/node-config.js'
import type { NodeSink } from '../../port/node-sink.js'
import type { Bucket } from '../../port/topology.js'
import type { ReplicaStore } from '../../store/replica-store.js'
import type { Outbox } from '../../wire/outbox.js'
import type { HybridClock } from '../causality/hybrid-clock.js'
import type { MergeFunctions } from './key-result.js'
import type { LocalReplica } from './local-replica.js'
import { type Peers, suspicion } from './peers.js'
import type { RecordLoads } from './record-loads.js'
import type { RoutingTable } from './route.js'
import type { UnverifiedPartitions } from './unverified-partitions.js'

export interface Handshake {
  /**
   * Returns how much of a member's repaired time proves that values were deleted, which is less than all while the
   * member has not heard of this node's writes below it.
   */
  provenMs(member: MemberNumber, repairedMs: number): number
  /** The first timestamp of the writes that this node stored before it had reached a majority, until all is handed off. */
  readonly isolatedFromMs?: number | undefined
  /** Whether a peer has replied since the start, if there is one, and none has a newer topology. */
  readonly hasLatestTopology: boolean
  /** A new write with a lower timestamp must go through `beforeWrite`. */
  readonly unreportedBelowMs: number
  /**
   * Records a new write's timestamp for the peers whose fences this node does not know yet. Call it before storing it.
   *
   * @throws the store's errors, in which case the write must not be stored
   */
  beforeWrite(stampMs: number): void
}

/** The handshake of a node that runs without `CoordinatedNode`. */
export const alwaysConfirmed: Handshake = {
  provenMs: (_, repairedMs) => repairedMs,
  hasLatestTopology: true,
  unreportedBelowMs: 0,
  beforeWrite() {},
}

/** Dependencies shared by a node's multi-master state machines. Only `MultiMasterNode` changes `routes`. */
export interface MultiMasterDeps {
  readonly self: MemberNumber
  readonly config: NodeConfig
  readonly store: ReplicaStore
  readonly local: LocalReplica
  readonly unverified: UnverifiedPartitions
  readonly loads: RecordLoads
  readonly clock: HybridClock
  readonly outbox: Outbox
  readonly peers: Peers
  readonly sink: NodeSink
  readonly merges: MergeFunctions
  /** Returns a random number in [0, 1). */
  readonly random: () => number
  /** What the handshake with the other members has established. See `GenerationExchange`. */
  readonly handshake: Handshake
  routes: RoutingTable
}

/** Whether this node's answers about the bucket's records of the partition get the status `unverified`. */
export const isUnverified = (deps: MultiMasterDeps, partition: number, bucket: Pick<Bucket, 'number'>): boolean =>
  deps.unverified.has(partition, bucket)

/** Whether a member may still answer, however slowly. */
export const isReachable = (deps: MultiMasterDeps, member: MemberNumber): boolean =>
  member === deps.self || (isAlive(deps, member) && !deps.peers.isUnreachable(deps.peers.of(member)!))

/** Whether a member is expected to answer at once. */
export const isResponsive = ({ peers, self }: MultiMasterDeps, member: MemberNumber): boolean =>
  member === self || peers.suspicionOf(member) === suspicion.none

/**
 * Whether a member is alive or merely suspected. False if it has left or is considered dead, or if its node has
 * rejoined as a new member.
 */
export function isAlive({ peers, self, routes }: MultiMasterDeps, member: MemberNumber): boolean {
  if (member === self) return true
  const peer = peers.of(member)
  return (
    peer !== undefined &&
    peers.suspicionOf(member) !== suspicion.dead &&
    routes.memberOf(peer.queue.id)?.number === member
  )
}
