import { setTimeout as delay } from 'node:timers/promises'
import { stringsIn } from '@caskade/client/internal'
import type { CommandOutcome } from '@caskade/cluster'
import { ListClients, type ListCluster, type ListCommand, patienceMs } from '@caskade/cluster/internal/checking'
import type { Check, Load, LoadContext } from './load.js'
import { type Connection, failureOf, type RespConnections } from './resp-connections.js'

/**
 * After this many responses, the clients (`ListClients`) are replaced by new ones that use new keys, which keeps the
 * serializability check fast.
 */
const responsesPerGroup = 300
const partitions = 4

interface TransactionResult {
  readonly outcome: CommandOutcome
  readonly values: readonly (string | null)[]
}

const unavailable: TransactionResult = { outcome: 'unavailable', values: [] }
const uncertain: TransactionResult = { outcome: 'uncertain', values: [] }

/**
 * A workload of Redis transactions that append to lists and transfer money between accounts, across several partitions
 * and through all nodes. The transactions must be strictly serializable.
 */
export class TransactionLoad implements Load {
  readonly #context: LoadContext
  readonly #connections: RespConnections
  readonly #groups: ListClients[] = []
  readonly #keys: string[] = []
  readonly #wrongReplies: string[] = []
  #isStopped = false

  constructor(context: LoadContext, connections: RespConnections) {
    this.#context = context
    this.#connections = connections
    this.#startGroup()
  }

  /** The keys of all lists and accounts that the transactions use, including their prefix. */
  get keys(): readonly string[] {
    return this.#keys
  }

  #startGroup(): void {
    const { prefix, random, pace } = this.#context
    const number = this.#groups.length
    // `ListClients` encodes a key's intended partition in its first character, so use that character's code as the
    // Redis hash tag.
    const keyOf = (key: string) => `${prefix}{${key.charCodeAt(0)}}group${number}:${key.slice(1)}`
    const cluster: ListCluster = {
      random,
      // These Redis commands carry no idempotency tokens.
      hasTokens: false,
      get nowMs() {
        return performance.now()
      },
      after: (_, action) => void pace.next().then(action),
      ask: async (command, _, timeoutMs, ended) => {
        const { outcome, values } = await this.#execute({ ...command, keys: command.keys.map(keyOf) }, timeoutMs)
        ended(outcome, Buffer.from(JSON.stringify(values)), 0)
        if (group.answered < responsesPerGroup || this.#isStopped || group !== this.#groups.at(-1)) return
        group.stop()
        this.#startGroup()
      },
    }
    const group = new ListClients(cluster, partitions)
    this.#groups.push(group)
    this.#keys.push(...group.keys.map(keyOf))
  }

  async #execute(command: ListCommand, timeoutMs: number): Promise<TransactionResult> {
    const connection = await this.#connections.acquire()
    if (connection === undefined) return unavailable
    // A short timeout simulates a client that disconnects in the middle of a transaction.
    const timer = timeoutMs < patienceMs ? setTimeout(() => connection.client.close(), timeoutMs) : undefined
    const result = await this.#run(connection, command)
    clearTimeout(timer)
    // Discard the connection after a failure, because it may still be watching keys.
    if (result.outcome !== 'ok') connection.client.close()
    this.#connections.release(connection)
    return result
  }

  /** Runs one transaction. It reads its keys inside MULTI, before MULTI under WATCH, or with a plain MGET. */
  async #run(connection: Connection, { keys, appends, money }: ListCommand): Promise<TransactionResult> {
    const { random } = this.#context
    const send = (commands: string[][]) => this.#connections.send(connection, commands)
    const reads = keys.map((key) => ['GET', key])
    const writes = appends.flatMap((value, i) => (value === null ? [] : [['APPEND', keys[i]!, `${value},`]]))
    if (money !== undefined) writes.push(['INCRBY', keys[0]!, String(-money)], ['INCRBY', keys[1]!, String(money)])

    const isWatched = random.chance(0.3)
    const before = isWatched ? await send([['WATCH', ...keys], ...reads]) : []
    if (isWatched && (before.length <= keys.length || before.some(failureOf))) return unavailable

    const isMget = !isWatched && writes.length === 0 && random.chance(0.5)
    const commands = isMget ? [['MGET', ...keys]] : [['MULTI'], ...(isWatched ? [] : reads), ...writes, ['EXEC']]
    const reply = (await send(commands))[commands.length - 1]
    if (reply === undefined || failureOf(reply) === 'uncertain') return uncertain
    if (failureOf(reply) === 'refused' || (isWatched && reply === '*-1\r\n')) return unavailable
    const all = [...before, reply].join('')
    if (reply.startsWith(`*${isMget ? keys.length : commands.length - 2}\r\n`) && !/^-[A-Z]/m.test(all))
      return { outcome: 'ok', values: stringsIn(all).slice(0, keys.length) }
    this.#wrongReplies.push(`wrong reply to a transaction: ${JSON.stringify(all.slice(0, 200))}`)
    return uncertain
  }

  /** Whether one transaction can read all keys, which shows that none is locked. */
  async canReadAll(): Promise<boolean> {
    return (await this.#execute({ keys: this.#keys, appends: [] }, patienceMs)).outcome === 'ok'
  }

  async stop(): Promise<void> {
    this.#isStopped = true
    for (const group of this.#groups) group.stop()
    while (!this.#groups.every(({ isDone }) => isDone)) await delay(10)
  }

  async check(): Promise<Check> {
    for (const group of this.#groups) await new Promise<void>((resolve) => group.check(resolve))
    return {
      promise: 'Transactions happen one after another, each completely or not at all',
      operations: this.#groups.reduce((sum, { answered }) => sum + answered, 0),
      violations: [...this.#wrongReplies, ...this.#groups.flatMap(({ failures }) => failures)],
    }
  }
}
