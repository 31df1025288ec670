import { randomBytes } from 'node:crypto'
import { type Runtime, realRuntime, sleepUnless } from '@caskade/engine/internal'
import { type ClusterAffiliation, isStranger, type NodeInfo } from '../node/node-info.js'
import type { Address } from './address.js'
import type { Hello } from './handshake-format.js'
import { credentialsOf, type PeerSecret } from './peer-tls.js'
import { noopSink, PeerTransport } from './peer-transport.js'

/** Whether a node is a stranger at the address of a member. It outlasts the process. */
export interface StrangerMark {
  readonly isSet: boolean
  /** From now on the node serves no client. `caller` says who has called, and for whom. */
  set(caller: string): void
  /** The node has found its cluster. */
  clear(): void
}

export interface StrangerWatchOptions {
  readonly runtime?: Runtime | undefined
  readonly secret: PeerSecret
  readonly listen: Address
  readonly stranger?: StrangerMark | undefined
  readonly sink: { event(name: string, details: Readonly<Record<string, string | number>>): void }
}

const rememberedMax = 256
const listenAgainMs = 1000

/** Finds out from the calls of other nodes that this one runs at the address of a member of their cluster. */
export class StrangerWatch {
  readonly #options: StrangerWatchOptions
  readonly #own: () => ClusterAffiliation | undefined
  /** Of callers with protocol 5: process, and whether the call was proven. */
  readonly #calls = new Set<string>()

  /** `own` returns `undefined` while the node joins a cluster. */
  constructor(options: StrangerWatchOptions, own: () => ClusterAffiliation | undefined) {
    this.#options = options
    this.#own = own
  }

  onNodeInfo(caller: NodeInfo): void {
    const own = this.#own()
    if (own === undefined || caller.state !== 'member' || caller.misses === undefined) return
    if (isStranger(own, caller))
      this.#mark(`the node at ${caller.address} has called for node ${caller.misses} of its cluster`)
    else if (own.clusterId !== caller.clusterId)
      this.#options.sink.event('called-by-other-cluster', { caller: caller.address, member: caller.misses })
  }

  /**
   * A member with protocol 5 hangs up before its proof when it meets another node. That call counts if there is no secret,
   * or if the same process has also proven it: at its start it asks at the address of each member.
   */
  onLegacyCall({ id, run, purpose }: Hello, host: string, isProven: boolean): void {
    const own = this.#own()
    if (own === undefined || own.members.length > 1 || (purpose === 'question') !== isProven) return
    if (this.#calls.size >= rememberedMax) this.#calls.clear()
    this.#calls.add(`${id} ${run} ${isProven}`)
    const needsNoSecret = credentialsOf(this.#options.secret).some(({ secret }) => secret === '')
    if (this.#calls.has(`${id} ${run} ${!isProven}`) || (!isProven && needsNoSecret))
      this.#mark(`a node on ${host} has called for a node of its cluster`)
    else if (!isProven && this.#options.stranger?.isSet !== true)
      this.#options.sink.event('called-by-other-cluster', { caller: host })
  }

  #mark(caller: string): void {
    const { stranger, listen } = this.#options
    // Any free port may have been that of a member, but nobody has given this node its address.
    if (listen.port !== 0 && stranger?.isSet === false) stranger.set(caller)
  }
}

/** For a node that serves alone because its peer port was taken: listens there as soon as it is free, until `signal`. */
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
        calledWithoutCard: (...call) => watch.onLegacyCall(...call),
      },
    }).catch(() => undefined)
  }
  await transport?.close()
}
