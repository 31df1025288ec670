import type { MemberNumber } from '../../port/identity.js'
import type { Now } from '../../port/now.js'
import type { Bucket } from '../../port/topology.js'
import { storeErrorOf } from '../../store/store-error.js'
import { type KeyMessage, type ReplicatedRecord, requesterKind } from '../../wire/replication-messages.js'
import { hasSameWinner, latestSiblingAt, withShortValues } from '../record/read-record.js'
import { readStampLogical, readStampMs, siblingCountOf } from '../record/record-format.js'
import { refusesRewrite } from '../record/rewrite.js'
import type { HintStore } from './hint-store.js'
import type { Messenger } from './messenger.js'
import { isUnverified, type MultiMasterDeps } from './multi-master-deps.js'
import { type ReplyStatus, replyStatus } from './reply-status.js'
import { bucketOfKey } from './stored-key.js'

/**
 * Serves the get and replicate requests of other nodes, as a replica or as a fallback that stores hints.
 * `MultiMasterNode` owns it, and `PackedReplica` calls it for the entries of blocks.
 *
 * A request is rejected unless both nodes agree on the partition's replica set. A successful reply is sent only once
 * the record or hint is durable. New writes that arrive too late, with a timestamp up to `RepairWatermarks.fencedMs`,
 * are rejected.
 */
export class Replica {
  /** Whether this node's disk may still turn out to be an old copy. */
  isCheckingDisk = (_now: Now): boolean => false
  readonly #deps: MultiMasterDeps
  readonly #messenger: Messenger
  readonly #hints: HintStore

  constructor(deps: MultiMasterDeps, messenger: Messenger, hints: HintStore) {
    this.#deps = deps
    this.#messenger = messenger
    this.#hints = hints
  }

  onGet(from: MemberNumber, message: KeyMessage, isHeadOnly = false): void {
    const { local, routes, peers } = this.#deps
    if (peers.of(from)?.longReplies.has(message)) return
    const status = this.read(message)
    if (status === undefined) this.#postpone(from, message, undefined, isHeadOnly)
    else if (status !== replyStatus.ok && status !== replyStatus.absent) this.#messenger.reply(from, message, status)
    else {
      const bucket = routes.bucketByNumber(bucketOfKey(message.key))!
      const repairedMs = local.watermarks.repairedMsFor(message.partition, bucket)
      const isRead = message.requester === requesterKind.reads
      const record = isHeadOnly ? local.record && withShortValues(local.record) : local.record
      this.#messenger.replyWhenDurable(from, message, this.#statusOf(message, isRead), record, repairedMs)
    }
  }

  /** Reads a record into `LocalReplica.record`. Returns `undefined` if the caller must wait with `RecordLoads.postpone`. */
  read(message: KeyMessage): ReplyStatus | undefined {
    const { local, loads } = this.#deps
    const { partition, key } = message
    const status = checkTopology(this.#deps, message, true)
    if (status !== replyStatus.ok) return status
    return loads.mustWait(partition, key) ? undefined : local.read(partition, key)
  }

  onReplicate(from: MemberNumber, message: KeyMessage, replicated: ReplicatedRecord, now: Now): void {
    const status = this.write(message, replicated, now)
    if (status === undefined)
      this.#postpone(from, message, { ...replicated, record: new Uint8Array(replicated.record) })
    else if (status === replyStatus.condition)
      this.#messenger.replyWhenDurable(from, message, status, this.#deps.local.record)
    else if (status !== replyStatus.ok) this.#messenger.reply(from, message, status)
    else if (replicated.hintFor !== 0) this.#messenger.ackHintWhenDurable(from, message)
    else {
      // The acknowledgement of a write with `replacesAll` also says which siblings exist.
      const okStatus = this.#statusOf(message, replicated.replacesAll === true)
      this.#messenger.replyWhenDurable(from, message, okStatus, this.competingRecord(message, replicated))
    }
  }

  /** Whether this node may have forgotten an acknowledged write to the bucket's keys in the partition. */
  isUnverified(partition: number, bucket: number): boolean {
    return this.#deps.unverified.size > 0 && isUnverified(this.#deps, partition, { number: bucket })
  }

  #statusOf({ partition, key }: KeyMessage, isRead: boolean): ReplyStatus {
    return isRead && this.isUnverified(partition, bucketOfKey(key)) ? replyStatus.unverified : replyStatus.ok
  }

  /**
   * Stores a record or hint. Returns `undefined` if the caller must wait with `RecordLoads.postpone`. After `condition`,
   * `LocalReplica.record` is the record that makes this replica refuse a rewrite.
   */
  write(message: KeyMessage, replicated: ReplicatedRecord, now: Now): ReplyStatus | undefined {
    const { loads } = this.#deps
    const status = checkTopology(this.#deps, message, replicated.hintFor === 0)
    if (status !== replyStatus.ok) return status
    // A quorum does not wait for its slowest replica. If that one cannot keep up, it gets the write later as a hint.
    if (message.requester === requesterKind.minter && loads.isOverloaded) return replyStatus.overloaded
    // The acknowledgement would also say that no other sibling exists, which an old copy cannot know.
    if (replicated.replacesAll && this.isCheckingDisk(now)) return replyStatus.overloaded
    if (replicated.hintFor === 0 && loads.mustWaitToWrite(message.partition, message.key)) return undefined
    if (replicated.isRewrite && this.#refusesRewrite(message, replicated)) return replyStatus.condition
    return this.#store(message, replicated, now)
  }

  #refusesRewrite({ partition, key }: KeyMessage, { record }: ReplicatedRecord): boolean {
    const { local } = this.#deps
    return local.read(partition, key) === replyStatus.ok && refusesRewrite(local.record!, record)
  }

  /**
   * After a successful `write`: returns the local record if it keeps a value that the new write should have replaced, so
   * that `Minter` can mint again. That is the winner under `lww`, and any other sibling after a write with `replacesAll`.
   */
  competingRecord({ requester, key }: KeyMessage, { record, replacesAll }: ReplicatedRecord): Uint8Array | undefined {
    const stored = this.#deps.local.record
    if (requester !== requesterKind.minter || stored === undefined) return undefined
    if (replacesAll) return siblingCountOf(stored) > 1 || !hasSameWinner(stored, record) ? stored : undefined
    if (hasSameWinner(stored, record)) return undefined
    return this.#deps.routes.bucketByNumber(bucketOfKey(key))!.resolution.rule === 'lww' ? stored : undefined
  }

  /**
   * Defers the message until its record has been loaded from disk, or the store's pause has ended. The key is copied,
   * because it points into the network receive buffer.
   */
  #postpone(from: MemberNumber, received: KeyMessage, replicated?: ReplicatedRecord, isHeadOnly = false): void {
    const message = { ...received, key: new Uint8Array(received.key) }
    this.#deps.loads.postpone(message.key, replicated?.record.length ?? 0, Number.POSITIVE_INFINITY, (now) => {
      if (replicated === undefined) this.onGet(from, message, isHeadOnly)
      else this.onReplicate(from, message, replicated, now)
    })
  }

  #store(message: KeyMessage, { record, hintFor }: ReplicatedRecord, now: Now): ReplyStatus {
    const { local, clock, handshake, routes } = this.#deps
    const { partition, key } = message
    const bucket = routes.bucketByNumber(bucketOfKey(key))!
    const latest = latestSiblingAt(record)
    const stampMs = readStampMs(record, latest)
    clock.observe(stampMs, readStampLogical(record, latest), now.wallMs)
    if (message.requester !== requesterKind.minter) return local.applyRepair(partition, key, record, bucket)
    local.onMintedElsewhere(partition, record, latest, now.monotonicMs)
    // Reject a new write whose timestamp is at most `fencedMs`. Anti-entropy assumes that no more writes this old will
    // appear when it decides which tombstones can be purged (docs/internals/cluster/repair.md).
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
export function checkTopology(deps: MultiMasterDeps, message: KeyMessage, asReplica: boolean): ReplyStatus {
  const bucket = deps.routes.bucketByNumber(bucketOfKey(message.key))
  return checkReplicaSet(deps, bucket, message.partition, message.replicaEpoch, asReplica)
}

/** Like `checkTopology`, for a message that is not decoded. */
export function checkReplicaSet(
  { routes, self }: MultiMasterDeps,
  bucket: Bucket | undefined,
  partition: number,
  replicaEpoch: number,
  asReplica: boolean,
): ReplyStatus {
  if (bucket === undefined || partition >= routes.topology.partitions) return replyStatus.behind
  const ownEpoch = routes.replicaEpochOf(partition)
  if (replicaEpoch > ownEpoch) return replyStatus.behind
  return replicaEpoch < ownEpoch || (asReplica && !routes.isReplica(self, partition, bucket.n))
    ? replyStatus.stale
    : replyStatus.ok
}
