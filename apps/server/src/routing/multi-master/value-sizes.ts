import type { KeyResult } from '@caskade/cluster/internal'
import type { MultiMasterBucket } from '../../keyspace/bucket-table.js'

/** Each value that is seen lowers the expected size by at most this factor. */
const decay = 15 / 16

export const valueBytesIn = (result: KeyResult | undefined): number =>
  result?.status === 'ok' ? result.values.reduce((sum, { value }) => sum + value.length, 0) : 0

/**
 * Estimates how much a read in each multi-master bucket will fetch, which only its replicas know in advance. The
 * estimate starts at the limit, follows a larger value at once, and smaller ones slowly.
 */
export class ValueSizes {
  readonly #bytesMax: number
  /** By the buckets' numbers. 0 means that no value has been seen. */
  readonly #expected = new Float64Array(1 << 16)

  constructor(bytesMax: number) {
    this.#bytesMax = bytesMax
  }

  expectedIn({ replication }: MultiMasterBucket): number {
    return this.#expected[replication.number] || this.#bytesMax
  }

  note(bucket: MultiMasterBucket, bytes: number): void {
    this.#expected[bucket.replication.number] = Math.max(1, bytes, Math.floor(decay * this.expectedIn(bucket)))
  }
}
