import type { DatabaseEnv, Page, PageRange } from '../database-env.js'

/** The key range and options of one `IndexSource.list` call. */
export type IndexPageRange = PageRange
/** One page of results from `IndexSource.list`. */
export type IndexSourcePage = Page

/**
 * The database operations that `Indexes` and `IndexBuilder` need. A program can implement this interface to index
 * records that it stores itself.
 */
export interface IndexSource
  extends Pick<DatabaseEnv, 'catalog' | 'admit' | 'change' | 'list' | 'work' | 'remove' | 'announce' | 'sync'> {
  /**
   * Pauses between two steps of background work. `workedMs` is about how long the previous step took, in milliseconds,
   * or 0 if the pause should only yield to the event loop.
   */
  pause(workedMs: number): Promise<void>
}
