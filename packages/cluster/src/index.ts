export type { Asker, CommandOutcome, RunCommand } from './commands/command-router.js'
export type { ListedPage } from './commands/listing.js'
export type { PageRange } from './commands/page-format.js'
export type { Transaction } from './commands/transactions.js'
export type { TopologyChange } from './coordination/topology-change.js'
export { type CommandStore, type PartitionStore, type RecordView, sharedVersionOf } from './journal/command-view.js'
export { tokenMs } from './journal/locks.js'
export { WriteCursor, WriteListBuilder } from './journal/write-list.js'
export { partitionOfSlot } from './placement/partition.js'
export { buildRing } from './placement/ring.js'
export type { ClientAddresses, Topology } from './port/topology.js'
export type { ClusterOverview } from './rebalance/cluster-overview.js'
export { hiddenKeys, isReservedKey, type RecordListener, tokenKeys } from './runtime/engine-strong-store.js'
export { foundTogether } from './runtime/founding.js'
export type { Address } from './runtime/peer-transport.js'
export {
  addressFrom,
  addressText,
  RunningNode,
  type RunningNodeOptions,
  type RunningNodeSink,
} from './runtime/running-node.js'
export { endStoredTransactions } from './runtime/stored-transactions.js'
export { ByteReader } from './wire/byte-reader.js'
export { ByteWriter } from './wire/byte-writer.js'
