import type { Argument } from '../../rdb/rdb-format.js'
import { defaultLimits } from '../../redis/resp-limits.js'
import { ConnectionError } from '../exit-code.js'
import { type RedisConnection, RedisError } from '../files/redis-connection.js'
import { isRefusal, type LoadRules } from './key-loader.js'
import type { Replica } from './replica.js'
import {
  betweenTransactions,
  bytesOf,
  type Halves,
  halvesOf,
  isLarge,
  type SourceWrite,
  writeLabel,
} from './source-writes.js'
import { incomplete, placeKey, placeText, type StreamPlace } from './stream-place.js'

/** One of the masters that an import follows. */
export interface Master {
  readonly number: number
  readonly replica: Replica
  /** See `RedisSource.slots`. */
  readonly slots: string
  /** What the node has under its `placeKey`. */
  stored: string
}

/** The length of a word in RESP, and two ends of lines. */
const frameBytes = 15

/** Gives writes to the node, each in one transaction with the place after it. */
export class WriteApplier {
  /** Commands that the node has run. */
  applied = 0
  readonly #master: Master
  readonly #node: RedisConnection
  readonly #rules: LoadRules

  constructor(master: Master, node: RedisConnection, rules: LoadRules) {
    this.#master = master
    this.#node = node
    this.#rules = rules
  }

  /** A refused transaction has no effect. It is divided until it fits, or until one write is left to be named. */
  async apply(writes: readonly SourceWrite[], end: StreamPlace | undefined): Promise<void> {
    const smaller = isLarge(writes) ? halvesOf(writes) : undefined
    if (smaller !== undefined) return this.#applyHalves(smaller, end)
    const [first] = writes
    if (first !== undefined && this.#closesConnection(first))
      return this.#leaveOut(first, 'the command is too long', end)
    const error = await this.#commit(writes, end)
    if (error === undefined) return
    if (first === undefined) throw error
    if (isRefusal(error)) {
      const halves = halvesOf(writes)
      return halves ? this.#applyHalves(halves, end) : this.#leaveOut(first, `the node answers ${error.message}`, end)
    }
    // Several large commands together may never meet the node's deadline.
    const shorter = error.message.startsWith('TRYAGAIN') ? betweenTransactions(writes) : undefined
    if (shorter !== undefined) return this.#applyHalves(shorter, end)
    throw new RedisError(`${error.message} (at ${writeLabel(first)})`)
  }

  /** It cannot be part of a transaction. So after a break in the middle of it, everything is loaded again. */
  async flush(name: string, database: number): Promise<void> {
    await this.#node.pipeline([['SELECT', `${database}`], [name]])
    await this.#noteIncomplete()
  }

  async #applyHalves([first, second]: Halves, end: StreamPlace | undefined): Promise<void> {
    await this.apply(first, second[0]!.from)
    await this.apply(second, end)
  }

  #closesConnection(write: SourceWrite): boolean {
    const { argumentsMax, queryBytesMax } = defaultLimits
    const { length } = write.words
    return (
      length > argumentsMax ||
      bytesOf(write) + frameBytes * length > Math.max(queryBytesMax, 2 * this.#rules.valueBytesMax)
    )
  }

  async #leaveOut(write: SourceWrite, reason: string, end: StreamPlace | undefined): Promise<void> {
    this.#rules.onUnfit(`${writeLabel(write)}: ${reason}`)
    await this.apply([], end)
  }

  async #noteIncomplete(): Promise<void> {
    await this.#node.pipeline([
      ['SELECT', '0'],
      ['SET', placeKey(this.#master.number), incomplete],
    ])
  }

  /**
   * Returns the error if the whole transaction has failed. The place is watched, so a transaction of an earlier connection that is
   * still under way cannot be applied beside this one.
   */
  async #commit(writes: readonly SourceWrite[], end: StreamPlace | undefined): Promise<RedisError | undefined> {
    const [node, master] = [this.#node, this.#master]
    const key = placeKey(master.number)
    const text = end === undefined ? incomplete : placeText(end, master.slots)
    const [, , found] = await node.pipeline([
      ['SELECT', '0'],
      ['WATCH', key],
      ['GET', key],
    ])
    const changed = () => new ConnectionError(`somebody else has changed ${key}`)
    if (`${found}` !== master.stored) throw changed()
    const commands: (readonly Argument[])[] = [['SET', key, text]]
    const indexes = writes.map(({ database, words }, i) => {
      if (database !== (writes[i - 1]?.database ?? 0)) commands.push(['SELECT', `${database}`])
      return commands.push(words) - 1
    })
    const answers = await node.answers([['MULTI'], ...commands, ['EXEC']])
    const results = answers.at(-1)
    if (results === null) throw changed()
    if (!Array.isArray(results)) return answers.find((answer) => answer instanceof RedisError)!
    try {
      for (const [i, write] of writes.entries()) {
        const result = results[indexes[i]!]
        if (result instanceof RedisError)
          this.#rules.onUnfit(`${writeLabel(write)}: the node answers ${result.message}`)
      }
    } catch (error) {
      // The next run must not go on behind a write that is missing.
      await this.#noteIncomplete()
      throw error
    }
    this.applied += writes.length
    master.stored = text
    if (end !== undefined) master.replica.place = end
    return undefined
  }
}
