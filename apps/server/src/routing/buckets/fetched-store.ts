import type { CommandStore, ValueResult } from '@caskade/cluster'
import type { BorrowedRecord, Entry, WriteOptions } from '@caskade/engine'
import type { MultiMasterBucket } from '../../keyspace/bucket-table.js'
import { keyName } from '../../keyspace/keys.js'
import { entryOf, type SuccessResult, taggedValue } from './multi-master.js'

/** A key of a command in a multi-master bucket. */
export interface FetchedKey {
  readonly bucket: MultiMasterBucket
  readonly key: Uint8Array
  /** `undefined`: it has no value, or was not read. */
  found: ValueResult | undefined
  /** Of its write, or else of its read. */
  result: SuccessResult | undefined
  isWritten: boolean
  /** This and `expiresAt`: see `MultiMasterWrite`. */
  value: Uint8Array | undefined
  expiresAt: number
}

/** Shows a command the latest sibling of each of its keys, and collects what it writes. */
export class FetchedStore implements CommandStore {
  /** Each once. */
  readonly keys: FetchedKey[] = []
  readonly #byName: Map<string, FetchedKey> | undefined

  constructor(hasSeveralKeys: boolean) {
    this.#byName = hasSeveralKeys ? new Map() : undefined
  }

  add(bucket: MultiMasterBucket, key: Uint8Array): void {
    if (this.#byName?.has(keyName(key))) return
    const fetched = {
      bucket,
      key,
      found: undefined,
      result: undefined,
      isWritten: false,
      value: undefined,
      expiresAt: 0,
    }
    this.#byName?.set(keyName(key), fetched)
    this.keys.push(fetched)
  }

  #find(source: Uint8Array, start: number, end: number): FetchedKey {
    return this.#byName === undefined ? this.keys[0]! : this.#byName.get(keyName(source, start, end))!
  }

  borrow(source: Uint8Array, start: number, end: number): BorrowedRecord | undefined {
    const fetched = this.#find(source, start, end)
    const latest = fetched.isWritten ? fetched : fetched.found?.values[0]
    if (latest?.value === undefined) return undefined
    const { value: bytes, expiresAt } = latest
    return { bytes, valueStart: 1, valueEnd: bytes.length, sequence: 0, expiresAt, tag: bytes[0]!, stamp: 0 }
  }

  /** As it was read. */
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

  /** The writes of a command that fails are never sent. */
  atomic<T>(apply: () => T): T {
    return apply()
  }
}
