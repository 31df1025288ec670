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
import type { SealedEntry } from './entry.js'
import type { RecordReader } from './journal-storage.js'
import { hiddenKey, hiddenKind, type Locks, type TransactionRecord } from './locks.js'
import { keyText, type PendingFinder } from './pending-writes.js'
import type { Replica } from './replica.js'
import { noWrites, WriteCursor, WriteListBuilder } from './write-list.js'

/** The store as a command sees it. Its writes return the version that the records will have. */
export type CommandStore = Pick<
  Store,
  'borrow' | 'getEntry' | 'putFrom' | 'putSync' | 'deleteFrom' | 'deleteSync' | 'atomic' | 'loader' | 'batches'
> &
  Partial<Pick<Store, 'prefetch'>>

/** The same in a strong partition, whose time never goes back. If its `loader` has to load a key, the command is postponed. */
export interface PartitionStore extends CommandStore {
  /** Records expire by this time. Commands must use it too: the leader's clock may be behind that of the one before. */
  readonly nowMs: number
  /** The command has no effect, and runs again in a later turn. Later commands of its client wait for it. */
  postpone(): void
  /**
   * The leader calls `effect` when the writes of this run of the command are committed, just before it answers. Not if
   * their outcome is uncertain. A command has at most one effect, which must not submit commands.
   */
  afterCommit(effect: () => void): void
  /** It is that of a transaction, so a command may use the keys of all partitions. */
  readonly isSpanning?: boolean
}

/** Such a store throws it for a record that it does not have yet. Then the command has no effect, whatever it does, and runs again. */
export const notLent = Symbol('the record is in another partition')

/** A command that writes more is refused. Entries of indexes count, and the history does not. */
const writtenBytesMax = 12 << 20

/** A postponed command waits as if it had met this lock, which is never open. */
const postponeLock: TransactionRecord = { name: '', kind: 0, sinceMs: 0, wasLoaded: false, keys: [], isEarly: false }

/** The same for a command that waits for the disk. It is tried again more often. */
export const diskLock: TransactionRecord = { ...postponeLock }

/**
 * The version of a record that every owner knows. For records that are older than the cluster, each has another sequence.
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
 * Makes a command an entry of the journal without changing a record: no token is empty. It is answered when all entries
 * before it are committed. Not for transactions.
 */
export function writeNothing(store: PartitionStore): void {
  const view = store as CommandView
  view.deleteHidden(hiddenKind.token, new Uint8Array())
}

/**
 * The command has written nothing, and its reply asks its node to run it as a transaction. So that it keeps its place, the commands
 * that this node has sent after it go back too: see `CommandRouter.holdBack`. Not for transactions.
 */
export function handBack(store: CommandStore): void {
  const view = store as CommandView
  view.isHandedBack = true
}

/** The command would hold up its leader for too long. It has no effect, whatever it does, and its node runs it as a large one. */
export function deferAsLarge(store: CommandStore): void {
  const view = store as CommandView
  view.deferAsLarge()
}

/** Whether the running command has written anything, or called `afterCommit`. Not for transactions. */
export function hasEffect(store: PartitionStore): boolean {
  const view = store as CommandView
  return view.hasWritten || view.effect !== undefined
}

/**
 * The keys of its partition that the running command, and commands before it, have written and the store does not have yet. They
 * are sorted. The command waits for transactions that may have been committed and have not written their keys.
 */
export const unappliedKeys = (store: PartitionStore): Uint8Array[] => (store as CommandView).unappliedKeys()

/** Follows the hidden prefix, as a `hiddenKind` does. No record is stored under such a key. */
const markKind = 0x77
const markNameBytes = 4

/**
 * The key of the mark of `key`. To commands it has a record without a value, whose version changes when `key` is written or
 * the leader changes. So a transaction can watch a key without a record: it watches this one beside it, which is locked,
 * lent and compared like any other. A leader that knows no marks finds no record under it.
 */
export function markKey(hiddenPrefix: Uint8Array, key: Uint8Array): Uint8Array {
  const name = Buffer.allocUnsafe(markNameBytes)
  name.writeUInt32LE(markedHash(key, 0, key.length))
  return hiddenKey(hiddenPrefix, markKind, name)
}

/** The part of it for commands that only read. */
export type RecordView = Pick<CommandStore, 'borrow' | 'getEntry' | 'loader' | 'prefetch'>

/**
 * What a command sees of its partition: also what commands before it have written that is not committed yet. Its writes
 * are collected, and are one entry. One view serves all commands, one after another.
 */
export class CommandView implements PartitionStore {
  readonly partitionOf: (key: Uint8Array, start: number, end: number) => number
  readonly #hiddenPrefix: (partition: number) => Uint8Array
  readonly #records: RecordReader & Partial<Pick<Store, 'clock'>>
  /** Each run of a command is one. */
  readonly batches: Batches = new Batches()
  readonly #marks = new PutMarks()
  readonly #writes = new WriteListBuilder()
  /** Where the last write of each key is, among the writes before `#ownEnd`. The others are added when a command reads. */
  readonly #ownWrites = new Map<string, number>()
  #ownEnd = 0
  readonly #cursor = new WriteCursor()
  #replica: Replica | undefined
  #pending: PendingFinder | undefined
  nowMs = 0
  /** Of everything that the command writes. */
  version = 0
  /** The newest entry that was read and is not committed yet. */
  lastReadIndex = 0
  /** Only if a key of the partition is locked. */
  #locks: Locks | undefined
  /** The command has met this lock: it must not have any effect, and runs again later. */
  blockedBy: TransactionRecord | undefined
  /** It has written hidden records. */
  wroteHidden = false
  /** It has put a record of a user, and may still be refused. */
  addsValues = false
  /** It has done a part of its work. When that is committed it runs again, and only the last run is answered. */
  isUnfinished = false
  /** See `handBack`. */
  isHandedBack = false
  #isDeferredAsLarge = false
  /** See `afterCommit`. */
  effect: (() => void) | undefined
  /** A checksum of the buckets that this node knows. */
  bucketsChecksum = 0
  /** Only if the cluster has a catalog. */
  #derived: DerivedWrites | undefined
  #slotsPerPartition = 0

  /** See `StrongStore` for the two functions. Only commands of transactions need them. */
  constructor(
    records: RecordReader,
    hiddenPrefix: (partition: number) => Uint8Array = () => new Uint8Array(),
    partitionOf: CommandView['partitionOf'] = () => this.partition,
  ) {
    this.partitionOf = partitionOf
    this.#records = records
    this.#hiddenPrefix = hiddenPrefix
  }

  /** From now on commands also write what the catalog derives from their writes. */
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

  /** About so many bytes the entries of indexes take for a record. Without one: for that which the key has now. */
  indexBytes(key: Uint8Array, record?: BorrowedRecord): number {
    const indexes = this.#derived?.indexes
    if (indexes?.covers(key, 0, key.length) !== true) return 0
    return indexes.bytesFor(key, record ?? this.borrow(key, 0, key.length))
  }

  isIndexed(key: Uint8Array): boolean {
    return this.#derived?.indexes.covers(key, 0, key.length) === true
  }

  /** See `IndexWrites.changes`. */
  changesIndexes(key: Uint8Array, next: BorrowedRecord | undefined): boolean {
    return this.#derived?.indexes.changes(key, next) === true
  }

  get hasIndexes(): boolean {
    return (this.#derived?.catalog?.indexes?.length ?? 0) > 0
  }

  /** Adds the history record. Call it once, when the command has run. */
  derive(): void {
    this.#derived?.end(this.version, this.#markOf(this.#replica!))
  }

  #markOf({ partition }: Replica): number {
    return slotMark(partition * this.#slotsPerPartition)
  }

  /** The command tells readers of the history that they must read all records again. It writes nothing else. */
  resetHistory(): void {
    if (this.hasHistory) this.#derived!.reset(this.version, this.#markOf(this.#replica!))
  }

  /** The same as the writes of an entry that no command makes. */
  historyResetWrites(replica: Replica, time: number): Uint8Array {
    this.clear()
    if (this.hasHistory) this.#derived!.reset(time, this.#markOf(replica))
    return this.#writes.take()
  }

  /** `time`: that of the owner. */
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
    // The store hides what has expired by its own time. By an earlier one, a new record could be hidden from the start.
    // Records from before the cluster may have the first version of that millisecond.
    const storeMs = this.#records.clock?.latestMs ?? 0
    this.version = Math.max(time + 1, hybridTimeOf(wallMs), hybridTimeOf(storeMs) + 1)
    this.nowMs = wallMsOf(this.version)
    this.lastReadIndex = 0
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

  get writtenBytes(): number {
    return this.#writes.length
  }

  /** From then on nothing is derived: a few short writes can have gigabytes of entries. */
  get isTooLong(): boolean {
    return this.#writes.length > writtenBytesMax || this.#isDeferredAsLarge
  }

  deferAsLarge(): void {
    this.#isDeferredAsLarge = true
  }

  /** The next entry of the journal, with the writes. */
  seal(number: number, term: number, commit: number): SealedEntry {
    const { sealed } = this.#writes
    sealed.partition = this.partition
    sealed.number = number
    sealed.term = term
    sealed.time = this.version
    return this.#writes.seal(commit, this.wroteHidden)
  }

  /** Forgets the writes and the effect. `isSealed`: they are in an entry. */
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

  // Reads

  /** Absent while all records are in memory. */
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

  /** `undefined`: it is no `markKey`. */
  #mark(source: Uint8Array, start: number, end: number): BorrowedRecord | undefined {
    if (source[start] !== 0) return undefined
    const { partition, promisedTerm: term } = this.#replica!
    const prefix = this.#hiddenPrefix(partition)
    const nameAt = end - markNameBytes
    if (nameAt - 1 - start !== prefix.length || !sameSlices(source, start, nameAt - 1, prefix, 0, prefix.length))
      return undefined
    const mark = this.#marks.markOf(Buffer.from(source.subarray(nameAt, end)).readUInt32LE())
    const stamp = versionMin + (term % 2 ** 20) * 2 ** 32 + (mark % 2 ** 32)
    return { bytes: noWrites, valueStart: 0, valueEnd: 0, sequence: 0, expiresAt: 0, tag: valueTag.hidden, stamp }
  }

  #findOwn(source: Uint8Array, start: number, end: number): number | undefined {
    const cursor = this.#cursor.begin(this.#writes.bytes, this.#ownEnd, this.#writes.length)
    for (; cursor.next(); this.#ownEnd = cursor.valueEnd)
      this.#ownWrites.set(keyText(cursor.bytes, cursor.keyStart, cursor.keyEnd), this.#ownEnd)
    return this.#ownWrites.get(keyText(source, start, end))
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

  /** Each once. */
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

  // Writes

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

  /** The record gets this version instead of the time of the entry, unless it is 0. */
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
    // An index reads the old record, and the value may be borrowed.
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
    // Of a transaction that puts a lent key and deletes it again, only the deletion comes here.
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

  // Transactions

  #checkLocks(source: Uint8Array, start: number, end: number, isWrite: boolean): void {
    this.blockedBy ??= this.#locks!.find(source, start, end, isWrite)
  }

  /** The attempt is about to lock keys: see `Locks.findConflict`. */
  checkOtherAttempts(id: Uint8Array, wantsEveryKey: boolean): void {
    this.blockedBy ??= this.#locks?.findConflict(this.#hiddenKey(hiddenKind.lock, id), wantsEveryKey)
  }

  /**
   * Stands for the version of a key without a record. It differs between two calls if any record of the partition may have
   * been written and removed between them.
   */
  absentVersion(): readonly [term: number, removals: number] {
    const replica = this.#replica!
    if (replica.nextRemovalAtMs <= this.nowMs) {
      replica.nextRemovalAtMs = Number.POSITIVE_INFINITY
      replica.removals++
    }
    return [replica.promisedTerm, replica.removals]
  }

  /** What the command writes gets a later time than this. Call it before the command runs. */
  advanceTimePast(time: number): void {
    this.version = Math.max(this.version, time + 1)
  }

  /** The record that the store of this node has, also for another partition. It may be old, or missing. */
  borrowUnlocked(source: Uint8Array, start: number, end: number): BorrowedRecord | undefined {
    return this.#records.borrow(source, start, end)
  }

  /** How many keys the attempt has locked here. */
  lockedBy(id: Uint8Array): number {
    return this.#locks?.countOf(this.#hiddenKey(hiddenKind.lock, id)) ?? 0
  }

  /** The history has these writes for another partition as a part of this commit. */
  addToHistory(writes: Uint8Array): void {
    for (const cursor = this.#cursor.begin(writes); cursor.next(); ) {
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

  /** The history of another partition has the writes so far. */
  discardHistory(): void {
    this.#derived?.takeBack()
  }

  /** Whether the transaction has not ended yet. */
  isOpen(record: TransactionRecord): boolean {
    return this.#replica!.locks!.isOpen(record)
  }

  /** From here on the step uses only hidden records, and what its transaction has locked. */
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

  /** A command is atomic anyway. If a part of it fails, the writes of this part are taken back. */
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
