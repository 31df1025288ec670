import { invariant } from '@caskade/engine/internal'
import type { Bucket } from '../../port/topology.js'
import type { ReplicaStore } from '../../store/replica-store.js'
import { readU32, readU48, writeU32, writeU48 } from '../causality/vector-bytes.js'
import { isCollectable } from '../record/collectable.js'

const fenceName = 'fenced'
const repairedPrefix = 'repaired-through/'
/** The repaired times of releases up to 0.4.0, in which a new member could issue timestamps below them. */
const legacyPrefix = 'repaired/'
const incompletePrefix = 'incomplete/'

/**
 * This node's persistent repair state (docs/internals/cluster/repair.md): the timestamp up to which it rejects new
 * writes, each partition's timestamp up to which all replicas have every write, and the partitions that must be
 * recovered from corruption. `RepairRounds` and `Refetch` update it, and reads and writes consult it.
 *
 * Except for `forget`, each method writes to the store before it changes the memory, so the two agree after an error.
 */
export class RepairWatermarks {
  /** The write fence: this node issues no timestamp up to this time, and rejects late writes with such a timestamp. */
  fencedMs: number
  /** The repaired watermark of each partition: all replicas have received every write timestamped up to this time. */
  readonly repairedMs: Float64Array
  /** Partitions in which this node has lost records, and which it has not yet recovered from other replicas. */
  readonly incomplete = new Set<number>()
  /** The highest repaired time that an earlier release has stored, or 0. It proves no deletion. */
  readonly legacyRepairedMs: number
  /** This node's wall clock, up to a second ago. Values expire by wall clocks, even if the watermarks are ahead. */
  wallMs = Number.POSITIVE_INFINITY
  /** The lowest of `wallMs` and the wall clocks that the other members have last reported. */
  slowestWallMs = Number.POSITIVE_INFINITY
  readonly #store: ReplicaStore
  /** Partitions whose stored repaired time `forget` has yet to overwrite. */
  readonly #unstored = new Set<number>()
  /** For each partition, the buckets whose replica this node has become since the repaired time was set. */
  readonly #gained = new Map<number, readonly number[]>()

  constructor(store: ReplicaStore, partitions: number) {
    this.#store = store
    this.fencedMs = readU48(store.getMeta(fenceName) ?? bytesOf(0), 0)
    this.repairedMs = new Float64Array(partitions)
    for (const { name, bytes } of store.scanMeta(repairedPrefix, undefined, partitions)) {
      const partition = Number(name.slice(repairedPrefix.length))
      this.repairedMs[partition] = readU48(bytes, 0)
      const gained = Array.from({ length: (bytes.length - 6) / 4 }, (_, i) => readU32(bytes, 6 + 4 * i))
      if (gained.length > 0) this.#gained.set(partition, gained)
    }
    const legacy = store.scanMeta(legacyPrefix, undefined, partitions)
    this.legacyRepairedMs = legacy.reduce((ms, { bytes }) => Math.max(ms, readU48(bytes, 0)), 0)
    for (const { name } of store.scanMeta(incompletePrefix, undefined, partitions))
      this.incomplete.add(Number(name.slice(incompletePrefix.length)))
  }

  /**
   * Raises `fencedMs`, the timestamp up to which new writes are rejected, to at least `throughMs`.
   *
   * It writes to the store even if the value is unchanged, because the caller relies on a side effect: a metadata write
   * makes all earlier writes durable, regardless of the durability setting.
   */
  raiseFence(throughMs: number): void {
    const fencedMs = Math.max(this.fencedMs, throughMs)
    this.#store.putMeta(fenceName, bytesOf(fencedMs))
    this.fencedMs = fencedMs
  }

  markRepaired(partition: number, throughMs: number): void {
    const beforeMs = this.repairedMs[partition]!
    invariant(throughMs >= beforeMs, 'the repaired time must not go back from %s to %s', beforeMs, throughMs)
    this.#store.putMeta(repairedPrefix + partition, bytesOf(throughMs))
    this.repairedMs[partition] = throughMs
    this.#gained.delete(partition)
  }

  /**
   * Lowers all repaired times to below `stampMs`, because a member has issued that timestamp without knowing this node's
   * fence. After a store error, some are lowered.
   */
  withdrawFrom(stampMs: number): void {
    for (const [partition, throughMs] of this.repairedMs.entries()) {
      if (throughMs < stampMs) continue
      this.#store.putMeta(repairedPrefix + partition, bytesOf(stampMs - 1, this.#gained.get(partition)))
      this.repairedMs[partition] = stampMs - 1
    }
  }

  /**
   * Until the next round, forgets a partition's repaired time for the buckets whose replica this node has become there,
   * because it may lack their records. That takes effect even if the store fails, and the next call stores it.
   */
  forget(gained: ReadonlyMap<number, readonly number[]>): void {
    for (const [partition, buckets] of gained) {
      if (this.repairedMs[partition] === 0) continue
      this.#gained.set(partition, [...new Set([...(this.#gained.get(partition) ?? []), ...buckets])])
      this.#unstored.add(partition)
    }
    for (const partition of this.#unstored) {
      this.#store.putMeta(repairedPrefix + partition, bytesOf(this.repairedMs[partition]!, this.#gained.get(partition)))
      this.#unstored.delete(partition)
    }
  }

  /** Whether the record has only tombstones and expired values that all replicas have received. */
  isCollectable(partition: number, record: Uint8Array): boolean {
    return isCollectable(record, this.repairedMs[partition]!, this.slowestWallMs)
  }

  /**
   * Returns the timestamp up to which all replicas have received every write of this partition and bucket. If a replica
   * lacks a record that is this old, the record was deleted and purged. Returns 0 if this node has since become a replica
   * of the bucket, because it may lack records that were never deleted.
   */
  repairedMsFor(partition: number, { number }: Bucket): number {
    return this.#gained.size > 0 && this.#gained.get(partition)?.includes(number) ? 0 : this.repairedMs[partition]!
  }

  markIncomplete(partition: number): void {
    this.#store.putMeta(incompletePrefix + partition, new Uint8Array(0))
    this.incomplete.add(partition)
  }

  markComplete(partition: number): void {
    this.#store.removeMeta(incompletePrefix + partition)
    this.incomplete.delete(partition)
  }
}

function bytesOf(ms: number, buckets: readonly number[] = []): Uint8Array {
  const bytes = new Uint8Array(6 + 4 * buckets.length)
  writeU48(bytes, 0, ms)
  for (const [i, bucket] of buckets.entries()) writeU32(bytes, 6 + 4 * i, bucket)
  return bytes
}
