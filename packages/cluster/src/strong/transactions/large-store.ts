import {
  type BorrowedRecord,
  compareBytes,
  type Entry,
  isPageKey,
  LimitError,
  type ScanOptions,
  type WriteOptions,
} from '@caskade/engine'
import { Batches } from '@caskade/engine/internal'
import { firstIndex } from '../../port/first-index.js'
import { entryOf, notLent, type PartitionStore } from '../journal/command-view.js'
import { keyText } from '../journal/pending-writes.js'
import { collectionOfHead, FetchedRecords } from './fetched-records.js'
import type { LargeJob, LargeRunEvent, RecordRequest, RecordResponse } from './large-run.js'
import { divideWrites, type WriteRules, type WriteSet } from './large-writes.js'
import { ListedKeys } from './listed-keys.js'
import { MissingKeys } from './missing-keys.js'

export interface LargeRules extends WriteRules {
  /** Maximum number of bytes that a command may read. The same limit applies separately to its writes. */
  readonly bytesMax: number
}

/** Estimated memory of a write, excluding its key and value. */
const writeBytes = 100

/**
 * Threshold for switching to lock-free reads of a command's undeclared keys. At first, a key that has not been fetched
 * appears absent to the command. If an execution asks for fewer unfetched keys than this, it has probably stopped early
 * because they seemed absent. Later executions then read unfetched keys without locks, to discover more of the keys
 * that the command needs.
 */
const fewKeys = 64

/** How one execution of a command handles the keys that the command has not declared (transactions.md, rule 18). */
interface KeyPlan {
  /**
   * Number of undeclared keys that one execution of the command locks and fetches as soon as it uses them. Any further
   * keys are put on a list, and are fetched before the command is executed again. Some keys must be fetched
   * immediately, or a script that picks random key names would never finish.
   */
  readonly awaited: number
  /**
   * Whether an execution of the command reads undeclared keys without locks, once it has locked the first `awaited` of
   * them. If false, those further keys appear absent, which needs no round trip.
   */
  readonly readsGuesses: boolean
}

/**
 * Executes a command in the worker thread repeatedly, until an execution uses only keys that are locked and fetched.
 * `fetch` blocks the thread, and the keys in its request are valid only until it returns.
 */
export function runLarge(
  job: LargeJob,
  rules: LargeRules,
  fetch: (request: RecordRequest) => RecordResponse,
  run: (store: PartitionStore) => Uint8Array,
): Exclude<LargeRunEvent, RecordRequest> {
  const fetched = new FetchedRecords(fetch, rules.bytesMax / 4)
  for (let keys = job.keys, plan: KeyPlan = { awaited: 4, readsGuesses: false }; ;) {
    fetched.fetchKeys(keys)
    // Give each execution of the command a new, empty cache of range scan results (`ListedKeys`). The results of an
    // earlier execution could list a key that expired before its record was fetched.
    const store = new LargeStore(job, fetched, new ListedKeys(fetch), plan, rules.bytesMax)
    try {
      const reply = run(store)
      if (store.missing.size === 0) {
        const writes = store.isTooLong ? undefined : divideWrites(store, fetched, rules)
        return writes === undefined ? { kind: 'too long' } : { kind: 'done', reply, ...writes }
      }
    } catch (error) {
      if (store.isTooLong) return { kind: 'too long' }
      if (error !== notLent) throw error
    }
    keys = store.missing.keys
    plan = { awaited: 2 * plan.awaited, readsGuesses: plan.readsGuesses || keys.length < fewKeys }
  }
}

/**
 * For a command in a worker thread, iterates over the stored keys in a range of the partition that will commit the
 * command. The command's own writes are not included. No other command writes to that partition until this one ends.
 */
export function storedKeys(store: PartitionStore, range: ScanOptions): Iterable<Entry> {
  const { missing, listed } = store as LargeStore
  missing.hasListed = true
  return listed.within(range)
}

/**
 * The store for one execution of a command in a worker thread. Reads go through `FetchedRecords`, and writes are
 * buffered in memory.
 */
class LargeStore implements PartitionStore {
  readonly isSpanning: boolean
  readonly nowMs: number
  readonly batches = new Batches()
  readonly missing: MissingKeys
  readonly listed: ListedKeys
  readonly written: WriteSet = new Map()
  /**
   * The callback that the command has registered with `afterCommit`. This class never calls it, but only stores it so
   * that `hasEffect` can tell that one was registered. Calling it is left to the code that runs the command.
   */
  effect: (() => void) | undefined
  readonly #version: number
  readonly #fetched: FetchedRecords
  readonly #bytesMax: number
  /** Undo log: for each write, the previous value in `written`. */
  readonly #undoLog: [name: string, record: BorrowedRecord | null | undefined][] = []
  /** The sorted keys of the first `#sortedCount` writes in `#undoLog`, excluding the B-tree pages of collections. */
  readonly #sorted: Uint8Array[] = []
  #sortedCount = 0
  readonly #guesses: Map<string, BorrowedRecord | undefined> | undefined
  #immediateLocksLeft: number
  /** Estimated memory, in bytes, of the command's buffered writes and of the values that it has read without locks. */
  #writtenBytes = 0

  constructor(job: LargeJob, fetched: FetchedRecords, listed: ListedKeys, plan: KeyPlan, bytesMax: number) {
    this.isSpanning = job.isSpanning
    this.nowMs = job.nowMs
    this.missing = new MissingKeys(fetched.keyCount)
    this.#version = job.version
    this.#fetched = fetched
    this.listed = listed
    this.#immediateLocksLeft = plan.awaited
    this.#guesses = plan.readsGuesses ? new Map() : undefined
    this.#bytesMax = bytesMax
  }

  get hasWritten(): boolean {
    return this.written.size > 0
  }

  get isTooLong(): boolean {
    return Math.max(this.#fetched.usedBytes, this.#writtenBytes) > this.#bytesMax
  }

  #need(name: string, key: Uint8Array, isWrite: boolean): void {
    const fetched = this.#fetched
    if (this.isTooLong) throw new LimitError('the command reads or writes too much data: split it')
    if (fetched.has(name)) return
    if (isPageKey(key)) {
      if (!isWrite) fetched.fetchPage(key)
    } else if (this.#immediateLocksLeft-- > 0) fetched.fetchKeys([Buffer.from(key)])
    else if (this.#guesses === undefined || isWrite || this.#guesses.has(name)) this.missing.add(name)
    else this.#guess(name, Buffer.from(key))
  }

  #guess(name: string, key: Uint8Array): void {
    const record = this.#fetched.guess(key)
    // A collection (hash, list and so on) is stored as a root record plus B-tree pages. If this record is such a root,
    // lock the key after all, because only a lock keeps the pages consistent with the root.
    if (record !== undefined && collectionOfHead(key, record) !== undefined) return void this.#fetched.fetchKeys([key])
    this.missing.add(name)
    this.#guesses!.set(name, record)
    this.#writtenBytes += record === undefined ? 0 : record.valueEnd - record.valueStart
  }

  borrow(source: Uint8Array, start: number, end: number): BorrowedRecord | undefined {
    const name = keyText(source, start, end)
    const written = this.written.get(name)
    if (written === null) return undefined
    if (written !== undefined) return written.expiresAt !== 0 && written.expiresAt <= this.nowMs ? undefined : written
    this.#need(name, source.subarray(start, end), false)
    return this.#fetched.get(name) ?? this.#guesses?.get(name)
  }

  getEntry(key: Uint8Array): Entry | undefined {
    const record = this.borrow(key, 0, key.length)
    return record && entryOf(key, record)
  }

  /**
   * Returns the sorted keys that this execution of the command has written. The result may include keys whose writes
   * were rolled back.
   */
  unappliedKeys(): Uint8Array[] {
    const sorted = this.#sorted
    const names = this.#undoLog.slice(this.#sortedCount).map(([name]) => name)
    for (const name of names.sort()) {
      const key = Buffer.from(name, 'latin1')
      if (isPageKey(key)) continue
      const at = firstIndex(sorted, (other) => compareBytes(other, key) < 0)
      if (at === sorted.length || !key.equals(sorted[at]!)) sorted.splice(at, 0, key)
    }
    this.#sortedCount = this.#undoLog.length
    return sorted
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
  ): number {
    const bytes = Buffer.from(valueSource.subarray(valueStart, valueEnd))
    const record = { bytes, valueStart: 0, valueEnd: bytes.length, sequence: 0, expiresAt, tag, stamp: this.#version }
    return this.#write(keySource.subarray(keyStart, keyEnd), record)
  }

  putSync(key: Uint8Array, value: Uint8Array, options?: WriteOptions): number {
    return this.putFrom(key, 0, key.length, value, 0, value.length, options?.expiresAt ?? 0, options?.tag ?? 0)
  }

  deleteFrom(source: Uint8Array, start: number, end: number): number {
    return this.#write(source.subarray(start, end), null)
  }

  deleteSync(key: Uint8Array): number {
    return this.#write(key, null)
  }

  #write(key: Uint8Array, record: BorrowedRecord | null): number {
    const name = keyText(key, 0, key.length)
    this.#need(name, key, true)
    this.#writtenBytes += writeBytes + key.length + (record?.valueEnd ?? 0)
    this.#undoLog.push([name, this.written.get(name)])
    this.written.set(name, record)
    return this.#version
  }

  atomic<T>(apply: () => T): T {
    const { length } = this.#undoLog
    try {
      return apply()
    } catch (error) {
      if (this.#undoLog.length > length) this.batches.rollBack()
      this.#sortedCount = Math.min(this.#sortedCount, length)
      for (const [name, record] of this.#undoLog.splice(length).reverse()) {
        if (record === undefined) this.written.delete(name)
        else this.written.set(name, record)
      }
      throw error
    }
  }

  afterCommit(effect: () => void): void {
    this.effect = effect
  }

  postpone(): never {
    throw new Error('internal error: postpone() must not be called for a command in the worker thread')
  }
}
