// Internal exports for the server. This entry point has no stability guarantee: any release may change it.

export { bucketNames } from './coordination/bucket-replicas.js'
export { originOf } from './coordination/bucket-settings.js'
export { clockOffsetMaxMs, clockOffsetMs } from './health/clock-policy.js'
export { ClusterClock } from './health/cluster-clock.js'
export { type UnfitReason, unfitReasons } from './health/verdict-policy.js'
export { publishesChanges } from './multi-master/changes/change-feed.js'
export type { CatchUpRequest, CatchUpResponse } from './multi-master/convergence/catch-ups.js'
export { CopyCount, type PartitionWrites } from './multi-master/convergence/copy-count.js'
export type * from './multi-master/indexes/index-messages.js'
export type { IndexQuorum } from './multi-master/indexes/index-quorum.js'
export type {
  QuorumScanHost,
  QuorumScanRange,
  ScanCall,
  ScannedKey,
  ScannedPage,
  ScanRounds,
} from './multi-master/listing/quorum-scan.js'
export type { CompareRequest, ScanRequest } from './multi-master/listing/scan-format.js'
export { decodeContext } from './multi-master/record/context-format.js'
export { expiresAtMax } from './multi-master/record/record-format.js'
export {
  canReplaceAll,
  conditionalQuorum,
  majority,
  mayMissWrites,
  mayReplaceAllWith,
  overlappingQuorum,
  responsesNeeded,
} from './multi-master/replication/quorum.js'
export { keyBytesMax as multiMasterKeyBytesMax } from './multi-master/replication/stored-key.js'
export type { Tolerance } from './placement/failure-domains.js'
export { type DiskSpace, spaceNeededFor } from './placement/space-policy.js'
export { takeoverFactor } from './placement/takeover.js'
export { parentOf, prefixesOverlap, storesOfIndex, storesUnder } from './port/bucket-prefixes.js'
export { firstIndex } from './port/first-index.js'
export { defaultNodeConfig } from './port/node-config.js'
export { requestTimeOf } from './port/now.js'
export { gates } from './port/protocol.js'
export { replicationFactorRefusal } from './port/replication-factor.js'
export { areSmall } from './port/topology.js'
export type { PausedMember } from './rebalance/copy-pause.js'
export type { HoldReason } from './rebalance/recopy-policy.js'
export { isMissingData, toleratedFailures } from './rebalance/tolerance-policy.js'
export { reservationKeys } from './runtime/engine-strong-store.js'
export type { StoredBucketRecord } from './runtime/stored-buckets.js'
export { byPartition, sortedByPartition } from './strong/commands/by-partition.js'
export type { DirectPut, EncodePut } from './strong/commands/direct-put.js'
export { deferAsLarge, type ExecutedCommand, executedWrite, sharedVersionOf } from './strong/journal/command-view.js'
export type { PageFilter } from './strong/listing/page-format.js'
export type { CompilePattern, KeyFilter } from './strong/listing/page-reader.js'
export { respondsLater } from './strong/partitions/strong-partitions.js'
export type {
  LargeJob,
  LargeRun,
  LargeRunEvent,
  LargeRunner,
  RecordRequest,
  RecordResponse,
} from './strong/transactions/large-run.js'
export { runLarge, storedKeys } from './strong/transactions/large-store.js'
export { defaultWriteSizes } from './strong/transactions/large-writes.js'

/** Loads the reader of a stopped member's multi-master records, which a running node does not need. */
export const loadStoredBuckets = (): Promise<typeof import('./runtime/stored-buckets.js')> =>
  import('./runtime/stored-buckets.js')

export { withMovesFinished } from './coordination/forced-claim.js'
export { changesStore } from './coordination/prefix-changes.js'
export { lowestMint } from './multi-master/record/rewrite.js'
export type { ConditionalMint, RestoredRecord } from './port/client-request.js'
