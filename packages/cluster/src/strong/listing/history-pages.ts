import {
  type Catalog,
  CursorTooOldError,
  comparePositions,
  endOfHistoryKey,
  endOfTime,
  type HistoryChange,
  type HistoryPosition,
  historyKeyAfter,
  historyOff,
  readHistoryRecord,
  type SourcePage,
} from '@caskade/engine'
import { cursorAfter } from '@caskade/engine/internal'
import { WriteCursor } from '../journal/write-list.js'
import type { ListedPage } from './listing.js'
import type { PageRange } from './page-format.js'

const noKey = new Uint8Array()

/**
 * Returns the range scan request (`PageRange`) that reads the change history after the position `after`. If `after` is
 * `undefined`, the result has no records and reports only the history's time bounds. `revision` is the `Catalog`
 * revision that the leaders must have.
 */
export const historyRange = (revision: number, after: HistoryPosition | undefined, bytesMax: number): PageRange => ({
  after: after === undefined ? noKey : historyKeyAfter(after),
  prefix: noKey,
  limit: 2 ** 31,
  bytesMax,
  keysOnly: false,
  history: revision,
})

/**
 * Decodes one page of range scan results into changes of the change history. Throws if the history is off, or if a
 * leader has already trimmed changes that follow the position `after`.
 */
export function historyPageOf(catalog: Catalog, after: HistoryPosition | undefined, page: ListedPage): SourcePage {
  const { since, latest, isCut } = page.history!
  if (since === 0) throw historyOff()
  if (after !== undefined && comparePositions(after, endOfTime(since)) < 0)
    throw new CursorTooOldError(cursorAfter(catalog, since))
  const changes: HistoryChange[] = []
  // Use a plain `Uint8Array`, because subarrays of a `Buffer` are slower to create.
  const bytes = new Uint8Array(page.records.buffer, page.records.byteOffset, page.records.length)
  for (const cursor = new WriteCursor().begin(bytes); cursor.next();)
    readHistoryRecord(bytes, cursor.keyStart, bytes, cursor.valueStart, cursor.valueEnd, changes)
  return { changes, end: endOfHistoryKey(page.last!, 0), latest, isNewest: !isCut }
}
