import { bucketsInUse, displayNameOf, needsGiveUp, quorumsOf, servedBy } from '../coordination/bucket-replicas.js'
import { originOf } from '../coordination/bucket-settings.js'
import { conditionalQuorum } from '../multi-master/replication/quorum.js'
import type { MemberNumber } from '../port/identity.js'
import { type Bucket, completeReplicasOf, type Move, type Quorums, type Topology } from '../port/topology.js'
import { moveBlockers } from './move-blockers.js'

interface BucketAvailability {
  /** Number of partitions in which too few replicas are alive for a quorum read (or, in `unwritable`, a write). */
  readonly unreadable: number
  readonly unwritable: number
  /** Number of further partitions, in which only conditional writes fail, because they need a majority. Absent if 0. */
  readonly withoutMajority?: number
  /** The lowest number of live replicas of any key. */
  readonly fewestCopies: number
  /** The dead replicas of the unreadable and unwritable partitions. */
  readonly deadReplicas: MemberNumber[]
  /** Whether the dead members may have the only copies of writes, so that they cannot be removed, only given up. */
  readonly needsGiveUp: boolean
}

/** The state of a multi-master bucket, as seen by one member. `n`, `r` and `w` are the values in force. */
export interface BucketOverview extends Quorums, BucketAvailability {
  /** The bucket's key prefix, or its name if it has none. */
  readonly name: string
  /** Present during a change of `n`, `r` or `w`. */
  readonly change?: {
    readonly to: Quorums
    /** The values that take the change back at once. Absent if it cannot be taken back. */
    readonly from?: Quorums
    /** The dead members without which the change cannot finish. */
    readonly waitsFor: MemberNumber[]
  }
}

/** Partitions that have the same replicas and the same move. */
interface PartitionGroup {
  readonly replicas: readonly MemberNumber[]
  readonly move: Move | undefined
  count: number
}

/** Summarizes each multi-master bucket by its own `n`, `r` and `w`. Deleted buckets are omitted. */
export function bucketOverviews(topology: Topology, dead: readonly MemberNumber[]): BucketOverview[] {
  const buckets = bucketsInUse(topology)
  if (buckets.length === 0) return []
  const groups = groupsOf(topology)
  const waitsFor = buckets.some(({ change }) => change) ? [...moveBlockers(topology, dead).awaited] : []
  const bySettings = new Map<string, BucketAvailability>()
  return buckets.map((bucket) => {
    const { change } = bucket
    const settings = JSON.stringify([quorumsOf(bucket), change])
    if (!bySettings.has(settings)) bySettings.set(settings, availabilityOf(topology, bucket, groups, dead))
    const from = originOf(bucket)
    return {
      name: displayNameOf(topology, bucket),
      ...quorumsOf(bucket),
      ...bySettings.get(settings)!,
      ...(change && { change: { to: quorumsOf(change), ...(from && { from }), waitsFor } }),
    }
  })
}

function groupsOf({ claim, moves }: Topology): PartitionGroup[] {
  const moveOf = new Map(moves.map((move) => [move.partition, move]))
  const groups = new Map<string, PartitionGroup>()
  for (const [partition, replicas] of claim.entries()) {
    const move = moveOf.get(partition)
    const key = `${replicas} ${move?.phase} ${move?.to}`
    if (!groups.has(key)) groups.set(key, { replicas, move, count: 0 })
    groups.get(key)!.count++
  }
  return [...groups.values()]
}

function availabilityOf(
  topology: Topology,
  bucket: Bucket,
  groups: readonly PartitionGroup[],
  dead: readonly MemberNumber[],
): BucketAvailability {
  const isDead = (member: MemberNumber): boolean => dead.includes(member)
  const isAlive = (member: MemberNumber): boolean => !isDead(member)
  const deadReplicas = new Set<MemberNumber>()
  const conditional = { ...bucket, w: conditionalQuorum(bucket) }
  let [unreadable, unwritable, withoutMajority, fewestCopies] = [0, 0, 0, bucket.n]
  for (const { replicas, move, count } of groups) {
    const complete = replicas.slice(0, completeReplicasOf(bucket))
    fewestCopies = Math.min(fewestCopies, complete.filter(isAlive).length)
    const { reads, writes } = servedBy(bucket, replicas, move, isAlive)
    if (!reads) unreadable += count
    if (!writes) unwritable += count
    if (reads && writes && !servedBy(conditional, replicas, move, isAlive).writes) withoutMajority += count
    for (const each of reads && writes ? [] : [replicas, move?.to ?? []])
      for (const member of each.slice(0, bucket.n).filter(isDead)) deadReplicas.add(member)
  }
  return {
    unreadable,
    unwritable,
    ...(withoutMajority > 0 && { withoutMajority }),
    fewestCopies,
    deadReplicas: [...deadReplicas].sort((a, b) => a - b),
    needsGiveUp: groups.some(({ replicas }) => needsGiveUp(topology, bucket, replicas, isDead)),
  }
}
