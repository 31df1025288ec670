import { SeededRandom } from '@caskade/engine/testing'
import { Coordination } from '../coordination/coordination.js'
import { coordinationType } from '../coordination/coordination-format.js'
import { createTopology } from '../coordination/create-topology.js'
import { defaultProposerConfig } from '../coordination/proposer.js'
import type { TopologyChange } from '../coordination/topology-change.js'
import type { ChangeResult } from '../coordination/topology-change-request.js'
import { storedTopology } from '../coordination/topology-exchange.js'
import { encodeTopology } from '../coordination/topology-format.js'
import type { Topology } from '../port/topology.js'
import { waitsForSync } from '../wire/message-type.js'
import { deliver } from './deliver.js'
import { ModelReplicaStore } from './model-replica-store.js'

export interface Faults {
  readonly loss: number
  readonly duplicate: number
  readonly delayMaxMs: number
  /** Probability that a node crashes, per 10 ms. */
  readonly crash: number
  /** Probability that a node's writes become durable, per ms. */
  readonly sync: number
}

/** A topology change as its caller saw it. */
export interface ObservedChange {
  readonly change: TopologyChange
  readonly beganAtMs: number
  endedAtMs: number
  result: ChangeResult | undefined
}

const hex = (n: number) => n.toString(16).padStart(16, '0')

interface Process {
  readonly coordination: Coordination
  readonly unsent: { lsn: number; deliver: () => void }[]
}

/**
 * Simulates only the topology consensus (`Coordination`) of several nodes, over an unreliable network. Time advances in
 * steps of 1 ms, and all randomness comes from one seed.
 */
export class CoordinationWorld {
  nowMs = 0
  readonly nodes: number
  readonly changes: ObservedChange[] = []
  /** For each epoch, the encoded topologies that nodes have adopted. More than one per epoch is a violation. */
  readonly topologies = new Map<number, Set<string>>()
  readonly #stores: ModelReplicaStore[] = []
  readonly #processes: (Process | undefined)[] = []
  readonly #boots: number[] = []
  readonly #numbers: number[] = []
  #wire: { atMs: number; to: number; from: number; epoch: number; type: number; body: Uint8Array }[] = []
  readonly #random: () => number
  readonly #first: Topology
  faults: Faults

  constructor(seed: number, nodes: number, faults: Faults) {
    const random = new SeededRandom(seed)
    this.#random = () => random.next()
    this.faults = faults
    this.nodes = nodes
    this.#first = createTopology({
      nodes: Array.from({ length: nodes }, (_, i) => ({ id: hex(i + 1), host: `${i}`, zone: '', address: '' })),
      partitions: 1,
    })
    for (let member = 1; member <= nodes; member++) {
      this.#stores[member] = new ModelReplicaStore()
      this.#boots[member] = 0
      this.#numbers[member] = member
      this.#start(member)
    }
  }

  /** Returns the node's topology, or `undefined` while the node is down. */
  topologyOf(member: number): Topology | undefined {
    return this.#processes[member]?.coordination.topology
  }

  random(below: number): number {
    return Math.floor(this.#random() * below)
  }

  change(member: number, change: TopologyChange, timeoutMs: number): void {
    const seen: ObservedChange = {
      change,
      beganAtMs: this.nowMs,
      endedAtMs: Number.POSITIVE_INFINITY,
      result: undefined,
    }
    this.changes.push(seen)
    const id = hex(this.changes.length)
    const done = (result: ChangeResult) => {
      seen.result = result
      seen.endedAtMs = this.nowMs
    }
    this.#processes[member]?.coordination.change(change, id, this.nowMs + timeoutMs, done, this.#now())
  }

  /** Gives the node an empty disk. The node restarts as a different member. */
  wipe(member: number): void {
    this.#processes[member] = undefined
    this.#stores[member]!.wipe()
    this.#numbers[member] = 1000 + member
  }

  /** Crashes the node, losing writes that are not durable. The node restarts within 20 ms. */
  crash(member: number): void {
    this.#processes[member] = undefined
    this.#stores[member]!.crash()
  }

  run(ms: number): void {
    for (let end = this.nowMs + ms; this.nowMs < end;) {
      this.nowMs++
      const due = this.#wire.filter(({ atMs }) => atMs <= this.nowMs)
      this.#wire = this.#wire.filter(({ atMs }) => atMs > this.nowMs)
      for (const { from, to, epoch, type, body } of due) {
        const coordination = this.#processes[to]?.coordination
        coordination?.onNewerEpoch(hex(from), epoch, this.#now())
        deliver(body, (bytes) => coordination?.receive(hex(from), type, bytes, this.#now()))
      }
      for (let member = 1; member <= this.nodes; member++) this.#turn(member)
    }
  }

  #turn(member: number): void {
    if (this.nowMs % 10 === 0 && this.#random() < this.faults.crash) {
      this.crash(member)
    }
    if (this.#processes[member] === undefined) {
      if (this.nowMs % 20 === 0) this.#start(member)
      return
    }
    const process = this.#processes[member]!
    const store = this.#stores[member]!
    process.coordination.onTimer(this.#now())
    // Send periodic frames that carry the epoch, as membership probes do in a real node.
    if (this.nowMs % 200 === 0)
      this.#post(member, 1 + this.random(this.nodes), coordinationType.hello, new Uint8Array(0))
    if (this.#random() < this.faults.sync) {
      store.sync()
      store.becomeDurable()
    }
    while (process.unsent.length > 0 && process.unsent[0]!.lsn <= store.durableTicket) process.unsent.shift()!.deliver()
    process.coordination.onDurable(this.#now())
  }

  #start(member: number): void {
    const store = this.#stores[member]!
    store.slow = true
    const unsent: Process['unsent'] = []
    const process: Process = {
      unsent,
      coordination: new Coordination({
        identity: { clusterId: hex(1), id: hex(member), member: this.#numbers[member]!, incarnation: 1 },
        boot: ++this.#boots[member]!,
        topology: this.#storedTopology(member),
        store,
        send: (to, type, body) => {
          const deliver = () => this.#post(member, Number.parseInt(to, 16), type, body)
          if (waitsForSync(type)) unsent.push({ lsn: store.ticket, deliver })
          else deliver()
          return true
        },
        sink: { send: () => {}, reply: () => {}, event: () => {} },
        random: this.#random,
        config: defaultProposerConfig,
        adopt: (topology) => this.#adopted(topology),
      }),
    }
    this.#processes[member] = process
  }

  /** Returns the topology on the node's disk, or else the initial topology from its configuration. */
  #storedTopology(member: number): Topology {
    return storedTopology(this.#stores[member]!) ?? this.#first
  }

  #adopted(topology: Topology): void {
    const bytes = Buffer.from(encodeTopology(topology)).toString('latin1')
    const known = this.topologies.get(topology.epoch)
    if (known === undefined) this.topologies.set(topology.epoch, new Set([bytes]))
    else known.add(bytes)
  }

  #post(from: number, to: number, type: number, body: Uint8Array): void {
    const { loss, duplicate, delayMaxMs } = this.faults
    if (this.#random() < loss) return
    const copies = this.#random() < duplicate ? 2 : 1
    const epoch = this.topologyOf(from)?.epoch ?? 0
    for (let i = 0; i < copies; i++)
      this.#wire.push({ atMs: this.nowMs + 1 + this.random(delayMaxMs), from, to, epoch, type, body })
  }

  #now() {
    return { monotonicMs: this.nowMs, wallMs: this.nowMs }
  }
}
