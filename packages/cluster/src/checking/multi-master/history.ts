import type { Level } from '../../port/client-request.js'

/** How a bucket resolves concurrent writes: see docs/reference/guarantees.md#multi-master-buckets. */
export type Rule = 'lww' | 'siblings' | 'union'

export interface Bucket {
  readonly name: string
  readonly rule: Rule
  /**
   * Whether the bucket's quorums change during the run. Strict reads still overlap write quorums, but two write quorums
   * may not overlap.
   */
  readonly isAltered?: boolean
  readonly n: number
  /** Number of replicas that must respond to a read (`r`) and a write (`w`) at the level `quorum`. */
  readonly r: number
  readonly w: number
}

/**
 * The outcome of an operation, as its client saw it.
 * - `ok`: the operation succeeded.
 * - `uncertain`: the operation may have taken effect, or still may. This includes operations without a response.
 * - `failed`: the cluster reported that the operation has not taken effect and never will.
 */
export type Outcome = 'ok' | 'uncertain' | 'failed'

/** An operation as its client observed it. A `getMany` is one `get` for each of its keys. */
export interface Operation {
  readonly id: number
  readonly client: number
  readonly kind: 'put' | 'delete' | 'get'
  readonly bucket: Bucket
  readonly key: string
  readonly level: Level
  /**
   * Number of replicas that must respond to a read (`r`) or a write (`w`). `strict` means a strict quorum, in which
   * hints stored on non-replica nodes do not count.
   */
  readonly r: number
  readonly w: number
  readonly strict: boolean
  /**
   * The written value. It is unique in the run, and contains the key. In a `union` bucket it is the added element.
   * Empty for other operations.
   */
  readonly value: string
  /**
   * The values that the client had read before a put or delete. The operation's causal context covers them, so it
   * replaces them.
   */
  readonly seen: readonly string[]
  /**
   * Whether the write has no context, but must replace every value that a quorum had acknowledged before it began. It
   * may replace concurrent values too.
   */
  replacesAll?: boolean
  /** Expiry time of the written value by the reference clock, or Infinity if the value never expires. */
  readonly expiresAtMs: number
  readonly beganAtMs: number
  /** Time of the response, or Infinity if there was none. */
  endedAtMs: number
  outcome: Outcome
  /** The error code, or an empty string. */
  code: string
  /** The values that a get returned. */
  values: readonly string[]
  /** The version in the response. */
  version?: number
  /**
   * The timestamp of the latest value read, or of the written value. Writes in the same millisecond cannot be
   * distinguished.
   */
  timestampMs: number | undefined
  /**
   * Whether the write may have been applied more than once, because its client retried it after an uncertain outcome.
   * Its timestamp is then unknown, and it may reappear after being overwritten (see
   * docs/internals/cluster/multi-master.md#a-write).
   */
  contested: boolean
  /** Whether a node should have responded by the deadline, and did not. */
  unanswered: boolean
}

/** A complete listing of a bucket at the level `quorum`, as its client observed it over all pages. */
export interface Listing {
  readonly id: number
  readonly bucket: Bucket
  readonly beganAtMs: number
  readonly endedAtMs: number
  /** Whether all replicas were reachable. The listing must then see every quorum write, even if r + w <= n. */
  readonly hadAllReplicas?: boolean
  /** The listed keys in order, each with what a get would report. */
  readonly entries: readonly Pick<Operation, 'key' | 'values' | 'timestampMs'>[]
}

/** One replica's record of a key at the end of the run. */
export interface ReplicaCopy {
  readonly node: number
  /** The key, prefixed with its bucket's name and a slash. */
  readonly key: string
  /** The record in hexadecimal, or `undefined` if the replica has none or cannot read it. */
  readonly record: string | undefined
  readonly damaged?: boolean
}

export interface TopologySighting {
  readonly node: number
  readonly epoch: number
  /** A hash of the whole topology. */
  readonly digest: string
}

/** A topology change as its caller observed it. */
export interface SeenChange {
  /** The name of the bucket to create. Empty for other changes. */
  readonly bucket: string
  readonly beganAtMs: number
  /** Time of the response, or Infinity if there was none. */
  endedAtMs: number
  outcome: Outcome
  /** The topology epoch in the response. */
  epoch: number
}

/** The topology of a node at the end of the run. */
export interface FinalTopology {
  readonly node: number
  readonly epoch: number
  readonly buckets: readonly string[]
}

/** Everything that the checkers examine. It is plain data, so that tests can construct it. */
export interface History {
  /** The clients' operations, ordered by start time. */
  readonly operations: readonly Operation[]
  /** Reads of every key at the level `all`, after the faults have ended and repair has run. */
  readonly finalReads: readonly Operation[]
  /** Reads and writes issued after the faults have ended and the recovery period has passed. Each must succeed. */
  readonly probes: readonly Operation[]
  readonly listings?: readonly Listing[]
  readonly copies: readonly ReplicaCopy[]
  readonly topologies: readonly TopologySighting[]
  readonly changes: readonly SeenChange[]
  readonly finalTopologies: readonly FinalTopology[]
  /** The greatest error of any node's wall clock, in milliseconds. A value may expire this much early or late. */
  readonly clockErrorMaxMs: number
  /**
   * Number of nodes that may have lost their replica of a key to disk corruption, and that stayed in the cluster. A
   * write may be lost if at most this many replicas acknowledged it.
   */
  readonly damagedNodes: number
  /**
   * Number of nodes whose disk was replaced by an empty one. A write may be lost if at most this many replicas
   * acknowledged it. Unlike a node with corrupt data, such a node rejoins as a new member without partitions, so reads
   * do not query it.
   */
  readonly lostDisks: number
  /**
   * Whether any member was down for so long that the cluster could re-replicate its partitions to other members (the
   * state `out`). Re-replication must not lose a write. But the replaced member alone may have served a request that
   * needed only one replica. The checkers therefore do not assume that such a request overlaps with a request at the
   * consistency level `all`.
   */
  readonly wasAnyOut?: boolean
}

export interface Violation {
  readonly checker: string
  readonly message: string
  /** The ids of the operations involved. */
  readonly operations: readonly number[]
}

/** The result of a checker. `counts` are reported, but are not violations. */
export interface Finding {
  readonly violations: readonly Violation[]
  readonly counts?: Readonly<Record<string, number>>
}

export type Checker = (history: History) => Finding

/**
 * Returns how many disks have lost data. A write may be lost if at most this many replicas acknowledged it. The result
 * is a maximum and not a sum, because tests corrupt and replace the disk of the same node.
 */
export const disksWithLoss = ({ damagedNodes, lostDisks }: Pick<History, 'damagedNodes' | 'lostDisks'>): number =>
  Math.max(damagedNodes, lostDisks)

export const isWrite = ({ kind }: Operation): boolean => kind !== 'get'

/** Whether every quorum of this read overlaps with every quorum of this write. */
export const quorumsMeet = (read: Operation, write: Operation): boolean =>
  read.strict && write.strict && read.r + write.w > read.bucket.n

/** Groups operations by bucket and key. */
export function byKey(operations: readonly Operation[]): Map<string, Operation[]> {
  const keys = new Map<string, Operation[]>()
  for (const operation of operations) {
    const name = `${operation.bucket.name}/${operation.key}`
    keys.getOrInsert(name, []).push(operation)
  }
  return keys
}

/**
 * Returns the keys that are corrupt on some replica, and have a readable record on none. These keys cannot be repaired,
 * and must not be reported as absent: reads at the consistency level `all` fail until the key is written again.
 */
export function keysBeyondRepair({ copies }: Pick<History, 'copies'>): Set<string> {
  const alive = new Set(copies.filter(({ record }) => record !== undefined).map(({ key }) => key))
  return new Set(copies.filter(({ key, damaged }) => damaged && !alive.has(key)).map(({ key }) => key))
}

/** Describes an operation in one line. */
export function describeOperation(operation: Operation): string {
  const { id, client, kind, bucket, key, level, beganAtMs, endedAtMs, outcome, code, values, seen, value } = operation
  const end = endedAtMs === Number.POSITIVE_INFINITY ? 'never' : endedAtMs.toFixed(1)
  const subject = `${kind} ${bucket.name}/${key}${kind === 'put' ? ` = ${value}` : ''}`
  const expiry = operation.expiresAtMs === Number.POSITIVE_INFINITY ? '' : ` until ${operation.expiresAtMs}`
  const context = operation.replacesAll ? ' replacing all' : seen.length > 0 ? ` replacing ${seen.join(', ')}` : ''
  const result = kind === 'get' && outcome === 'ok' ? `[${values.join(', ')}]` : outcome
  const error = code === '' ? '' : ` ${code}`
  const stamp = operation.timestampMs === undefined ? '' : ` @${operation.timestampMs}`
  const request = `client ${client}: ${subject} (${level})${expiry}${context}`
  return `#${id} ${beganAtMs.toFixed(1)}-${end} ${request} -> ${result}${error}${stamp}`
}
