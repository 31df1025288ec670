export { backup } from './backup.js'
export type { BackupEvent, BackupOptions, MultiMasterAge } from './backup-options.js'
export { BackupError, type BackupErrorCode } from './errors.js'
export {
  type BackupList,
  listBackup,
  pruneBackup,
  type Verified,
  type VerifyOptions,
  verifyBackup,
} from './inspection.js'
export { newKeys } from './keys.js'
export type { RestoredProtections } from './protection-policy.js'
export type { RestoreProgress } from './recovery-point-reader.js'
export type { TargetOptions } from './repository.js'
export { type Restored, type RestoreOptions, restore } from './restore-run.js'
export type { Database } from './source.js'
export type { S3Options } from './target.js'
