import { type Bucket, check, type Operation, type ReplicaCopy } from '@caskade/cluster/internal/checking'
import type { Explanation } from '../../admin/cluster-schema.js'
import type { HttpConnections } from './http-connections.js'
import {
  type Check,
  type Load,
  type LoadContext,
  recoveryMsMax,
  succeedsWithin,
  type Target,
  type TargetNode,
} from './load.js'
import { type BucketKey, fullKey, MultiMasterSession } from './multi-master-session.js'

const clients = 4
/** The workload moves on to a new key after about this many operations, which keeps the consistency check fast. */
const operationsPerKey = 40
const keysPerBucket = 2
const kinds = ['get', 'get', 'get', 'get', 'put', 'put', 'put', 'put', 'delete'] as const
const levels = ['quorum', 'quorum', 'quorum', 'session', 'eventual', 'one', 'all'] as const
/**
 * How long replicas may take to converge. If a node is killed just after acknowledging a write, a replica may miss that
 * write until the first anti-entropy exchange that starts after the faults have ended.
 */
const convergenceMsMax = ({ repairIntervalSeconds = 600 }: Target) => 1000 * repairIntervalSeconds + 2 * recoveryMsMax

/**
 * A workload in which several clients contend for a few keys of multi-master buckets, at all consistency levels and
 * through all nodes. It checks each level's guarantees, and that the replicas converge.
 */
export class MultiMasterLoad implements Load {
  /**
   * Describes the injected faults to the consistency checkers. The fields are those of the checkers' input type,
   * `History`.
   */
  readonly faults = { clockErrorMaxMs: 0, damagedNodes: 0, lostDisks: 0, wasAnyOut: false }
  /** How long `check` waited for all replicas to converge, or `undefined` if they have not. */
  convergedAfterMs: number | undefined
  readonly #context: LoadContext
  readonly #connections: HttpConnections
  readonly #buckets: readonly Bucket[]
  readonly #operations: Operation[] = []
  readonly #keys = new Map<string, BucketKey>()
  readonly #wrongResponses: string[] = []
  readonly #running: Promise<unknown>[]
  #sessions = 0
  #lastId = 0
  #isStopped = false

  constructor(context: LoadContext, connections: HttpConnections, buckets: readonly Bucket[]) {
    this.#context = context
    this.#connections = connections
    this.#buckets = buckets
    this.#running = Array.from({ length: clients }, () =>
      this.#run().catch(({ message }: Error) => this.#wrongResponses.push(`wrong answer: ${message}`)),
    )
  }

  get keys(): readonly string[] {
    return [...this.#keys.keys()]
  }

  /** Writes keys at the consistency level `eventual` through these nodes. Returns how many writes were acknowledged. */
  async writeEventually(keys: readonly string[], nodes: readonly TargetNode[]): Promise<number> {
    const session = this.#newSession()
    const writes = keys.map((key, i) => {
      const bucket = this.#buckets[i % this.#buckets.length]!
      return session.run(this.#context.random.pick(nodes), 'put', this.#use({ bucket, key }), 'eventual')
    })
    const operations = await Promise.all(writes)
    this.#operations.push(...operations)
    return operations.filter(({ outcome }) => outcome === 'ok').length
  }

  async stop(): Promise<void> {
    this.#isStopped = true
    await Promise.all(this.#running)
  }

  async check(): Promise<Check> {
    // Compare the replicas first, because the final reads would trigger read repair.
    const copies = await this.#divergentReplicas()
    const finalReads = await this.#readAll()
    const operations = this.#operations.sort((a, b) => a.id - b.id)
    const unobserved = { probes: [], topologies: [], changes: [], finalTopologies: [] }
    const { violations } = check({ operations, finalReads, copies, ...unobserved, ...this.faults })
    return {
      promise: 'Multi-master buckets keep the guarantees of each consistency level, and their replicas converge',
      operations: operations.filter(({ outcome }) => outcome === 'ok').length,
      violations: [...this.#wrongResponses, ...violations.map(({ checker, message }) => `${checker}: ${message}`)],
    }
  }

  #newSession(): MultiMasterSession {
    return new MultiMasterSession(++this.#sessions, this.#connections, () => ++this.#lastId)
  }

  #use(key: BucketKey): BucketKey {
    this.#keys.set(fullKey(key), key)
    return key
  }

  async #run(): Promise<void> {
    const { random, pace, target } = this.#context
    const session = this.#newSession()
    while (!this.#isStopped) {
      const first = Math.floor(this.#lastId / operationsPerKey / this.#buckets.length)
      const key = this.#use({ bucket: random.pick(this.#buckets), key: `key${first + random.below(keysPerBucket)}` })
      do
        this.#operations.push(
          await session.run(random.pick(target.nodes()), random.pick(kinds), key, random.pick(levels)),
        )
      while (!this.#isStopped && random.chance(0.3))
      await pace.next()
    }
  }

  /** Waits for all replicas to converge. Returns the replica states of the keys that still differ at the timeout. */
  async #divergentReplicas(): Promise<ReplicaCopy[]> {
    const beganAt = performance.now()
    const differing: ReplicaCopy[] = []
    for (const key of this.#keys.values()) {
      let replicas: ReplicaCopy[] = []
      const areEqual = await succeedsWithin(
        beganAt + convergenceMsMax(this.#context.target) - performance.now(),
        async () => {
          replicas = await this.#replicasOf(key)
          return replicas.every(({ record, damaged }) => !damaged && record === replicas[0]!.record)
        },
      )
      if (!areEqual) differing.push(...replicas)
    }
    if (differing.length === 0) this.convergedAfterMs = Math.round(performance.now() - beganAt)
    return differing
  }

  async #replicasOf(bucketKey: BucketKey): Promise<ReplicaCopy[]> {
    const { random, target } = this.#context
    const [key, coordinator] = [fullKey(bucketKey), random.pick(target.nodes())]
    const unreadable = (node: number) => ({ node, key, record: '', damaged: true })
    const response = await this.#connections.request(coordinator, {
      path: `/api/v1/explain/${encodeURIComponent(key)}`,
    })
    if (response === 'uncertain' || response.status !== 200) return [unreadable(coordinator.number)]
    const { copies }: Explanation = JSON.parse(response.body.toString())
    // A record's version is a hash of its version vector, so equal records have seen the same writes.
    return copies.map(({ node, state, record }) =>
      state === 'alive' ? { node, key, record: JSON.stringify(record) } : unreadable(node),
    )
  }

  async #readAll(): Promise<Operation[]> {
    const { random, target } = this.#context
    const session = this.#newSession()
    const reads: Operation[] = []
    for (const [i, key] of [...this.#keys.values()].entries()) {
      const isRead = await succeedsWithin(recoveryMsMax, async () => {
        reads[i] = await session.run(random.pick(target.nodes()), 'get', key, 'all')
        return reads[i].outcome === 'ok'
      })
      if (!isRead) break
    }
    return reads
  }
}
