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

/** What the state machines of a node share. Only `MultiMasterNode` changes `routes`. */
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
  /** In [0, 1). */
  readonly random: () => number
  routes: RoutingTable
}

/** False for a member that has stopped or is considered dead, or whose node has become another member. */
export function isAlive({ peers, self, routes }: MultiMasterDeps, member: MemberNumber): boolean {
  if (member === self) return true
  const peer = peers.of(member)
  return (
    peer !== undefined &&
    peers.suspicionOf(member) !== suspicion.dead &&
    routes.memberOf(peer.queue.id)?.number === member
  )
}
