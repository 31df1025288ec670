import { setTimeout as delay } from 'node:timers/promises'
import type { CommandOutcome } from '@caskade/cluster'
import { ListClients, type ListCluster, type ListCommand } from '@caskade/cluster/testing'
import type { SeededRandom } from '@caskade/engine/testing'
import { encodeCommand, RespClient, stringsIn } from '@caskade/loadgen/testing'

/** A group of clients gets so many answers. Then another one takes its place, with new lists: that keeps the check short. */
const answersPerGroup = 300
const partitions = 4

interface Answer {
  readonly outcome: CommandOutcome
  readonly found: readonly (string | null)[]
}

const unavailable: Answer = { outcome: 'unavailable', found: [] }
const uncertain: Answer = { outcome: 'uncertain', found: [] }

/** Redis clients whose transactions use lists and accounts in several partitions, through all nodes. */
export class ChaosTransactions {
  readonly #ports: readonly number[]
  readonly #random: SeededRandom
  readonly #groups: ListClients[] = []
  readonly #keys: string[] = []
  readonly #idle: RespClient[] = []
  readonly #wrongReplies: string[] = []
  #isStopped = false

  constructor(ports: readonly number[], random: SeededRandom) {
    this.#ports = ports
    this.#random = random
    this.#startGroup()
  }

  /** All lists and accounts, as the nodes know them. */
  get keys(): readonly string[] {
    return this.#keys
  }

  get answered(): number {
    return this.#groups.reduce((sum, { answered }) => sum + answered, 0)
  }

  #startGroup(): void {
    const number = this.#groups.length
    // The first character names the partition. Keys with the same text in braces are in the same one.
    const keyOf = (key: string) => `{${key.charCodeAt(0)}}group${number}:${key.slice(1)}`
    const cluster: ListCluster = {
      random: this.#random,
      // Redis commands have none.
      hasTokens: false,
      get nowMs() {
        return performance.now()
      },
      after: (ms, action) => void setTimeout(action, ms),
      ask: async (command, _, timeoutMs, ended) => {
        const { outcome, found } = await this.#ask({ ...command, keys: command.keys.map(keyOf) }, timeoutMs)
        ended(outcome, Buffer.from(JSON.stringify(found)), 0)
        if (group.answered < answersPerGroup || this.#isStopped || group !== this.#groups.at(-1)) return
        group.stop()
        this.#startGroup()
      },
    }
    const group = new ListClients(cluster, partitions)
    this.#groups.push(group)
    this.#keys.push(...group.keys.map(keyOf))
  }

  async #ask(command: ListCommand, timeoutMs: number): Promise<Answer> {
    let connection = this.#idle.pop()
    if (connection === undefined || connection.closed)
      connection = await RespClient.connect(this.#random.pick(this.#ports)).catch(() => undefined)
    if (connection === undefined) {
      await delay(10)
      return unavailable
    }
    const timer = setTimeout(() => connection.close(), timeoutMs)
    const answer = await this.#run(connection, command)
    clearTimeout(timer)
    // Another connection may lead to another node.
    if (answer.outcome === 'ok' && this.#random.chance(0.95)) this.#idle.push(connection)
    else connection.close()
    return answer
  }

  /** Reads the values between MULTI and EXEC, or before them with WATCH, or with MGET alone. */
  async #run(connection: RespClient, { keys, appends, money }: ListCommand): Promise<Answer> {
    const send = (commands: string[][]) => {
      connection.send(Buffer.concat(commands.map(encodeCommand)))
      return connection.replies(commands.length)
    }
    const reads = keys.map((key) => ['GET', key])
    const writes = appends.flatMap((value, i) => (value === null ? [] : [['APPEND', keys[i]!, `${value},`]]))
    if (money !== undefined) writes.push(['INCRBY', keys[0]!, String(-money)], ['INCRBY', keys[1]!, String(money)])

    const isWatched = this.#random.chance(0.3)
    const before = isWatched ? await send([['WATCH', ...keys], ...reads]) : []
    if (isWatched && (before.length <= keys.length || before.some((reply) => reply.startsWith('-TRYAGAIN '))))
      return unavailable

    const isMget = !isWatched && writes.length === 0 && this.#random.chance(0.5)
    const commands = isMget ? [['MGET', ...keys]] : [['MULTI'], ...(isWatched ? [] : reads), ...writes, ['EXEC']]
    const reply = (await send(commands))[commands.length - 1]
    if (reply === undefined || reply.startsWith('-UNCERTAIN ')) return uncertain
    if (reply.startsWith('-TRYAGAIN ') || (isWatched && reply === '*-1\r\n')) return unavailable
    const all = [...before, reply].join('')
    if (reply.startsWith(`*${isMget ? keys.length : commands.length - 2}\r\n`) && !/^-[A-Z]/m.test(all))
      return { outcome: 'ok', found: stringsIn(all).slice(0, keys.length) }
    this.#wrongReplies.push(`wrong reply to a transaction: ${JSON.stringify(all.slice(0, 200))}`)
    return uncertain
  }

  /** Returns after how many milliseconds one transaction has read all keys through this port, or it gave up. */
  async untilUnlocked(port: number, giveUpMs: number): Promise<number> {
    const beganAt = performance.now()
    const connection = await RespClient.connect(port)
    for (;;) {
      const { outcome } = await this.#run(connection, { keys: this.#keys, appends: [] })
      const ms = Math.round(performance.now() - beganAt)
      if (outcome === 'ok' || ms > giveUpMs) {
        connection.close()
        return ms
      }
      await delay(10)
    }
  }

  /** Resolves when no transaction is under way. */
  async stop(): Promise<void> {
    this.#isStopped = true
    for (const group of this.#groups) group.stop()
    while (!this.#groups.every(({ isDone }) => isDone)) await delay(10)
  }

  /** Call it after `stop`, when all nodes are back. Returns what contradicts the promise of transactions. */
  async check(): Promise<string[]> {
    for (const group of this.#groups) await new Promise<void>((resolve) => group.check(resolve))
    for (const connection of this.#idle) connection.close()
    return [...this.#wrongReplies, ...this.#groups.flatMap(({ failures }) => failures)]
  }
}
