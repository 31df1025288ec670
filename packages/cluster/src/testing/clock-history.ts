import { SeededRandom } from '@caskade/engine/testing'
import { createTopology } from '../coordination/create-topology.js'
import { ClusterClock } from '../health/cluster-clock.js'
import { Health } from '../health/health.js'
import type { MemberNumber } from '../port/identity.js'
import type { Now } from '../port/now.js'
import type { Topology } from '../port/topology.js'
import { Violation } from './checked-partition.js'
import { ModelReplicaStore } from './model-replica-store.js'

/** The modules under test: the real ones, or copies with a deliberate bug. */
export interface ClockModules {
  readonly ClusterClock: typeof ClusterClock
  readonly Health: typeof Health
}

interface ClockNode {
  readonly number: MemberNumber
  /** The error of the machine's wall clock. */
  errorMs: number
  clock: ClusterClock
  health: Health
}

const beginMs = 1_800_000_000_000
const latencyMsMax = 10
const errorMsMax = 2 * latencyMsMax

/**
 * A test cluster whose nodes only exchange health reports and clock samples. Whenever a node reads its clock, the test
 * checks that it gets the true time.
 */
class ClockCluster {
  readonly nodes: readonly ClockNode[]
  readonly #random: SeededRandom
  readonly #modules: ClockModules
  readonly #topology: Topology
  /** Pending message deliveries, by arrival time. */
  readonly #arrivals = new Map<number, (() => void)[]>()
  #nowMs = 0

  constructor(count: number, random: SeededRandom, modules: ClockModules) {
    const labels = Array.from({ length: count }, (_, i) => ({ id: `${i + 1}`, host: `${i}`, zone: '', address: '' }))
    this.#random = random
    this.#modules = modules
    this.#topology = createTopology({ nodes: labels, partitions: 1 })
    this.nodes = labels.map((_, i) => ({ number: i + 1, errorMs: 0 }) as ClockNode)
    for (const node of this.nodes) this.start(node)
  }

  start(node: ClockNode): void {
    const { number } = node
    node.clock = new this.#modules.ClusterClock({
      wallMs: () => beginMs + this.#nowMs + node.errorMs,
      monotonicMs: () => this.#nowMs,
    })
    node.clock.distrust()
    const send = (to: string, type: number, body: Uint8Array): boolean => {
      const [receiver, atMs] = [this.nodes[Number(to) - 1]!, this.#nowMs + 1 + this.#random.below(latencyMsMax)]
      const deliver = () => receiver.health.receive(`${number}`, type, body, this.#read(receiver), number)
      this.#arrivals.set(atMs, [...(this.#arrivals.get(atMs) ?? []), deliver])
      return true
    }
    const deps = { self: number, clock: node.clock, topology: () => this.#topology, store: new ModelReplicaStore() }
    node.health = new this.#modules.Health({ ...deps, send, event: () => {}, changed: () => {} }, this.#read(node))
  }

  jump(node: ClockNode, toErrorMs: number): void {
    node.errorMs = toErrorMs
    this.#read(node)
  }

  run(ms: number): void {
    for (const endMs = this.#nowMs + ms; this.#nowMs < endMs; ) {
      this.#nowMs++
      for (const deliver of this.#arrivals.get(this.#nowMs) ?? []) deliver()
      this.#arrivals.delete(this.#nowMs)
      for (const node of this.nodes) node.health.onTimer(this.#read(node))
    }
  }

  #read({ number, clock }: ClockNode): Now {
    const wallMs = clock.now()
    const errorMs = wallMs - beginMs - this.#nowMs
    // A starting node's time is only a lower bound, so it may be behind but not ahead.
    if ((clock.isKnown ? Math.abs(errorMs) : errorMs) > errorMsMax)
      throw new Violation(`after ${this.#nowMs} ms, the time of member ${number} is off by ${errorMs} ms`)
    return { monotonicMs: this.#nowMs, wallMs }
  }
}

/**
 * Runs a random scenario in which the wall clocks of a minority of nodes jump several times in a row, before or after
 * the peers have responded about the previous jump. Throws a `Violation` if a node uses a wrong time, or if the health
 * checks do not flag exactly the wrong clocks.
 */
export function runClockHistory(seed: number, modules: ClockModules = { ClusterClock, Health }): void {
  const random = new SeededRandom(seed)
  const cluster = new ClockCluster(random.pick([3, 5]), random, modules)
  const { nodes } = cluster
  const expectVerdicts = (): void => {
    cluster.run(2500)
    for (const { number, errorMs, health } of nodes)
      if (health.clocks.isWrong !== (errorMs !== 0))
        throw new Violation(`member ${number} misjudges its clock, which is off by ${errorMs} ms`)
  }
  expectVerdicts()
  for (let round = 0; round < 2; round++) {
    const minority = random.shuffled(nodes).slice(0, nodes.length >> 1)
    for (let jumps = random.between(2, 6); jumps > 0; jumps--) {
      const node = random.pick(minority)
      cluster.jump(node, random.pick([-1, 1]) * random.pick([0, 3000, 60_000, 86_400_000]))
      if (random.chance(0.1)) cluster.start(node)
      cluster.run(random.pick([0, 1, 8, 50, 1500]))
    }
    expectVerdicts()
    for (const node of minority) cluster.jump(node, 0)
    expectVerdicts()
  }
}
