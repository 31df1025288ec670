import { setTimeout as sleep } from 'node:timers/promises'
import { type CaskadeError, slotCount } from '@caskade/engine'
import { type Connection, keepProcessAlive, replyTimeoutMs } from './connection.js'
import { closed, hasCode, unavailable } from './errors.js'
import { type CallOptions, type ClientOptions, defaultTimeoutMs } from './options.js'
import { Pool } from './pool.js'
import type { Reply } from './resp.js'

/** The reply to CASKADE.HELLO. */
interface Hello {
  readonly valueBytesMax: number
  readonly commandBytesMax: number
  /** 0: the node is alone. Then there are no `nodes` and no `owners`. */
  readonly epoch: number
  readonly nodes: readonly { number: number; id: string; zone: string; address?: string }[]
  /** By partition, the leader first. Absent: the client knows this epoch. */
  readonly owners?: readonly (readonly number[])[]
}

/** While there are requests, the map is checked so often. */
const refreshMs = 1000

const isUsable = (pool: Pool | undefined): pool is Pool => pool !== undefined && pool.state !== 'down'

/** Which node to ask. Every node passes requests on, so an old map only costs time. */
export class ClusterMap {
  hello!: Hello
  readonly #options: ClientOptions
  readonly #seeds: readonly Pool[]
  /** By address. */
  readonly #pools = new Map<string, Pool>()
  /** By partition. `undefined`: its address is not known. */
  #leaders: readonly (Pool | undefined)[] = []
  /** By partition: the owners in the client's zone, or else all. */
  #nearReplicas: readonly (readonly (Pool | undefined)[])[] = []
  readonly #refreshing = new Set<Pool>()
  #refreshAtMs = performance.now() + refreshMs
  #roundRobin = 0

  constructor(seeds: readonly string[], options: ClientOptions) {
    this.#options = options
    this.#seeds = seeds.map((address) => this.#poolAt(address))
    for (const seed of this.#seeds) seed.isConfirmed = true
  }

  /** Resolves when a seed has answered. */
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
        unavailable(`no node of Caskade answers: ${reasons}`, failure)
      )
    }
  }

  /** If the first to answer is alone, the others get some time to tell of a cluster. */
  async #handshake(connections: readonly Connection[]): Promise<void> {
    const replies = connections.map((connection) => connection.request('CASKADE.HELLO', ''))
    await Promise.any(replies)
    if (this.hello.epoch === 0)
      await Promise.race([Promise.allSettled(replies), sleep(replyTimeoutMs, 0, { ref: false })])
  }

  partitionOf(slot: number): number {
    return Math.floor((slot * this.#leaders.length) / slotCount)
  }

  /** Each once. */
  get leaders(): (Pool | undefined)[] {
    return [...new Set(this.#leaders)]
  }

  leaderOf(slot: number): Pool {
    const leader = this.#leaders[this.partitionOf(slot)]
    return isUsable(leader) ? leader : this.#fallbackFor(slot)
  }

  /** They take turns. */
  replicaOf(slot: number): Pool {
    const replicas = this.#nearReplicas[this.partitionOf(slot)]?.filter(isUsable) ?? []
    return replicas[this.#roundRobin++ % replicas.length] ?? this.leaderOf(slot)
  }

  /** The same node for the same slot, so that its requests stay in order. If none is up, all take turns. */
  #fallbackFor(slot: number): Pool {
    const all = [...this.#pools.values()]
    const up = all.filter(({ state }) => state === 'up')
    return up[slot % up.length] ?? all.find(isUsable) ?? all[this.#roundRobin++ % all.length]!
  }

  /** From time to time, asks one node for news, and tries those again that are not up. */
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
      const error = unavailable(`${pool.address} is not of the same cluster as the other nodes`)
      pool.state = 'down'
      pool.close(error)
      throw error
    }
    // The nodes that were used so far have to show that they belong to the new cluster.
    if (!isSameCluster) for (const other of this.#pools.values()) if (other.state === 'up') other.state = 'down'
    pool.state = 'up'
    pool.isConfirmed = true
    if (hello.owners !== undefined && (!isSameCluster || hello.epoch > this.hello.epoch))
      this.#adopt(pool, hello, hello.owners)
  }

  /**
   * A node that was alone may have begun a cluster, and one may have been set up again. But an advertised address may also
   * lead to the wrong machine, and a member that has lost its data may run alone. So among several seeds, a cluster
   * counts before a node that is alone.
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
