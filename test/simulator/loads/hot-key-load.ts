import type { ReadSharing } from '@caskade/cluster/internal'
import {
  checkLinearizability,
  describeConflict,
  type KeyCommand,
  type KeyOperation,
} from '@caskade/cluster/internal/checking'
import type { SeededRandom } from '@caskade/engine/testing'
import type { Plan } from '../plans/plan.js'
import { randomStream } from '../world/random-stream.js'
import type { CommandAnswered } from '../world/simulated-node.js'
import type { World } from '../world/world.js'
import { runCommand } from './strong-load.js'

/** The plan must have strong partitions. */
export const withHotKey = (plan: Plan): Plan => ({
  ...plan,
  strong: { ...plan.strong!, hasHotKey: true },
  features: [...plan.features, 'hot key'],
})

/** A third of the runs with strong partitions. */
export const hasHotKey = ({ seed, strong }: Plan): boolean =>
  strong !== undefined && randomStream(seed, 'has hot key').chance(1 / 3)

/** Shares the reads of this load and of `StrongLoad`. */
export const readSharing: ReadSharing = {
  accepts: ({ bytes, start, end }) => Buffer.from(bytes.subarray(start, end)).includes('"kind":"get"'),
}

const pipelinesPerBurst = 5
/** A new key becomes hot after this many writes, so that values and histories stay short. */
const writesPerKey = 20

/**
 * Clients that send bursts of pipelines for one key, mostly through the same node, so that their reads are shared. All
 * operations must be linearizable, and each pipeline must run in order.
 */
export class HotKeyLoad {
  readonly #world: World
  readonly #partitions: number
  readonly #random: SeededRandom
  readonly #pipelines: KeyOperation[][] = []
  #written = 0
  #running = 0
  #isStopped = false
  /** The most reads that the processes of a moment have shared. */
  sharedReads = 0

  constructor(world: World, partitions: number) {
    this.#world = world
    this.#partitions = partitions
    this.#random = randomStream(world.options.seed, 'hot key load')
    this.#burst()
  }

  stop(): void {
    this.#isStopped = true
  }

  #burst(): void {
    const [world, random] = [this.#world, this.#random]
    const counts = world.nodes.map(({ process }) => process?.strong?.sharedReads ?? 0)
    this.sharedReads = Math.max(
      this.sharedReads,
      counts.reduce((sum, count) => sum + count),
    )
    if (this.#isStopped) return
    const keyNumber = Math.floor(this.#written / writesPerKey)
    // As in `StrongLoad`, the first character of a key is its partition.
    const key = `${String.fromCharCode(keyNumber % this.#partitions)}hot${keyNumber}`
    const busyNode = random.below(world.nodes.length)
    const spreadMs = random.pick([0, 1, 5, 20])
    for (let i = 0; i < pipelinesPerBurst; i++) {
      const node = random.chance(0.7) ? busyNode : random.below(world.nodes.length)
      // A reply that is still on its way to the busy node is too old for a read that follows an acknowledged write.
      const onWritten = () => this.#isStopped || this.#pipeline(busyNode, key)
      world.after(random.next() * spreadMs, () => this.#pipeline(node, key, random.chance(0.5) ? onWritten : undefined))
    }
    world.after(random.next() * 500, () => this.#burst())
  }

  /** Sends the pipeline of a new client. Without `onWritten`, it only reads. */
  #pipeline(nodeIndex: number, key: string, onWritten?: () => void): void {
    const [world, random] = [this.#world, this.#random]
    const timeoutMs = random.pick([300, 1000, 3000])
    const here = { key: Buffer.from(key, 'latin1'), run: runCommand }
    const pipeline: KeyOperation[] = []
    const client = this.#pipelines.push(pipeline)
    for (let place = 0, count = random.between(1, 5); place < count; place++) {
      const writes = onWritten !== undefined && random.chance(0.5)
      const command: KeyCommand = writes ? { kind: 'append', value: `v${++this.#written};` } : { kind: 'get' }
      const operation = { client, key, command, invokedAt: world.nowMs }
      const answered: CommandAnswered = (outcome, reply) => {
        this.#running--
        if (outcome === 'ok')
          pipeline[place] = {
            ...operation,
            answeredAt: world.nowMs,
            result: JSON.parse(Buffer.from(reply!).toString()),
          }
        else if (writes && (outcome === undefined || outcome === 'uncertain')) pipeline[place] = operation
        if (writes && outcome === 'ok') onWritten!()
      }
      const bytes = Buffer.from(JSON.stringify({ key, command }), 'latin1')
      if (world.nodes[nodeIndex]!.command(key.charCodeAt(0), bytes, writes, timeoutMs, answered, here, client))
        this.#running++
    }
  }

  /** Call it well after `stop`. */
  check(): string[] {
    const { strongLog, network } = this.#world
    const pipelines = this.#pipelines.map((pipeline) =>
      pipeline.filter(({ key }) => !strongLog.lost.has(key.charCodeAt(0))),
    )
    const failures = network.counts.reordered > 0 ? [] : pipelines.flatMap(disorderOf)
    if (this.#running > 0) failures.push(`${this.#running} commands for a hot key have no answer`)
    const { verdict, conflict } = checkLinearizability(pipelines.flat())
    if (verdict === 'violation') failures.push(`a hot key is not linearizable:\n${describeConflict(conflict)}`)
    return failures
  }
}

/** A read must see all that its pipeline has read or surely written before, and nothing that it writes later. */
function disorderOf(pipeline: readonly KeyOperation[]): string[] {
  return pipeline.flatMap(({ client, command, result }, place) => {
    if (command.kind !== 'get') return []
    const value = String(result ?? '')
    const isInOrder = pipeline.every((other, otherPlace) => {
      if (other.command.kind !== 'append') return otherPlace >= place || value.startsWith(String(other.result ?? ''))
      const isSeen = value.includes(other.command.value)
      return otherPlace > place ? !isSeen : isSeen || other.answeredAt === undefined
    })
    return isInOrder ? [] : [`read ${place} of client ${client} is out of order: ${JSON.stringify(pipeline)}`]
  })
}
