import { isLongPast, longPastText } from '../../http/data/past-expiry.js'
import { countOf } from '../../number-text.js'
import type { ImportWrite } from './line-writes.js'

/** Duplicate keys are detected only within blocks of this many consecutive records, which bounds the memory. */
const runRecords = 1000

/**
 * Counts imported records that will be missing afterwards, because they have already expired or a duplicate key
 * overwrites them.
 */
export class LostRecords {
  expired = 0
  #firstExpiredLine = 0
  #longPast: number | undefined
  #repeated = 0
  #firstRepeated = ''
  readonly #lines: Map<string, number> | undefined
  readonly #clockMs: number

  /**
   * `hasUniqueKeys` enables warnings about duplicate keys. It is set if `--key` names the key fields, because a
   * duplicate then suggests that the wrong fields were chosen, rather than a newer version of the record.
   */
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
      this.#firstRepeated = `line ${line} has the key of line ${lines.get(name)}`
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
