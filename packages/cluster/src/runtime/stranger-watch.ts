import { randomBytes } from 'node:crypto'
import { type Runtime, realRuntime, sleepUnless } from '@caskade/engine/internal'
import { type ClusterAffiliation, isStranger, type NodeInfo } from '../node/node-info.js'
import type { Address } from './address.js'
import type { PeerSecret } from './peer-tls.js'
import { noopSink, PeerTransport } from './peer-transport.js'

/** A persistent flag that this node runs at the address of another cluster's member, and therefore must not serve. */
export interface StrangerMark {
  readonly isSet: boolean
  /**
   * Records that this node runs at the address of another cluster's member. From then on, this node serves no clients.
   * `caller` describes which node connected, and which member it expected.
   */
  set(caller: string): void
  /** Resets `isSet`, so that the node may serve clients again. Called once the node has found its cluster. */
  clear(): void
}

export interface StrangerWatchOptions {
  readonly runtime?: Runtime | undefined
  readonly secret: PeerSecret
  readonly listen: Address
  readonly stranger?: StrangerMark | undefined
  readonly sink: { event(name: string, details: Readonly<Record<string, string | number>>): void }
}

const listenAgainMs = 1000

/**
 * Detects from incoming connections that this node runs at an address where another cluster expects one of its members.
 * It then sets the persistent flag (`StrangerMark`) that keeps this node from serving clients.
 */
export class StrangerWatch {
  readonly #options: StrangerWatchOptions
  readonly #own: () => ClusterAffiliation | undefined

  /** `own` returns this node's cluster, or `undefined` while the node is joining one. */
  constructor(options: StrangerWatchOptions, own: () => ClusterAffiliation | undefined) {
    this.#options = options
    this.#own = own
  }

  onNodeInfo(caller: NodeInfo): void {
    const own = this.#own()
    if (own === undefined || caller.state !== 'member' || caller.misses === undefined) return
    if (isStranger(own, caller))
      this.#mark(`the node at ${caller.address} expects node ${caller.misses} of its cluster at this address`)
    else if (own.clusterId !== caller.clusterId)
      this.#options.sink.event('called-by-other-cluster', { caller: caller.address, member: caller.misses })
  }

  #mark(caller: string): void {
    const { stranger, listen } = this.#options
    // Do not set the flag if the operating system chose this node's port (port 0). Even if another cluster's member
    // once had that port, the match is accidental: no operator gave this node the member's address.
    if (listen.port !== 0 && stranger?.isSet === false) stranger.set(caller)
  }
}

/**
 * Detects whether another cluster expects a member at this node's address. It is meant for a node that serves
 * standalone because its peer port was in use at startup. Listens on that port as soon as it is free, until `signal` is
 * aborted.
 */
export async function watchPeerPort(options: StrangerWatchOptions, signal: AbortSignal): Promise<void> {
  const watch = new StrangerWatch(options, () => ({ clusterId: '', members: [] }))
  const { runtime = realRuntime } = options
  let transport: PeerTransport | undefined
  while (!signal.aborted) {
    await sleepUnless(runtime, listenAgainMs, signal)
    if (signal.aborted) break
    transport ??= await PeerTransport.open({
      runtime,
      clusterId: undefined,
      id: randomBytes(8).toString('hex'),
      run: 0,
      secret: options.secret,
      listen: options.listen,
      addressOf: () => undefined,
      peerBytesMax: 0,
      card: () => ({ state: 'stranger' }),
      sink: {
        ...noopSink,
        visited: (nodeInfo) => void watch.onNodeInfo(nodeInfo),
      },
    }).catch(() => undefined)
  }
  await transport?.close()
}
