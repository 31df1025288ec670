import { executedWrite, type PartitionStore } from '@caskade/cluster/internal'
import { type Cancel, every } from '@caskade/engine/internal'
import { baseStoreOf } from '../../keyspace/key-view.js'
import type { LocalMember } from '../../routing/member/local-member.js'
import type { LeaderExecutor } from '../../routing/strong/leader-executor.js'
import { sweepKeys } from './key-sweep.js'
import type { KeyWatch, Watcher } from './key-watch.js'
import {
  batchBytes,
  listedKeyBytes,
  type TrackingHint,
  type TrackingRequest,
  type TrackingResponse,
} from './tracking-format.js'

/** Time without a request after which a leader drops a subscription. */
const subscriptionTtlMs = 10_000
/**
 * Time for which a leader may lack its lease before its keys count as changed. If it regains the lease without an
 * interruption of its leadership, as after a long garbage collection, no other node can have accepted a write.
 */
const leaseGraceMs = 750

interface Leadership {
  /** The result of `leadsSince`. */
  readonly term: number
  /** When a request first found the lease missing, or `undefined` if the latest request found it. */
  leaseMissedAtMs?: number | undefined
}

/** A leader's state for one node's subscription. */
class Subscriber implements Watcher {
  readonly id: string
  nextSequence = 0
  requestedAtMs = 0
  /** Whether the node has no reason yet to send a request before its next periodic one. */
  needsHint = false
  /** The partition of each watched key. */
  readonly keys = new Map<string, number>()
  /** This node's leadership of each partition with watched keys. */
  readonly leaderships = new Map<number, Leadership>()
  /** The changes for the next response. */
  readonly changes = new Map<string, number>()
  readonly #hint: () => void

  constructor(id: string, hint: () => void) {
    this.id = id
    this.#hint = hint
  }

  changed(key: string, writer: number): void {
    if (writer === 0) this.keys.delete(key)
    this.changes.set(key, (this.changes.get(key) ?? writer) === writer ? writer : 0)
    if (this.needsHint) this.#hint()
    this.needsHint = false
  }

  takeResponse(): TrackingResponse {
    const changed: [string, number][] = []
    let bytes = 0
    for (const change of this.changes) {
      if (bytes >= batchBytes) break
      changed.push(change)
      bytes += change[0].length + listedKeyBytes
      this.changes.delete(change[0])
    }
    const hasMore = this.changes.size > 0
    this.needsHint = !hasMore
    return { changed, hasMore }
  }
}

interface LeaderSubscribersDeps {
  readonly localMember: Pick<LocalMember, 'node' | 'runtime' | 'partitionOf' | 'peers'>
  readonly leader: Pick<LeaderExecutor, 'onExecuted'>
}

/**
 * The leader's side of client tracking in a cluster: it watches keys for other nodes, and for its own. `Subscription`
 * is the other side.
 *
 * A leader applies every committed write of its partitions, so its `KeyWatch` sees them all. Each request checks that
 * this node still leads each partition without interruption, and holds its lease. Otherwise the partition's keys count
 * as changed.
 */
export class LeaderSubscribers {
  readonly #deps: LeaderSubscribersDeps
  readonly #localMember: LeaderSubscribersDeps['localMember']
  readonly #watch: KeyWatch
  /** The subscription of each node, by member number. */
  readonly #subscribers = new Map<number, Subscriber>()
  #stopTimer: Cancel | undefined

  constructor(deps: LeaderSubscribersDeps, watch: KeyWatch) {
    this.#deps = deps
    this.#localMember = deps.localMember
    this.#watch = watch
  }

  respond(request: TrackingRequest): TrackingResponse | undefined {
    const { node, id, sequence } = request
    if (sequence === 0) this.#subscribe(node, id)
    const subscriber = this.#subscribers.get(node)
    if (subscriber?.id !== id || subscriber.nextSequence !== sequence) return undefined
    subscriber.nextSequence++
    subscriber.requestedAtMs = this.#localMember.runtime.nowMs()
    subscriber.needsHint = false
    this.#watch.report()
    this.#dropLostPartitions(subscriber)
    for (const key of request.forget) this.#forget(subscriber, key)
    for (const key of request.watch) this.#add(subscriber, key)
    return subscriber.takeResponse()
  }

  #stillLeads(partition: number, leadership: Leadership): boolean {
    const { node, runtime } = this.#localMember
    if (node.strong?.leadsSince(partition) !== leadership.term) return false
    if (node.strong.hasLease(partition)) leadership.leaseMissedAtMs = undefined
    else leadership.leaseMissedAtMs ??= runtime.nowMs()
    return runtime.nowMs() - (leadership.leaseMissedAtMs ?? Number.POSITIVE_INFINITY) < leaseGraceMs
  }

  #add(subscriber: Subscriber, key: string): void {
    const partition = this.#localMember.partitionOf(Buffer.from(key, 'latin1'), 0, key.length)
    const term = this.#localMember.node.strong?.leadsSince(partition) ?? 0
    if (term === 0) return void subscriber.changed(key, 0)
    // The node asks only for keys that it does not track, so an unsent change is of no use to it.
    subscriber.changes.delete(key)
    if (!subscriber.leaderships.has(partition)) subscriber.leaderships.set(partition, { term })
    subscriber.keys.set(key, partition)
    this.#watch.add(subscriber, key)
  }

  #forget(subscriber: Subscriber, key: string): void {
    subscriber.keys.delete(key)
    this.#watch.remove(subscriber, key)
  }

  #dropLostPartitions(subscriber: Subscriber): void {
    const { leaderships, keys } = subscriber
    const { size } = leaderships
    for (const [partition, leadership] of leaderships)
      if (!this.#stillLeads(partition, leadership)) leaderships.delete(partition)
    if (leaderships.size === size) return
    const lost: string[] = []
    for (const [key, partition] of keys) if (!leaderships.has(partition)) lost.push(key)
    sweepKeys(this.#localMember.runtime, lost, (key) => {
      this.#watch.remove(subscriber, key)
      subscriber.changed(key, 0)
    })
  }

  #subscribe(node: number, id: string): void {
    const localMember = this.#localMember
    this.#unsubscribe(node)
    if (this.#subscribers.size === 0) {
      this.#deps.leader.onExecuted = this.#onExecuted
      this.#stopTimer = every(localMember.runtime, subscriptionTtlMs / 4, () => this.#expire())
    }
    const hint: TrackingHint = { about: 'tracking-hint', leader: localMember.node.member }
    const sendHint = () => void localMember.peers.callMember(node, hint)
    this.#subscribers.set(node, new Subscriber(id, sendHint))
  }

  #unsubscribe(node: number): void {
    const subscriber = this.#subscribers.get(node)
    if (subscriber === undefined) return
    sweepKeys(this.#localMember.runtime, subscriber.keys.keys(), (key) => this.#watch.remove(subscriber, key))
    this.#subscribers.delete(node)
    if (this.#subscribers.size > 0) return
    this.#deps.leader.onExecuted = undefined
    this.#stopTimer!()
  }

  #expire(): void {
    const nowMs = this.#localMember.runtime.nowMs()
    for (const [node, { requestedAtMs }] of this.#subscribers)
      if (nowMs - requestedAtMs > subscriptionTtlMs) this.#unsubscribe(node)
  }

  readonly #onExecuted = (store: PartitionStore): (() => void) | undefined => {
    const command = executedWrite(baseStoreOf(store))
    const watcher = command && this.#subscribers.get(command.from)
    return watcher && this.#watch.attribute(command.writtenKeys(), { watcher, client: command.client })
  }
}
