import { marksPartition, newSkipBudget, type ReplicaStore } from '../../store/replica-store.js'
import { bucketOfKey, keyPrefix } from '../replication/stored-key.js'
import {
  decodeGroup,
  encodeGroup,
  groupKey,
  groupPrefix,
  keyOfSpilled,
  type StoredMark,
  spilledKey,
} from './mark-format.js'

const noBytes = new Uint8Array(0)

/** The spilled marks of one partition and bucket. */
export interface MarkGroup {
  readonly partition: number
  readonly bucket: number
  /** A lower bound of the times of the marks, which are not stored one by one. */
  sinceMs: number
  /** A lower bound of the times of the marks that were added since the running sweep began. */
  addedSinceMs: number
  /** The store key after which the running sweep continues. */
  after: Uint8Array | undefined
  /** Monotonic time before which the group is not swept. */
  retryAtMs: number
}

/**
 * The marks that are only on disk, one for each key: those that do not fit into memory, and those that cannot be
 * published now. They return to memory in sweeps over their partition and bucket. All methods throw the store's errors.
 */
export class SpilledMarks {
  readonly groups = new Map<number, MarkGroup>()
  /** Whether a sweep has met unreadable marks. */
  isDamaged = false
  readonly #store: ReplicaStore

  constructor(store: ReplicaStore) {
    this.#store = store
  }

  load(): void {
    for (const { key, record } of this.#store.scan(marksPartition, undefined, Number.MAX_SAFE_INTEGER, groupPrefix)) {
      const { partition, bucket, sinceMs } = decodeGroup(key, record)
      this.#addGroup(partition, bucket, sinceMs)
    }
  }

  /** Call it after the stored marks have been deleted. */
  forget(): void {
    this.groups.clear()
    this.isDamaged = false
  }

  has(partition: number, key: Uint8Array): boolean {
    const hasGroup = this.groups.has(groupIdOf(partition, bucketOfKey(key)))
    return hasGroup && this.#store.borrow(marksPartition, spilledKey(partition, key)) !== undefined
  }

  add({ partition, key, sinceMs }: StoredMark, mayUseReserve: boolean): MarkGroup {
    const bucket = bucketOfKey(key)
    let group = this.groups.get(groupIdOf(partition, bucket))
    if (group === undefined || sinceMs < group.sinceMs) {
      this.#store.putReserved(marksPartition, groupKey(partition, bucket), encodeGroup(sinceMs))
      group ??= this.#addGroup(partition, bucket, sinceMs)
      group.sinceMs = sinceMs
    }
    this.#store[mayUseReserve ? 'putReserved' : 'put'](marksPartition, spilledKey(partition, key), noBytes)
    group.addedSinceMs = Math.min(group.addedSinceMs, sinceMs)
    return group
  }

  /** Passes up to `limit` marks of the group to `take`, which must store them elsewhere, and removes them. */
  sweep(group: MarkGroup, limit: number, take: (mark: StoredMark) => void): void {
    const { partition, bucket, sinceMs } = group
    if (group.after === undefined) group.addedSinceMs = Number.POSITIVE_INFINITY
    const keys: Uint8Array[] = []
    const prefix = spilledKey(partition, keyPrefix(bucket))
    const visitor = (spilled: Uint8Array): boolean => keys.push(keyOfSpilled(spilled)) < limit
    const after = this.#store.visit(marksPartition, group.after, prefix, visitor, newSkipBudget())
    for (const key of keys) {
      take({ partition, key, sinceMs })
      this.#store.remove(marksPartition, spilledKey(partition, key))
    }
    if (after === undefined) this.#endSweep(group)
    group.after = after
  }

  #endSweep(group: MarkGroup): void {
    const { partition, bucket, addedSinceMs } = group
    if (Number.isFinite(addedSinceMs)) {
      this.#store.putReserved(marksPartition, groupKey(partition, bucket), encodeGroup(addedSinceMs))
      group.sinceMs = addedSinceMs
    } else {
      this.#store.remove(marksPartition, groupKey(partition, bucket))
      this.groups.delete(groupIdOf(partition, bucket))
    }
  }

  #addGroup(partition: number, bucket: number, sinceMs: number): MarkGroup {
    const group = { partition, bucket, sinceMs, addedSinceMs: sinceMs, after: undefined, retryAtMs: 0 }
    this.groups.set(groupIdOf(partition, bucket), group)
    return group
  }
}

export const groupIdOf = (partition: number, bucket: number): number => (partition << 16) | bucket
