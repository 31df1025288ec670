import { commonAdvice, type EventRow } from '../../log/event-row.js'
import { rowOf, sentenceOf } from '../../log/event-table.js'
import type { LogLine } from '../../log/log-file.js'
import { upperFirst } from '../cluster-summary.js'
import type { Warning } from './update.js'

const warningsMax = 20
const detailsCharsMax = 300

/** Returns the sentence of the line's row. It has neither the cause nor the partitions, so that repeats are equal. */
const textOf = (row: EventRow, line: LogLine): string =>
  upperFirst(sentenceOf(row, { ...line, partitions: undefined })).replace(/\.?$/, '.')

/** Keeps the most recent distinct log warnings for the admin page, each with advice and a repeat count. */
export class RecentWarnings {
  /** Keyed by their text, oldest first. */
  readonly #warnings = new Map<string, Warning>()

  add(line: LogLine): void {
    const { level, time, event, msg, advice, err, pid: _pid, component: _component, stack: _stack, ...fields } = line
    if ((advice === undefined && !['warn', 'error', 'fatal'].includes(level)) || 'suppressed' in fields) return
    const row = rowOf(event ?? '', line)
    const text = row === undefined ? String(msg ?? event) : textOf(row, line)
    const times = (this.#warnings.get(text)?.times ?? 0) + (row?.repeats === 'limited' ? 1 : Number(fields.count ?? 1))
    const details = `${event ?? msg} ${JSON.stringify({ ...fields, error: err?.message })}`.slice(0, detailsCharsMax)
    const isError = level === 'error' || level === 'fatal'
    const at = Date.parse(time)
    this.#warnings.delete(text)
    const state = { lastsWhile: row?.lastsWhile, member: typeof fields.member === 'number' ? fields.member : undefined }
    this.#warnings.set(text, { at, times, isError, text, advice: advice ?? commonAdvice.report, details, ...state })
    if (this.#warnings.size > warningsMax) this.#warnings.delete(this.#warnings.keys().next().value!)
  }

  list(): Warning[] {
    return [...this.#warnings.values()]
  }
}
