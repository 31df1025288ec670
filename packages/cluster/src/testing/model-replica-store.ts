import { firstIndex } from '../port/first-index.js'
import {
  type DiscardedPage,
  entriesPartition,
  type KeyedRecord,
  type NamedBytes,
  type RecordBatch,
  type RecordLoad,
  type RecordVisitor,
  type ReplicaStore,
  type VisitedRange,
} from '../store/replica-store.js'
import { StoreError } from '../store/store-error.js'

const metaPartition = 0xffff

interface StoredRecord {
  key: Uint8Array
  record: Uint8Array
  /** Reads of this record throw CASKADE_CORRUPTION until it is written again. */
  isCorrupt: boolean
}

/** Restores a record to its state before the write with the number `lsn`. */
interface Undo {
  lsn: number
  partition: number
  name: string
  before: StoredRecord | undefined
}

/**
 * An in-memory `ReplicaStore` for tests, with simulated disk faults. Like a disk, it outlives the node: after `crash`,
 * pass it to the node's next process.
 *
 * It holds the records, and an undo entry for each write that is not yet durable.
 */
export class ModelReplicaStore implements ReplicaStore {
  /** If true, the disk is completely full, and all writes throw CASKADE_DISK_FULL. Reads still work. */
  full = false
  /**
   * Simulates a nearly full disk. With `'margin'`, `refusesValues` is true but all writes succeed. With `'reserve'`,
   * `put` also throws CASKADE_DISK_FULL.
   */
  shortage: 'margin' | 'reserve' | undefined
  /** If true, `sync` does not make writes durable until the test calls `becomeDurable`. */
  slow = false
  forgotWrites: boolean | undefined = false
  /** Number of durable record writes that `losePower` has undone. */
  forgottenWrites = 0
  /** Number of records that scans have returned. */
  scanned = 0
  /**
   * If set, records start out uncached and must be loaded from disk. The function is called for each load, with a
   * callback that completes the load.
   */
  loadLater: ((end: () => void) => void) | undefined
  /** Number of `borrow` calls that would have blocked on the disk, because the record was not loaded first. */
  blockingReads = 0
  /** Number of `prepareScan` calls left until the store counts as sorted, so that a scan would not block. */
  sortStepsLeft = 0
  /**
   * Number of scans that would have blocked, because they began before `prepareScan` had finished sorting the store.
   */
  blockingScans = 0
  /** Called after a record was written, but not for metadata, marks or index entries. The bytes are not borrowed. */
  onPut: ((partition: number, key: Uint8Array, record: Uint8Array) => void) | undefined
  readonly #loaded = new Set<string>()
  #borrowed: Uint8Array | undefined
  #readOnly = false
  #lsn = 0
  #durableLsn = 0
  #syncWanted = 0
  #lostUnsynced = false
  readonly #partitions = new Map<number, Map<string, StoredRecord>>()
  /** Each partition's keys in sorted order. Built by a scan, and invalidated when a key is added or removed. */
  readonly #sorted = new Map<number, string[]>()
  readonly #undo: Undo[] = []
  /** After `deferFsyncs`: the LSN of the latest metadata write that must be fsynced, and the LSN up to which all is. */
  #fsync: { wanted: number; done: number } | undefined

  get ticket(): number {
    return this.#lsn
  }

  get durableTicket(): number {
    return this.#durableLsn
  }

  get lostUnsynced(): boolean {
    return this.#lostUnsynced
  }

  /** Size of all keys and records, without metadata. */
  get bytes(): number {
    let bytes = 0
    for (const [partition, records] of this.#partitions)
      if (partition !== metaPartition)
        for (const { key, record } of records.values()) bytes += key.length + record.length
    return bytes
  }

  /** The LSN up to which a sync was requested. */
  get syncWantedLsn(): number {
    return this.#syncWanted
  }

  get(partition: number, key: Uint8Array): Uint8Array | undefined {
    this.#borrowed?.fill(0xee)
    const stored = this.#partitions.get(partition)?.get(nameOf(key))
    return stored === undefined ? undefined : copyOf(readable(stored, partition))
  }

  /** For checkers: returns a record even if it is corrupt, and has no effect on the store. */
  peek(partition: number, key: Uint8Array): Uint8Array | undefined {
    return this.#partitions.get(partition)?.get(nameOf(key))?.record
  }

  /** Like `peek`, for all records of a partition, in no order. */
  peekAll(partition: number): KeyedRecord[] {
    return [...(this.#partitions.get(partition)?.values() ?? [])]
  }

  /** Returns bytes that the next read or write overwrites, so that tests detect any later use of them. */
  borrow(partition: number, key: Uint8Array): Uint8Array | undefined {
    if (this.#isCold(key)) this.blockingReads++
    this.#borrowed = this.get(partition, key)
    return this.#borrowed
  }

  /** Tests replace it to throttle the store. */
  isThrottled = (): boolean => false

  get needsLoads(): boolean {
    return this.loadLater !== undefined
  }

  load(_partition: number, key: Uint8Array): RecordLoad | undefined {
    if (!this.#isCold(key)) return undefined
    const name = nameOf(key)
    const load: RecordLoad = {}
    this.loadLater!(() => {
      this.#loaded.add(name)
      load.onEnd?.()
    })
    return load
  }

  #isCold(key: Uint8Array): boolean {
    return this.needsLoads && !this.#loaded.has(nameOf(key))
  }

  get refusesValues(): boolean {
    return this.shortage !== undefined
  }

  put(partition: number, key: Uint8Array, record: Uint8Array): void {
    this.#checkWritable()
    if (this.shortage === 'reserve') throw new StoreError('CASKADE_DISK_FULL', 'values are refused: delete some')
    this.putReserved(partition, key, record)
  }

  putReserved(partition: number, key: Uint8Array, record: Uint8Array): void {
    this.#checkWritable()
    const stored = { key: copyOf(key), record: copyOf(record), isCorrupt: false }
    this.#set(++this.#lsn, partition, nameOf(key), stored)
    if (partition < entriesPartition) this.onPut?.(partition, stored.key, stored.record)
  }

  remove(partition: number, key: Uint8Array): void {
    this.#checkWritable()
    const name = nameOf(key)
    if (this.#partitions.get(partition)?.has(name)) this.#set(++this.#lsn, partition, name, undefined)
  }

  removeBlindly(partition: number, key: Uint8Array): void {
    this.#checkWritable()
    this.#set(++this.#lsn, partition, nameOf(key), undefined)
  }

  putAll({ source, count, partitions, keyStarts, keyEnds, records }: RecordBatch): void {
    this.atomic(() => {
      for (let i = 0; i < count; i++) this.put(partitions[i]!, source.subarray(keyStarts[i], keyEnds[i]), records[i]!)
    })
  }

  atomic(apply: () => void): void {
    const first = this.#undo.length
    try {
      apply()
    } catch (error) {
      for (const { partition, name, before } of this.#undo.splice(first).reverse())
        this.#setRecord(partition, name, before)
      throw error
    }
    for (const undo of this.#undo.slice(first)) undo.lsn = this.#lsn
  }

  scan(partition: number, after: Uint8Array | undefined, limit: number, prefix?: Uint8Array): KeyedRecord[] {
    if (this.sortStepsLeft > 0) this.blockingScans++
    const found: KeyedRecord[] = []
    const names = this.#namesOf(partition)
    const start = prefix === undefined ? '' : nameOf(prefix)
    const first = Math.max(firstNotBefore(names, start), after === undefined ? 0 : firstAfter(names, nameOf(after)))
    for (let i = first; found.length < limit && names[i]?.startsWith(start); i++) {
      const stored = this.#partitions.get(partition)!.get(names[i]!)!
      found.push({ key: copyOf(stored.key), record: copyOf(readable(stored, partition)) })
    }
    this.scanned += found.length
    return found
  }

  visit(
    partition: number,
    after: Uint8Array | undefined,
    prefix: Uint8Array,
    visitor: RecordVisitor,
  ): Uint8Array | undefined {
    for (let from = after; ;) {
      const [next] = this.scan(partition, from, 1, prefix)
      if (next === undefined) return undefined
      from = copyOf(next.key)
      if (!visitor(next.key, next.record)) return from
      for (const borrowed of [next.key, next.record]) borrowed.fill(0xee)
    }
  }

  visitRange(partition: number, { gte, lt, reverse }: VisitedRange, visitor: RecordVisitor): Uint8Array | undefined {
    const all = this.#namesOf(partition)
    const names = all.slice(firstNotBefore(all, nameOf(gte)), firstNotBefore(all, nameOf(lt)))
    for (const name of reverse ? names.reverse() : names) {
      const stored = this.#partitions.get(partition)!.get(name)!
      if (!visitor(copyOf(stored.key), copyOf(readable(stored, partition)))) return copyOf(stored.key)
    }
    return undefined
  }

  prepareScan(): boolean {
    this.sortStepsLeft = Math.max(0, this.sortStepsLeft - 1)
    return this.sortStepsLeft === 0
  }

  discardDamaged(partition: number, after: Uint8Array | undefined, limit: number): DiscardedPage {
    const names = this.#namesOf(partition)
    const first = after === undefined ? 0 : firstAfter(names, nameOf(after))
    const page = names.slice(first, first + limit).map((name) => this.#partitions.get(partition)!.get(name)!)
    const damaged = page.filter(({ isCorrupt }) => isCorrupt)
    for (const { key } of damaged) this.remove(partition, key)
    return { ranges: damaged.length, last: page.length < limit ? undefined : page.at(-1)!.key }
  }

  dropPartition(partition: number, prefix: Uint8Array = new Uint8Array(0)): void {
    this.#checkWritable()
    this.#lsn++
    for (const name of this.#namesOf(partition))
      if (name.startsWith(nameOf(prefix))) this.#set(this.#lsn, partition, name, undefined)
  }

  getMeta(name: string): Uint8Array | undefined {
    return this.get(metaPartition, latin1(name))
  }

  putMeta(name: string, bytes: Uint8Array): void {
    this.putReserved(metaPartition, latin1(name), bytes)
    if (this.#fsync !== undefined && !/^(hint|hidden)\//.test(name)) this.#fsync.wanted = this.#lsn
  }

  removeMeta(name: string): void {
    this.remove(metaPartition, latin1(name))
  }

  scanMeta(prefix: string, after: string | undefined, limit: number): NamedBytes[] {
    const names = this.#namesOf(metaPartition)
    if (this.sortStepsLeft > 0) this.blockingScans++
    const found: NamedBytes[] = []
    const first = after !== undefined && after >= prefix ? firstAfter(names, after) : firstNotBefore(names, prefix)
    for (let i = first; i < names.length && found.length < limit && names[i]!.startsWith(prefix); i++)
      found.push({ name: names[i]!, bytes: this.getMeta(names[i]!)! })
    return found
  }

  sync(): void {
    this.#syncWanted = this.#lsn
    if (!this.slow) this.becomeDurable()
  }

  /** Makes all writes durable for which `sync` was called, or those up to `lsn`. */
  becomeDurable(lsn = this.#syncWanted): void {
    if (this.#readOnly) return
    this.#durableLsn = Math.max(this.#durableLsn, Math.min(lsn, this.#syncWanted))
    const fsync = this.#fsync
    if (fsync !== undefined && fsync.done < fsync.wanted) fsync.done = this.#durableLsn
    const keptLsn = fsync?.done ?? this.#durableLsn
    if (keptLsn > 0) this.forgotWrites = false
    let durableCount = 0
    while (durableCount < this.#undo.length && this.#undo[durableCount]!.lsn <= keptLsn) durableCount++
    this.#undo.splice(0, durableCount)
  }

  /** Until the next open, only metadata causes an fsync. Other durable writes can then be lost with `losePower`. */
  deferFsyncs(): void {
    this.#fsync ??= { wanted: 0, done: this.#durableLsn }
  }

  /** Like `crash`, but after `deferFsyncs` it also undoes the durable writes since the last fsync. */
  losePower(): void {
    if (this.#fsync === undefined) return void this.crash()
    const forgotten = this.#undo.filter(({ lsn, partition }) => lsn <= this.#durableLsn && partition < entriesPartition)
    this.forgottenWrites += forgotten.length
    this.#durableLsn = this.#fsync.done
    this.crash()
    this.forgotWrites = true
  }

  /** Simulates a failed fsync. Writes then throw CASKADE_READ_ONLY, and `durableTicket` stops advancing. */
  failSync(): void {
    this.#readOnly = true
  }

  /**
   * Simulates a power loss and the next open. Durable writes survive, as do later writes up to `survivingLsn`, because
   * a disk may have written more than it acknowledged. Ends a simulated full disk (`full`), slow fsyncs (`slow`) and a
   * failed fsync. Corrupt records and a nearly full disk (`shortage`) remain.
   */
  crash(survivingLsn = this.#durableLsn): void {
    const last = Math.max(this.#durableLsn, Math.min(survivingLsn, this.#lsn))
    for (let undo = this.#undo.pop(); undo !== undefined; undo = this.#undo.pop())
      if (undo.lsn > last) this.#setRecord(undo.partition, undo.name, undo.before)
    this.#reopen(true)
  }

  /** Simulates a clean stop and the next open. Nothing is lost. */
  restart(): void {
    if (this.#readOnly) this.crash()
    else {
      this.#undo.length = 0
      this.#reopen(false)
    }
  }

  /** Replaces the disk by an empty one. */
  wipe(): void {
    this.#partitions.clear()
    this.#sorted.clear()
    this.#undo.length = 0
    this.#reopen(true)
  }

  /**
   * Corrupts the key's record, so that reads of it throw CASKADE_CORRUPTION until it is written again. Returns false if
   * the key has no record.
   */
  corrupt(partition: number, key: Uint8Array): boolean {
    const stored = this.#partitions.get(partition)?.get(nameOf(key))
    if (stored !== undefined) stored.isCorrupt = true
    return stored !== undefined
  }

  /**
   * Takes a snapshot of the records, as if they were flushed to tables. The returned function simulates later
   * corruption of the log: each key that has changed since reverts to its flushed record if `isLost` returns true.
   */
  flush(): (isLost: () => boolean) => void {
    const flushed = new Map(this.partitions().map((each) => [each, new Map(this.#partitions.get(each))]))
    return (isLost) => {
      for (const partition of new Set([...flushed.keys(), ...this.partitions()])) {
        const [before, now] = [flushed.get(partition), this.#partitions.get(partition)]
        for (const name of new Set([...(before?.keys() ?? []), ...(now?.keys() ?? [])]))
          if (before?.get(name) !== now?.get(name) && isLost())
            this.#set(++this.#lsn, partition, name, before?.get(name))
      }
    }
  }

  /** Copies the disk. The returned function puts the copy back, while the node is down. */
  snapshot(): () => void {
    const copy = [...this.#partitions].map(([number, records]) => [number, new Map(records)] as const)
    // A node that has written since its last open is running, and its copy has no mark of a clean stop.
    const lostUnsynced = this.#lsn > 0 || this.#lostUnsynced
    return () => {
      this.wipe()
      for (const [number, records] of copy) this.#partitions.set(number, new Map(records))
      this.#lostUnsynced = this.forgotWrites = lostUnsynced
    }
  }

  /** The partitions that are not empty, ascending. */
  partitions(): number[] {
    return [...this.#partitions.keys()].filter((partition) => partition !== metaPartition).sort((a, b) => a - b)
  }

  #checkWritable(): void {
    this.#borrowed?.fill(0xee)
    if (this.#readOnly) throw new StoreError('CASKADE_READ_ONLY', 'a sync has failed: restart the node')
    if (this.full) throw new StoreError('CASKADE_DISK_FULL', 'the disk is full: free some space')
  }

  #set(lsn: number, partition: number, name: string, stored: StoredRecord | undefined): void {
    this.#undo.push({ lsn, partition, name, before: this.#partitions.get(partition)?.get(name) })
    this.#setRecord(partition, name, stored)
  }

  #setRecord(partition: number, name: string, stored: StoredRecord | undefined): void {
    let records = this.#partitions.get(partition)
    if ((records?.has(name) ?? false) !== (stored !== undefined)) this.#sorted.delete(partition)
    if (stored === undefined) {
      records?.delete(name)
      if (records?.size === 0) this.#partitions.delete(partition)
      return
    }
    if (records === undefined) {
      records = new Map()
      this.#partitions.set(partition, records)
    }
    records.set(name, stored)
  }

  #namesOf(partition: number): string[] {
    let names = this.#sorted.get(partition)
    if (names === undefined) {
      names = [...(this.#partitions.get(partition)?.keys() ?? [])].sort((a, b) => (a < b ? -1 : 1))
      this.#sorted.set(partition, names)
    }
    return names
  }

  #reopen(lostUnsynced: boolean): void {
    this.#lsn = 0
    this.#durableLsn = 0
    this.#syncWanted = 0
    this.#fsync = undefined
    this.#lostUnsynced = lostUnsynced
    this.#loaded.clear()
    this.#readOnly = false
    this.full = false
    this.slow = false
  }
}

/** Converts a key to a string with one character per byte, which sorts like the bytes. */
const nameOf = (key: Uint8Array): string => Reflect.apply(String.fromCharCode, undefined, key)

/** Copies bytes. `slice` would not do, because on a Buffer it returns a view. */
const copyOf = (bytes: Uint8Array) => new Uint8Array(bytes)

const latin1 = (name: string) => Buffer.from(name, 'latin1')

function readable(stored: StoredRecord, partition: number): Uint8Array {
  if (stored.isCorrupt)
    throw new StoreError('CASKADE_CORRUPTION', `a record of partition ${partition} does not match its checksum`)
  return stored.record
}

const firstAfter = (names: readonly string[], name: string) => firstIndex(names, (each) => each <= name)
const firstNotBefore = (names: readonly string[], name: string) => firstIndex(names, (each) => each < name)
