import { databaseCount } from '@caskade/engine'
import { argumentsOf } from '../../keyspace/command-arguments.js'
import { keyProblem } from '../../keyspace/keys.js'
import type { Argument } from '../../rdb/rdb-format.js'
import { keyIndexes } from '../../redis/command.js'
import { CommandTable } from '../../redis/commands/command-table.js'
import { ConnectionError } from '../exit-code.js'
import type { RedisConnection } from '../files/redis-connection.js'
import { withHeldExpiry } from './held-expiry.js'
import type { LoadRules } from './key-loader.js'
import { keyLabel } from './key-scan.js'
import { isPositionKey, type ReplicationPosition } from './replication-position.js'
import { type SourceWrite, writeLabel } from './source-writes.js'
import { type Master, WriteApplier } from './write-applier.js'
import { type TranslatedCommand, translate } from './write-translation.js'

/**
 * Target number of source commands per batch. A batch is applied as one transaction, and in a cluster a transaction
 * with more keys is slow.
 */
const batchCommands = 100
const batchBytes = 1 << 20
/**
 * Buffer limit for a MULTI block from the source Redis. Beyond it, the import applies the buffered commands without
 * waiting for EXEC, because so large a transaction would be split anyway.
 */
const bufferedBytesMax = 16 << 20
const nonDataCommands = /^(?:ping|replconf|publish|spublish|script|multi|exec|select|pfcount|pfdebug)$/
const slotMigrationCommands = /^(?:restore-asking|trimslots|cluster)$/

/**
 * Applies the replication stream of one master exactly once. `FollowRun` runs one `Follower` per master. It reads
 * commands from the `Replica`, translates them, and passes them in batches to a `WriteApplier`. A source transaction
 * stays atomic if it fits the node's limits.
 */
export class Follower {
  readonly #master: Master
  readonly #applier: WriteApplier
  readonly #rules: LoadRules
  readonly #isOnlyMaster: boolean
  readonly #table = new CommandTable()
  /** Stream position after the last command read, which may not be applied yet. */
  #position: ReplicationPosition
  #batch: SourceWrite[] = []
  #bytes = 0
  /** The source transaction that is open, if any. `from` is the position before its MULTI. */
  #multi: { readonly from: ReplicationPosition; hasWrites: boolean } | undefined

  constructor(master: Master, node: RedisConnection, rules: LoadRules, isOnlyMaster: boolean) {
    this.#master = master
    this.#applier = new WriteApplier(master, node, rules)
    this.#rules = rules
    this.#isOnlyMaster = isOnlyMaster
    this.#position = master.replica.position
  }

  /** Number of commands applied so far. */
  get applied(): number {
    return this.#applier.applied
  }

  /** Applies commands until `isDone` returns true. A batch that is being committed is never interrupted. */
  async run(isDone: () => boolean): Promise<void> {
    const { replica } = this.#master
    while (!isDone()) {
      const command = replica.nextCommand()
      if (command !== undefined) await this.#handleCommand(command.argv, command.bytes)
      const isFull = this.#batch.length >= batchCommands || this.#bytes >= batchBytes
      const isDue = this.#multi === undefined ? isFull || command === undefined : this.#bytes >= bufferedBytesMax
      if (isDue && this.#position !== replica.position) await this.#commit(this.#position)
      else if (command === undefined) await replica.wait(100)
    }
  }

  async #handleCommand(argv: Buffer[], bytes: number): Promise<void> {
    const name = argv[0]?.toString('latin1', 0, 40).toLowerCase() ?? 'ping'
    const isFlush = name === 'flushall' || name === 'flushdb'
    if (slotMigrationCommands.test(name) || (isFlush && !this.#isOnlyMaster)) {
      await this.#commit(undefined)
      throw new ConnectionError(`${this.#master.replica.source.name} ${isFlush ? 'was flushed' : 'is moving slots'}`)
    }
    if (isFlush) await this.#flush(name)
    const from = this.#position
    const database = name === 'select' ? Number(`${argv[1]}`) : from.database
    this.#position = { id: from.id, offset: from.offset + bytes, database }
    if (name === 'multi' || name === 'exec') this.#multi = name === 'multi' ? { from, hasWrites: false } : undefined
    if (isFlush || nonDataCommands.test(name)) return
    const { steps, problem, warning } = translate(name, argv)
    if (warning !== undefined) this.#rules.onWarning(`the key ${keyLabel(database, argv[1]!)}: ${warning}`)
    const multi = this.#multi
    let continuesTransaction = multi?.hasWrites === true
    const start = multi === undefined || continuesTransaction ? from : multi.from
    for (const step of steps) {
      const keys = step.keys ?? this.#keysOf(step)
      const write = {
        name: step.name,
        database,
        argv: withHeldExpiry(step.argv),
        keys: keys ?? [],
        from: start,
        continuesTransaction,
      }
      const reason =
        problem ??
        (keys === undefined
          ? 'Caskade does not support this command'
          : this.#problemOf(step.keys ? argv : step.argv, keys, database))
      if (reason !== undefined) this.#rules.onIncompatible(`${writeLabel({ ...write, name })}: ${reason}`)
      else {
        this.#batch.push(write)
        continuesTransaction = true
      }
    }
    if (multi !== undefined) multi.hasWrites = continuesTransaction
    this.#bytes += bytes
  }

  /** Returns a command's keys, or `undefined` if Caskade has no such key command. */
  #keysOf({ name, argv }: TranslatedCommand): Buffer[] | undefined {
    const command = this.#table.findText(name)
    const args = argumentsOf(argv)
    const chosen = command?.children?.findText(args.text(1)) ?? command
    return chosen?.runOnKeys === undefined ? undefined : keyIndexes(chosen, args).map((at) => argv[at] as Buffer)
  }

  #problemOf(argv: readonly Argument[], keys: Buffer[], database: number): string | undefined {
    if (database >= databaseCount) return `Caskade has only ${databaseCount} databases`
    const { valueBytesMax } = this.#rules
    if (argv.some(({ length }) => length > valueBytesMax))
      return `a value must have at most ${valueBytesMax} bytes (value-bytes-max)`
    return keys
      .map((key) =>
        isPositionKey(database, key) ? 'the import reserves this key name' : keyProblem(database, key, 0, key.length),
      )
      .find(Boolean)
  }

  async #flush(name: string): Promise<void> {
    const { database } = this.#position
    if (name === 'flushdb' && database >= databaseCount) return
    await this.#commit(undefined)
    await this.#applier.flush(name, name === 'flushdb' ? database : 0)
  }

  /**
   * Applies the buffered writes, and stores `end` as the replication position to resume from. If `end` is `undefined`,
   * a restarted import reloads everything.
   */
  async #commit(end: ReplicationPosition | undefined): Promise<void> {
    await this.#applier.apply(this.#batch, end)
    this.#batch = []
    this.#bytes = 0
  }
}
