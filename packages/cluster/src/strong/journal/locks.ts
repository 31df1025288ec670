import { kindOf } from '@caskade/engine/internal'
import type { Entry } from './entry.js'
import { keyText } from './pending-writes.js'
import type { Replica } from './replica.js'
import type { StrongDeps } from './strong-deps.js'
import { type AttemptId, lockedKeys, readLock } from './transaction-format.js'
import { WriteCursor } from './write-list.js'

/**
 * Kinds of the internal records that transactions store, hidden from clients (docs/internals/cluster/transactions.md).
 * Such a record has the tag `hidden`, and its key consists of the partition's `hiddenPrefix`, the kind byte and a name.
 */
export const hiddenKind = {
  /** The keys that a transaction attempt has locked, encoded by `writeLock`. */
  lock: 1,
  /**
   * The commit decision of a transaction attempt: its writes for other partitions, encoded by `writePartitionWrites`.
   * Empty if the attempt was aborted.
   */
  outcome: 2,
  /** The stored reply for an idempotency token. */
  token: 3,
  /**
   * The timestamps that leaders have reserved for conditional multi-master writes
   * (docs/internals/cluster/conditions.md).
   */
  reservation: 4,
} as const

/** How long the reply for an idempotency token is kept, in milliseconds. */
export const tokenMs = 600_000

export function hiddenKey(prefix: Uint8Array, kind: number, name: Uint8Array): Uint8Array {
  const key = Buffer.allocUnsafe(prefix.length + 1 + name.length)
  key.set(prefix)
  key[prefix.length] = kind
  key.set(name, prefix.length + 1)
  return key
}

/**
 * The empty key, which no record has. Locking it locks all keys of the partition (rule 21 of
 * docs/internals/cluster/transactions.md).
 */
export const everyKey: Uint8Array = new Uint8Array()

/**
 * In-memory form of a stored record of an unfinished transaction: a lock, or a commit decision with writes for other
 * partitions.
 */
export interface TransactionRecord {
  /** The record's key, as a Latin-1 string. */
  readonly name: string
  readonly kind: number
  /** Monotonic time at which this node first saw this lock or commit decision. */
  readonly sinceMs: number
  /** Whether this lock or commit decision was loaded from the store, and so may be older than `sinceMs`. */
  readonly wasLoaded: boolean
  /** The locked keys. The transaction may add more later. */
  keys: readonly string[]
  /**
   * Whether the lock is preliminary: its transaction must upgrade it before committing any write to this partition. See
   * `Lock.isEarly`.
   */
  isEarly: boolean
}

/**
 * Lock table of one partition: an in-memory index of the lock and outcome records of its unfinished transactions.
 * `CommandView` checks each key access against it.
 *
 * Those records, in the store and the journal, are the source of truth. `locksOf` builds the table lazily, and
 * `trackEntry` keeps it current. At a leader it includes uncommitted entries, so it is dropped when the leader steps
 * down.
 */
export class Locks {
  /**
   * Whether any key is locked. Cached because every command checks it, and reading a map's size would cause two more
   * cache misses.
   */
  hasLockedKeys = false
  readonly #prefix: Uint8Array
  readonly #byKey = new Map<string, TransactionRecord>()
  readonly #open = new Map<string, TransactionRecord>()
  readonly #cursor = new WriteCursor()
  /** Released locks, each with the index of the releasing entry. They are kept until that entry is applied. */
  readonly #releasedLocks: { readonly record: TransactionRecord; readonly number: number }[] = []
  /** The lock that most recently blocked a request to lock the entire partition (`everyKey`). */
  #everyKeyBlocker: TransactionRecord | undefined

  constructor(prefix: Uint8Array) {
    this.#prefix = prefix
  }

  /** Lock and outcome records of unfinished transactions. */
  get open(): Iterable<TransactionRecord> {
    return this.#open.values()
  }

  get hasOpenRecords(): boolean {
    return this.#open.size > 0
  }

  get lockedKeyCount(): number {
    return this.#byKey.size
  }

  isOpen(record: TransactionRecord): boolean {
    return this.#open.get(record.name) === record
  }

  /** Returns the number of keys held by the lock record that is stored under `key`. */
  countOf(key: Uint8Array): number {
    return this.#open.get(keyText(key, 0, key.length))?.keys.length ?? 0
  }

  idOf({ name }: TransactionRecord): AttemptId {
    return Buffer.from(name.slice(this.#prefix.length + 1), 'latin1')
  }

  /** Returns the lock, if any, that prevents a command from reading or writing the key. */
  find(source: Uint8Array, start: number, end: number, isWrite: boolean): TransactionRecord | undefined {
    const everyKeyLock = this.#byKey.get('')
    if (everyKeyLock !== undefined && (isWrite || !everyKeyLock.isEarly)) return everyKeyLock
    return this.#byKey.get(keyText(source, start, end))
  }

  /**
   * Returns the lock, if any, that a transaction must wait for before it locks more keys. A lock on the entire
   * partition (`everyKey`) conflicts with the locks of all other transactions. While a request for that lock is
   * waiting, transactions that hold no lock here yet wait too, so that the request does not starve. `own` is the key of
   * the transaction's own lock record.
   */
  findConflict(own: Uint8Array, wantsEveryKey: boolean): TransactionRecord | undefined {
    const name = keyText(own, 0, own.length)
    if (!wantsEveryKey) {
      const isBehind =
        this.#everyKeyBlocker !== undefined && this.isOpen(this.#everyKeyBlocker) && !this.#open.has(name)
      return isBehind ? this.#everyKeyBlocker : this.#byKey.get('')
    }
    this.#everyKeyBlocker = this.findFirst((lock) => lock.name !== name)
    return this.#everyKeyBlocker
  }

  /** Returns the first lock that holds any key and passes `test`. */
  findFirst(test: (lock: TransactionRecord) => boolean): TransactionRecord | undefined {
    return [...this.#open.values()].find((each) => each.keys.length > 0 && test(each))
  }

  /**
   * Updates the table with the lock and outcome records that the entry at index `number` writes or deletes. `applied`
   * is the applied index.
   */
  trackEntry(entry: Entry, number: number, applied: number, nowMs: number): void {
    while (this.#releasedLocks.length > 0 && this.#releasedLocks[0]!.number <= applied) this.#releasedLocks.shift()
    const cursor = this.#cursor.beginEntry(entry)
    while (cursor.next()) {
      const { bytes, keyStart, keyEnd, valueStart, valueEnd, isDelete, expiresAt, tag } = cursor
      if (isDelete ? !this.#isHidden(bytes, keyStart) : kindOf(tag) !== 'note') continue
      const name = keyText(bytes, keyStart, keyEnd)
      if (isDelete) this.#remove(name, number)
      else this.add(name, bytes, valueStart, valueEnd, expiresAt, nowMs, false)
    }
  }

  #isHidden(bytes: Uint8Array, start: number): boolean {
    const prefix = this.#prefix
    for (let i = 0; i < prefix.length; i++) if (bytes[start + i] !== prefix[i]) return false
    return true
  }

  add(
    name: string,
    bytes: Uint8Array,
    start: number,
    end: number,
    expiresAt: number,
    sinceMs: number,
    wasLoaded: boolean,
  ): void {
    // Do not track internal records that have an expiry time, such as the stored replies of idempotency tokens. They
    // disappear without any cleanup.
    const kind = name.charCodeAt(this.#prefix.length)
    if (expiresAt !== 0 || kind === hiddenKind.reservation) return
    const keys = kind === hiddenKind.lock ? lockedKeys(bytes, start, end) : []
    const isEarly = kind === hiddenKind.lock && readLock(bytes.subarray(start, end)).isEarly === true
    const record = this.#open.get(name) ?? { name, kind, sinceMs, wasLoaded, keys, isEarly }
    record.isEarly &&= isEarly
    // Never shrink a lock's key list. An entry can be tracked twice, when it is appended and when it is applied. In
    // between, a later entry may have added keys to the lock.
    if (keys.length > record.keys.length) record.keys = keys
    this.#open.set(name, record)
    for (const key of keys) this.#byKey.set(key, record)
    this.hasLockedKeys = this.#byKey.size > 0
  }

  #remove(name: string, number: number): void {
    const record = this.#open.get(name)
    if (record === undefined) return
    this.#open.delete(name)
    for (const key of record.keys) if (this.#byKey.get(key) === record) this.#byKey.delete(key)
    this.hasLockedKeys = this.#byKey.size > 0
    if (record.keys.length > 0) this.#releasedLocks.push({ record, number })
  }

  /**
   * Whether a transaction that locked keys before `beforeMs` may have committed writes that are not in the store yet.
   * `applied` is the index of the last entry that the store has.
   */
  mayMissTransaction(beforeMs: number, applied: number): boolean {
    const isEarlier = ({ sinceMs, wasLoaded, isEarly }: TransactionRecord) =>
      !isEarly && (wasLoaded || sinceMs <= beforeMs)
    const isMissing = this.#releasedLocks.some(({ record, number }) => number > applied && isEarlier(record))
    return isMissing || (this.hasLockedKeys && this.findFirst(isEarlier) !== undefined)
  }
}

/**
 * Returns the partition's lock table, loading it from the store on first use. After that, a leader updates the table
 * when it appends an entry, and `ReplicaData` does when it applies another leader's entry.
 */
export function locksOf(replica: Replica, { store, now }: Pick<StrongDeps, 'store' | 'now'>): Locks {
  if (replica.locks !== undefined) return replica.locks
  const prefix = store.hiddenPrefix(replica.partition)
  const locks = new Locks(prefix)
  for (const record of store.mayHaveLocks(replica.partition) ? store.records.borrowRange({ prefix }) : []) {
    const { keyBytes, keyStart, keyEnd, bytes, valueStart, valueEnd, expiresAt, tag } = record
    if (kindOf(tag) !== 'note') continue
    const name = keyText(keyBytes, keyStart, keyEnd)
    locks.add(name, bytes, valueStart, valueEnd, expiresAt, now.monotonicMs, true)
  }
  replica.locks = locks
  return locks
}
