export { CaskadeError, type ErrorCode, valueTag } from '@caskade/engine'
export { Client, connect } from './client.js'
export type { NodeDiskUsage, ServerDiskUsage } from './disk-calls.js'
export {
  type CallOptions,
  type ClientOptions,
  type Consistency,
  checkCallOptions,
  type TlsOptions,
} from './options.js'
export type { PageOptions } from './range-scan.js'
export type { Change, Operation, Sibling, StoredRecord } from './records.js'
export { Session } from './session.js'
