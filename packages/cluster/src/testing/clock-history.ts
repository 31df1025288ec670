import { SeededRandom } from '@caskade/engine/testing'
import { createTopology } from '../coordination/create-topology.js'
import { ClusterClock } from '../health/cluster-clock.js'
import { Health } from '../health/health.js'
import type { MemberNumber } from '../port/identity.js'
import { type Now, requestTimeOf } from '../port/now.js'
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
  isUp: boolean
  /** The lower bound of the time that its journal gives. */
  journalMs: number
  /** Whether it may use a time that is behind, because nothing that it knows contradicts its clock. */
  mayLag: boolean
  clock: ClusterClock
  health: Health
}

const beginMs = 1_800_000_000_000
const latencyMsMax = 10
const errorMsMax = 2 * latencyMsMax
/** How far repeated power losses have moved the journals ahead, if at all. */
const journalLeadMs = 25_000
const dayMs = 86_400_000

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
    this.nodes = labels.map((_, i) => ({ number: i + 1, errorMs: 0, journalMs: 0, mayLag: false }) as ClockNode)
    for (const node of this.nodes) this.start(node)
  }

  start(node: ClockNode): void {
    const { number } = node
    node.clock = new this.#modules.ClusterClock({
      wallMs: () => beginMs + this.#nowMs + node.errorMs,
      monotonicMs: () => this.#nowMs,
    })
    node.clock.distrust()
    node.clock.lowerBoundMs = node.journalMs
    node.isUp = true
    const send = (to: string, type: number, body: Uint8Array): boolean => {
      const [receiver, atMs] = [this.nodes[Number(to) - 1]!, this.#nowMs + 1 + this.#random.below(latencyMsMax)]
      const deliver = () =>
        receiver.isUp && receiver.health.receive(`${number}`, type, body, this.#read(receiver), number)
      this.#arrivals.set(atMs, [...(this.#arrivals.get(atMs) ?? []), deliver])
      return true
    }
    const deps = { self: number, clock: node.clock, topology: () => this.#topology, store: new ModelReplicaStore() }
    node.health = new this.#modules.Health(
      { ...deps, send, journalMs: () => node.journalMs, event: () => {}, changed: () => {} },
      this.#read(node),
    )
  }

  jump(node: ClockNode, toErrorMs: number): void {
    node.errorMs = toErrorMs
    this.#read(node)
  }

  run(ms: number): void {
    for (const endMs = this.#nowMs + ms; this.#nowMs < endMs;) {
      this.#nowMs++
      for (const deliver of this.#arrivals.get(this.#nowMs) ?? []) deliver()
      this.#arrivals.delete(this.#nowMs)
      for (const node of this.nodes) if (node.isUp) node.health.onTimer(this.#read(node))
    }
  }

  get trueMs(): number {
    return beginMs + this.#nowMs
  }

  /** Returns whether a multi-master request may start. One that needs a peer must then get the true time. */
  request(node: ClockNode, needsPeer: boolean): boolean {
    if (!node.health.admitRequest(needsPeer, this.#read(node))) return false
    const errorMs = requestTimeOf(this.#read(node)) - this.trueMs
    const mayUseOwnClock = node.mayLag || (!needsPeer && !node.clock.isKnown)
    if (Math.abs(errorMs) > errorMsMax && !(mayUseOwnClock && errorMs === node.errorMs))
      throw new Violation(`after ${this.#nowMs} ms, a request at member ${node.number} is off by ${errorMs} ms`)
    return true
  }

  #read({ number, clock, journalMs, mayLag }: ClockNode): Now {
    const wallMs = clock.now()
    const errorMs = wallMs - this.trueMs
    // A starting node's time is only a lower bound, so it may be behind, but ahead only as far as its journal is.
    const aheadMsMax = errorMsMax + (!clock.isKnown && journalMs > 0 ? journalLeadMs : 0)
    if (errorMs > aheadMsMax || (clock.isKnown && !mayLag && errorMs < -errorMsMax))
      throw new Violation(`after ${this.#nowMs} ms, the time of member ${number} is off by ${errorMs} ms`)
    return { monotonicMs: this.#nowMs, wallMs, guessMs: clock.guessMs }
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

/**
 * Runs a random scenario in which all nodes restart one after the other, one of them with a wrong clock, and get
 * requests all along. Throws a `Violation` if that clock affects anything but the requests that need no peer, or if a
 * node waits although it could serve.
 */
export function runRestartHistory(seed: number, modules: ClockModules = { ClusterClock, Health }): void {
  const random = new SeededRandom(seed)
  const cluster = new ClockCluster(random.pick([3, 5]), random, modules)
  const { nodes } = cluster
  const wrong = random.pick(nodes)
  const journalMs = cluster.trueMs + random.pick([-60_000, -5000, journalLeadMs])
  for (const node of nodes) Object.assign(node, { isUp: false, journalMs })
  cluster.run(100)
  wrong.errorMs = random.pick([-1, 1]) * random.pick([3_600_000, dayMs])
  // It has been down for longer than its clock is behind.
  wrong.mayLag = wrong.errorMs < 0 && random.chance(0.5)
  if (wrong.mayLag) wrong.journalMs -= 2 * dayMs
  const others = random.shuffled(nodes.filter((node) => node !== wrong))
  for (const [index, starting] of others.toSpliced(random.pick([0, 0, 1]), 0, wrong).entries()) {
    cluster.start(starting)
    const up = nodes.filter(({ isUp }) => isUp)
    const hasMajority = 2 * up.length > nodes.length
    const durationMs = random.pick([0, 300, 6000, 6000])
    for (let ms = 0; ms < durationMs; ms += 50) {
      cluster.run(50)
      // Once both know the time, the node follows a peer's partitions.
      if (wrong.isUp && wrong.clock.isKnown && up.some((node) => node !== wrong && node.clock.isKnown))
        wrong.journalMs = Math.max(wrong.journalMs, cluster.trueMs - 10_000)
      if (hasMajority && ms >= 5000) wrong.mayLag &&= !wrong.isUp
      for (const node of up) {
        const [alone, withPeer] = [cluster.request(node, false), cluster.request(node, true)]
        if (alone && node === starting && ms < 400 && !node.clock.isKnown)
          throw new Violation(`member ${node.number} has not given its peers time to answer`)
        const isLate = ms >= 2500 && ((index > 0 && !withPeer) || (hasMajority && !node.clock.isKnown))
        if (isLate || (ms >= 500 && !alone)) throw new Violation(`member ${node.number} still waits after ${ms} ms`)
      }
    }
  }
}
