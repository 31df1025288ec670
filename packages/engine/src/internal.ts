// Engine internals for Caskade's other packages. This entry point is unstable: any release may change it.

export { onAbort } from './abort-listeners.js'
export { checkInteger, describeValue, typeError, unknownOption, withoutCredentials } from './argument-types.js'
export { type AsyncReads, asyncReadsOf, notLoaded } from './async-reads.js'
export { type BatchReads, batchReadsOf, type FoundValue } from './batch-reads.js'
export { Batches } from './batches.js'
export { compareSlices } from './bytes/bytes.js'
export { joinChunks, joinedChunkBytes, pushChunk } from './bytes/chunk-list.js'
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
export {
  ClockJumps,
  coversAheadSpan,
  isAheadOfClock,
  mergeSpans,
  withAheadSpan,
} from './database/history/clock-lead-policy.js'
export { isCursorOf } from './database/history/cursor-format.js'
export { asMultiMaster, asMultiMasterReset, bytesOfChange } from './database/history/history-format.js'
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
export { explainQuery } from './database/indexes/query-hint.js'
export { deleteOrphans } from './database/orphans.js'
export * from './database/recent-reads.js'
export { envOf } from './database/store-env.js'
export * from './database/tasks.js'
export { dedicateProcess, isProcessDedicated } from './dedicated-process.js'
export { threadTurn, yieldAfter, yieldIfDue } from './event-turn.js'
export { escaped } from './inspect/inspect-text.js'
export * from './invariant.js'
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
export { addKeys, type CensusScope, type KeyCount, keyCensus } from './key-census.js'
export * from './leak-check.js'
export * from './listing.js'
export { type ChangeSubscription, futureChanges } from './log/change-subscription.js'
export { defaultSizingLimits } from './log/sizing-policy.js'
export { lookupBytesFor } from './lsm/lookup/lookup-memory.js'
export { defaultTableMemoryBytes } from './mapping-policy.js'
export { didYouMean, nearestName } from './nearest-name.js'
export { newTimelineId } from './new-ids.js'
export { checkOpenOptions } from './open-options.js'
export { reads, withPlainReads } from './plain-reads.js'
export { keysPerPrefetch, prefetchAt, prefetchPlainAt, prefetchPrefixed } from './prefetch-keys.js'
export { PutRun } from './put-run.js'
export { type QueryStepSink, queryStep } from './query-step.js'
export { nextTurn } from './real-timers.js'
export * from './runtime.js'
export { loadedSteps, ScanWait } from './scan-iterator.js'
export { spaceContaining } from './scan-range.js'
export { keysExcludedFrom, kindOf, type RecordPurpose, recordIs, recordKinds, tagIs } from './spaces.js'
export { missedChangesError, tooSlowReason, WatchBacklog, WatchQueue, watchedBytes } from './watch-queue.js'
export { WatcherTable } from './watcher-table.js'
export { checkNoBucketRecords, openWholeStore } from './whole-store.js'
