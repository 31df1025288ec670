import type { MemberNumber } from '../../port/identity.js'
import type { NodeConfig } from '../../port/node-config.js'
import type { NodeSink } from '../../port/node-sink.js'
import type { ReplicaStore } from '../../store/replica-store.js'
import type { Outbox } from '../../wire/outbox.js'
import type { HybridClock } from '../causality/hybrid-clock.js'
import type { MergeFunctions } from './key-result.js'
import type { LocalReplica } from './local-replica.js'
import { type Peers, suspicion } from './peers.js'
import type { RecordLoads } from './record-loads.js'
import type { RoutingTable } from './route.js'

/** Dependencies shared by a node's multi-master state machines. Only `MultiMasterNode` changes `routes`. */
export interface MultiMasterDeps {
  readonly self: MemberNumber
  readonly config: NodeConfig
  readonly store: ReplicaStore
  readonly local: LocalReplica
  readonly loads: RecordLoads
  readonly clock: HybridClock
  readonly outbox: Outbox
  readonly peers: Peers
  readonly sink: NodeSink
  readonly merges: MergeFunctions
  /** Returns a random number in [0, 1). */
  readonly random: () => number
  routes: RoutingTable
}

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
