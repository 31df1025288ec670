import type { ErrorCode } from '@caskade/engine'

/**
 * What a member does about an error of its record store, state store, journal or backlog. Except for `stop`, the failed
 * call has had no effect, and the member keeps running. See docs/internals/cluster/storage-failures.md.
 *
 * - `full`, `exhausted`: the disk is full, or the process is out of file descriptors or threads. The member refuses the
 *   write, and retries its own work until the shortage is over.
 * - `heal`: stored bytes are corrupt. The member fetches the data from other replicas.
 * - `failed`: a read or write has failed. The member refuses the request, and retries its own work.
 * - `read-only`: the store takes no more writes. The member refuses them until it is restarted.
 * - `stop`: the outcome is unknown, or a running member cannot get this error without a bug. The error is rethrown,
 *   which ends the process.
 */
export type Treatment = 'full' | 'exhausted' | 'heal' | 'failed' | 'read-only' | 'stop'

const treatments = {
  CASKADE_DISK_FULL: 'full',
  CASKADE_EXHAUSTED: 'exhausted',
  CASKADE_CORRUPTION: 'heal',
  CASKADE_IO: 'failed',
  // The thread of a background job has died.
  CASKADE_ABORTED: 'failed',
  CASKADE_READ_ONLY: 'read-only',
  // After a failed fsync, the member cannot know which of its acknowledgements still hold.
  CASKADE_UNCERTAIN: 'stop',
  // A broken invariant.
  CASKADE_INTERNAL: 'stop',
  // A member closes its stores only after it has stopped using them.
  CASKADE_CLOSED: 'stop',
  // Errors of opening a store, without which the member does not start.
  CASKADE_LOCKED: 'stop',
  CASKADE_NEWER_FORMAT: 'stop',
  CASKADE_WRONG_STORE: 'stop',
  CASKADE_WRONG_KEY: 'stop',
  CASKADE_TOO_OLD: 'stop',
  // Answers to a client's request, which come from the database's features or the server, not from storage.
  CASKADE_HISTORY_OFF: 'stop',
  CASKADE_BAD_CURSOR: 'stop',
  CASKADE_UNKNOWN_INDEX: 'stop',
  CASKADE_INDEX_EXISTS: 'stop',
  CASKADE_INDEX_NOT_READY: 'stop',
  CASKADE_UNAVAILABLE: 'stop',
  CASKADE_UNAUTHORIZED: 'stop',
  CASKADE_FORBIDDEN: 'stop',
  CASKADE_OVERLOADED: 'stop',
  CASKADE_TOO_LARGE: 'stop',
  CASKADE_BAD_REQUEST: 'stop',
  CASKADE_WRONG_BUCKET_KIND: 'stop',
  CASKADE_TOO_MANY_SIBLINGS: 'stop',
  CASKADE_TOO_MANY_CONFLICTS: 'stop',
  CASKADE_UPGRADE_NEEDED: 'stop',
} as const satisfies Record<ErrorCode, Treatment>

/** The codes of the storage errors that a member survives. */
export type StoreErrorCode = { [Code in ErrorCode]: (typeof treatments)[Code] extends 'stop' ? never : Code }[ErrorCode]

const treatmentsByCode: ReadonlyMap<unknown, Treatment> = new Map(Object.entries(treatments))

/** Returns the treatment for an error that storage has thrown. An error without one of the engine's codes is a bug. */
export const treatmentOf = (error: unknown): Treatment =>
  treatmentsByCode.get((error as { code?: unknown } | undefined)?.code) ?? 'stop'

/** Whether the error clears by itself, once disk space, file descriptors or threads are available again. */
export function isShortage(error: unknown): boolean {
  const treatment = treatmentOf(error)
  return treatment === 'full' || treatment === 'exhausted'
}
