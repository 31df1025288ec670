import type { PartitionStore } from '@caskade/cluster/internal'
import { type BorrowedRecord, type Entry, LimitError, sameSlices } from '@caskade/engine'
import { bucketLabel, scriptAdvice, strongBucketAdvice } from '../../../keyspace/bucket-table.js'
import { RequestError } from '../../../keyspace/request-error.js'
import { type FetchedKey, FetchedStore } from '../fetched-store.js'
import { expiryIn } from '../multi-master.js'

/** Limit on the values that one command, script or EXEC writes. Each write copies the whole value. */
const writtenBytesMax = 64 << 20

/**
 * The store on which conditional writes, scripts and EXECs run in a multi-master bucket. It has one key, and throws for
 * any other. Commands see the writes that earlier ones have buffered, and all run at the same time, `nowMs`.
 */
export class OneKeyStore extends FetchedStore implements Omit<PartitionStore, 'afterCommit'> {
  readonly nowMs: number
  /** Whether the running command must be rolled back, and run again later. */
  isPostponed = false
  /** The size of the running command's writes. It is positive if there are any. */
  writtenBytes = 0
  readonly #fetched: FetchedKey

  constructor(fetched: FetchedKey, nowMs: number) {
    super(fetched, true)
    this.#fetched = fetched
    this.nowMs = nowMs
  }

  now(): number {
    return this.nowMs
  }

  hasExpired(expiresAt: number): boolean {
    return expiresAt !== 0 && expiresAt <= this.nowMs
  }

  postpone(): void {
    this.isPostponed = true
  }

  override borrow(source: Uint8Array, start: number, end: number): BorrowedRecord | undefined {
    this.#checkKey(source, start, end)
    const { isWritten, expiresAt } = this.#fetched
    return isWritten && this.hasExpired(expiresAt) ? undefined : super.borrow(source, start, end)
  }

  override getEntry(key: Uint8Array): Entry | undefined {
    const record = this.borrow(key, 0, key.length)
    if (record === undefined) return undefined
    if (!this.#fetched.isWritten) return super.getEntry(key)
    const { bytes, valueStart, tag, expiresAt } = record
    return { key, value: bytes.subarray(valueStart), tag, expiresAt, sequence: 0, version: 0, writtenAt: this.nowMs }
  }

  override putFrom(
    source: Uint8Array,
    start: number,
    end: number,
    value: Uint8Array,
    valueStart: number,
    valueEnd: number,
    expiresAt: number,
    tag: number,
  ): number {
    this.#checkKey(source, start, end)
    this.#countWrite(end - start + valueEnd - valueStart)
    const expiry = expiryIn(this.#fetched.bucket, expiresAt, this)
    return super.putFrom(source, start, end, value, valueStart, valueEnd, expiry, tag)
  }

  override deleteFrom(source: Uint8Array, start: number, end: number): number {
    this.#checkKey(source, start, end)
    this.#countWrite(end - start)
    return super.deleteFrom(source, start, end)
  }

  override atomic<T>(apply: () => T): T {
    const { isWritten, value, expiresAt } = this.#fetched
    const { writtenBytes } = this
    try {
      return apply()
    } catch (error) {
      Object.assign(this.#fetched, { isWritten, value, expiresAt })
      this.writtenBytes = writtenBytes
      throw error
    }
  }

  #checkKey(source: Uint8Array, start: number, end: number): void {
    const { key, bucket } = this.#fetched
    if (sameSlices(source, start, end, key, 0, key.length)) return
    throw new RequestError(
      'CASKADE_WRONG_BUCKET_KIND',
      `A script on a key of the multi-master ${bucketLabel(bucket)} can use no other key: ${strongBucketAdvice}, or ${scriptAdvice}`,
    )
  }

  #countWrite(bytes: number): void {
    this.writtenBytes += bytes
    if (this.writtenBytes > writtenBytesMax)
      throw new LimitError(
        `a script or MULTI on a multi-master key may write at most ${writtenBytesMax} bytes: split it`,
      )
  }
}
