import { SeededRandom } from '@caskade/engine/testing'
import { createTopology } from '../coordination/create-topology.js'
import type { TopologyChange } from '../coordination/topology-change.js'
import type { ChangeResult } from '../coordination/topology-change-request.js'
import type { ClusterClock } from '../health/cluster-clock.js'
import { CoordinatedNode, defaultCoordinatedNodeConfig } from '../node/coordinated-node.js'
import type { ClientRequest } from '../port/client-request.js'
import type { NodeId } from '../port/identity.js'
import { defaultNodeConfig, type NodeConfig } from '../port/node-config.js'
import type { Now } from '../port/now.js'
import type { Result, ValueResult } from '../port/result.js'
import type { Topology } from '../port/topology.js'
import { defaultStrongConfig, type StrongConfig } from '../strong/journal/strong-deps.js'
import type { StrongOptions } from '../strong/partitions/strong-partitions.js'
import { deliver } from './deliver.js'
import { ModelJournalStorage, ModelStrongStore } from './model-journal.js'
import { ModelReplicaStore } from './model-replica-store.js'
import { idOf, succeeded, text, valuesOf } from './small-cluster.js'

const clusterId = '00c1a57e00000001'

interface Machine {
  node: CoordinatedNode | undefined
  store: ModelReplicaStore
  readonly clock: ClusterClock | undefined
  readonly strong: ReturnType<typeof emptyStrongOptions>
}

/**
 * A test cluster of complete `CoordinatedNode`s in virtual time, numbered from 1. A network frame takes `frameMs`, and
 * is lost only if `link` returns false.
 */
export class CoordinatedCluster {
  nowMs = 1000
  readonly events: string[] = []
  readonly results = new Map<number, Result>()
  readonly changes = new Map<number, ChangeResult>()
  readonly first: Topology
  link: (from: number, to: number) => boolean = () => true
  frameMs = 1
  /** How far each node's wall clock is ahead. */
  readonly clockErrorsMs = new Map<number, number>()
  readonly #machines: Machine[] = []
  #wire: { from: number; to: number; frame: Uint8Array; atMs: number }[] = []
  #ids = 0
  readonly #random = new SeededRandom(1)

  readonly #isStrong: boolean
  readonly #config: StrongConfig
  readonly #nodeConfig: NodeConfig

  /** Starts `nodes` nodes, which create the cluster. */
  constructor(
    nodes: number,
    { partitions = 4, strong = false, config = defaultStrongConfig, nodeConfig = defaultNodeConfig } = {},
  ) {
    this.#nodeConfig = nodeConfig
    this.#config = config
    this.#isStrong = strong
    this.first = createTopology({
      nodes: Array.from({ length: nodes }, (_, i) => ({ id: idOf(i + 1), ...labels(i + 1) })),
      partitions,
      strong,
    })
    for (let number = 1; number <= nodes; number++) this.start(number, { create: this.first })
  }

  node(number: number): CoordinatedNode {
    return this.#machines[number]!.node!
  }

  store(number: number): ModelReplicaStore {
    return this.#machines[number]!.store
  }

  journal(number: number): ModelJournalStorage {
    return this.#machines[number]!.strong.storage
  }

  /** Copies the node's disk. The returned function puts the copy back, after which the node must restart. */
  snapshot(number: number): () => void {
    const { store, strong } = this.#machines[number]!
    const restores = [store, strong.storage, strong.store].map((each) => each.snapshot())
    return () => {
      for (const restore of restores) restore()
    }
  }

  /** Sends a request for the bucket `b` to a node, and waits for the result. */
  send(number: number, fields: Partial<ClientRequest>): Result {
    const id = ++this.#ids
    const request = { id, bucket: 'b', deadlineMs: this.nowMs + 2000, ...fields } as ClientRequest
    this.node(number).request(request, this.#nowAt(number))
    this.node(number).tick(this.#nowAt(number))
    this.run(3000, () => this.results.has(id))
    return this.results.get(id)!
  }

  put(number: number, key: string, value: string, more: object = {}): ValueResult {
    return succeeded(this.send(number, { type: 'put', key: text(key), value: text(value), ...more }))
  }

  get(number: number, key: string, more: object = {}): string[] {
    return valuesOf(this.send(number, { type: 'get', key: text(key), ...more }))
  }

  /** Starts a node on its previous store, or on `options.store`. With `clock`, it runs health checks. */
  start(
    number: number,
    options: { create?: Topology; store?: ModelReplicaStore; address?: string; clock?: ClusterClock } = {},
  ): void {
    const store = options.store ?? this.#machines[number]?.store ?? new ModelReplicaStore()
    const before = this.#machines[number]
    const machine: Machine = {
      store,
      clock: options.clock,
      node: undefined,
      strong: before?.store === store ? before.strong : emptyStrongOptions(this.#config),
    }
    this.#machines[number] = machine
    machine.node = new CoordinatedNode({
      clusterId,
      id: idOf(number),
      ...labels(number),
      ...(options.address === undefined ? {} : { address: options.address }),
      config: { ...defaultCoordinatedNodeConfig, node: this.#nodeConfig },
      random: () => this.#random.next(),
      store,
      health: options.clock && { clock: options.clock },
      seeds: this.first.members.map(({ id }) => id),
      ...(options.create === undefined ? {} : { create: options.create }),
      sink: {
        send: (to: NodeId, frame) => this.#send(number, Number.parseInt(to, 16), frame),
        reply: (id, result) => this.results.set(id, result),
        changed: (id, result) => this.changes.set(id, result),
        adopted: () => {},
        event: (name, details) => this.events.push(`${number} ${name} ${JSON.stringify(details)}`),
      },
      ...(this.#isStrong && { strong: machine.strong }),
    })
  }

  /** Crashes the node. Writes that are not durable are lost. */
  crash(number: number): void {
    const machine = this.#machines[number]!
    machine.store.crash()
    machine.node = undefined
  }

  /** Changes the topology through a node, and waits for the result. */
  change(number: number, change: TopologyChange): ChangeResult {
    const id = ++this.#ids
    this.node(number).change({ id, change, deadlineMs: this.nowMs + 5000 }, this.now)
    this.run(6000, () => this.changes.has(id))
    return this.changes.get(id)!
  }

  run(ms: number, done: () => boolean = () => false): void {
    for (const end = this.nowMs + ms; this.nowMs < end && !done(); this.nowMs++) {
      const due = this.#wire.filter(({ atMs }) => atMs <= this.nowMs)
      this.#wire = this.#wire.filter(({ atMs }) => atMs > this.nowMs)
      for (const { from, to, frame } of due)
        deliver(frame, (bytes) => this.#machines[to]?.node?.receive(idOf(from), bytes, this.#nowAt(to)))
      const arrived = new Set(due.map(({ to }) => to))
      for (const [number, machine] of this.#machines.entries())
        if (machine?.node !== undefined && (arrived.has(number) || machine.node.wakeAtMs <= this.nowMs))
          machine.node.tick(this.#nowAt(number))
    }
  }

  /** Simulates a stall of the machine that hosts all nodes: time passes, but no node runs and no frame advances. */
  pause(ms: number): void {
    this.nowMs += ms
    for (const sent of this.#wire) sent.atMs += ms
  }

  #send(from: number, to: number, frame: Uint8Array): void {
    if (this.link(from, to)) this.#wire.push({ from, to, frame, atMs: this.nowMs + this.frameMs })
  }

  #nowAt(number: number): Now {
    const { now } = this
    const clock = this.#machines[number]?.clock
    if (clock !== undefined) return { ...now, wallMs: clock.now(), guessMs: clock.guessMs }
    return { ...now, wallMs: now.wallMs + (this.clockErrorsMs.get(number) ?? 0) }
  }

  get now(): Now {
    return { monotonicMs: this.nowMs, wallMs: 1_700_000_000_000 + this.nowMs }
  }
}

const labels = (number: number) => ({ host: `host${number}`, zone: '', address: `address${number}` })

/** Runs a test command. The command's bytes are the key to write, or empty for a read. */
const putKey: StrongOptions['run'] = (store, key) => {
  if (key.length > 0) store.putSync(key, key)
  return new Uint8Array()
}

function emptyStrongOptions(
  config: StrongConfig,
): StrongOptions & { storage: ModelJournalStorage; store: ModelStrongStore } {
  const storage = new ModelJournalStorage()
  const store = new ModelStrongStore(storage)
  return { config, storage, store, run: putKey }
}
