import { connect, Socket } from 'node:net'
import type { Address } from '@caskade/cluster'

/** A test cluster node, which the simulated network identifies by its peer port. */
export interface Endpoint {
  readonly peerPort: number
}

/**
 * Opens the TCP connections between the nodes of a test cluster, and simulates network partitions and crashes on them.
 * Each node dials its peers through `connect`, so faults are applied to the dialling end of a connection. Client
 * connections are not affected.
 */
export class Network {
  readonly #nodes: readonly Endpoint[]
  /** The dialling socket of each connection, with its source node and destination port. */
  readonly #connections = new Map<Socket, { from: Endpoint; to: number }>()
  /**
   * Sockets that are paused and corked, to simulate a network partition in which connections stall instead of failing.
   */
  readonly #stalled = new WeakSet<Socket>()
  readonly #unplugged = new Set<Endpoint>()
  #splits: { group: readonly Endpoint[]; isSilent: boolean }[] = []

  constructor(nodes: readonly Endpoint[]) {
    this.#nodes = nodes
  }

  areConnected(a: Endpoint, b: Endpoint): boolean {
    return this.#splitBetween(a, b) === undefined
  }

  #splitBetween(a: Endpoint, b: Endpoint) {
    return this.#splits.findLast(({ group }) => group.includes(a) !== group.includes(b))
  }

  connect(from: Endpoint, address: Address): Socket {
    const state = this.#linkState(from, address.port)
    const socket = state === 'open' ? connect({ ...address, noDelay: true }) : new Socket()
    this.#connections.set(socket, { from, to: address.port })
    socket.on('close', () => this.#connections.delete(socket))
    this.#apply(socket, state)
    return socket
  }

  /** Isolates a group of nodes from all other nodes, in addition to any earlier network partitions. */
  split(group: readonly Endpoint[], isSilent: boolean): void {
    this.#splits.push({ group, isSilent })
    this.#applyToAll()
  }

  heal(): void {
    this.#splits = []
    this.#applyToAll()
  }

  /** Breaks and refuses all connections of a node, so that its peers see a crash. */
  unplug(node: Endpoint): void {
    this.#unplugged.add(node)
    this.#applyToAll()
  }

  plug(node: Endpoint): void {
    this.#unplugged.delete(node)
  }

  #linkState(from: Endpoint, port: number): LinkState {
    const to = this.#nodes.find(({ peerPort }) => peerPort === port) ?? from
    if (this.#unplugged.has(from) || this.#unplugged.has(to)) return 'refused'
    const split = this.#splitBetween(from, to)
    return split === undefined ? 'open' : split.isSilent ? 'silent' : 'refused'
  }

  #applyToAll(): void {
    for (const [socket, { from, to }] of this.#connections) {
      const state = this.#linkState(from, to)
      // Pausing cannot stall a socket that is still in its handshake, because the handshake reads from paused sockets
      // too. Destroy it, so that the node reconnects.
      const isChanged = this.#stalled.has(socket) !== (state === 'silent')
      if (isChanged && socket.listenerCount('data') === 0)
        socket.destroy(new Error('the connection was cut by a simulated network partition'))
      else this.#apply(socket, state)
    }
  }

  #apply(socket: Socket, state: LinkState): void {
    if (state === 'refused') socket.destroy(Object.assign(new Error('connect ECONNREFUSED'), { code: 'ECONNREFUSED' }))
    else if (state === 'silent' && !this.#stalled.has(socket)) {
      this.#stalled.add(socket)
      socket.pause().cork()
    } else if (state === 'open' && this.#stalled.delete(socket)) socket.resume().uncork()
  }
}

type LinkState = 'open' | 'refused' | 'silent'
