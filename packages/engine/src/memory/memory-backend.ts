import { compareBytes } from '../bytes/bytes.js'
import { writtenAtOf } from '../bytes/hybrid-time.js'
import { closedError } from '../errors/closed-error.js'
import {
  checkBatchType,
  checkChanges,
  checkClear,
  checkDeletedRange,
  checkExpiresAt,
  checkedSnapshot,
  checkedStamp,
  checkKey,
  checkKeyLength,
  checkRange,
  checkScan,
  checkStamp,
  checkTag,
  checkValue,
  checkValueLength,
  checkWriteOptions,
} from '../interface/arguments.js'
import { entryOf } from '../interface/entry.js'
import type {
  AbortOptions,
  BatchOperation,
  BorrowedEntry,
  BorrowedRecord,
  Change,
  Changes,
  ChangesOptions,
  CompactOptions,
  Entry,
  IngestRecord,
  KeyRange,
  OpenOptions,
  ReadOptions,
  Scan,
  ScanOptions,
  Snapshot,
  Store,
  StoreCapabilities,
  StoreClock,
  StoreStats,
  VerifyReport,
  WriteOptions,
} from '../interface/store.js'
import { derivedKeys } from '../keys/hidden-key-format.js'
import { isWithinDerived, type KeyInterval, keysWithin, scanRange } from '../keys/scan-range.js'
import { ChangeFeed } from '../log/change-feed.js'
import { newBorrowed, RecordView } from '../log/record.js'
import { checkKnownOptions } from '../open-options.js'
import { ExpiryClock } from '../store-parts/expiry-clock.js'
import { checkedSignal } from '../store-parts/long-operations.js'
import { OpenSnapshots } from '../store-parts/open-snapshots.js'
import { markedHash, PutMarks } from '../store-parts/put-marks.js'
import { scanFromIterator } from '../store-parts/scan-iterator.js'
import type { AddFeatures, CommitHook, StoreFeatures } from '../store-parts/store-features.js'
import { applySync } from '../tools/apply-sync.js'
import { RetainedChanges } from './retained-changes.js'

interface StoredRecord {
  value: Uint8Array
  sequence: number
  expiresAt: number
  tag: number
  stamp: number
}

type Records = Map<string, StoredRecord>

const toText = (bytes: Uint8Array, start = 0, end = bytes.length) =>
  Buffer.from(bytes.buffer, bytes.byteOffset + start, end - start).toString('latin1')
const toBytes = (text: string) => new Uint8Array(Buffer.from(text, 'latin1'))
const derivedTexts = { gte: toText(derivedKeys.gte), lt: toText(derivedKeys.lt) }

/**
 * Implements `Store` in memory, as the base class of `MemoryStore`, which adds the catalog features. It favours
 * simplicity, because tests use it as the reference for the other backends.
 *
 * It owns a map of records and the retained changes. The map is copy-on-write: snapshots and atomic batches keep the
 * old map, which is never modified while it is shared.
 */
export class MemoryBackend implements Store {
  readonly capabilities: StoreCapabilities = { ordered: true, snapshots: true }
  readonly directory = ':memory:'
  // Keys are latin1 strings, so that string order equals bytewise order.
  #records: Records = new Map()
  /** Whether a snapshot or atomic batch references the current map, so that the next write must copy it first. */
  #shared = false
  readonly #snapshots = new OpenSnapshots<Records>()
  readonly #changes: RetainedChanges
  readonly #feed: ChangeFeed
  #sorted: string[] | undefined
  #sequence = 0
  #bytesWritten = 0
  onRead: Store['onRead']
  writeListener: Store['writeListener']
  #closed = false
  #atomicDepth = 0
  readonly clock: StoreClock
  #marks: PutMarks | undefined
  readonly catalog: StoreFeatures
  /**
   * The hook through which writes update history and indexes. Set only while the store maintains those itself, rather
   * than a cluster.
   */
  #commits: CommitHook | undefined

  constructor(options: Pick<OpenOptions, 'clock' | 'time' | 'changesBytes'>, addFeatures: AddFeatures) {
    checkKnownOptions('MemoryStore', options)
    const changes = new RetainedChanges(options.changesBytes ?? 1 << 20, () => this.#feed.drain())
    this.#changes = changes
    const sequence = () => this.#sequence
    this.#feed = new ChangeFeed({
      get sequence() {
        return sequence()
      },
      read: (since, upTo, limit) => changes.read(since, upTo, limit),
      watch: () => {},
    })
    this.clock = new ExpiryClock(options)
    this.catalog = addFeatures({
      store: this,
      plain: {
        borrow: (source, start, end) => this.borrow(source, start, end),
        borrowRange: (range) => this.borrowRange(range),
        putFrom: (...write) => this.#put(...write),
        deleteFrom: (source, start, end) => this.#delete(source, start, end),
        deleteRange: (lower, upper) => this.#deleteRange(lower, upper),
        atomic: (apply) => this.#atomic(apply),
        // Skip `#atomic` for a single write, because it would copy all records.
        single: (apply) => apply(),
      },
      initialState: undefined,
      isReadOnly: false,
      admit: () => this.#admitMaintenance('catalog.change'),
      persist: async () => {},
      setCommitHook: (commits) => {
        this.#commits = commits
      },
      isDiskFull: () => false,
    })
  }

  #checkOpen(): void {
    if (this.#closed) throw closedError()
  }

  #live(text: string, records = this.#records): StoredRecord | undefined {
    this.#checkOpen()
    const stored = records.get(text)
    return stored === undefined || (stored.expiresAt !== 0 && this.clock.hasExpired(stored.expiresAt))
      ? undefined
      : stored
  }

  #recordsAt(options: ReadOptions | undefined): Records {
    this.#checkOpen()
    const snapshot = checkedSnapshot(options)
    return snapshot === undefined ? this.#records : this.#snapshots.readViewOf(snapshot)
  }

  /** Returns the map for modification, copying it first if it is shared. */
  #writableRecords(): Records {
    if (this.#shared) this.#records = new Map(this.#records)
    this.#shared = false
    return this.#records
  }

  getEntry(key: Uint8Array, options?: ReadOptions): Entry | undefined {
    checkKey(key)
    const stored = this.#live(toText(key), this.#recordsAt(options))
    if (stored !== undefined) this.onRead?.(key, 0, key.length)
    return stored && entryOf(stored, new Uint8Array(key), stored.value.slice())
  }

  getSync(key: Uint8Array, options?: ReadOptions): Uint8Array | undefined {
    return this.getEntry(key, options)?.value
  }

  async get(key: Uint8Array, options?: ReadOptions): Promise<Uint8Array | undefined> {
    return this.getSync(key, options)
  }

  async getMany(keys: readonly Uint8Array[], options?: ReadOptions): Promise<(Uint8Array | undefined)[]> {
    return keys.map((key) => this.getSync(key, options))
  }

  get logged(): NonNullable<Store['logged']> {
    return { sequence: this.#sequence, bytesWritten: this.#bytesWritten }
  }

  putMark(key: Uint8Array): number {
    checkKey(key)
    this.#marks ??= new PutMarks()
    return this.#marks.markOf(markedHash(key, 0, key.length))
  }

  prefetch(): void {}

  prepareScan(): boolean {
    return true
  }

  borrow(source: Uint8Array, start: number, end: number): BorrowedRecord | undefined {
    checkKeyLength(end - start)
    const stored = this.#live(toText(source, start, end))
    if (stored === undefined) return undefined
    this.onRead?.(source, start, end)
    const { value, sequence, expiresAt, tag, stamp } = stored
    const writtenAt = writtenAtOf(stored)
    return { bytes: value, valueStart: 0, valueEnd: value.length, sequence, expiresAt, tag, stamp, writtenAt }
  }

  putFrom(
    keySource: Uint8Array,
    keyStart: number,
    keyEnd: number,
    valueSource: Uint8Array,
    valueStart: number,
    valueEnd: number,
    expiresAt: number,
    tag: number,
    stamp: number,
  ): number {
    checkKeyLength(keyEnd - keyStart)
    checkValueLength(valueEnd - valueStart)
    checkExpiresAt(expiresAt)
    checkTag(tag)
    checkStamp(stamp)
    this.#checkOpen()
    this.writeListener?.onKey(keySource, keyStart, keyEnd, expiresAt)
    const write = [keySource, keyStart, keyEnd, valueSource, valueStart, valueEnd, expiresAt, tag, stamp] as const
    return this.#commits === undefined ? this.#put(...write) : this.#commits.put(...write)
  }

  #put(...write: Parameters<Store['putFrom']>): number {
    const [keySource, keyStart, keyEnd, valueSource, valueStart, valueEnd, expiresAt, tag, stamp] = write
    const text = toText(keySource, keyStart, keyEnd)
    this.#live(text)
    this.#marks?.notePut(keySource, keyStart, keyEnd)
    const records = this.#writableRecords()
    if (!records.has(text)) this.#sorted = undefined
    // Avoid `slice`, which on a Buffer returns a view instead of a copy.
    const value = new Uint8Array(valueSource.subarray(valueStart, valueEnd))
    const stored = { value, sequence: ++this.#sequence, expiresAt, tag, stamp }
    records.set(text, stored)
    this.#bytesWritten += text.length + value.length
    const key = new Uint8Array(keySource.subarray(keyStart, keyEnd))
    this.#changed({ type: 'put', ...entryOf(stored, key, new Uint8Array(value)), batchEnd: false })
    return this.#sequence
  }

  putSync(key: Uint8Array, value: Uint8Array, options: WriteOptions = {}): number {
    checkKey(key)
    checkValue(value)
    checkWriteOptions(options)
    const { expiresAt = 0, tag = 0 } = options
    return this.putFrom(key, 0, key.length, value, 0, value.length, expiresAt, tag, checkedStamp(options))
  }

  async put(key: Uint8Array, value: Uint8Array, options?: WriteOptions): Promise<number> {
    return this.putSync(key, value, options)
  }

  deleteFrom(source: Uint8Array, start: number, end: number): number {
    checkKeyLength(end - start)
    this.#checkOpen()
    this.writeListener?.onKey(source, start, end, 0)
    return this.#commits === undefined ? this.#delete(source, start, end) : this.#commits.delete(source, start, end)
  }

  #delete(source: Uint8Array, start: number, end: number): number {
    const text = toText(source, start, end)
    this.#live(text)
    if (this.#writableRecords().delete(text)) this.#sorted = undefined
    this.#sequence++
    this.#changed({ type: 'delete', key: toBytes(text), sequence: this.#sequence, batchEnd: false })
    return this.#sequence
  }

  deleteSync(key: Uint8Array): number {
    checkKey(key)
    return this.deleteFrom(key, 0, key.length)
  }

  async delete(key: Uint8Array): Promise<number> {
    return this.deleteSync(key)
  }

  deleteRangeSync(range: KeyRange): number {
    checkDeletedRange(range)
    this.#checkOpen()
    const interval = keysWithin(scanRange(range))
    if (interval === undefined) return this.#sequence
    const { lower, upper } = interval
    this.writeListener?.onRange(lower, upper)
    return this.#commits === undefined ? this.#deleteRange(lower, upper) : this.#commits.deleteRange(lower, upper)
  }

  #deleteRange(lower: Uint8Array, upper: Uint8Array | undefined): number {
    const interval = { lower, upper }
    const records = this.#writableRecords()
    for (const text of keysIn(records.keys(), interval)) records.delete(text)
    this.#sorted = undefined
    this.#sequence++
    const deleted = { gte: interval.lower, ...(interval.upper && { lt: interval.upper }) }
    this.#changed({ type: 'deleteRange', range: deleted, sequence: this.#sequence, batchEnd: false })
    return this.#sequence
  }

  #changed(change: Change): void {
    this.#changes.add({ ...change, batchEnd: this.#atomicDepth === 0 })
    if (this.#atomicDepth === 0) this.#feed.wake()
  }

  async deleteRange(range: KeyRange): Promise<number> {
    return this.deleteRangeSync(range)
  }

  writeSync(batch: readonly BatchOperation[]): number {
    this.#checkOpen()
    for (const operation of batch) {
      checkBatchType(operation)
      checkKey(operation.key)
      if (operation.type === 'delete') continue
      checkValue(operation.value)
      checkExpiresAt(operation.expiresAt ?? 0)
      checkTag(operation.tag ?? 0)
      checkedStamp(operation)
    }
    this.atomic(() => {
      for (const operation of batch) {
        if (operation.type === 'delete') this.deleteSync(operation.key)
        else this.putSync(operation.key, operation.value, operation)
      }
    })
    return this.#sequence
  }

  async write(batch: readonly BatchOperation[]): Promise<number> {
    return this.writeSync(batch)
  }

  atomic<T>(apply: () => T): T {
    this.#checkOpen()
    return this.#commits === undefined ? this.#atomic(apply) : this.#commits.atomic(apply)
  }

  #atomic<T>(apply: () => T): T {
    const before = this.#records
    const shared = this.#shared
    this.#shared = true
    const sequence = this.#sequence
    this.#atomicDepth++
    try {
      const result = applySync(apply)
      if (this.#records === before) this.#shared = shared
      if (this.#atomicDepth === 1 && this.#sequence > sequence) {
        this.#changes.endBatch()
        this.#feed.wake()
      }
      return result
    } catch (error) {
      this.#records = before
      this.#shared = shared
      this.#sorted = undefined
      this.#sequence = sequence
      this.#changes.rollBack(sequence)
      throw error
    } finally {
      this.#atomicDepth--
    }
  }

  #admitMaintenance(operation: string): void {
    this.#checkOpen()
    if (this.#atomicDepth > 0)
      throw new TypeError(`${operation}() cannot be called inside an atomic batch: call it before or after`)
  }

  async clear(...args: []): Promise<void> {
    checkClear(args)
    this.#admitMaintenance('clear')
    this.deleteRangeSync({})
  }

  durable(): undefined {}
  backpressure(): undefined {}
  async sync(): Promise<void> {
    this.#checkOpen()
  }

  snapshot(): Snapshot {
    this.#admitMaintenance('snapshot')
    this.#shared = true
    return this.#snapshots.open(this.#sequence, this.#records)
  }

  /** Returns the total size of the keys and values in the range. */
  approximateSize(range: KeyRange): number {
    checkRange(range)
    this.#checkOpen()
    let bytes = 0
    for (const text of keysIn(this.#records.keys(), scanRange(range)))
      bytes += text.length + this.#records.get(text)!.value.length
    return bytes
  }

  changes(since: number, options: ChangesOptions = {}): Changes {
    checkChanges(since, options)
    this.#admitMaintenance('changes')
    this.#changes.check(since)
    return this.#feed.changes(since, options)
  }

  compareKeys(a: Uint8Array, b: Uint8Array): number {
    return compareBytes(a, b)
  }

  scan(options: ScanOptions & ReadOptions = {}): Scan {
    checkScan(options)
    const entries = this.#entries(options, this.#recordsAt(options))
    return scanFromIterator(
      (function* (): Generator<Entry, undefined> {
        yield* entries
      })(),
    )
  }

  borrowRange(options: ScanOptions & ReadOptions = {}): Iterable<BorrowedEntry> {
    return asBorrowed(this.scan(options))
  }

  #sortedKeys(records: Records): readonly string[] {
    if (records !== this.#records) return sorted(records.keys())
    this.#sorted ??= sorted(records.keys())
    return this.#sorted
  }

  #entries(options: ScanOptions, records: Records): Entry[] {
    const range = scanRange(options)
    const hidesDerived = this.#commits !== undefined && !isWithinDerived(range)
    const all = keysIn(this.#sortedKeys(records), range)
    const keys = hidesDerived ? all.filter((text) => text < derivedTexts.gte || text >= derivedTexts.lt) : all
    if (options.reverse) keys.reverse()
    const found: Entry[] = []
    for (const text of keys) {
      if (found.length >= (options.limit ?? Infinity)) break
      const stored = this.#live(text, records)
      if (stored === undefined) continue
      found.push(entryOf(stored, toBytes(text), options.keysOnly ? new Uint8Array(0) : stored.value.slice()))
    }
    return found
  }

  async ingest(records: Iterable<IngestRecord> | AsyncIterable<IngestRecord>, options?: AbortOptions): Promise<number> {
    this.#admitMaintenance('ingest')
    const signal = checkedSignal(options)
    signal?.throwIfAborted()
    const all: [text: string, stored: StoredRecord][] = []
    const stampOf = this.#commits?.beginIngest() ?? checkedStamp
    for await (const record of records) {
      signal?.throwIfAborted()
      checkWriteOptions(record)
      const { key, value, expiresAt = 0, tag = 0 } = record
      checkKey(key)
      checkValue(value)
      checkExpiresAt(expiresAt)
      checkTag(tag)
      const stamp = stampOf(record)
      const text = toText(key)
      const last = all.at(-1)?.[0]
      if (last !== undefined && last >= text)
        throw new RangeError(
          `ingest() needs ascending keys without duplicates: ${JSON.stringify(text)} came after ${JSON.stringify(last)}`,
        )
      all.push([text, { value: new Uint8Array(value), sequence: 0, expiresAt, tag, stamp }])
    }
    this.#checkOpen()
    if (all.length === 0) return this.#sequence
    this.catalog.beginReset()()
    this.catalog.rebuildIndexes(toBytes(all[0]![0]), toBytes(all.at(-1)![0]))
    this.#sequence++
    this.#changes.discardUpTo(this.#sequence)
    this.#marks?.clear()
    this.writeListener?.onRange(toBytes(all[0]![0]))
    const writable = this.#writableRecords()
    for (const [text, stored] of all) writable.set(text, { ...stored, sequence: this.#sequence })
    this.#sorted = undefined
    this.#feed.wake()
    return this.#sequence
  }

  async checkpoint(): Promise<void> {
    this.#checkOpen()
    throw new TypeError('an in-memory store has no files for a checkpoint: copy its records instead')
  }

  async flush(options?: AbortOptions): Promise<void> {
    checkedSignal(options)?.throwIfAborted()
    this.#admitMaintenance('flush')
  }

  async compactRange(options: CompactOptions = {}): Promise<void> {
    checkRange(options)
    checkedSignal(options)?.throwIfAborted()
    this.#admitMaintenance('compactRange')
  }

  async raiseFormat(): Promise<void> {
    this.#admitMaintenance('raiseFormat')
  }

  get liveBytes(): number {
    return 0
  }

  stats(): StoreStats {
    return {
      sequence: this.#sequence,
      keysEstimate: this.#records.size,
      diskBytes: 0,
      memoryBytes: 0,
      readOnlyReason: undefined,
      writesRefused: undefined,
      details: {},
    }
  }

  async verify(options?: AbortOptions): Promise<VerifyReport> {
    checkedSignal(options)?.throwIfAborted()
    this.#checkOpen()
    return { files: 0, bytes: 0, records: this.#records.size, errors: [], unusable: [] }
  }

  async close(): Promise<void> {
    this.#closed = true
    this.#feed.close()
    this.catalog.stop()
    this.catalog.close(true)
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }
}

const sorted = (keys: Iterable<string>) => [...keys].sort((a, b) => (a < b ? -1 : a > b ? 1 : 0))

function keysIn(keys: Iterable<string>, { lower, upper }: KeyInterval): string[] {
  const lowerText = lower === undefined ? '' : toText(lower)
  const upperText = upper && toText(upper)
  return [...keys].filter((text) => text >= lowerText && (upperText === undefined || text < upperText))
}

function* asBorrowed(entries: Iterable<Entry>): Generator<BorrowedEntry, undefined> {
  const found = new RecordView()
  const borrowed = newBorrowed()
  for (const entry of entries) {
    found.setFromEntry(entry)
    yield found.fillBorrowedEntry(borrowed, false)
  }
}
