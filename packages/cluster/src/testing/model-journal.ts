import {
  type BorrowedEntry,
  type BorrowedRecord,
  collectionTypeOf,
  isHiddenKey,
  type LostKeys,
  type ScanOptions,
  type Entry as StoredEntry,
  slotOfKey,
  valueTag,
  type WriteListener,
  wallMsOf,
} from '@caskade/engine'
import { restoreKey } from '@caskade/engine/internal'
import { Lender } from '@caskade/engine/testing'
import { partitionOfSlot } from '../placement/partition.js'
import { StoreError } from '../store/store-error.js'
import { BlockCursor, partHeaderBytes, readEntryHeader } from '../strong/journal/block-format.js'
import type { Entry, EntryId } from '../strong/journal/entry.js'
import { JournalReplay } from '../strong/journal/journal-replay.js'
import type {
  JournalStorage,
  PartitionState,
  RecordReader,
  SaveResult,
  StoredPartition,
  StrongStore,
} from '../strong/journal/journal-storage.js'
import { recordStoreLoss, type StoreLoss } from '../strong/journal/store-loss.js'
import { WriteCursor } from '../strong/journal/write-list.js'
import { ByteReader } from '../wire/byte-reader.js'
import { ModelBacklog } from './model-backlog.js'

/** Marker for a log record that is unreadable. */
const damaged = { isDamaged: true } as const

type Change =
  | typeof damaged
  | { readonly reserved: number }
  | { readonly timeFloorMs: number }
  | { readonly partition: number; readonly state: PartitionState }
  | { readonly partition: number; readonly before: EntryId; readonly entry: Entry; readonly commit: number | undefined }

function* entriesOf(bytes: Uint8Array, start: number, end: number) {
  const reader = new ByteReader()
  for (const cursor = new BlockCursor().begin(bytes, start, end); cursor.next();) {
    reader.reset(bytes, cursor.from + partHeaderBytes + 1, cursor.end)
    const { partition, number, term, time, commit } = readEntryHeader(reader)
    yield { partition, number, commit, entry: { term, time, writes: reader.bytes(reader.remaining) } }
  }
}

/**
 * An in-memory `JournalStorage` with fault injection: slow fsyncs, a full disk, corruption, crashes and power losses.
 * Like a disk, it outlives the node's process. Each log record takes one LSN, so offsets and sizes count records
 * instead of bytes.
 */
export class ModelJournalStorage implements JournalStorage {
  syncedLsn = 0
  committedLsn = 0
  /**
   * Whether `sync` completes immediately. Otherwise `completeSync` completes it, and covers only the writes made before
   * `sync`.
   */
  syncsImmediately = true
  /** If true, writes throw `CASKADE_DISK_FULL`. */
  isFull = false
  wasDamaged = false
  /** Stores the log entries that absent replicas have missed. It is on the same simulated disk as the journal. */
  readonly backlog: ModelBacklog = new ModelBacklog()
  #syncing = 0
  #changes: Change[] = []
  #begin = 0
  /** The end of the log after the last power loss. */
  #powerLossLsn = 0
  #recoveredLsn = 0
  #hasTimeFloor = false

  get hadPowerLoss(): boolean {
    return this.#powerLossLsn > this.#recoveredLsn
  }

  /** Marks the records of all partitions as `damaged`, as old journals may have them. Call it before a restart. */
  markRecordsDamaged(): void {
    const { isFull } = this
    this.crashProcess()
    if (this.isDamaged) return
    this.isFull = false
    for (const { partition, state, commit, journal } of [...this.stored()])
      this.save(partition, { ...state, commit, last: journal.last, damaged: state.damaged || !state.partial })
    this.isFull = isFull
    this.sync()
    this.completeSync()
  }

  /**
   * Records in the journal that the store has lost data, as a real node does when it detects the loss at startup
   * (`LogJournal.compare`). Call it while the node is down. It succeeds even on a full disk, because a real startup
   * waits for free space.
   */
  recordStoreLoss(loss: StoreLoss): void {
    const { isFull } = this
    this.crashProcess()
    if (this.isDamaged) return
    this.isFull = false
    recordStoreLoss(this, [...this.stored()], loss)
    this.isFull = isFull
    this.sync()
    this.completeSync()
  }

  markDamaged(): void {
    this.#add(damaged)
    this.wasDamaged = true
  }

  markRecovered(): void {
    this.#recoveredLsn = this.lsn
  }

  get lsn(): number {
    return this.#begin + this.#changes.length
  }

  /** The first offset that has not been trimmed. */
  get begin(): number {
    return this.#begin
  }

  get written(): number {
    return this.lsn
  }

  get reservedTime(): number {
    return this.#changes.findLast((change) => 'reserved' in change)?.reserved ?? 0
  }

  reserve(time: number): void {
    this.#add({ reserved: time })
  }

  get timeFloorMs(): number {
    return this.#hasTimeFloor ? (this.#changes.findLast((change) => 'timeFloorMs' in change)?.timeFloorMs ?? 0) : 0
  }

  saveTimeFloor(timeMs: number): void {
    this.#add({ timeFloorMs: timeMs })
    this.#hasTimeFloor = true
  }

  rewriteMetadata(): void {
    this.reserve(this.reservedTime)
    if (this.timeFloorMs > 0) this.saveTimeFloor(this.timeFloorMs)
  }

  save(partition: number, state: PartitionState): void {
    this.#add({ partition, state })
  }

  append(partition: number, before: EntryId, entry: Entry, commit: number): number {
    this.#add({ partition, before, entry, commit })
    return this.lsn - 1
  }

  appendBlock(bytes: Uint8Array, start: number, end: number): number {
    const { lsn } = this
    for (const { partition, number, entry, commit } of entriesOf(bytes, start, end))
      this.#add({ partition, before: { number: number - 1, term: entry.term }, entry, commit })
    return lsn
  }

  offsetAfter(offset: number): number {
    return offset + 1
  }

  #add(change: Change): void {
    this.checkSpace()
    this.#changes.push(change)
  }

  checkSpace(): void {
    if (this.isFull) throw new StoreError('CASKADE_DISK_FULL', 'the disk is full')
  }

  read(offset: number): Entry {
    const change = this.#changes[offset - this.#begin]
    if (change === damaged) throw new StoreError('CASKADE_CORRUPTION', `the entry at ${offset} is damaged`)
    if (change === undefined || !('entry' in change)) throw new Error(`there is no entry at ${offset}`)
    return change.entry
  }

  commit(): void {
    this.committedLsn = this.lsn
  }

  /** Simulates a process crash, which drops the records appended since the last `commit`. */
  crashProcess(): void {
    this.#changes.length = Math.min(this.lsn, this.committedLsn) - this.#begin
    this.committedLsn = this.lsn
    if (this.#recoveredLsn > this.lsn) this.#recoveredLsn = 0
  }

  sync(): void {
    this.commit()
    this.#syncing = this.lsn
    if (this.syncsImmediately) this.completeSync()
  }

  /** Whether a sync is in flight, waiting for `completeSync`. */
  get isSyncing(): boolean {
    return this.#syncing > this.syncedLsn
  }

  completeSync(): void {
    this.syncedLsn = Math.max(this.syncedLsn, this.#syncing)
  }

  rotate(): void {
    this.commit()
  }

  resize(): void {
    this.commit()
  }

  bytesBefore(offset: number): number {
    return Math.max(offset - this.#begin, 0)
  }

  trimBefore(offset: number): number {
    this.#changes.splice(0, offset - this.#begin)
    this.#begin = Math.max(this.#begin, offset)
    return this.#begin
  }

  /** Simulates a power loss. `kept` is the fraction of the unsynced records that survives, from 0 to 1. */
  crash(kept: number): void {
    this.crashProcess()
    this.backlog.crash()
    const end = this.syncedLsn + Math.round((this.lsn - this.syncedLsn) * kept)
    this.#changes.length = end - this.#begin
    this.committedLsn = end
    this.syncedLsn = end
    this.#syncing = end
    this.#powerLossLsn = end
    this.#recoveredLsn = 0
  }

  /** Copies the log. The returned function puts the copy back, without the backlog, while the node is down. */
  snapshot(): () => void {
    const changes = this.#changes.slice(0, this.committedLsn - this.#begin)
    const { syncedLsn } = this
    const state = [this.#begin, this.#powerLossLsn, this.#recoveredLsn] as const
    return () => {
      this.#changes = [...changes]
      ;[this.#begin, this.#powerLossLsn, this.#recoveredLsn] = state
      Object.assign(this, { syncedLsn, committedLsn: this.lsn })
      this.#syncing = syncedLsn
      this.crashProcess()
      this.backlog.clear()
    }
  }

  get isDamaged(): boolean {
    return this.#changes.includes(damaged)
  }

  /**
   * Corrupts `count` log records, starting at the relative position `from` (0 to 1). This crashes the process, so
   * restart the node afterwards.
   */
  damage(from: number, count: number): void {
    this.crashProcess()
    const first = Math.floor(this.#changes.length * from)
    this.#changes.fill(damaged, first, first + count)
    this.wasDamaged = true
  }

  /** Corrupts the committed log record at the relative position `at` (0 to 1) while the node is running. */
  corrupt(at: number): void {
    const count = this.committedLsn - this.#begin
    if (count <= 0) return
    this.#changes[Math.floor(count * at)] = damaged
    this.wasDamaged = true
  }

  stored(): Iterable<StoredPartition> {
    const replay = new JournalReplay(this)
    for (const [i, change] of this.#changes.entries()) {
      if (!('partition' in change)) continue
      const { partition } = change
      if ('state' in change) replay.state(partition, change.state)
      else replay.entry(partition, change.before, change.entry.term, change.commit, this.#begin + i)
    }
    return replay.result()
  }
}

interface StoredRecord {
  readonly value: Uint8Array
  readonly expiresAt: number
  readonly tag: number
  readonly version: number
}

interface UndoRecord {
  readonly key: string
  readonly before: StoredRecord | undefined
  readonly wasCorrupt: boolean
  /** The journal's LSN at the time of this write. */
  readonly journalLsn: number
}

const textOf = (bytes: Uint8Array, start = 0, end = bytes.length) =>
  Buffer.from(bytes.buffer, bytes.byteOffset + start, end - start).toString('latin1')

const isRestoreKey = (key: Uint8Array, start: number, end: number) =>
  end - start === restoreKey.length && textOf(key, start, end) === restoreKey

/**
 * An in-memory `StrongStore` with fault injection. A simulated power loss rolls back the newest unsynced writes. The
 * first byte of a key is normally its partition number.
 */
export class ModelStrongStore implements StrongStore {
  readonly #storage: ModelJournalStorage
  readonly #records = new Map<string, StoredRecord>()
  readonly #lender = new Lender()
  /** Undo records for the unsynced writes, which a power loss may roll back. */
  #undo: UndoRecord[] = []
  #syncing = 0
  durableTicket = 0
  damage: string | undefined
  willHeal = true
  /**
   * Number of partitions in the cluster. It is needed only for keys whose partition follows from their hash slot:
   * internal (hidden) keys, and keys that begin with a hash tag. For other keys, the first byte is the partition
   * number.
   */
  partitions = 1
  /** Whether any record was ever corrupted, including records that were overwritten since. */
  wasDamaged = false
  /** Keys whose records cannot be read. */
  readonly #corruptKeys = new Set<string>()
  /** The first and last keys of the damaged blocks. */
  #corruptBlocks: { readonly gte: string; readonly lte: string }[] = []
  /** Completes the `discardDamaged` call that is in flight. */
  #endDiscarding: (() => void) | undefined
  /** The checkpoints that `keep` has taken, each as a map from key to value. */
  readonly checkpoints: ReadonlyMap<string, Uint8Array>[] = []
  /** If set, taking a checkpoint (`keep`) fails with this reason. */
  keepFailure: string | undefined
  /** Completes the checkpoint (`keep`) that is in flight. */
  #endKeeping: (() => void) | undefined
  /**
   * Total records and value bytes that range scans (`borrowRange`) have read. A value's bytes count only once the
   * caller asks for the next record.
   */
  scanned = { records: 0, bytes: 0 }
  onApply: (partition: number, number: number, entry: Entry) => void = () => {}
  /** Called after each block that has been applied. */
  onBlock: ((bytes: Uint8Array, start: number, end: number) => void) | undefined
  /** Called with the key of each collection that is written, like `EngineStrongStore.onCollection`. */
  onCollection: ((source: Uint8Array, start: number, end: number) => void) | undefined
  writeListener: WriteListener | undefined

  isNearlyFull = false
  liveBytes = 0
  /** The store is throttled once its `ticket` has reached this number. */
  throttledFrom: number = Number.POSITIVE_INFINITY

  constructor(storage: ModelJournalStorage) {
    this.#storage = storage
  }

  /** Size of all keys and values. */
  get bytes(): number {
    let bytes = 0
    for (const [key, { value }] of this.#records) bytes += key.length + value.length
    return bytes
  }

  isThrottled(): boolean {
    return this.ticket >= this.throttledFrom
  }

  fullError(): Error | undefined {
    return this.isNearlyFull ? new StoreError('CASKADE_DISK_FULL', 'the disk is nearly full') : undefined
  }

  get ticket(): number {
    return this.durableTicket + this.#undo.length
  }

  partitionOf(key: Uint8Array, start: number, end = key.length): number {
    const isBySlot = key[start] === 0x7b || isHiddenKey(key, start, end) || isRestoreKey(key, start, end)
    return isBySlot ? partitionOfSlot(slotOfKey(key, start, end), this.partitions) : key[start]!
  }

  mayHaveLocks(): boolean {
    return true
  }

  hiddenPrefix(partition: number): Uint8Array {
    return Buffer.of(partition, 0)
  }

  readonly records: RecordReader = {
    borrow: (source, start, end) => {
      const stored = this.#read(textOf(source, start, end))
      return stored && this.#lend(borrowed(stored))
    },
    getEntry: (key): StoredEntry | undefined => {
      const stored = this.#read(textOf(key))
      if (stored === undefined) return undefined
      const { value, expiresAt, tag, version } = stored
      return { key, value, expiresAt, tag, sequence: 0, version, writtenAt: wallMsOf(version) }
    },
    borrowRange: (options) => this.#scan(options),
    prepareScan: () => true,
  }

  /**
   * Returns the record with its bytes in a temporary buffer, and overwrites the buffer of the previously returned
   * record. The real engine does the same when it decompresses the next value.
   */
  #lend<T extends BorrowedRecord>(record: T): T {
    this.#lender.reclaim()
    return { ...record, bytes: this.#lender.lend(record.bytes) }
  }

  #read(key: string): StoredRecord | undefined {
    if (!this.#corruptKeys.has(key)) return this.#records.get(key)
    this.damage = `the record ${key}`
    throw new StoreError('CASKADE_CORRUPTION', `${this.damage} is damaged`)
  }

  /** Corrupts the record at the relative position `at`, from 0 to 1. A later write to the key hides the corruption. */
  corrupt(at: number): void {
    const key = [...this.#records.keys()][Math.floor(at * this.#records.size)]
    if (key === undefined) return
    this.#corruptKeys.add(key)
    this.wasDamaged = true
  }

  /** Copies the records. The returned function puts the copy back, while the node is down. */
  snapshot(): () => void {
    const [records, undo, { durableTicket }] = [new Map(this.#records), [...this.#undo], this]
    return () => {
      for (const key of new Set([...this.#records.keys(), ...records.keys()])) this.#replace(key, records.get(key))
      this.#undo = [...undo]
      this.#syncing = this.durableTicket = durableTicket
    }
  }

  get isCorrupt(): boolean {
    return this.#corruptKeys.size > 0
  }

  /** Simulates verifying all checksums, which detects any corrupt record. */
  scrub(): void {
    if (this.#corruptKeys.size > 0) this.damage ??= 'a record'
  }

  /**
   * Corrupts the key's record or, if there is none, its tombstone. Discarding a corrupt tombstone resurrects an older
   * value.
   */
  corruptKey(key: Uint8Array): void {
    this.#corruptKeys.add(textOf(key))
    this.wasDamaged = true
  }

  /** Damages a table block with these sorted keys. `discardDamaged` reports it as one range. */
  corruptBlock(keys: readonly Uint8Array[]): void {
    for (const key of keys) this.corruptKey(key)
    this.#corruptBlocks.push({ gte: textOf(keys[0]!), lte: textOf(keys.at(-1)!) })
  }

  discardDamaged(done: (lost: LostKeys | undefined) => void): void {
    this.#endDiscarding = () => {
      const blocks = this.#corruptBlocks
      const single = [...this.#corruptKeys].filter((key) => !blocks.some(({ gte, lte }) => gte <= key && key <= lte))
      const ranges = [...blocks, ...single.map((key) => ({ gte: key, lte: key }))]
        .sort((a, b) => (a.gte < b.gte ? -1 : 1))
        .map(({ gte, lte }) => ({ gte: Buffer.from(gte, 'latin1'), lte: Buffer.from(lte, 'latin1') }))
      this.#discard()
      done(ranges.length === 0 ? undefined : { gte: ranges[0]!.gte, lte: ranges.at(-1)!.lte, ranges })
    }
    if (this.#storage.syncsImmediately) this.#endDiscarding()
  }

  keep(_wallMs: number, done: (result: SaveResult) => void): void {
    const values = new Map(Array.from(this.#records, ([key, { value }]) => [key, value]))
    this.#endKeeping = () => {
      this.#endKeeping = undefined
      const failure = this.#storage.isFull ? 'the disk is full' : this.keepFailure
      done(failure === undefined ? { directory: `lost/records-${this.checkpoints.push(values)}` } : { failure })
    }
    if (this.#storage.syncsImmediately) this.#endKeeping()
  }

  /** Simulates an offline `repairStore` and the following startup. Call it while the node is down. */
  repair(hasOldMarks = false): void {
    if (this.#corruptKeys.size === 0) return
    this.#discard()
    this.#storage.recordStoreLoss(hasOldMarks ? 'tail' : 'records')
    if (hasOldMarks) this.#storage.markRecordsDamaged()
  }

  /** Drops the corrupt records. About half of their keys become absent, and the others expose an older value. */
  #discard(): void {
    for (const [i, key] of [...this.#corruptKeys].entries()) {
      const stored = this.#records.get(key)
      const isGone = stored !== undefined && (stored.tag >= valueTag.derived || (i + this.ticket) % 2 === 0)
      this.#replace(
        key,
        isGone ? undefined : { expiresAt: 0, tag: 0, ...stored, value: Buffer.from('an old value'), version: 1 },
      )
    }
    this.#corruptKeys.clear()
    this.#corruptBlocks = []
    this.#endDiscarding = undefined
    this.damage = undefined
  }

  crashProcess(): void {
    this.#endDiscarding = undefined
    this.#endKeeping = undefined
    this.damage = undefined
  }

  /**
   * Simulates the store losing unsynced writes while the journal loses none. The fraction `kept` survives. Call it
   * while the node is down.
   */
  loseTail(kept: number): void {
    this.#storage.crashProcess()
    this.crash(kept)
    this.#storage.recordStoreLoss('tail')
  }

  apply(partition: number, number: number, entry: Entry): void {
    this.onApply(partition, number, entry)
    this.#write(entry.writes, entry.time)
  }

  applyBlock(bytes: Uint8Array, start: number, end: number): void {
    this.#storage.checkSpace()
    for (const { partition, number, entry } of entriesOf(bytes, start, end)) this.apply(partition, number, entry)
    this.onBlock?.(bytes, start, end)
  }

  restore(writes: Uint8Array): void {
    this.#write(writes, 0)
  }

  *#scan(options?: ScanOptions): Iterable<BorrowedEntry> {
    for (const record of rangeOf(this.#records, options)) {
      if (this.#corruptKeys.size > 0) this.#read(textOf(record.keyBytes))
      // Leave transaction lock records out of the `scanned` totals, because a partition's few locks are all read before
      // its first command. Also leave out reads of the change history and paginated key scans, because they have their
      // own limits.
      const isCounted = record.tag !== valueTag.hidden && options?.lte === undefined && options?.keysOnly === undefined
      if (isCounted) this.scanned.records++
      yield this.#lend(record)
      if (isCounted) this.scanned.bytes += record.valueEnd - record.valueStart
    }
  }

  #write(writes: Uint8Array, time: number): void {
    const cursor = new WriteCursor().begin(writes)
    while (cursor.next()) {
      const { bytes, keyStart, keyEnd, valueStart, valueEnd, expiresAt, tag, stamp } = cursor
      const value = Uint8Array.prototype.slice.call(bytes, valueStart, valueEnd)
      const stored = { value, expiresAt, tag, version: stamp || time }
      this.#set(textOf(bytes, keyStart, keyEnd), cursor.isDelete ? undefined : stored)
      if (!cursor.isDelete && collectionTypeOf(tag) !== undefined) this.onCollection?.(bytes, keyStart, keyEnd)
    }
  }

  remove(key: Uint8Array, start: number, end: number): void {
    this.#set(textOf(key, start, end), undefined)
  }

  removeRange(gte: Uint8Array, lt: Uint8Array): void {
    const [from, to] = [textOf(gte), textOf(lt)]
    for (const key of [...this.#records.keys()]) if (key >= from && key < to) this.#set(key, undefined)
  }

  #set(key: string, stored: StoredRecord | undefined): void {
    this.#storage.checkSpace()
    this.writeListener?.onKey(Buffer.from(key, 'latin1'), 0, key.length, stored?.expiresAt ?? 0)
    const before = this.#records.get(key)
    this.#undo.push({ key, before, wasCorrupt: this.#corruptKeys.delete(key), journalLsn: this.#storage.lsn })
    this.#replace(key, stored)
  }

  #replace(key: string, stored: StoredRecord | undefined): void {
    if (stored === undefined) this.#records.delete(key)
    else this.#records.set(key, stored)
  }

  /**
   * Syncs the journal and the store. `ModelJournalStorage.syncsImmediately` decides whether this completes immediately.
   */
  sync(): void {
    this.#storage.sync()
    this.#syncing = this.ticket
    if (this.#storage.syncsImmediately) this.completeSync()
  }

  get isSyncing(): boolean {
    return this.#syncing > this.durableTicket || (this.#endDiscarding ?? this.#endKeeping) !== undefined
  }

  /** Completes the sync that is in flight. It makes first the journal durable, and then the store's records. */
  completeSync(): void {
    this.#storage.completeSync()
    this.#endKeeping?.()
    this.#endDiscarding?.()
    this.#undo.splice(0, this.#syncing - this.durableTicket)
    this.durableTicket = Math.max(this.durableTicket, this.#syncing)
  }

  /**
   * Simulates a power loss. Call it after `ModelJournalStorage.crash`, because the store never keeps writes that the
   * journal lost. `kept` is the surviving fraction of the other unsynced writes, from 0 to 1.
   */
  crash(kept: number): void {
    const { lsn } = this.#storage
    const most = this.#undo.filter(({ journalLsn }) => journalLsn <= lsn).length
    for (const { key, before, wasCorrupt } of this.#undo.splice(Math.round(most * kept)).reverse()) {
      this.#replace(key, before)
      if (wasCorrupt) this.#corruptKeys.add(key)
      else this.#corruptKeys.delete(key)
    }
    this.durableTicket = this.ticket
    this.#syncing = this.ticket
    this.#undo = []
  }

  /**
   * Returns the keys of internal (hidden) records without expiry: the locks and outcomes of unfinished transactions.
   */
  openRecords(): string[] {
    return [...this.#records]
      .filter(([, { tag, expiresAt }]) => tag === valueTag.hidden && expiresAt === 0)
      .map(([key]) => key)
  }

  /** Returns a partition's records as strings, for comparisons. */
  contents(partition: number): Record<string, string> {
    const own = [...this.#records].filter(([key]) => key.charCodeAt(0) === partition).sort()
    return Object.fromEntries(own.map(([key, { value }]) => [key.slice(1), Buffer.from(value).toString()]))
  }
}

const borrowed = ({ value, expiresAt, tag, version }: StoredRecord): BorrowedRecord => ({
  bytes: value,
  valueStart: 0,
  valueEnd: value.length,
  sequence: 0,
  expiresAt,
  tag,
  stamp: version,
})

function* rangeOf(
  records: ReadonlyMap<string, StoredRecord>,
  { gt, after = gt, gte, lt, lte, prefix, reverse, limit = Number.POSITIVE_INFINITY }: ScanOptions = {},
): Iterable<BorrowedEntry> {
  const first = after === undefined ? '' : textOf(after)
  const start = prefix === undefined ? '' : textOf(prefix)
  const least = gte === undefined ? '' : textOf(gte)
  const end = lte === undefined ? lt && textOf(lt) : `${textOf(lte)}\0`
  const follows = (key: string) => (reverse && after !== undefined ? key < first : key > first)
  const keys = [...records.keys()]
    .filter((key) => follows(key) && key.startsWith(start) && key >= least && (end === undefined || key < end))
    .sort()
  if (reverse) keys.reverse()
  for (const key of keys.slice(0, limit)) {
    const keyBytes = Buffer.from(key, 'latin1')
    yield { ...borrowed(records.get(key)!), keyBytes, keyStart: 0, keyEnd: keyBytes.length }
  }
}
