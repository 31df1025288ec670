/** Limits on the memory and the waiting times of one node. */
export interface NodeConfig {
  /**
   * Client requests and forwarded writes that may be open at the same time. More are refused with CASKADE_OVERLOADED.
   */
  readonly requestsInFlightMax: number
  /** Bytes of messages that may wait for one peer. More are dropped, as if the network had lost them. */
  readonly peerBytesMax: number
  /** Most keys of one `getMany`. */
  readonly batchKeysMax: number
  /** A read asks further replicas when the first ones take three times as long as usual, limited to this range. */
  readonly hedgeDelayMinMs: number
  readonly hedgeDelayMaxMs: number
  /** Time after which a write is sent again to owners that have not answered. Doubles with each repetition. */
  readonly resendIntervalMs: number
  /** Limit on the hints that this node keeps for other nodes. Beyond it, repair brings the missing writes. */
  readonly hintBytesMax: number
  /** Bytes of hints sent per second, to all nodes together. */
  readonly hintReplayBytesPerSecond: number
  /** All owners of a partition are compared at least this often while they are alive. Infinity: never. */
  readonly repairIntervalMs: number
  /** Bytes per second that this node fetches from others to repair its partitions and to take over new ones. */
  readonly repairBytesPerSecond: number
  /**
   * Deleted and expired records are kept at least this long. A write that takes longer to reach an owner is refused.
   */
  readonly tombstoneGraceMs: number
  /** In a cluster with buckets, a member that is away for longer is removed. Infinity: never. */
  readonly awayMaxMs: number
  /** The partitions of a member that is dead for so long get new copies on the others. Infinity: never. */
  readonly recopyAfterMs: number
  /** But not if a disk would then be fuller than this, from 0 to 1. */
  readonly recopyDiskShareMax: number
  /** Whether this node may drive moves. If no node may, an administrator has to propose each step. */
  readonly drivesMoves: boolean
  /** A remote stamp that is further ahead of this node's wall clock does not advance the hybrid clock. */
  readonly clockSkewMaxMs: number
}

export const defaultNodeConfig: NodeConfig = {
  requestsInFlightMax: 8192,
  peerBytesMax: 16 << 20,
  batchKeysMax: 1024,
  hedgeDelayMinMs: 2,
  hedgeDelayMaxMs: 200,
  resendIntervalMs: 200,
  hintBytesMax: 256 << 20,
  hintReplayBytesPerSecond: 8 << 20,
  repairIntervalMs: 600_000,
  repairBytesPerSecond: 16 << 20,
  tombstoneGraceMs: 60_000,
  awayMaxMs: 7 * 24 * 3600 * 1000,
  recopyAfterMs: 600_000,
  recopyDiskShareMax: 0.85,
  drivesMoves: true,
  clockSkewMaxMs: 5000,
}
