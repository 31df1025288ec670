import { once } from 'node:events'
import { type Runtime, sleepUnless } from '@caskade/engine/internal'
import type { FoundingPlan, NewNodeInfo, NodeInfo } from '../node/node-info.js'
import { awaitingFoundersReason, type DiscoveryResult, nextStartStep, type StartStep } from '../node/start-policy.js'
import { type Address, addressFrom } from './address.js'
import { discoverNodes } from './join-list.js'
import type { PeerTransport } from './peer-transport.js'

/** Between two rounds of questions. */
const retryMs = 250
/** A member calls the address of another one at least so often. */
const listenMs = 2000
/** So long after its last call, a member keeps this node from founding a cluster. */
const callerTtlMs = 10_000

export interface ClusterBootstrapDeps {
  readonly transport: PeerTransport
  readonly join: readonly Address[]
  readonly nodeInfo: NewNodeInfo
  /** Resolves when the promise survives a power cut. */
  persistPromise(promise: FoundingPlan): Promise<void>
  waits(reason: string): void
  event(name: string, details: Readonly<Record<string, string>>): void
}

/** Runs the steps of `nextStartStep` for a node that is no member, until it knows its cluster. */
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

  /** Rejects when `signal` is aborted, and with a RangeError if the node cannot join. */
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
