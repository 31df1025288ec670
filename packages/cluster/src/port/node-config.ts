/** Memory limits and timeouts of one node. */
export interface NodeConfig {
  /**
   * Maximum number of requests in flight. It applies separately to client reads, client writes, and the writes that
   * this node coordinates as a replica. Further requests fail with CASKADE_OVERLOADED.
   */
  readonly requestsInFlightMax: number
  /** Maximum bytes of messages queued for one peer. Further messages are dropped, as if the network had lost them. */
  readonly peerBytesMax: number
  /** Whether requests whose replicas agree take the packed path. Tests turn it off, to compare both paths. */
  readonly packsRequests: boolean
  /** Maximum number of keys in one `getMany`. */
  readonly batchKeysMax: number
  /**
   * Bounds of the hedge delay. A read queries more replicas when the first ones take three times their usual latency,
   * clamped to these bounds.
   */
  readonly hedgeDelayMinMs: number
  readonly hedgeDelayMaxMs: number
  /** Time after which a write is resent to replicas that have not responded. Doubles with each retry. */
  readonly resendIntervalMs: number
  /**
   * Maximum bytes of hints that this node stores for other nodes. Beyond the limit, anti-entropy delivers the missing
   * writes.
   */
  readonly hintBytesMax: number
  /** Rate limit for hinted handoff, across all peers. */
  readonly hintReplayBytesPerSecond: number
  /** Number of marks of unpublished changes that a node keeps in memory for one bucket. All may have twice as many. */
  readonly marksInMemoryMax: number
  /** Maximum interval between anti-entropy comparisons of a partition's live replicas. `Infinity` disables them. */
  readonly repairIntervalMs: number
  /**
   * Lowers the number of records in each page of a listing, a pull or a background scan. Tests set it, so that a few
   * keys fill several pages.
   */
  readonly pageRecordsMax: number
  /** Rate limit for the data that this node fetches to repair its partitions and to take over new ones. */
  readonly repairBytesPerSecond: number
  /**
   * Minimum time for which tombstones and expired records are kept. A write that takes longer to reach a replica is
   * rejected.
   */
  readonly tombstoneGraceMs: number
  /**
   * Time after which an absent member is removed, in a cluster with multi-master buckets. `Infinity` disables removal.
   */
  readonly awayMaxMs: number
  /**
   * Time after which a dead member's partitions are re-replicated to other members. `Infinity` disables re-replication.
   */
  readonly recopyAfterMs: number
  /** Re-replication does not start if it would fill a disk beyond this fraction, from 0 to 1. */
  readonly recopyDiskShareMax: number
  /**
   * Whether this node may propose the topology changes that start, advance and finish partition moves. If no node may,
   * an administrator has to propose each of them.
   */
  readonly drivesMoves: boolean
  /**
   * Maximum tolerated clock skew. A remote timestamp that is further ahead of this node's wall clock does not advance
   * the hybrid clock.
   */
  readonly clockSkewMaxMs: number
  /**
   * Interval at which a member raises its generations. An old copy of its disk that lacks less than this looks like a
   * power loss. The default is below the 10 s after which the health check would fsync the store anyway.
   */
  readonly generationIntervalMs: number
}

export const defaultNodeConfig: NodeConfig = {
  requestsInFlightMax: 8192,
  peerBytesMax: 16 << 20,
  packsRequests: true,
  batchKeysMax: 1024,
  hedgeDelayMinMs: 2,
  hedgeDelayMaxMs: 200,
  resendIntervalMs: 200,
  hintBytesMax: 256 << 20,
  hintReplayBytesPerSecond: 8 << 20,
  marksInMemoryMax: 32_768,
  repairIntervalMs: 600_000,
  pageRecordsMax: Number.POSITIVE_INFINITY,
  repairBytesPerSecond: 16 << 20,
  tombstoneGraceMs: 60_000,
  awayMaxMs: 7 * 24 * 3600 * 1000,
  recopyAfterMs: 600_000,
  recopyDiskShareMax: 0.85,
  drivesMoves: true,
  clockSkewMaxMs: 5000,
  generationIntervalMs: 9000,
}
