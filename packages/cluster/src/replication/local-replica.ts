import type { HybridClock } from '../causality/hybrid-clock.js'
import { isCollectable, isStampedBy } from '../convergence/collectable.js'
import type { RepairStamps } from '../convergence/repair-stamps.js'
import type { Bucket } from '../port/topology.js'
import { type Mint, mintRecord, type NewWrite } from '../record/mint-record.js'
import { lww, type ResolutionCounters } from '../record/resolution.js'
import type { KeyedRecord, KeyStretch, ReplicaStore } from '../store/replica-store.js'
import { storeErrorCode } from '../store/store-error.js'
import { mergeWithoutDuplicates, rememberRequests } from './duplicate-writes.js'
import type { MintingEpoch } from './minting-epoch.js'
import { RecentRequests } from './recent-requests.js'
import { type ReplyStatus, replyStatus } from './reply-status.js'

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
  readonly counters: ResolutionCounters = { lwwLosses: 0, siblingOverflows: 0 }
  /** The latest writes that this node has minted or received. */
  readonly requests = new RecentRequests()
  readonly #store: ReplicaStore
  readonly #epoch: MintingEpoch
  readonly #undurable = new UndurableKeys()
  readonly #mint: Mint

  constructor(store: ReplicaStore, epoch: MintingEpoch, clock: HybridClock) {
    this.#store = store
    this.#epoch = epoch
    this.#mint = { actor: epoch.actor, clock, resolution: lww, counters: this.counters }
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
    rememberRequests(record, this.requests)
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
    if (this.stamps === undefined || !isStampedBy(record, this.stamps.repairedMsFor(partition, bucket))) return false
    return this.read(partition, key) === replyStatus.absent
  }

  /** Merges two records without storing the result. */
  merge(a: Uint8Array, b: Uint8Array, bucket: Bucket): Uint8Array {
    return mergeWithoutDuplicates(a, b, bucket.resolution, this.counters, this.requests)
  }

  /** Prepares minting. Returns `ok`, or the reason why the store prevents it. */
  mayMint(): ReplyStatus {
    try {
      this.#epoch.ensure()
    } catch (error) {
      return statusOf(error)
    }
    return replyStatus.ok
  }

  /**
   * Mints a write on top of `before`, which the caller has read, without storing the result. `mayMint` must have
   * returned `ok`.
   *
   * @throws RecordError for an invalid context
   */
  minted(
    before: Uint8Array | undefined,
    context: Uint8Array | undefined,
    write: NewWrite,
    bucket: Bucket,
    wallMs: number,
  ): Uint8Array {
    this.#mint.actor = this.#epoch.actor
    this.#mint.resolution = bucket.resolution
    return mintRecord(before, context, write, this.#mint, wallMs)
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

  /** The same as `ticketOf` for the key of the last `put`. */
  get lastTicket(): number {
    return this.#store.ticket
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
    for (const { key, record } of records) {
      rememberRequests(record, this.requests)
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

/** The status for a store's error. Other errors are thrown on. */
function statusOf(error: unknown): ReplyStatus {
  switch (storeErrorCode(error)) {
    case 'CASKADE_CORRUPTION':
    case 'CASKADE_IO':
      return replyStatus.damaged
    case 'CASKADE_DISK_FULL':
      return replyStatus.diskFull
    case 'CASKADE_READ_ONLY':
      return replyStatus.readOnly
    default:
      throw error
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
