import { invariant } from '@caskade/engine/internal'
import type { Bucket } from '../../port/topology.js'
import type { ReplicaStore } from '../../store/replica-store.js'
import { storeErrorOf } from '../../store/store-error.js'

/** Metadata key of the partitions, as a bitmap: docs/internals/cluster/multi-master-formats.md#repair-format. */
const metaName = 'unverified'

/**
 * The partitions in which this node may have forgotten acknowledged writes, and which it has not yet compared with the
 * other replicas (docs/internals/cluster/repair.md#after-a-power-cut). `Verification` removes them, and quorums consult
 * them.
 *
 * Only whole partitions are stored, so after a restart their verified buckets are compared again.
 */
export class UnverifiedPartitions {
  /** Whether nothing shows that writes were forgotten. The node then compares with the live replicas, but waits for no other. */
  isPrecaution = false
  /** For each such partition, the numbers of the buckets that are verified already. */
  readonly #verified = new Map<number, number[]>()
  readonly #store: ReplicaStore
  readonly #partitions: number
  #isStored = true

  /** @throws the store's errors */
  constructor(store: ReplicaStore, partitions: number) {
    this.#store = store
    this.#partitions = partitions
    const bitmap = store.getMeta(metaName)
    for (let partition = 0; bitmap !== undefined && partition < partitions; partition++)
      if (bitmap[partition >>> 3]! & (1 << (partition & 7))) this.#verified.set(partition, [])
    if (store.forgotWrites) this.addAll()
    else if (store.forgotWrites === undefined) this.#addAll(bitmap === undefined)
  }

  get size(): number {
    return this.#verified.size
  }

  /** Whether the store has the current partitions. */
  get isStored(): boolean {
    return this.#isStored
  }

  /** Whether no partition is unverified, and the store says so too. */
  get isSettled(): boolean {
    return this.#isStored && this.#verified.size === 0
  }

  get partitions(): number[] {
    return [...this.#verified.keys()]
  }

  has(partition: number, { number }: Pick<Bucket, 'number'>): boolean {
    return this.#verified.size > 0 && this.#verified.get(partition)?.includes(number) === false
  }

  /** Adds all partitions, because a copy of a disk may not know which of them its node has. */
  addAll(): void {
    this.#addAll(false)
  }

  #addAll(isPrecaution: boolean): void {
    this.isPrecaution = isPrecaution
    for (let partition = 0; partition < this.#partitions; partition++) this.#verified.set(partition, [])
    this.#isStored = false
    this.store()
  }

  markVerified(partition: number, bucket: Bucket): void {
    invariant(this.has(partition, bucket), 'bucket %s must be unverified in partition %s', bucket.number, partition)
    this.#verified.get(partition)!.push(bucket.number)
  }

  /** Removes a partition whose buckets are all verified. `store` makes that last. */
  delete(partition: number): void {
    if (this.#verified.delete(partition)) this.#isStored = false
  }

  /** Writes the partitions to the store, behind the records that their comparison has fetched. It may fail silently. */
  store(): void {
    this.#isStored ||= this.isPrecaution
    if (this.#isStored) return
    const bitmap = new Uint8Array((this.#partitions + 7) >>> 3)
    for (const partition of this.#verified.keys()) bitmap[partition >>> 3]! |= 1 << (partition & 7)
    const write = (): void => (this.size > 0 ? this.#store.putMeta(metaName, bitmap) : this.#store.removeMeta(metaName))
    this.#isStored = storeErrorOf(write) === undefined
  }
}
