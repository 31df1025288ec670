// The backup code that a Caskade server also uses. This entry point has no stability guarantee: any release may change it.

export { restoreKey, temporaryKeepMs } from '@caskade/engine/internal'
export { syncDirectory } from './atomic-file.js'
export { jobsOf } from './backup-options.js'
export { bytesOfPut, decodeRecords, encodeRecords, recordOf, writePut } from './backup-record-format.js'
export {
  type BucketBlocks,
  bucketBlocksIn,
  bucketFileErrors,
  bucketFileKeys,
  bucketFileOf,
  rewriteBucketFile,
  writeBucketFile,
} from './bucket-file.js'
export { hasEnclosingBucket } from './bucket-layout.js'
export { nothingLeft } from './errors.js'
export { addCounts, countKeys, hasLiveKeys, type KeyCounts } from './key-counts.js'
export { listedFraction } from './listed-fraction.js'
export { type LoadingStatus, loadingStatusIn, type Protections } from './loading-protocol.js'
export type { DatabaseSettings } from './repository.js'
export type { BackupState } from './source.js'
export { isAddress } from './target.js'
export { loginsOf } from './users-format.js'
