import type { Argument } from '../../rdb/rdb-format.js'
import { defaultLimits } from '../../redis/resp-limits.js'
import { ConnectionError } from '../exit-code.js'
import { type RedisConnection, RedisError } from '../files/redis-connection.js'
import { isRefusal, type LoadRules } from './key-loader.js'
import type { Replica } from './replica.js'
import { incompleteMarker, positionKey, positionText, type ReplicationPosition } from './replication-position.js'
import {
  bytesOf,
  type Halves,
  isLarge,
  type SourceWrite,
  splitBetweenTransactions,
  splitInHalf,
  writeLabel,
} from './source-writes.js'

/** One of the masters that an import follows. */
export interface Master {
  readonly number: number
  readonly replica: Replica
  /** See `RedisSource.slots`. */
  readonly slots: string
  /** What the node has under its `positionKey`. */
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
  async apply(writes: readonly SourceWrite[], end: ReplicationPosition | undefined): Promise<void> {
    const smaller = isLarge(writes) ? splitInHalf(writes) : undefined
    if (smaller !== undefined) return this.#applyHalves(smaller, end)
    const [first] = writes
    if (first !== undefined && this.#closesConnection(first)) return this.#skip(first, 'the command is too long', end)
    const error = await this.#commit(writes, end)
    if (error === undefined) return
    if (first === undefined) throw error
    if (isRefusal(error)) {
      const halves = splitInHalf(writes)
      return halves ? this.#applyHalves(halves, end) : this.#skip(first, `the node answers ${error.message}`, end)
    }
    // Several large commands together may never meet the node's deadline.
    const shorter = error.message.startsWith('TRYAGAIN') ? splitBetweenTransactions(writes) : undefined
    if (shorter !== undefined) return this.#applyHalves(shorter, end)
    throw new RedisError(`${error.message} (at ${writeLabel(first)})`)
  }

  /** It cannot be part of a transaction. So after a break in the middle of it, everything is loaded again. */
  async flush(name: string, database: number): Promise<void> {
    await this.#node.pipeline([['SELECT', `${database}`], [name]])
    await this.#markIncomplete()
  }

  async #applyHalves([first, second]: Halves, end: ReplicationPosition | undefined): Promise<void> {
    await this.apply(first, second[0]!.from)
    await this.apply(second, end)
  }

  #closesConnection(write: SourceWrite): boolean {
    const { argumentsMax, queryBytesMax } = defaultLimits
    const { length } = write.argv
    return (
      length > argumentsMax ||
      bytesOf(write) + frameBytes * length > Math.max(queryBytesMax, 2 * this.#rules.valueBytesMax)
    )
  }

  async #skip(write: SourceWrite, reason: string, end: ReplicationPosition | undefined): Promise<void> {
    this.#rules.onIncompatible(`${writeLabel(write)}: ${reason}`)
    await this.apply([], end)
  }

  async #markIncomplete(): Promise<void> {
    await this.#node.pipeline([
      ['SELECT', '0'],
      ['SET', positionKey(this.#master.number), incompleteMarker],
    ])
  }

  /**
   * Returns the error if the whole transaction has failed. The place is watched, so a transaction of an earlier connection that is
   * still under way cannot be applied beside this one.
   */
  async #commit(writes: readonly SourceWrite[], end: ReplicationPosition | undefined): Promise<RedisError | undefined> {
    const [node, master] = [this.#node, this.#master]
    const key = positionKey(master.number)
    const text = end === undefined ? incompleteMarker : positionText(end, master.slots)
    const [, , current] = await node.pipeline([
      ['SELECT', '0'],
      ['WATCH', key],
      ['GET', key],
    ])
    const changed = () => new ConnectionError(`somebody else has changed ${key}`)
    if (`${current}` !== master.stored) throw changed()
    const commands: (readonly Argument[])[] = [['SET', key, text]]
    const indexes = writes.map(({ database, argv }, i) => {
      if (database !== (writes[i - 1]?.database ?? 0)) commands.push(['SELECT', `${database}`])
      return commands.push(argv) - 1
    })
    const replies = await node.tryPipeline([['MULTI'], ...commands, ['EXEC']])
    const results = replies.at(-1)
    if (results === null) throw changed()
    if (!Array.isArray(results)) return replies.find((reply) => reply instanceof RedisError)!
    try {
      for (const [i, write] of writes.entries()) {
        const result = results[indexes[i]!]
        if (result instanceof RedisError)
          this.#rules.onIncompatible(`${writeLabel(write)}: the node answers ${result.message}`)
      }
    } catch (error) {
      // The next run must not go on behind a write that is missing.
      await this.#markIncomplete()
      throw error
    }
    this.applied += writes.length
    master.stored = text
    if (end !== undefined) master.replica.position = end
    return undefined
  }
}
