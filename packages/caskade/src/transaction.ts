import type { StoredRecord } from '@caskade/client'
import { checkFunction, checkGetMany, checkOptions } from './call-options.js'
import type { AsBytes, Entry, Key, PutOptions, Transaction } from './database.js'
import { encodeKey, encodeValue } from './record-codec.js'

/** A record that was read, or is to be written. `record`: `undefined` if there is none, or will be none. */
export interface TransactionKey {
  readonly key: Uint8Array
  readonly record: StoredRecord | undefined
}

/** What a transaction needs of a database, wherever its records are. */
export interface TransactionBackend<K extends Key> {
  read(key: Uint8Array): Promise<StoredRecord | undefined>
  /** The record as callers get it. */
  entry(record: StoredRecord, options: AsBytes | undefined): Entry<unknown, K>
  /** Milliseconds since the epoch; 0: never. */
  expiryAfter(ttl: number | undefined): number
  /** Makes all writes, if all records that were read still have the same versions. Else it writes nothing: `false`. */
  commit(reads: readonly TransactionKey[], writes: readonly TransactionKey[]): Promise<boolean>
}

/** See `Database.transaction`. */
export async function runTransaction<V, K extends Key, T>(
  backend: TransactionBackend<K>,
  run: (tx: Transaction<V, K>) => T | Promise<T>,
): Promise<T> {
  checkFunction('transaction', run)
  for (;;) {
    const tx = new BufferedTransaction<V, K>(backend)
    let result: T
    try {
      result = await run(tx)
    } catch (error) {
      const { reads } = tx.end()
      // Between two of its reads, others may have written. Then the error may come from records that do not fit together.
      if (await backend.commit(reads, [])) throw error
      continue
    }
    const { reads, writes } = tx.end()
    if (await backend.commit(reads, writes)) return result
  }
}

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
    // Another read of the same key may have come first.
    if (!this.#reads.has(name)) this.#reads.set(name, { key: bytes, record })
    return this.#reads.get(name)!.record
  }

  put(key: Key, value: V, options?: PutOptions): void {
    checkOptions('tx.put', options)
    const { name, bytes } = this.#prepareKey(key)
    const { data, tag } = encodeValue(value)
    const expiresAt = this.#backend.expiryAfter(options?.ttl)
    this.#writes.set(name, { key: bytes, record: { key: bytes, value: Buffer.from(data), tag, version: 0, expiresAt } })
  }

  del(key: Key, none?: never): void {
    checkOptions('tx.del', none)
    const { name, bytes } = this.#prepareKey(key)
    this.#writes.set(name, { key: bytes, record: undefined })
  }

  /** Copies the key: callers may change its bytes. */
  #prepareKey(key: Key): { name: string; bytes: Uint8Array } {
    if (this.#hasEnded) throw new Error('the transaction has ended: its function must await all that it does with it')
    const bytes = Buffer.from(encodeKey(key))
    return { name: bytes.toString('latin1'), bytes }
  }

  end(): { reads: TransactionKey[]; writes: TransactionKey[] } {
    this.#hasEnded = true
    return { reads: [...this.#reads.values()], writes: [...this.#writes.values()] }
  }
}
