import type { CommandOutcome } from '../strong/commands/command.js'
import type { CommandStore } from '../strong/journal/command-view.js'
import { findAnomaly, type ListTransaction } from './serializability.js'

/** A test transaction that reads some keys, and may append to lists or transfer money between accounts. */
export interface ListCommand {
  /** The keys to read. The first character of a key encodes its partition. */
  readonly keys: readonly string[]
  /** The value to append to each key, in the order of `keys`. `null` appends nothing. */
  readonly appends: readonly (string | null)[]
  /** Amount to transfer from the first key to the second. */
  readonly money?: number
}

/** The values that a command read, in the order of its keys. `null` means that the key was absent. */
type ReadValues = readonly (string | null)[]

const bytesOf = (text: string) => Buffer.from(text, 'latin1')

/** Executes a JSON-encoded `ListCommand` at the leader. Returns the values that it read, as JSON. */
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

/** The interface through which `ListClients` drives a simulated or real cluster. */
export interface ListCluster {
  readonly random: {
    below(end: number): number
    chance(probability: number): boolean
    pick<T>(choices: readonly T[]): T
  }
  readonly nowMs: number
  /** Whether clients may use idempotency tokens, which are valid only if the nodes' clocks are close enough. */
  readonly hasTokens: boolean
  after(ms: number, action: () => void): void
  /**
   * Sends the command to any node. `token` is an idempotency token, or empty. `ended` is called exactly once, after
   * `ask` has returned. If the node does not respond, the outcome is `uncertain`.
   */
  ask(
    command: ListCommand,
    token: string,
    timeoutMs: number,
    ended: (outcome: CommandOutcome, reply: Uint8Array, version: number) => void,
  ): void
  /** Hook for extra checks, called right after a list command has succeeded. */
  checkSeen?(command: ListCommand, version: number): void
}

/** The longest request timeout that a client uses, in milliseconds. */
export const patienceMs = 4000

/**
 * Clients stop after generating this many values. This bounds the recorded history, in which every response contains
 * entire lists and is kept for the final serializability check.
 */
const valuesMax = 2000

/**
 * A Jepsen-style workload of concurrent clients, which run list-append and bank-transfer transactions across
 * partitions. The simulator and `caskade verify` use it.
 *
 * The clients start in the constructor and record their history. The list transactions must be strictly serializable,
 * and the account balances must always add up to 0.
 */
export class ListClients {
  /** Descriptions of the violations found so far. */
  readonly failures: string[] = []
  answered = 0
  readonly keys: readonly string[]
  readonly #cluster: ListCluster
  readonly #lists: readonly string[]
  readonly #accounts: readonly string[]
  readonly #transactions: ListTransaction[] = []
  readonly #pauseMs: number
  #values = 0
  /** Number of commands awaiting a response. */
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

  /** Runs a random transfer, or reads all accounts and checks that transfers have preserved their sum. */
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
        // A command with an idempotency token is safe to retry.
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

  /**
   * Reads all lists and accounts, adds any anomaly in the history to `failures`, and then calls `done`. Call this
   * method after `stop`, when all faults have ended. `isDone` is false while the read is in flight.
   */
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

/** Splits a stored, comma-separated list into its values. */
export const listOf = (text: string | null): string[] => (text ?? '').split(',').filter(Boolean)
