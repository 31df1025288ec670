import type { Catalog } from '@caskade/engine'
import type { Claim } from './claim.js'
import type { MemberNumber, NodeId } from './identity.js'
import type { KeyMove, PastKeyMove } from './key-move.js'
import { isReplicaIn, type PartitionConfigs } from './partition-config.js'
import type { Resolution } from './resolution.js'

/**
 * The cluster metadata that all nodes agree on, as one immutable value. Each change produces a new value with the next
 * epoch (topology-change.ts), and consensus ensures that there is only one value per epoch (register.ts).
 */
export interface Topology {
  /** Version number of the topology, starting at 1. */
  readonly epoch: number
  /**
   * The cluster protocol, which determines the formats that nodes may send and store. Read it with `protocolOf`.
   */
  readonly protocol?: number
  /** The members in ascending order of number, including the most recently removed ones. */
  readonly members: readonly Member[]
  /** The number of the next new member. Numbers are never reused. */
  readonly nextMember: MemberNumber
  /** Number of partitions: a power of two, fixed when the cluster is created. */
  readonly partitions: number
  /** Current placement: the replicas of each partition, in ring order. */
  readonly claim: Claim
  /**
   * Desired replicas of each partition. Partition moves bring the current placement (`claim`) towards it, and both are
   * equal when no moves are pending.
   */
  readonly target: Claim
  /**
   * The copyset ring: the cyclic order of members that determines copysets and preferred leaders. Departing members are
   * omitted. Absent in a cluster from before 0.3.0 until its membership changes.
   */
  readonly circle?: readonly MemberNumber[]
  /** The moves in progress, in ascending order of partition. */
  readonly moves: readonly Move[]
  /**
   * For each partition, the epoch in which its replicas or its move phase last changed. If absent, the epoch is 1 for
   * all partitions.
   */
  readonly changedAt?: readonly number[]
  /**
   * The configurations (leader and replicas per term) of each strong partition: the last committed (`settled`) one and
   * all later ones, at most three in total. Each lists its replicas in ascending order. Empty if the cluster has no
   * strong partitions.
   */
  readonly rows: readonly PartitionConfigs[]
  readonly buckets: readonly Bucket[]
  /**
   * The buckets that clients see, which are key prefixes. Absent if there are none. Only clusters with strong
   * partitions have them.
   */
  readonly prefixes?: readonly BucketPrefix[]
  /** The change of a bucket that is taking keys to another store. There is at most one. */
  readonly keyMove?: KeyMove
  /** The latest finished moves, oldest first. */
  readonly pastKeyMoves?: readonly PastKeyMove[]
  readonly settings: Settings
  /**
   * The database's index and change history settings. Absent if no such feature has ever been
   * enabled.
   */
  readonly catalog?: TopologyCatalog
  /**
   * Present if etcd stores the consensus register instead of the voters. Consists of etcd's cluster id in hex, a colon
   * and the key prefix.
   */
  readonly etcd?: string
  /**
   * The acceptors of the consensus register. A majority of them has accepted this topology, and must accept the next
   * one.
   */
  readonly voters: readonly MemberNumber[]
  /** The voters of the previous epoch. A majority of them has also accepted this topology. */
  readonly previousVoters: readonly MemberNumber[]
  /** Ids of the latest changes, newest last, used to detect a retried change. */
  readonly recentChanges: readonly ChangeId[]
}

export interface TopologyCatalog {
  /** Catalog revision, starting at 1 and incremented by each change. */
  readonly revision: number
  readonly value: Catalog
}

/** Identifies a topology change across retries: 16 random hex digits. */
export type ChangeId = string

/**
 * Lifecycle state of a member.
 *
 * - `joining`: the member has not yet received all its partitions.
 * - `drained`: its partitions are moving or have moved to other members. It remains a member and forwards requests.
 * - `out`: it was dead for too long, so its partitions are re-replicated to other members. It gets partitions again if
 *   it returns.
 * - `leaving`: its partitions are moving to other members. It may already be dead.
 * - `removed`: it holds no partitions, and its messages are ignored.
 */
export type MemberState = 'joining' | 'up' | 'drained' | 'out' | 'leaving' | 'removed'

/** One incarnation of a node. */
export interface Member {
  readonly number: MemberNumber
  readonly id: NodeId
  readonly incarnation: number
  /**
   * Data directory id: 16 random hex digits, generated when the directory was created. A retried join has the same id,
   * whereas a join after data loss has a new one.
   */
  readonly life: string
  readonly host: string
  readonly zone: string
  readonly address: string
  /** Where clients reach the node. Absent until the node has announced its addresses. */
  readonly clientAddresses?: ClientAddresses
  readonly state: MemberState
  /**
   * Outage history. Absent if the member has never been in the state `out` (dead for too long) or in
   * maintenance.
   */
  readonly outages?: Outages
}

/** A member's outage history and maintenance window. Times are in milliseconds since 1970, or 0 if unset. */
export interface Outages {
  /**
   * Number of consecutive times that the member was marked `out` (dead for too long), each within a week of the
   * previous one.
   */
  readonly times: number
  readonly lastAtMs: number
  /** Number of partitions that the member held when it was last marked `out` (dead for too long). */
  readonly partitions: number
  /** End of the maintenance window, during which the member may be down without its partitions being re-replicated. */
  readonly maintenanceUntilMs: number
}

/** Where clients reach a node, each as HOST:PORT. */
export interface ClientPorts {
  readonly resp: string
  readonly http: string
  readonly clusterClient: string
}

/**
 * A node's client addresses. A node without plaintext ports lists its TLS addresses both at the top level and under
 * `tls`.
 */
export interface ClientAddresses extends ClientPorts {
  /** The TLS addresses. Absent if the node has no TLS ports, or if the cluster protocol cannot store them. */
  readonly tls?: ClientPorts | undefined
}

/** Whether the member takes part in the desired replica placement (`Topology.target`). */
export const isPlaced = ({ state }: Member): boolean => state === 'joining' || state === 'up'

/**
 * Whether the member is drained, leaving or removed. If such a member is dead, the cluster does not wait for it to come
 * back.
 */
export const isDeparting = (member: Member): boolean => !isPlaced(member) && member.state !== 'out'

/**
 * Whether `claim` lists the members that actually store each partition's records. In a cluster with strong partitions
 * and no multi-master buckets it does not: there it is just a copy of the desired placement (`target`).
 */
const usesClaim = ({ rows, buckets }: Topology): boolean => rows.length === 0 || buckets.length > 0

/** Returns the members that hold the partition's strong or multi-master records. */
export function holdersOf(topology: Topology, partition: number): readonly MemberNumber[] {
  const strong = topology.rows[partition]?.at(-1)?.owners ?? []
  return usesClaim(topology) ? [...new Set([...strong, ...topology.claim[partition]!])] : strong
}

/** Whether the member is a replica of both the strong and the multi-master records of the partition. */
export const holdsAllRecords = ({ claim, rows }: Topology, partition: number, member: MemberNumber): boolean =>
  claim[partition]!.includes(member) && (rows[partition]?.at(-1)?.owners.includes(member) ?? true)

/** Returns the partitions in which the member is still a strong or multi-master replica. */
export const heldBy = (topology: Topology, member: MemberNumber): number[] =>
  [...topology.claim.keys()].filter(
    (i) => isReplicaIn(topology.rows[i] ?? [], member) || (usesClaim(topology) && topology.claim[i]!.includes(member)),
  )

/** Returns the partitions in which the member has the only copy of the strong or the multi-master records. */
export const heldOnlyBy = (topology: Topology, member: MemberNumber): number[] =>
  heldBy(topology, member).filter((partition) => {
    const strong = topology.rows[partition]?.at(-1)?.owners
    const target = topology.target[partition]!
    // In a two-node cluster, the member with the lower number is the only voting replica, but the other has a copy as a
    // learner.
    const hasLearner = target.length === 2 && member === Math.min(...target)
    const isSoleStrongReplica = strong?.length === 1 && strong[0] === member && !hasLearner
    const claimed = topology.claim[partition]!
    return isSoleStrongReplica || (usesClaim(topology) && claimed.length === 1 && claimed[0] === member)
  })

/**
 * A partition that is moving from `claim[partition]` to other replicas. Writes go to both replica sets. Reads go to the
 * old replicas in phase `readOld`, and to the new ones in phase `readNew`.
 */
export interface Move {
  readonly partition: number
  readonly to: readonly MemberNumber[]
  readonly phase: 'readOld' | 'readNew'
}

/** A multi-master key namespace with its own replication settings. */
export interface Bucket {
  readonly name: string
  /** Bucket number from 0 to 65535, never reused. It forms the first two bytes of each stored key. */
  readonly number: number
  /**
   * Number of replicas. At most the cluster's replication factor (`Settings.replicas`), except in a deleted bucket,
   * which stays in the topology.
   */
  readonly n: number
  /** Read quorum (`r`) and write quorum (`w`) at the level `quorum`. See also `areSmall`. */
  readonly r: number
  readonly w: number
  /**
   * The requested settings, present while the bucket's quorums are being changed. Meanwhile `n`, `r` and `w` have
   * interim values, whose quorums intersect both the old and the requested ones.
   */
  readonly change?: BucketChange
  readonly resolution: Resolution
}

/**
 * A bucket as clients see it: the keys for which `prefix` is the longest matching one. The empty prefix is that of the
 * default bucket. Keys outside all prefixes are strong.
 */
export interface BucketPrefix {
  readonly prefix: string
  /** Name of the multi-master `Bucket` that stores the keys. Empty if the keys are in the strong partitions. */
  readonly multiMaster: string
  /** Default time to live for writes without their own expiry, or 0 for none. */
  readonly ttlMs: number
  /**
   * A bucket that is being created or deleted accepts no requests. During a `KeyMove`, the prefix has a `leaving` entry
   * with its old settings, if it had any, and an `arriving` one with its new settings, unless it is being deleted.
   */
  readonly state: 'creating' | 'active' | 'deleting' | 'leaving' | 'arriving'
  /** The epoch in which the bucket's creation, or the latest attempt to delete it, began. */
  readonly since: number
}

export type Quorums = Pick<Bucket, 'n' | 'r' | 'w'>

/** Whether the quorums need not overlap, so that a read may miss an acknowledged write. */
export const areSmall = ({ n, r, w }: Quorums): boolean => r + w <= n

/** The settings that a bucket gets once all moves have finished. */
export interface BucketChange extends Quorums {
  /**
   * Number of replicas that hold the bucket under both its old and its new `n`. They are the first ones in each
   * partition's replica list, and only they coordinate writes.
   */
  readonly ownersMin: number
  /**
   * The bucket's write quorum (`w`) before its settings began to change. Each quorum write is on at least this many
   * replicas.
   */
  readonly copiesMin: number
  /**
   * The settings before the change began, to which the bucket can return at once. Absent in a change from before 0.5.0, and after
   * `give-up` has changed the bucket's replicas.
   */
  readonly from?: Quorums
}

/** Returns how many of the bucket's replicas are known to have all its records. Those that a change adds may not. */
export const completeReplicasOf = ({ n, change }: Bucket): number => change?.from?.n ?? change?.ownersMin ?? n

/**
 * Whether clients have deleted this multi-master bucket: it was created for a key prefix, and no prefix refers to it
 * any more. Buckets that were created for a key prefix are recognizable by their numeric names.
 */
export const isDeleted = ({ prefixes = [] }: Topology, { name }: Bucket): boolean =>
  /^\d+$/.test(name) && prefixes.every(({ multiMaster }) => multiMaster !== name)

export interface Settings {
  /** Replication factor. A partition has fewer replicas if the cluster has fewer members. */
  readonly replicas: number
  /** Maximum number of partitions that move their multi-master records concurrently. */
  readonly movesMax: number
}

export const defaultSettings: Settings = { replicas: 3, movesMax: 256 }

/** The settings of a new cluster with this replication factor. */
export const firstSettings = (replicas = defaultSettings.replicas): Settings => ({ ...defaultSettings, replicas })

/**
 * Maps each node id to the node's current entry in `members`. A node that lost its data and rejoined has several
 * entries. The earlier ones never count as current, even after the newest one is removed.
 */
export function presentMembers({ members }: Topology): Map<NodeId, Member> {
  const present = new Map<NodeId, Member>()
  for (const member of members)
    if (member.state === 'removed') present.delete(member.id)
    else present.set(member.id, member)
  return present
}
