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
   * Called between two batches of background index work, to throttle it. `workedMs` is about how long the previous
   * batch took, in milliseconds, or 0 if the pause should only yield to the event loop.
   */
  pause(workedMs: number): Promise<void>
}
