/* `@caskade/backup/node-side`: what a node of Caskade shares with backups. Programs do not need it. */
export { restoreKey } from '@caskade/engine/internal'
export { decodeRecords, encodeRecords, recordOf } from './backup-record-format.js'
export type { BackupState } from './source.js'
export { isAddress } from './target.js'
export { syncDirectory } from './whole-file.js'

/** By this `keepMs`, a day and a millisecond, nodes know that the history is on only while one of them makes a backup. */
export const temporaryKeepMs = 86_400_001
