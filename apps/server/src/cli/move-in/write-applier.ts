import type { Argument } from '../../rdb/rdb-format.js'
import { defaultLimits } from '../../redis/resp-limits.js'
import { ConnectionError } from '../exit-code.js'
import { type RedisConnection, RedisError } from '../files/redis-connection.js'
import { isRefusal, type LoadRules } from './key-loader.js'
import { scanKeys } from './key-scan.js'
import type { Replica } from './replica.js'
import {
  incompleteMarker,
  isPositionKey,
  positionKey,
  positionText,
  type ReplicationPosition,
} from './replication-position.js'
import {
  bytesOf,
  type Halves,
  isLarge,
  type SourceWrite,
  splitBetweenTransactions,
  splitInHalf,
  writeLabel,
} from './source-writes.js'

/** One of the Redis masters whose replication stream an import applies. */
export interface Master {
  readonly number: number
  readonly replica: Replica
  /** Fingerprint of the master's hash slots, from `RedisSource.slots`. */
  readonly slots: string
  /** The replication position or marker that the Caskade node is expected to hold under this master's `positionKey`. */
  stored: string
}

/** RESP framing overhead per argument: its length prefix and two line ends. */
const argumentOverheadBytes = 15

/**
 * Applies batches of writes from a source Redis to the Caskade node, for a `Follower`. Each transaction also stores the
 * replication position after its writes, so a resumed import applies each write exactly once. A batch that is too
 * large, or that the node rejects, is split and retried.
 */
export class WriteApplier {
  /** Number of commands that the node has executed. */
  applied = 0
  readonly #master: Master
  readonly #node: RedisConnection
  readonly #rules: LoadRules

  constructor(master: Master, node: RedisConnection, rules: LoadRules) {
    this.#master = master
    this.#node = node
    this.#rules = rules
  }

  /**
   * Applies the writes in a transaction, and stores `end` as the replication position. A rejected transaction has no
   * effect, so it is halved until it succeeds, or until a single write is left to report as incompatible.
   */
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
    // Split the batch on TRYAGAIN, because several expensive commands in one transaction may never finish within the
    // node's deadline.
    const shorter = error.message.startsWith('TRYAGAIN') ? splitBetweenTransactions(writes) : undefined
    if (shorter !== undefined) return this.#applyHalves(shorter, end)
    throw new RedisError(`${error.message} (at ${writeLabel(first)})`)
  }

  /**
   * Applies FLUSHALL or FLUSHDB. A flush cannot be atomic with the update of the stored replication position, so the
   * caller must first replace that position with `incompleteMarker`. The position is itself a key in database 0, and an
   * interrupted import needs it to resume or finish. A flush of that database therefore deletes the other keys one by
   * one.
   */
  async flush(name: string, database: number): Promise<void> {
    const node = this.#node
    if (database !== 0) return void (await node.pipeline([['SELECT', `${database}`], [name]]))
    for await (const page of scanKeys(node)) {
      if (name === 'flushdb' && page.database !== 0) break
      const keys = page.keys.filter((key) => !isPositionKey(page.database, key))
      if (keys.length > 0) await node.pipeline(keys.map((key) => ['DEL', key]))
    }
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
      bytesOf(write) + argumentOverheadBytes * length > Math.max(queryBytesMax, 2 * this.#rules.valueBytesMax)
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
   * Runs the writes in one transaction, which also updates the key that stores the replication position. Returns the
   * error if the entire transaction failed. An earlier connection may still have a transaction in flight. WATCH on that
   * key ensures that only one of the two commits.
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
    const changed = () => new ConnectionError(`another client has changed the import's progress key ${key}`)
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
      // Force a full reload, because the stored replication position is already past a write that failed.
      await this.#markIncomplete()
      throw error
    }
    this.applied += writes.length
    master.stored = text
    if (end !== undefined) master.replica.position = end
    return undefined
  }
}
