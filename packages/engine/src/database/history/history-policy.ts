import { checkOptionsObject } from '../../argument-types.js'
import { hybridTimeOf, wallMsOf } from '../../bytes/hybrid-time.js'
import type { Catalog, CatalogHistory, HistorySettings } from '../../catalog.js'
import { CaskadeError } from '../../errors.js'
import type { HistoryStatus } from '../../store-history.js'
import { cursorAfter } from './timeline-format.js'

const defaults: HistorySettings = { keepMs: 86_400_000, bytesMax: 4 * 2 ** 30 }
const minimums: HistorySettings = { keepMs: 1000, bytesMax: 1 << 20 }

/** Throws a `TypeError` or `RangeError`. */
export function checkHistorySettings(settings: Partial<HistorySettings> | false): void {
  if (settings === false) return
  checkOptionsObject('history', settings)
  for (const [name, value] of Object.entries(settings)) {
    if (!Object.hasOwn(minimums, name)) throw new TypeError(`history has no option ${name}: it takes keepMs, bytesMax`)
    const min = minimums[name as keyof HistorySettings]
    if (value === undefined || (Number.isSafeInteger(value) && value >= min)) continue
    const error = typeof value === 'number' ? RangeError : TypeError
    throw new error(`${name} of the history is a whole number from ${min} up, not ${String(value)}`)
  }
}

/** Settings that are not given stay as they are. `since` counts only if history was off. */
export function withHistory(catalog: Catalog, settings: Partial<HistorySettings> | false, since: number): Catalog {
  const { history: before = { ...defaults, since }, lastSwitch: _, ...rest } = catalog
  if (settings === false) return rest
  const { keepMs = before.keepMs, bytesMax = before.bytesMax } = settings
  return { ...rest, history: { ...before, keepMs, bytesMax } }
}

export const historyOff = (): CaskadeError =>
  new CaskadeError(
    'CASKADE_HISTORY_OFF',
    'history is off, so past changes are not kept: switch it on with db.history(true) or "caskade history on"',
  )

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

/** The history may be older than `keepMs` by a tenth of that, and at most by this. So it is not trimmed all the time. */
const slackMsMax = 60_000
/** A history that is too large is cut to this part of `bytesMax`. */
const trimTargetRatio = 0.9
/** A full disk leaves only so much, for readers that keep up. */
const keptOnFullDiskMs = 5000

export interface RetentionInputs {
  readonly nowMs: number
  readonly isDiskFull: boolean
  /** About how many bytes the commits after a time take. */
  bytesAfter(time: number): number
}

/** Whether `trimmedSince` may have something to do, if the history takes at most `bytes`. */
export const mayNeedTrim = ({ keepMs, bytesMax, since }: CatalogHistory, nowMs: number, bytes: number): boolean =>
  bytes > bytesMax || nowMs - wallMsOf(since) > keepMs + Math.min(keepMs / 10, slackMsMax)

/** A smaller excess is within the error of `bytesAfter`. */
const owedBytesMin = 64 << 10

/** Whether an open waits for a trim: an eighth of the history is too old, or above `bytesMax`. */
export function owesTrim(history: CatalogHistory, { nowMs, bytesAfter }: Omit<RetentionInputs, 'isDiskFull'>): boolean {
  const bytes = bytesAfter(history.since)
  const recent = mayNeedTrim(history, nowMs, 0) ? bytesAfter(hybridTimeOf(nowMs - history.keepMs)) : bytes
  return bytes - Math.min(recent, history.bytesMax) > Math.max(bytes / 8, owedBytesMin)
}

/** Where the history should begin. `since` if it can stay as it is. */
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
