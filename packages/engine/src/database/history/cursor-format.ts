import { hybridTimeOf, wallMsOf } from '../../bytes/hybrid-time.js'
import { CaskadeError } from '../../errors/errors.js'
import type { HistoryPosition } from '../../interface/store-history.js'
import { type ClockSteps, storeTimeOf } from '../../tools/clock-steps.js'

/*
 * A history (change log) cursor has the form of a Redis stream id, and sorts like one. See
 * docs/internals/engine/history.md#cursor-format.
 *
 *   milliseconds "-" (counter × 2^41 + slot mark × 2^25 + index in the commit) × 1000 + check digits of the database
 *
 * `milliseconds` and `counter` form the commit's hybrid timestamp. The slot mark is the hash tag of its history record.
 */

/** Number of `HistoryPosition.order` values reserved for each commit, which number the commit's writes. */
export const ordersPerCommit: number = 2 ** 25
const orderCount = 2 ** 16 * ordersPerCommit
const counterCount = 4096
const checkDigits = 3

/** Returns the history position just after all commits with this hybrid timestamp. */
export const endOfTime = (time: number): HistoryPosition => ({ time, order: orderCount - 1 })

/**
 * Compares two history positions. The result is negative if `a` is earlier, 0 if they are equal, and positive if `a` is
 * later.
 */
export const comparePositions = (a: HistoryPosition, b: HistoryPosition): number => a.time - b.time || a.order - b.order

export const positionBefore = ({ time, order }: HistoryPosition): HistoryPosition =>
  order === 0 ? endOfTime(time - 1) : { time, order: order - 1 }

/**
 * Returns whether a position in the history (change log) lies between two commits. Do not use it to test whether a
 * change ends its commit: the change's `last` flag says that.
 */
export const isBetweenCommits = ({ order }: HistoryPosition): boolean => order % ordersPerCommit === ordersPerCommit - 1

let cachedCheck = { id: '', check: '' }

/**
 * Derives the last three digits of every cursor from the database id, so that cursors of other databases can be
 * detected. They range from 001 to 998, so that a client that adds 1 to a cursor (a Redis stream id) changes no other
 * digit.
 */
function checkDigitsOf(id: string): string {
  if (cachedCheck.id !== id)
    cachedCheck = { id, check: String(1 + (Number.parseInt(id.slice(0, 8), 16) % 998)).padStart(3, '0') }
  return cachedCheck.check
}

/**
 * Encodes a history position or change as a cursor, which can be passed as `since` to continue after it. `id` is the
 * database's id, as in `HistoryPage.id`.
 */
export function cursorOf(id: string, { time, order }: HistoryPosition): string {
  const number = (time % counterCount) * orderCount + order
  return `${wallMsOf(time)}-${number === 0 ? Number(checkDigitsOf(id)) : `${number}${checkDigitsOf(id)}`}`
}

const readAgainAdvice = "read all records again (since 'snapshot')"

/**
 * Converts any Redis stream id, even one that was not issued as a cursor, into a history position. It rounds down to
 * the nearest cursor of the database `id`. Returns `undefined` if `text` is not a stream id.
 */
export function positionOfStreamId(id: string, text: string): HistoryPosition | undefined {
  const parsed = parseCursor(text)
  return parsed && (parsed.check < checkDigitsOf(id) ? positionBefore(parsed.position) : parsed.position)
}

/**
 * Returns whether the Redis stream id `text` looks like a cursor of the database `id`, judging by its last three
 * digits, which are derived from that id. A cursor to which a client has added 1 is accepted too.
 */
export function isCursorOf(id: string, text: string): boolean {
  return [0, 1].includes(Number(parseCursor(text)?.check) - Number(checkDigitsOf(id)))
}

function parseCursor(text: string): { position: HistoryPosition; check: string; isTime: boolean } | undefined {
  const [, ms, suffix = '0'] = /^(\d{1,20})(?:-(\d{1,20}))?$/.exec(text) ?? []
  if (ms === undefined) return undefined
  const digits = suffix.padStart(checkDigits + 1, '0')
  const number = Math.min(Number(digits.slice(0, -checkDigits)), counterCount * orderCount - 1)
  const time = hybridTimeOf(Number(ms)) + Math.floor(number / orderCount)
  const position = { time: Math.min(time, Number.MAX_SAFE_INTEGER), order: number % orderCount }
  return { position, check: digits.slice(-checkDigits), isTime: Number(suffix) === 0 }
}

/**
 * Converts `since` into a history position. `since` is either a cursor of the database `id`, or a time in milliseconds
 * since the epoch: a number, or a string of the form `milliseconds` or `milliseconds-0`.
 *
 * @throws `CASKADE_BAD_CURSOR` if `since` is malformed or is a cursor of another database.
 */
export function positionOf(id: string, since: string | number, steps: ClockSteps = []): HistoryPosition {
  const parsed = parseCursor(String(since))
  if (parsed === undefined)
    throw new CaskadeError(
      'CASKADE_BAD_CURSOR',
      `${JSON.stringify(String(since).slice(0, 60))} is not a cursor: ` +
        'pass a cursor exactly as the change stream returned it, such as 1798761600000-33554432417',
    )
  if (parsed.isTime) return positionBefore(parseCursor(idInStoreTime(steps, String(since)))!.position)
  if (parsed.check !== checkDigitsOf(id)) throw foreignCursorError(String(since))
  return parsed.position
}

/** Converts the milliseconds of a stream id that is not a cursor from the clock to store time. */
export const idInStoreTime = (steps: ClockSteps, text: string): string =>
  steps.length === 0 ? text : text.replace(/(?<=^\(?)\d{1,15}\b/, (ms) => `${storeTimeOf(steps, Number(ms))}`)

export const foreignCursorError = (cursor: string): CaskadeError =>
  new CaskadeError(
    'CASKADE_BAD_CURSOR',
    `the cursor ${cursor} belongs to another database, or to this one before it was restored: ` +
      `connect to that database, or ${readAgainAdvice}`,
  )

/**
 * Error with the code `CASKADE_TOO_OLD`: the history has been trimmed past the cursor, so some later changes are gone.
 * The reader must reread all records.
 */
export class CursorTooOldError extends CaskadeError {
  override readonly name = 'CursorTooOldError'
  /** The oldest cursor from which changes can still be read. */
  readonly oldest: string

  constructor(oldest: string) {
    const from = new Date(Number.parseInt(oldest, 10)).toISOString()
    super(
      'CASKADE_TOO_OLD',
      `the history begins at ${from}, with the cursor ${oldest}, and earlier changes are not kept: ${readAgainAdvice}. ` +
        'To keep more, raise keepMs and bytesMax of the history',
    )
    this.oldest = oldest
  }
}
