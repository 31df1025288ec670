import type { Bucket } from '@caskade/cluster/internal/checking'
import type { Level, NodeConfig, StrongConfig } from '@caskade/cluster/testing'
import type { PlannedFault } from '../faults/fault.js'

/** An operation of a client. It starts after the client has the answer to its previous one. */
export interface PlannedOperation {
  /** Unique in the plan, and unchanged when other operations are removed. The value of a put contains it. */
  readonly number: number
  readonly client: number
  /** Pause after the answer to the previous operation. */
  readonly thinkMs: number
  readonly kind: 'put' | 'delete' | 'get' | 'getMany'
  readonly bucket: Bucket
  /** One key, or several for `getMany`. */
  readonly keys: readonly string[]
  readonly level: Level
  /** Pass the context of the client's last answer for this key. */
  readonly withContext: boolean
  /** Pass the condition `ifAbsent`. */
  readonly ifAbsent: boolean
  /** Pass the version of the client's last answer for this key as a condition of a put. */
  readonly ifVersion?: boolean
  /** Send a write with `replacesAll` instead of a context and conditions, if its node allows that. */
  readonly replacesAll?: boolean
  /** Relative to the start of the operation. 0: never. */
  readonly expiresInMs: number
  /** The index of the node to ask first. If it is down, the following ones are tried. */
  readonly coordinator: number
  readonly timeoutMs: number
  /** The maximum number of attempts, all with the same request id. */
  readonly attempts: number
  /** Number of bytes to append to the value. */
  readonly padding: number
}

/** The strong partitions of a run. */
export interface StrongPlan {
  readonly config: Partial<StrongConfig>
  /** How many owners each partition has at the beginning. The cluster brings it to `Plan.replicas`. */
  readonly owners: number
  /** History is on, and has readers. */
  readonly history?: boolean
  /** Indexes are created and dropped, and their records are written. */
  readonly indexes?: boolean
  /** Each node has the server's commands over collections and its collector, and clients use them. */
  readonly collections?: boolean
  /** Of these, only the commands that use the cache of pages most. */
  readonly hasOnlyCached?: boolean
  /** Nodes share identical reads, and clients send pipelines for one key. */
  readonly hasHotKey?: boolean
}

/** Conditional writes through the server's router. They take the place of all other loads. */
export interface ConditionsPlan {
  /** Each has its name and a colon as its prefix. */
  readonly buckets: readonly Bucket[]
  /** The hash tags of the keys. */
  readonly tags: readonly string[]
  /** The times at which the leader gets a write for each key. */
  readonly burstsAtMs: readonly number[]
  /** The mean time between the other requests. */
  readonly pauseMs: number
  /** At first, the last replica of each partition leads it. It has no keys of buckets with a smaller N. */
  readonly isLeaderLast: boolean
  readonly expiryChance: number
  /** Whether `ExpiryLoad` uses the buckets too. */
  readonly hasExpiryChanges?: boolean
  readonly timeoutMs: number
}

/** Clients send every kind of request to the same keys. */
export interface OrderPlan {
  /** The periods in which they do. */
  readonly periodsMs: readonly (readonly [fromMs: number, toMs: number])[]
  /** See `OrderOptions`. */
  readonly plainShare: number
  /** After this time, keys are used again. */
  readonly restMs: number
  /** The most by which a clock is wrong. */
  readonly skewMs: number
}

/** The history publishes the changes of the multi-master buckets. Their keys begin with the bucket's name. */
export interface ChangesPlan {
  /** The times at which the history is switched. It is on after the last one. */
  readonly switchesAtMs: readonly number[]
  readonly config: Partial<NodeConfig>
  /** A bucket that tolerates the plan's faults. Its readers get no reset, and it does not lag while a node is away. */
  readonly unharmed?: string | undefined
}

/** These nodes' clocks get an error, and the others are corrected. `how` says what happens to all nodes meanwhile. */
export interface ClockStepPlan {
  readonly atMs: number
  readonly errorMs: number
  readonly nodes: readonly number[]
  readonly how: 'running' | 'stop' | 'crash'
}

/** A node starts with a wrong clock before the others, or is cut off from them. */
export interface ClocksPlan {
  readonly wrongNode: number
  /** The error of its clock. */
  readonly byMs: number
  /** It reaches no other node from its start until this time. */
  readonly aloneUntilMs: number
  /** From this time on it reaches a majority, which may be too few to outvote its clock. */
  readonly majorityAtMs: number
}

export interface Location {
  readonly host: string
  readonly zone: string
}

/** Where the node with this index runs. */
export const locationOf = (locations: readonly Location[] | undefined, index: number): Location =>
  locations?.[index % locations.length] ?? { host: `host${index}`, zone: 'zone' }

/** All input of a run. The same plan gives the same run. */
export interface Plan {
  readonly seed: number
  readonly nodes: number
  /** By node, also for those that join. Absent: each has a machine of its own, and all are in one zone. */
  readonly locations?: readonly Location[]
  readonly latencyMs: readonly [min: number, max: number]
  /** Nodes hear at once of lost frames and ended processes. Otherwise they only miss the answers. */
  readonly reportsDisconnects: boolean
  /** The duration of a sync. */
  readonly syncMs: readonly [min: number, max: number]
  /** The initial error of each node's wall clock, in milliseconds. */
  readonly clockErrorsMs: readonly number[]
  /** The monotonic clocks run faster or slower by up to this part. */
  readonly clockDrift: number
  /** `Settings.replicas` at the beginning. */
  readonly replicas: number
  readonly buckets: readonly Bucket[]
  readonly siblingsMax: number
  readonly operations: readonly PlannedOperation[]
  /** Absent: the cluster has none. */
  readonly strong: StrongPlan | undefined
  readonly conditions?: ConditionsPlan
  /** With `conditions`: nested buckets are created and deleted under load. */
  readonly hasNesting?: boolean
  /** With `conditions`: its buckets get plain writes and index queries, in place of conditional writes. */
  readonly hasBucketIndexes?: boolean
  /** With `conditions`: its buckets get plain writes and listings in key order, in place of conditional writes. */
  readonly hasKeyOrder?: boolean
  /** With `conditions`: takes the place of its load. */
  readonly order?: OrderPlan
  /** The cluster's protocol. Absent: the highest. */
  readonly protocol?: number | undefined
  /** Takes the place of the loads of strong partitions. */
  readonly changes?: ChangesPlan
  /** With `changes`: clients use the buckets through the router, with the buckets' names as prefixes. */
  readonly clocks?: ClocksPlan
  readonly clockSteps?: readonly ClockStepPlan[]
  readonly faults: readonly PlannedFault[]
  /** See `NodeConfig`. Absent: never. */
  readonly recopyAfterMs?: number
  /** Absent: the times are drawn from the seed. */
  readonly repair?: Partial<
    Pick<NodeConfig, 'repairIntervalMs' | 'tombstoneGraceMs' | 'hintBytesMax' | 'generationIntervalMs'>
  >
  /** See `NodeConfig`. Every third node has four times as many, so that replies end at different keys. Absent: pages have their usual sizes. */
  readonly pageRecordsMax?: number
  /** The nodes that do not use the packed path for their own requests. Absent: none. */
  readonly unpackedNodes?: 'all' | 'odd' | undefined
  /** The clients of strong partitions are many, and mostly set and get their keys. */
  readonly setsStrongKeys?: true
  /** A client lists the buckets through quorum scans. */
  readonly hasListings?: boolean
  /** Nodes run the health verdict. Plans that aim at a bug leave it out, so that its messages do not shift their timing. */
  readonly hasHealth?: boolean
  /** When all faults end. */
  readonly healAtMs: number
  /** Everything must work again this long after the faults. Absent: 15 seconds. */
  readonly recoveryMs?: number
  /** The features that the seed has selected, for reports. */
  readonly features: readonly string[]
}
