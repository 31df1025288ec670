import {
  coordinationType,
  decodeJoinRefused,
  encodeJoin,
  type JoinMessage,
  type JoinRefusedMessage,
} from '../coordination/coordination-format.js'
import { decodeTopology } from '../coordination/topology-format.js'
import type { NodeId } from '../port/identity.js'
import type { NodeSink } from '../port/node-sink.js'
import type { Now } from '../port/now.js'
import type { Topology } from '../port/topology.js'
import type { ReplicaStore } from '../store/replica-store.js'
import { ByteReader } from '../wire/byte-reader.js'
import { type FrameHeader, readFrameHeader } from '../wire/frame-format.js'
import { MalformedFrameError } from '../wire/malformed-frame-error.js'
import { Outbox, PeerQueue } from '../wire/outbox.js'
import type { StoredIdentity } from './identity-store.js'

/** Average delay between two join requests. */
const requestIntervalMs = 1000
/** Delay before retrying a rejected join request. An operator may fix the cause meanwhile. */
const refusedIntervalMs = 10_000

export interface JoiningNodeDeps {
  readonly identity: StoredIdentity
  readonly labels: Omit<JoinMessage, 'life' | 'after' | 'etcd'>
  readonly seeds: readonly NodeId[]
  /** Name of the etcd that stores the topology, if any. See `Topology.etcd`. */
  readonly etcd: string | undefined
  readonly store: ReplicaStore
  readonly sink: NodeSink
  readonly random: () => number
  /** Called with the topology that contains this node as a member. */
  readonly joined: (topology: Topology, now: Now) => void
}

/**
 * The state machine of a node that is not a member yet. `CoordinatedNode` runs it until `joined` is called.
 *
 * It sends join requests to random seed nodes, and ignores all messages except topologies and join rejections. A
 * request leaves only after the node's identity is durable.
 */
export class JoiningNode {
  wakeAtMs = 0
  /** Why this node can never join with its current settings, if a member has rejected it permanently. */
  refusal: string | undefined
  readonly #deps: JoiningNodeDeps
  readonly #outbox: Outbox
  readonly #header: FrameHeader
  readonly #queues = new Map<NodeId, PeerQueue>()
  readonly #reader = new ByteReader()
  /** The newest incarnation of this node that the cluster knows. The join request asks for the next incarnation. */
  #knownIncarnation = 0
  readonly #seeds: Set<NodeId>
  #replaces: JoinMessage['replaces']

  constructor(deps: JoiningNodeDeps) {
    this.#deps = deps
    this.#seeds = new Set(deps.seeds)
    this.#replaces = deps.labels.replaces
    const { clusterId } = deps.identity
    this.#header = {
      clusterLow: Number.parseInt(clusterId.slice(8), 16),
      clusterHigh: Number.parseInt(clusterId.slice(0, 8), 16),
      member: 0,
      incarnation: 0,
      epoch: 0,
    }
    this.#outbox = new Outbox(this.#header, 1 << 20)
  }

  /** Adds a member to which join requests may be sent. */
  addSeed(id: NodeId): void {
    this.#seeds.add(id)
  }

  receive(from: NodeId, frame: Uint8Array, now: Now): void {
    try {
      this.#decodeFrame(from, frame, now)
    } catch (error) {
      if (!(error instanceof MalformedFrameError)) throw error
      this.#deps.sink.event('frame-refused', { from, reason: error.message })
    }
  }

  tick(now: Now): void {
    const { store, sink } = this.#deps
    if (now.monotonicMs >= this.wakeAtMs) this.#sendJoinRequest(now)
    store.sync()
    this.#outbox.mark(store.ticket)
    this.#outbox.flush(store.durableTicket, sink)
  }

  #sendJoinRequest(now: Now): void {
    const { identity, labels, random } = this.#deps
    const seeds = [...this.#seeds]
    this.wakeAtMs = now.monotonicMs + requestIntervalMs * (0.5 + random())
    const seed = seeds[Math.floor(random() * seeds.length)]
    if (seed === undefined) return
    const queue = this.#queues.getOrInsertComputed(seed, () => new PeerQueue(seed))
    const body = encodeJoin({
      life: identity.life,
      after: this.#knownIncarnation,
      etcd: this.#deps.etcd ?? '',
      ...labels,
      replaces: this.#replaces,
    })
    // The join request is sent only after a sync: the random data directory id (`life`) in it must be durable, or the
    // node could join a second time after a restart.
    this.#outbox.begin(queue, coordinationType.join, body.length, true)?.bytes(body)
    this.#outbox.end()
  }

  #decodeFrame(from: NodeId, frame: Uint8Array, now: Now): void {
    const reader = this.#reader
    const header = { ...this.#header }
    readFrameHeader(frame, reader, header)
    if (header.clusterLow !== this.#header.clusterLow || header.clusterHigh !== this.#header.clusterHigh)
      throw new MalformedFrameError(8, 'the frame comes from another cluster')
    while (reader.remaining > 0) {
      const type = reader.u8()
      const body = reader.longBytes()
      if (type === coordinationType.topology) this.#onTopology(decodeTopology(body), now)
      else if (type === coordinationType.joinRefused) {
        this.#onRefused(from, decodeJoinRefused(body), now)
      }
    }
  }

  #onRefused(from: NodeId, refusal: JoinRefusedMessage, now: Now): void {
    const { code, incarnation } = refusal
    if (code === 'CASKADE_OTHER_REGISTER') this.refusal = refusal.message
    if (code === 'CASKADE_NO_SUCH_MEMBER' && this.#replaces !== undefined) {
      // The member to replace has been removed meanwhile, so join without replacing it.
      this.#replaces = undefined
      this.wakeAtMs = now.monotonicMs
    } else if (code !== 'CASKADE_OTHER_LIFE') {
      this.#deps.sink.event('join-refused', { from, ...refusal })
      this.wakeAtMs = now.monotonicMs + refusedIntervalMs
    } else if (incarnation !== this.#knownIncarnation) {
      this.#knownIncarnation = incarnation
      this.wakeAtMs = now.monotonicMs
    }
  }

  #onTopology(topology: Topology, now: Now): void {
    const { id, life } = this.#deps.identity
    if (topology.members.some((each) => each.id === id && each.life === life)) this.#deps.joined(topology, now)
  }
}
