import type { Level } from '../../port/client-request.js'

/** How a bucket resolves concurrent writes: see docs/server/guarantees.md#multi-master-buckets. */
export type Rule = 'lww' | 'siblings' | 'union'

export interface Bucket {
  readonly name: string
  readonly rule: Rule
  /** Its quorums change during the run. Reads meet writes, but it is not known whether two writes meet. */
  readonly isAltered?: boolean
  readonly n: number
  /** How many owners must answer a read and a write at the level `quorum`. */
  readonly r: number
  readonly w: number
}

/**
 * - `ok`: the operation succeeded.
 * - `uncertain`: it may have happened, or may still happen. Includes operations without an answer.
 * - `failed`: the cluster reported that it has not happened and will not happen.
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
  /** How many owners must answer a read or a write. `strict`: hints on fallbacks do not count. */
  readonly r: number
  readonly w: number
  readonly strict: boolean
  /**
   * The written value. It is unique in the run, and contains the key. In a `union` bucket it is the added element.
   * Empty for other operations.
   */
  readonly value: string
  /** The values that the context of a put or delete covers, and that the operation therefore replaces. */
  readonly seen: readonly string[]
  /** On the world's clock. Infinity: never. */
  readonly expiresAtMs: number
  readonly beganAtMs: number
  /** Infinity: no answer. */
  endedAtMs: number
  outcome: Outcome
  /** Error code. */
  code: string
  /** The values that a get returned. */
  values: readonly string[]
  /** The version in the answer. */
  version?: number
  /**
   * The timestamp of the latest value, or of the written one. Writes in the same millisecond cannot be distinguished.
   */
  timestampMs: number | undefined
  /**
   * The write may have been minted more than once, because its client retried it after an uncertain outcome.
   * Its stamp is then unknown, and it may reappear after it was replaced (see docs/cluster/multi-master.md#a-write).
   */
  contested: boolean
  /** A node should have answered by the deadline, and did not. */
  unanswered: boolean
}

/** The copy of a key at one of its owners, at the end of the run. */
export interface ReplicaCopy {
  readonly node: number
  /** Includes the name of the bucket. */
  readonly key: string
  /** The record in hexadecimal. Undefined if the owner has none, or cannot read it. */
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
  /** Infinity: no answer. */
  endedAtMs: number
  outcome: Outcome
  /** The epoch in the answer. */
  epoch: number
}

/** The topology of a node at the end of the run. */
export interface FinalTopology {
  readonly node: number
  readonly epoch: number
  readonly buckets: readonly string[]
}

/** Everything that the checkers examine. It is plain data, so that tests can build it by hand. */
export interface History {
  /** In the order of their beginnings. */
  readonly operations: readonly Operation[]
  /** Reads of every key at the level `all`, after the faults have ended and repair has run. */
  readonly finalReads: readonly Operation[]
  /** Reads and writes after the faults have ended and the time for recovery has passed. Each must succeed. */
  readonly probes: readonly Operation[]
  readonly copies: readonly ReplicaCopy[]
  readonly topologies: readonly TopologySighting[]
  readonly changes: readonly SeenChange[]
  readonly finalTopologies: readonly FinalTopology[]
  /** The greatest error of any node's wall clock, in milliseconds. Expiry is uncertain by this much. */
  readonly clockErrorMaxMs: number
  /**
   * How many copies of a key may have been lost on damaged disks whose nodes continued as members. A write may be lost
   * if no more owners acknowledged it.
   */
  readonly damagedNodes: number
  /**
   * How many nodes had their disk replaced by an empty one. Writes may be lost as above. But such a node is a new
   * member and is no owner at first, so reads do not ask it.
   */
  readonly lostDisks: number
  /**
   * Partitions may have moved without an owner that was out. No write may be lost by that. But a request to a single owner may
   * have gone to that one, so it need not meet one to all owners.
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
 * How many disks have lost data. A write may be lost if no more owners acknowledged it. Both kinds of loss happen to
 * the same node.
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
    const list = keys.get(name)
    if (list === undefined) keys.set(name, [operation])
    else list.push(operation)
  }
  return keys
}

/**
 * Keys whose only copy was on a damaged disk. They cannot be repaired, and must not be reported as absent: reads of all
 * owners fail until the key is written again.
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
  const context = seen.length > 0 ? ` replacing ${seen.join(', ')}` : ''
  const result = kind === 'get' && outcome === 'ok' ? `[${values.join(', ')}]` : outcome
  const error = code === '' ? '' : ` ${code}`
  const stamp = operation.timestampMs === undefined ? '' : ` @${operation.timestampMs}`
  const request = `client ${client}: ${subject} (${level})${expiry}${context}`
  return `#${id} ${beganAtMs.toFixed(1)}-${end} ${request} -> ${result}${error}${stamp}`
}
