import type { MemberNumber } from '../port/identity.js'
import { type Bucket, completeReplicasOf, type Topology } from '../port/topology.js'

/*
 * Decides how much of a disk the copies of partitions may use. All functions are pure. See
 * docs/internals/cluster/placement.md#disk-space.
 */

/** The free space of a node's disk, and the part of it that copies of partitions must leave. */
export interface DiskSpace {
  /** Device number of the file system. Nodes on one machine with the same number share a disk. */
  readonly device: number
  readonly freeBytes: number
  /** Free space that is kept for clients' writes, compactions and the journal. See `headroomFor`. */
  readonly headroomBytes: number
}

/** The headroom is this multiple of the free space at which a store refuses values, plus this share of the data. */
const [marginFactor, dataShare] = [1.75, 1 / 16]
/** Copies pause when less than this share of the headroom is free. They resume when all of it is. */
const pauseShare = 7 / 8

/** Returns the headroom of a node with `dataBytes`, whose stores may refuse values below `marginBytes` of free space. */
export const headroomFor = (marginBytes: number, dataBytes: number): number =>
  Math.ceil(marginFactor * marginBytes + dataShare * dataBytes)

/** Returns the free space that a disk needs to receive `copyBytes`. The headroom grows with the data. */
export const spaceNeededFor = (copyBytes: number, headroomBytes: number): number =>
  Math.ceil(copyBytes) + headroomBytes + headroomFor(0, copyBytes)

/** Returns how many more bytes of copies the disk takes. The result is negative if copies must pause, or stay paused. */
export const copyAllowance = ({ freeBytes, headroomBytes }: DiskSpace, isPaused: boolean): number =>
  freeBytes - (isPaused ? 1 : pauseShare) * headroomBytes

/** Returns the replicas that have the bucket's records of a partition. Those that a change of `n` adds may not. */
export function bucketHolders({ claim }: Topology, bucket: Bucket, partition: number): readonly MemberNumber[] {
  return claim[partition]!.slice(0, completeReplicasOf(bucket))
}

/** Returns how many of a partition's replicas may have the bucket once its change has ended or is taken back. */
const keptReplicasOf = ({ n, change }: Bucket): number =>
  change === undefined ? n : Math.max(change.n, change.from?.n ?? 0)

/** Whether a moving partition's new replica will drop the bucket when the bucket's change ends, and needs no copy. */
export const dropsBucket = ({ moves }: Topology, bucket: Bucket, partition: number, member: MemberNumber): boolean =>
  bucket.change !== undefined &&
  moves.some((move) => move.partition === partition && move.to.indexOf(member) >= keptReplicasOf(bucket))

/** Whether the member has yet to receive the bucket's records of a partition. */
export const gainsBucket = (topology: Topology, bucket: Bucket, partition: number, member: MemberNumber): boolean =>
  topology.target[partition]!.slice(0, keptReplicasOf(bucket)).includes(member) &&
  !bucketHolders(topology, bucket, partition).includes(member)

/** Whether the member has yet to receive any multi-master records of a partition. */
export const gainsAnyBucket = (topology: Topology, partition: number, member: MemberNumber): boolean =>
  topology.buckets.some((bucket) => gainsBucket(topology, bucket, partition, member))

/** Whether the member has yet to receive strong or multi-master records of any partition. */
export const awaitsCopies = (topology: Topology, member: MemberNumber): boolean =>
  topology.target.some(
    (wanted, partition) =>
      wanted.includes(member) &&
      (topology.rows[partition]?.at(-1)?.owners.includes(member) === false ||
        gainsAnyBucket(topology, partition, member)),
  )
