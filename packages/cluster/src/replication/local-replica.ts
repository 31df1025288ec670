import type { HybridClock } from '../causality/hybrid-clock.js'
import { isCollectable, isStampedBy } from '../convergence/collectable.js'
import type { RepairStamps } from '../convergence/repair-stamps.js'
import type { NodeSink } from '../port/node-sink.js'
import type { Bucket } from '../port/topology.js'
import { mergeRecords } from '../record/merge-records.js'
import { type Mint, mintRecord } from '../record/mint-record.js'
import { recordVersion } from '../record/read-record.js'
import { RecordError } from '../record/record-error.js'
import { lww, type ResolutionCounters } from '../record/resolution.js'
import type { KeyedRecord, KeyStretch, ReplicaStore } from '../store/replica-store.js'
import { recordBytesMax } from '../wire/frame-format.js'
import type { Write } from '../wire/replication-messages.js'
import type { MintingEpoch } from './minting-epoch.js'
import { type ReplyStatus, replyStatus, statusOf } from './reply-status.js'

/** Is notified of every change in the store. Keeps hash trees up to date. */
export interface RecordObserver {
  changed(partition: number, key: Uint8Array, before: Uint8Array | undefined, after: Uint8Array | undefined): void
  /** An unreadable record is replaced. Its old contents are unknown. */
  damaged(partition: number): void
}

/** Reads, merges and mints the records of this node, and turns the store's errors into statuses. */
export class LocalReplica {
  /** The result of the last `read` or `put`: the record that is in the store. */
  record: Uint8Array | undefined
  observer: RecordObserver | undefined
  /** Which deletions have been collected here: see `absorb`. */
  stamps: RepairStamps | undefined
  readonly counters: ResolutionCounters = { lwwLosses: 0, reusedDots: 0 }
  readonly #store: ReplicaStore
  readonly #epoch: MintingEpoch
  readonly #undurable = new UndurableKeys()
  readonly #mint: Mint
  readonly #sink: NodeSink

  constructor(store: ReplicaStore, epoch: MintingEpoch, clock: HybridClock, sink: NodeSink) {
    this.#sink = sink
    this.#store = store
    this.#epoch = epoch
    this.#mint = { actor: epoch.actor, clock, resolution: lww }
  }

  /** Reads a record into `record`. Returns `ok`, `absent` or `damaged`. */
  read(partition: number, key: Uint8Array): ReplyStatus {
    this.record = undefined
    try {
      this.record = this.#store.get(partition, key)
    } catch (error) {
      return statusOf(error)
    }
    return this.record === undefined ? replyStatus.absent : replyStatus.ok
  }

  /** The ticket that must be durable before anybody may learn the result of `read`. */
  ticketOf(partition: number, key: Uint8Array): number {
    return this.#undurable.ticketOf(partition, key)
  }

  /**
   * Merges a received record into the own one. The record must have passed `checkRecord`.
   *
   * If the own record is damaged, the result is `damaged` and the store stays unchanged. Only a `complete` record,
   * which was merged from all other owners, replaces it. Any other could lack writes that only this node had
   * acknowledged.
   *
   * If the record contains only a deletion that was collected here, the result is `ok` and nothing is stored.
   */
  absorb(partition: number, key: Uint8Array, record: Uint8Array, bucket: Bucket, complete: boolean): ReplyStatus {
    let status = this.read(partition, key)
    if (status === replyStatus.damaged && complete) {
      // This node forgets the dots in the damaged record, and must not mint them again.
      status = this.#raiseEpoch()
      if (status !== replyStatus.ok) return status
      status = replyStatus.absent
      this.observer?.damaged(partition)
    }
    const before = this.record
    if (status === replyStatus.absent && this.hasCollected(partition, record)) return replyStatus.ok
    if (status === replyStatus.absent) return this.put(partition, key, before, record)
    if (status !== replyStatus.ok) return status
    const merged = this.merge(before!, record, bucket)
    return merged === before ? replyStatus.ok : this.put(partition, key, before, merged)
  }

  /** As `absorb`, for a record that was in an owner's store before, and may have been delayed for any time. */
  absorbCopy(partition: number, key: Uint8Array, record: Uint8Array, bucket: Bucket, complete = false): ReplyStatus {
    if (this.isObsolete(partition, key, record, bucket)) return replyStatus.ok
    return this.absorb(partition, key, record, bucket, complete)
  }

  /** Whether the record contains only deletions and expired values that this node would have collected. */
  hasCollected(partition: number, record: Uint8Array): boolean {
    return this.stamps !== undefined && isCollectable(record, this.stamps.repairedMs[partition]!)
  }

  /**
   * Whether the record is an outdated copy of a collected key. That is so if every owner has had all of its writes and
   * the key is absent here now: it was deleted, and the deletion was collected. Storing the copy would bring the key
   * back.
   */
  isObsolete(partition: number, key: Uint8Array, record: Uint8Array, bucket: Bucket): boolean {
    return this.isRepaired(partition, record, bucket) && this.read(partition, key) === replyStatus.absent
  }

  /** Whether a repair round has shown that every owner has had all writes of the record. */
  isRepaired(partition: number, record: Uint8Array, bucket: Bucket): boolean {
    return this.stamps !== undefined && isStampedBy(record, this.stamps.repairedMsFor(partition, bucket))
  }

  /** Merges two records without storing the result. */
  merge(a: Uint8Array, b: Uint8Array, bucket: Bucket): Uint8Array {
    const { reusedDots } = this.counters
    const merged = mergeRecords(a, b, bucket.resolution, this.counters)
    if (this.counters.reusedDots > reusedDots)
      this.#sink.event('records-corrupt', { bucket: bucket.name, reason: 'two different writes have the same dot' })
    return merged
  }

  /**
   * Mints a write on top of the own record, and of `other` if there is one, and stores the result, which is then in
   * `record`. Nothing has changed unless it returns `ok`.
   */
  mint(
    partition: number,
    key: Uint8Array,
    write: Write,
    bucket: Bucket,
    wallMs: number,
    other?: Uint8Array,
  ): ReplyStatus {
    if (this.read(partition, key) === replyStatus.damaged) return replyStatus.damaged
    const before = this.record
    const known = before && other ? this.merge(before, other, bucket) : (before ?? other)
    let record: Uint8Array
    try {
      this.#epoch.ensure()
      this.#mint.actor = this.#epoch.actor
      this.#mint.resolution = bucket.resolution
      record = mintRecord(known, write.context, write, this.#mint, wallMs)
    } catch (error) {
      if (!(error instanceof RecordError)) return statusOf(error)
      return error.code === 'CASKADE_TOO_MANY_SIBLINGS' ? replyStatus.tooManySiblings : replyStatus.badContext
    }
    // A retry of a write that is in the record. Its condition held when it was minted.
    if (record === before) return replyStatus.ok
    if (write.ifVersion >= 0 && write.ifVersion !== (known ? recordVersion(known, wallMs) : 0))
      return replyStatus.condition
    return record.length > recordBytesMax ? replyStatus.tooLarge : this.put(partition, key, before, record)
  }

  /** Stores a record in place of `before`, which the caller has read in the same turn. */
  put(partition: number, key: Uint8Array, before: Uint8Array | undefined, record: Uint8Array): ReplyStatus {
    try {
      this.#store.put(partition, key, record)
    } catch (error) {
      return statusOf(error)
    }
    this.record = record
    this.#undurable.note(partition, key, this.#store.ticket)
    this.observer?.changed(partition, key, before, record)
    return replyStatus.ok
  }

  /**
   * Removes a record without a trace. The caller has read it in the same turn.
   *
   * @throws the store's errors
   */
  forget(partition: number, key: Uint8Array, record: Uint8Array): void {
    this.#store.remove(partition, key)
    this.#undurable.note(partition, key, this.#store.ticket)
    this.observer?.changed(partition, key, record, undefined)
  }

  /**
   * Replaces a damaged key range by `records`, which were merged from all other owners and from what is readable here.
   * The minting epoch is raised first, because this node forgets the dots of the unreadable records.
   */
  replaceStretch(partition: number, stretch: KeyStretch, records: readonly KeyedRecord[]): ReplyStatus {
    const raised = this.#raiseEpoch()
    if (raised !== replyStatus.ok) return raised
    try {
      this.#store.replaceStretch(partition, stretch, records)
    } catch (error) {
      return statusOf(error)
    }
    for (const { key } of records) {
      this.#undurable.note(partition, key, this.#store.ticket)
    }
    this.observer?.damaged(partition)
    return replyStatus.ok
  }

  #raiseEpoch(): ReplyStatus {
    try {
      this.#epoch.raise()
    } catch (error) {
      return statusOf(error)
    }
    return replyStatus.ok
  }
}

const undurableCells = 4096

/**
 * Tells which keys have writes that are not durable yet, so that only answers about these keys must wait. It is a small
 * hash table without keys. Two keys in the same cell wait for each other's writes, which is safe.
 */
class UndurableKeys {
  readonly #tickets = new Float64Array(undurableCells)

  note(partition: number, key: Uint8Array, ticket: number): void {
    this.#tickets[cellOf(partition, key)] = ticket
  }

  /** The ticket that must be durable before anybody may learn the key's record. */
  ticketOf(partition: number, key: Uint8Array): number {
    return this.#tickets[cellOf(partition, key)]!
  }
}

/** An FNV-1a hash. */
function cellOf(partition: number, key: Uint8Array): number {
  let hash = 0x811c9dc5 ^ partition
  for (let i = 0; i < key.length; i++) hash = Math.imul(hash ^ key[i]!, 0x01000193)
  return (hash ^ (hash >>> 15)) & (undurableCells - 1)
}
