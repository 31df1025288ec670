import type { Catalog } from '@caskade/engine'
import type { Claim } from './claim.js'
import type { MemberNumber, NodeId } from './identity.js'
import { isReplicaIn, type PartitionConfigs } from './partition-config.js'
import type { Resolution } from './resolution.js'

/**
 * Everything that all nodes agree on, as one immutable value. A change makes a new value with the next epoch
 * (topology-change.ts), and there is only one value per epoch (register.ts).
 */
export interface Topology {
  /** The number of this value, starting with 1. */
  readonly epoch: number
  /** Which bytes the nodes may send and store. Absent in protocol 5: read it with `protocolOf`. */
  readonly protocol?: number
  /** Ascending by number. Includes the last removed members. */
  readonly members: readonly Member[]
  /** The number of the next new member. Numbers are never reused. */
  readonly nextMember: MemberNumber
  /** A power of two, fixed when the cluster is created. */
  readonly partitions: number
  /** Owners of each partition, in ring order. */
  readonly claim: Claim
  /** The claim as it should be. Moves bring `claim` there; without pending moves both are equal. */
  readonly target: Claim
  /**
   * The members in the cyclic order from which copysets and preferred leaders follow, without those that leave. Since
   * protocol 8. Absent in an upgraded cluster until its members change.
   */
  readonly circle?: readonly MemberNumber[]
  /** The moves under way, ascending by partition. */
  readonly moves: readonly Move[]
  /**
   * For each partition, the epoch in which its owners or the phase of its move last changed. Absent: epoch 1 for all.
   */
  readonly changedAt?: readonly number[]
  /**
   * For each partition, who leads and who owns it as a strong partition: the rows from the last settled one on, at most
   * three. Their owners are in ascending order. Empty: the cluster has no strong partitions.
   */
  readonly rows: readonly PartitionConfigs[]
  readonly buckets: readonly Bucket[]
  /** The buckets that clients see. Absent: there are none. Only in a cluster with strong partitions. */
  readonly prefixes?: readonly BucketPrefix[]
  readonly settings: Settings
  /** Since protocol 6. Absent: no feature of it has ever been switched on. */
  readonly catalog?: TopologyCatalog
  /** The register is in etcd, and the voters do not vote: etcd's cluster id in hex, a colon, and the prefix of the key. */
  readonly etcd?: string
  /** The members that keep the register. A majority of them has accepted this value, and must accept the next one. */
  readonly voters: readonly MemberNumber[]
  /** The voters of the previous epoch. A majority of them has accepted this value too. */
  readonly previousVoters: readonly MemberNumber[]
  /** The ids of the latest changes, the newest last, so that a repeated change is recognized. */
  readonly recentChanges: readonly ChangeId[]
}

export interface TopologyCatalog {
  /** Counts its changes, from 1. */
  readonly revision: number
  readonly value: Catalog
}

/** 16 random hex digits, the same for all retries of one change. */
export type ChangeId = string

/**
 * - `joining`: has not yet received all partitions that it should own.
 * - `drained`: its partitions are moving to others, or have moved. It stays a member, and passes requests on.
 * - `out`: it was dead for too long, so others get its partitions, or have them. If it returns, it gets a share again.
 * - `leaving`: its partitions are moving to others. It may be dead already.
 * - `removed`: owns nothing, and its messages are ignored.
 */
export type MemberState = 'joining' | 'up' | 'drained' | 'out' | 'leaving' | 'removed'

/** One incarnation of a node. */
export interface Member {
  readonly number: MemberNumber
  readonly id: NodeId
  readonly incarnation: number
  /**
   * 16 random hex digits, chosen when the node's data directory was new. A repeated join has the same ones; a join
   * after a loss of data has others.
   */
  readonly life: string
  readonly host: string
  readonly zone: string
  readonly address: string
  /** Absent until the node has told them. */
  readonly clientAddresses?: ClientAddresses
  readonly state: MemberState
  /** Since protocol 7. Absent: it was never out, nor in maintenance. */
  readonly outages?: Outages
}

/** Times are milliseconds since 1970, or 0. */
export interface Outages {
  /** How often it was marked out, each within a week of the time before. */
  readonly times: number
  readonly lastAtMs: number
  /** So many it had then. */
  readonly partitions: number
  /** Until then it is not marked out. */
  readonly maintenanceUntilMs: number
}

/** Where clients reach a node, each as HOST:PORT. */
export interface ClientPorts {
  readonly resp: string
  readonly http: string
  readonly clusterClient: string
}

/** A node without plain ports names those with TLS twice. */
export interface ClientAddresses extends ClientPorts {
  /** Absent: it has no TLS ports, or the protocol of its cluster has no room for them. */
  readonly tls?: ClientPorts | undefined
}

/** Whether the member has a share in the `target`. */
export const isPlaced = ({ state }: Member): boolean => state === 'joining' || state === 'up'

/** Whether the member was told to give its partitions away. Nobody waits for it if it is dead. */
export const isDeparting = (member: Member): boolean => !isPlaced(member) && member.state !== 'out'

/** Without buckets, the claim of a cluster with strong partitions is always the target, and stands for no records. */
const usesClaim = ({ rows, buckets }: Topology): boolean => rows.length === 0 || buckets.length > 0

/** The members that own the partition's strong or multi-master records. */
export function holdersOf(topology: Topology, partition: number): readonly MemberNumber[] {
  const strong = topology.rows[partition]?.at(-1)?.owners ?? []
  return usesClaim(topology) ? [...new Set([...strong, ...topology.claim[partition]!])] : strong
}

/** Whether the member owns both. */
export const holdsAllRecords = ({ claim, rows }: Topology, partition: number, member: MemberNumber): boolean =>
  claim[partition]!.includes(member) && (rows[partition]?.at(-1)?.owners.includes(member) ?? true)

/** The partitions that still count on the member. */
export const heldBy = (topology: Topology, member: MemberNumber): number[] =>
  [...topology.claim.keys()].filter(
    (i) => isReplicaIn(topology.rows[i] ?? [], member) || (usesClaim(topology) && topology.claim[i]!.includes(member)),
  )

/** The partitions in which the member has the only copy of the strong or of the multi-master records. */
export const heldOnlyBy = (topology: Topology, member: MemberNumber): number[] =>
  heldBy(topology, member).filter((partition) => {
    const strong = topology.rows[partition]?.at(-1)?.owners
    const target = topology.target[partition]!
    // The second of two nodes keeps a copy without being an owner.
    const hasLearner = target.length === 2 && member === Math.min(...target)
    const isSoleStrongReplica = strong?.length === 1 && strong[0] === member && !hasLearner
    const claimed = topology.claim[partition]!
    return isSoleStrongReplica || (usesClaim(topology) && claimed.length === 1 && claimed[0] === member)
  })

/**
 * A partition that moves from `claim[partition]` to other owners. Writes go to both sets of owners. Reads go to the old
 * owners in the phase `readOld`, and to the new ones in the phase `readNew`.
 */
export interface Move {
  readonly partition: number
  readonly to: readonly MemberNumber[]
  readonly phase: 'readOld' | 'readNew'
}

/** A namespace of keys with its own replication settings. */
export interface Bucket {
  readonly name: string
  /** 0 to 65535, never reused. Each stored key begins with it (2 bytes). */
  readonly number: number
  /** Number of replicas. At most `Settings.replicas`, unless the bucket is deleted. */
  readonly n: number
  /** How many owners must answer a read (`r`) and a write (`w`) at the level `quorum`: r + w > n. */
  readonly r: number
  readonly w: number
  /** Present while the bucket is being altered. `n`, `r` and `w` then fit both the old and the wanted values. */
  readonly change?: BucketChange
  readonly resolution: Resolution
}

/** The keys that begin with `prefix` are a bucket. Keys without any such prefix are strong. */
export interface BucketPrefix {
  readonly prefix: string
  /** The name of the `Bucket` that has the keys. Empty: they are in the strong partitions. */
  readonly multiMaster: string
  /** The expiry of writes that have none of their own. 0: none. */
  readonly ttlMs: number
  /** Only an active bucket takes requests. */
  readonly state: 'creating' | 'active' | 'deleting'
  /** The epoch in which its creation, or the latest attempt to delete it, began. */
  readonly since: number
}

/** The values that a bucket gets when all moves have ended. */
export interface BucketChange extends Pick<Bucket, 'n' | 'r' | 'w'> {
  /** So many of the first owners own the bucket before and after the change. Only they mint. */
  readonly ownersMin: number
  /** Each write of a quorum is on at least so many owners: the `w` before the change. */
  readonly copiesMin: number
}

export interface Settings {
  /** Owners of each partition; fewer if the cluster has fewer members. */
  readonly replicas: number
  /** How many partitions may move their multi-master buckets at the same time. */
  readonly movesMax: number
}

export const defaultSettings: Settings = { replicas: 3, movesMax: 256 }

/** The settings of a new cluster with this replication factor. */
export const firstSettings = (replicas = defaultSettings.replicas): Settings => ({ ...defaultSettings, replicas })

/**
 * The member that each node is now. A node that has lost its data is in the list more than once. Its earlier members never
 * answer again, also after the newest one was removed.
 */
export function presentMembers({ members }: Topology): Map<NodeId, Member> {
  const present = new Map<NodeId, Member>()
  for (const member of members)
    if (member.state === 'removed') present.delete(member.id)
    else present.set(member.id, member)
  return present
}
