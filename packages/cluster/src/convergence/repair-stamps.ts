import { readU48, writeU48 } from '../causality/vector-bytes.js'
import type { Bucket } from '../port/topology.js'
import type { ReplicaStore } from '../store/replica-store.js'

const prefix = 'repair/'
const nameOf = (partition: number) => `${prefix}${partition.toString(16).padStart(4, '0')}`
const pageSize = 256

/**
 * The times of the last fence and the last repair of each partition, in milliseconds of the hybrid clock; 0 if none.
 * Stored under `repair/<partition, 4 hex>`, in 6 bytes each: fenced, repaired, and the epoch of the owners that were
 * repaired. See docs/cluster/anti-entropy.md.
 */
export class RepairStamps {
  /**
   * This node mints nothing with a stamp up to this time, and accepts no late write with such a stamp. Never decreases.
   */
  readonly fencedMs: Float64Array
  /** All owners have everything stamped up to this time. */
  readonly repairedMs: Float64Array
  /** The epoch of the owners for which `repairedMs` was proven. */
  readonly #repairedSince: Float64Array
  readonly #store: ReplicaStore

  /** @throws the store's errors: a node that cannot read its fences must not start */
  constructor(store: ReplicaStore, partitions: number) {
    this.#store = store
    this.fencedMs = new Float64Array(partitions)
    this.repairedMs = new Float64Array(partitions)
    this.#repairedSince = new Float64Array(partitions)
    for (let after: string | undefined; ; ) {
      const page = store.scanMeta(prefix, after, pageSize)
      for (const { name, bytes } of page) this.#read(Number.parseInt(name.slice(prefix.length), 16), bytes)
      if (page.length < pageSize) return
      after = page[page.length - 1]!.name
    }
  }

  /** The hybrid clock of this node must be later than this. */
  get latestFencedMs(): number {
    return this.fencedMs.reduce((latest, each) => Math.max(latest, each), 0)
  }

  /** Promises durably. @throws the store's errors; then nothing is promised */
  fence(partition: number, throughMs: number): void {
    const { fencedMs, repairedMs } = this
    this.#write(
      partition,
      Math.max(throughMs, fencedMs[partition]!),
      repairedMs[partition]!,
      this.#repairedSince[partition]!,
    )
  }

  /** Stores the result of a round among the owners of epoch `since`. @throws the store's errors */
  repaired(partition: number, throughMs: number, since: number): void {
    this.#write(partition, this.fencedMs[partition]!, Math.max(throughMs, this.repairedMs[partition]!), since)
  }

  /**
   * All present owners of the bucket have had everything stamped up to this time. So if one of them lacks such a
   * record, it was deleted and collected. If `n` was raised since the last round, the result is 0 until the next one,
   * because the owners that were added may lack records that still exist.
   */
  repairedMsFor(partition: number, { grownAt = 0 }: Bucket): number {
    return this.#repairedSince[partition]! >= grownAt ? this.repairedMs[partition]! : 0
  }

  /**
   * From now on a missing record does not mean that it was deleted. Call it when this node stops being an owner and drops
   * its records, or becomes one of further buckets. @throws the store's errors
   */
  leave(partition: number): void {
    this.#write(partition, this.fencedMs[partition]!, 0, 0)
  }

  #read(partition: number, bytes: Uint8Array): void {
    if (partition >= this.fencedMs.length) return
    this.fencedMs[partition] = readU48(bytes, 0)
    this.repairedMs[partition] = readU48(bytes, 6)
    this.#repairedSince[partition] = readU48(bytes, 12)
  }

  #write(partition: number, fencedMs: number, repairedMs: number, since: number): void {
    if (fencedMs === this.fencedMs[partition] && repairedMs === this.repairedMs[partition]) return
    const bytes = new Uint8Array(18)
    writeU48(bytes, 0, fencedMs)
    writeU48(bytes, 6, repairedMs)
    writeU48(bytes, 12, since)
    this.#store.putMeta(nameOf(partition), bytes)
    this.fencedMs[partition] = fencedMs
    this.repairedMs[partition] = repairedMs
    this.#repairedSince[partition] = since
  }
}
