import { type BucketRecords, clientKeyOf } from '@caskade/cluster/internal'
import { Pause, prepareStepWork, type Steps } from '@caskade/engine/internal'
import type { ClusterParts } from '../../routing/cluster-parts.js'
import { entryOf, valueBytesOf } from '../../routing/multi-master/multi-master.js'

const keysPerPage = 128
const pagesPerScan = 16
const noPrefix = new Uint8Array()

/** Measures this node's values in multi-master buckets for `BigKeys`. A key's size includes all its siblings. */
export class BucketSizes {
  readonly #parts: ClusterParts
  /** Where the scan resumes: in the bucket with this number or the next higher one, after a stored key. */
  #position: { bucket: number; after?: Uint8Array } = { bucket: 0 }

  constructor(parts: ClusterParts) {
    this.#parts = parts
  }

  /** Returns 0 if this node has no value of the key, and `undefined` if the key is strong. */
  of(key: Uint8Array): number | undefined {
    const bucket = this.#parts.localMember.buckets?.multiMasterOf(key)
    return bucket && this.#sizeIn(this.#parts.bucketKeys.localRecords(bucket), key)
  }

  /** Visits the next keys. After the last bucket, the next call starts again with the first. */
  *visitNext(visit: (key: Uint8Array, bytes: number) => void): Steps<void> {
    const { localMember, bucketKeys, multiMaster } = this.#parts
    for (let pages = 0; pages < pagesPerScan; pages++) {
      const [bucket] = (localMember.buckets?.multiMaster ?? [])
        .filter(({ replication }) => replication.number >= this.#position.bucket)
        .sort((a, b) => a.replication.number - b.replication.number)
      if (bucket === undefined) {
        this.#position = { bucket: 0 }
        return
      }
      while (localMember.node.replicaStore!.prepareScan?.() === false) yield new Pause(undefined, prepareStepWork)
      const { number } = bucket.replication
      const records = bucketKeys.localRecords(bucket)
      const after = number === this.#position.bucket ? this.#position.after : undefined
      const { keys, last } = records.page(noPrefix, after, keysPerPage, multiMaster.clock.now())
      for (const key of keys.map(clientKeyOf)) visit(key, this.#sizeIn(records, key))
      this.#position = last === undefined ? { bucket: number + 1 } : { bucket: number, after: last }
      yield new Pause(undefined, 2 * keysPerPage)
    }
  }

  #sizeIn(records: BucketRecords, key: Uint8Array): number {
    const entry = entryOf(key, records.read(key, this.#parts.multiMaster.clock.now()))
    return entry === undefined ? 0 : valueBytesOf(entry)
  }
}
