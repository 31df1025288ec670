import { once } from 'node:events'
import { type Runtime, sleepUnless } from '@caskade/engine/internal'
import type { Founding, NewCard, NodeCard } from '../node/node-card.js'
import { type Answer, nextStep, type StartStep, waitsForFounders } from '../node/start-policy.js'
import { type Address, addressFrom } from './address.js'
import { askList } from './join-list.js'
import type { PeerTransport } from './peer-transport.js'

/** Between two rounds of questions. */
const askAgainMs = 250
/** A member calls the address of another one at least so often. */
const callsMs = 2000
/** So long after its last call, a member keeps this node from founding a cluster. */
const callerMs = 10_000

export interface ClusterEntryParts {
  readonly transport: PeerTransport
  readonly join: readonly Address[]
  readonly card: NewCard
  /** Resolves when the promise survives a power cut. */
  keep(promise: Founding): Promise<void>
  waits(reason: string): void
  event(name: string, details: Readonly<Record<string, string>>): void
}

/** Runs the steps of `nextStep` for a node that is no member, until it knows its cluster. */
export class ClusterEntry {
  #card: NewCard
  readonly #parts: ClusterEntryParts
  readonly #runtime: Runtime
  readonly #startMs: number
  #caller: { readonly address: Address; readonly atMs: number } | undefined

  constructor(parts: ClusterEntryParts) {
    this.#parts = parts
    this.#runtime = parts.transport.runtime
    this.#startMs = this.#runtime.nowMs()
    this.#card = parts.card
  }

  get card(): NewCard {
    return this.#card
  }

  visited(caller: NodeCard): void {
    const address = caller.state === 'member' && caller.members.length > 0 ? addressFrom(caller.address) : undefined
    if (address !== undefined) this.#caller = { address, atMs: this.#runtime.nowMs() }
  }

  /** Rejects when `signal` is aborted, and with a RangeError if the node cannot join. */
  async run(signal: AbortSignal): Promise<StartStep & { do: 'found' | 'join' }> {
    const aborted = once(signal, 'abort').then((): [Answer[], Answer[]] => [[], []])
    for (;;) {
      signal.throwIfAborted()
      const hasListened = this.#runtime.nowMs() - this.#startMs >= callsMs
      const [answers, callers] = await Promise.race([this.#ask(), aborted])
      signal.throwIfAborted()
      const step = nextStep(
        { card: this.#card, clusterId: this.#parts.transport.clusterId, hasListened },
        answers,
        callers,
      )
      if (step.do === 'found' || step.do === 'join') return step
      if (step.do === 'refuse') throw new RangeError(step.reason)
      if (step.do === 'promise') {
        await this.#parts.keep(step.founding)
        this.#card = { ...this.#card, promise: step.founding }
        this.#parts.waits(waitsForFounders)
      } else {
        this.#parts.waits(step.reason)
        for (const answer of answers)
          if ('failure' in answer)
            this.#parts.event('member-not-reached', { address: answer.entry, reason: answer.failure })
      }
      await sleepUnless(this.#runtime, askAgainMs, signal)
    }
  }

  async #ask(): Promise<[answers: Answer[], callers: Answer[]]> {
    const { transport, join } = this.#parts
    const answers = await askList(transport, join)
    const caller = this.#caller
    const isCalled = caller !== undefined && this.#runtime.nowMs() - caller.atMs < callerMs
    return [answers, await askList(transport, isCalled ? [caller.address] : [])]
  }
}
