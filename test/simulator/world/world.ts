import { createHash } from 'node:crypto'
import type { Bucket, FinalTopology, SeenChange, TopologySighting } from '@caskade/cluster/internal/checking'
import {
  type EngineBlockCheck,
  encodeTopology,
  type NodeId,
  requestMessagesIn,
  type Topology,
  type TopologyChange,
} from '@caskade/cluster/testing'
import { type Location, locationOf } from '../plans/plan.js'
import { ActorWatch } from './actor-watch.js'
import type { Disk } from './disk.js'
import { ModelDisk } from './disk.js'
import { type Link, linkOf, Network } from './network.js'
import type { NodeFactory } from './node-process.js'
import { PathCounter } from './path-counter.js'
import { randomStream } from './random-stream.js'
import { SimulatedNode, type Surroundings } from './simulated-node.js'
import { type Mechanism, Situations } from './situations.js'
import { StrongDisk } from './strong-disk.js'
import { StrongLog } from './strong-log.js'
import { type Task, TaskQueue } from './task-queue.js'
import type { Trace } from './trace.js'

export type MakeDisk = (world: World, index: number, onDurable: () => void) => Disk

/** Events that a fault can wait for. */
export type Milestone =
  | { readonly type: 'acknowledged'; readonly bucket: Bucket; readonly key: string }
  /** The first node has taken over a new topology. */
  | { readonly type: 'new-epoch' }
  /** A mechanism has begun a step that involves these nodes, and has not finished it. */
  | { readonly type: 'mechanism'; readonly name: Mechanism; readonly nodes: readonly number[] }

export interface WorldOptions {
  readonly seed: number
  readonly latencyMs: readonly [min: number, max: number]
  readonly syncMs: readonly [min: number, max: number]
  readonly factory: NodeFactory
  /** Indexes of the nodes that own a key. */
  readonly owners: (world: World, bucket: Bucket, key: string) => readonly number[]
  readonly makeDisk: MakeDisk
  /** Gets each block that a strong partition applies. */
  readonly blockCheck?: EngineBlockCheck | undefined
  /** Each node's monotonic clock runs faster or slower by up to this part. Absent: 0. */
  readonly clockDrift?: number
  /** See `Plan`. */
  readonly reportsDisconnects?: boolean
  readonly locations?: readonly Location[] | undefined
  readonly hasHealth?: boolean
  /** The plan contains the loss of a disk. */
  readonly losesDisks?: boolean
  readonly trace: Trace
}

export const modelDisk: MakeDisk = (world, index, onDurable) =>
  new ModelDisk(
    randomStream(world.options.seed, `disk ${index}`),
    world.options.syncMs,
    (delayMs, task) => world.after(delayMs, task),
    onDurable,
  )

/** Ids depend on the seed, so that every run has another ring. */
export function nodeIdOf(seed: number, index: number): NodeId {
  const random = randomStream(seed, `id ${index}`)
  return [0, 1].map(() => random.between(0, 0x1_0000_0000).toString(16).padStart(8, '0')).join('')
}

const reconnectMs = 50

/** A whole cluster on one thread, with a virtual clock. */
export class World {
  readonly options: WorldOptions
  readonly network: Network
  readonly nodes: SimulatedNode[] = []
  /** Errors that nodes have thrown. Each is a violation. */
  readonly failures: string[] = []
  /** Numbers of events that nodes have reported, by name. */
  readonly events: Record<string, number> = {}
  readonly strongLog = new StrongLog()
  /** By BUCKET/PARTITION: `give-up` says that writes may be lost there, if they began before this time. */
  readonly excusedUntilMs = new Map<string, number>()
  /** The periods of `leaderStalled`. A short one ends before the leader is replaced, and before its requests time out. */
  readonly stalls: { readonly fromMs: number; readonly toMs: number; readonly isShort: boolean }[] = []
  /** The periods in which a dead replica may have the only copy of a forgotten write, so that plain requests miss it. */
  readonly deadReplicas: [fromMs: number, toMs: number][] = []
  /** The topologies that were the newest at some time, each with the time at which it became so. */
  readonly newestTopologies: { readonly atMs: number; readonly topology: Topology }[] = []
  readonly situations: Situations = new Situations(this)
  readonly paths: PathCounter = new PathCounter()
  /** Called with each frame that is sent. */
  onFrame: ((frame: Uint8Array) => void) | undefined
  /** Called with each node that is added. */
  onNode: ((node: SimulatedNode) => void) | undefined
  readonly topologies: TopologySighting[] = []
  /** The newest topology that any node has taken over. */
  topology: Topology | undefined
  readonly changes: SeenChange[] = []
  /** Messages of multi-master requests that were sent. */
  requestMessages = 0
  endedProcesses = 0
  /** When the newest fault began. */
  lastFaultAtMs = Number.NEGATIVE_INFINITY
  /** Changes by faults that have not ended. */
  openChanges = 0
  /** How many members were told to leave. Counted only if `losesDisks` is set. */
  departures = 0
  /** Set by a task that has started promises. They are awaited before the next task. */
  hasPromises = false
  readonly #watchers = new Set<(milestone: Milestone) => void>()
  readonly #digests = new WeakMap<Topology, string>()
  readonly #queue = new TaskQueue()
  readonly #actors = new ActorWatch()
  readonly #byId = new Map<NodeId, SimulatedNode>()
  /** Links that have carried a frame since their sender last heard `disconnected`. */
  readonly #connected = new Set<Link>()
  /** When each link last had, or will have, a refusal reported. */
  readonly #refusedAtMs = new Map<Link, number>()
  #nowMs = 0
  /** A server has run, whose promises wait only for each other. */
  #hasSettled = false

  constructor(options: WorldOptions) {
    this.options = options
    this.network = new Network(options.seed, options.latencyMs)
  }

  get nowMs(): number {
    return this.#nowMs
  }

  get trace(): Trace {
    return this.options.trace
  }

  /** Adds a node without starting it. Its index is its place in `nodes`. */
  addNode(): SimulatedNode {
    const { seed, factory, makeDisk, blockCheck, syncMs, clockDrift = 0 } = this.options
    const index = this.nodes.length
    const id = nodeIdOf(seed, index)
    const identity = { clusterId: nodeIdOf(seed, -1), id, member: index + 1, incarnation: 1 }
    const node = new SimulatedNode(
      index,
      identity,
      (onDurable) => makeDisk(this, index, onDurable),
      (onDurable) =>
        new StrongDisk(
          randomStream(seed, `strong disk ${index}`),
          syncMs,
          (ms, task) => this.after(ms, task),
          onDurable,
          (partition, number, entry) => this.strongLog.applied(partition, number, entry),
        ),
      factory,
      randomStream(seed, `node ${index}`),
      this.#surroundings(this.trace),
    )
    node.clockSpeed = 1 + clockDrift * randomStream(seed, `clock speed ${index}`).pick([-1, 0, 1])
    if (blockCheck !== undefined)
      node.strongDisk.onBlock = (bytes, start, end) => {
        this.hasPromises = true
        const difference = blockCheck.differenceAfter(node.strongDisk.store, bytes, start, end)
        if (difference !== undefined) this.failures.push(`node ${index} at ${this.#nowMs.toFixed(3)}: ${difference}`)
      }
    this.nodes.push(node)
    this.#byId.set(id, node)
    this.onNode?.(node)
    return node
  }

  /** Calls `watcher` at each milestone. Returns a function that ends this. */
  watch(watcher: (milestone: Milestone) => void): () => void {
    this.#watchers.add(watcher)
    return () => this.#watchers.delete(watcher)
  }

  reached(milestone: Milestone): void {
    for (const watcher of this.#watchers) watcher(milestone)
  }

  locationOf(index: number): Location {
    return locationOf(this.options.locations, index)
  }

  nodeOf(id: NodeId): SimulatedNode {
    return this.#byId.get(id)!
  }

  /**
   * Changes the topology through a node, and adds the outcome to `changes`. There is no answer if the node is down or
   * crashes.
   */
  change(node: number, change: TopologyChange, changeId: string, timeoutMs: number): SeenChange {
    const bucket = change.type === 'createBucket' ? change.name : ''
    const seen: SeenChange = {
      bucket,
      beganAtMs: this.#nowMs,
      endedAtMs: Number.POSITIVE_INFINITY,
      outcome: 'uncertain',
      epoch: 0,
    }
    this.nodes[node]!.change(change, changeId, timeoutMs, (result) => {
      seen.endedAtMs = this.#nowMs
      if (result?.status === 'ok') {
        seen.outcome = 'ok'
        seen.epoch = result.epoch
      } else if (result !== undefined && result.code !== 'CASKADE_UNCERTAIN') seen.outcome = 'failed'
      this.trace.log(this.#nowMs, `node ${node}: change ${changeId} ${JSON.stringify(result)}`)
    })
    this.changes.push(seen)
    return seen
  }

  /** The present topology of each running node. */
  finalTopologies(): FinalTopology[] {
    return this.nodes.flatMap(({ index, process }) => {
      const topology = process?.topology
      if (topology === undefined) return []
      return [{ node: index, epoch: topology.epoch, buckets: topology.buckets.map(({ name }) => name) }]
    })
  }

  after(delayMs: number, task: Task): void {
    this.#queue.add(this.#nowMs + delayMs, task)
  }

  at(atMs: number, task: Task): void {
    this.#queue.add(Math.max(atMs, this.#nowMs), task)
  }

  /** Runs tasks up to `untilMs`, or until `done` returns true. */
  async run(untilMs: number, done: () => boolean = () => false): Promise<void> {
    while (!done()) {
      const { nextAtMs } = this.#queue
      if (nextAtMs > untilMs) {
        this.#nowMs = Math.max(this.#nowMs, untilMs)
        return
      }
      this.#nowMs = nextAtMs
      this.trace.time(nextAtMs)
      this.#queue.take()()
      if (this.hasPromises) {
        this.hasPromises = false
        await new Promise<void>((resolve) => setImmediate(resolve))
      } else if (this.#hasSettled) {
        this.#hasSettled = false
        // This also runs after all microtasks, and takes far less time.
        await new Promise<void>((resolve) => queueMicrotask(() => process.nextTick(resolve)))
      }
    }
  }

  #surroundings(trace: Trace): Surroundings {
    return {
      nowMs: () => this.#nowMs,
      after: (delayMs, task) => this.after(delayMs, task),
      settled: () => {
        this.#hasSettled = true
      },
      hasHealth: this.options.hasHealth === true,
      trace,
      ended: (node) => {
        this.endedProcesses++
        for (const other of this.nodes) if (other !== node) this.#disconnect(other, node)
      },
      turned: (node) => {
        this.situations.onTurn(node)
        this.paths.onTurn(node)
        const violation = this.#actors.onTurn(node.process, node.store?.durableTicket ?? 0)
        if (violation !== undefined) this.failures.push(`node ${node.index}: ${violation}`)
      },
      send: (from, to, frame) => this.#send(from, to, frame),
      failed: (node, error) => {
        const text = error instanceof Error ? (error.stack ?? error.message) : String(error)
        this.failures.push(`node ${node.index} at ${this.#nowMs.toFixed(3)}: ${text}`)
        this.trace.log(this.#nowMs, `node ${node.index} threw ${text}`)
      },
      adopted: (node, topology) => {
        if (topology.epoch > (this.topology?.epoch ?? 0)) {
          this.topology = topology
          this.newestTopologies.push({ atMs: this.#nowMs, topology })
          this.reached({ type: 'new-epoch' })
        }
        if (this.trace.isLogged) this.trace.log(this.#nowMs, `node ${node.index} adopts epoch ${topology.epoch}`)
        this.topologies.push({ node: node.index, epoch: topology.epoch, digest: this.#digest(topology) })
      },
      event: (node, event, details) => {
        // Counted apart: the checkers of multi-master buckets do not excuse a reported loss.
        const isOfBuckets = event === 'writes-may-be-lost' && String(details.reason).includes('multi-master')
        const name = isOfBuckets ? 'bucket-writes-may-be-lost' : event
        if (name === 'old-copy-detected' && !node.hasLostDisk)
          this.failures.push(`node ${node.index} takes its disk for an old copy, although it was never rolled back`)
        if (name === 'writes-may-be-lost') this.#recordLoss(Number(details.partition))
        if (name === 'writes-may-be-lost' && 'after' in details) this.strongLog.uncertain.add(Number(details.partition))
        this.situations.onEvent(node, name, details)
        this.events[name] = (this.events[name] ?? 0) + 1
        if (this.trace.isLogged) this.trace.log(this.#nowMs, `node ${node.index}: ${name} ${JSON.stringify(details)}`)
      },
    }
  }

  /** The checks excuse a partition that reports a loss. But one bad disk is no excuse, unless it had the only copy. */
  #recordLoss(partition: number): void {
    const harmed = this.nodes.filter(({ strongDisk }) => strongDisk.wasHarmed).length
    const hasOneReplica = this.topology!.rows[partition]!.some(({ owners }) => owners.length === 1)
    if (harmed < (hasOneReplica ? 1 : 2) && !this.strongLog.lost.has(partition))
      this.failures.push(`strong partition ${partition} reports a loss, although only ${harmed} disks were harmed`)
    this.strongLog.lost.add(partition)
  }

  /** Whether a plain request that ran during this time may have missed a forgotten write. */
  mayHaveMissedWrites(fromMs: number, toMs: number): boolean {
    return this.deadReplicas.some(([from, to]) => from < toMs && fromMs < to)
  }

  #digest(topology: Topology): string {
    let digest = this.#digests.get(topology)
    if (digest === undefined) {
      digest = createHash('sha256').update(encodeTopology(topology)).digest('hex').slice(0, 16)
      this.#digests.set(topology, digest)
    }
    return digest
  }

  #send(from: SimulatedNode, to: NodeId, frame: Uint8Array): void {
    const target = this.#byId.get(to)
    const { trace } = this
    trace.number(from.index)
    trace.frame(frame)
    this.requestMessages += requestMessagesIn(frame)
    this.onFrame?.(frame)
    if (target === undefined) return
    this.situations.onFrame(from, target, frame)
    const link = linkOf(from.index, target.index)
    const isRefused = this.options.reportsDisconnects && !target.isUp
    const atMs = isRefused ? undefined : this.network.arrival(link, this.#nowMs)
    if (trace.isLogged) {
      const fate = atMs === undefined ? 'lost' : `arrives at ${atMs.toFixed(3)}`
      trace.log(this.#nowMs, `${from.index} -> ${target.index}: ${frame.length} bytes, ${fate}`)
    }
    if (!isRefused) this.#connected.add(link)
    if (isRefused && this.options.hasHealth) this.#refuse(from, target)
    else if (atMs === undefined) this.#disconnect(from, target)
    else
      this.#queue.add(atMs, () => {
        if (!this.network.isCut(link)) target.receive(from.identity.id, frame)
      })
  }

  /** Reports a refused connection. As in the transport, the next attempt waits, and all frames meanwhile share its fate. */
  #refuse(node: SimulatedNode, peer: SimulatedNode): void {
    const link = linkOf(node.index, peer.index)
    const lastAtMs = this.#refusedAtMs.get(link) ?? Number.NEGATIVE_INFINITY
    if (lastAtMs > this.#nowMs) return
    const atMs = Math.max(this.#nowMs, lastAtMs + reconnectMs)
    this.#refusedAtMs.set(link, atMs)
    this.at(atMs, () => this.#disconnect(node, peer))
  }

  /** Tells a node that its connection has ended, as the transport does. Through a cut link it hears nothing. */
  #disconnect(node: SimulatedNode, peer: SimulatedNode): void {
    const link = linkOf(node.index, peer.index)
    if (this.options.reportsDisconnects && !this.network.isCut(link))
      this.after(0, () => node.disconnected(peer.identity.id, this.#connected.delete(link)))
  }
}
