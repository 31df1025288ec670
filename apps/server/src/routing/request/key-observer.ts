import type { Observe } from '../../keyspace/operations.js'

/** Turns the key accesses of commands into Redis keyspace events. */
export interface KeyObserver {
  readonly isOn: boolean
  readonly observe: Observe
  /** Reports that a database is flushed without per-key events. `undefined` means all databases. */
  flushed(database: number | undefined): void
  /**
   * Reports an evicted key. `isDirect` is true on a standalone node, where the key was deleted directly in the store
   * instead of through a replicated log.
   */
  evicted?(key: Uint8Array, isDirect: boolean): void
}
