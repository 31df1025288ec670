import type { MemberNumber } from '../../port/identity.js'

// Peer requests about the indexes of multi-master buckets: docs/internals/cluster/bucket-indexes.md#messages. Keys are Latin-1 text.

interface AboutIndex {
  /** The sender's topology epoch. Only a node with the same epoch responds. */
  readonly epoch: number
  /** Number of the index. */
  readonly number: number
  /** Number of the bucket. It may be absent if the index has only one. */
  readonly bucket?: number
  /** The sender's time, by which entries expire. A replica's own clock may be ahead. */
  readonly wallMs: number
}

/** Requests the next entries of a range. Its keys, and those of the response, lack the prefix of the index. */
export interface EntriesRequest extends AboutIndex {
  readonly about: 'index-entries'
  readonly gte: string
  /** Only a key index allows a range without an end. */
  readonly lt: string | undefined
  readonly after?: string | undefined
  readonly reverse: boolean
  /** Restricts the entries of a key index to these partitions. */
  readonly partitions?: readonly number[] | undefined
  /** With 0, the response says only how far the node can answer. */
  readonly limit: number
}

export interface EntriesResponse {
  readonly entries: readonly string[]
  /** The key up to which `entries` is complete. Absent at the end of the range. */
  readonly last?: string | undefined
  /** The partitions that are being fetched again. */
  readonly refused: readonly number[]
  /** The partitions in which the node may have forgotten acknowledged writes. */
  readonly unverified: readonly number[]
  /** The partitions whose records may lack entries. */
  readonly unbuilt: readonly number[]
  /** Present during the node's build: the records that it has indexed, and the error that blocks it. */
  readonly scanned?: number | undefined
  readonly problem?: { readonly code: string; readonly message: string } | undefined
}

/** A place in the comparison of one node's records and entries. The records come first, by partition. */
export interface CheckPosition {
  /** A partition of records, or `entriesPartition`. */
  readonly partition: number
  readonly after?: string | undefined
}

export interface CheckRequest extends AboutIndex, CheckPosition {
  readonly about: 'index-check'
  /** The members that take part. Of these, only a partition's first replica counts its records and entries. */
  readonly members: readonly MemberNumber[]
  /** The keys that a move gives to another store. They are compared, but not counted. */
  readonly foreign?: readonly { readonly gte: string; readonly lt?: string | undefined }[] | undefined
}

export interface CheckResponse {
  readonly records: number
  readonly entries: number
  /** The clients' keys of the records that lack an entry, or have a wrong one. */
  readonly missing: readonly string[]
  readonly extra: readonly string[]
  /** By reason, the counted records that are not meant to have an entry. A node of 0.6.0 sends none. */
  readonly unindexed?: Readonly<Record<string, number>>
  /** Absent if the node has compared everything. */
  readonly next?: CheckPosition | undefined
}
