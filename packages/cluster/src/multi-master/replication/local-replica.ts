import { ownedCopy } from '@caskade/engine'
import { invariant } from '@caskade/engine/internal'
import type { NodeSink } from '../../port/node-sink.js'
import { lww, type ResolutionCounters } from '../../port/resolution.js'
import type { Bucket } from '../../port/topology.js'
import type { RecordBatch, ReplicaStore } from '../../store/replica-store.js'
import { treatmentOf } from '../../store/store-error-policy.js'
import { recordBytesMax } from '../../wire/frame-format.js'
import type { ClientWrite } from '../../wire/replication-messages.js'
import type { HybridClock } from '../causality/hybrid-clock.js'
import { isDeletion, isStampedUpTo } from '../record/collectable.js'
import { conditionalStamp, fixedStamp, hasChosenRank, isOutdated, overtakes } from '../record/conditional-mint.js'
import { foldEpochs } from '../record/fold-epochs.js'
import { mergeRecords } from '../record/merge-records.js'
import { type MintParams, mintRecord, type StampSource } from '../record/mint-record.js'
import { mintRestored } from '../record/mint-restored.js'
import { purgedValues, unseenSiblings } from '../record/purged-values.js'
import { recordVersion, withShortValues } from '../record/read-record.js'
import { RecordError } from '../record/record-error.js'
import { eventualFlag, flagsAt, siblingCountOf } from '../record/record-format.js'
import { checkMinted } from '../record/record-invariants.js'
import { keyEntryExpiry } from './key-index-format.js'
import type { MintingEpoch } from './minting-epoch.js'
import type { RepairWatermarks } from './repair-watermarks.js'
import type { EntryChange, ReplicaIndexes } from './replica-indexes.js'
import { type ReplyStatus, replyStatus, statusOf } from './reply-status.js'
import { leafOfKey, leafOfKeyAt } from './stored-key.js'

/** Receives every change to the local records. `PartitionTrees` implements it to keep the hash trees up to date. */
export interface RecordObserver {
  changed(partition: number, key: Uint8Array, before: Uint8Array | undefined, after: Uint8Array | undefined): void
  /** Called when a record of the partition could not be read. */
  damaged(partition: number): void
}

/** See `LeafTable`. */
export interface Leaves {
  readonly hashes: Int32Array
  xor(partition: number, leaf: number, high: number, low: number): void
}

/**
 * The hash trees, as far as they can stand in for a lookup (docs/internals/cluster/multi-master.md#the-packed-path).
 */
export interface LeafSource {
  leavesOf(partition: number, n: number): Leaves | undefined
  /** Called for a record whose leaf the caller has changed itself, so that the record is purged in time. */
  added(partition: number, leaf: number, record: Uint8Array): void
}

/** The marks of changes that the history lacks (docs/internals/cluster/publication.md). */
export interface ChangeMarks {
  /** Set while a record is copied to a replica that may lack old records, with what its source knows about it. */
  copied: { readonly record: Uint8Array; readonly isPublished: boolean } | undefined
  /** @throws the store's errors, in which case the record must not be stored */
  beforeWrite(partition: number, key: Uint8Array, record: Uint8Array | undefined, mayUseReserve: boolean): void
  /** Whether the history may lack this local record. It may read the store. */
  isUnpublished(partition: number, key: Uint8Array, record: Uint8Array): boolean
  /** Makes the readers of these buckets, or of all, start again, because changes may be lost. */
  reset(buckets?: readonly number[]): void
  /** Called when the store has found a corrupt block, or has lost writes. */
  onDamage(hasLostWrites: boolean): void
}

/**
 * This node's access to its own multi-master records. It reads and merges them and applies client writes, on behalf of
 * the coordinators, `Replica` and repair. It converts most store errors into reply statuses.
 *
 * It reports every change to `observer`, and tracks which keys have writes that are not durable yet. It checks incoming
 * records against `RepairWatermarks`, so that a late message cannot resurrect a value whose tombstone was purged.
 */
export class LocalReplica {
  /**
   * The record that the last call read or stored. It may point into the store's buffers and must not be kept, except
   * after `readOwned` and `mint`.
   */
  record: Uint8Array | undefined
  /** After `mint`: the record with the new write. It differs from `record` if a later write has overtaken it. */
  minted: Uint8Array | undefined
  /** After `mint`: whether the write is known to have left the record's key entry as it was. */
  keptKeyEntry = false
  /** How far the timestamp of a revision may lie before its time. */
  revisionLagMs = 0
  /** By partition, the monotonic time at which a write of another minter has last arrived, except eventual ones. */
  readonly otherMinterAtMs: Float64Array
  observer: RecordObserver | undefined
  leaves: LeafSource | undefined
  /** Set while the history is on. */
  marks: ChangeMarks | undefined
  /**
   * Called with a lower bound of the timestamps of this process before its first write is stored, and again before a
   * write below that bound. If it throws a store error, the write fails.
   */
  beforeFirstWrite: ((stampMs: number) => void) | undefined
  readonly watermarks: RepairWatermarks
  readonly indexes: ReplicaIndexes
  readonly counters: ResolutionCounters = { lwwLosses: 0, reusedDots: 0 }
  readonly #store: ReplicaStore
  readonly #epoch: MintingEpoch
  readonly #unsynced = new UnsyncedKeys()
  readonly #clock: HybridClock
  readonly #mintParams: MintParams
  readonly #sink: NodeSink
  /** The lowest bound that `beforeFirstWrite` has been given. */
  #reportedMs = Number.POSITIVE_INFINITY

  constructor(
    store: ReplicaStore,
    epoch: MintingEpoch,
    clock: HybridClock,
    watermarks: RepairWatermarks,
    indexes: ReplicaIndexes,
    sink: NodeSink,
  ) {
    this.indexes = indexes
    this.watermarks = watermarks
    this.otherMinterAtMs = new Float64Array(watermarks.repairedMs.length).fill(Number.NEGATIVE_INFINITY)
    this.#sink = sink
    this.#store = store
    this.#epoch = epoch
    this.#clock = clock
    this.#mintParams = { actor: epoch.actor, counterFloor: 0, clock, resolution: lww }
  }

  /**
   * Reads a record into `record`, and returns `ok`, `absent` or `damaged`. All keys of a partition count as `damaged`
   * while it is being refetched after corruption.
   */
  read(partition: number, key: Uint8Array): ReplyStatus {
    return this.watermarks.incomplete.has(partition) ? replyStatus.damaged : this.#read(partition, key)
  }

  /** Reads a record like `read`, but copies it so that the caller may keep it. */
  readOwned(partition: number, key: Uint8Array, isHeadOnly = false): ReplyStatus {
    const status = this.read(partition, key)
    if (status !== replyStatus.ok) return status
    const record = isHeadOnly ? withShortValues(this.record!) : this.record!
    this.record = ownedCopy(record, 0, record.length)
    return status
  }

  #read(partition: number, key: Uint8Array): ReplyStatus {
    this.record = undefined
    try {
      this.record = this.#store.borrow(partition, key)
    } catch (error) {
      if (treatmentOf(error) === 'stop') throw error
      // Whatever kept the record from being read, callers must not take it for absent.
      this.observer?.damaged(partition)
      return replyStatus.damaged
    }
    return this.record === undefined ? replyStatus.absent : replyStatus.ok
  }

  /** Returns the LSN that must be durable before the key's record may be revealed or acknowledged. */
  lsnOf(partition: number, key: Uint8Array): number {
    return this.lsnOfLeaf(partition, leafOfKey(key))
  }

  /** Like `lsnOf`, for all keys of a hash tree leaf. */
  lsnOfLeaf(partition: number, leaf: number): number {
    return this.#unsynced.lsnOf(partition, leaf)
  }

  /** Returns the hash tree leaves for buckets with `n` replicas, if those of the partition are known. */
  leavesOf(partition: number, n: number): Leaves | undefined {
    const { incomplete } = this.watermarks
    return incomplete.size > 0 && incomplete.has(partition) ? undefined : this.leaves?.leavesOf(partition, n)
  }

  /**
   * Stores records in one batch without reading the old ones. The caller has changed their leaves, and reverts that
   * unless the result is `ok`. No index may concern their keys. See `ReplicaIndexes.writeBlindly`.
   */
  putBlindly(batch: RecordBatch, keepsKeyEntry: Uint8Array): ReplyStatus {
    const { source, count, partitions, keyStarts, keyEnds, records } = batch
    try {
      for (let i = 0; this.marks !== undefined && i < count; i++)
        this.marks.beforeWrite(partitions[i]!, source.subarray(keyStarts[i], keyEnds[i]), records[i]!, false)
      this.indexes.writeBlindly(batch, keepsKeyEntry)
    } catch (error) {
      return statusOf(error)
    }
    for (let i = 0; i < count; i++) {
      const leaf = leafOfKeyAt(source, keyStarts[i]!)
      this.leaves!.added(partitions[i]!, leaf, records[i]!)
      this.#unsynced.record(partitions[i]!, leaf, this.#store.ticket)
    }
    return replyStatus.ok
  }

  /**
   * Merges a received record into the local one. The record must have passed `checkRecord`.
   *
   * - If the local record is corrupt, the result is `damaged` and the store stays unchanged.
   * - If the record contains only a deletion that this node has already purged, the result is `ok` and nothing is
   *   stored.
   * - If one of its siblings was deleted and purged here, the result is `overloaded` and nothing is stored.
   *   Anti-entropy fetches the other siblings from the replicas that created them.
   */
  applyWrite(partition: number, key: Uint8Array, record: Uint8Array, bucket: Bucket): ReplyStatus {
    if (this.watermarks.incomplete.has(partition)) return replyStatus.damaged
    const hasDeletedSibling =
      siblingCountOf(record) > 1 &&
      this.#read(partition, key) !== replyStatus.damaged &&
      this.#purgedCount(partition, record, bucket) > 0
    return hasDeletedSibling ? replyStatus.overloaded : this.mergeAndStore(partition, key, record, bucket)
  }

  /**
   * Merges a received record into the local one. Unlike `applyWrite`, it also works while the partition is being
   * recovered from corruption, and does not check for resurrected siblings.
   */
  mergeAndStore(partition: number, key: Uint8Array, record: Uint8Array, bucket: Bucket): ReplyStatus {
    const status = this.#read(partition, key)
    const before = this.record
    if (status === replyStatus.absent && this.watermarks.isCollectable(partition, record)) return replyStatus.ok
    if (status === replyStatus.absent) return this.put(partition, key, before, record)
    if (status !== replyStatus.ok) return status
    const merged = this.merge(before!, record, bucket)
    return merged === before ? replyStatus.ok : this.put(partition, key, before, merged)
  }

  /** Like `mergeAndStore`, for a replica that is being filled. It marks the record only if its source has a mark. */
  copy(partition: number, key: Uint8Array, record: Uint8Array, bucket: Bucket, isPublished?: boolean): ReplyStatus {
    const { marks } = this
    if (marks !== undefined && isPublished !== undefined) marks.copied = { record, isPublished }
    const status = this.mergeAndStore(partition, key, record, bucket)
    if (marks !== undefined) marks.copied = undefined
    return status
  }

  /**
   * Merges a record from read repair, a hint or anti-entropy, which may have been delayed indefinitely.
   *
   * The record is ignored if anti-entropy has proved that every replica once received it, but this replica has no trace
   * of it. It was then deleted and purged, and storing it would resurrect the value, possibly as a sibling of a newer
   * one.
   */
  applyRepair(partition: number, key: Uint8Array, record: Uint8Array, bucket: Bucket): ReplyStatus {
    const isRepaired = this.isRepaired(partition, record, bucket)
    const mayBeObsolete = isRepaired || siblingCountOf(record) > 1
    const isObsolete =
      mayBeObsolete &&
      this.read(partition, key) !== replyStatus.damaged &&
      (this.record === undefined ? isRepaired : this.#addsOnlyPurgedValues(partition, record, bucket, isRepaired))
    return isObsolete ? replyStatus.ok : this.applyWrite(partition, key, record, bucket)
  }

  /** Whether a received record has purged values, and is old or has nothing else that the local `record` has not seen. */
  #addsOnlyPurgedValues(partition: number, received: Uint8Array, bucket: Bucket, isRepaired: boolean): boolean {
    const purged = this.#purgedCount(partition, received, bucket)
    return purged > 0 && (isRepaired || purged === unseenSiblings(received, this.record).length)
  }

  /** Counts the values of a received record that were deleted and purged here. The local record must be in `record`. */
  #purgedCount(partition: number, received: Uint8Array, bucket: Bucket): number {
    const { watermarks } = this
    return purgedValues(received, this.record, watermarks.repairedMsFor(partition, bucket), watermarks.wallMs).length
  }

  /** Whether periodic anti-entropy has proved that every replica received all writes in the record. */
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
   * Applies a client's write to the local record, merged with `other` if given, and assigns its dot and timestamp. The
   * result is stored and left in `record`. The stored record is unchanged unless the status is `ok`. For `guessMs`, see `Now`.
   */
  mint(
    partition: number,
    key: Uint8Array,
    write: ClientWrite,
    bucket: Bucket,
    wallMs: number,
    guessMs?: number,
    other?: Uint8Array,
  ): ReplyStatus {
    const { restoredRecord, conditional } = write
    this.keptKeyEntry = false
    const chosen = this.chosenStampOf(write)
    // A guess gives the write its timestamp, but neither advances the node's clock nor drops siblings as expired.
    const clock = guessMs === undefined || chosen !== undefined ? this.#clock : this.#clock.raisedCopy(guessMs)
    const dots = restoredRecord?.values.length ?? 1
    try {
      this.#epoch.reserve(dots, guessMs ?? wallMs)
    } catch (error) {
      return statusOf(error)
    }
    if (this.read(partition, key) === replyStatus.damaged) return replyStatus.damaged
    const before = this.record
    const base = before && other ? this.merge(before, other, bucket) : (before ?? other)
    let record: Uint8Array
    try {
      const isOvertaken = chosen !== undefined && base !== undefined && overtakes(base, chosen, bucket.resolution)
      if (conditional !== undefined && !isOvertaken && isOutdated(conditional, write.context, base))
        return replyStatus.condition
      const context = write.context ?? conditional?.seen
      // A chosen timestamp advances the hybrid clock as any other write would.
      if (chosen !== undefined) clock.tick(wallMs, chosen.stampMs, chosen.stampLogical)
      this.#mintParams.clock = chosen ?? clock
      this.#mintParams.actor = this.#epoch.actor
      this.#mintParams.counterFloor = this.#epoch.counterFloor + 1 - dots
      this.#mintParams.resolution = bucket.resolution
      record =
        restoredRecord === undefined
          ? mintRecord(base, context, write, this.#mintParams, wallMs)
          : mintRestored(base, context, restoredRecord, this.#mintParams, wallMs)
    } catch (error) {
      if (!(error instanceof RecordError)) throw error
      return error.code === 'CASKADE_TOO_MANY_SIBLINGS' ? replyStatus.tooManySiblings : replyStatus.badContext
    }
    // The write is a retry that the record already contains. Its condition was checked the first time.
    if (record === before) {
      const status = this.readOwned(partition, key)
      this.minted = this.record
      return status
    }
    if (write.ifVersion >= 0 && write.ifVersion !== (base ? recordVersion(base, guessMs ?? wallMs) : 0))
      return replyStatus.condition
    const isNewWrite = record !== base
    if (this.#epoch.mayFold(this.watermarks.repairedMsFor(partition, bucket), clock.ms))
      record = foldEpochs(record, this.#epoch.actor)
    if (isNewWrite) this.#checkNewWrite(base, record)
    if (record.length > recordBytesMax) return replyStatus.tooLarge
    this.minted = record
    if (base !== undefined && hasChosenRank(write) && bucket.resolution.rule === 'lww')
      record = this.merge(base, record, bucket)
    if (isNewWrite && clock.ms < this.#reportedMs) return this.#putFirst(partition, key, record, clock.ms)
    return this.put(partition, key, before, record)
  }

  /** Returns the timestamp of the write if another node has chosen it. */
  chosenStampOf({ conditional, stamp }: ClientWrite): StampSource | undefined {
    return conditional === undefined ? stamp && fixedStamp(stamp) : conditionalStamp(conditional, this.revisionLagMs)
  }

  /** Notes the arrival of a record from its minter, whose latest sibling is at `latest`. */
  onMintedElsewhere(partition: number, record: Uint8Array, latest: number, nowMs: number): void {
    if ((record[latest + flagsAt]! & eventualFlag) === 0) this.otherMinterAtMs[partition] = nowMs
  }

  #putFirst(partition: number, key: Uint8Array, record: Uint8Array, stampMs: number): ReplyStatus {
    try {
      this.beforeFirstWrite?.(stampMs)
    } catch (error) {
      return statusOf(error)
    }
    this.#reportedMs = stampMs
    // Read the old record again, because a write to the store invalidates borrowed bytes.
    if (this.#read(partition, key) === replyStatus.damaged) return replyStatus.damaged
    return this.put(partition, key, this.record, record)
  }

  #checkNewWrite(base: Uint8Array | undefined, record: Uint8Array): void {
    const { stampMs } = this.#mintParams.clock
    const { fencedMs } = this.watermarks
    invariant(stampMs > fencedMs, "the stamp %s of a new write must be above this node's fence %s", stampMs, fencedMs)
    checkMinted(base, record, this.#epoch.actor, this.#epoch.counterFloor)
  }

  /** Stores a record in place of `before`, which the caller has read in the same event loop turn. */
  put(partition: number, key: Uint8Array, before: Uint8Array | undefined, record: Uint8Array): ReplyStatus {
    // Notify the observer before writing, because `before` points into a store buffer that the write may overwrite. If
    // the write fails, a second notification reverts the first.
    this.observer?.changed(partition, key, before, record)
    const { indexes } = this
    const changesKeyEntry = indexes.hasKeyIndexes && keyEntryExpiry(before) !== keyEntryExpiry(record)
    this.keptKeyEntry = indexes.hasKeyIndexes && !changesKeyEntry
    const entries = changesKeyEntry || indexes.concerns(key) ? indexes.changesOf(key, before, record) : undefined
    try {
      this.#write(partition, key, record, entries)
    } catch (error) {
      if (this.#read(partition, key) !== replyStatus.damaged)
        this.observer?.changed(partition, key, record, this.record)
      return statusOf(error)
    }
    this.record = record
    this.#unsynced.record(partition, leafOfKey(key), this.#store.ticket)
    return replyStatus.ok
  }

  /** Writes a record to the store, with the changes of its index entries. On a full disk, a deletion uses the reserved space. */
  #write(partition: number, key: Uint8Array, record: Uint8Array, entries: EntryChange[] | undefined): void {
    try {
      this.marks?.beforeWrite(partition, key, record, false)
      if (entries === undefined) this.#store.put(partition, key, record)
      else this.#writeIndexed('put', partition, key, record, entries)
    } catch (error) {
      if (statusOf(error) !== replyStatus.diskFull || !isDeletion(record, this.#store.borrow(partition, key)))
        throw error
      this.marks?.beforeWrite(partition, key, record, true)
      this.#writeIndexed('putReserved', partition, key, record, entries ?? [])
    }
  }

  #writeIndexed(
    method: 'put' | 'putReserved',
    partition: number,
    key: Uint8Array,
    record: Uint8Array,
    entries: EntryChange[],
  ): void {
    this.indexes.write(key, entries, () => this.#store[method](partition, key, record))
  }

  /**
   * Removes a record without leaving a tombstone. The caller must have read it in the same event loop turn.
   *
   * @throws the store's errors
   */
  purge(partition: number, key: Uint8Array, record: Uint8Array): void {
    this.indexes.write(key, this.indexes.changesOf(key, record, undefined), () => this.#store.remove(partition, key))
    this.#unsynced.record(partition, leafOfKey(key), this.#store.ticket)
    this.observer?.changed(partition, key, record, undefined)
  }
}

const unsyncedCells = 4096

/**
 * Tracks the LSN of each key's last write, so that only responses about keys with unsynced writes wait for an fsync. It
 * is a small hash table that stores no keys. Colliding keys wait for each other's writes, which is safe.
 */
class UnsyncedKeys {
  readonly #lsns = new Float64Array(unsyncedCells)

  record(partition: number, leaf: number, lsn: number): void {
    this.#lsns[cellOf(partition, leaf)] = lsn
  }

  /** Returns the LSN that must be durable before a record of this hash tree leaf may be revealed. */
  lsnOf(partition: number, leaf: number): number {
    return this.#lsns[cellOf(partition, leaf)]!
  }
}

const cellOf = (partition: number, leaf: number) => (leaf ^ partition) & (unsyncedCells - 1)
