import type { HistoryChange, HistoryPage, HistoryRequest, StoreHistory } from '../../interface/store-history.js'
import { isOfCollection } from '../../keys/spaces.js'
import { type Runtime, realRuntime } from '../../tools/runtime.js'
import { cursorOf, isBetweenCommits } from './cursor-format.js'
import { type ListedRecord, SnapshotRun } from './snapshot-run.js'

/**
 * An event of a change stream: a change, or a `progress` event that only advances the cursor. Pass its `cursor` as
 * `since` to resume after it.
 */
export interface StreamEvent extends ListedRecord {
  readonly type: HistoryChange['type'] | 'progress'
  readonly cursor: string
  /** Whether this event ends a commit, so that a reader that has applied all events so far has a consistent state. */
  readonly last: boolean
}

export interface FollowOptions extends Pick<HistoryRequest, 'prefix' | 'database' | 'signal'> {
  /**
   * Where to start: after a cursor, at a time in milliseconds since the epoch, or with `'snapshot'` for all existing
   * records followed by their changes. `undefined` starts at the present.
   */
  readonly since: string | number | undefined
  /**
   * Whether to follow the keys of multi-master buckets, which is the default in database 0. A prefix that has no other
   * keys always does.
   */
  readonly multiMaster?: boolean | undefined
  /**
   * Lists the records under the prefix, page by page, for `'snapshot'`. It must not hold any resources between pages.
   * With `multiMaster`, it must read such keys at a majority, and not before their page is requested.
   */
  records(multiMaster: boolean): AsyncIterable<readonly ListedRecord[]>
}

/** Interval at which an idle reader receives a `progress` event with a newer cursor, in milliseconds. */
const progressMs = 5000
const retryMs = 200
const noBytes = new Uint8Array()

/**
 * Yields the events of a change stream in batches. It retries while the database is unavailable, and ends when the
 * database is closed.
 *
 * With `since: 'snapshot'`, it first sends all existing records. That scan is not atomic, so the snapshot also includes
 * the changes made during the scan. All snapshot events have the cursor `'snapshot'` and `last: false`, and a
 * `progress` event marks the snapshot's end.
 */
export async function* followHistory(
  history: Pick<StoreHistory, 'read'> & Partial<Pick<StoreHistory, 'status'>>,
  { since, prefix, database, signal, records, multiMaster }: FollowOptions,
  runtime: Runtime = realRuntime,
): AsyncGenerator<StreamEvent[], undefined> {
  const retrying = async <T>(call: () => Promise<T>): Promise<T> => {
    for (;;) {
      try {
        return await call()
      } catch (error) {
        // A prefix without strong keys needs no option.
        if (!multiMaster && hasCode(error, 'CASKADE_WRONG_BUCKET_KIND')) multiMaster = true
        else if (hasCode(error, 'CASKADE_UNAVAILABLE')) await runtime.sleep(retryMs)
        else throw error
        signal?.throwIfAborted()
      }
    }
  }
  const read = async (from: string | number | undefined, waitMs: number): Promise<HistoryPage> => {
    const page = await retrying(() => history.read({ since: from, prefix, database, multiMaster, waitMs, signal }))
    if (page.hasMultiMaster) multiMaster = true
    return page
  }
  const status = () => retrying(async () => history.status?.(prefix))
  try {
    let from = since
    if (from === undefined || from === 'snapshot') from = endOf(await read(undefined, 0))
    if (since === 'snapshot') {
      const snapshot = { read: (cursor?: string) => read(cursor, 0), status, runtime, signal, from: from as string }
      const run = new SnapshotRun(snapshot)
      for await (const changes of run.changes(records(multiMaster === true), multiMaster === true))
        yield changes.map((change) => eventOf(change.type ?? 'put', change, since, false))
      from = run.cursor
    }
    if (from !== since) yield [progressAt(from as string)]
    for (let reportedAtMs = runtime.nowMs(); ;) {
      const page = await read(from, Math.max(1, Math.ceil(reportedAtMs + progressMs - runtime.nowMs())))
      const events = page.changes.map((change) => eventOf(change.type, change, cursorOf(page.id, change), change.last))
      // Continue from the end of this batch, unless that end lies in the future and so is not a valid cursor yet. That
      // happens when the reader passed a future time as `since`.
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

/** Matches errors by code rather than by class, because a cluster node throws its own error class. */
const hasCode = (error: unknown, code: string): boolean => (error as { code?: unknown } | undefined)?.code === code

const endOf = ({ id, end }: HistoryPage): string => cursorOf(id, end)

function eventOf(type: StreamEvent['type'], record: ListedRecord, cursor: string, last: boolean): StreamEvent {
  const { key, value, tag, expiresAt, version, multiMaster } = record
  return {
    type,
    key,
    value: type === 'put' && isOfCollection(tag) ? noBytes : value,
    tag,
    expiresAt,
    version,
    cursor,
    last,
    ...(multiMaster && { multiMaster }),
  }
}

const progressAt = (cursor: string): StreamEvent =>
  eventOf('progress', { key: noBytes, value: noBytes, tag: 0, expiresAt: 0, version: 0 }, cursor, true)
