import type { PartitionWrites } from '@caskade/cluster/internal'
import type { MultiMasterBucket } from '../../keyspace/bucket-table.js'
import type { LocalMember } from '../member/local-member.js'

/** What is known of the writes to one partition: that they are on the disks of all replicas, at all, or at a quorum. */
const state = { unwritten: 0, synced: 1, replicated: 2, acknowledged: 3 } as const

interface Written {
  readonly states: Uint8Array
  /** See `PartitionWrites`. `sinceMs` is Infinity while all replicas have all writes. */
  copies: number
  sinceMs: number
  sinceEpoch: number
}

/** The partitions of multi-master buckets to which one connection has written, for `WAIT` and `WAITAOF`. */
export class BucketWrites {
  readonly #localMember: Pick<LocalMember, 'partitionCount' | 'partitionOf' | 'runtime' | 'node'>
  /** By the buckets' numbers. */
  readonly #buckets = new Map<number, Written>()

  constructor(localMember: Pick<LocalMember, 'partitionCount' | 'partitionOf' | 'runtime' | 'node'>) {
    this.#localMember = localMember
  }

  get isEmpty(): boolean {
    return this.#buckets.size === 0
  }

  /** Call it before a key is written. `hasOwnQuorum` says whether the write may need fewer replicas than the bucket's w. */
  add(bucket: MultiMasterBucket, key: Uint8Array, start: number, end: number, hasOwnQuorum = false): void {
    this.#statesOf(bucket, hasOwnQuorum)[this.#localMember.partitionOf(key, start, end)] = state.acknowledged
  }

  /** Call it before a command that may write any key of the bucket. */
  addAll(bucket: MultiMasterBucket): void {
    this.#statesOf(bucket, false).fill(state.acknowledged)
  }

  #statesOf({ replication: { number, w } }: MultiMasterBucket, hasOwnQuorum: boolean): Uint8Array {
    let written = this.#buckets.get(number)
    if (written === undefined) {
      written = {
        states: new Uint8Array(this.#localMember.partitionCount),
        copies: w,
        sinceMs: Infinity,
        sinceEpoch: 0,
      }
      this.#buckets.set(number, written)
    }
    if (written.sinceMs === Infinity) {
      written.sinceMs = this.#localMember.runtime.nowMs()
      written.sinceEpoch = this.#localMember.node.routes!.epoch
      written.copies = w
    }
    written.copies = Math.min(written.copies, hasOwnQuorum ? 1 : w)
    return written.states
  }

  /** Lists all written partitions. With `onDisk`, only synced writes count as confirmed. */
  list(onDisk: boolean): PartitionWrites[] {
    const listed: PartitionWrites[] = []
    for (const [bucket, { states, ...writes }] of this.#buckets)
      for (const [partition, known] of states.entries())
        if (known !== state.unwritten)
          listed.push({ bucket, partition, ...writes, isConfirmed: known <= goalOf(onDisk) })
    return listed
  }

  /** Records that all replicas have these writes, so that the next wait need not ask again. */
  confirm(confirmed: Iterable<PartitionWrites>, onDisk: boolean): void {
    for (const { bucket, partition } of confirmed) {
      const { states } = this.#buckets.get(bucket)!
      states[partition] = Math.min(states[partition]!, goalOf(onDisk))
    }
    for (const written of this.#buckets.values())
      if (!written.states.includes(state.acknowledged)) written.sinceMs = Infinity
  }
}

const goalOf = (onDisk: boolean): number => (onDisk ? state.synced : state.replicated)
