import { type Runtime, realRuntime } from '../../runtime.js'
import { isOfCollection } from '../../spaces.js'
import type { HistoryChange, HistoryPage, HistoryRequest, StoreHistory } from '../../store-history.js'
import { cursorOf, isBetweenCommits, positionBefore } from './cursor-format.js'

/** A record of a listing. */
export type ListedRecord = Pick<HistoryChange, 'key' | 'value' | 'tag' | 'expiresAt' | 'version'>

/** What a reader of a change stream gets. Passing its `cursor` as `since` goes on after it. */
export interface StreamEvent extends ListedRecord {
  readonly type: HistoryChange['type'] | 'progress'
  readonly cursor: string
  /** The events so far leave the records as they were after a commit. */
  readonly last: boolean
}

export interface FollowOptions extends Pick<HistoryRequest, 'prefix' | 'database' | 'signal'> {
  /** A cursor, a moment in milliseconds since 1970, or `'snapshot'`. Absent: from now on. */
  readonly since: string | number | undefined
  /** Lists the records under the prefix, for `'snapshot'`. It must hold nothing between two pages. */
  records(): AsyncIterable<readonly ListedRecord[]>
}

/** Without changes, a reader gets a newer cursor so often. */
const progressMs = 5000
const retryMs = 200
const noBytes = new Uint8Array()

/**
 * The events of a change stream, some at a time. It ends when the database is closed, and waits while that is unavailable.
 *
 * A listing is not of one moment. So a snapshot is the listing and the changes up to its end. All of these have the cursor
 * `'snapshot'`, and none is `last`; a `progress` ends them.
 */
export async function* followHistory(
  history: Pick<StoreHistory, 'read'>,
  { since, prefix, database, signal, records }: FollowOptions,
  runtime: Runtime = realRuntime,
): AsyncGenerator<StreamEvent[], undefined> {
  const read = async (from: string | number | undefined, waitMs: number): Promise<HistoryPage> => {
    for (;;) {
      try {
        return await history.read({ since: from, prefix, database, waitMs, signal })
      } catch (error) {
        if (!hasCode(error, 'CASKADE_UNAVAILABLE')) throw error
        await runtime.sleep(retryMs)
      }
    }
  }
  try {
    let from = since
    if (from === undefined || from === 'snapshot') from = endOf(await read(undefined, 0))
    if (since === 'snapshot') {
      for await (const page of records()) {
        signal?.throwIfAborted()
        yield page.map((record) => eventOf('put', record, since, false))
      }
      let { latest } = await read(undefined, 0)
      for (let isComplete = false; !isComplete; ) {
        const page = await read(from, 0)
        // The reset for a cursor of another past would not come again.
        if (page.changes[0]?.type === 'reset') latest = Math.max(Math.min(latest, page.latest), page.changes[0].time)
        const changes = page.changes.filter(({ time }) => time <= latest)
        const later = page.changes[changes.length]
        isComplete = later !== undefined || (page.end.time >= latest && page.isNewest)
        from = later === undefined ? endOf(page) : cursorOf(page.id, positionBefore(later))
        yield changes.map((change) => eventOf(change.type, change, since, false))
      }
    }
    if (from !== since) yield [progressAt(from as string)]
    for (let reportedAtMs = runtime.nowMs(); ; ) {
      const page = await read(from, Math.max(1, Math.ceil(reportedAtMs + progressMs - runtime.nowMs())))
      const events = page.changes.map((change) => eventOf(change.type, change, cursorOf(page.id, change), change.last))
      // A moment that has not come yet is no cursor.
      if (page.end.time <= page.latest) from = endOf(page)
      if (events.length === 0 && runtime.nowMs() < reportedAtMs + progressMs) continue
      reportedAtMs = runtime.nowMs()
      if (events.length > 0) yield events
      else if (isBetweenCommits(page.end) && page.end.time <= page.latest) yield [progressAt(from as string)]
    }
  } catch (error) {
    if (!hasCode(error, 'CASKADE_CLOSED')) throw error
  }
}

/** A node has its own class of errors. */
const hasCode = (error: unknown, code: string): boolean => (error as { code?: unknown } | undefined)?.code === code

const endOf = ({ id, end }: HistoryPage): string => cursorOf(id, end)

function eventOf(type: StreamEvent['type'], record: ListedRecord, cursor: string, last: boolean): StreamEvent {
  const { key, value, tag, expiresAt, version } = record
  return {
    type,
    key,
    value: type === 'put' && isOfCollection(tag) ? noBytes : value,
    tag,
    expiresAt,
    version,
    cursor,
    last,
  }
}

const progressAt = (cursor: string): StreamEvent =>
  eventOf('progress', { key: noBytes, value: noBytes, tag: 0, expiresAt: 0, version: 0 }, cursor, true)
