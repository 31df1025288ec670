import { ownedCopy } from '@caskade/engine'
import type { NodeSink } from '../../port/node-sink.js'
import { lww, type ResolutionCounters } from '../../port/resolution.js'
import type { Bucket } from '../../port/topology.js'
import type { ReplicaStore } from '../../store/replica-store.js'
import { recordBytesMax } from '../../wire/frame-format.js'
import type { ClientWrite } from '../../wire/replication-messages.js'
import type { HybridClock } from '../causality/hybrid-clock.js'
import { hasUnseenValueUpTo, isCollectable, isDeletion, isStampedUpTo } from '../record/collectable.js'
import { foldEpochs } from '../record/fold-epochs.js'
import { mergeRecords } from '../record/merge-records.js'
import { type MintParams, mintRecord } from '../record/mint-record.js'
import { mintRestored, restoredBytesMax } from '../record/mint-restored.js'
import { recordVersion } from '../record/read-record.js'
import { RecordError } from '../record/record-error.js'
import { siblingCountOf } from '../record/record-format.js'
import type { MintingEpoch } from './minting-epoch.js'
import type { RepairWatermarks } from './repair-watermarks.js'
import { type ReplyStatus, replyStatus, statusOf } from './reply-status.js'
import { leafOfKey } from './stored-key.js'

/** Is notified of every change in the store. Keeps hash trees up to date. */
export interface RecordObserver {
  changed(partition: number, key: Uint8Array, before: Uint8Array | undefined, after: Uint8Array | undefined): void
  /** A record of the partition could not be read. */
  damaged(partition: number): void
}

/** Reads, merges and mints the records of this node, and turns the store's errors into statuses. */
export class LocalReplica {
  /** What the last call has found or stored. It is borrowed from the store, except after `readOwned` and `mint`. */
  record: Uint8Array | undefined
  observer: RecordObserver | undefined
  readonly watermarks: RepairWatermarks
  readonly counters: ResolutionCounters = { lwwLosses: 0, reusedDots: 0 }
  readonly #store: ReplicaStore
  readonly #epoch: MintingEpoch
  readonly #unsynced = new UnsyncedKeys()
  readonly #mintParams: MintParams
  readonly #sink: NodeSink

  constructor(
    store: ReplicaStore,
    epoch: MintingEpoch,
    clock: HybridClock,
    watermarks: RepairWatermarks,
    sink: NodeSink,
  ) {
    this.watermarks = watermarks
    this.#sink = sink
    this.#store = store
    this.#epoch = epoch
    this.#mintParams = { actor: epoch.actor, counterFloor: 0, clock, resolution: lww }
  }

  /** Reads a record into `record`. Returns `ok`, `absent`, or `damaged`: also for all keys of a partition during its refetch. */
  read(partition: number, key: Uint8Array): ReplyStatus {
    return this.watermarks.incomplete.has(partition) ? replyStatus.damaged : this.#read(partition, key)
  }

  /** As `read`, for a caller that keeps the record. */
  readOwned(partition: number, key: Uint8Array): ReplyStatus {
    const status = this.read(partition, key)
    if (status === replyStatus.ok) this.record = ownedCopy(this.record!, 0, this.record!.length)
    return status
  }

  #read(partition: number, key: Uint8Array): ReplyStatus {
    this.record = undefined
    try {
      this.record = this.#store.borrow(partition, key)
    } catch (error) {
      this.observer?.damaged(partition)
      return statusOf(error)
    }
    return this.record === undefined ? replyStatus.absent : replyStatus.ok
  }

  /** The ticket that must be durable before anybody may learn the result of `read`. */
  lsnOf(partition: number, key: Uint8Array): number {
    return this.#unsynced.lsnOf(partition, key)
  }

  /**
   * Merges a received record into the own one. The record must have passed `checkRecord`.
   *
   * If the own record is damaged, the result is `damaged` and the store stays unchanged.
   * If the record contains only a deletion that was collected here, the result is `ok` and nothing is stored.
   * If one of its siblings was deleted and collected here, it is refused. Repair brings the others from their minters.
   */
  applyWrite(partition: number, key: Uint8Array, record: Uint8Array, bucket: Bucket): ReplyStatus {
    if (this.watermarks.incomplete.has(partition)) return replyStatus.damaged
    const hasDeletedSibling =
      siblingCountOf(record) > 1 &&
      this.#read(partition, key) !== replyStatus.damaged &&
      hasUnseenValueUpTo(record, this.record, this.watermarks.repairedMsFor(partition, bucket))
    return hasDeletedSibling ? replyStatus.overloaded : this.mergeAndStore(partition, key, record, bucket)
  }

  /** As `applyWrite`, also during a refetch. */
  mergeAndStore(partition: number, key: Uint8Array, record: Uint8Array, bucket: Bucket): ReplyStatus {
    const status = this.#read(partition, key)
    const before = this.record
    if (status === replyStatus.absent && isCollectable(record, this.watermarks.repairedMs[partition]!))
      return replyStatus.ok
    if (status === replyStatus.absent) return this.put(partition, key, before, record)
    if (status !== replyStatus.ok) return status
    const merged = this.merge(before!, record, bucket)
    return merged === before ? replyStatus.ok : this.put(partition, key, before, merged)
  }

  /**
   * As `applyWrite`, for a record that was in an owner's store before, and may have been delayed for any time. If every owner
   * has had it and this one does not know it now, it was deleted and collected. Storing the copy would bring it back, also
   * beside a value that was written since.
   */
  applyRepair(partition: number, key: Uint8Array, record: Uint8Array, bucket: Bucket): ReplyStatus {
    const isObsolete =
      this.isRepaired(partition, record, bucket) &&
      this.read(partition, key) !== replyStatus.damaged &&
      (this.record === undefined || hasUnseenValueUpTo(record, this.record, this.watermarks.repairedMs[partition]!))
    return isObsolete ? replyStatus.ok : this.applyWrite(partition, key, record, bucket)
  }

  /** Whether a repair round has shown that every owner has had all writes of the record. */
  isRepaired(partition: number, record: Uint8Array, bucket: Bucket): boolean {
    return isStampedUpTo(record, this.watermarks.repairedMsFor(partition, bucket))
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
    write: ClientWrite,
    bucket: Bucket,
    wallMs: number,
    other?: Uint8Array,
  ): ReplyStatus {
    const { restoredRecord } = write
    const dots = restoredRecord?.values.length ?? 1
    try {
      this.#epoch.reserve(dots)
    } catch (error) {
      return statusOf(error)
    }
    if (this.read(partition, key) === replyStatus.damaged) return replyStatus.damaged
    const before = this.record
    const base = before && other ? this.merge(before, other, bucket) : (before ?? other)
    let record: Uint8Array
    try {
      this.#mintParams.actor = this.#epoch.actor
      this.#mintParams.counterFloor = this.#epoch.counterFloor + 1 - dots
      this.#mintParams.resolution = bucket.resolution
      record =
        restoredRecord === undefined
          ? mintRecord(base, write.context, write, this.#mintParams, wallMs)
          : mintRestored(base, write.context, restoredRecord, this.#mintParams, wallMs)
    } catch (error) {
      if (!(error instanceof RecordError)) throw error
      return error.code === 'CASKADE_TOO_MANY_SIBLINGS' ? replyStatus.tooManySiblings : replyStatus.badContext
    }
    // A retry of a write that is in the record. Its condition held when it was minted.
    if (record === before) return this.readOwned(partition, key)
    if (write.ifVersion >= 0 && write.ifVersion !== (base ? recordVersion(base, wallMs) : 0))
      return replyStatus.condition
    if (this.#epoch.mayFold(this.watermarks.repairedMsFor(partition, bucket), this.#mintParams.clock.ms))
      record = foldEpochs(record, this.#epoch.actor)
    return record.length > (restoredRecord === undefined ? recordBytesMax : restoredBytesMax)
      ? replyStatus.tooLarge
      : this.put(partition, key, before, record)
  }

  /** Stores a record in place of `before`, which the caller has read in the same turn. */
  put(partition: number, key: Uint8Array, before: Uint8Array | undefined, record: Uint8Array): ReplyStatus {
    // The observer comes first, because `before` is borrowed. If the write fails, it is told the way back.
    this.observer?.changed(partition, key, before, record)
    try {
      this.#write(partition, key, record)
    } catch (error) {
      if (this.#read(partition, key) !== replyStatus.damaged)
        this.observer?.changed(partition, key, record, this.record)
      return statusOf(error)
    }
    this.record = record
    this.#unsynced.record(partition, key, this.#store.ticket)
    return replyStatus.ok
  }

  /** On a full disk, a deletion uses the reserved space. */
  #write(partition: number, key: Uint8Array, record: Uint8Array): void {
    try {
      this.#store.put(partition, key, record)
    } catch (error) {
      if (statusOf(error) !== replyStatus.diskFull || !isDeletion(record, this.#store.borrow(partition, key)))
        throw error
      this.#store.putReserved(partition, key, record)
    }
  }

  /**
   * Removes a record without a trace. The caller has read it in the same turn.
   *
   * @throws the store's errors
   */
  purge(partition: number, key: Uint8Array, record: Uint8Array): void {
    this.#store.remove(partition, key)
    this.#unsynced.record(partition, key, this.#store.ticket)
    this.observer?.changed(partition, key, record, undefined)
  }
}

const unsyncedCells = 4096

/**
 * Tells which keys have writes that are not durable yet, so that only answers about these keys must wait. It is a small
 * hash table without keys. Two keys in the same cell wait for each other's writes, which is safe.
 */
class UnsyncedKeys {
  readonly #lsns = new Float64Array(unsyncedCells)

  record(partition: number, key: Uint8Array, lsn: number): void {
    this.#lsns[cellOf(partition, key)] = lsn
  }

  /** The ticket that must be durable before anybody may learn the key's record. */
  lsnOf(partition: number, key: Uint8Array): number {
    return this.#lsns[cellOf(partition, key)]!
  }
}

const cellOf = (partition: number, key: Uint8Array) => (leafOfKey(key) ^ partition) & (unsyncedCells - 1)
