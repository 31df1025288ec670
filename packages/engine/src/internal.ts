// Engine internals for Caskade's other packages. This entry point is unstable: any release may change it.

export { compareSlices } from './bytes/bytes.js'
export { joinChunks, joinedChunkBytes, pushChunk } from './bytes/chunk-list.js'
export { unpooledBuffer, watchUnpooledBuffers } from './bytes/unpooled-buffer.js'
export {
  entryParts,
  hashBytes,
  pagesPrefix,
  readEntry,
  scoreAt,
  scoreBytes,
} from './database/collections/collection-format.js'
export { Collector, restoreKey, runGarbageStep } from './database/collections/collector.js'
export * from './database/collections/member-algebra.js'
export {
  decodeMemberCursor,
  encodeMemberCursor,
  type MemberCursor,
} from './database/collections/member-cursor-format.js'
export { type MemberPage, readMemberPage } from './database/collections/member-page.js'
export {
  type BytesPreview,
  type MemberPreview,
  previewBytesMax,
  previewFieldsMax,
} from './database/collections/member-preview.js'
export { withMembersLater } from './database/collections/members-later.js'
export * from './database/collections/page-cache.js'
export * from './database/collections/page-loads.js'
export { ScoredList } from './database/collections/scored-list.js'
export type { TreeCursor } from './database/collections/tree-cursor.js'
export * from './database/copy.js'
export type { LeaderlessIndex, NodeBuilds } from './database/database-env.js'
export * from './database/database-env.js'
export { pageBytesMax } from './database/database-env.js'
export type { Census, WalkRequest } from './database/eviction/eviction-policy.js'
export * from './database/eviction/eviction-settings.js'
export * from './database/eviction/eviction-walk.js'
export * from './database/eviction/evictor.js'
export { type EvictionLimit, LimitedKeys, prefixLimits, trackReads } from './database/eviction/prefix-limit.js'
export {
  ClockJumps,
  coversAheadSpan,
  isAheadOfClock,
  lastStepBack,
  mergeSpans,
  withAheadSpan,
} from './database/history/clock-lead-policy.js'
export { idInStoreTime, isCursorOf } from './database/history/cursor-format.js'
export { asMoveReset, asMultiMaster, asMultiMasterReset, bytesOfChange } from './database/history/history-format.js'
export { encodeKeyScope, scopeOverlaps } from './database/history/key-scope-format.js'
export { encodeMultiMasterState } from './database/history/multi-master-format.js'
export { aheadSpanStart } from './database/history/stored-times.js'
export * from './database/history/switch-policy.js'
export { cursorAfter, isEndOfTime, untagged } from './database/history/timeline-format.js'
export { emptyHistoryAt, timelineAt, withTimeline } from './database/history/timeline-policy.js'
export { Trimmer } from './database/history/trimmer.js'
export { queryDirectly } from './database/indexes/direct-query.js'
export { buildProblem } from './database/indexes/index-builder.js'
export { bufferOf, bytesOf, indexPrefix, skipMarker, valuesOf } from './database/indexes/index-key-format.js'
export { withProgress } from './database/indexes/index-policy.js'
export { IndexShape } from './database/indexes/index-shape.js'
export { deleteOrphans } from './database/orphans.js'
export * from './database/recent-reads.js'
export { envOf } from './database/store-env.js'
export * from './database/tasks.js'
export * from './errors/invariant.js'
export { escaped } from './inspect/inspect-text.js'
export { type BatchReads, batchReadsOf, type FoundValue } from './interface/batch-reads.js'
export { Batches } from './interface/batches.js'
export { newTimelineId } from './interface/new-ids.js'
export { type QueryStepSink, queryStep } from './interface/query-step.js'
export { areAddressesScarce } from './io/address-limit.js'
export { allocatedBytes } from './io/allocated-bytes.js'
export { installedAllocator } from './io/allocator.js'
export { startGarbageCollection } from './io/garbage-collection.js'
export { lazyImport } from './io/lazy-import.js'
export { memoryForTables, tableBytesFor } from './io/memory-limit.js'
export { measureOpenFiles, type OpenFiles, requireSpareFiles } from './io/open-files.js'
export { openWitnesses } from './io/open-witnesses.js'
export type { Witness, Witnesses } from './io/storage.js'
export { storageError } from './io/storage-error.js'
export { spaceContaining } from './keys/scan-range.js'
export { keysExcludedFrom, kindOf, type RecordPurpose, recordIs, recordKinds, tagIs } from './keys/spaces.js'
export { type ChangeSubscription, futureChanges } from './log/change-subscription.js'
export { defaultSizingLimits } from './log/sizing-policy.js'
export { lookupBytesFor } from './lsm/lookup/lookup-memory.js'
export { checkNoBucketRecords, checkNoMemberBackup, openWholeStore } from './offline/whole-store.js'
export { storedTimeOf } from './open.js'
export { checkOpenOptions } from './open-options.js'
export type { PieceList } from './records/gather-run.js'
export type { GatheringLog } from './records/stored-record-log.js'
export { type AsyncReads, asyncReadsOf, notLoaded } from './store-parts/async-reads.js'
export { addKeys, type CensusScope, type KeyCount, keyCensus } from './store-parts/key-census.js'
export * from './store-parts/listing.js'
export { defaultTableMemoryBytes } from './store-parts/mapping-policy.js'
export { reads, withPlainReads } from './store-parts/plain-reads.js'
export { keysPerPrefetch, prefetchAt, prefetchPlainAt, prefetchPrefixed } from './store-parts/prefetch-keys.js'
export { PutRun } from './store-parts/put-run.js'
export { loadedSteps, ScanWait } from './store-parts/scan-iterator.js'
export { copyTime, settleTime } from './store-parts/settle-time.js'
export { onAbort } from './tools/abort-listeners.js'
export { checkInteger, describeValue, typeError, unknownOption, withoutCredentials } from './tools/argument-types.js'
export { clockExpiryOf, clockTimeOf, offsetOf, storedExpiryOf, storeTimeOf, storeTimesOf } from './tools/clock-steps.js'
export { dedicatedMemoryBytes, dedicateProcess, isProcessDedicated } from './tools/dedicated-process.js'
export { threadTurn, yieldAfter, yieldIfDue } from './tools/event-turn.js'
export { findField } from './tools/field-path.js'
export { parseJson, stringifyJson } from './tools/json-numbers.js'
export * from './tools/leak-check.js'
export { didYouMean, nearestName } from './tools/nearest-name.js'
export { nextTurn } from './tools/real-timers.js'
export * from './tools/runtime.js'
export {
  clockDriftShare,
  clockStepMinMs,
  clockStepsMax,
  offsetAfter,
  offsetOfCopy,
  type ReachedTime,
  StoreTime,
} from './tools/store-time.js'
export { missedChangesError, tooSlowReason, WatchQueue, watchBytesMax, watchedBytes } from './watch/watch-queue.js'
export { WatcherTable } from './watch/watcher-table.js'
