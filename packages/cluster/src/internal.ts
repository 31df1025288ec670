// Internal exports for the server. This entry point has no stability guarantee: any release may change it.

export { bucketNames } from './coordination/bucket-replicas.js'
export { type BucketOptions, originOf } from './coordination/bucket-settings.js'
export { bucketLosses, withMovesFinished } from './coordination/forced-claim.js'
export { blockedPartitions, type GiveUp, giveUpRefusal, survivorsOf } from './coordination/give-up-changes.js'
export type { KeyMoveRequest, KeyMoveStep, MoveTarget } from './coordination/key-move-changes.js'
export { changesStore, type PrefixStep } from './coordination/prefix-changes.js'
export { topologyLimits } from './coordination/topology-limits.js'
export { clockOffsetMaxMs, clockOffsetMs } from './health/clock-policy.js'
export { ClusterClock } from './health/cluster-clock.js'
export { type UnfitReason, unfitReasons } from './health/verdict-policy.js'
export { compareStamps } from './multi-master/causality/hybrid-clock.js'
export { publishesChanges } from './multi-master/changes/change-feed.js'
export type { CatchUpRequest, CatchUpResponse } from './multi-master/convergence/catch-ups.js'
export { CopyCount, type PartitionWrites } from './multi-master/convergence/copy-count.js'
export type { ReplicaDifference, ReplicaScrubProgress } from './multi-master/convergence/replica-scrub.js'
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
export { decodeContext, isContextOf, joinContexts } from './multi-master/record/context-format.js'
export { expiresAtMax } from './multi-master/record/record-format.js'
export { lowestMint } from './multi-master/record/rewrite.js'
export { BucketRecords, type KeyPage } from './multi-master/replication/bucket-records.js'
export { keyIndexNumber } from './multi-master/replication/key-index-format.js'
export {
  canReplaceAll,
  conditionalQuorum,
  majority,
  mayMissWrites,
  mayReplaceAllWith,
  overlappingQuorum,
  responsesNeeded,
} from './multi-master/replication/quorum.js'
export { clientKeyOf, keyBytesMax as multiMasterKeyBytesMax, storedKey } from './multi-master/replication/stored-key.js'
export type { Tolerance } from './placement/failure-domains.js'
export { buildRing } from './placement/ring.js'
export { type DiskSpace, spaceNeededFor } from './placement/space-policy.js'
export { takeoverFactor } from './placement/takeover.js'
export { indexesSpanStores, parentOf, prefixesOverlap, storesOfIndex, storesUnder } from './port/bucket-prefixes.js'
export type { ConditionalMint, Level, RestoredRecord, Stamp } from './port/client-request.js'
export { firstIndex } from './port/first-index.js'
export { isLeft, type KeyMove, type MoveWindow, type PastKeyMove } from './port/key-move.js'
export { defaultNodeConfig } from './port/node-config.js'
export { type Now, requestTimeOf } from './port/now.js'
export type { PartitionCopy } from './port/partition-copy.js'
export { gates, highestProtocol, lowestProtocol, protocolOf, waitingMends } from './port/protocol.js'
export { replicationFactorRefusal } from './port/replication-factor.js'
export type { ErrorResult, KeyResult, ValueResult } from './port/result.js'
export {
  areSmall,
  type Bucket,
  type BucketPrefix,
  type ClientAddresses,
  type ClientPorts,
  defaultSettings,
  presentMembers,
  type Topology,
} from './port/topology.js'
export type { PausedMember } from './rebalance/copy-pause.js'
export type { HoldReason } from './rebalance/recopy-policy.js'
export { isMissingData, toleratedFailures } from './rebalance/tolerance-policy.js'
export { addressFrom, addressText } from './runtime/address.js'
export type { ClusterHistory } from './runtime/cluster-history.js'
export {
  hiddenKeys,
  isReservedKey,
  type RecordListener,
  reservationKeys,
  tokenKeys,
} from './runtime/engine-strong-store.js'
export type { EtcdOptions } from './runtime/etcd/etcd-client.js'
export { foundTogether } from './runtime/founding.js'
export { markKeys } from './runtime/mark-keys.js'
export type { CheckedBytes, MemberDamage } from './runtime/member-files.js'
export { hasPeerTls, type PeerCredential, type PeerSecret } from './runtime/peer-tls.js'
export { descriptorOf, isTls, queuedBytes, receiveBytes, receiveInto, sendNow } from './runtime/socket-io.js'
export type { StoredBucketRecord } from './runtime/stored-buckets.js'
export { readStoredMember } from './runtime/stored-member.js'
export { endStoredTransactions } from './runtime/stored-transactions.js'
export { type StrangerMark, watchPeerPort } from './runtime/stranger-watch.js'
export { type CopyReading, type CopyVerdict, judgeCopies } from './scrub/copy-policy.js'
export { digestRange, markRange, type RangeDigests, type ScrubRange } from './scrub/record-marks.js'
export { byPartition, sortedByPartition } from './strong/commands/by-partition.js'
export type { EncodedCommand, HereOutcome, PrefetchCommands, RunInPlace } from './strong/commands/command.js'
export type { DirectPut, EncodePut } from './strong/commands/direct-put.js'
export type { ReadSharing } from './strong/commands/shared-reads.js'
export {
  deferAsLarge,
  type ExecutedCommand,
  executedWrite,
  handBack,
  hasEffect,
  notLent,
  omitFromHistory,
  type PartitionStore,
  type RecordView,
  sharedVersionOf,
  unappliedKeys,
  writeHistory,
  writeNothing,
} from './strong/journal/command-view.js'
export { tokenMs } from './strong/journal/locks.js'
export { WriteCursor, WriteListBuilder } from './strong/journal/write-list.js'
export type { ListedPage } from './strong/listing/listing.js'
export type { PageFilter, PageRange } from './strong/listing/page-format.js'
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
export { ByteReader } from './wire/byte-reader.js'
export { ByteWriter } from './wire/byte-writer.js'

/** Loads the reader of a stopped member's multi-master records, which a running node does not need. */
export const loadStoredBuckets = (): Promise<typeof import('./runtime/stored-buckets.js')> =>
  import('./runtime/stored-buckets.js')
