import { setImmediate } from 'node:timers/promises'
import { databaseCount } from '@caskade/engine'
import { keyProblem } from '../../keyspace/keys.js'
import { RdbError, type Word } from '../../rdb/rdb-format.js'
import { RdbInput } from '../../rdb/rdb-input.js'
import { type RdbKey, readRdb } from '../../rdb/rdb-reader.js'
import type { TypeName } from '../../rdb/value-reader.js'
import { expiresAtMax } from '../../redis/expire-time.js'
import { CliError, exitCode } from '../exit-code.js'
import { type RedisConnection, RedisError } from '../files/redis-connection.js'
import { heldMs } from './held-expiry.js'
import { keyLabel } from './key-scan.js'
import { isPlaceKey } from './stream-place.js'

export interface LoadRules {
  readonly valueBytesMax: number
  /** See `heldMs`. */
  readonly holdsExpiry: boolean
  /** Hears of what cannot be kept. It may throw. */
  onUnfit(message: string): void
  onProgress(done: number, total: number, keys: number): void
}

export interface LoadCounts {
  keys: number
  expired: number
  readonly types: Partial<Record<TypeName, number>>
}

export interface RdbFile {
  /** For messages. */
  readonly name: string
  readonly descriptor: number
  readonly size: number
}

const batchCommands = 2000
const batchBytes = 1 << 20

/** Writes the keys of Redis's files to a node, or only reads them. A key that exists there is replaced. */
export class KeyLoader {
  readonly counts: LoadCounts = { keys: 0, expired: 0, types: {} }
  readonly #node: RedisConnection | undefined
  readonly #rules: LoadRules
  #database = -1
  /** Commands so far, also those that are not sent. */
  #read = 0
  #batch: Word[][] = []
  /** For each command of the batch. */
  #keys: RdbKey[] = []
  #bytes = 0
  #sent: Promise<void> = Promise.resolve()

  constructor(node: RedisConnection | undefined, rules: LoadRules) {
    this.#node = node
    this.#rules = rules
  }

  /** Returns the database that the next writes of its master are for. */
  async loadFile({ name, descriptor, size }: RdbFile): Promise<number> {
    const input = new RdbInput(descriptor, size)
    let [streamDatabase, isInKey] = [0, false]
    let current: RdbKey | undefined
    try {
      for (const found of readRdb(input, this.#rules.valueBytesMax)) {
        if ('problem' in found) this.#rules.onUnfit(found.problem)
        else if ('streamDatabase' in found) streamDatabase = found.streamDatabase
        else {
          current = found
          isInKey = true
          for (const _ of this.#write(found)) {
            await this.#send()
            this.#rules.onProgress(input.offset, size, this.counts.keys)
          }
          isInKey = false
        }
      }
    } catch (error) {
      if (!(error instanceof RdbError)) throw error
      const where =
        current === undefined
          ? ', before the first key'
          : `, ${isInKey ? 'in' : 'after'} the key ${keyLabel(current.database, current.value.key)}`
      throw new CliError(
        exitCode.corruption,
        `${name} cannot be read at offset ${input.offset}${where}: ${error.message}`,
      )
    }
    await this.finish()
    return streamDatabase
  }

  async load(key: RdbKey): Promise<void> {
    for (const _ of this.#write(key)) await this.#send()
  }

  /** Yields when the batch is full. */
  *#write(found: RdbKey): Generator<undefined, undefined> {
    const { database, expiresAt, value } = found
    const { key, typeName } = value
    const { holdsExpiry } = this.#rules
    value.problem ??=
      database < databaseCount ? keyProblem(database, key, 0, key.length) : `there are only ${databaseCount} databases`
    if (expiresAt !== undefined && expiresAt > expiresAtMax - (holdsExpiry ? heldMs : 0))
      value.problem ??= 'it expires in more than 140,000 years'
    if (holdsExpiry && isPlaceKey(database, key)) value.problem ??= 'the import needs this name'
    const hasExpired = !holdsExpiry && expiresAt !== undefined && expiresAt <= Date.now()
    const expiry = expiresAt === undefined ? undefined : `${Math.max(0, expiresAt) + (holdsExpiry ? heldMs : 0)}`
    let hasWritten = false
    for (const command of value.commands()) {
      if (++this.#read % batchCommands === 0) yield
      if (hasExpired || this.#node === undefined) continue
      if (!hasWritten && typeName !== 'string') this.#add(found, ['DEL', key])
      hasWritten = true
      if (typeName === 'string' && expiry !== undefined) command.push('PXAT', expiry)
      this.#add(found, command)
      if (this.#bytes >= batchBytes) yield
    }
    if (hasExpired) this.counts.expired++
    else if (value.problem !== undefined) {
      if (hasWritten) this.#add(found, ['DEL', key])
      this.#rules.onUnfit(`the key ${keyLabel(database, key)}: ${value.problem}`)
    } else {
      if (hasWritten && typeName !== 'string' && expiry !== undefined) this.#add(found, ['PEXPIREAT', key, expiry])
      this.counts.keys++
      this.counts.types[typeName] = (this.counts.types[typeName] ?? 0) + 1
    }
  }

  #add(found: RdbKey, command: Word[]): void {
    if (found.database !== this.#database) {
      this.#database = found.database
      this.#add(found, ['SELECT', `${found.database}`])
    }
    this.#batch.push(command)
    this.#keys.push(found)
    for (const word of command) this.#bytes += word.length
  }

  /** The next batch is read while the node works on this one. */
  async #send(): Promise<void> {
    // A source must be read meanwhile.
    if (this.#batch.length === 0) return setImmediate()
    const [batch, keys] = [this.#batch, this.#keys]
    this.#batch = []
    this.#keys = []
    this.#bytes = 0
    await this.#sent
    this.#sent = this.#node!.answers(batch).then((answers) => {
      const at = answers.findIndex((answer) => answer instanceof RedisError)
      if (at < 0) return
      const { database, value } = keys[at]!
      throw new RedisError(`${(answers[at] as RedisError).message} (for the key ${keyLabel(database, value.key)})`)
    })
    // The next call reports it.
    this.#sent.catch(() => {})
  }

  async finish(): Promise<void> {
    await this.#send()
    await this.#sent
    this.#database = -1
  }
}
