import { crc32 } from 'node:zlib'
import { countOf } from '../../number-text.js'
import type { ImportRules, ImportWrite } from './line-writes.js'

/** Repeated keys are detected only within runs of this many records or bytes of keys, which bounds the memory. */
const runRecordsMax = 100_000
const runBytesMax = 8 << 20

/** Finds imported records that would be missing afterwards, because they have expired or a repeated key replaces them. */
export class LostRecords {
  expired = 0
  #firstExpiredLine = 0
  #repeated = 0
  #firstRepeated = ''
  /** For each key of the current run, its line and the checksum of its value. */
  readonly #seen: Map<string, readonly [line: number, checksum: number]> | undefined
  #seenBytes = 0
  readonly #clockMs: number
  readonly #isLenient: boolean

  /**
   * Keys must be unique only if `--key` names their fields, because a repeated one then suggests that the wrong fields
   * were chosen, rather than a newer version of the record.
   */
  constructor(clockMs: number, { keyFields, isLenient = false }: ImportRules) {
    this.#clockMs = clockMs
    this.#seen = keyFields && new Map()
    this.#isLenient = isLenient
  }

  /** Notes a record. Returns why it must not be imported, if it would replace another document. */
  track({ line, operation: { key, value, expiresAt } }: ImportWrite): string | undefined {
    if (expiresAt !== 0 && expiresAt <= this.#clockMs && this.expired++ === 0) this.#firstExpiredLine = line
    const seen = this.#seen
    if (seen === undefined) return undefined
    const [name, checksum] = [key.toString('latin1'), crc32(value)]
    const earlier = seen.get(name)
    if (earlier !== undefined && earlier[1] !== checksum) {
      if (!this.#isLenient)
        return (
          `the record would replace that of line ${earlier[0]}, which has the same key: if a key has several fields, ` +
          'name all with --key FIELD,FIELD. To keep the last record of each key, use --lenient'
        )
      if (this.#repeated++ === 0) this.#firstRepeated = `line ${line} has the key of line ${earlier[0]}`
    }
    if (seen.size === runRecordsMax || this.#seenBytes > runBytesMax) {
      seen.clear()
      this.#seenBytes = 0
    }
    seen.set(name, [line, checksum])
    this.#seenBytes += name.length
    return undefined
  }

  *warnings(): Generator<string> {
    if (this.expired > 0)
      yield `${countOf(this.expired, 'record')} had expired already, the first in line ${this.#firstExpiredLine}`
    if (this.#repeated > 0)
      yield `at least ${countOf(this.#repeated, 'record')} replaced an earlier one with the same key (${this.#firstRepeated})`
  }
}
