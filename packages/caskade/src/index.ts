export {
  CaskadeError,
  type EncryptionOptions,
  type ErrorCode,
  ExactNumber,
  encryptStore,
  newEncryptionKey,
} from '@caskade/engine'
export type * from './database.js'
export { type OpenOptions, open, type ServerUrl } from './open.js'
export type * from './remote-database.js'
