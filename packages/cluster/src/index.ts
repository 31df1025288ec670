export type { BucketOptions } from './coordination/bucket-settings.js'
export { bucketLosses } from './coordination/forced-claim.js'
export { blockedPartitions, type GiveUp, giveUpRefusal, survivorsOf } from './coordination/give-up-changes.js'
export type { PrefixStep } from './coordination/prefix-changes.js'
export type { TopologyChange } from './coordination/topology-change.js'
export type { ReplicaDifference, ReplicaScrubProgress } from './multi-master/convergence/replica-scrub.js'
export { decodeContext, joinContexts } from './multi-master/record/context-format.js'
export { BucketRecords, type KeyPage } from './multi-master/replication/bucket-records.js'
export { clientKeyOf, storedKey } from './multi-master/replication/stored-key.js'
export { partitionOfSlot } from './placement/partition.js'
export { buildRing } from './placement/ring.js'
export type { Level } from './port/client-request.js'
export type { Now } from './port/now.js'
export type { PartitionCopy } from './port/partition-copy.js'
export { highestProtocol, lowestProtocol, protocolOf, waitingMends } from './port/protocol.js'
export type { ErrorResult, KeyResult, ValueResult } from './port/result.js'
export {
  type Bucket,
  type BucketPrefix,
  type ClientAddresses,
  type ClientPorts,
  defaultSettings,
  presentMembers,
  type Topology,
} from './port/topology.js'
export type { ClusterOverview } from './rebalance/cluster-overview.js'
export { type Address, addressFrom, addressText } from './runtime/address.js'
export type { ClusterHistory } from './runtime/cluster-history.js'
export { hiddenKeys, isReservedKey, type RecordListener, tokenKeys } from './runtime/engine-strong-store.js'
export type { EtcdOptions } from './runtime/etcd/etcd-client.js'
export { foundTogether } from './runtime/founding.js'
export { markKeys } from './runtime/mark-keys.js'
export type { CheckedBytes, MemberDamage } from './runtime/member-files.js'
export { hasPeerTls, type PeerCredential, type PeerSecret } from './runtime/peer-tls.js'
export { RunningNode } from './runtime/running-node.js'
export type { RunningNodeOptions, RunningNodeSink } from './runtime/running-node-options.js'
export { descriptorOf, isTls, queuedBytes, receiveBytes, receiveInto, sendNow } from './runtime/socket-io.js'
export { readStoredMember } from './runtime/stored-member.js'
export { endStoredTransactions } from './runtime/stored-transactions.js'
export { type StrangerMark, watchPeerPort } from './runtime/stranger-watch.js'
export { type CopyReading, type CopyVerdict, judgeCopies } from './scrub/copy-policy.js'
export { digestRange, markRange, type RangeDigests, type ScrubRange } from './scrub/record-marks.js'
export type {
  Asker,
  CommandOutcome,
  EncodedCommand,
  HereOutcome,
  PrefetchCommands,
  RunCommand,
  RunInPlace,
} from './strong/commands/command.js'
export type { ReadSharing } from './strong/commands/shared-reads.js'
export {
  type CommandStore,
  handBack,
  hasEffect,
  notLent,
  type PartitionStore,
  type RecordView,
  sharedVersionOf,
  unappliedKeys,
  writeNothing,
} from './strong/journal/command-view.js'
export { tokenMs } from './strong/journal/locks.js'
export { WriteCursor, WriteListBuilder } from './strong/journal/write-list.js'
export type { ListedPage } from './strong/listing/listing.js'
export type { PageRange } from './strong/listing/page-format.js'
export type { Transaction } from './strong/transactions/transactions.js'
export { ByteReader } from './wire/byte-reader.js'
export { ByteWriter } from './wire/byte-writer.js'
