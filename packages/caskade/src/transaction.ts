import type { StoredRecord } from '@caskade/client'
import { valueTag } from '@caskade/engine'
import { checkFunction, checkGetMany, checkOptions } from './call-options.js'
import type { AsBytes, Entry, Key, PutOptions, Transaction } from './database.js'
import { encodeKey, encodeValue, refuseSpread } from './record-codec.js'

/** An element of a transaction's read set or write set. `record` is `undefined` for a missing key or a deletion. */
export interface TransactionKey {
  readonly key: Uint8Array
  readonly record: StoredRecord | undefined
}

/** The operations that an embedded or remote database provides to `runTransaction`. */
export interface TransactionBackend<K extends Key> {
  read(key: Uint8Array): Promise<StoredRecord | undefined>
  /** Decodes a stored record into the entry that the caller receives. */
  entry(record: StoredRecord, options: AsBytes | undefined): Entry<unknown, K>
  /** Converts a time to live into an expiry time in milliseconds since the epoch, or 0 for no expiry. */
  expiryAfter(ttl: number | undefined): number
  /**
   * Applies all writes atomically if every record in `reads` is unchanged. Otherwise writes nothing and resolves to
   * `false`.
   */
  commit(reads: readonly TransactionKey[], writes: readonly TransactionKey[]): Promise<boolean>
  /** Resolves when the next attempt may start, or rejects to end the retries. */
  afterConflict(): Promise<void>
}

/**
 * Implements `Database.transaction`: runs `run` with buffered writes, and retries until its reads validate at commit.
 */
export async function runTransaction<V, K extends Key, T>(
  backend: TransactionBackend<K>,
  run: (tx: Transaction<V, K>) => T | Promise<T>,
): Promise<T> {
  checkFunction('transaction', run)
  for (; ; await backend.afterConflict()) {
    const tx = new BufferedTransaction<V, K>(backend)
    let result: T
    try {
      result = await run(tx)
    } catch (error) {
      const { reads } = tx.end()
      // Concurrent writes between two reads may have shown `run` an inconsistent state. Rethrow its error only if the
      // reads are still valid, and otherwise retry.
      if (await backend.commit(reads, [])) throw error
      continue
    }
    const { reads, writes } = tx.end()
    if (await backend.commit(reads, writes)) return result
  }
}

/** One attempt of a transaction: records its read set, and buffers its writes until the commit. */
class BufferedTransaction<V, K extends Key> implements Transaction<V, K> {
  readonly #backend: TransactionBackend<K>
  readonly #reads = new Map<string, TransactionKey>()
  readonly #writes = new Map<string, TransactionKey>()
  #hasEnded = false

  constructor(backend: TransactionBackend<K>) {
    this.#backend = backend
  }

  async get<T>(key: Key, options?: AsBytes): Promise<T> {
    return (await this.getEntry<Entry<T, K> | undefined>(key, options))?.value as T
  }

  async getMany<T>(keys: readonly Key[], options?: AsBytes): Promise<T[]> {
    checkGetMany(keys, options)
    return Promise.all(keys.map((key) => this.get<T>(key, options)))
  }

  async has(key: Key): Promise<boolean> {
    return (await this.#find(key)) !== undefined
  }

  async getEntry<T>(key: Key, options?: AsBytes): Promise<T> {
    checkOptions('getEntry', options)
    const record = await this.#find(key)
    return (record && this.#backend.entry(record, options)) as T
  }

  async #find(key: Key): Promise<StoredRecord | undefined> {
    const { name, bytes } = this.#prepareKey(key)
    const cached = this.#writes.get(name) ?? this.#reads.get(name)
    if (cached !== undefined) return cached.record
    const record = await this.#backend.read(bytes)
    // A concurrent read of the same key may have finished first. Keep that result, so that reads are repeatable.
    if (!this.#reads.has(name)) this.#reads.set(name, { key: bytes, record })
    return this.#reads.get(name)!.record
  }

  put(key: Key, value: V, options?: PutOptions): void {
    checkOptions('tx.put', options)
    const { name, bytes } = this.#prepareKey(key)
    const { data, tag } = encodeValue(value)
    const read = this.#reads.get(name)?.record
    if (tag === valueTag.json && read !== undefined && read.tag !== valueTag.json)
      refuseSpread('a transaction', this.#backend.entry(read, undefined).value, value)
    const expiresAt = this.#backend.expiryAfter(options?.ttl)
    this.#writes.set(name, { key: bytes, record: { key: bytes, value: Buffer.from(data), tag, version: 0, expiresAt } })
  }

  del(key: Key, none?: never): void {
    checkOptions('tx.del', none)
    const { name, bytes } = this.#prepareKey(key)
    this.#writes.set(name, { key: bytes, record: undefined })
  }

  /**
   * Returns a copy of the key, because the caller may modify its bytes, and the string under which the read and write
   * sets store that key.
   */
  #prepareKey(key: Key): { name: string; bytes: Uint8Array } {
    if (this.#hasEnded)
      throw new Error('the transaction has already ended: await all of its calls before the callback returns')
    const bytes = Buffer.from(encodeKey(key))
    return { name: bytes.toString('latin1'), bytes }
  }

  end(): { reads: TransactionKey[]; writes: TransactionKey[] } {
    this.#hasEnded = true
    return { reads: [...this.#reads.values()], writes: [...this.#writes.values()] }
  }
}
