import { setTimeout as sleep } from 'node:timers/promises'
import { type CaskadeError, slotCount } from '@caskade/engine'
import { type Connection, type GreetingOptions, keepProcessAlive, replyTimeoutMs } from './connection.js'
import { closed, hasCode, unavailable } from './errors.js'
import { type CallOptions, type ClientOptions, defaultTimeoutMs } from './options.js'
import { Pool } from './pool.js'
import type { Argument, Reply } from './resp.js'

/** The reply to CASKADE.HELLO. */
interface Hello {
  readonly valueBytesMax: number
  readonly commandBytesMax: number
  /** The topology's epoch, or 0 for a standalone node, which lists no `nodes` and no `owners`. */
  readonly epoch: number
  readonly nodes: readonly { number: number; id: string; zone: string; address?: string }[]
  /**
   * Each partition's replicas as node numbers (see `nodes`), the leader first. Absent if the client already has the
   * topology of this epoch.
   */
  readonly owners?: readonly (readonly number[])[]
  /** Whether the cluster has multi-master buckets. */
  readonly hasMultiMaster?: boolean
  /** Whether it has such buckets, and all nodes know the level `head`. */
  readonly readsHeads?: boolean
  /** Whether all nodes take `ORDERED` and `UNORDERED` in CASKADE.SCAN. */
  readonly ordersKeys?: boolean
}

/** Interval between topology refreshes while requests are pending. */
const refreshMs = 1000

const isUsable = (pool: Pool | undefined): pool is Pool => pool !== undefined && pool.state !== 'down'

/**
 * The client's view of the topology: one connection pool per node, and each partition's leader and replicas.
 *
 * `PendingRequests`, `Watch` and `HistoryRequests` use it to choose a node. Every node forwards requests, so a stale
 * map only adds latency. Within a cluster the map only moves to higher epochs, and only a seed can switch it to another
 * cluster.
 */
export class ClusterMap {
  hello!: Hello
  readonly #options: ClientOptions
  readonly #seeds: readonly Pool[]
  /** The connection pools, by node address. */
  readonly #pools = new Map<string, Pool>()
  /** Each partition's leader, or `undefined` if the leader's address is unknown. */
  #leaders: readonly (Pool | undefined)[] = []
  /** Each partition's replicas in the client's zone, or all its replicas if that zone has none. */
  #nearReplicas: readonly (readonly (Pool | undefined)[])[] = []
  readonly #refreshing = new Set<Pool>()
  #refreshAtMs = performance.now() + refreshMs
  #roundRobin = 0

  constructor(seeds: readonly string[], options: GreetingOptions) {
    this.#options = options
    this.#seeds = seeds.map((address) => this.#poolAt(address))
    for (const seed of this.#seeds) seed.isConfirmed = true
  }

  /** Returns an unopened map with the same seeds, whose connections begin with this command. */
  withGreeting(greeting: readonly Argument[]): ClusterMap {
    const seeds = this.#seeds.map(({ address }) => address)
    return new ClusterMap(seeds, { ...this.#options, greeting })
  }

  /** Connects to all seeds, and resolves once one of them has sent the topology. */
  async open({ timeoutMs = defaultTimeoutMs, signal }: CallOptions): Promise<void> {
    signal?.throwIfAborted()
    const connections = this.#seeds.map((seed) => seed.open(timeoutMs))
    const end = () => {
      signal?.removeEventListener('abort', end)
      for (const connection of connections) connection.close(closed())
    }
    signal?.addEventListener('abort', end)
    try {
      await keepProcessAlive(this.#handshake(connections)).finally(end)
      signal?.throwIfAborted()
    } catch (failure) {
      signal?.throwIfAborted()
      const errors: CaskadeError[] = (failure as AggregateError).errors
      const reasons = errors.map(({ message }) => message).join('; ')
      throw (
        errors.find((error) => hasCode(error, 'CASKADE_UNAUTHORIZED')) ??
        unavailable(`no Caskade node responded: ${reasons}`, failure)
      )
    }
  }

  /**
   * Waits for the first seed node to respond. If that node is standalone, waits up to `replyTimeoutMs` longer, in case
   * another seed reports a cluster.
   */
  async #handshake(connections: readonly Connection[]): Promise<void> {
    const replies = connections.map((connection) => connection.request('CASKADE.HELLO', ''))
    await Promise.any(replies)
    if (this.hello.epoch === 0)
      await Promise.race([Promise.allSettled(replies), sleep(replyTimeoutMs, 0, { ref: false })])
  }

  partitionOf(slot: number): number {
    return Math.floor((slot * this.#leaders.length) / slotCount)
  }

  /** The pools of all leaders, without duplicates. */
  get leaders(): (Pool | undefined)[] {
    return [...new Set(this.#leaders)]
  }

  leaderOf(slot: number): Pool {
    const leader = this.#leaders[this.partitionOf(slot)]
    return isUsable(leader) ? leader : this.#fallbackFor(slot)
  }

  /** Chooses a usable replica of the slot's partition, round-robin, or else the leader. */
  replicaOf(slot: number): Pool {
    const replicas = this.#nearReplicas[this.partitionOf(slot)]?.filter(isUsable) ?? []
    return replicas[this.#roundRobin++ % replicas.length] ?? this.leaderOf(slot)
  }

  /**
   * Chooses a node when the leader is unusable. A slot always gets the same node, so that its requests stay in order.
   * If all nodes are down, they are tried round-robin.
   */
  #fallbackFor(slot: number): Pool {
    const all = [...this.#pools.values()]
    const up = all.filter(({ state }) => state === 'up')
    return up[slot % up.length] ?? all.find(isUsable) ?? all[this.#roundRobin++ % all.length]!
  }

  /** Once per `refreshMs`, fetches the topology from one node, and probes all nodes that are not up. */
  refreshIfDue(nowMs: number): void {
    if (nowMs < this.#refreshAtMs) return
    this.#refreshAtMs = nowMs + refreshMs
    const chosen = this.#fallbackFor(Math.floor(Math.random() * slotCount))
    for (const pool of this.#pools.values()) if (pool === chosen || pool.state !== 'up') void this.#refresh(pool)
  }

  async #refresh(pool: Pool): Promise<void> {
    if (this.#refreshing.has(pool)) return
    this.#refreshing.add(pool)
    try {
      this.#onHello(pool, await pool.secondary.request('CASKADE.HELLO', this.hello.epoch))
    } catch {
      pool.state = 'down'
    }
    this.#refreshing.delete(pool)
  }

  #onHello(pool: Pool, reply: Reply): void {
    const hello: Hello = JSON.parse(String(reply))
    const isSameCluster = this.hello?.nodes.some(({ id }) => hello.nodes.some((node) => node.id === id))
    if (!isSameCluster && !this.#maySwitchCluster(pool, hello)) {
      const error = unavailable(`${pool.address} belongs to a different cluster than the other nodes`)
      pool.state = 'down'
      pool.close(error)
      throw error
    }
    // After a switch to another cluster, the known nodes count as down until they prove that they belong to it.
    if (!isSameCluster) for (const other of this.#pools.values()) if (other.state === 'up') other.state = 'down'
    pool.state = 'up'
    pool.isConfirmed = true
    if (hello.owners !== undefined && (!isSameCluster || hello.epoch > this.hello.epoch))
      this.#adopt(pool, hello, hello.owners)
  }

  /**
   * Whether to adopt the topology of a node that is not in the known cluster. A switch can be legitimate: a standalone
   * node may have formed a cluster, or a node may have been reinstalled. But an advertised address may lead to the
   * wrong machine, so only seeds count. A member that has lost its data may run standalone, so among several seeds a
   * cluster takes precedence over a standalone node.
   */
  #maySwitchCluster(pool: Pool, { epoch }: Hello): boolean {
    if (!this.#seeds.includes(pool)) return false
    if (this.hello === undefined) return true
    const wasStandalone = this.hello.epoch === 0
    if (this.#seeds.length > 1 && wasStandalone !== (epoch === 0)) return wasStandalone
    return this.#leaders.every((leader) => leader === pool || !isUsable(leader))
  }

  #adopt(from: Pool, hello: Hello, replicas: NonNullable<Hello['owners']>): void {
    this.hello = hello
    const pools = new Map(
      hello.nodes.map(({ number, address }) => [number, address ? this.#poolAt(address) : undefined]),
    )
    const inZone = hello.nodes.filter(({ zone }) => zone === this.#options.zone).map(({ number }) => number)
    this.#leaders = replicas.length === 0 ? [from] : replicas.map(([leader]) => pools.get(leader!))
    this.#nearReplicas = replicas.map((all) => {
      const near = all.filter((replica) => inZone.includes(replica))
      return (near.length > 0 ? near : all).map((replica) => pools.get(replica))
    })
    const needed = new Set([...this.#seeds, ...pools.values()])
    for (const pool of this.#pools.values()) {
      if (needed.has(pool)) continue
      this.#pools.delete(pool.address)
      pool.close(unavailable(`${pool.address} has left the cluster`))
    }
  }

  #poolAt(address: string): Pool {
    const pool =
      this.#pools.get(address) ?? new Pool(address, this.#options, (from, hello) => this.#onHello(from, hello))
    this.#pools.set(address, pool)
    return pool
  }

  close(): void {
    for (const pool of this.#pools.values()) pool.close(closed())
  }
}
