import { once } from 'node:events'
import { type Runtime, sleepUnless } from '@caskade/engine/internal'
import type { FoundingPlan, NewNodeInfo, NodeInfo } from '../node/node-info.js'
import { awaitingFoundersReason, type DiscoveryResult, nextStartStep, type StartStep } from '../node/start-policy.js'
import { type Address, addressFrom } from './address.js'
import { discoverNodes } from './join-list.js'
import type { PeerTransport } from './peer-transport.js'

/** Pause between two discovery rounds. */
const retryMs = 250
/**
 * Minimum time that a new node listens before it bootstraps a cluster. If an existing cluster expects one of its
 * members at this address, it probes the address within that time, and so prevents a second cluster.
 */
const listenMs = 2000
/**
 * After a member of an existing cluster has contacted this node, this node does not bootstrap a new cluster for this
 * long.
 */
const callerTtlMs = 10_000

export interface ClusterBootstrapDeps {
  readonly transport: PeerTransport
  readonly join: readonly Address[]
  readonly nodeInfo: NewNodeInfo
  /** Stores the cluster bootstrap plan that this node agrees to. Resolves once it is fsynced. */
  persistPromise(promise: FoundingPlan): Promise<void>
  waits(reason: string): void
  event(name: string, details: Readonly<Record<string, string>>): void
}

/**
 * Discovers whether a non-member node should bootstrap a new cluster or join an existing one, for `ClusterFinder`. It
 * probes the join addresses in rounds, and carries out the steps that `nextStartStep` decides on.
 */
export class ClusterBootstrap {
  #nodeInfo: NewNodeInfo
  readonly #deps: ClusterBootstrapDeps
  readonly #runtime: Runtime
  readonly #startMs: number
  #caller: { readonly address: Address; readonly atMs: number } | undefined

  constructor(deps: ClusterBootstrapDeps) {
    this.#deps = deps
    this.#runtime = deps.transport.runtime
    this.#startMs = this.#runtime.nowMs()
    this.#nodeInfo = deps.nodeInfo
  }

  get nodeInfo(): NewNodeInfo {
    return this.#nodeInfo
  }

  onNodeInfo(caller: NodeInfo): void {
    const address = caller.state === 'member' && caller.members.length > 0 ? addressFrom(caller.address) : undefined
    if (address !== undefined) this.#caller = { address, atMs: this.#runtime.nowMs() }
  }

  /**
   * Resolves with the decision to bootstrap a new cluster (`found`) or to join one. Rejects when `signal` is aborted,
   * or with a `RangeError` if the node cannot join.
   */
  async run(signal: AbortSignal): Promise<StartStep & { do: 'found' | 'join' }> {
    const aborted = once(signal, 'abort').then((): [DiscoveryResult[], DiscoveryResult[]] => [[], []])
    for (;;) {
      signal.throwIfAborted()
      const hasListened = this.#runtime.nowMs() - this.#startMs >= listenMs
      const [results, callers] = await Promise.race([this.#discover(), aborted])
      signal.throwIfAborted()
      const step = nextStartStep(
        { nodeInfo: this.#nodeInfo, clusterId: this.#deps.transport.clusterId, hasListened },
        results,
        callers,
      )
      if (step.do === 'found' || step.do === 'join') return step
      if (step.do === 'refuse') throw new RangeError(step.reason)
      if (step.do === 'promise') {
        await this.#deps.persistPromise(step.founding)
        this.#nodeInfo = { ...this.#nodeInfo, promise: step.founding }
        this.#deps.waits(awaitingFoundersReason)
      } else {
        this.#deps.waits(step.reason)
        for (const result of results)
          if ('failure' in result)
            this.#deps.event('member-not-reached', { address: result.entry, reason: result.failure })
      }
      await sleepUnless(this.#runtime, retryMs, signal)
    }
  }

  async #discover(): Promise<[results: DiscoveryResult[], callers: DiscoveryResult[]]> {
    const { transport, join } = this.#deps
    const results = await discoverNodes(transport, join)
    const caller = this.#caller
    const isCalled = caller !== undefined && this.#runtime.nowMs() - caller.atMs < callerTtlMs
    return [results, await discoverNodes(transport, isCalled ? [caller.address] : [])]
  }
}
