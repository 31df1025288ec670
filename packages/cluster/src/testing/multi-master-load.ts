import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { openStore } from '@caskade/engine'
import { createTopology } from '../coordination/create-topology.js'
import { partitionOf, storedKey } from '../multi-master/replication/stored-key.js'
import { MultiMasterNode } from '../node/multi-master-node.js'
import type { NodeId } from '../port/identity.js'
import { everyoneAlive } from '../port/liveness.js'
import { defaultNodeConfig } from '../port/node-config.js'
import { EngineReplicaStore, replicaEngineOptions } from '../store/engine-replica-store.js'
import { defaultBucket, idOf } from './small-cluster.js'

const nodeCount = 8
const partitions = 64
/** Number of requests per batch: 64 for each node. */
const batch = 64 * nodeCount
const value = Buffer.alloc(100, 7)
const keys = Array.from({ length: 10_000 }, (_, i) => Buffer.from(`user${String(i).padStart(12, '0')}`))

const fail = (reason: unknown) => {
  throw new Error(String(reason))
}

/**
 * A benchmark fixture for multi-master requests: eight nodes in one process, with hash trees and on-disk stores, and a
 * bucket with n = 3 and r = w = 2. Frames are passed in memory.
 */
export class MultiMasterLoad {
  readonly #topology = createTopology({
    nodes: Array.from({ length: nodeCount }, (_, i) => ({ id: idOf(i + 1), host: `${i}`, zone: '', address: '' })),
    partitions,
    buckets: [defaultBucket],
  })
  /** For each key, the index in `#nodes` of the key's first replica, which coordinates writes to that key. */
  readonly #minters = keys.map((key) => this.#topology.claim[partitionOf(storedKey(0, key), partitions)]![0]! - 1)
  readonly #nodes: MultiMasterNode[] = []
  readonly #frames: { from: NodeId; to: NodeId; frame: Uint8Array }[] = []
  readonly #now = { monotonicMs: 0.5, wallMs: 1_800_000_000_000 }
  #requests = 0
  #responses = 0

  static async start(): Promise<MultiMasterLoad> {
    const directory = mkdtempSync(join(tmpdir(), 'multi-master-load-'))
    process.once('exit', () => rmSync(directory, { recursive: true, force: true }))
    const load = new MultiMasterLoad()
    for (let member = 1; member <= nodeCount; member++) await load.#open(member, join(directory, `${member}`))
    load.measure('put', true, Math.ceil(keys.length / batch))
    return load
  }

  async #open(member: number, directory: string): Promise<void> {
    const from = idOf(member)
    const engine = await openStore(directory, replicaEngineOptions)
    const node = new MultiMasterNode({
      identity: { clusterId: idOf(0), id: from, member, incarnation: 1 },
      config: { ...defaultNodeConfig, repairIntervalMs: Number.POSITIVE_INFINITY },
      random: () => 0.5,
      store: new EngineReplicaStore(engine, { onDurable: () => {}, onSyncFailed: fail }),
      topology: this.#topology,
      liveness: everyoneAlive,
      sink: {
        send: (to, frame) => this.#frames.push({ from, to, frame }),
        reply: (_, result) => (result.status === 'ok' ? this.#responses++ : fail(JSON.stringify(result))),
        event: fail,
      },
    })
    for (const [partition, replicas] of this.#topology.claim.entries())
      if (replicas.includes(member)) while (node.repair.trees.of(partition) === undefined) node.tick(this.#now)
    this.#nodes.push(node)
  }

  /** Returns the CPU time per request in microseconds, summed over all nodes and threads. */
  measure(type: 'get' | 'put', atMinter: boolean, batches: number): number {
    const before = process.cpuUsage()
    for (let i = 0; i < batches; i++) this.#batch(type, atMinter)
    const { user, system } = process.cpuUsage(before)
    return (user + system) / (batches * batch)
  }

  #batch(type: 'get' | 'put', atMinter: boolean): void {
    const now = this.#now
    now.wallMs++
    const deadlineMs = ++now.monotonicMs + 1000
    for (let id = 0; id < batch; id++) {
      const at = ((this.#requests++ % keys.length) * 7919) % keys.length
      const node = this.#nodes[atMinter ? this.#minters[at]! : id % nodeCount]!
      node.request({ type, id, bucket: defaultBucket.name, key: keys[at]!, value, deadlineMs }, now)
    }
    do {
      for (const { from, to, frame } of this.#frames.splice(0)) this.#nodes[Number(to) - 1]!.receive(from, frame, now)
      for (const node of this.#nodes) node.tick(now)
    } while (this.#frames.length > 0)
    if (this.#responses !== this.#requests) fail(`${this.#responses} answers to ${this.#requests} requests`)
  }
}
