import { viewOf } from '../bytes/bytes.js'
import { noBytes } from '../bytes/copy-bytes.js'
import { invariant } from '../errors/invariant.js'
import { checkExpiresAt, checkKeyLength, checkStamp, checkTag, checkValueLength } from '../interface/arguments.js'
import type { Store } from '../interface/store.js'
import { keysPerPrefetch } from './prefetch-keys.js'

/**
 * Key of the store method that writes a whole `PutRun`. It returns the last put's sequence number, or `undefined`,
 * without having written anything, if the puts must go through `putFrom`.
 */
export const putRun: unique symbol = Symbol('putRun')

type RunStore = Pick<Store, 'putFrom' | 'prefetch'> & { [putRun]?(run: PutRun): number | undefined }

/**
 * Collects puts whose keys lie in one buffer, and writes them with one call to the store. The result equals that of a
 * `putFrom` for each, but the LSM backend makes its checks once, hashes each key once, and overlaps the CPU cache misses.
 */
export class PutRun {
  count = 0
  /** The buffer with the keys, and a view of it. `keyBounds` has the start and the end of each key. */
  keys: Uint8Array = noBytes
  view: DataView = viewOf(noBytes)
  readonly keyBounds: Int32Array = new Int32Array(2 * keysPerPrefetch)
  /** Space in which the store may keep the hash of each key. */
  readonly hashes: Uint32Array = new Uint32Array(keysPerPrefetch)
  /** Each put's value, or `undefined` if the value follows its key in `keys`. */
  readonly values: (Uint8Array | undefined)[] = new Array(keysPerPrefetch).fill(undefined)
  readonly valueLengths: Int32Array = new Int32Array(keysPerPrefetch)
  readonly expiries: Float64Array = new Float64Array(keysPerPrefetch)
  readonly tags: Uint8Array = new Uint8Array(keysPerPrefetch)
  readonly stamps: Float64Array = new Float64Array(keysPerPrefetch)

  get isFull(): boolean {
    return this.count === keysPerPrefetch
  }

  /** Starts a new run, whose keys are in `keys`. */
  begin(keys: Uint8Array): this {
    if (keys !== this.keys) this.view = viewOf(keys)
    this.keys = keys
    this.count = 0
    return this
  }

  /** Adds a put whose value follows its key, up to `valueEnd`. The other arguments are those of `Store.putFrom`. */
  add(keyStart: number, keyEnd: number, valueEnd: number, expiresAt: number, tag: number, stamp: number): void {
    invariant(!this.isFull, 'a full run of puts must be written before it takes another')
    checkKeyLength(keyEnd - keyStart)
    checkValueLength(valueEnd - keyEnd)
    if (expiresAt !== 0) checkExpiresAt(expiresAt)
    if (tag !== 0) checkTag(tag)
    if (stamp !== 0) checkStamp(stamp)
    const i = this.count++
    this.keyBounds[2 * i] = keyStart
    this.keyBounds[2 * i + 1] = keyEnd
    this.values[i] = undefined
    this.valueLengths[i] = valueEnd - keyEnd
    this.expiries[i] = expiresAt
    this.tags[i] = tag
    this.stamps[i] = stamp
  }

  /** Adds a put whose value has its own buffer, and which has no expiry, tag or stamp. */
  addValue(keyStart: number, keyEnd: number, value: Uint8Array): void {
    this.add(keyStart, keyEnd, keyEnd + value.length, 0, 0, 0)
    this.values[this.count - 1] = value
  }

  /**
   * Writes the puts in order, empties the run, and returns the last put's sequence number. Call it within
   * `store.atomic`, which takes the first puts back if a later one throws.
   */
  writeTo(store: RunStore): number {
    invariant(this.count > 0, 'a run of puts must not be empty when it is written')
    try {
      return store[putRun]?.(this) ?? this.#writeSingly(store)
    } finally {
      // Do not keep the values alive, which may be large.
      while (this.count > 0) this.values[--this.count] = undefined
    }
  }

  #writeSingly(store: RunStore): number {
    const { count, keys, keyBounds, values, valueLengths, expiries, tags, stamps } = this
    let sequence = 0
    store.prefetch(keys, keyBounds, count, true)
    for (let i = 0; i < count; i++) {
      const keyEnd = keyBounds[2 * i + 1]!
      const value = values[i] ?? keys
      const start = values[i] === undefined ? keyEnd : 0
      const end = start + valueLengths[i]!
      sequence = store.putFrom(keys, keyBounds[2 * i]!, keyEnd, value, start, end, expiries[i]!, tags[i]!, stamps[i]!)
    }
    return sequence
  }
}
