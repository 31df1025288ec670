import { hybridTimeOf, wallMsOf } from '../../bytes/hybrid-time.js'
import { CaskadeError } from '../../errors.js'
import type { HistoryPosition } from '../../store-history.js'

/*
 * docs/engine/history.md#cursor-format
 *
 * A cursor has the form of the id of a Redis stream, and sorts like one:
 *
 *   milliseconds "-" (counter × 2^41 + slot mark × 2^25 + place in the commit) × 1000 + check number of the database
 */

/** So many values of `order` belong to one commit. */
export const ordersPerCommit: number = 2 ** 25
const orderCount = 2 ** 16 * ordersPerCommit
const counterCount = 4096
const checkDigits = 3

/** After every commit of this time. */
export const endOfTime = (time: number): HistoryPosition => ({ time, order: orderCount - 1 })

export const comparePositions = (a: HistoryPosition, b: HistoryPosition): number => a.time - b.time || a.order - b.order

export const positionBefore = ({ time, order }: HistoryPosition): HistoryPosition =>
  order === 0 ? endOfTime(time - 1) : { time, order: order - 1 }

/** Whether no commit has writes on both sides of it. Of a change, `last` tells that. */
export const isBetweenCommits = ({ order }: HistoryPosition): boolean => order % ordersPerCommit === ordersPerCommit - 1

let cachedCheck = { id: '', check: '' }

/** 001 to 998, so that a client may add 1 to an id. */
function checkDigitsOf(id: string): string {
  if (cachedCheck.id !== id)
    cachedCheck = { id, check: String(1 + (Number.parseInt(id.slice(0, 8), 16) % 998)).padStart(3, '0') }
  return cachedCheck.check
}

/** `id`: of the catalog. */
export function cursorOf(id: string, { time, order }: HistoryPosition): string {
  const number = (time % counterCount) * orderCount + order
  return `${wallMsOf(time)}-${number === 0 ? Number(checkDigitsOf(id)) : `${number}${checkDigitsOf(id)}`}`
}

const readAgainAdvice = "read all records again (since 'snapshot')"

/** Any id of a Redis stream: the last position whose cursor is not above it. `undefined`: it is none. */
export function positionOfStreamId(id: string, text: string): HistoryPosition | undefined {
  const parsed = parseCursor(text)
  return parsed && (parsed.check < checkDigitsOf(id) ? positionBefore(parsed.position) : parsed.position)
}

/** Whether the id of a Redis stream is a cursor of the database `id`, or the id after one. */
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

/** `since`: a cursor of the database `id`; or a moment, as a number, as `milliseconds` or as `milliseconds-0`. */
export function positionOf(id: string, since: string | number): HistoryPosition {
  const parsed = parseCursor(String(since))
  if (parsed === undefined)
    throw new CaskadeError(
      'CASKADE_BAD_CURSOR',
      `${JSON.stringify(String(since).slice(0, 60))} is no cursor: pass the cursor of a change as it came, such as 1798761600000-33554432417`,
    )
  if (parsed.isTime) return positionBefore(parsed.position)
  if (parsed.check !== checkDigitsOf(id)) throw foreignCursorError(String(since))
  return parsed.position
}

export const foreignCursorError = (cursor: string): CaskadeError =>
  new CaskadeError(
    'CASKADE_BAD_CURSOR',
    `the cursor ${cursor} is of another database, or of this one before it was restored: connect to that one, or ${readAgainAdvice}`,
  )

/** The changes after a cursor are no longer kept. */
export class CursorTooOldError extends CaskadeError {
  override readonly name = 'CursorTooOldError'
  /** The oldest cursor from which changes can be read now. */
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
