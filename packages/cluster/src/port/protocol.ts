import type { Topology } from './topology.js'

/*
 * The cluster protocol determines which formats the nodes may send and store. Each release supports its own and that of
 * the release before, and uses the one in the topology, so both can form one cluster. `caskade upgrade finish` raises the
 * protocol, and nothing lowers it. See docs/runbooks/rolling-upgrade.md.
 */

/** The range of protocols that this release speaks. A member with a lower one migrates at open. */
export const lowestProtocol = 11
export const highestProtocol = 12
/** The release that has introduced `lowestProtocol`. */
export const lowestProtocolRelease = '0.6.0'

/** Protocols that are no longer spoken, but that stored data may have. */
export const storedProtocols = {
  /** That of every topology of version 1. */
  first: 5,
  /** The first in which the changes of multi-master buckets are published. */
  publishedChanges: 10,
} as const

export const protocolOf = (topology: Pick<Topology, 'protocol'>): number => topology.protocol ?? lowestProtocol

interface ProtocolGate {
  /** The first protocol version that has the feature. It must not change once the feature has been released. */
  readonly protocol: number
  /** Description that `caskade upgrade status` shows to operators. A gate without a text is not listed. */
  readonly text?: string
}

/**
 * Feature gates: the minimum protocol of each feature, oldest first. A new gate gets the protocol of the unreleased
 * version.
 * Check a gate with `protocolOf(topology) >= gates.NAME.protocol`. test/tidy.test.ts rejects literal protocol numbers
 * elsewhere.
 */
export const gates = {
  /** Member stores use manifest version 8, which releases without this protocol refuse to open. */
  manifestV8: { protocol: 12 },
  /** Enables the request that syncs a node's multi-master records. */
  bucketWaits: { protocol: 12, text: 'WAIT and WAITAOF count all replicas of multi-master writes.' },
  /** The catalog can mark an unfinished restore, during which every node refuses clients. */
  closedRestore: { protocol: 12, text: 'A cluster refuses clients while a backup is restored into it.' },
  /** Records may have revisions and marks of eventual writes, and a quorum write is minted only once. */
  oneOrder: { protocol: 12, text: 'Plain and conditional writes to a multi-master key have one order.' },
  /** A read may ask replicas for records with short values. */
  headReads: { protocol: 12, text: 'Multi-master reads that need no values, such as EXISTS, fetch none.' },
  /** Each multi-master bucket has a key index, and listings have cursors that name their order. */
  keyOrder: { protocol: 12, text: 'Multi-master keys are listed in key order, and a range costs only what it finds.' },
  /** The catalog may have indexes of version 2, and upgrades the others. */
  exactIndexes: {
    protocol: 12,
    text: 'Indexes find records whichever client wrote them, and compare long values exactly.',
  },
  /** The keys of an index may be in several stores, and a node may keep its entries for several buckets. */
  spanningIndexes: { protocol: 12, text: 'An index can cover keys of several buckets, of either kind.' },
  /** The catalog may have size limits of buckets, and eviction requests name a prefix. */
  bucketLimits: { protocol: 12, text: 'A strong bucket can have a size limit.' },
  /** The topology may have a `KeyMove`, and range jobs copy and sweep its keys. */
  keyMoves: { protocol: 12, text: 'A bucket can be created, changed or deleted while it has keys.' },
  /** The pages of collections may have redo records. */
  redoRecords: { protocol: 12, text: 'A small change to a large hash, set or sorted set writes no whole pages.' },
  /** Members share an offset to their clocks, which health messages carry. */
  clockOffset: { protocol: 12, text: 'Expiry, streams and backups go on after the clocks were set back.' },
} as const

/** A fix or feature that operators get when the cluster reaches `protocol`. */
export type ProtocolFix = Required<ProtocolGate>

/** Returns the fixes and features that are still disabled in a cluster at `protocol`. */
export const waitingMends = (protocol: number): ProtocolFix[] =>
  Object.values<ProtocolGate>(gates).filter(
    (gate): gate is ProtocolFix => gate.protocol > protocol && gate.text !== undefined,
  )
