import type { CommandStore } from '@caskade/cluster'
import type { ValueResult } from '@caskade/cluster/internal'
import type { BorrowedRecord, Entry, WriteOptions } from '@caskade/engine'
import type { MultiMasterBucket } from '../../keyspace/bucket-table.js'
import { keyName } from '../../keyspace/keys.js'
import { entryOf, type SuccessResult, taggedValue } from './multi-master.js'

/** One key of a multi-master command, with the result of its read and its buffered write. */
export class FetchedKey {
  readonly bucket: MultiMasterBucket
  readonly key: Uint8Array
  /** The command's next key. The keys are distinct. */
  next: FetchedKey | undefined
  /** The values read, or `undefined` if the key has no value or was not read. */
  found: ValueResult | undefined
  /** The result of the key's write or, if it was not written, of its read. */
  result: SuccessResult | undefined
  isWritten = false
  /**
   * The value that the command has written, or `undefined` for a deletion. It is encoded like `MultiMasterWrite.value`.
   */
  value: Uint8Array | undefined
  expiresAt = 0

  constructor(bucket: MultiMasterBucket, key: Uint8Array) {
    this.bucket = bucket
    this.key = key
  }

  /** Sets the result of the key's read, or none, and discards the buffered write. */
  reset(result: SuccessResult | undefined): void {
    this.result = result
    this.found = result?.status === 'ok' ? result : undefined
    this.isWritten = false
  }
}

/**
 * An in-memory store on which `QuorumRun` runs a command for multi-master keys. It serves the
 * latest sibling of each key from the preceding quorum read, and buffers the command's writes.
 */
export class FetchedStore implements CommandStore {
  readonly #first: FetchedKey
  readonly #byName: Map<string, FetchedKey> | undefined
  readonly #hasVersions: boolean

  /** Without `hasVersions`, borrowed records have no version, which saves computing it. */
  constructor(first: FetchedKey, hasVersions = false) {
    this.#first = first
    this.#hasVersions = hasVersions
    if (first.next === undefined) return
    this.#byName = new Map()
    for (let each: FetchedKey | undefined = first; each !== undefined; each = each.next)
      this.#byName.set(keyName(each.key), each)
  }

  #find(source: Uint8Array, start: number, end: number): FetchedKey {
    return this.#byName === undefined ? this.#first : this.#byName.get(keyName(source, start, end))!
  }

  borrow(source: Uint8Array, start: number, end: number): BorrowedRecord | undefined {
    const fetched = this.#find(source, start, end)
    const latest = fetched.isWritten ? fetched : fetched.found?.values[0]
    if (latest?.value === undefined) return undefined
    const { value: bytes, expiresAt } = latest
    const sequence = this.#hasVersions && !fetched.isWritten ? fetched.found!.version : 0
    return { bytes, valueStart: 1, valueEnd: bytes.length, sequence, expiresAt, tag: bytes[0]!, stamp: 0 }
  }

  /** Returns the record as it was fetched, ignoring buffered writes. */
  getEntry(key: Uint8Array): Entry | undefined {
    const { found } = this.#find(key, 0, key.length)
    return found && entryOf(key, found)
  }

  putFrom(
    source: Uint8Array,
    start: number,
    end: number,
    value: Uint8Array,
    valueStart: number,
    valueEnd: number,
    expiresAt: number,
    tag: number,
  ): number {
    const fetched = this.#find(source, start, end)
    fetched.value = taggedValue(fetched.bucket, tag, value, valueStart, valueEnd)
    fetched.expiresAt = expiresAt
    fetched.isWritten = true
    return 0
  }

  putSync(key: Uint8Array, value: Uint8Array, options?: WriteOptions): number {
    return this.putFrom(key, 0, key.length, value, 0, value.length, options?.expiresAt ?? 0, options?.tag ?? 0)
  }

  deleteFrom(source: Uint8Array, start: number, end: number): number {
    const fetched = this.#find(source, start, end)
    fetched.value = undefined
    fetched.isWritten = true
    return 0
  }

  deleteSync(key: Uint8Array): number {
    return this.deleteFrom(key, 0, key.length)
  }

  /** Needs no rollback, because the buffered writes of a failed command are never sent. */
  atomic<T>(apply: () => T): T {
    return apply()
  }
}
