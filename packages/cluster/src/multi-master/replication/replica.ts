import type { MemberNumber } from '../../port/identity.js'
import type { Now } from '../../port/now.js'
import type { Bucket } from '../../port/topology.js'
import { storeErrorOf } from '../../store/store-error.js'
import { type KeyMessage, type ReplicatedRecord, requesterKind } from '../../wire/replication-messages.js'
import { hasSameWinner, latestSiblingAt } from '../record/read-record.js'
import { readStampLogical, readStampMs } from '../record/record-format.js'
import type { HintStore } from './hint-store.js'
import type { Messenger } from './messenger.js'
import type { MultiMasterDeps } from './multi-master-deps.js'
import { type ReplyStatus, replyStatus } from './reply-status.js'
import { bucketOfKey } from './stored-key.js'

/**
 * Serves the get and replicate requests of other nodes, as a replica or as a fallback that stores hints.
 * `MultiMasterNode` owns it.
 *
 * A request is rejected unless both nodes agree on the partition's replica set. A successful reply is sent only once
 * the record or hint is durable. New writes that arrive too late, with a timestamp up to `RepairWatermarks.fencedMs`,
 * are rejected.
 */
export class Replica {
  readonly #deps: MultiMasterDeps
  readonly #messenger: Messenger
  readonly #hints: HintStore

  constructor(deps: MultiMasterDeps, messenger: Messenger, hints: HintStore) {
    this.#deps = deps
    this.#messenger = messenger
    this.#hints = hints
  }

  onGet(from: MemberNumber, message: KeyMessage): void {
    const { local, loads, routes } = this.#deps
    const { partition, key } = message
    let status = checkTopology(this.#deps, message, true)
    if (status === replyStatus.ok && loads.mustWait(partition, key)) {
      this.#postpone(from, message)
      return
    }
    if (status === replyStatus.ok) status = local.read(partition, key)
    if (status !== replyStatus.ok && status !== replyStatus.absent) {
      this.#messenger.reply(from, message, status)
      return
    }
    const repairedMs = local.watermarks.repairedMsFor(partition, routes.bucketByNumber(bucketOfKey(key))!)
    this.#messenger.replyWhenDurable(from, message, local.record, repairedMs)
  }

  onReplicate(from: MemberNumber, message: KeyMessage, replicated: ReplicatedRecord, now: Now): void {
    const { local, loads, routes } = this.#deps
    const bucket = routes.bucketByNumber(bucketOfKey(message.key))
    let status = checkTopology(this.#deps, message, replicated.hintFor === 0)
    // A quorum does not wait for its slowest replica. If that one cannot keep up, it gets the write later as a hint.
    if (status === replyStatus.ok && message.requester === requesterKind.minter && loads.isOverloaded)
      status = replyStatus.overloaded
    if (
      status === replyStatus.ok &&
      replicated.hintFor === 0 &&
      loads.mustWaitToWrite(message.partition, message.key)
    ) {
      this.#postpone(from, message, new Uint8Array(replicated.record))
      return
    }
    if (status === replyStatus.ok) status = this.#store(message, replicated, bucket!, now)
    // Under `lww`, return the local record if it won, so that `Minter` can retry its write with a later timestamp.
    const localRecord =
      message.requester === requesterKind.minter && bucket?.resolution.rule === 'lww' ? local.record : undefined
    if (status !== replyStatus.ok) this.#messenger.reply(from, message, status)
    else if (replicated.hintFor !== 0) this.#messenger.ackHintWhenDurable(from, message)
    else
      this.#messenger.replyWhenDurable(
        from,
        message,
        localRecord && !hasSameWinner(localRecord, replicated.record) ? localRecord : undefined,
      )
  }

  /**
   * Defers the message until its record has been loaded from disk, or the store's pause has ended. The key is copied,
   * because it points into the network receive buffer.
   */
  #postpone(from: MemberNumber, received: KeyMessage, record?: Uint8Array): void {
    const message = { ...received, key: new Uint8Array(received.key) }
    this.#deps.loads.postpone(message.key, record?.length ?? 0, Number.POSITIVE_INFINITY, (now) => {
      if (record === undefined) this.onGet(from, message)
      else this.onReplicate(from, message, { hintFor: 0, record }, now)
    })
  }

  #store(message: KeyMessage, { record, hintFor }: ReplicatedRecord, bucket: Bucket, now: Now): ReplyStatus {
    const { local, clock, handshake } = this.#deps
    const { partition, key } = message
    const latest = latestSiblingAt(record)
    const stampMs = readStampMs(record, latest)
    clock.observe(stampMs, readStampLogical(record, latest), now.wallMs)
    if (message.requester !== requesterKind.minter) return local.applyRepair(partition, key, record, bucket)
    // Reject a new write whose timestamp is at most `fencedMs`. Anti-entropy assumes that no more writes this old will
    // appear when it decides which tombstones can be purged (docs/cluster/repair.md).
    if (stampMs <= local.watermarks.fencedMs) {
      const stored = hintFor === 0 && local.read(partition, key) === replyStatus.ok ? local.record : undefined
      return stored !== undefined && local.merge(stored, record, bucket) === stored
        ? replyStatus.ok
        : replyStatus.overloaded
    }
    if (stampMs < handshake.unreportedBelowMs && storeErrorOf(() => handshake.beforeWrite(stampMs)) !== undefined)
      return replyStatus.overloaded
    if (hintFor !== 0) return this.#hints.add(hintFor, partition, key, record, bucket)
    return local.applyWrite(partition, key, record, bucket)
  }
}

/**
 * Returns `ok` if this node knows the bucket and agrees with the sender on the replica set, and otherwise `stale` or
 * `behind`. With `asReplica`, this node must also be one of the replicas.
 */
export function checkTopology({ routes, self }: MultiMasterDeps, message: KeyMessage, asReplica: boolean): ReplyStatus {
  const bucket = routes.bucketByNumber(bucketOfKey(message.key))
  if (bucket === undefined || message.partition >= routes.topology.partitions) return replyStatus.behind
  const route = routes.route(message.partition, bucket.n)
  if (message.replicaEpoch > route.replicaEpoch) return replyStatus.behind
  return message.replicaEpoch < route.replicaEpoch || (asReplica && !route.members.includes(self))
    ? replyStatus.stale
    : replyStatus.ok
}
