import { sleepUnless } from '@caskade/engine/internal'
import type { NodeId } from '../port/identity.js'
import type { Topology } from '../port/topology.js'
import type { ReplicaStore } from '../store/replica-store.js'
import { senderOfFrame } from '../wire/frame-format.js'
import type { Address } from './address.js'
import type { PeerTransport } from './peer-transport.js'

const metaName = 'given-up'
/** How long a node that starts waits for members that do not answer. */
const requestTimeoutMs = 1000

/**
 * The nodes that an operator has given up, as this node knows them. They may have another topology and other entries under
 * the same numbers, so nothing of them may be heard again. A node that learns that it was given up notes its own id.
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

  /** Takes effect at once. Returns whether it also survives a power cut: call it again until it does. */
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
        // For example because the disk is full.
        return false
      }
      this.#lsn = this.#store.ticket
    }
    return this.#store.durableTicket >= this.#lsn
  }

  /** A member that is not in the topology may have joined the nodes that were given up, and may have their topology. */
  refuses(from: NodeId, frame: Uint8Array, topology: Topology | undefined): boolean {
    if (this.#ids.size === 0) return false
    return this.has(from) || (senderOfFrame(frame) !== 0 && topology?.members.some(({ id }) => id === from) !== true)
  }
}

/** Shakes hands with these members. If one has given this node up, the sink of the transport hears it. */
export async function checkWhetherGivenUp(transport: PeerTransport, members: readonly Address[]): Promise<void> {
  const responses = Promise.allSettled(members.map((address) => transport.identify(address)))
  const ended = new AbortController()
  await Promise.race([responses, sleepUnless(transport.runtime, requestTimeoutMs, ended.signal)])
  ended.abort()
}
