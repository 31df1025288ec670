/**
 * Identifies a node independently of its address: 16 random hex digits, generated once and stored on the node's disk.
 */
export type NodeId = string

/**
 * The number that the topology assigns to one incarnation of a node: 1 to 2^21 - 1, never reused. It identifies the
 * member in version vectors and network frames.
 */
export type MemberNumber = number

/**
 * The actor of a dot in a version vector: `member * 2^32 + epoch`, a safe integer. A member starts a new `epoch` when
 * it may have lost writes, so that it never reuses a dot.
 */
export type Actor = number

/** The identity of one incarnation of a node. */
export interface NodeIdentity {
  /** 16 random hex digits that identify the cluster. Frames of other clusters are refused. */
  readonly clusterId: string
  readonly id: NodeId
  readonly member: MemberNumber
  /** Incarnation number, starting at 1. A node that lost its data gets the next incarnation and a new member number. */
  readonly incarnation: number
}

/** Whether both lists have the same members in the same order. */
export const sameMembers = (a: readonly MemberNumber[], b: readonly MemberNumber[]): boolean =>
  a === b || (a.length === b.length && a.every((each, i) => each === b[i]))
