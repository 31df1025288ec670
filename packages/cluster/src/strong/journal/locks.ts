import { kindOf } from '@caskade/engine/internal'
import type { Entry } from './entry.js'
import { keyText } from './pending-writes.js'
import type { Replica } from './replica.js'
import type { StrongDeps } from './strong-deps.js'
import { type AttemptId, lockedKeys, readLock } from './transaction-format.js'
import { WriteCursor } from './write-list.js'

/**
 * Records of transactions (docs/cluster/transactions.md). They have the tag `hidden`. Their keys are the partition's
 * hidden prefix, one of these, and a name.
 */
export const hiddenKind = {
  /** Keys that are locked for an attempt: `writeLock`. */
  lock: 1,
  /** What a committed attempt has written for other partitions: `writePartitionWrites`. Empty: the attempt was given up. */
  outcome: 2,
  /** The reply to a transaction with a token. */
  token: 3,
} as const

/** So long the reply to a transaction with a token is kept. */
export const tokenMs = 600_000

export function hiddenKey(prefix: Uint8Array, kind: number, name: Uint8Array): Uint8Array {
  const key = Buffer.allocUnsafe(prefix.length + 1 + name.length)
  key.set(prefix)
  key[prefix.length] = kind
  key.set(name, prefix.length + 1)
  return key
}

/** No record has the empty key. A lock on it covers all keys of the partition: rule 21. */
export const everyKey: Uint8Array = new Uint8Array()

/** A record that shows that a transaction has not ended: a lock, or an outcome with writes. */
export interface TransactionRecord {
  /** Its key. */
  readonly name: string
  readonly kind: number
  /** Since when this node knows it, by the monotonic clock. */
  readonly sinceMs: number
  /** It was found in the store, and may be older. */
  readonly wasLoaded: boolean
  /** Those that are locked. An attempt may add more. */
  keys: readonly string[]
  /** See `Lock`. */
  isEarly: boolean
}

/** The transactions in a partition that have not ended, and what they have locked. */
export class Locks {
  /** Whether any key is locked. Each command asks, and the size of a map would be two more cache misses. */
  hasLockedKeys = false
  readonly #prefix: Uint8Array
  readonly #byKey = new Map<string, TransactionRecord>()
  readonly #open = new Map<string, TransactionRecord>()
  readonly #cursor = new WriteCursor()
  /** Those that have ended, each with the number of the entry, until this is applied. */
  readonly #ended: { readonly record: TransactionRecord; readonly number: number }[] = []
  /** The latest lock that an attempt has met when it wanted `everyKey`. */
  #everyKeyBlocker: TransactionRecord | undefined

  constructor(prefix: Uint8Array) {
    this.#prefix = prefix
  }

  /** Those that somebody must end. */
  get open(): Iterable<TransactionRecord> {
    return this.#open.values()
  }

  get hasOpenRecords(): boolean {
    return this.#open.size > 0
  }

  isOpen(record: TransactionRecord): boolean {
    return this.#open.get(record.name) === record
  }

  /** How many keys the lock with this key has. */
  countOf(key: Uint8Array): number {
    return this.#open.get(keyText(key, 0, key.length))?.keys.length ?? 0
  }

  idOf({ name }: TransactionRecord): AttemptId {
    return Buffer.from(name.slice(this.#prefix.length + 1), 'latin1')
  }

  /** The lock that keeps a command from reading or writing this key. */
  find(source: Uint8Array, start: number, end: number, isWrite: boolean): TransactionRecord | undefined {
    const everyKeyLock = this.#byKey.get('')
    if (everyKeyLock !== undefined && (isWrite || !everyKeyLock.isEarly)) return everyKeyLock
    return this.#byKey.get(keyText(source, start, end))
  }

  /**
   * The lock that keeps an attempt from locking more, whichever keys they have. A lock on `everyKey` excludes those of all other attempts.
   * So that it gets its turn, attempts without a lock wait behind it. `own`: the key of the attempt's lock.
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

  /** The first lock with any key that passes the test. */
  findFirst(test: (lock: TransactionRecord) => boolean): TransactionRecord | undefined {
    return [...this.#open.values()].find((each) => each.keys.length > 0 && test(each))
  }

  /** It is the entry `number`. Those up to `applied` have been applied. */
  trackEntry(entry: Entry, number: number, applied: number, nowMs: number): void {
    while (this.#ended.length > 0 && this.#ended[0]!.number <= applied) this.#ended.shift()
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
    // Nobody must end what expires.
    if (expiresAt !== 0) return
    const kind = name.charCodeAt(this.#prefix.length)
    const keys = kind === hiddenKind.lock ? lockedKeys(bytes, start, end) : []
    const isEarly = kind === hiddenKind.lock && readLock(bytes.subarray(start, end)).isEarly === true
    const record = this.#open.get(name) ?? { name, kind, sinceMs, wasLoaded, keys, isEarly }
    record.isEarly &&= isEarly
    // An owner may apply an entry that it has noted before, and later ones too.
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
    if (record.keys.length > 0) this.#ended.push({ record, number })
  }

  /**
   * Whether a transaction that had locked keys before this time may not have reached the records after the entry
   * `applied`.
   */
  mayMissTransaction(beforeMs: number, applied: number): boolean {
    const isEarlier = ({ sinceMs, wasLoaded, isEarly }: TransactionRecord) =>
      !isEarly && (wasLoaded || sinceMs <= beforeMs)
    const isMissing = this.#ended.some(({ record, number }) => number > applied && isEarlier(record))
    return isMissing || (this.hasLockedKeys && this.findFirst(isEarlier) !== undefined)
  }
}

/**
 * Reads the locks of a partition in the store, the first time. From then on, a leader notes them when it appends an entry,
 * and `ReplicaData` when it applies one of another leader.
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
