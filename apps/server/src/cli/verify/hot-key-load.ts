import type { SendCommands, SentCommand } from './key-commands.js'
import type { Check, Load, LoadContext } from './load.js'
import { ObservedKeys } from './observed-keys.js'

const clients = 6
/**
 * The workload moves on to a new key after this many commands, which keeps the linearizability check fast. A failed
 * write slows that check more, so it counts as `weightOfFailure` additional commands.
 */
const commandsPerKey = 100
const weightOfFailure = 10

/** The command mix for each kind of key. */
const kinds = {
  register: ['get', 'get', 'set', 'setIfAbsent', 'delete'],
  counter: ['get', 'increment', 'increment'],
  list: ['get', 'append', 'append', 'append'],
} as const

/**
 * A workload in which several clients contend for a few keys, sending small pipelines through all nodes. Each key's
 * history must be linearizable.
 */
export class HotKeyLoad implements Load {
  readonly observed: ObservedKeys
  readonly #context: LoadContext
  readonly #counts = new Map<string, number>()
  readonly #running: Promise<void>[]
  #written = 0
  #isStopped = false

  constructor(context: LoadContext, send: SendCommands) {
    this.#context = context
    this.observed = new ObservedKeys(send)
    // A third of the clients only read, because during a fault the writers soon block until their deadlines.
    this.#running = Array.from({ length: clients }, (_, client) => this.#run(client % 3 === 0))
  }

  get keys(): readonly string[] {
    return this.observed.keys
  }

  async stop(): Promise<void> {
    this.#isStopped = true
    await Promise.all(this.#running)
  }

  async check(): Promise<Check> {
    const promise = 'Concurrent clients of one key see linearizable results'
    return { promise, ...(await this.observed.check(this.#context.target.nodes())) }
  }

  async #run(onlyReads: boolean): Promise<void> {
    const { random, pace, target } = this.#context
    while (!this.#isStopped) {
      // Sometimes send again immediately after a response, to catch replicas that lag only slightly.
      do {
        const commands = Array.from({ length: random.pick([1, 1, 4, 8]) }, () => this.#choose(onlyReads))
        const { failed } = await this.observed.send(commands, target.nodes())
        for (const { name, command } of failed) if (command.kind !== 'get') this.#count(name, weightOfFailure)
      } while (!this.#isStopped && random.chance(0.3))
      await pace.next()
    }
  }

  #choose(onlyReads: boolean): SentCommand & { name: string } {
    const { random, prefix } = this.#context
    const type = random.pick(['register', 'counter', 'list'] as const)
    const name = `${type}${random.below(2)}`
    const key = `${prefix}${name}:${Math.floor(this.#count(name, 1) / commandsPerKey)}`
    return { name, key, command: this.#command(onlyReads ? 'get' : random.pick(kinds[type])) }
  }

  #count(name: string, weight: number): number {
    const count = (this.#counts.get(name) ?? 0) + weight
    this.#counts.set(name, count)
    return count
  }

  #command(kind: SentCommand['command']['kind']): SentCommand['command'] {
    if (kind === 'get' || kind === 'delete') return { kind }
    return kind === 'increment' ? { kind, by: 1 } : { kind, value: `v${++this.#written};` }
  }
}
