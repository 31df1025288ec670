import { streamChanges } from '../api/history.js'
import { memberJson } from '../api/json-split.js'
import { keyOf } from '../api/key-encoding.js'
import { hasCode, keepFollowing, RequestFailure } from '../api/request.js'
import type { Shared } from '../shared-state.js'

export interface ChangeRow {
  /** Counts the rows of the feed, from 0. */
  number: number
  /** The type of a change event. A `reset` stands for an unknown number of changes that the history lacks. */
  type: string
  at?: number
  /** The key, or the bounds of a cleared range. */
  key?: string
  gte?: string
  lt?: string
  /** The beginning of the written value as JSON, or a collection's type. */
  value?: string
  /** The number of values of a multi-master key that has several. */
  siblingCount?: number
}

/** What the Changes view has received. It continues at `cursor` after a pause, a reconnect or a visit to another view. */
export interface ChangeFeed {
  prefix: string
  cursor?: string
  /** The newest rows, newest first. */
  rows: ChangeRow[]
  /** The number of all rows so far, and of the resets among them. */
  count: number
  resets: number
}

const rowsMax = 200
const valueCharactersMax = 100

export const emptyFeed = (prefix: string): ChangeFeed => ({ prefix, rows: [], count: 0, resets: 0 })

/** Lines are counted by their first member, so that only those which are shown must be parsed. */
const hasType = (line: string, type: string): boolean => line.startsWith(`{"type":"${type}"`)

function rowOf(line: string, number: number): ChangeRow {
  const { type, cursor, key, gte, lt, collection, siblings } = JSON.parse(line)
  const value = type !== 'put' ? undefined : collection ? `(${collection})` : memberJson(line, 'value')
  return {
    number,
    type,
    at: cursor && Number.parseInt(cursor, 10),
    key: key && keyOf(key),
    gte: gte && keyOf(gte),
    lt: lt && keyOf(lt),
    value: value && value.length > valueCharactersMax ? `${value.slice(0, valueCharactersMax)}…` : value,
    siblingCount: siblings?.length,
  }
}

function withLines(feed: ChangeFeed, lines: readonly string[]): ChangeFeed {
  const changes = lines.filter((line) => !hasType(line, 'progress'))
  const count = feed.count + changes.length
  const rows = changes
    .slice(-rowsMax)
    .reverse()
    .map((line, i) => rowOf(line, count - 1 - i))
  return {
    prefix: feed.prefix,
    cursor: JSON.parse(lines.at(-1)!).cursor,
    rows: [...rows, ...feed.rows].slice(0, rowsMax),
    count,
    resets: feed.resets + changes.filter((line) => hasType(line, 'reset')).length,
  }
}

/** Describes the changes that no longer fit into the list, if there are any. */
export function skippedOf({ rows, count, resets }: ChangeFeed): { count: number; isLowerBound: boolean } | undefined {
  const hiddenResets = resets - rows.filter(({ type }) => type === 'reset').length
  return count === rows.length
    ? undefined
    : { count: count - rows.length - hiddenResets, isLowerBound: hiddenResets > 0 }
}

/** Adds every change to the feed until `signal` aborts. */
export function followChanges(
  feed: Shared<ChangeFeed>,
  signal: AbortSignal,
  onProblem: (problem: string | undefined) => void,
): Promise<void> {
  const { prefix } = feed.value
  const add = (lines: string[]): void => {
    if (lines.length > 0 && !signal.aborted && feed.value.prefix === prefix) feed.value = withLines(feed.value, lines)
  }
  async function follow(): Promise<void> {
    for await (const lines of streamChanges(prefix, feed.value.cursor, signal)) {
      const error = hasType(lines.at(-1) ?? '', 'error') ? JSON.parse(lines.pop()!).error : undefined
      add(lines)
      if (error !== undefined) throw new RequestFailure(`The node answered: ${error.message}.`, error.code)
      onProblem(undefined)
    }
  }
  return keepFollowing(signal, follow, (error) => {
    // The history no longer reaches back to the cursor. A line without one makes the feed continue at the present.
    if (hasCode(error, 'CASKADE_TOO_OLD', 'CASKADE_BAD_CURSOR') && feed.value.cursor) add(['{"type":"reset"}'])
    else onProblem(error.message)
  })
}
