import { setTimeout as delay } from 'node:timers/promises'
import { percentEncode } from '../../keyspace/percent-bytes.js'
import { CliError } from '../exit-code.js'
import { listPath, pageRecords } from '../records/record-pages.js'
import type { HttpConnections } from './http-connections.js'
import { type Check, type Load, type LoadContext, recoveryMsMax, succeedsWithin } from './load.js'

interface Change {
  readonly type: string
  readonly key: string
  readonly value?: string
  readonly version: number
  readonly timestamp?: number
  readonly cursor: string
  readonly last: boolean
}

/**
 * Number of recent changes to keep, so that they can be compared with a second read of the change stream. The buffer
 * may grow to twice this number. One comparison covers at most a tenth of this number.
 */
const retainedMax = 5000
const violationsMax = 10

/**
 * Verifies the change stream, which requires the cluster's write history to be enabled. One reader applies the stream
 * to a local copy of the records, and keeps switching nodes. A second reader rereads parts of the stream from random
 * cursors, and must get the same changes.
 */
export class ChangeStreamLoad implements Load {
  readonly keys = []
  readonly #context: LoadContext
  readonly #http: HttpConnections
  readonly #prefix: string
  readonly #materialized = new Map<string, Change>()
  /** The most recent changes, as raw lines. */
  #lines: string[] = []
  #cursor = 'snapshot'
  #sum = 0
  #count = 0
  /**
   * Number of `reset` and `clear` events seen in the change stream. After such an event, two reads of the same part of
   * the stream may legitimately differ, because the earlier read may have seen writes that were then lost.
   */
  #resets = 0
  readonly #violations: string[] = []
  readonly #differences: string[] = []
  readonly #closing = new AbortController()
  readonly #readers: Promise<unknown>

  constructor(context: LoadContext, http: HttpConnections) {
    this.#context = context
    this.#http = http
    this.#prefix = percentEncode(Buffer.from(context.prefix))
    this.#readers = Promise.all([this.#follow(), this.#repeat()])
  }

  /**
   * Reads the change stream from a random node until `onLine` returns false or the connection ends. Returns false if
   * the cursor `since` is outside the retained history (HTTP 410).
   */
  async #read(since: string, onLine: (line: string) => boolean): Promise<boolean> {
    const { random, target } = this.#context
    const controller = new AbortController()
    const end = () => controller.abort()
    this.#closing.signal.addEventListener('abort', end)
    try {
      const { status } = await this.#http.of(random.pick(target.nodes())).ask({
        path: `/api/v1/changes?prefix=${this.#prefix}&since=${since}`,
        signal: controller.signal,
        accept: [410, 500, 503],
        onLine: (line) => {
          // End the read at an error line or an incomplete line.
          if (!controller.signal.aborted && !(/,"last":(true|false)\}$/.test(line) && onLine(line))) end()
        },
      })
      return status !== 410
    } catch (error) {
      if (!(error instanceof CliError)) throw error
      if (/CASKADE_BAD_CURSOR/.test(error.message)) this.#violations.push(`a node refuses the cursor ${since}`)
      return true
    } finally {
      this.#closing.signal.removeEventListener('abort', end)
    }
  }

  async #follow(): Promise<void> {
    while (!this.#closing.signal.aborted) {
      if (this.#cursor === 'snapshot') {
        this.#materialized.clear()
        this.#lines = []
        this.#sum = 0
      }
      let rest = 1 + this.#context.random.below(1000)
      const isRetained = await this.#read(
        this.#cursor,
        (line) => this.#apply(line) && (this.#cursor === 'snapshot' || --rest > 0),
      )
      if (!isRetained) this.#cursor = 'snapshot'
      await delay(20)
    }
  }

  /**
   * Applies one change stream event to the local copy of the records. Returns false if the reader must restart from a
   * snapshot.
   */
  #apply(line: string): boolean {
    const change: Change = JSON.parse(line)
    const { type, key, value, version, cursor, last } = change
    if (type === 'reset' || type === 'clear') {
      this.#resets++
      this.#cursor = 'snapshot'
      return false
    }
    this.#cursor = cursor
    if (type !== 'progress') {
      this.#count++
      const before = this.#materialized.get(key)
      if (cursor !== 'snapshot' && before !== undefined && before.cursor !== 'snapshot' && version < before.version)
        this.#violations.push(`${key} goes back from version ${before.version} to ${version}, at ${cursor}`)
      if (/:money\d+$/.test(key)) this.#sum += Number(value ?? 0) - Number(before?.value ?? 0)
      this.#materialized.set(key, change)
      if (cursor !== 'snapshot' && this.#lines.push(line) > 2 * retainedMax)
        this.#lines = this.#lines.slice(retainedMax)
    }
    if (last && this.#sum !== 0) {
      this.#violations.push(
        `after the commit that ends at ${cursor}, the account balances have the wrong sum ${this.#sum}`,
      )
      this.#sum = 0
    }
    return true
  }

  async #repeat(): Promise<void> {
    for (; !this.#closing.signal.aborted; await delay(250)) {
      const start = this.#context.random.below(this.#lines.length + 1)
      const [first, ...expectedLines] = this.#lines.slice(start, start + retainedMax / 10)
      if (expectedLines.length === 0) continue
      const { cursor }: Change = JSON.parse(first!)
      await this.#read(cursor, (line) => {
        if (line.startsWith('{"type":"progress"')) return true
        this.#count++
        const expected = expectedLines.shift()
        if (line !== expected)
          this.#differences.push(`after ${cursor}, one reader got\n${expected}\nand another\n${line}`)
        return line === expected && expectedLines.length > 0
      })
    }
  }

  /** Does nothing, because the readers continue until `check` or `close`. */
  async stop(): Promise<void> {}

  async close(): Promise<void> {
    this.#closing.abort()
    await this.#readers
  }

  /**
   * Describes how the records rebuilt from the change stream differ from the cluster's records, or returns `undefined`
   * if they match.
   */
  async #difference(): Promise<string | undefined> {
    const { random, target, prefix } = this.#context
    const records: Change[] = []
    let cursor: string | undefined
    do {
      const response = await this.#http.request(random.pick(target.nodes()), {
        path: listPath(prefix, pageRecords, cursor),
      })
      if (response === 'uncertain' || response.status !== 200) return 'the records cannot be listed'
      const page = JSON.parse(response.body.toString())
      records.push(...page.items)
      cursor = page.cursor
    } while (cursor !== undefined)
    // Skip records dated far in the future. A write from a leader with a fast clock appears in the change stream only
    // when the other nodes' clocks catch up.
    const due = records.filter(({ timestamp = 0 }) => timestamp < Date.now() + recoveryMsMax / 2)
    const wrong = due.find(({ key, value }) => this.#materialized.get(key)?.value !== value)
    if (wrong !== undefined)
      return `applying the stream gives ${JSON.stringify(this.#materialized.get(wrong.key))}, but the record is ${JSON.stringify(wrong)}`
    const count = [...this.#materialized.values()].filter(({ type }) => type === 'put').length
    if (due.length < records.length || count === records.length) return undefined
    return `applying the stream gives ${count} records in place of ${records.length}`
  }

  async check(): Promise<Check> {
    let difference: string | undefined
    await succeedsWithin(recoveryMsMax, async () => {
      difference = await this.#difference()
      return difference === undefined
    })
    await this.close()
    const violations = [...this.#violations, ...(this.#resets === 0 ? this.#differences : [])].slice(0, violationsMax)
    return {
      promise:
        'All readers of a change stream get each write once, in the same order, and each transaction in one piece',
      operations: this.#count,
      violations: difference === undefined ? violations : [...violations, difference],
    }
  }
}
