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

/** In a cluster a batch is a transaction, which is slow with more keys. */
const batchCommands = 100
const batchBytes = 1 << 20
/** The rest of a transaction of the source is not waited for after so many bytes: it is divided anyway. */
const bufferedBytesMax = 16 << 20
const nonDataCommands = /^(?:ping|replconf|publish|spublish|script|multi|exec|select|pfcount|pfdebug)$/
const slotMigrationCommands = /^(?:restore-asking|trimslots|cluster)$/

/** Applies the writes of one master, each once. */
export class Follower {
  readonly #master: Master
  readonly #applier: WriteApplier
  readonly #rules: LoadRules
  readonly #isOnlyMaster: boolean
  readonly #table = new CommandTable()
  /** After the commands that were read. */
  #position: ReplicationPosition
  #batch: SourceWrite[] = []
  #bytes = 0
  /** The source has begun a transaction, which stays whole if the node can take it. */
  #multi: { readonly from: ReplicationPosition; hasWrites: boolean } | undefined

  constructor(master: Master, node: RedisConnection, rules: LoadRules, isOnlyMaster: boolean) {
    this.#master = master
    this.#applier = new WriteApplier(master, node, rules)
    this.#rules = rules
    this.#isOnlyMaster = isOnlyMaster
    this.#position = master.replica.position
  }

  /** Commands that were applied. */
  get applied(): number {
    return this.#applier.applied
  }

  /** Until `isDone`, which is asked between two batches. */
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
          ? 'Caskade lacks this command'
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

  /** `undefined`: there is no such command over keys. */
  #keysOf({ name, argv }: TranslatedCommand): Buffer[] | undefined {
    const command = this.#table.findText(name)
    const args = argumentsOf(argv)
    const chosen = command?.children?.findText(args.text(1)) ?? command
    return chosen?.runOnKeys === undefined ? undefined : keyIndexes(chosen, args).map((at) => argv[at] as Buffer)
  }

  #problemOf(argv: readonly Argument[], keys: Buffer[], database: number): string | undefined {
    if (database >= databaseCount) return `there are only ${databaseCount} databases`
    const { valueBytesMax } = this.#rules
    if (argv.some(({ length }) => length > valueBytesMax))
      return `a value has at most ${valueBytesMax} bytes (value-bytes-max)`
    return keys
      .map((key) =>
        isPositionKey(database, key) ? 'the import needs this name' : keyProblem(database, key, 0, key.length),
      )
      .find(Boolean)
  }

  async #flush(name: string): Promise<void> {
    const { database } = this.#position
    if (name === 'flushdb' && database >= databaseCount) return
    await this.#commit(undefined)
    await this.#applier.flush(name, name === 'flushdb' ? database : 0)
  }

  /** Without `end`, the next run loads everything again. */
  async #commit(end: ReplicationPosition | undefined): Promise<void> {
    await this.#applier.apply(this.#batch, end)
    this.#batch = []
    this.#bytes = 0
  }
}
