import {
  asDeletion,
  type BorrowedRecord,
  type Catalog,
  DerivedWrites,
  hybridTimeOf,
  markedHash,
  ownedCopy,
  PutMarks,
  type RecordLoader,
  type Store,
  type Entry as StoredEntry,
  sameSlices,
  slotCount,
  slotMark,
  valueTag,
  versionMin,
  versionOf,
  type WriteOptions,
  wallMsOf,
  writtenAtOf,
} from '@caskade/engine'
import { Batches, kindOf, tagIs } from '@caskade/engine/internal'
import type { HistoryWrite } from '../../port/history-journal.js'
import type { MemberNumber } from '../../port/identity.js'
import type { SealedEntry } from './entry.js'
import type { RecordReader } from './journal-storage.js'
import { hiddenKey, hiddenKind, type Locks, type TransactionRecord } from './locks.js'
import { keyText, type PendingFinder } from './pending-writes.js'
import type { Replica } from './replica.js'
import { type IndexedWrite, WriteIndex } from './write-index.js'
import { noWrites, WriteCursor, WriteListBuilder } from './write-list.js'

/** The store as a command sees it. Its writes return the version that the records will have. */
export type CommandStore = Pick<
  Store,
  'borrow' | 'getEntry' | 'putFrom' | 'putSync' | 'deleteFrom' | 'deleteSync' | 'atomic' | 'loader' | 'batches'
> &
  Partial<Pick<Store, 'prefetch'>>

/**
 * The store as a command sees it in a strong partition, where time never goes backwards. If the command needs a record
 * that `loader` must first read from disk, the command has no effect and runs again later.
 */
export interface PartitionStore extends CommandStore {
  /**
   * The time against which records expire. Commands must use it instead of the system clock, which may be behind the
   * previous leader's clock.
   */
  readonly nowMs: number
  /**
   * Discards the command's effects and reruns it in a later event loop turn. Later commands of the same client wait for
   * it.
   */
  postpone(): void
  /**
   * Registers a side effect that the leader runs once this execution's writes are committed, just before it replies.
   * The effect does not run if the outcome is uncertain. A command has at most one effect, which must not submit
   * commands.
   */
  afterCommit(effect: () => void): void
  /** Whether the store belongs to a cross-partition transaction, so that a command may use keys of any partition. */
  readonly isSpanning?: boolean
}

/**
 * Thrown by a transaction's store for a record that has not been fetched from its partition yet. The command then has
 * no effect, even if it catches this value, and is run again.
 */
export const notLent = Symbol('the record is in another partition')

/**
 * Maximum size of a command's writes, including index entries but not the history record. A command that writes more is
 * rejected.
 */
const writtenBytesMax = 12 << 20

/** Dummy lock on which a postponed command waits. No transaction ever holds it, so the command is simply retried. */
const postponeLock: TransactionRecord = { name: '', kind: 0, sinceMs: 0, wasLoaded: false, keys: [], isEarly: false }

/**
 * Dummy lock that blocks a command while it waits for a disk read. Such a command is retried more often than one that
 * has called `postpone`.
 */
export const diskLock: TransactionRecord = { ...postponeLock }

/**
 * Returns a record's version in a form that is equal on all replicas. Records that predate the cluster have a different
 * sequence number on each replica, so their version is derived from the write time.
 */
export const sharedVersionOf = ({ stamp }: Pick<BorrowedRecord, 'stamp'>): number =>
  stamp < versionMin ? Math.max(versionMin, hybridTimeOf(stamp)) : stamp

export function entryOf(key: Uint8Array, record: BorrowedRecord): StoredEntry {
  const { bytes, valueStart, valueEnd, sequence, expiresAt, tag } = record
  const value = ownedCopy(bytes, valueStart, valueEnd)
  const version = versionOf(record)
  return { key: new Uint8Array(key), value, sequence, expiresAt, tag, version, writtenAt: writtenAtOf(record) }
}

/**
 * Forces the running command to create a journal entry without changing any record, by deleting the record of the empty
 * idempotency token, which never exists. The command is then answered only after all earlier entries are committed.
 */
export function writeNothing(store: PartitionStore): void {
  const view = store as CommandView
  view.deleteHidden(hiddenKind.token, new Uint8Array())
}

/** Makes these writes, which change no record, the running command's entry. It does nothing while the history is off. */
export function writeHistory(store: PartitionStore, writes: readonly HistoryWrite[]): void {
  const view = store as CommandView
  if (view.hasHistory) view.writeHistory(writes)
}

/** Leaves the running command's writes so far out of the history. Their index entries stay. */
export function omitFromHistory(store: PartitionStore): void {
  const view = store as CommandView
  view.omitFromHistory()
}

/**
 * Returns the running command to the node that forwarded it. The command has written nothing, and its reply asks that
 * node to run it as a transaction. To preserve pipeline order, the leader also rejects the commands that the node sent
 * after it (see `CommandRouter.holdBack`). Must not be used in transactions.
 */
export function handBack(store: CommandStore): void {
  const view = store as CommandView
  view.isHandedBack = true
}

/**
 * Marks the running command as too expensive to run on the leader. Its writes are discarded, and the node that received
 * it from the client runs it in a worker thread instead.
 */
export function deferAsLarge(store: CommandStore): void {
  const view = store as CommandView
  view.deferAsLarge()
}

/** Whether the running command has written anything or called `afterCommit`. Must not be used in transactions. */
export function hasEffect(store: PartitionStore): boolean {
  const view = store as CommandView
  return view.hasWritten || view.effect !== undefined
}

/** A command that has just run at its leader, and the client that submitted it. */
export interface ExecutedCommand {
  /** The client's node. */
  readonly from: MemberNumber
  /** The client's id at that node. See `Asker.client`. */
  readonly client: number
  /** Returns the key of each write as a latin1 string, once for each time that it is written. */
  writtenKeys(): string[]
}

/** Describes the running command. Returns `undefined` if it has written nothing, or its client is unknown. */
export const executedWrite = (store: CommandStore): ExecutedCommand | undefined =>
  store instanceof CommandView && store.client !== 0 && store.hasWritten ? store : undefined

/**
 * Returns the partition's keys that the running command or uncommitted entries have written, and that are therefore not
 * in the store yet, in sorted order. Blocks the command if a transaction that holds locks here may already have
 * committed, because that transaction's writes would be missing.
 */
export const unappliedKeys = (store: PartitionStore): Uint8Array[] => (store as CommandView).unappliedKeys()

/**
 * Kind byte in the keys of the virtual records with which a transaction watches an absent key (see `markKey`). Like a
 * `hiddenKind`, the byte follows the key prefix of internal records, but no record is ever stored under such a key.
 */
const markKind = 0x77
const markNameBytes = 4

/**
 * Returns the key of the mark of `key`. A mark is a virtual record with an empty value, whose version changes whenever
 * `key` is written or the leader changes. It lets a transaction watch a key that has no record: the transaction also
 * watches the mark, which is locked, fetched and compared like any other key. A leader that does not support marks
 * finds no record under this key.
 */
export function markKey(hiddenPrefix: Uint8Array, key: Uint8Array): Uint8Array {
  const name = Buffer.allocUnsafe(markNameBytes)
  name.writeUInt32LE(markedHash(key, 0, key.length))
  return hiddenKey(hiddenPrefix, markKind, name)
}

interface OwnWrite extends IndexedWrite<OwnWrite> {
  /** The write's offset among those of the command. */
  readonly at: number
}

/** The read-only subset of `CommandStore`. */
export type RecordView = Pick<CommandStore, 'borrow' | 'getEntry' | 'loader' | 'prefetch'>

/**
 * The store that a command runs against in a strong partition. Reads see the command's own writes first, then the
 * partition's uncommitted entries, then the store. Writes are buffered and become one journal entry, so the view never
 * modifies the store.
 *
 * `LeaderRole` reuses one instance for all commands, one at a time, and `begin` resets it. `StrongNode` has a second
 * instance for local reads. A command that runs into a lock sets `blockedBy`, and its writes must then be discarded.
 */
export class CommandView implements PartitionStore {
  readonly partitionOf: (key: Uint8Array, start: number, end: number) => number
  readonly #hiddenPrefix: (partition: number) => Uint8Array
  readonly #records: RecordReader & Partial<Pick<Store, 'clock'>>
  /** Gives each command execution a number, so that a cache can detect that an execution's writes were rolled back. */
  readonly batches: Batches = new Batches()
  readonly #marks = new PutMarks()
  readonly #writes = new WriteListBuilder()
  /**
   * Each key's latest write in `#writes`, up to `#ownEnd`. Later writes are indexed lazily, when the command
   * reads.
   */
  readonly #ownWrites = new WriteIndex<OwnWrite>()
  #ownEnd = 0
  readonly #cursor = new WriteCursor()
  #replica: Replica | undefined
  #pending: PendingFinder | undefined
  nowMs = 0
  /** The version of all records that the command writes, which is the hybrid time of its entry. */
  version = 0
  /** The node and client that submitted the command. `client` is 0 if it is unknown. */
  from: MemberNumber = 0
  client = 0
  /** Index of the newest uncommitted entry that the command has read, or 0. */
  lastReadIndex = 0
  /** The partition's locks, or `undefined` if there is no locked key to check. */
  #locks: Locks | undefined
  /** The lock that has blocked the command. A blocked command must have no effect, and is run again later. */
  blockedBy: TransactionRecord | undefined
  /** Whether the command has written internal (hidden) records, such as transaction locks. */
  wroteHidden = false
  /** Whether the command has put user data, so that a nearly full disk rejects it. */
  addsValues = false
  /**
   * Whether the command has done only part of its work. It runs again once that part is committed, and only its last
   * run is answered.
   */
  isUnfinished = false
  /** Whether the command has called `handBack`. */
  isHandedBack = false
  #isDeferredAsLarge = false
  /** The side effect registered with `afterCommit`. */
  effect: (() => void) | undefined
  /** Checksum of this node's bucket definitions. A transaction's `commit` request must carry the same checksum. */
  bucketsChecksum = 0
  /**
   * Generates the index entries and change history records for the command's writes. Set only if the cluster has a
   * `Catalog`.
   */
  #derived: DerivedWrites | undefined
  #slotsPerPartition = 0

  /** `hiddenPrefix` and `partitionOf` are those of `StrongStore`. Only transactions need them. */
  constructor(
    records: RecordReader,
    hiddenPrefix: (partition: number) => Uint8Array = () => new Uint8Array(),
    partitionOf: CommandView['partitionOf'] = () => this.partition,
  ) {
    this.partitionOf = partitionOf
    this.#records = records
    this.#hiddenPrefix = hiddenPrefix
  }

  /** Sets the catalog, so that later commands also write the index entries and history that it defines. */
  adopt(catalog: Catalog | undefined, partitions: number): void {
    if (catalog === undefined) return
    this.#slotsPerPartition = slotCount / partitions
    const writes = this.#writes
    this.#derived ??= new DerivedWrites({
      borrow: (source, start, end) => this.borrow(source, start, end),
      putFrom: (key, keyStart, keyEnd, value, valueStart, valueEnd, expiresAt, tag) => {
        writes.put(key, keyStart, keyEnd, value, valueStart, valueEnd, expiresAt, tag)
        return 0
      },
      deleteFrom: (source, start, end) => {
        writes.delete(source, start, end)
        return 0
      },
    })
    this.#derived.catalog = catalog
  }

  get hasHistory(): boolean {
    return this.#derived?.catalog?.history !== undefined
  }

  /** Estimates the size of the index entries for `record`, or for the key's current record if `record` is omitted. */
  indexBytes(key: Uint8Array, record?: BorrowedRecord): number {
    const indexes = this.#derived?.indexes
    if (indexes?.covers(key, 0, key.length) !== true) return 0
    return indexes.bytesFor(key, record ?? this.borrow(key, 0, key.length))
  }

  isIndexed(key: Uint8Array): boolean {
    return this.#derived?.indexes.covers(key, 0, key.length) === true
  }

  /** Whether writing `next` under the key may add or delete index entries. */
  changesIndexes(key: Uint8Array, next: BorrowedRecord | undefined): boolean {
    return this.#derived?.indexes.changes(key, next) === true
  }

  get hasIndexes(): boolean {
    return (this.#derived?.catalog?.indexes?.length ?? 0) > 0
  }

  omitFromHistory(): void {
    this.#derived?.takeBack()
  }

  /** Adds the change history record that lists the command's writes. Call it once, after the command has run. */
  derive(): void {
    this.#derived?.end(this.version, this.#markOf(this.#replica!))
  }

  #markOf({ partition }: Replica): number {
    return slotMark(partition * this.#slotsPerPartition)
  }

  /**
   * Writes the markers of a loss, which tell change stream readers to reread all records, and have the indexes rebuilt.
   * The command must write nothing else.
   */
  markLoss(): void {
    this.#derived?.indexes.markLoss(this.#markOf(this.#replica!))
    if (this.hasHistory) this.#derived!.reset(this.version, this.#markOf(this.#replica!))
  }

  /**
   * Returns the writes of `markLoss`, which the leader puts into an entry that belongs to no command. Only damage
   * separates records from their index entries: a power loss takes whole commits.
   */
  lossWrites(replica: Replica, time: number, isDamaged: boolean): Uint8Array {
    this.clear()
    if (isDamaged) this.#derived?.indexes.markLoss(this.#markOf(replica))
    if (this.hasHistory) this.#derived!.reset(time, this.#markOf(replica))
    return this.#writes.take()
  }

  /**
   * Resets the view for a new command. `time` is the partition's hybrid time, which the command's version must exceed.
   */
  begin(
    replica: Replica,
    pending: PendingFinder | undefined,
    wallMs: number,
    locks?: Locks,
    time = replica.time,
  ): void {
    this.#replica = replica
    this.#pending = pending
    this.#locks = locks?.hasLockedKeys ? locks : undefined
    this.blockedBy = undefined
    this.wroteHidden = false
    this.addsValues = false
    this.isUnfinished = false
    this.isHandedBack = false
    this.#isDeferredAsLarge = false
    // The version must also exceed the store's clock. The store hides records that have expired by that clock, so with
    // an earlier time a new record could be invisible from the start. Add 1, because records that were written before
    // the store joined a cluster may have the lowest version of the clock's millisecond.
    const storeMs = this.#records.clock?.latestMs ?? 0
    this.version = Math.max(time + 1, hybridTimeOf(wallMs), hybridTimeOf(storeMs) + 1)
    this.nowMs = wallMsOf(this.version)
    this.lastReadIndex = 0
    this.client = 0
    this.effect = undefined
    if (this.#writes.count > 0) this.clear()
    this.batches.begin()
  }

  get partition(): number {
    return this.#replica!.partition
  }

  get hasWritten(): boolean {
    return this.#writes.count > 0
  }

  writtenKeys(): string[] {
    const keys: string[] = []
    for (const cursor = this.#cursor.begin(this.#writes.bytes, 0, this.#writes.length); cursor.next();)
      keys.push(keyText(cursor.bytes, cursor.keyStart, cursor.keyEnd))
    return keys
  }

  get writtenBytes(): number {
    return this.#writes.length
  }

  /**
   * Whether the command has exceeded the write limit or must move to a worker thread (`deferAsLarge`). No further index
   * or history writes are generated then, because a few short writes can produce gigabytes of index entries.
   */
  get isTooLong(): boolean {
    return this.#writes.length > writtenBytesMax || this.#isDeferredAsLarge
  }

  deferAsLarge(): void {
    this.#isDeferredAsLarge = true
  }

  /** Encodes the buffered writes as the partition's next journal entry. */
  seal(number: number, term: number, commit: number): SealedEntry {
    const { sealed } = this.#writes
    sealed.partition = this.partition
    sealed.number = number
    sealed.term = term
    sealed.time = this.version
    return this.#writes.seal(commit, this.wroteHidden)
  }

  /** The entry that `seal` has returned last. */
  get sealed(): SealedEntry {
    return this.#writes.sealed
  }

  /**
   * Clears the buffered writes and the `afterCommit` effect. Pass `isSealed` if the writes have become a journal entry,
   * so that `batches` does not report a rollback.
   */
  clear(isSealed = false): void {
    if (!isSealed && this.#writes.count > 0) this.batches.rollBack()
    this.effect = undefined
    this.#writes.clear()
    this.#derived?.takeBack()
    this.#clearOwnWrites()
  }

  afterCommit(effect: () => void): void {
    this.effect = effect
  }

  #clearOwnWrites(): void {
    if (this.#ownEnd === 0) return
    this.#ownWrites.clear()
    this.#ownEnd = 0
  }

  // Reading from the command's own writes, uncommitted entries and the store

  /**
   * Loads records from disk asynchronously, blocking the command meanwhile. `undefined` while all records are in
   * memory.
   */
  get loader(): RecordLoader | undefined {
    return this.#records.loader?.isNeeded === true ? this.#loader : undefined
  }

  readonly #loader: RecordLoader = {
    isNeeded: true,
    isIndexed: (source, start, end) => this.#derived?.indexes.covers(source, start, end) === true,
    load: (source, start, end) => {
      const loading = this.#records.loader!.load(source, start, end)
      if (loading !== undefined) this.blockedBy ??= diskLock
      return loading
    },
  }

  prefetch(source: Uint8Array, bounds: Int32Array, count: number): void {
    this.#records.prefetch?.(source, bounds, count)
  }

  borrow(source: Uint8Array, start: number, end: number): BorrowedRecord | undefined {
    if (this.#locks !== undefined) this.#checkLocks(source, start, end, false)
    const own = this.#writes.count === 0 ? undefined : this.#findOwn(source, start, end)
    if (own !== undefined) return this.#recordAt(this.#writes.bytes, own, this.version)
    const pending = this.#pending?.find(this.#replica!, source, start, end)
    if (pending !== undefined) {
      this.lastReadIndex = Math.max(this.lastReadIndex, pending.number)
      return this.#recordAt(pending.writes, pending.at, pending.version)
    }
    const record = this.#records.borrow(source, start, end)
    if (record === undefined)
      return source[end - markNameBytes - 1] === markKind ? this.#mark(source, start, end) : undefined
    if (this.#hasExpired(record.expiresAt)) return undefined
    if (record.stamp < versionMin) record.sequence = sharedVersionOf(record)
    return record
  }

  /**
   * Returns the virtual record with which a transaction watches an absent key, if the given key was made by `markKey`.
   * Returns `undefined` for any other key.
   */
  #mark(source: Uint8Array, start: number, end: number): BorrowedRecord | undefined {
    if (source[start] !== 0) return undefined
    const prefix = this.#hiddenPrefix(this.#replica!.partition)
    const nameAt = end - markNameBytes
    if (nameAt - 1 - start !== prefix.length || !sameSlices(source, start, nameAt - 1, prefix, 0, prefix.length))
      return undefined
    const stamp = this.#markVersion(Buffer.from(source.subarray(nameAt, end)).readUInt32LE())
    return { bytes: noWrites, valueStart: 0, valueEnd: 0, sequence: 0, expiresAt: 0, tag: valueTag.hidden, stamp }
  }

  #markVersion(hash: number): number {
    return versionMin + (this.#replica!.promisedTerm % 2 ** 20) * 2 ** 32 + (this.#marks.markOf(hash) % 2 ** 32)
  }

  /**
   * Returns a number that changes for good whenever the key is written or expires: the version of its record, or else
   * the negated version of its mark. Returns `undefined` if the record must first be read from disk.
   */
  watchedVersion(source: Uint8Array, start: number, end: number): number | undefined {
    if (this.loader?.load(source, start, end) !== undefined) return undefined
    const record = this.borrow(source, start, end)
    return record === undefined ? -this.#markVersion(markedHash(source, start, end)) : sharedVersionOf(record)
  }

  #findOwn(source: Uint8Array, start: number, end: number): number | undefined {
    const cursor = this.#cursor.begin(this.#writes.bytes, this.#ownEnd, this.#writes.length)
    for (; cursor.next(); this.#ownEnd = cursor.valueEnd) {
      const { bytes: writes, keyStart, keyEnd } = cursor
      this.#ownWrites.set({ writes, keyStart, keyEnd, at: this.#ownEnd, next: undefined })
    }
    return this.#ownWrites.find(source, start, end)?.at
  }

  #hasExpired(expiresAt: number): boolean {
    return expiresAt !== 0 && expiresAt <= this.nowMs
  }

  #recordAt(writes: Uint8Array, at: number, version: number): BorrowedRecord | undefined {
    const cursor = this.#cursor.begin(writes, at)
    cursor.next()
    const { isDelete, valueStart, valueEnd, expiresAt, tag, stamp } = cursor
    if (isDelete || this.#hasExpired(expiresAt)) return undefined
    return { bytes: writes, valueStart, valueEnd, sequence: 0, expiresAt, tag, stamp: stamp || version }
  }

  getEntry(key: Uint8Array): StoredEntry | undefined {
    const record = this.borrow(key, 0, key.length)
    return record && entryOf(key, record)
  }

  /** Returns the sorted, distinct keys written by uncommitted entries and by the running command. */
  unappliedKeys(): Uint8Array[] {
    this.blockedBy ??= this.#locks?.findFirst(({ isEarly }) => !isEarly)
    this.#replica!.unpack()
    const { journal, commit } = this.#replica!
    const keys = new Set<string>()
    const add = (cursor: WriteCursor) => {
      while (cursor.next()) keys.add(keyText(cursor.bytes, cursor.keyStart, cursor.keyEnd))
    }
    for (let number = commit + 1; number <= journal.last; number++)
      add(this.#cursor.begin(journal.entry(number)!.writes))
    add(this.#cursor.begin(this.#writes.bytes, 0, this.#writes.length))
    return [...keys].sort().map((key) => Buffer.from(key, 'latin1'))
  }

  // Buffering the command's writes

  putFrom(
    keySource: Uint8Array,
    keyStart: number,
    keyEnd: number,
    valueSource: Uint8Array,
    valueStart: number,
    valueEnd: number,
    expiresAt: number,
    tag: number,
  ): number {
    this.putStamped(keySource, keyStart, keyEnd, valueSource, valueStart, valueEnd, expiresAt, tag, 0)
    return this.version
  }

  /** Puts a record whose version is `stamp`. If `stamp` is 0, the version is the entry's time. */
  putStamped(
    keySource: Uint8Array,
    keyStart: number,
    keyEnd: number,
    valueSource: Uint8Array,
    valueStart: number,
    valueEnd: number,
    expiresAt: number,
    tag: number,
    stamp: number,
  ): void {
    if (this.#locks !== undefined) this.#checkLocks(keySource, keyStart, keyEnd, true)
    if (expiresAt !== 0) this.#replica!.nextRemovalAtMs = Math.min(this.#replica!.nextRemovalAtMs, expiresAt)
    this.#marks.notePut(keySource, keyStart, keyEnd)
    if (kindOf(tag) !== 'note') this.addsValues = true
    // Copy the value: it may be borrowed, and updating an index reads the old record, which would invalidate it.
    if (this.#derived?.indexes.covers(keySource, keyStart, keyEnd) === true) {
      valueSource = ownedCopy(valueSource, valueStart, valueEnd)
      valueStart = 0
      valueEnd = valueSource.length
    }
    if (this.#derived !== undefined && tagIs.inHistory(tag) && !this.isTooLong)
      this.#derived.put(keySource, keyStart, keyEnd, valueSource, valueStart, valueEnd, expiresAt, tag, stamp)
    this.#writes.put(keySource, keyStart, keyEnd, valueSource, valueStart, valueEnd, expiresAt, tag, stamp)
  }

  putSync(key: Uint8Array, value: Uint8Array, options?: WriteOptions): number {
    return this.putFrom(key, 0, key.length, value, 0, value.length, options?.expiresAt ?? 0, options?.tag ?? 0)
  }

  deleteFrom(source: Uint8Array, start: number, end: number): number {
    if (this.#locks !== undefined) this.#checkLocks(source, start, end, true)
    this.#replica!.nextRemovalAtMs = 0
    // Count the deletion as a write of the key (`PutMarks`), so that WATCH notices it. If a transaction that runs in
    // another partition puts this key and then deletes it, only the deletion reaches this view.
    this.#marks.notePut(source, start, end)
    if (!this.isTooLong) this.#derived?.delete(source, start, end)
    this.#writes.delete(source, start, end)
    return this.version
  }

  deleteSync(key: Uint8Array): number {
    return this.deleteFrom(key, 0, key.length)
  }

  postpone(): void {
    this.blockedBy ??= postponeLock
  }

  // Locks and internal records of cross-partition transactions

  #checkLocks(source: Uint8Array, start: number, end: number, isWrite: boolean): void {
    this.blockedBy ??= this.#locks!.find(source, start, end, isWrite)
  }

  /**
   * Blocks the command if the locks of another transaction prevent the transaction attempt `id` from locking keys. See
   * `Locks.findConflict`.
   */
  checkOtherAttempts(id: Uint8Array, wantsEveryKey: boolean): void {
    this.blockedBy ??= this.#locks?.findConflict(this.#hiddenKey(hiddenKind.lock, id), wantsEveryKey)
  }

  /**
   * Returns a stand-in version for keys that have no record, so that a transaction can detect that such a key was
   * created and removed again between two reads. The result changes whenever any record of the partition may have been
   * deleted or have expired.
   */
  absentVersion(): readonly [term: number, removals: number] {
    const replica = this.#replica!
    if (replica.nextRemovalAtMs <= this.nowMs) {
      replica.nextRemovalAtMs = Number.POSITIVE_INFINITY
      replica.removals++
    }
    return [replica.promisedTerm, replica.removals]
  }

  /** Ensures that the command's writes get a time later than `time`. Call it before the command runs. */
  advanceTimePast(time: number): void {
    this.version = Math.max(this.version, time + 1)
  }

  /**
   * Reads a record directly from the local store, ignoring locks and uncommitted entries. The key may belong to another
   * partition, so the record may be stale or missing.
   */
  borrowUnlocked(source: Uint8Array, start: number, end: number): BorrowedRecord | undefined {
    return this.#records.borrow(source, start, end)
  }

  /** Returns the number of keys that the transaction attempt `id` has locked in this partition. */
  lockedBy(id: Uint8Array): number {
    return this.#locks?.countOf(this.#hiddenKey(hiddenKind.lock, id)) ?? 0
  }

  /** Adds a transaction's writes for another partition to this entry's history record. */
  addToHistory(writes: Uint8Array): void {
    for (const cursor = this.#cursor.begin(writes); cursor.next();) {
      const { bytes, keyStart, keyEnd, valueStart, valueEnd, expiresAt, tag, isDelete } = cursor
      if (!isDelete && !tagIs.inHistory(tag)) continue
      this.addsValues ||= !isDelete
      this.#derived?.record(
        bytes,
        keyStart,
        keyEnd,
        bytes,
        valueStart,
        valueEnd,
        expiresAt,
        isDelete ? asDeletion : tag,
        0,
      )
    }
  }

  /** Writes a history record without changing any other. The command must write no values. */
  writeHistory(writes: readonly HistoryWrite[]): void {
    for (const { key, value, tag, version, isDeletion } of writes) {
      this.addsValues ||= isDeletion === false
      this.#derived!.record(key, 0, key.length, value, 0, value.length, 0, tag, version)
    }
    this.derive()
  }

  /**
   * Leaves the command's writes so far out of the change history, because the partition that committed their
   * transaction has already recorded them there.
   */
  discardHistory(): void {
    this.#derived?.takeBack()
  }

  /** Whether the lock or outcome record belongs to a transaction that is still unfinished. */
  isOpen(record: TransactionRecord): boolean {
    return this.#replica!.locks!.isOpen(record)
  }

  /**
   * Disables lock checks for the running request of a transaction. The request may then use only internal (hidden)
   * records, and keys that its own transaction has locked.
   */
  ignoreLocks(): void {
    this.#locks = undefined
  }

  #hiddenKey(kind: number, name: Uint8Array): Uint8Array {
    return hiddenKey(this.#hiddenPrefix(this.#replica!.partition), kind, name)
  }

  getHidden(kind: number, name: Uint8Array): Uint8Array | undefined {
    const key = this.#hiddenKey(kind, name)
    const record = this.borrow(key, 0, key.length)
    return record && Buffer.from(record.bytes.subarray(record.valueStart, record.valueEnd))
  }

  putHidden(kind: number, name: Uint8Array, value: Uint8Array, expiresAt = 0): void {
    this.wroteHidden = true
    this.putSync(this.#hiddenKey(kind, name), value, { expiresAt, tag: valueTag.hidden })
  }

  deleteHidden(kind: number, name: Uint8Array): void {
    this.wroteHidden = true
    const key = this.#hiddenKey(kind, name)
    this.#writes.delete(key, 0, key.length)
  }

  /** Runs `apply`, and rolls back its writes if it throws. The command as a whole is always atomic. */
  atomic<T>(apply: () => T): T {
    const { length, count } = this.#writes
    const mark = this.#derived?.mark
    try {
      return apply()
    } catch (error) {
      if (this.#writes.count > count) this.batches.rollBack()
      this.#writes.cut(length, count)
      this.#derived?.takeBack(mark)
      this.#clearOwnWrites()
      throw error
    }
  }
}
