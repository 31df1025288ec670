/**
 * 16 random hex digits, chosen once and stored on the node's disk. They identify the node, whose address may change.
 */
export type NodeId = string

/**
 * The number that the topology assigns to one incarnation of a node: 1 to 2^21, never reused. Dots and frames contain
 * it.
 */
export type MemberNumber = number

/** Identifies the creator of dots: `member * 2^32 + epoch`, a safe integer. `epoch` is the member's minting epoch. */
export type Actor = number

/** The identity of one incarnation of a node. */
export interface NodeIdentity {
  /** 16 random hex digits that identify the cluster. Frames of other clusters are refused. */
  readonly clusterId: string
  readonly id: NodeId
  readonly member: MemberNumber
  /** Starts with 1. A node that lost its data gets the next incarnation and a new member number. */
  readonly incarnation: number
}

/** In the same order. */
export const sameMembers = (a: readonly MemberNumber[], b: readonly MemberNumber[]): boolean =>
  a === b || (a.length === b.length && a.every((each, i) => each === b[i]))
