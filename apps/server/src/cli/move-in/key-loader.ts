import { setImmediate } from 'node:timers/promises'
import { databaseCount } from '@caskade/engine'
import { keyProblem } from '../../keyspace/keys.js'
import { type Argument, RdbError, UnknownTypeError } from '../../rdb/rdb-format.js'
import { RdbInput, type RdbSource } from '../../rdb/rdb-input.js'
import { isIntact, type RdbKey, readRdb } from '../../rdb/rdb-reader.js'
import type { TypeName } from '../../rdb/value-reader.js'
import { expiresAtMax } from '../../redis/commands/expire-time.js'
import { CliError, exitCode } from '../exit-code.js'
import { type RedisConnection, RedisError } from '../files/redis-connection.js'
import { holdOffsetMs } from './held-expiry.js'
import { keyLabel } from './key-scan.js'
import { isPositionKey } from './replication-position.js'

export interface LoadRules {
  readonly valueBytesMax: number
  /**
   * Whether expiry times are shifted `holdOffsetMs` into the future, so that no key expires during `import --follow`.
   */
  readonly holdsExpiry: boolean
  /** Returns why the node's buckets would not store a key of database 0 as it is. */
  problemOf?(key: Buffer, expires: boolean, type: TypeName): string | undefined
  /** Called for each key or write that cannot be imported. It may throw to stop the import. */
  onIncompatible(message: string, isDamaged?: boolean): void
  /** Called for a key that the node rejects although it passed local validation. It may throw to stop the import. */
  onRefused(message: string): void
  /** Called for a key that is imported, but differs from the source in some detail. */
  onWarning(message: string): void
  onProgress(done: number, total: number, keys: number): void
}

export interface LoadCounts {
  keys: number
  expired: number
  readonly types: Partial<Record<TypeName, number>>
}

export interface RdbFile extends RdbSource {
  /** Describes the file in error messages. */
  readonly name: string
}

/** The RDB file is intact, but contains a type that this release cannot read. */
export class NewerFileError extends CliError {}

const newerAdvice =
  'The file is not damaged, but newer than this release. "caskade import --from URL --skip", without --follow, copies the other keys from a server that has loaded it'

/**
 * Whether the node rejected a write because of the write itself. Other errors, such as a full disk, concern the node's
 * state, and `--skip` never skips writes because of them.
 */
export const isRefusal = ({ message }: RedisError): boolean =>
  /^(?:ERR|EXECABORT|WRONGBUCKET|NOPERM) /.test(message) && !/CASKADE_(?!TOO_LARGE)|internal error/.test(message)

const labelOf = ({ database, value }: RdbKey) => `the key ${keyLabel(database, value.key)}`

const batchCommands = 2000
const batchBytes = 1 << 20

/**
 * Writes keys from RDB files or DUMP payloads to a node, replacing existing keys. All imports from Redis use it.
 * Without a node, it only validates and counts the keys.
 *
 * Commands are pipelined, with one batch in flight while the next is parsed. A collection that fails partway is deleted
 * again, unless the failure stops the import.
 */
export class KeyLoader {
  readonly counts: LoadCounts = { keys: 0, expired: 0, types: {} }
  readonly #node: RedisConnection | undefined
  readonly #rules: LoadRules
  #database = -1
  /**
   * Number of Redis commands generated from the source's keys so far. It includes commands that are never sent, because
   * the key has expired or the loader is only validating.
   */
  #read = 0
  #batch: Argument[][] = []
  /** The key that each command in `#batch` belongs to. */
  #keys: RdbKey[] = []
  #bytes = 0
  #sent: Promise<void> = Promise.resolve()
  /** Keys that the node rejected. They may be partly written, so `finish` deletes the collections among them. */
  #refused: { database: number; key: Buffer; typeName: TypeName }[] = []
  #lastRefused: RdbKey | undefined

  constructor(node: RedisConnection | undefined, rules: LoadRules) {
    this.#node = node
    this.#rules = rules
  }

  /**
   * Loads all keys of an RDB file. If the file is a master's snapshot, the result is the Redis database to which the
   * subsequent replication stream initially applies.
   */
  async loadFile(file: RdbFile): Promise<number> {
    const { name, size } = file
    const input = new RdbInput(file)
    let isKnownIntact = false
    let [streamDatabase, isInKey] = [0, false]
    let current: RdbKey | undefined
    try {
      for (const entry of readRdb(input, this.#rules.valueBytesMax)) {
        if ('problem' in entry) this.#rules.onIncompatible(entry.problem)
        else if ('streamDatabase' in entry) streamDatabase = entry.streamDatabase
        else {
          current = entry
          isInKey = true
          for (const _ of this.#write(entry)) {
            await this.#send()
            this.#rules.onProgress(input.offset, size, this.counts.keys)
          }
          if (entry.value.damage !== undefined) {
            isKnownIntact ||= isIntact(file)
            if (!isKnownIntact) throw new RdbError(entry.value.damage)
          }
          this.#reportProblems(entry)
          isInKey = false
        }
      }
    } catch (error) {
      if (!(error instanceof RdbError)) throw error
      const where =
        current === undefined ? ', before the first key' : `, ${isInKey ? 'in' : 'after'} ${labelOf(current)}`
      const message = `${name} cannot be read at offset ${input.offset}${where}: ${error.message}`
      if (error instanceof UnknownTypeError && isIntact(file))
        throw new NewerFileError(exitCode.failed, `${message}\n${newerAdvice}`)
      throw new CliError(exitCode.corruption, message)
    }
    await this.finish()
    return streamDatabase
  }

  async load(key: RdbKey): Promise<void> {
    for (const _ of this.#write(key)) await this.#send()
    this.#reportProblems(key)
  }

  #hasExpired({ expiresAt }: RdbKey): boolean {
    return !this.#rules.holdsExpiry && expiresAt !== undefined && expiresAt <= Date.now()
  }

  #reportProblems(entry: RdbKey): void {
    const { problem, damage, warnings } = entry.value
    if (this.#hasExpired(entry)) return
    if (problem !== undefined) this.#rules.onIncompatible(`${labelOf(entry)}: ${problem}`, damage !== undefined)
    else for (const warning of warnings) this.#rules.onWarning(`${labelOf(entry)}: ${warning}`)
  }

  #count(typeName: TypeName, change: number): void {
    this.counts.keys += change
    this.counts.types[typeName] = (this.counts.types[typeName] ?? 0) + change
  }

  /** Adds one key's commands to the batch. Yields whenever the caller should send the batch. */
  *#write(entry: RdbKey): Generator<undefined, undefined> {
    const { database, expiresAt, value } = entry
    const { key, typeName } = value
    const { holdsExpiry } = this.#rules
    value.problem ??=
      database < databaseCount
        ? keyProblem(database, key, 0, key.length)
        : `Caskade has only ${databaseCount} databases`
    if (expiresAt !== undefined && expiresAt > expiresAtMax - (holdsExpiry ? holdOffsetMs : 0))
      value.problem ??= 'it expires in more than 140,000 years'
    if (database === 0) value.problem ??= this.#rules.problemOf?.(key, expiresAt !== undefined, typeName)
    if (holdsExpiry && isPositionKey(database, key)) value.problem ??= 'the import reserves this key name'
    const hasExpired = this.#hasExpired(entry)
    const expiry = expiresAt === undefined ? undefined : `${Math.max(0, expiresAt) + (holdsExpiry ? holdOffsetMs : 0)}`
    let hasWritten = false
    for (const command of value.commands()) {
      if (++this.#read % batchCommands === 0) yield
      if (hasExpired || this.#node === undefined) continue
      if (!hasWritten && typeName !== 'string') this.#add(entry, ['DEL', key])
      hasWritten = true
      if (typeName === 'string' && expiry !== undefined) command.push('PXAT', expiry)
      this.#add(entry, command)
      if (this.#bytes >= batchBytes) yield
    }
    if (hasExpired) this.counts.expired++
    else if (value.problem !== undefined) {
      if (hasWritten) this.#add(entry, ['DEL', key])
    } else {
      if (hasWritten && typeName !== 'string' && expiry !== undefined) this.#add(entry, ['PEXPIREAT', key, expiry])
      this.#count(typeName, 1)
    }
  }

  #add(entry: RdbKey, command: Argument[]): void {
    if (entry.database !== this.#database) {
      this.#database = entry.database
      this.#add(entry, ['SELECT', `${entry.database}`])
    }
    this.#batch.push(command)
    this.#keys.push(entry)
    for (const arg of command) this.#bytes += arg.length
  }

  /**
   * Sends the batch once the previous one is done. It does not wait for the replies, so the next batch is parsed
   * meanwhile.
   */
  async #send(): Promise<void> {
    // Yield to the event loop even with nothing to send, so that the replication connection to the source Redis is
    // still read.
    if (this.#batch.length === 0) return setImmediate()
    const [batch, keys] = [this.#batch, this.#keys]
    this.#batch = []
    this.#keys = []
    this.#bytes = 0
    await this.#sent
    this.#sent = this.#node!.tryPipeline(batch).then((replies) => {
      for (const [at, reply] of replies.entries()) {
        const entry = keys[at]!
        if (!(reply instanceof RedisError) || entry === this.#lastRefused) continue
        if (!isRefusal(reply) || batch[at]![0] === 'SELECT')
          throw new RedisError(`${reply.message} (for ${labelOf(entry)})`)
        this.#rules.onRefused(`${labelOf(entry)}: the node answers ${reply.message}`)
        this.#lastRefused = entry
        const { database, value } = entry
        if (value.problem === undefined)
          this.#refused.push({ database, key: Buffer.from(value.key), typeName: value.typeName })
      }
    })
    // Avoid an unhandled rejection. The next `#send` or `finish` reports the failure.
    this.#sent.catch(() => {})
  }

  async finish(): Promise<void> {
    await this.#send()
    await this.#sent
    for (const { database, key, typeName } of this.#refused) {
      this.#count(typeName, -1)
      if (typeName !== 'string')
        await this.#node!.pipeline([
          ['SELECT', `${database}`],
          ['DEL', key],
        ])
    }
    this.#refused = []
    this.#database = -1
  }
}
