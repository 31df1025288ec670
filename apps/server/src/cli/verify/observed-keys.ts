import { checkLinearizability, describeConflict, type KeyOperation } from '@caskade/cluster/internal/checking'
import type { CommandResponse, SendCommands, SentCommand } from './key-commands.js'
import { type Check, recoveryMsMax, succeedsWithin, type TargetNode } from './load.js'

interface ObservedKey {
  /** The key's operations, in order of completion. */
  operations: KeyOperation[]
  inFlight: number
  /** Once a violation is found, no more operations are recorded for the key. */
  hasViolation: boolean
}

/**
 * Each time a counter key has accumulated this many more operations, its history is checked for linearizability, and
 * then shortened by combining the finished increments into one (`summaryOfCounter`). Both steps are skipped if a
 * command for the key is in flight, or if the counter's current value is unknown.
 */
const operationsPerCheck = 32
const readsPerPipeline = 500
const violationsMax = 20

/**
 * Sends commands for strongly consistent keys, records each key's operations, and checks that they are linearizable.
 * `PartitionLoad` and `HotKeyLoad` use it. A refused command is not recorded, and a write with an unknown outcome may
 * take effect at any later time.
 */
export class ObservedKeys {
  /** Keys that could not be checked, because their commands have too many possible orders. */
  readonly undecided = new Set<string>()
  readonly #send: SendCommands
  readonly #keys = new Map<string, ObservedKey>()
  readonly #violations: string[] = []
  #completedCount = 0

  constructor(send: SendCommands) {
    this.#send = send
  }

  get keys(): string[] {
    return [...this.#keys.keys()]
  }

  /**
   * Sends and records commands. Returns the node used, the time of the response, and the commands that got no result.
   */
  async send<Sent extends SentCommand>(commands: readonly Sent[], nodes: readonly TargetNode[]) {
    for (const { key } of commands) this.#observed(key).inFlight++
    const invokedAt = performance.now()
    const { node, responses } = await this.#send(commands, nodes)
    const answeredAt = performance.now()
    const client = `of node ${node}`
    const failed = commands.filter(
      ({ key, command }, i) => !this.#record({ client, key, command, invokedAt }, responses[i]!, answeredAt),
    )
    return { node, answeredAt, failed }
  }

  /** Reads all keys through each node, then checks every key's history. */
  async check(nodes: readonly TargetNode[]): Promise<Omit<Check, 'promise'>> {
    await Promise.all(nodes.map((node) => this.#readAll(node)))
    for (const [key, observed] of this.#keys) this.#check(key, observed)
    return { operations: this.#completedCount, violations: this.#violations }
  }

  #observed(key: string): ObservedKey {
    if (!this.#keys.has(key)) this.#keys.set(key, { operations: [], inFlight: 0, hasViolation: false })
    return this.#keys.get(key)!
  }

  /**
   * Adds a command and its response to the key's history. Returns false if the command was refused, its outcome is
   * unknown, or the reply was invalid.
   */
  #record(sent: KeyOperation, response: CommandResponse, answeredAt: number): boolean {
    const { client, key, command, invokedAt } = sent
    const observed = this.#observed(key)
    observed.inFlight--
    if (response === 'refused') return false
    if (response !== 'uncertain' && 'result' in response) {
      this.#completedCount++
      this.#add(observed, { client, key, command, invokedAt, answeredAt, result: response.result })
      return true
    }
    if (response !== 'uncertain')
      this.#violate(`${command.kind} ${key} has the reply ${JSON.stringify(response.wrongReply)}`)
    if (command.kind !== 'get') this.#add(observed, sent)
    return false
  }

  #add(observed: ObservedKey, operation: KeyOperation): void {
    if (observed.hasViolation) return
    if (observed.operations.push(operation) % operationsPerCheck !== 0 || observed.inFlight > 0) return
    const summary = summaryOfCounter(observed.operations)
    if (summary === undefined) return
    this.#check(operation.key, observed)
    observed.operations = summary
  }

  #check(key: string, observed: ObservedKey): void {
    if (observed.hasViolation || this.#violations.length === violationsMax) return
    const { verdict, conflict } = checkLinearizability(observed.operations)
    if (verdict === 'undecided') this.undecided.add(key)
    if (verdict !== 'violation') return
    observed.hasViolation = true
    const round = (ms: number) => Number(ms.toFixed(2))
    const shown = conflict.map((each) => ({
      ...each,
      invokedAt: round(each.invokedAt),
      answeredAt: round(each.answeredAt!),
    }))
    this.#violate(`No order of the commands explains these results:\n${describeConflict(shown)}`)
  }

  async #readAll(node: TargetNode): Promise<void> {
    const all = this.keys.map((key): SentCommand => ({ key, command: { kind: 'get' } }))
    while (all.length > 0) {
      let reads = all.splice(0, readsPerPipeline)
      const areRead = await succeedsWithin(recoveryMsMax, async () => {
        reads = (await this.send(reads, [node])).failed
        return reads.length === 0
      })
      if (!areRead) return this.#violate(`In the end ${reads[0]!.key} cannot be read through node ${node.number}.`)
    }
  }

  #violate(message: string): void {
    if (this.#violations.length < violationsMax) this.#violations.push(message)
  }
}

/**
 * Shortens a counter's operation history for the linearizability check. The increments that have taken effect are
 * replaced by a single increment to the current value. Unanswered increments, which each add 1, are kept if they may
 * still take effect. Returns `undefined` if the key is not a counter, or if its current value is unknown.
 */
function summaryOfCounter(operations: readonly KeyOperation[]): KeyOperation[] | undefined {
  const last = operations.at(-1)!
  if (last.command.kind !== 'increment' || typeof last.result !== 'number') return undefined
  const completed = operations.filter(({ answeredAt }) => answeredAt !== undefined)
  if (completed.some((other) => other !== last && other.answeredAt! >= last.invokedAt)) return undefined
  const certain = completed.reduce((sum, { command }) => sum + (command.kind === 'increment' ? command.by : 0), 0)
  const pending = operations.filter(({ answeredAt }) => answeredAt === undefined).slice(last.result - certain)
  return [...pending, { ...last, client: 'for all earlier ones', command: { kind: 'increment', by: last.result } }]
}
