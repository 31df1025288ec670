import type { CommandStore } from '@caskade/cluster'
import {
  type CommandResult,
  checkLinearizability,
  describeConflict,
  execute,
  isRead,
  type KeyCommand,
  type KeyOperation,
  type ListCommand,
  runListCommand,
  valueAfter,
} from '@caskade/cluster/internal/checking'
import type { SeededRandom } from '@caskade/engine/testing'
import type { Here } from '../world/command-paths.js'
import { randomStream } from '../world/random-stream.js'
import type { SimulatedNode } from '../world/simulated-node.js'
import type { World } from '../world/world.js'
import { StrongCosts } from './strong-costs.js'

interface Sent {
  readonly key: string
  readonly command: KeyCommand
}

const kinds = ['get', 'get', 'set', 'setIfAbsent', 'compareAndSet', 'delete', 'increment', 'append'] as const

/** What a node does with a command at the leader of its partition. */
export function runCommand(store: CommandStore, bytes: Uint8Array): Uint8Array {
  const sent: Sent | ListCommand = JSON.parse(Buffer.from(bytes).toString('latin1'))
  if ('keys' in sent) return runListCommand(store, bytes)
  const { key, command } = sent
  const keyBytes = Buffer.from(key, 'latin1')
  const found = store.getEntry(keyBytes)
  const value = found === undefined ? null : Buffer.from(found.value).toString('latin1')
  const { next, result } = execute(value, command)
  if (next === null) {
    if (value !== null) store.deleteSync(keyBytes)
  } else if (next !== value) store.putSync(keyBytes, Buffer.from(next, 'latin1'))
  return Buffer.from(JSON.stringify(result))
}

const encode = (sent: Sent): Uint8Array => Buffer.from(JSON.stringify(sent), 'latin1')
const textOf = (bytes: Uint8Array): string => Buffer.from(bytes).toString('latin1')

function directPutOf(key: string, command: KeyCommand): Here['put'] {
  if (command.kind !== 'set') return undefined
  const bytes = Uint8Array.from(Buffer.from(`<${key} ${command.value}>`, 'latin1'))
  return {
    bytes,
    keyStart: 1,
    keyEnd: 1 + key.length,
    valueStart: 2 + key.length,
    valueEnd: bytes.length - 1,
    ttlMs: 0,
    encode: (key, value) => encode({ key: textOf(key), command: { kind: 'set', value: textOf(value) } }),
    reply: Buffer.from(JSON.stringify(execute(null, command).result)),
  }
}

/** What a client has seen of a partition. */
interface Seen {
  /** As the nodes say it. */
  version: number
  /** As `StrongLog` says it. */
  time: number
}

/**
 * Clients of strong partitions. Their operations at the leader must be linearizable. Their reads elsewhere must return
 * what was committed, and for the level `session` nothing older than what the client has seen.
 */
export class StrongLoad {
  readonly #world: World
  readonly #partitions: number
  readonly #onlySets: boolean
  readonly #random: SeededRandom
  readonly #keys: readonly string[]
  readonly #operations: KeyOperation[] = []
  /** By client and partition. */
  readonly #seen = new Map<string, Seen>()
  readonly #wrongReads: string[] = []
  #readsElsewhere = 0
  /** By key: what its only client has appended, in this order. */
  readonly #appended = new Map<string, string[]>()
  readonly #costs = new StrongCosts()
  #isCalm = false
  /** Without faults each command is answered, also while leaders and owners change. */
  readonly refused: string[] = []
  #isStopped = false
  #running = 0
  #written = 0

  /** The first character of a key is its partition. */
  constructor(world: World, partitions: number, onlySets = false) {
    this.#world = world
    this.#onlySets = onlySets
    this.#partitions = partitions
    this.#random = randomStream(world.options.seed, 'strong load')
    const count = onlySets ? 200 : this.#random.pick([1, 3, 12])
    this.#keys = Array.from({ length: count }, (_, i) => String.fromCharCode(this.#random.below(partitions)) + i)
  }

  /** `isCalm`: there are no faults. */
  start(isCalm: boolean): void {
    this.#isCalm = isCalm
    if (isCalm) this.#world.onFrame = (frame) => this.#costs.record(frame)
    for (let client = this.#onlySets ? 30 : this.#random.between(2, 6); client > 0; client--) this.#next(client)
  }

  stop(): void {
    this.#isStopped = true
  }

  get isDone(): boolean {
    return this.#running === 0
  }

  #next(client: number): void {
    if (this.#isStopped) return
    this.#world.after(this.#random.next() * 300, () => {
      const key = this.#random.pick(this.#keys)
      if (this.#random.chance(0.3)) this.#readElsewhere(client, key)
      if (this.#random.chance(0.2)) {
        this.#appendMany(client, `${key[0]}by ${client}`, () => this.#next(client))
        return
      }
      this.#run(client, key, this.#command(), this.#random.pick([300, 1000, 3000]), () => this.#next(client))
    })
  }

  /** Sends several commands through one node, without waiting for answers. */
  #appendMany(client: number, key: string, ended: () => void): void {
    const first = this.#random.below(this.#world.nodes.length)
    const appended = this.#appended.get(key) ?? []
    this.#appended.set(key, appended)
    const count = this.#random.between(2, 6)
    const pauseMs = this.#random.pick([0, 1, 20])
    let open = count
    for (let i = 0; i < count; i++) {
      const value = `v${++this.#written};`
      const answered = (isDone: boolean) => {
        if (isDone) appended.push(value)
        if (--open === 0) ended()
      }
      this.#world.after(i * pauseMs, () =>
        this.#run(client, key, { kind: 'append', value }, 3000, answered, [this.#world.nodes[first]!]),
      )
    }
  }

  /** Without reordered frames, the commands of a client for one partition run in the order in which it sent them. */
  #disorder(): string[] {
    const { strongLog, network } = this.#world
    if (network.counts.reordered > 0) return []
    return [...this.#appended].flatMap(([key, appended]) => {
      const value = strongLog.last(key) ?? ''
      const found = value.split(';').filter((each) => appended.includes(`${each};`))
      const isOrdered = found.every((each, i) => i === 0 || Number(each.slice(1)) > Number(found[i - 1]!.slice(1)))
      return isOrdered || strongLog.lost.has(key.charCodeAt(0)) ? [] : [`${key.slice(1)} is not in order: ${value}`]
    })
  }

  #command(): KeyCommand {
    const kind = this.#random.pick(this.#onlySets ? (['set', 'get'] as const) : kinds)
    if (kind === 'get' || kind === 'delete') return { kind }
    if (kind === 'increment') return { kind, by: 1 }
    const value = `v${++this.#written};`
    if (kind !== 'compareAndSet') return { kind, value }
    return { kind, from: `v${this.#written - this.#random.between(1, 4)};`, to: value }
  }

  /** Reads at the first node that has the partition, from any one on. */
  #readElsewhere(client: number, key: string): void {
    const { strongLog, nowMs } = this.#world
    const partition = key.charCodeAt(0)
    const seen = this.#seenBy(client, partition)
    const isSession = this.#random.chance(0.7)
    const since = isSession ? seen.version : 0
    let read: ReturnType<SimulatedNode['readHere']>
    for (const node of this.#anyNode()) read ??= node.readHere(partition, key, since)
    if (read === undefined || strongLog.lost.has(partition)) return
    this.#readsElsewhere++
    const time = strongLog.timeOf(key, isSession ? seen.time : 0, (value) => value === read.value)
    seen.version = Math.max(seen.version, read.version)
    if (time !== undefined) seen.time = Math.max(seen.time, time)
    else {
      const level = isSession ? 'session' : 'eventual'
      this.#wrongReads.push(
        `client ${client} reads ${read.value} at ${nowMs.toFixed(1)} (${level}, partition ${partition})`,
      )
    }
  }

  /** All nodes, beginning with any one. */
  #anyNode(): readonly SimulatedNode[] {
    const { nodes } = this.#world
    const first = this.#random.below(nodes.length)
    return [...nodes.slice(first), ...nodes.slice(0, first)]
  }

  #seenBy(client: number, partition: number): Seen {
    const name = `${client} ${partition}`
    let seen = this.#seen.get(name)
    if (seen === undefined) {
      seen = { version: 0, time: 0 }
      this.#seen.set(name, seen)
    }
    return seen
  }

  /** The client has an answer of the leader. */
  #sees(client: number, key: string, command: KeyCommand, result: CommandResult, version: number): void {
    const seen = this.#seenBy(client, key.charCodeAt(0))
    seen.version = Math.max(seen.version, version)
    const after = valueAfter(command, result)
    const isWanted = (value: string | null) =>
      command.kind === 'append' ? value?.includes(command.value) === true : value === after
    if (typeof after === 'symbol' && command.kind !== 'append') return
    seen.time = this.#world.strongLog.timeOf(key, seen.time, isWanted) ?? seen.time
  }

  /** Runs a command through the first of the nodes that is up. `ended` tells whether it was done. */
  #run(
    client: number,
    key: string,
    command: KeyCommand,
    timeoutMs: number,
    ended: (isDone: boolean) => void,
    nodes = this.#anyNode(),
  ): void {
    const invokedAt = this.#world.nowMs
    const operation = { client, key, command, invokedAt }
    const partition = key.charCodeAt(0)
    const bytes = encode({ key, command })
    const answer = (outcome: string | undefined, reply: Uint8Array | undefined, version: number) => {
      this.#running--
      const answeredAt = this.#world.nowMs
      if (outcome === 'ok') {
        const result: CommandResult = JSON.parse(Buffer.from(reply!).toString('latin1'))
        this.#operations.push({ ...operation, answeredAt, result })
        this.#sees(client, key, command, result, version)
      } else if ((outcome === undefined || outcome === 'uncertain') && !isRead(command, undefined))
        this.#operations.push(operation)
      // A single sync may take 300 ms.
      if (this.#isCalm && outcome !== 'ok' && timeoutMs >= 1000)
        this.refused.push(`without faults, a ${command.kind} at ${invokedAt.toFixed(1)} is ${outcome}`)
      ended(outcome === 'ok')
    }
    this.#running++
    const here = { key: Buffer.from(key, 'latin1'), run: runCommand, put: directPutOf(key, command) }
    for (const node of nodes)
      if (node.command(partition, bytes, command.kind !== 'get', timeoutMs, answer, here)) return
    this.#running--
    ended(false)
  }

  /** How much more the owners have sent than they need, if there were no faults and no changes of owners. */
  get excess(): string[] {
    const { topology, strongLog } = this.#world
    const [first] = topology!.rows[0]!
    const isQuiet = topology!.rows.every((configs) => configs.at(-1)!.term === 1)
    return isQuiet ? this.#costs.excess(strongLog, first!.owners.length - 1, this.#partitions) : []
  }

  /**
   * After all faults have ended: each partition must take a write, and be read, through any member that stays. One that
   * leaves may end before it answers.
   */
  async probe(): Promise<string[]> {
    const failures: string[] = []
    const staying = this.#world.topology!.members.filter(({ state }) => state === 'joining' || state === 'up')
    const members = new Set(staying.map(({ id }) => this.#world.nodeOf(id)))
    for (let partition = 0; partition < this.#partitions; partition++) {
      const key = `${String.fromCharCode(partition)}last`
      for (const command of [{ kind: 'set', value: 'x' }, { kind: 'get' }] as const)
        this.#run(
          0,
          key,
          command,
          2000,
          (isDone) => {
            if (!isDone) failures.push(`strong partition ${partition} does not answer a ${command.kind}`)
          },
          this.#anyNode().filter((node) => members.has(node)),
        )
    }
    await this.#world.run(this.#world.nowMs + 3000, () => this.isDone)
    return failures
  }

  async check(untilMs: number): Promise<string[]> {
    const failures = await this.probe()
    for (const key of [...this.#keys, ...this.#appended.keys()]) this.#run(0, key, { kind: 'get' }, 2000, () => {})
    await this.#world.run(untilMs, () => this.isDone)
    await this.#world.run(this.#world.nowMs + 1000)
    if (!this.isDone) failures.push(`${this.#running} commands on strong partitions have no answer`)
    const { lost, conflicts } = this.#world.strongLog
    failures.push(...conflicts, ...this.#wrongReads, ...this.#missingAtReplicas(), ...this.#disorder())
    const { verdict, conflict } = checkLinearizability(
      this.#operations.filter(({ key }) => !lost.has(key.charCodeAt(0))),
    )
    if (verdict === 'violation') failures.push(`operations are not linearizable:\n${describeConflict(conflict)}`)
    return failures
  }

  /** By now each owner must have everything. */
  #missingAtReplicas(): string[] {
    const { topology, strongLog } = this.#world
    const failures: string[] = []
    for (const [partition, configs] of topology!.rows.entries()) {
      if (strongLog.lost.has(partition)) continue
      for (const replica of configs.at(-1)!.owners) {
        const { id } = topology!.members.find(({ number }) => number === replica)!
        const since = strongLog.lastTime[partition]!
        for (const key of this.#keys.filter((each) => each.charCodeAt(0) === partition)) {
          const read = this.#world.nodeOf(id).readHere(partition, key, since)
          if (read === undefined || strongLog.timeOf(key, since, (value) => value === read.value) === undefined)
            failures.push(`owner ${replica} of partition ${partition} lacks records: ${JSON.stringify(read)}`)
        }
      }
    }
    return failures
  }

  get counts(): Record<string, number> {
    const answered = this.#operations.filter(({ answeredAt }) => answeredAt !== undefined).length
    return { answered, uncertain: this.#operations.length - answered, elsewhere: this.#readsElsewhere }
  }
}
