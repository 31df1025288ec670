import { isLongPast, longPastText } from '../../http/past-expiry.js'
import { countOf } from '../../number-text.js'
import type { ImportWrite } from './line-writes.js'

/** Keys are compared within runs of so many records: all keys would need memory without a limit. */
const runRecords = 1000

/** Counts the records of an import that will not be there afterwards. */
export class LostRecords {
  expired = 0
  #firstExpiredLine = 0
  #longPast: number | undefined
  #repeated = 0
  #firstRepeated = ''
  readonly #lines: Map<string, number> | undefined
  readonly #clockMs: number

  /** `hasUniqueKeys`: a key that comes twice is most likely a wrong `--key`, and no later version of its record. */
  constructor(clockMs: number, hasUniqueKeys: boolean) {
    this.#clockMs = clockMs
    this.#lines = hasUniqueKeys ? new Map() : undefined
  }

  track({ line, operation: { key, expiresAt } }: ImportWrite): void {
    if (expiresAt !== 0 && expiresAt <= this.#clockMs) {
      if (this.expired++ === 0) this.#firstExpiredLine = line
      if (isLongPast(expiresAt)) this.#longPast ??= expiresAt
    }
    const lines = this.#lines
    if (lines === undefined) return
    const name = key.toString('latin1')
    if (lines.has(name) && this.#repeated++ === 0)
      this.#firstRepeated = `line ${line} has that of line ${lines.get(name)}`
    if (lines.size === runRecords) lines.clear()
    lines.set(name, line)
  }

  *warnings(): Generator<string> {
    if (this.expired > 0)
      yield `${countOf(this.expired, 'record')} had expired already, the first in line ${this.#firstExpiredLine}` +
        (this.#longPast === undefined ? '' : `: ${longPastText(this.#longPast)}`)
    if (this.#repeated > 0)
      yield `at least ${countOf(this.#repeated, 'record')} replaced an earlier one with the same key (${this.#firstRepeated}): ` +
        'if a key has several fields, name all with --key FIELD,FIELD'
  }
}
