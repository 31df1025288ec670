import { databaseCount } from '@caskade/engine'
import { keyProblem } from '../../keyspace/keys.js'
import type { Word } from '../../rdb/rdb-format.js'
import { argumentsOf } from '../../redis/blocking/waiter.js'
import { keyIndexes } from '../../redis/command.js'
import { CommandTable } from '../../redis/command-table.js'
import { ConnectionError } from '../exit-code.js'
import { type RedisConnection, RedisError } from '../files/redis-connection.js'
import { withHeldExpiry } from './held-expiry.js'
import type { LoadRules } from './key-loader.js'
import { keyLabel } from './key-scan.js'
import type { Replica } from './replica.js'
import { incomplete, isPlaceKey, placeKey, placeText, type StreamPlace } from './stream-place.js'

/** One of the masters that an import follows. */
export interface Master {
  readonly number: number
  readonly replica: Replica
  /** See `RedisSource.slots`. */
  readonly slots: string
  /** What the node has under its `placeKey`. */
  stored: string
}

/** In a cluster a batch is a transaction, which is slow with more keys. */
const batchCommands = 100
const batchBytes = 1 << 20
const withoutData = /^(?:ping|replconf|publish|spublish|script|multi|exec|select)$/

/** Applies the writes of one master, each once. */
export class Follower {
  /** Commands that were applied. */
  applied = 0
  readonly #master: Master
  readonly #node: RedisConnection
  readonly #rules: LoadRules
  readonly #isOnlyMaster: boolean
  readonly #table = new CommandTable()
  /** After the commands that were read. */
  #place: StreamPlace
  #batch: (readonly Word[])[] = []
  #batchDatabase = 0
  #bytes = 0
  /** The source has begun a transaction, which stays whole. */
  #isInMulti = false

  constructor(master: Master, node: RedisConnection, rules: LoadRules, isOnlyMaster: boolean) {
    this.#master = master
    this.#node = node
    this.#rules = rules
    this.#isOnlyMaster = isOnlyMaster
    this.#place = master.replica.place
  }

  /** Until `isDone`, which is asked between two batches. */
  async run(isDone: () => boolean): Promise<void> {
    const { replica } = this.#master
    while (!isDone()) {
      const command = replica.nextCommand()
      if (command !== undefined) await this.#take(command.words, command.bytes)
      const isFull = this.#batch.length >= batchCommands || this.#bytes >= batchBytes
      if (!this.#isInMulti && (isFull || command === undefined) && this.#place !== replica.place) await this.#commit()
      else if (command === undefined) await replica.wait(100)
    }
  }

  async #take(words: Buffer[], bytes: number): Promise<void> {
    const name = words[0]?.toString('latin1', 0, 40).toLowerCase() ?? 'ping'
    const isFlush = name === 'flushall' || name === 'flushdb'
    if (name === 'restore-asking' || (isFlush && !this.#isOnlyMaster)) {
      await this.#commit(incomplete)
      throw new ConnectionError(
        `${this.#master.replica.source.name} ${isFlush ? 'was flushed' : 'gets keys from another master'}`,
      )
    }
    if (isFlush) await this.#flush(name)
    const database = name === 'select' ? Number(`${words[1]}`) : this.#place.database
    this.#place = { id: this.#place.id, offset: this.#place.offset + bytes, database }
    if (name === 'multi' || name === 'exec') this.#isInMulti = name === 'multi'
    if (isFlush || withoutData.test(name)) return
    const problem = this.#problemOf(words, database)
    if (problem !== undefined)
      return this.#rules.onUnfit(`${name.toUpperCase()} ${keyLabel(database, words[1] ?? words[0]!)}: ${problem}`)
    if (database !== this.#batchDatabase) this.#batch.push(['SELECT', `${database}`])
    this.#batchDatabase = database
    this.#batch.push(withHeldExpiry(withoutLimit(name, words)))
    this.#bytes += bytes
  }

  #problemOf(words: Buffer[], database: number): string | undefined {
    const command = this.#table.findText(words[0]!.toString('latin1', 0, 40))
    const args = argumentsOf(words)
    const chosen = command?.children?.findText(args.text(1)) ?? command
    if (chosen?.runOnKeys === undefined) return 'Caskade lacks this command'
    if (database >= databaseCount) return `there are only ${databaseCount} databases`
    const { valueBytesMax } = this.#rules
    if (words.some(({ length }) => length > valueBytesMax))
      return `a value has at most ${valueBytesMax} bytes (value-bytes-max)`
    return keyIndexes(chosen, args)
      .map((at) => words[at]!)
      .map((key) =>
        isPlaceKey(database, key) ? 'the import needs this name' : keyProblem(database, key, 0, key.length),
      )
      .find(Boolean)
  }

  /** It cannot be part of a transaction. So after a break in the middle of it, everything is loaded again. */
  async #flush(name: string): Promise<void> {
    const { database } = this.#place
    if (name === 'flushdb' && database >= databaseCount) return
    await this.#commit(incomplete)
    await this.#node.pipeline([['SELECT', `${name === 'flushdb' ? database : 0}`], [name]])
    await this.#noteIncomplete()
  }

  async #noteIncomplete(): Promise<void> {
    await this.#node.pipeline([
      ['SELECT', '0'],
      ['SET', placeKey(this.#master.number), incomplete],
    ])
  }

  /** The place is watched, so a batch of an earlier connection that is still under way cannot be applied beside this one. */
  async #commit(text = placeText(this.#place, this.#master.slots)): Promise<void> {
    const [node, master, batch] = [this.#node, this.#master, this.#batch]
    const key = placeKey(master.number)
    const [, , found] = await node.pipeline([
      ['SELECT', '0'],
      ['WATCH', key],
      ['GET', key],
    ])
    const changed = () => new ConnectionError(`somebody else has changed ${key}`)
    if (`${found}` !== master.stored) throw changed()
    const answers = await node.answers([['MULTI'], ['SET', key, text], ...batch, ['EXEC']])
    const results = answers.pop()
    if (results === null) throw changed()
    if (!Array.isArray(results)) throw answers.find((answer) => answer instanceof RedisError) ?? results
    try {
      for (const [i, result] of results.slice(1).entries())
        if (result instanceof RedisError)
          this.#rules.onUnfit(`${batch[i]![0]} ${keyLabel(0, batch[i]![1]!)}: the node answers ${result.message}`)
    } catch (error) {
      // The next run must not go on behind a write that is missing.
      await this.#noteIncomplete()
      throw error
    }
    this.applied += batch.filter(([name]) => name !== 'SELECT').length
    master.stored = text
    master.replica.place = this.#place
    this.#batch = []
    this.#batchDatabase = this.#bytes = 0
  }
}

/** A master sends the exact length to which it has trimmed a stream, and leaves the LIMIT of the inexact form in the command. */
function withoutLimit(name: string, words: Buffer[]): Buffer[] {
  if (name !== 'xadd' && name !== 'xtrim') return words
  for (let at = 2; at < words.length; ) {
    const option = words[at]!.toString('latin1', 0, 20).toLowerCase()
    if (option === 'limit') return words.toSpliced(at, 2)
    if (option === 'nomkstream') at++
    else if (option === 'maxlen' || option === 'minid') at += /^[=~]$/.test(`${words[at + 1]}`) ? 3 : 2
    else break
  }
  return words
}
