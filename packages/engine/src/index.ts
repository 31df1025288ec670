export { compareBytes, prefixSuccessor, sameSlices, viewOf } from './bytes/bytes.js'
export {
  copyBytes,
  copyWide,
  keptBuffer,
  OwnedMemory,
  ownedBuffer,
  ownedCopy,
  ownedMemory,
  ownedTogetherMax,
  SliceCopier,
  wideBytes,
} from './bytes/copy-bytes.js'
export {
  hybridTimeOf,
  versionMax,
  versionMin,
  versionOf,
  wallMsOf,
  writtenAtOf,
} from './bytes/hybrid-time.js'
export { slotCount, slotOfKey } from './bytes/key-slot.js'
export { textOf, Utf8Scratch } from './bytes/utf8-text.js'
export * from './database/collections/collection.js'
export {
  DamagedCollection,
  decodeHead,
  hasRedoRecords,
  inSpace,
  noPage,
  pageKey,
  pageNumberOf,
  withShortLivedPages,
} from './database/collections/collection-format.js'
export * from './database/collections/collection-json.js'
export * from './database/collections/members.js'
export { hasRedoMark, isRedoKey, redoKey, redoManifestVersion } from './database/collections/redo-format.js'
export * from './database/collections/sorted-members.js'
export * from './database/collections/stored-collections.js'
export * from './database/collections/stream.js'
export * from './database/collections/stream-group.js'
export type { Tree, TreeEntry } from './database/collections/tree.js'
export type { IndexWork } from './database/database-env.js'
export {
  CursorTooOldError,
  comparePositions,
  cursorOf,
  endOfTime,
  positionOf,
  positionOfStreamId,
} from './database/history/cursor-format.js'
export { type DerivedTarget, DerivedWrites } from './database/history/derived-writes.js'
export { followHistory, type StreamEvent } from './database/history/follow.js'
export { HistoryFeed, type SourcePage } from './database/history/history-feed.js'
export {
  asDeletion,
  decodeHistoryPage,
  encodeHistoryPage,
  endOfHistoryKey,
  historyKeyAfter,
  historyKeys,
  markOfHistoryKey,
  readHistoryRecord,
  timeOfHistoryKey,
} from './database/history/history-format.js'
export { historyOf } from './database/history/history-of.js'
export { checkHistorySettings, historyOff, historyStatusOf, withHistory } from './database/history/history-policy.js'
export { HistorySpace } from './database/history/history-records.js'
export type { ListedRecord } from './database/history/snapshot-run.js'
export { IndexBuilder } from './database/indexes/index-builder.js'
export { isIndexKey, recordKeyOf } from './database/indexes/index-key-format.js'
export { checkIndexDefinition, checkIndexName } from './database/indexes/index-policy.js'
export { checkIndexQuery } from './database/indexes/index-query.js'
export type * from './database/indexes/index-source.js'
export { type IndexWorkDone, workOnIndex } from './database/indexes/index-writes.js'
export { Indexes, indexesOf } from './database/indexes/indexes.js'
export { decryptBlocks, encryptBlocks, keyIdOfBlocks } from './encryption/encrypted-blocks.js'
export type { FileKey } from './encryption/rewrite-run.js'
export * from './errors/errors.js'
export { inspectFile } from './inspect/inspect-file.js'
export { checkDeletedBounds, checkKey, checkScan, expiryAfter } from './interface/arguments.js'
export type * from './interface/catalog.js'
export {
  type EncryptionKey,
  type EncryptionOptions,
  encryptionKeyIds,
  newEncryptionKey,
} from './interface/key-ring.js'
export { newCatalog } from './interface/new-ids.js'
export * from './interface/record-log.js'
export * from './interface/store.js'
export type { CheckedFile, LostKeys, StoreHealing } from './interface/store-healing.js'
export type * from './interface/store-history.js'
export type * from './interface/store-indexes.js'
export { valueTag } from './interface/value-tag.js'
export { memoryLimitBytes, sizeForMemory } from './io/memory-limit.js'
export { databaseCount, databaseKeys, databaseOfKey, databasePrefixes } from './keys/database-key-format.js'
export {
  derivedKeys,
  hiddenPrefix,
  hiddenPrefixBytes,
  hiddenSpace,
  hiddenSpaceOf,
  isDerivedKey,
  isDerivedSpace,
  isHiddenKey,
  isTransactionKey,
  slotMark,
  slotMarkBytes,
  writeSlotMark,
} from './keys/hidden-key-format.js'
export { isChangeUnder, isDerivedChange, isWithinDerived, keysWithin, scanRange } from './keys/scan-range.js'
export { isOfCollection, isPageKey, pageKeys } from './keys/spaces.js'
export { memtableBytesMaxFor } from './lsm/compaction/growth-policy.js'
export { firstContentOf } from './manifest/empty-directory.js'
export type { RepairReport } from './manifest/manifest-salvage.js'
export { MemoryStore } from './memory-store.js'
export { checkEncryption, encryptStore, fileKeys } from './offline/encrypt-store.js'
export { destroyStore, repairStore } from './offline/repair.js'
export { encryptedCacheBytes, openRecordLog, openStore, storeExists, storeKind } from './open.js'
export { borrowPlain } from './store-parts/plain-reads.js'
export { markedHash, PutMarks } from './store-parts/put-marks.js'
export { prepareScan, scanSteps } from './store-parts/scan-iterator.js'
export {
  checkBoolean,
  checkOptionsObject,
  checkSignal,
  isOptionsObject,
  isThenable,
  kindOf,
} from './tools/argument-types.js'
export type { ClockStep, ClockSteps } from './tools/clock-steps.js'
export { EventTurn } from './tools/event-turn.js'
export { ExactNumber } from './tools/json-numbers.js'
export { sleep } from './tools/real-timers.js'
