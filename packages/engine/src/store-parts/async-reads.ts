import { keptCopy } from '../bytes/copy-bytes.js'
import type { BorrowedRecord, ReadOptions, Store } from '../interface/store.js'
import { DiskMiss, diskReads } from './disk-miss.js'
import { EvictionSampler } from './eviction-sampler.js'
import { borrowPlain } from './plain-reads.js'

/** The result of `AsyncReads.now` for a read that would have to wait for the disk. */
export const notLoaded: unique symbol = Symbol('not loaded')

/** Maximum number of keys that one call loads concurrently. */
const concurrentKeysMax = 64
/** After this many misses, `many` takes its remaining keys for cold, because each miss costs several warm reads. */
const missesMax = 32

/**
 * A store's records as of one moment, whatever is written, compacted or expires afterwards. It keeps their files open
 * until `release`, and does not hold back compactions.
 */
export interface PinnedRecords extends Pick<Store, 'borrow'> {
  release(): void
}

export interface AsyncReadsHost {
  isInAtomic(): boolean
  /** Pins at least the records of `keys`, and the pages of any collections among them. */
  pin(keys: readonly Uint8Array[], options: ReadOptions | undefined): PinnedRecords
}

/**
 * Runs the point reads of one store without waiting for the disk on the event loop, for the asynchronous calls of the
 * stores and of the packages above them. See `disk-miss.ts`.
 *
 * A caller first tries `now`. If that misses, it must call `later` before anything else is written, so that the result
 * is still that of the time of its own call. The store closes only once `idle` has resolved.
 */
export class AsyncReads {
  readonly evictions: EvictionSampler = new EvictionSampler()
  readonly #host: AsyncReadsHost | undefined
  readonly #loads = new Map<string, Promise<unknown>>()
  readonly #running = new Set<Promise<unknown>>()

  /** A store without files has no `host`, because its reads never miss. */
  constructor(host?: AsyncReadsHost) {
    this.#host = host
  }

  /**
   * Returns `read(a, b)`, or `notLoaded` if its lookups would have to wait for the disk. Inside an atomic batch they do
   * wait, because the batch's records may be rolled back before a later read.
   */
  now<A, B, T>(read: (a: A, b: B) => T, a: A, b: B): T | typeof notLoaded {
    diskReads.checksLoaded = this.evictions.shouldCheck()
    diskReads.mayBlock = false
    try {
      return read(a, b)
    } catch (error) {
      this.#observe(error)
    } finally {
      diskReads.mayBlock = true
      diskReads.checksLoaded = false
    }
    return this.#host!.isInAtomic() ? read(a, b) : notLoaded
  }

  /** Returns a caught `DiskMiss`, and throws anything else again. */
  #observe(error: unknown): DiskMiss {
    if (!(error instanceof DiskMiss)) throw error
    if (error.wasEvicted) this.evictions.recordEviction()
    return error
  }

  /** Reads each key with `now`, and those that miss with one call of `readLater`. Only then it returns a promise. */
  many<K, T>(
    keys: readonly K[],
    read: (key: K, index: number) => T,
    readLater: (keys: K[]) => Promise<T[]>,
  ): T[] | Promise<T[]> {
    const results: T[] = []
    const missed: number[] = []
    this.evictions.lookNext()
    for (let i = 0; i < keys.length; i++) {
      const result = missed.length < missesMax ? this.now(read, keys[i]!, i) : notLoaded
      if (result === notLoaded) missed.push(i)
      results.push(result as T)
    }
    if (missed.length === 0) return results
    return readLater(missed.map((i) => keys[i]!)).then((loaded) => {
      for (const [at, i] of missed.entries()) results[i] = loaded[at]!
      return results
    })
  }

  /**
   * Pins the current records, or those of a snapshot, and calls `read` with a copy of each key. `read` must access the
   * records only inside `whenLoaded`.
   */
  later<T>(
    keys: readonly Uint8Array[],
    options: ReadOptions | undefined,
    read: (key: Uint8Array, records: PinnedRecords) => Promise<T>,
  ): Promise<T[]> {
    const copies = keys.map((key) => keptCopy(key, 0, key.length))
    const records = this.#host!.pin(copies, options)
    const reading = mapConcurrently(copies, (key) => read(key, records)).finally(() => {
      this.#running.delete(reading)
      records.release()
    })
    this.#running.add(reading)
    return reading
  }

  /** Like `later`, for results that depend on one record each and are only returned to a client. */
  borrowLater<T>(
    keys: readonly Uint8Array[],
    options: ReadOptions | undefined,
    convert: (record: BorrowedRecord | undefined, key: Uint8Array) => T,
  ): Promise<T[]> {
    return this.later(keys, options, (key, records) =>
      this.whenLoaded(() => convert(borrowPlain(records, key, 0, key.length), key)),
    )
  }

  /** Repeats `read`, which must have no effect if it throws, until its lookups no longer miss. */
  async whenLoaded<T>(read: () => T): Promise<T> {
    const awaited = new Set<string>()
    for (;;) {
      let miss: DiskMiss
      diskReads.mayBlock = false
      diskReads.checksLoaded = true
      diskReads.awaited = awaited
      try {
        return read()
      } catch (error) {
        miss = this.#observe(error)
      } finally {
        diskReads.mayBlock = true
        diskReads.checksLoaded = false
        diskReads.awaited = undefined
      }
      awaited.add(miss.id)
      await (this.#loads.get(miss.id) ?? this.#load(miss))
    }
  }

  /** Starts a load. Its errors are ignored, because the read that follows reports them. */
  #load({ id, load }: DiskMiss): Promise<unknown> {
    const forget = () => this.#loads.delete(id)
    const loading = load(!this.evictions.isEvicting).then(forget, forget)
    this.#loads.set(id, loading)
    return loading
  }

  /** Resolves once all reads that `later` has begun have ended, and released their records. */
  idle(): Promise<unknown> {
    return Promise.allSettled(this.#running)
  }
}

/** Returns a store's `AsyncReads`. */
export const asyncReadsOf = (store: Store): AsyncReads =>
  (store as { asyncReads?: AsyncReads }).asyncReads ?? new AsyncReads()

/** Maps keys to their results. After an error it starts no more reads, and rejects once the running ones have ended. */
async function mapConcurrently<T>(keys: readonly Uint8Array[], read: (key: Uint8Array) => Promise<T>): Promise<T[]> {
  const results = new Array<T>(keys.length)
  const errors: unknown[] = []
  let next = 0
  const work = async (): Promise<void> => {
    try {
      for (let i = next++; i < keys.length && errors.length === 0; i = next++) results[i] = await read(keys[i]!)
    } catch (error) {
      errors.push(error)
    }
  }
  await Promise.all(Array.from({ length: Math.min(keys.length, concurrentKeysMax) }, work))
  if (errors.length > 0) throw errors[0]
  return results
}
