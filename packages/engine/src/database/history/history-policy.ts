import { hybridTimeOf, wallMsOf } from '../../bytes/hybrid-time.js'
import { CaskadeError } from '../../errors/errors.js'
import type { Catalog, CatalogHistory, HistorySettings } from '../../interface/catalog.js'
import type { HistoryStatus } from '../../interface/store-history.js'
import { checkOptionsObject, describeValue, unknownOption } from '../../tools/argument-types.js'
import { cursorAfter } from './timeline-format.js'

const defaults: HistorySettings = { keepMs: 86_400_000, bytesMax: 4 * 2 ** 30 }
const minimums: HistorySettings = { keepMs: 1000, bytesMax: 1 << 20 }

/**
 * Validates the argument of `StoreHistory.set`.
 *
 * @throws `TypeError` if a setting is unknown or not a number.
 * @throws `RangeError` if a setting is not an integer or is below its minimum.
 */
export function checkHistorySettings(settings: Partial<HistorySettings> | false): void {
  if (settings === false) return
  checkOptionsObject('history', settings)
  for (const [name, value] of Object.entries(settings)) {
    if (!Object.hasOwn(minimums, name)) throw unknownOption('history', name, Object.keys(minimums))
    const min = minimums[name as keyof HistorySettings]
    if (value === undefined || (Number.isSafeInteger(value) && value >= min)) continue
    const error = typeof value === 'number' ? RangeError : TypeError
    throw new error(`history.${name} must be an integer of at least ${min}, got ${describeValue(value)}`)
  }
}

/**
 * Returns a copy of the catalog with these history settings, or with the history off if `settings` is `false`. Omitted
 * settings keep their values. `since`, the hybrid timestamp after which the history begins, applies only if the history
 * was off.
 */
export function withHistory(catalog: Catalog, settings: Partial<HistorySettings> | false, since: number): Catalog {
  const { history: before = { ...defaults, since }, lastSwitch: _, ...rest } = catalog
  if (settings === false) return rest
  const { keepMs = before.keepMs, bytesMax = before.bytesMax } = settings
  return { ...rest, history: { ...before, keepMs, bytesMax } }
}

/** Creates the `CASKADE_HISTORY_OFF` error. */
export const historyOff = (): CaskadeError =>
  new CaskadeError(
    'CASKADE_HISTORY_OFF',
    'history is off, so past changes are not kept: switch it on with db.history(true) or "caskade history on"',
  )

/**
 * Builds a `HistoryStatus` from the catalog. `closed` is the hybrid timestamp up to which the history is complete, and
 * `bytes` is the history's disk usage.
 */
export function historyStatusOf(catalog: Catalog | undefined, closed: number, bytes: number): HistoryStatus {
  if (!catalog?.history?.since) return { isOn: false }
  const { keepMs, bytesMax, since } = catalog.history
  const newest = Math.max(since, closed)
  return {
    isOn: true,
    keepMs,
    bytesMax,
    oldest: cursorAfter(catalog, since),
    newest: cursorAfter(catalog, newest),
    keptMs: wallMsOf(newest) - wallMsOf(since),
    bytes,
  }
}

/**
 * To avoid constant trimming, the history may exceed `keepMs` by a tenth, but by no more than this many milliseconds.
 */
const slackMsMax = 60_000
/** An oversized history is trimmed to this fraction of `bytesMax`. */
const trimTargetRatio = 0.9
/** On a full disk, only this many milliseconds of history are kept, for readers that are caught up. */
const keptOnFullDiskMs = 5000

export interface RetentionInputs {
  readonly nowMs: number
  readonly isDiskFull: boolean
  /** Estimates the size of the commits after a hybrid timestamp, in bytes. */
  bytesAfter(time: number): number
}

/** Cheap check of whether `trimmedSince` might trim anything. `bytes` is an upper bound on the history's size. */
export const mayNeedTrim = ({ keepMs, bytesMax, since }: CatalogHistory, nowMs: number, bytes: number): boolean =>
  bytes > bytesMax || nowMs - wallMsOf(since) > keepMs + Math.min(keepMs / 10, slackMsMax)

/**
 * Opening a store waits for a history trim only if the history exceeds its limits by more than this many bytes. A
 * smaller excess is within the estimation error of `bytesAfter`.
 */
const overdueBytesMin = 64 << 10

/**
 * Returns whether opening the store should wait until the history (change log) is trimmed. It should if the part that
 * is older than `keepMs`, or beyond `bytesMax`, is more than an eighth of the history.
 */
export function isTrimOverdue(
  history: CatalogHistory,
  { nowMs, bytesAfter }: Omit<RetentionInputs, 'isDiskFull'>,
): boolean {
  const bytes = bytesAfter(history.since)
  const recent = mayNeedTrim(history, nowMs, 0) ? bytesAfter(hybridTimeOf(nowMs - history.keepMs)) : bytes
  return bytes - Math.min(recent, history.bytesMax) > Math.max(bytes / 8, overdueBytesMin)
}

/**
 * Returns the hybrid timestamp after which history should be retained. It equals `history.since` if nothing needs
 * trimming.
 */
export function trimmedSince(history: CatalogHistory, { nowMs, isDiskFull, bytesAfter }: RetentionInputs): number {
  const { keepMs, bytesMax, since } = history
  const now = hybridTimeOf(nowMs) - 1
  if (isDiskFull) return Math.max(since, hybridTimeOf(nowMs - keptOnFullDiskMs))
  let from = mayNeedTrim(history, nowMs, 0) ? hybridTimeOf(nowMs - keepMs) - 1 : since
  if (bytesAfter(from) <= bytesMax) return from
  let to = Math.max(from, now)
  while (to - from > 1) {
    const middle = from + Math.floor((to - from) / 2)
    if (bytesAfter(middle) > trimTargetRatio * bytesMax) from = middle
    else to = middle
  }
  return to
}
