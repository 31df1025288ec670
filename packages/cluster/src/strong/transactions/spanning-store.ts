import {
  type BorrowedRecord,
  collectionTypeOf,
  decodeHead,
  type Entry,
  isPageKey,
  type RecordLoader,
  type WriteOptions,
} from '@caskade/engine'
import { type CommandView, entryOf, notLent, type PartitionStore } from '../journal/command-view.js'
import { keyText } from '../journal/pending-writes.js'
import type { FetchedKeys, PartitionWrites } from '../journal/transaction-format.js'
import { WriteCursor, WriteListBuilder } from '../journal/write-list.js'
import { collectionOfHead } from './fetched-records.js'
import { MissingKeys } from './missing-keys.js'

interface FetchedKey {
  readonly key: Uint8Array
  readonly partition: number
  readonly isRead: boolean
  /** The record as the transaction's commands see it, including their own writes. */
  readonly record: BorrowedRecord | undefined
  readonly isWritten: boolean
}

const builder = new WriteListBuilder()

const membersOf = (record: BorrowedRecord | undefined): number =>
  record === undefined || collectionTypeOf(record.tag) === undefined
    ? 0
    : (decodeHead(record.bytes, record.valueStart, record.valueEnd).trees[0]?.count ?? 0)

/**
 * The store on which a transaction's commands run, at the one partition that executes them (the home). It combines that
 * partition's records with the records fetched from other partitions. `runStep` creates one for each `run` request.
 *
 * Writes to the home's keys go to its `CommandView`. Writes to fetched keys are buffered for `partitionWrites`, and the
 * versions that they return are the records' final versions only if the change history is on. A key that has not been
 * fetched is recorded in `missing`, and the execution is then discarded.
 */
export class SpanningStore implements PartitionStore {
  readonly isSpanning = true
  readonly missing: MissingKeys
  readonly #home: CommandView
  /**
   * Whether the coordinator has also locked and fetched keys of the partition that executes the transaction
   * (transactions.md, rule 14). Normally that partition's keys are read directly. If this is true, they must all be
   * fetched first, like the keys of any other partition.
   */
  readonly #isHomeFetched: boolean
  /**
   * The keys of the executing (home) partition that the commands have used. Stays empty if `#isHomeFetched` is true.
   */
  readonly #usedAtHome: string[] = []
  readonly #fetched = new Map<string, FetchedKey>()
  /** Undo log: for each write to a fetched key, the previous state of that key. */
  readonly #undoLog: [name: string, fetched: FetchedKey | undefined][] = []

  constructor(home: CommandView, fetched: readonly FetchedKeys[]) {
    this.#home = home
    this.missing = new MissingKeys(fetched.reduce((sum, { keys }) => sum + keys.length, 0))
    this.#isHomeFetched = fetched.some(({ partition }) => partition === home.partition)
    for (const { partition, keys, records } of fetched) {
      for (const { key, isRead } of keys)
        this.#fetched.set(keyText(key, 0, key.length), { key, partition, isRead, record: undefined, isWritten: false })
      const cursor = new WriteCursor().begin(records)
      while (cursor.next()) {
        const { bytes, keyStart, keyEnd, valueStart, valueEnd, expiresAt, tag, stamp } = cursor
        const name = keyText(bytes, keyStart, keyEnd)
        const record = { bytes, valueStart, valueEnd, sequence: 0, expiresAt, tag, stamp }
        // `records` may also contain B-tree pages of collections that were sent as read-ahead. Those pages are not
        // listed in `keys`.
        this.#fetched.set(name, {
          key: bytes.subarray(keyStart, keyEnd),
          partition,
          isRead: true,
          record,
          isWritten: false,
        })
      }
    }
  }

  unappliedKeys(): Uint8Array[] {
    return this.#home.unappliedKeys()
  }

  get nowMs(): number {
    return this.#home.nowMs
  }

  get loader(): RecordLoader | undefined {
    const { loader } = this.#home
    if (loader === undefined) return undefined
    const load: RecordLoader['load'] = (source, start, end) =>
      this.#fetched.has(keyText(source, start, end)) ? undefined : loader.load(source, start, end)
    return { ...loader, load }
  }

  /**
   * Prefetches the keys of the partition that executes the transaction. Other keys are not read from this node's store.
   */
  prefetch(source: Uint8Array, bounds: Int32Array, count: number): void {
    const home = this.#home
    const own: number[] = []
    for (let at = 0; at < 2 * count; at += 2)
      if (home.partitionOf(source, bounds[at]!, bounds[at + 1]!) === home.partition)
        own.push(bounds[at]!, bounds[at + 1]!)
    if (own.length > 2) home.prefetch(source, Int32Array.from(own), own.length / 2)
  }

  postpone(): void {
    this.#home.postpone()
  }

  deferAsLarge(): void {
    this.#home.deferAsLarge()
  }

  get #keysAtHome(): Uint8Array[] {
    return Array.from(new Set(this.#usedAtHome), (name) => Buffer.from(name, 'latin1')).filter((key) => !isPageKey(key))
  }

  /**
   * The keys to lock and fetch before the command runs again. These are the keys in `missing`, plus the keys that the
   * command has used in the executing partition, which must then be locked too. The latter are left out if only B-tree
   * pages are missing.
   */
  get neededKeys(): Uint8Array[] {
    const { keys } = this.missing
    return keys.every(isPageKey) ? keys : [...keys, ...this.#keysAtHome]
  }

  /**
   * The best partition in which to execute the transaction again: the one that holds the collection with the most
   * elements. The candidates are the current partition, and the partitions of the B-tree pages that the command needed
   * but did not have.
   */
  get bestHome(): number {
    const home = this.#home
    const pages = this.missing.keys.filter(isPageKey)
    if (pages.length === 0) return home.partition
    const candidates = new Set([home.partition, ...pages.map((key) => home.partitionOf(key, 0, key.length))])
    let best = { partition: home.partition, members: 0 }
    for (const key of this.#keysAtHome)
      best.members = Math.max(best.members, membersOf(home.borrow(key, 0, key.length)))
    for (const { partition, record } of this.#fetched.values())
      if (candidates.has(partition) && membersOf(record) > best.members)
        best = { partition, members: membersOf(record) }
    return best.partition
  }

  /**
   * Returns the buffered writes to fetched keys, by partition. `stamp` is the version for the records, or 0 to let each
   * partition choose it.
   */
  partitionWrites(stamp: number): PartitionWrites[] {
    const partitionWrites: PartitionWrites[] = []
    if (this.#undoLog.length === 0) return partitionWrites
    const all = [...this.#fetched.values()]
      .filter(({ isWritten }) => isWritten)
      .sort((a, b) => a.partition - b.partition)
    for (const [i, { key, partition, record }] of all.entries()) {
      if (record === undefined) builder.delete(key, 0, key.length)
      else {
        const { bytes, valueStart, valueEnd, expiresAt, tag } = record
        builder.put(key, 0, key.length, bytes, valueStart, valueEnd, expiresAt, tag, stamp)
      }
      if (all[i + 1]?.partition !== partition) partitionWrites.push({ partition, writes: builder.take() })
    }
    return partitionWrites
  }

  /**
   * Looks up a key among those fetched for the transaction. Returns `undefined` if the executing partition's own store
   * handles the key. A key that should have been fetched but was not is added to `missing`. A B-tree page that is being
   * written (`isWrite`) need not be fetched, because the lock on its collection's root record already covers it.
   */
  #find(name: string, source: Uint8Array, start: number, end: number, isWrite: boolean): FetchedKey | undefined {
    const fetched = this.#fetched.get(name)
    if (fetched !== undefined) return fetched
    const partition = this.#home.partitionOf(source, start, end)
    if (partition === this.#home.partition && !this.#isHomeFetched) return void this.#usedAtHome.push(name)
    const key = Buffer.from(name, 'latin1')
    const missed = { key, partition, isRead: true, record: undefined, isWritten: false }
    if (isPageKey(key)) {
      if (isWrite) return missed
      if (partition === this.#home.partition) return undefined
      this.missing.add(name)
      throw notLent
    }
    // The key has not been fetched, so this execution will be discarded. Let it continue with a guessed record (an
    // unlocked local read, or none), to discover the other keys that it needs (transactions.md, rule 14).
    this.missing.add(name)
    const record = isWrite ? undefined : this.#home.borrowUnlocked(source, start, end)
    return record === undefined || collectionOfHead(key, record) !== undefined ? missed : { ...missed, record }
  }

  borrow(source: Uint8Array, start: number, end: number): BorrowedRecord | undefined {
    const fetched = this.#find(keyText(source, start, end), source, start, end, false)
    if (fetched === undefined) return this.#home.borrow(source, start, end)
    const { record, isRead, isWritten } = fetched
    if (!isRead && !isWritten)
      throw new Error('internal error: a transaction read a key that was not fetched for reading')
    // Check expiry only for the command's own writes. A fetched record was already checked against its own partition's
    // clock.
    const hasExpired = isWritten && record !== undefined && record.expiresAt !== 0 && record.expiresAt <= this.nowMs
    return hasExpired ? undefined : record && { ...record }
  }

  getEntry(key: Uint8Array): Entry | undefined {
    const record = this.borrow(key, 0, key.length)
    return record && entryOf(key, record)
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
    const name = keyText(keySource, keyStart, keyEnd)
    const fetched = this.#find(name, keySource, keyStart, keyEnd, true)
    if (fetched === undefined)
      return this.#home.putFrom(keySource, keyStart, keyEnd, valueSource, valueStart, valueEnd, expiresAt, tag)
    const bytes = Buffer.from(valueSource.subarray(valueStart, valueEnd))
    const stamp = this.#home.version
    const record = { bytes, valueStart: 0, valueEnd: bytes.length, sequence: 0, expiresAt, tag, stamp }
    this.#write(name, fetched, record)
    return stamp
  }

  putSync(key: Uint8Array, value: Uint8Array, options?: WriteOptions): number {
    return this.putFrom(key, 0, key.length, value, 0, value.length, options?.expiresAt ?? 0, options?.tag ?? 0)
  }

  deleteFrom(source: Uint8Array, start: number, end: number): number {
    const name = keyText(source, start, end)
    const fetched = this.#find(name, source, start, end, true)
    if (fetched === undefined) return this.#home.deleteFrom(source, start, end)
    this.#write(name, fetched, undefined)
    return this.#home.version
  }

  #write(name: string, fetched: FetchedKey, record: BorrowedRecord | undefined): void {
    this.#undoLog.push([name, this.#fetched.get(name)])
    this.#fetched.set(name, { ...fetched, record, isWritten: true })
  }

  /** Deletes an internal transaction record in the executing partition. `writeNothing` needs this method. */
  deleteHidden(...args: Parameters<CommandView['deleteHidden']>): void {
    this.#home.deleteHidden(...args)
  }

  deleteSync(key: Uint8Array): number {
    return this.deleteFrom(key, 0, key.length)
  }

  afterCommit(effect: () => void): void {
    this.#home.afterCommit(effect)
  }

  atomic<T>(apply: () => T): T {
    const { length } = this.#undoLog
    try {
      return this.#home.atomic(apply)
    } catch (error) {
      for (const [name, fetched] of this.#undoLog.splice(length).reverse()) {
        if (fetched === undefined) this.#fetched.delete(name)
        else this.#fetched.set(name, fetched)
      }
      throw error
    }
  }
}
