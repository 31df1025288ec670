import type { ColdReceiver, SendCold } from '../port/cold-messages.js'
import type { NodeId, NodeIdentity } from '../port/identity.js'
import type { NodeSink } from '../port/node-sink.js'
import type { Now } from '../port/now.js'
import type { ChangeId, Member, Topology } from '../port/topology.js'
import type { ReplicaStore } from '../store/replica-store.js'
import { storeErrorCode } from '../store/store-error.js'
import { MalformedFrameError } from '../wire/malformed-frame-error.js'
import { Acceptor } from './acceptor.js'
import { ChangeRun } from './change-run.js'
import {
  coordinationType,
  decodeAccept,
  decodeAccepted,
  decodeJoin,
  decodePrepare,
  decodePromise,
  encodeAccept,
  encodeAccepted,
  encodeJoinRefused,
  encodePrepare,
  encodePromise,
} from './coordination-format.js'
import { type EtcdKey, registerMismatchMessage } from './etcd-key.js'
import { EtcdRegister } from './etcd-register.js'
import { newestIncarnation } from './member-changes.js'
import { Proposer, type ProposerConfig, type ProposerSink } from './proposer.js'
import type { Register, RegisterReply } from './register.js'
import type { TopologyChange } from './topology-change.js'
import type { ChangeResult } from './topology-change-request.js'
import { TopologyExchange } from './topology-exchange.js'
import { decodeTopology } from './topology-format.js'

/** Maximum number of pending topology changes on one node. */
const changesMax = 256
/** Timeout of the topology change that adds a joining node. After a timeout, the joining node repeats its request. */
const joinTimeoutMs = 10_000

export interface CoordinationDeps {
  readonly identity: NodeIdentity
  /** The boot number, which counts process starts. It must be durable, and never reused. */
  readonly boot: number
  readonly topology: Topology
  readonly store: ReplicaStore
  readonly send: SendCold
  readonly sink: NodeSink
  readonly random: () => number
  readonly config: ProposerConfig
  /** Required if the topology is stored in etcd. */
  readonly etcdKey?: EtcdKey | undefined
  /** Whether this node may vote. It may not while it lacks votes that it has cast on a later state of its disk. */
  readonly mayVote?: () => boolean
  /** Called with each newer topology, in order. */
  readonly adopt: (topology: Topology, now: Now) => void
}

/**
 * Delay before a voter runs a consensus read, if it has accepted a topology but has not learned which topology was
 * chosen for that epoch. Jitter makes the delay up to twice as long.
 */
const checkAcceptedMs = 3000

/**
 * A reply handler that ignores the result. It is for consensus reads whose only purpose is that this node learns the
 * chosen topology.
 */
const ignoredReply: RegisterReply = { done() {}, conflict() {}, failed() {} }

/**
 * Runs the topology consensus on one node. It owns the node's `Register` client, its `Acceptor` and its
 * `TopologyExchange`, and routes coordination messages and join requests to them. `CoordinatedNode` drives it with
 * messages, timers and change requests.
 *
 * Only chosen topologies are adopted, in epoch order. A vote counts only once it is durable, even for the local
 * proposer.
 */
export class Coordination implements ColdReceiver {
  readonly #deps: CoordinationDeps
  readonly #acceptor: Acceptor | undefined
  /** The consensus register that holds the topology: `#etcd` if etcd stores it, and otherwise `#proposer`. */
  readonly #register: Register
  readonly #proposer: Proposer | undefined
  readonly #etcd: EtcdRegister | undefined
  readonly #exchange: TopologyExchange
  /** Responses from the local acceptor to the local proposer. Each is delivered once its LSN is durable. */
  readonly #localResponses: { readonly lsn: number; readonly type: number; readonly body: Uint8Array }[] = []
  readonly #joining = new Set<string>()
  /** The epoch of the last topology that this node's Paxos acceptor has accepted. */
  #acceptedEpoch = 0
  /**
   * When to run a consensus read, to learn which topology was chosen for `#acceptedEpoch`. Infinite if no read is
   * needed.
   */
  #checksAtMs = Number.POSITIVE_INFINITY
  #pendingChanges = 0

  constructor(deps: CoordinationDeps) {
    this.#deps = deps
    const { identity } = deps
    this.#acceptor = this.#openAcceptor()
    if (this.#acceptor !== undefined) this.#rememberEpoch(this.#acceptor.accepted)
    const self = { member: identity.member, boot: deps.boot }
    const toVoters: ProposerSink = {
      prepare: (voter, ballot) =>
        this.#toVoter(voter, coordinationType.prepare, encodePrepare({ voter: voter.number, ballot })),
      accept: (voter, ballot, value) =>
        this.#toVoter(voter, coordinationType.accept, encodeAccept({ voter: voter.number, ballot, value })),
      chosen: (topology, now) => this.#exchange.learn(topology, now),
    }
    const { send, random, sink, etcdKey } = deps
    if (deps.topology.etcd !== undefined) {
      const { chosen } = toVoters
      this.#etcd = new EtcdRegister(deps.topology, {
        self: identity.id,
        key: etcdKey!,
        send,
        random,
        event: sink.event,
        chosen,
      })
    } else this.#proposer = new Proposer(self, deps.topology, deps.config, random, toVoters)
    this.#register = this.#etcd ?? this.#proposer!
    this.#exchange = new TopologyExchange(deps.topology, deps, (topology, now) => {
      deps.adopt(topology, now)
      this.#register.learn(topology, now)
    })
  }

  get topology(): Topology {
    return this.#exchange.topology
  }

  /** Why etcd is unusable, or `undefined` if it works or the cluster does not use it. */
  get etcdProblem(): string | undefined {
    return this.#etcd?.problem
  }

  get wakeAtMs(): number {
    return Math.min(this.#register.wakeAtMs, this.#checksAtMs)
  }

  onTimer(now: Now): void {
    if (this.#register.wakeAtMs <= now.monotonicMs) this.#register.onTimer(now)
    this.#checkAccepted(now)
  }

  /**
   * Reads the consensus register if this voter has accepted a topology that is not known to be chosen. The proposer may
   * have reported success and then crashed, along with all nodes that knew the outcome. Without the read, that chosen
   * topology would not take effect.
   */
  #checkAccepted(now: Now): void {
    if (this.#acceptedEpoch <= this.topology.epoch) this.#checksAtMs = Number.POSITIVE_INFINITY
    else if (now.monotonicMs >= this.#checksAtMs || this.#checksAtMs === Number.POSITIVE_INFINITY) {
      const isDue = now.monotonicMs >= this.#checksAtMs
      this.#checksAtMs = now.monotonicMs + checkAcceptedMs * (1 + this.#deps.random())
      if (isDue) this.#register.read(this.#checksAtMs, ignoredReply, now)
    }
  }

  /** Delivers the local acceptor's responses that have become durable. Returns whether there were any. */
  onDurable(now: Now): boolean {
    const { durableTicket: durableLsn } = this.#deps.store
    let delivered = false
    while (this.#localResponses.length > 0 && this.#localResponses[0]!.lsn <= durableLsn) {
      const { type, body } = this.#localResponses.shift()!
      this.#toProposer(type, body, now)
      delivered = true
    }
    return delivered
  }

  onNewerEpoch(from: NodeId, epoch: number, now: Now): void {
    this.#exchange.onNewerEpoch(from, epoch, now)
  }

  /** Starts a topology change. Calls `done` once with the result, possibly before returning. */
  change(
    change: TopologyChange,
    id: ChangeId,
    deadlineMs: number,
    done: (result: ChangeResult, now: Now) => void,
    now: Now,
  ): void {
    if (this.#pendingChanges >= changesMax) {
      done(
        {
          status: 'error',
          code: 'CASKADE_OVERLOADED',
          message: `${changesMax} topology changes are already waiting: retry later`,
        },
        now,
      )
      return
    }
    this.#pendingChanges++
    if (change.type === 'giveUp') this.#register.continueWithout(change.members, now)
    const onDone = (result: ChangeResult, at: Now) => {
      this.#pendingChanges--
      done(result, at)
    }
    new ChangeRun(this.#register, change, id, deadlineMs, onDone).start(this.topology, now)
  }

  receive(from: NodeId, type: number, body: Uint8Array, now: Now): void {
    if (type === coordinationType.prepare || type === coordinationType.accept) this.#toAcceptor(from, type, body)
    else if (type === coordinationType.promise || type === coordinationType.accepted) this.#toProposer(type, body, now)
    else if (type === coordinationType.join) this.#onJoinRequest(from, body, now)
    else if (type === coordinationType.keyLost || type === coordinationType.keyLostToo)
      this.#etcd?.receive(from, type, body)
    else this.#exchange.receive(from, type, body, now)
  }

  /**
   * Loads the acceptor. Returns `undefined` if its promises are unreadable: the voter then stops voting, and must be
   * replaced.
   */
  #openAcceptor(): Acceptor | undefined {
    const { store, identity, sink } = this.#deps
    try {
      return new Acceptor(store, identity.member)
    } catch (error) {
      if (storeErrorCode(error) === undefined && !(error instanceof MalformedFrameError)) throw error
      sink.event('voter-silent', { reason: (error as Error).message })
      return undefined
    }
  }

  #toVoter(voter: Member, type: number, body: Uint8Array): void {
    const { identity, send } = this.#deps
    if (voter.number === identity.member) this.#toAcceptor(identity.id, type, body)
    else send(voter.id, type, body)
  }

  #toAcceptor(from: NodeId, type: number, body: Uint8Array): void {
    const { identity, store, send } = this.#deps
    const isPrepare = type === coordinationType.prepare
    const message = isPrepare ? decodePrepare(body) : decodeAccept(body)
    if (this.#acceptor === undefined || message.voter !== identity.member || this.#deps.mayVote?.() === false) return
    let response: Uint8Array
    try {
      response = isPrepare
        ? encodePromise(this.#acceptor.prepare(message))
        : encodeAccepted(this.#acceptor.accept(decodeAccept(body)))
    } catch (error) {
      if (storeErrorCode(error) === undefined) throw error
      return
    }
    if (!isPrepare) this.#rememberEpoch(this.#acceptor.accepted)
    const responseType = isPrepare ? coordinationType.promise : coordinationType.accepted
    if (from !== identity.id) send(from, responseType, response)
    else this.#localResponses.push({ lsn: store.ticket, type: responseType, body: response })
  }

  #rememberEpoch(value: Uint8Array): void {
    if (value.length > 0) this.#acceptedEpoch = decodeTopology(value).epoch
  }

  #toProposer(type: number, body: Uint8Array, now: Now): void {
    if (type === coordinationType.promise) this.#proposer?.onPromise(decodePromise(body), now)
    else this.#proposer?.onAccepted(decodeAccepted(body), now)
  }

  /**
   * Handles a join request from a non-member. The change id is the node's data directory id (`life`), so that retries
   * create only one member.
   */
  #onJoinRequest(from: NodeId, body: Uint8Array, now: Now): void {
    const { life, after, etcd, host, zone, address, replaces } = decodeJoin(body)
    if (etcd !== (this.topology.etcd ?? '')) {
      this.#refuse(from, {
        code: 'CASKADE_OTHER_REGISTER',
        message: registerMismatchMessage(this.topology.etcd, etcd || undefined),
      })
      return
    }
    const id = `${from}${life}`
    if (this.#joining.has(id) || this.#joining.size >= changesMax) return
    this.#joining.add(id)
    const done = (result: ChangeResult) => {
      this.#joining.delete(id)
      if (result.status === 'ok') this.#exchange.sendTo(from)
      else if (result.code !== 'CASKADE_UNCERTAIN' && result.code !== 'CASKADE_UNAVAILABLE') this.#refuse(from, result)
    }
    const node = { id: from, host, zone, address }
    const change: TopologyChange =
      replaces === undefined ? { type: 'join', node, life, after } : { type: 'replace', member: replaces, node, life }
    this.change(change, life, now.monotonicMs + joinTimeoutMs, done, now)
  }

  #refuse(node: NodeId, { code, message }: { readonly code: string; readonly message: string }): void {
    const body = encodeJoinRefused({ code, message, incarnation: newestIncarnation(this.topology, node) })
    this.#deps.send(node, coordinationType.joinRefused, body)
  }
}
