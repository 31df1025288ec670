import { sleepUnless } from '@caskade/engine/internal'
import type { NodeId } from '../port/identity.js'
import type { Topology } from '../port/topology.js'
import type { ReplicaStore } from '../store/replica-store.js'
import { senderOfFrame } from '../wire/frame-format.js'
import type { Address } from './address.js'
import type { PeerTransport } from './peer-transport.js'

const metaName = 'given-up'
/** Maximum time that a starting node waits for members to tell it whether the cluster has declared it lost. */
const requestTimeoutMs = 1000

/**
 * The durable list of nodes that an operator has declared lost ("given up") to force a reconfiguration. Those nodes may
 * have conflicting topologies and log entries under the same epochs and numbers, so `RunningNode` rejects their
 * connections and frames permanently. A node that learns that it was given up adds its own id.
 */
export class GivenUpNodes {
  readonly #store: ReplicaStore
  readonly #ids: Set<NodeId>
  readonly #disconnect: (id: NodeId) => void
  #lsn = 0

  constructor(store: ReplicaStore, disconnect: (id: NodeId) => void) {
    this.#store = store
    this.#disconnect = disconnect
    const stored = Buffer.from(store.getMeta(metaName) ?? []).toString('hex')
    this.#ids = new Set(stored.match(/.{16}/g))
  }

  has(id: NodeId): boolean {
    return this.#ids.has(id)
  }

  /**
   * Rejects these nodes from now on, and closes their connections. Returns whether the list is also durable; call it
   * again until it returns true.
   */
  add(ids: readonly NodeId[]): boolean {
    for (const id of ids.filter((each) => !this.has(each))) {
      this.#ids.add(id)
      this.#disconnect(id)
      this.#lsn = 0
    }
    if (this.#lsn === 0) {
      try {
        this.#store.putMeta(metaName, Buffer.from([...this.#ids].join(''), 'hex'))
        this.#store.sync()
      } catch {
        // The write failed, for example because the disk is full.
        return false
      }
      this.#lsn = this.#store.ticket
    }
    return this.#store.durableTicket >= this.#lsn
  }

  /**
   * Whether to drop a frame because an operator has declared its sender lost. Once any node has been declared lost,
   * frames are also dropped if their sender has a member number but is not in this node's topology. The lost nodes may
   * have kept running as a separate cluster, and such a sender may belong to it and spread its conflicting topology.
   */
  refuses(from: NodeId, frame: Uint8Array, topology: Topology | undefined): boolean {
    if (this.#ids.size === 0) return false
    return this.has(from) || (senderOfFrame(frame) !== 0 && topology?.members.some(({ id }) => id === from) !== true)
  }
}

/**
 * Runs a handshake with each of these members. If any of them reports that this node was declared lost, the transport
 * calls `PeerTransportSink.givenUp`.
 */
export async function checkWhetherGivenUp(transport: PeerTransport, members: readonly Address[]): Promise<void> {
  const responses = Promise.allSettled(members.map((address) => transport.identify(address)))
  const ended = new AbortController()
  await Promise.race([responses, sleepUnless(transport.runtime, requestTimeoutMs, ended.signal)])
  ended.abort()
}
