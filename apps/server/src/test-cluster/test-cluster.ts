import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { foundTogether } from '@caskade/cluster/internal'
import { versionMax, wallMsOf } from '@caskade/engine'
import { checkInteger, leakCheck } from '@caskade/engine/internal'
import { notReadyReason } from '../admin/cluster-readiness.js'
import type { NodeConfig } from '../config/node-config.js'
import { heldByNode } from '../held-counts.js'
import { createDirectory, removeDirectory } from './directories.js'
import { Network } from './network.js'
import { resolveOptions, type TestClusterOptions, type TestNodeConfig } from './options.js'
import { NodeRunner, type TestClusterNode } from './test-cluster-node.js'

/** A node, or its number. */
type NodeRef = TestClusterNode | number

/** The last year to which the clock may be advanced. Record versions contain a timestamp, which overflows in 2089. */
const lastYear = new Date(wallMsOf(versionMax)).getUTCFullYear() - 1

/**
 * Starts a cluster of real Caskade nodes in this process, on free ports of 127.0.0.1 and with a temporary data
 * directory. Resolves once the cluster accepts writes. Call `close` to stop the nodes and remove their data.
 *
 * The nodes share the test's event loop and need real timers, so avoid blocking calls and fake timers.
 * @throws `TypeError` if an option is unknown, or `config` sets an option that the cluster controls, such as a port.
 * @throws `RangeError` if `nodes`, `partitions`, `replicas` or `defaultBucket` is invalid, or several nodes would use the
 * Bitcask store.
 * @throws `ConfigError`, or another error of `startNode`, if a node cannot start with the given `config`.
 * @example
 * ```ts
 * import { createTestCluster } from '@caskade/server/testing'
 * import { open } from 'caskade'
 * const cluster = await createTestCluster({ nodes: 3 })
 * const db = await open(`caskade://${cluster.host}:${cluster.port}`)
 * await cluster.kill(2)
 * await db.put('greeting', 'hello') // The other two nodes keep serving.
 * await db.close()
 * await cluster.close()
 * ```
 */
export const createTestCluster = (options: TestClusterOptions = {}): Promise<TestCluster> => TestCluster.start(options)

/**
 * A cluster of real nodes in this process, as returned by `createTestCluster`. It can kill and restart nodes, partition
 * the network and advance the clocks. Every node serves all keys, so clients can simply use `redisUrl` or `url`, which
 * belong to node 1.
 *
 * Call `close`, or use `await using`, to stop the nodes and remove their data. See docs/guides/test-cluster.md.
 */
export class TestCluster implements AsyncDisposable {
  /** The temporary directory that holds the data of all nodes. `close` removes it. */
  readonly directory = createDirectory()
  readonly #nodes: NodeRunner[] = []
  readonly #network = new Network(this.#nodes)
  readonly #partitions: number
  readonly #configOf: (node: number) => TestNodeConfig
  readonly #clocks: (() => number)[] = []
  #aheadMs = 0
  /**
   * Promise of the latest `add` call, which the next call waits for. Nodes join one at a time, so that each gets the
   * same number in the cluster as in this class.
   */
  #added: Promise<unknown> = Promise.resolve()
  #closed: Promise<void> | undefined

  /** Starts a test cluster. Use `createTestCluster`, which calls this method. */
  static async start(options: TestClusterOptions): Promise<TestCluster> {
    const { nodes, partitions, replicas, defaultBucket, configOf } = resolveOptions(options)
    const cluster = new TestCluster(partitions, configOf)
    try {
      // A single node starts standalone, like a server that no other node has joined yet.
      const isFounder = nodes > 1
      const runners = Array.from({ length: nodes }, () =>
        cluster.#newNode({ replicas, defaultBucket, testCluster: { isFounder } }),
      )
      await Promise.all(runners.map((node) => node.start()))
      const founders = isFounder ? runners.map(({ server }) => server.partitions!.node.founder) : []
      if (isFounder) await foundTogether(founders, partitions)
      await cluster.ready()
    } catch (error) {
      await cluster.close()
      throw error
    }
    return cluster
  }

  private constructor(partitions: number, configOf: (node: number) => TestNodeConfig) {
    this.#partitions = partitions
    this.#configOf = configOf
  }

  /** All nodes in the order of their numbers, including stopped ones. The element at index 0 is node 1. */
  get nodes(): TestClusterNode[] {
    return [...this.#nodes]
  }

  /** The address on which the nodes listen: `127.0.0.1`. */
  get host(): string {
    return this.node(1).host
  }

  /** Node 1's port for Redis clients and `caskade://` URLs. */
  get port(): number {
    return this.node(1).port
  }

  /** Node 1's URL for Redis clients, such as `redis://127.0.0.1:28001`. */
  get redisUrl(): string {
    return this.node(1).redisUrl
  }

  /** The URL of node 1's HTTP API and admin page, such as `http://127.0.0.1:28002`. */
  get url(): string {
    return this.node(1).url
  }

  /**
   * Returns the node with the given number, starting at 1.
   * @throws `RangeError` if the cluster has no such node.
   */
  node(number: number): TestClusterNode {
    return this.#runner(number)
  }

  /**
   * Returns the leader of the key's partition, according to the newest topology among the running nodes. Until a
   * failover has completed, that may be a node that is down.
   * @throws `Error` if the cluster has several nodes and none is running.
   */
  leaderOf(key: string | Uint8Array): TestClusterNode {
    const all = this.#nodes.flatMap((node) => (node.isRunning ? (node.server.partitions ?? []) : []))
    const [newest] = all.sort((a, b) => (b.node.topology?.epoch ?? 0) - (a.node.topology?.epoch ?? 0))
    if (newest === undefined && this.#nodes.length > 1) throw new Error('there is no leader: no node is running')
    const bytes = Buffer.from(key)
    return this.node(newest?.node.topology?.rows[newest.of(bytes, 0, bytes.length)]?.at(-1)?.leader ?? 1)
  }

  // Killing, stopping, restarting and adding nodes

  /**
   * Simulates `kill -9` of a node, by default node 1. Its connections break, no other node is notified, and its files
   * stay as a crash would leave them.
   * @throws `RangeError` if the cluster has no such node.
   */
  async kill(node: NodeRef = 1): Promise<void> {
    await this.#runner(node).kill()
  }

  /**
   * Shuts a node down gracefully, as SIGTERM does, transferring its leadership first. The default is node 1.
   * @throws `RangeError` if the cluster has no such node.
   */
  async stop(node: NodeRef = 1): Promise<void> {
    await this.#runner(node).stop()
  }

  /**
   * Restarts a node, by default node 1, with the same data and ports. A running node is first stopped gracefully. Call
   * `ready` to wait until it has caught up.
   * @throws `RangeError` if the cluster has no such node.
   * @throws `Error` if the cluster is closed, or another program has taken the node's Redis or HTTP port.
   */
  async restart(node: NodeRef = 1): Promise<void> {
    this.#checkOpen()
    const runner = this.#runner(node)
    await Promise.all([runner.stop(), runner.start()])
  }

  /**
   * Starts another node and joins it to the cluster, as `--join` does. Resolves once the node is a member. Call `ready`
   * to wait until it has received its replicas.
   * @throws `Error` if the cluster is closed or does not become ready, uses the Bitcask store, or is cut off from the
   * new node by a network partition.
   */
  add(): Promise<TestClusterNode> {
    const node = this.#added.then(() => this.#add())
    this.#added = node.catch(() => {})
    return node
  }

  async #add(): Promise<TestClusterNode> {
    await this.ready()
    const members = this.#largestGroup().filter(({ peerPort }) => peerPort !== 0)
    const node = this.#newNode({ join: members.map(({ host, peerPort }) => `${host}:${peerPort}`) })
    try {
      if (!members.some((member) => this.#network.areConnected(member, node)))
        throw new Error(
          "a new node could not join: check that the store is 'lsm', and that the network is not partitioned",
        )
      await node.start()
    } catch (error) {
      await node.halt()
      this.#nodes.pop()
      throw error
    }
    return node
  }

  // Simulating network partitions and advancing the clocks

  /**
   * Creates a network partition between the given nodes and all others, in addition to any earlier ones. The given
   * nodes still reach each other, and clients reach every node.
   *
   * By default, connections between the sides are refused, which the nodes detect immediately. With `silent`,
   * connections stall instead, and the nodes detect that only after a timeout.
   * @throws `RangeError` if the cluster does not have one of the nodes.
   */
  partition(nodes: NodeRef | readonly NodeRef[], { silent = false }: { silent?: boolean } = {}): void {
    this.#network.split(
      [nodes].flat().map((node) => this.#runner(node)),
      silent,
    )
  }

  /** Ends all network partitions, so that all nodes reach each other again. */
  heal(): void {
    this.#network.heal()
  }

  /**
   * Advances the clocks of all nodes by `ms` milliseconds, for example to expire keys. Timeouts and the test's own
   * `Date.now()` are not affected.
   * @throws `RangeError` if `ms` is not a non-negative integer, or the clocks would pass the year 2088.
   */
  advance(ms: number): void {
    checkInteger('the argument of advance', ms, 0, undefined, 'milliseconds')
    if (this.now() + ms >= Date.UTC(lastYear + 1))
      throw new RangeError(`advance() cannot move the clock beyond the year ${lastYear}`)
    this.#aheadMs += ms
  }

  /** Returns the nodes' current time in milliseconds since the epoch: `Date.now()` plus all `advance` calls. */
  now(): number {
    return Date.now() + this.#aheadMs
  }

  /**
   * Waits until every key has a leader, and the replicas on all running nodes have caught up. During a network
   * partition, only the largest side counts.
   * @throws `Error` with the reason if the cluster is not ready within `timeoutMs` (default 60 seconds), or is closed.
   */
  async ready(timeoutMs = 60_000): Promise<void> {
    const startMs = performance.now()
    for (;;) {
      this.#checkOpen()
      const group = this.#largestGroup()
      const reason =
        group.length === 0
          ? 'no node is running'
          : notReadyReason(group.flatMap(({ server }) => server.partitions?.node ?? []))
      if (reason === undefined) return
      const waitedMs = performance.now() - startMs
      if (waitedMs >= timeoutMs) throw new Error(`the test cluster is not ready after ${timeoutMs} ms: ${reason}`)
      await sleep(Math.min(waitedMs / 20, 20))
    }
  }

  /** Stops all nodes immediately and removes their data. Repeated calls return the same promise. */
  close(): Promise<void> {
    this.#closed ??= this.#added
      .then(() => this.#checkLeaks())
      .then(() => Promise.all(this.#nodes.map((node) => node.halt())))
      .then(() => removeDirectory(this.directory))
    return this.#closed
  }

  /** Does nothing outside of Caskade's own tests. Locks and leases may remain while a node is down or cut off. */
  async #checkLeaks(): Promise<void> {
    const { expectZero } = leakCheck
    if (expectZero === undefined || this.#largestGroup().length < this.#nodes.length) return
    if (this.#nodes.some(({ server }) => server.partitions?.node.isClosed)) return
    await Promise.all(this.#nodes.map(({ number, server }) => expectZero(`node ${number}`, heldByNode.get(server)!)))
  }

  /** Calls `close` at the end of an `await using` block. */
  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }

  #newNode(overrides: Partial<NodeConfig>): NodeRunner {
    const number = this.#nodes.length + 1
    const userConfig = this.#configOf(number)
    const config = {
      machine: `node-${number}`,
      drainMs: 500,
      ...userConfig,
      ...overrides,
      dataDir: join(this.directory, `node-${number}`),
      partitions: this.#partitions,
      clock: () => (userConfig.clock?.() ?? Date.now()) + this.#aheadMs,
      testCluster: {
        ...overrides.testCluster,
        ignoresCrashes: true,
        allWallsMs: () => this.#clocks.map((clock) => clock()),
      },
    }
    this.#clocks.push(config.clock)
    const node = new NodeRunner(number, config, this.#network)
    this.#nodes.push(node)
    return node
  }

  #runner(ref: NodeRef): NodeRunner {
    const node = this.#nodes.find((each) => each === ref || each.number === ref)
    if (node !== undefined) return node
    const description = typeof ref === 'object' ? 'such node' : `node ${ref}`
    throw new RangeError(
      `this test cluster has no ${description}: its nodes have the numbers 1 to ${this.#nodes.length}`,
    )
  }

  /** Returns the largest group of running nodes that can reach each other. */
  #largestGroup(): NodeRunner[] {
    const running = this.#nodes.filter(({ isRunning }) => isRunning)
    const groups = running.map((node) => running.filter((other) => this.#network.areConnected(node, other)))
    return groups.sort((a, b) => b.length - a.length)[0] ?? []
  }

  #checkOpen(): void {
    if (this.#closed !== undefined) throw new Error('this test cluster is closed: create a new one')
  }
}
