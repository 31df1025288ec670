import type { MemberNumber } from './identity.js'

/** Status of one member's replica of a strong partition. */
export interface PartitionCopy {
  readonly member: MemberNumber
  readonly partition: number
  /** The highest term that the replica has promised or has been asked to promise. */
  readonly term: number
  /** The last entry of the replica's journal. */
  readonly last: { readonly number: number; readonly term: number }
  /** Hybrid time up to which the replica has all writes, or 0 if unknown. */
  readonly time: number
  readonly leads: boolean
  /** Whether the replica has an intact log, with every entry that it acknowledged. */
  readonly whole: boolean
  readonly damaged: boolean
}
