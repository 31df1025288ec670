import type { CommandOutcome } from '../strong/commands/command.js'
import type { CommandStore } from '../strong/journal/command-view.js'
import { findAnomaly, type ListTransaction } from './serializability.js'

/** Reads the values of some keys. Appends to lists, or moves money between accounts. */
export interface ListCommand {
  /** The first character of a key is its partition. */
  readonly keys: readonly string[]
  /** For each key, in this order: the value to append, if any. */
  readonly appends: readonly (string | null)[]
  /** From the first key to the second one. */
  readonly money?: number
}

/** By key: what was found. `null`: nothing. */
type ReadValues = readonly (string | null)[]

const bytesOf = (text: string) => Buffer.from(text, 'latin1')

/** What a server does with such a command at the leader. */
export function runListCommand(store: CommandStore, command: Uint8Array): Uint8Array {
  const { keys, appends, money }: ListCommand = JSON.parse(Buffer.from(command).toString())
  const found = keys.map((key) => {
    const entry = store.getEntry(bytesOf(key))
    return entry === undefined ? null : Buffer.from(entry.value).toString()
  })
  for (const [i, value] of appends.entries())
    if (value !== null) store.putSync(bytesOf(keys[i]!), Buffer.from(`${found[i] ?? ''}${value},`))
  if (money !== undefined)
    for (const [i, sum] of [-money, money].entries())
      store.putSync(bytesOf(keys[i]!), Buffer.from(String(Number(found[i]) + sum)))
  return Buffer.from(JSON.stringify(found))
}

/** What the clients need of a cluster, simulated or real. */
export interface ListCluster {
  readonly random: {
    below(end: number): number
    chance(probability: number): boolean
    pick<T>(choices: readonly T[]): T
  }
  readonly nowMs: number
  /** Tokens are only valid if the clocks of nodes do not differ too much. */
  readonly hasTokens: boolean
  after(ms: number, action: () => void): void
  /**
   * Sends the command to any node. `token` may be empty. `ended` is called once, but not before this returns. If the node
   * has not answered, the outcome is `uncertain`.
   */
  ask(
    command: ListCommand,
    token: string,
    timeoutMs: number,
    ended: (outcome: CommandOutcome, reply: Uint8Array, version: number) => void,
  ): void
  /** For further checks: a command was answered just now. */
  checkSeen?(command: ListCommand, version: number): void
}

/** Clients wait at most so long for an answer. */
export const patienceMs = 4000

/** Each answer has whole lists, and all are kept for the check. */
const valuesMax = 2000

/** Clients whose commands use lists and accounts in several partitions. All that they see must fit together. */
export class ListClients {
  /** What does not. */
  readonly failures: string[] = []
  answered = 0
  readonly keys: readonly string[]
  readonly #cluster: ListCluster
  readonly #lists: readonly string[]
  readonly #accounts: readonly string[]
  readonly #transactions: ListTransaction[] = []
  readonly #pauseMs: number
  #values = 0
  /** Commands without an answer. */
  #inFlight = 0
  #isStopped = false

  constructor(cluster: ListCluster, partitions: number) {
    const { random } = cluster
    this.#cluster = cluster
    const keysOf = (name: string, count: number) =>
      Array.from({ length: count }, (_, i) => `${String.fromCharCode(i % partitions)}${name}${i}`)
    this.#lists = keysOf('list', random.pick([2, 4, 6]))
    this.#accounts = keysOf('money', 3)
    this.keys = [...this.#lists, ...this.#accounts]
    this.#pauseMs = random.pick([1, 10, 50, 200])
    for (let client = random.pick([2, 4, 8]); client > 0; client--) this.#next(client)
  }

  stop(): void {
    this.#isStopped = true
  }

  get isDone(): boolean {
    return this.#inFlight === 0
  }

  #next(client: number): void {
    const { random } = this.#cluster
    this.#cluster.after(1 + random.below(this.#pauseMs), () => {
      if (this.#isStopped || this.#values > valuesMax) return
      const keys = this.#lists.filter(() => random.chance(2 / this.#lists.length))
      if (random.chance(0.2)) this.#runAccountCommand(client)
      else if (keys.length > 0) this.#runListCommand(client, keys)
      else this.#next(client)
    })
  }

  #send(
    command: ListCommand,
    token: string,
    ended: (outcome: CommandOutcome, found: ReadValues, version: number) => void,
    timeoutMs = this.#cluster.random.pick([100, 1500, patienceMs]),
  ): void {
    this.#inFlight++
    this.#cluster.ask(command, token, timeoutMs, (outcome, reply, version) => {
      this.#inFlight--
      ended(outcome, outcome === 'ok' ? JSON.parse(Buffer.from(reply).toString()) : [], version)
    })
  }

  /** Transfers between accounts keep their sum. */
  #runAccountCommand(client: number): void {
    const { random } = this.#cluster
    const left = [...this.#accounts]
    const shuffled = this.#accounts.map(() => left.splice(random.below(left.length), 1)[0]!)
    const isTransfer = random.chance(0.6)
    const command = isTransfer
      ? { keys: shuffled.slice(0, 2), appends: [], money: 1 + random.below(9) }
      : { keys: shuffled, appends: [] }
    this.#send(command, '', (outcome, found) => {
      if (outcome === 'ok' && !isTransfer) this.#checkSum(found)
      this.#next(client)
    })
  }

  #checkSum(found: ReadValues): void {
    const sum = found.reduce((all, each) => all + Number(each), 0)
    if (sum !== 0) this.failures.push(`the sum of all accounts is ${sum}`)
  }

  #runListCommand(client: number, keys: readonly string[]): void {
    const { random, nowMs: invokedAt, hasTokens } = this.#cluster
    const appends = keys.map(() => (random.chance(0.6) ? `v${++this.#values}` : null))
    const token = hasTokens && random.chance(0.2) ? `${keys[0]![0]}token${++this.#values}` : ''
    const command = { keys, appends }
    const appended = keys.flatMap((key, i) => (appends[i] === null ? [] : [{ key, value: appends[i]! }]))
    const transaction = { client, invokedAt, appends: appended }
    let mayHaveRun = false
    const attempt = () =>
      this.#send(command, token, (outcome, found, version) => {
        mayHaveRun ||= outcome === 'uncertain'
        // With a token, it may be repeated.
        if (outcome !== 'ok' && token !== '' && !this.#isStopped) {
          this.#cluster.after(10, attempt)
          return
        }
        if (outcome === 'ok') {
          this.answered++
          const reads = keys.map((key, i) => ({ key, values: listOf(found[i]!) }))
          this.#transactions.push({ ...transaction, answeredAt: this.#cluster.nowMs, reads })
          this.#cluster.checkSeen?.(command, version)
        } else if (mayHaveRun) this.#transactions.push({ ...transaction, answeredAt: undefined, reads: [] })
        this.#next(client)
      })
    attempt()
  }

  /** Call it after `stop`, when all faults have ended. `isDone` tells when `done` will be called. */
  check(done: () => void): void {
    const { keys } = this
    const attempt = (times: number) => {
      const ended = (outcome: CommandOutcome, found: ReadValues) => {
        if (outcome === 'ok') {
          this.#checkSum(found.slice(this.#lists.length))
          const lists = new Map(this.#lists.map((key, i) => [key, listOf(found[i]!)]))
          const anomaly = findAnomaly(this.#transactions, lists)
          if (anomaly !== undefined) this.failures.push(anomaly)
          done()
        } else if (times > 1) attempt(times - 1)
        else {
          this.failures.push('after all faults have ended, lists and accounts cannot be read')
          done()
        }
      }
      this.#send({ keys, appends: [] }, '', ended, patienceMs)
    }
    attempt(5)
  }
}

/** The values of a list. */
export const listOf = (text: string | null): string[] => (text ?? '').split(',').filter(Boolean)
