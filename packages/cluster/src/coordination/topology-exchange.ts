import type { ColdReceiver, SendCold } from '../port/cold-messages.js'
import type { NodeId, NodeIdentity } from '../port/identity.js'
import type { NodeSink } from '../port/node-sink.js'
import type { Now } from '../port/now.js'
import type { Topology } from '../port/topology.js'
import type { ReplicaStore } from '../store/replica-store.js'
import { storeErrorCode } from '../store/store-error.js'
import { coordinationType, decodeFetch, encodeFetch } from './coordination-format.js'
import { decodeTopology, encodeTopology, storedProtocolOf } from './topology-format.js'

const metaName = 'topology'
/**
 * Timeout for fetching the topology from a peer. After it, the next incoming message with a newer epoch triggers
 * another fetch.
 */
const fetchAgainMs = 250
/** Number of peers that each node notifies when it learns a new topology. */
const helloFanout = 4

/**
 * Reads the topology from this node's disk, or returns `undefined` if none is stored.
 *
 * @throws CASKADE_CORRUPTION, CASKADE_IO or MalformedFrameError if it is unreadable.
 */
export function storedTopology(store: Pick<ReplicaStore, 'getMeta'>): Topology | undefined {
  const bytes = store.getMeta(metaName)
  return bytes === undefined ? undefined : decodeTopology(bytes)
}

/** Returns the protocol of the stored topology as its release has written it, which `storedTopology` may lift. */
export const storedProtocol = (store: Pick<ReplicaStore, 'getMeta'>): number =>
  storedProtocolOf(store.getMeta(metaName)!)

export function storeTopology(store: ReplicaStore, topology: Topology): void {
  store.putMeta(metaName, encodeTopology(topology))
}

/**
 * Holds a node's newest chosen topology for `Coordination`, stores it, and spreads it to the other nodes.
 *
 * Each frame carries its sender's epoch, and a node that sees a higher epoch fetches the topology from that sender. A
 * node that learns a new topology sends an empty `hello` to a few peers, whose frame header announces the epoch. Even
 * an idle cluster therefore has the topology after O(log n) hops.
 */
export class TopologyExchange implements ColdReceiver {
  readonly #self: NodeId
  readonly #store: ReplicaStore
  readonly #send: SendCold
  readonly #sink: NodeSink
  readonly #random: () => number
  readonly #adopt: (topology: Topology, now: Now) => void
  #topology: Topology
  #bytes: Uint8Array
  #fetchedAtMs = Number.NEGATIVE_INFINITY
  #fetchingEpoch = 0

  /** `adopt` is called with each newer topology, in order. */
  constructor(
    topology: Topology,
    deps: { identity: NodeIdentity; store: ReplicaStore; send: SendCold; sink: NodeSink; random: () => number },
    adopt: (topology: Topology, now: Now) => void,
  ) {
    this.#topology = topology
    this.#bytes = encodeTopology(topology)
    this.#self = deps.identity.id
    this.#store = deps.store
    this.#send = deps.send
    this.#sink = deps.sink
    this.#random = deps.random
    this.#adopt = adopt
  }

  get topology(): Topology {
    return this.#topology
  }

  /** Fetches the topology from a peer whose message header carried a higher epoch. */
  onNewerEpoch(from: NodeId, epoch: number, now: Now): void {
    if (epoch <= this.#topology.epoch) return
    if (epoch <= this.#fetchingEpoch && now.monotonicMs < this.#fetchedAtMs + fetchAgainMs) return
    this.#fetchedAtMs = now.monotonicMs
    this.#fetchingEpoch = epoch
    this.#send(from, coordinationType.fetch, encodeFetch(this.#topology.epoch))
  }

  receive(from: NodeId, type: number, body: Uint8Array, now: Now): void {
    if (type === coordinationType.fetch) {
      if (decodeFetch(body) < this.#topology.epoch) this.sendTo(from)
    } else if (type === coordinationType.topology) this.learn(decodeTopology(body), now)
  }

  sendTo(node: NodeId): void {
    this.#send(node, coordinationType.topology, this.#bytes)
  }

  /**
   * Stores, adopts and announces a topology, unless it is not newer than the current one. It must be chosen, not merely
   * accepted.
   */
  learn(topology: Topology, now: Now): void {
    if (topology.epoch <= this.#topology.epoch) return
    this.#topology = topology
    this.#bytes = encodeTopology(topology)
    // Store the topology last, so that a crash cannot keep it and lose the writes that its adoption requires.
    this.#adopt(topology, now)
    this.#persist()
    const others = topology.members.filter(({ id, state }) => state !== 'removed' && id !== this.#self)
    for (let i = 0; i < helloFanout && others.length > 0; i++) {
      const [other] = others.splice(Math.floor(this.#random() * others.length), 1)
      this.#send(other!.id, coordinationType.hello, new Uint8Array(0))
    }
  }

  /**
   * Stores the topology. If the disk is full, the node continues without storing it, and fetches it again after a
   * restart.
   */
  #persist(): void {
    try {
      this.#store.putMeta(metaName, this.#bytes)
    } catch (error) {
      const code = storeErrorCode(error)
      if (code === undefined) throw error
      this.#sink.event('topology-not-stored', { code, epoch: this.#topology.epoch })
    }
  }
}
