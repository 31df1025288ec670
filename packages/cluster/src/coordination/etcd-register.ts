import type { SendCold } from '../port/cold-messages.js'
import type { MemberNumber, NodeId } from '../port/identity.js'
import type { NodeSink } from '../port/node-sink.js'
import type { Now } from '../port/now.js'
import type { Topology } from '../port/topology.js'
import { MalformedFrameError } from '../wire/malformed-frame-error.js'
import type { EtcdKey, KeyCallback, KeyContent } from './etcd-key.js'
import { KeyLossPoll } from './key-loss-poll.js'
import type { Register, RegisterOperation, RegisterReply } from './register.js'
import { decodeTopology, encodeTopology, sameTopology } from './topology-format.js'

export interface EtcdRegisterDeps {
  readonly self: NodeId
  readonly key: EtcdKey
  readonly send: SendCold
  readonly random: () => number
  readonly event: NodeSink['event']
  /** It is the topology of its epoch. */
  readonly chosen: (topology: Topology, now: Now) => void
}

/** So often the key is read without a request: to notice that etcd is away, and changes that no node has told of. */
const checkMs = 1000
const retryMs = 250
/** If etcd was away for so long, it may have been restored from a backup. */
const longOutageMs = 3000

/**
 * The register in a key of etcd: docs/cluster/topology.md. One request is under way at a time.
 *
 * The key counts only if it has a topology that names this etcd, and is at least as new as the one that this node knows.
 * Otherwise nothing is changed until it has been written again: see `KeyLossPoll`. A new cluster gets its key in that way too.
 */
export class EtcdRegister implements Register {
  readonly #deps: EtcdRegisterDeps
  /** The newest topology that is known to be chosen. */
  #known: Topology
  #waiting: RegisterOperation[] = []
  /** From the latest answer. `undefined`: the request has failed. */
  #content: KeyContent | undefined
  /** The topology in it, if it counts. */
  #stored: Topology | undefined
  #lossPoll: KeyLossPoll | undefined
  #givenUp: readonly MemberNumber[] = []
  #isRequestInFlight = false
  #checksAtMs = 0
  #writesAtMs = 0
  #unreachableSinceMs = Number.POSITIVE_INFINITY
  #failedWrites = 0
  #problem: string | undefined

  constructor(known: Topology, deps: EtcdRegisterDeps) {
    this.#known = known
    this.#deps = deps
  }

  /** Why this node cannot change the topology now. */
  get problem(): string | undefined {
    return this.#problem
  }

  get failureReason(): string {
    return this.#problem ?? 'etcd has not answered in time'
  }

  get wakeAtMs(): number {
    return Math.min(this.#nextRequestAtMs, ...this.#waiting.map(({ deadlineMs }) => deadlineMs))
  }

  get #nextRequestAtMs(): number {
    if (this.#isRequestInFlight) return Number.POSITIVE_INFINITY
    const hasWork = this.#mayRestore || (this.#stored !== undefined && this.#waiting.length > 0)
    return hasWork ? this.#writesAtMs : this.#checksAtMs
  }

  get #mayRestore(): boolean {
    return this.#lossPoll?.unconfirmed.every((member) => this.#givenUp.includes(member)) === true
  }

  read(deadlineMs: number, reply: RegisterReply): void {
    this.#waiting.push({ value: undefined, deadlineMs, reply, proposed: false })
  }

  compareAndSet(value: Topology, deadlineMs: number, reply: RegisterReply): void {
    this.#waiting.push({ value, deadlineMs, reply, proposed: false })
  }

  learn(topology: Topology): void {
    if (topology.epoch <= this.#known.epoch) return
    this.#known = topology
    if (this.#lossPoll !== undefined) this.#checksAtMs = 0
    this.#lossPoll = undefined
  }

  continueWithout(members: readonly MemberNumber[]): void {
    this.#givenUp = [...this.#givenUp, ...members]
  }

  receive(from: NodeId, type: number, body: Uint8Array): void {
    this.#lossPoll?.receive(from, type, body)
  }

  onTimer(now: Now): void {
    for (const { reply, proposed } of this.#removeWaiting(({ deadlineMs }) => deadlineMs <= now.monotonicMs))
      reply.failed(proposed, now)
    if (this.#nextRequestAtMs <= now.monotonicMs) this.#sendRequest()
  }

  // Requests

  #sendRequest(): void {
    const stored = this.#stored
    const change = stored && this.#waiting.find(({ value }) => value?.epoch === stored.epoch + 1)
    if (this.#mayRestore) {
      this.#deps.event('etcd-key-missing', { epoch: this.#known.epoch })
      this.#write(withEtcdName(this.#content!.name, this.#known))
    } else if (change !== undefined && stored!.epoch === this.#known.epoch) {
      change.proposed = true
      this.#write(change.value)
    }
    // An etcd that is full answers reads. Only a write tells whether that is over.
    else if (stored !== undefined && this.#failedWrites > 0) this.#write(stored)
    else this.#deps.key.read(this.#callbackFor(false))
  }

  /** `undefined` removes the key. */
  #write(topology: Topology | undefined): void {
    this.#deps.key.swap(this.#content!.value, topology && encodeTopology(topology), this.#callbackFor(true))
  }

  /** The answer says nothing about what this node learns or is asked while it is under way. */
  #callbackFor(isWrite: boolean): KeyCallback {
    const [known, requested] = [this.#known, [...this.#waiting]]
    this.#isRequestInFlight = true
    return (response, now) => {
      this.#isRequestInFlight = false
      if (isWrite) this.#failedWrites = 'failure' in response ? this.#failedWrites + 1 : 0
      if ('failure' in response) this.#onFailure(response.failure, isWrite, now)
      else this.#onResponse(response, known, requested, now)
    }
  }

  // Answers

  #onFailure(reason: string, isWrite: boolean, { monotonicMs }: Now): void {
    this.#content = undefined
    this.#stored = undefined
    this.#lossPoll = undefined
    this.#unreachableSinceMs = Math.min(this.#unreachableSinceMs, monotonicMs)
    // A write goes to one endpoint only. The next one may work.
    const isFirst = isWrite && this.#failedWrites === 1
    this.#checksAtMs = isFirst ? 0 : monotonicMs + retryMs
    if (!isFirst) this.#report(`etcd cannot be used (${reason})`)
  }

  #onResponse(content: KeyContent, known: Topology, requested: readonly RegisterOperation[], now: Now): void {
    // This node may be as far behind as the backup. Meanwhile one that knows more removes the key.
    if (now.monotonicMs - this.#unreachableSinceMs >= longOutageMs) this.#writesAtMs = now.monotonicMs + checkMs
    this.#unreachableSinceMs = Number.POSITIVE_INFINITY
    this.#checksAtMs = now.monotonicMs + checkMs
    this.#content = content
    this.#stored = undefined
    const stored = topologyIn(content)
    if (stored === undefined) this.#onKeyLost(content.name)
    else if (stored.epoch > known.epoch || sameTopology(stored, known)) this.#onTopologyFound(stored, requested, now)
    else {
      this.#report(`etcd has gone back to an older topology (epoch ${stored.epoch}, after ${known.epoch})`)
      // So that no node that is behind too changes it.
      this.#write(undefined)
    }
  }

  #onTopologyFound(stored: Topology, requested: readonly RegisterOperation[], now: Now): void {
    this.#stored = stored
    this.#lossPoll = undefined
    if (this.#failedWrites === 0) this.#report(undefined)
    this.learn(stored)
    this.#deps.chosen(stored, now)
    const ended = this.#removeWaiting((each) =>
      each.value ? each.value.epoch <= stored.epoch : requested.includes(each),
    )
    for (const { value, reply } of ended)
      if (value === undefined || sameTopology(value, stored)) reply.done(stored, now)
      else reply.conflict(stored, now)
  }

  #onKeyLost(name: string): void {
    const { self, send, random } = this.#deps
    const { etcd } = this.#known
    const unconfirmed = this.#lossPoll?.unconfirmed ?? []
    if (name !== etcd) this.#report(`this node uses etcd ${name}, but the topology is in etcd ${etcd}`)
    else if (unconfirmed.length > 0)
      this.#report(
        `etcd has lost the topology, and gets it back when all nodes answer (missing: ${unconfirmed.join(', ')})`,
      )
    this.#lossPoll = new KeyLossPoll(this.#known, name, Math.floor(random() * 2 ** 32), self, send)
  }

  #removeWaiting(isEnded: (operation: RegisterOperation) => boolean): RegisterOperation[] {
    const ended = this.#waiting.filter(isEnded)
    this.#waiting = this.#waiting.filter((each) => !ended.includes(each))
    return ended
  }

  #report(problem: string | undefined): void {
    if (problem === this.#problem) return
    this.#problem = problem
    if (problem === undefined) this.#deps.event('etcd-usable', {})
    else this.#deps.event('etcd-unusable', { reason: problem })
  }
}

const withEtcdName = (etcd: string, topology: Topology): Topology =>
  topology.etcd === etcd ? topology : { ...topology, etcd, epoch: topology.epoch + 1, previousVoters: topology.voters }

/** A topology that names another etcd is a copy, whose original may have changed. */
function topologyIn({ name, value }: KeyContent): Topology | undefined {
  try {
    const topology = value && decodeTopology(value)
    return topology?.etcd === name ? topology : undefined
  } catch (error) {
    if (!(error instanceof MalformedFrameError)) throw error
    return undefined
  }
}
