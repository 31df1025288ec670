import type { SendCold } from '../port/cold-messages.js'
import type { MemberNumber, NodeId } from '../port/identity.js'
import type { NodeSink } from '../port/node-sink.js'
import type { Now } from '../port/now.js'
import type { Topology } from '../port/topology.js'
import { MalformedFrameError } from '../wire/malformed-frame-error.js'
import { coordinationType, decodeKeyLost, encodeKeyLost, type KeyLostMessage } from './coordination-format.js'
import type { EtcdKey, KeyCallback, KeyContent } from './etcd-key.js'
import type { Register, RegisterOperation, RegisterReply } from './register.js'
import { decodeTopology, encodeTopology, sameTopology } from './topology-format.js'

export interface EtcdRegisterDeps {
  readonly self: NodeId
  readonly key: EtcdKey
  readonly send: SendCold
  readonly random: () => number
  readonly event: NodeSink['event']
  /** Called with a topology that is known to be the chosen one for its epoch. */
  readonly chosen: (topology: Topology, now: Now) => void
}

/**
 * Interval of background reads of the topology's etcd key, which detect etcd outages and changes that no peer has
 * announced.
 */
const checkMs = 1000
const retryMs = 250
/** After an etcd outage of at least this duration, the node assumes that etcd may have been restored from a backup. */
const longOutageMs = 3000

/**
 * The `Register` that stores the topology in an etcd key, used by `Coordination` instead of `Proposer`. At most one
 * etcd request is in flight. See docs/internals/cluster/topology.md.
 *
 * The topology in the key is usable only if its `etcd` field matches the etcd that it was read from, and it is at least
 * as new as this node's topology. Otherwise, changes wait until the key has been rewritten (see `KeyLossPoll`). A new
 * cluster creates its key the same way.
 */
export class EtcdRegister implements Register {
  readonly #deps: EtcdRegisterDeps
  /** The newest topology that is known to be chosen. */
  #known: Topology
  #waiting: RegisterOperation[] = []
  /** The key's content in the latest response, or `undefined` if that request failed. */
  #content: KeyContent | undefined
  /** The topology in `#content`, if it is usable. */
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

  /** Why this node currently cannot change the topology, or `undefined` if it can. */
  get problem(): string | undefined {
    return this.#problem
  }

  get failureReason(): string {
    return this.#problem ?? 'etcd did not answer in time'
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

  // Sending reads and writes to etcd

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
    // After a failed write, probe with a write that changes nothing. A full etcd still serves reads, so only a write
    // shows that it has recovered.
    else if (stored !== undefined && this.#failedWrites > 0) this.#write(stored)
    else this.#deps.key.read(this.#callbackFor(false))
  }

  /** Writes the topology if the key is unchanged since the last response. `undefined` deletes the key. */
  #write(topology: Topology | undefined): void {
    this.#deps.key.swap(this.#content!.value, topology && encodeTopology(topology), this.#callbackFor(true))
  }

  /**
   * Marks an etcd request as in flight, and returns its callback. The callback compares the response with the topology
   * that was known when the request was sent, and completes only the reads that were waiting then. The response may be
   * too old for any topology or read that arrived later.
   */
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

  // Handling etcd's responses

  #onFailure(reason: string, isWrite: boolean, { monotonicMs }: Now): void {
    this.#content = undefined
    this.#stored = undefined
    this.#lossPoll = undefined
    this.#unreachableSinceMs = Math.min(this.#unreachableSinceMs, monotonicMs)
    // Retry immediately after the first failed write: it went to only one endpoint, and the next endpoint may work.
    const isFirst = isWrite && this.#failedWrites === 1
    this.#checksAtMs = isFirst ? 0 : monotonicMs + retryMs
    if (!isFirst) this.#report(`etcd cannot be used (${reason})`)
  }

  #onResponse(content: KeyContent, known: Topology, requested: readonly RegisterOperation[], now: Now): void {
    // etcd may have been restored from a backup during a long outage, and this node may not notice if its own topology
    // is stale too. So delay writes after such an outage. A node with a newer topology then has time to find the stale
    // topology in etcd and delete it.
    if (now.monotonicMs - this.#unreachableSinceMs >= longOutageMs) this.#writesAtMs = now.monotonicMs + checkMs
    this.#unreachableSinceMs = Number.POSITIVE_INFINITY
    this.#checksAtMs = now.monotonicMs + checkMs
    this.#content = content
    this.#stored = undefined
    const stored = topologyIn(content)
    if (stored === undefined) this.#onKeyLost(content.name)
    else if (stored.epoch > known.epoch || sameTopology(stored, known)) this.#onTopologyFound(stored, requested, now)
    else {
      this.#report(`etcd was rolled back to an older topology (epoch ${stored.epoch}, after ${known.epoch})`)
      // Delete the stale topology from etcd, so that a node that is equally outdated cannot base a change on it.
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
        `etcd has lost the topology, which is restored when all nodes answer (missing: ${unconfirmed.join(', ')})`,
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

/**
 * Decodes the topology in the etcd key. Returns `undefined` if it is absent or malformed, or if its `etcd` field refers
 * to a different etcd. Such a topology was copied from that other etcd, which may hold a newer one.
 */
function topologyIn({ name, value }: KeyContent): Topology | undefined {
  try {
    const topology = value && decodeTopology(value)
    return topology?.etcd === name ? topology : undefined
  } catch (error) {
    if (!(error instanceof MalformedFrameError)) throw error
    return undefined
  }
}

/**
 * One round of asking all members whether they also find no usable topology in etcd. If all confirm, no member has a
 * newer topology or uses another etcd, so this node may restore its own topology to etcd. A majority is not enough,
 * because the latest topology change may be known to just one node.
 */
class KeyLossPoll {
  readonly #request: KeyLostMessage
  readonly #send: SendCold
  readonly #unconfirmed = new Map<NodeId, MemberNumber>()

  /** Sends the requests immediately. `round` is a random 32-bit id that the responses echo. */
  constructor(topology: Topology, etcd: string, round: number, self: NodeId, send: SendCold) {
    this.#request = { round, epoch: topology.epoch, etcd }
    this.#send = send
    for (const { id, number, state } of topology.members)
      if (id !== self && state !== 'removed') this.#unconfirmed.set(id, number)
    for (const id of this.#unconfirmed.keys()) send(id, coordinationType.keyLost, encodeKeyLost(this.#request), false)
  }

  /** The members that have not yet confirmed that they find no usable topology in etcd either. */
  get unconfirmed(): MemberNumber[] {
    return [...this.#unconfirmed.values()]
  }

  receive(from: NodeId, type: number, body: Uint8Array): void {
    const message = decodeKeyLost(body)
    const { round, epoch, etcd } = this.#request
    if (message.epoch !== epoch || message.etcd !== etcd) return
    if (type === coordinationType.keyLost) this.#send(from, coordinationType.keyLostToo, encodeKeyLost(message), false)
    else if (message.round === round) this.#unconfirmed.delete(from)
  }
}
