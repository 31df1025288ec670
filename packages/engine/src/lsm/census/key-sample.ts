import { hashKey } from '../../bytes/key-hash.js'
import { databaseOfKey } from '../../keys/database-key-format.js'
import { tagIs } from '../../keys/spaces.js'
import { kindPut, type RecordFields } from '../../log/record.js'
import type { CensusScope } from '../../store-parts/key-census.js'

export interface SampledKey {
  readonly key: Uint8Array
  readonly sequence: number
  readonly expiresAt: number
}

/** Key samples by database number. */
export type KeySamples = Map<number, KeySample>

const keysMax = 256
const keyBytesMax = 32 * 1024

export const sampledKeyOf = ({ keyBytes, keyStart, keyEnd, sequence, expiresAt }: RecordFields): SampledKey => ({
  key: new Uint8Array(keyBytes.subarray(keyStart, keyEnd)),
  sequence,
  expiresAt,
})

/**
 * Returns the key sample for the record's Redis database, creating it if needed. Returns `undefined` if the record is
 * not a user key that `scope` counts.
 */
export function sampleFor(samples: KeySamples, record: RecordFields, scope: CensusScope): KeySample | undefined {
  if (record.kind !== kindPut || !tagIs.counted(record.tag) || (scope === 'expiring' && record.expiresAt === 0))
    return undefined
  const database = databaseOfKey(record.keyBytes, record.keyStart, record.keyEnd)
  if (database >= 0 && !samples.has(database)) samples.set(database, new KeySample())
  return samples.get(database)
}

/**
 * Counts distinct keys and keeps the keys with the lowest hashes. That sample is uniform, however often each key is
 * written.
 */
export class KeySample {
  count = 0
  /** The sampled keys, sorted by ascending hash. The first n keys are therefore a uniform sample too, for any n. */
  readonly keys: (SampledKey & { readonly hash: number })[] = []
  /** The key that expires last. It may still be live after all sampled keys have expired. */
  longestLived: SampledKey | undefined
  #hashLimit = 2 ** 32
  #keyBytes = 0

  add(record: RecordFields): void {
    const { keys } = this
    this.count++
    if (record.expiresAt > (this.longestLived?.expiresAt ?? -1)) this.longestLived = sampledKeyOf(record)
    const hash = hashKey(record.keyBytes, record.keyStart, record.keyEnd)
    if (hash >= this.#hashLimit) return
    keys.splice(this.#lowerBound(hash), 0, { ...sampledKeyOf(record), hash })
    this.#keyBytes += record.keyEnd - record.keyStart
    while (keys.length > keysMax || (this.#keyBytes > keyBytesMax && keys.length > 1)) {
      const dropped = keys.pop()!
      this.#hashLimit = dropped.hash
      this.#keyBytes -= dropped.key.length
    }
  }

  /** Removes a previously added record that has been overwritten or deleted. */
  remove({ keyBytes, keyStart, keyEnd, sequence }: RecordFields): void {
    const { keys } = this
    if (sequence === this.longestLived?.sequence) this.longestLived = undefined
    const hash = hashKey(keyBytes, keyStart, keyEnd)
    for (let at = this.#lowerBound(hash); keys[at]?.hash === hash; at++)
      if (keys[at]!.sequence === sequence) this.#keyBytes -= keys.splice(at, 1)[0]!.key.length
    if (--this.count === keys.length) this.#hashLimit = 2 ** 32
  }

  #lowerBound(hash: number): number {
    let [low, high] = [0, this.keys.length]
    while (low < high) {
      const middle = (low + high) >>> 1
      if (this.keys[middle]!.hash < hash) low = middle + 1
      else high = middle
    }
    return low
  }
}
