import type { DatabaseEnv, Page, PageRange } from '../database-env.js'

export type IndexPageRange = PageRange
export type IndexSourcePage = Page

/** What indexes need of a `DatabaseEnv`. A program may also give them records of its own in this way. */
export interface IndexSource
  extends Pick<DatabaseEnv, 'catalog' | 'admit' | 'change' | 'list' | 'work' | 'remove' | 'announce' | 'sync'> {
  /** The pause after a step of the background that has taken so long. */
  pause(workedMs: number): Promise<void>
}
