import { SeededRandom } from '@caskade/engine/testing'
import { createTopology } from '../coordination/create-topology.js'
import { storedKey } from '../multi-master/replication/stored-key.js'
import { MultiMasterNode } from '../node/multi-master-node.js'
import type { ClientRequest } from '../port/client-request.js'
import type { NodeId } from '../port/identity.js'
import type { Verdict } from '../port/liveness.js'
import { defaultNodeConfig, type NodeConfig } from '../port/node-config.js'
import type { NodeSink } from '../port/node-sink.js'
import type { Now } from '../port/now.js'
import { lww } from '../port/resolution.js'
import type { KeyResult, Result, ValueResult } from '../port/result.js'
import type { Bucket, Topology } from '../port/topology.js'
import { deliver } from './deliver.js'
import { ModelReplicaStore } from './model-replica-store.js'

interface InFlight {
  from: number
  to: number
  frame: Uint8Array
  atMs: number
}

export interface SmallClusterOptions {
  nodes?: number
  replicas?: readonly number[]
  buckets?: readonly Bucket[]
  config?: Partial<NodeConfig>
  /** Writes become durable only when the test calls `becomeDurable`. */
  slowStores?: boolean
}

export const defaultBucket: Bucket = { name: 'b', number: 0, n: 3, r: 2, w: 2, resolution: lww }
export const siblingsBucket: Bucket = {
  name: 's',
  number: 1,
  n: 3,
  r: 2,
  w: 2,
  resolution: { rule: 'siblings', siblingsMax: 16 },
}

export const idOf = (member: number): NodeId => member.toString(16).padStart(16, '0')
export const text = (value: string) => new TextEncoder().encode(value)
export const valuesOf = (result: Result | undefined): string[] =>
  result?.status === 'ok' ? result.values.map(({ value }) => new TextDecoder().decode(value)) : []

export function succeeded(result: Result): ValueResult {
  if (result.status !== 'ok') throw new Error(`expected ok, not ${JSON.stringify(result)}`)
  return result
}

/**
 * A few multi-master nodes, numbered from 1, for tests with exact message sequences. Frames take 1 ms, and are lost if
 * `link` returns false. There is only one partition, so all keys have the same known replicas.
 */
export class SmallCluster {
  readonly nodes: MultiMasterNode[] = []
  readonly stores: ModelReplicaStore[] = []
  readonly events: string[] = []
  readonly results = new Map<number, Result>()
  readonly verdicts = new Map<number, Verdict>()
  /** The members for which `Liveness.isUnreachable` returns true. */
  readonly unreachable = new Set<number>()
  readonly sent: InFlight[] = []
  /** How far each member's wall clock is ahead. */
  readonly clockErrorsMs = new Map<number, number>()
  frames = 0
  nowMs = 1000
  wallMs = 1_700_000_000_000
  topology: Topology
  /** Returns false if messages from the first member to the second are lost. */
  link: (from: number, to: number) => boolean = () => true
  #ids = 0
  readonly #random = new SeededRandom(1)
  readonly #options: SmallClusterOptions

  constructor(options: SmallClusterOptions = {}) {
    this.#options = options
    const count = options.nodes ?? 3
    const nodes = Array.from({ length: count }, (_, i) => ({
      id: idOf(i + 1),
      host: `host${i + 1}`,
      zone: '',
      address: '',
    }))
    const claim = [options.replicas ?? [1, 2, 3].slice(0, count)]
    this.topology = {
      ...createTopology({ nodes, partitions: 1, buckets: options.buckets ?? [defaultBucket, siblingsBucket] }),
      claim,
      target: claim,
    }
    for (let member = 1; member <= count; member++) {
      const store = new ModelReplicaStore()
      store.slow = options.slowStores ?? false
      this.stores[member] = store
      this.start(member)
    }
  }

  now(member = 0): Now {
    return { monotonicMs: this.nowMs, wallMs: this.wallMs + (this.clockErrorsMs.get(member) ?? 0) }
  }

  /** Cuts off exactly these members and marks them dead. All other members are reconnected. */
  isolate(...members: number[]): void {
    this.link = (from, to) => !members.includes(from) && !members.includes(to)
    this.verdicts.clear()
    for (const member of members) this.verdicts.set(member, 'dead')
  }

  /** Starts a process on the member's store. */
  start(member: number): MultiMasterNode {
    const sink: NodeSink = {
      send: (peer, frame) => {
        const to = Number.parseInt(peer, 16)
        this.frames++
        if (this.link(member, to)) this.sent.push({ from: member, to, frame, atMs: this.nowMs + 1 })
      },
      reply: (id, result) => {
        if (this.results.has(id)) throw new Error(`request ${id} was answered twice`)
        this.results.set(id, result)
      },
      event: (name, details) => this.events.push(`${member} ${name} ${JSON.stringify(details)}`),
    }
    const node = new MultiMasterNode({
      identity: { clusterId: '00c1a57e00000001', id: idOf(member), member, incarnation: 1 },
      config: { ...defaultNodeConfig, repairIntervalMs: Number.POSITIVE_INFINITY, ...this.#options.config },
      random: () => this.#random.next(),
      store: this.stores[member]!,
      sink,
      topology: this.topology,
      liveness: {
        of: (id) => this.verdicts.get(Number.parseInt(id, 16)) ?? 'alive',
        isUnreachable: (other) => this.unreachable.has(other),
      },
    })
    this.nodes[member] = node
    return node
  }

  /** Crashes and restarts the member. Writes that are not durable, and frames in flight to the member, are lost. */
  crash(member: number): void {
    this.stores[member]!.crash()
    this.sent.splice(0, this.sent.length, ...this.sent.filter(({ to }) => to !== member))
    this.start(member)
  }

  /**
   * Sends a request to a member, and returns its id. By default the bucket is `b` and the deadline is in one second.
   */
  request(member: number, request: Partial<ClientRequest> & { type: ClientRequest['type'] }): number {
    const id = ++this.#ids
    const complete = { id, bucket: 'b', deadlineMs: this.nowMs + 1000, ...request } as ClientRequest
    this.nodes[member]!.request(complete, this.now(member))
    this.nodes[member]!.tick(this.now(member))
    return id
  }

  /** Runs the cluster until the request has been answered. */
  resultOf(id: number): Result {
    for (let i = 0; i < 5000 && !this.results.has(id); i++) this.run(1)
    const result = this.results.get(id)
    if (result === undefined) throw new Error(`request ${id} never ended`)
    return result
  }

  put(member: number, key: string, value: string, more: object = {}): KeyResult {
    return this.resultOf(
      this.request(member, { type: 'put', key: text(key), value: text(value), ...more }),
    ) as KeyResult
  }

  get(member: number, key: string, more: object = {}): KeyResult {
    return this.resultOf(this.request(member, { type: 'get', key: text(key), ...more })) as KeyResult
  }

  run(ms: number): void {
    for (let i = 0; i < ms; i++) {
      this.nowMs++
      this.wallMs++
      const due = this.sent.filter(({ atMs }) => atMs <= this.nowMs)
      this.sent.splice(0, this.sent.length, ...this.sent.filter(({ atMs }) => atMs > this.nowMs))
      for (const { from, to, frame } of due)
        deliver(frame, (bytes) => this.nodes[to]?.receive(idOf(from), bytes, this.now(to)))
      for (const [member, node] of this.nodes.entries()) node?.tick(this.now(member))
    }
  }

  /** The record in the member's own store. */
  stored(member: number, key: string, bucket = 0): Uint8Array | undefined {
    return this.stores[member]!.get(0, storedKey(bucket, text(key)))
  }

  adopt(topology: Topology, members: Iterable<number> = this.nodes.keys()): void {
    this.topology = topology
    for (const member of members) this.nodes[member]?.adoptTopology(topology, this.now())
  }
}
