import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { foundTogether } from '@caskade/cluster'
import { versionMax, wallMsOf } from '@caskade/engine'
import { notReadyReason } from '../admin/cluster-readiness.js'
import type { NodeConfig } from '../config/node-config.js'
import { createDirectory, removeDirectory } from './directories.js'
import { Network } from './network.js'
import { resolveOptions, type TestClusterOptions, type TestNodeConfig } from './options.js'
import { NodeRunner, type TestClusterNode } from './test-cluster-node.js'

/** A node, or its number. */
type NodeRef = TestClusterNode | number

/** Versions of records contain the time. They end in the year 2089. */
const lastYear = new Date(wallMsOf(versionMax)).getUTCFullYear() - 1

/** Starts real nodes in this process, on free ports of 127.0.0.1. Resolves when they take writes. */
export const createTestCluster = (options: TestClusterOptions = {}): Promise<TestCluster> => TestCluster.start(options)

/** See docs/guides/test-cluster.md. `host`, `port`, `redisUrl` and `url` are those of node 1. */
export class TestCluster implements AsyncDisposable {
  /** Has the data of all nodes. `close` removes it. */
  readonly directory = createDirectory()
  readonly #nodes: NodeRunner[] = []
  readonly #network = new Network(this.#nodes)
  readonly #partitions: number
  readonly #configOf: (node: number) => TestNodeConfig
  readonly #clocks: (() => number)[] = []
  #aheadMs = 0
  /** Nodes join one after the other, so that their numbers are those of the members. */
  #added: Promise<unknown> = Promise.resolve()
  #closed: Promise<void> | undefined

  static async start(options: TestClusterOptions): Promise<TestCluster> {
    const { nodes, partitions, replicas, configOf } = resolveOptions(options)
    const cluster = new TestCluster(partitions, configOf)
    try {
      // One node is alone, as a server is until another one joins it.
      const isFounder = nodes > 1
      const runners = Array.from({ length: nodes }, () => cluster.#newNode({ replicas, testCluster: { isFounder } }))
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

  /** Also those that do not run. The first one has the number 1. */
  get nodes(): TestClusterNode[] {
    return [...this.#nodes]
  }

  get host(): string {
    return this.node(1).host
  }

  get port(): number {
    return this.node(1).port
  }

  get redisUrl(): string {
    return this.node(1).redisUrl
  }

  get url(): string {
    return this.node(1).url
  }

  node(number: number): TestClusterNode {
    return this.#runner(number)
  }

  /** The node that is appointed to run the commands for this key. */
  leaderOf(key: string | Uint8Array): TestClusterNode {
    const all = this.#nodes.flatMap((node) => (node.isRunning ? (node.server.partitions ?? []) : []))
    const [newest] = all.sort((a, b) => (b.node.topology?.epoch ?? 0) - (a.node.topology?.epoch ?? 0))
    if (newest === undefined && this.#nodes.length > 1) throw new Error('there is no leader: no node runs')
    const bytes = Buffer.from(key)
    return this.node(newest?.node.topology?.rows[newest.of(bytes, 0, bytes.length)]?.at(-1)?.leader ?? 1)
  }

  // Nodes

  /** As `kill -9`: the node answers nothing more, tells no other node, and leaves its files as they are. */
  async kill(node: NodeRef = 1): Promise<void> {
    await this.#runner(node).kill()
  }

  /** As SIGTERM. */
  async stop(node: NodeRef = 1): Promise<void> {
    await this.#runner(node).stop()
  }

  /** Starts the node again, with its data and its ports. If it runs, it is stopped first. */
  async restart(node: NodeRef = 1): Promise<void> {
    this.#checkOpen()
    const runner = this.#runner(node)
    await Promise.all([runner.stop(), runner.start()])
  }

  /** Starts another node, as with `--join`. Resolves when it is a member; `ready` waits until it has its copies. */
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
        throw new Error('a new node could not join: that needs the store lsm, and a network without a partition')
      await node.start()
    } catch (error) {
      await node.halt()
      this.#nodes.pop()
      throw error
    }
    return node
  }

  // Network and time

  /**
   * Cuts these nodes off from all others. They still reach each other, and clients reach all. Connections between the
   * sides are refused, which the nodes notice at once. With `silent` nothing arrives, which they notice after seconds.
   */
  partition(nodes: NodeRef | readonly NodeRef[], { silent = false }: { silent?: boolean } = {}): void {
    this.#network.split(
      [nodes].flat().map((node) => this.#runner(node)),
      silent,
    )
  }

  /** All nodes reach each other again. */
  heal(): void {
    this.#network.heal()
  }

  /** Puts the clocks of all nodes forward, so that keys expire. Timeouts, and `Date.now` of the test, do not change. */
  advance(ms: number): void {
    if (!Number.isInteger(ms) || ms < 0) throw new RangeError(`advance takes whole milliseconds from 0, not ${ms}`)
    if (this.now() + ms >= Date.UTC(lastYear + 1))
      throw new RangeError(`the clock cannot go beyond the year ${lastYear}`)
    this.#aheadMs += ms
  }

  /** The time of the nodes, in milliseconds since 1970. */
  now(): number {
    return Date.now() + this.#aheadMs
  }

  /**
   * Resolves when the running nodes have a leader for every key, and their copies are complete. During a partition,
   * only the largest side counts.
   */
  async ready(timeoutMs = 60_000): Promise<void> {
    const startMs = performance.now()
    for (;;) {
      this.#checkOpen()
      const group = this.#largestGroup()
      const reason =
        group.length === 0
          ? 'no node runs'
          : notReadyReason(group.flatMap(({ server }) => server.partitions?.node ?? []))
      if (reason === undefined) return
      const waitedMs = performance.now() - startMs
      if (waitedMs >= timeoutMs) throw new Error(`the test cluster is not ready after ${timeoutMs} ms: ${reason}`)
      await sleep(Math.min(waitedMs / 20, 20))
    }
  }

  /** Ends all nodes and removes their data. Can be called again. */
  close(): Promise<void> {
    this.#closed ??= this.#added
      .then(() => Promise.all(this.#nodes.map((node) => node.halt())))
      .then(() => removeDirectory(this.directory))
    return this.#closed
  }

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

  /** Of the running nodes that reach each other. */
  #largestGroup(): NodeRunner[] {
    const running = this.#nodes.filter(({ isRunning }) => isRunning)
    const groups = running.map((node) => running.filter((other) => this.#network.areConnected(node, other)))
    return groups.sort((a, b) => b.length - a.length)[0] ?? []
  }

  #checkOpen(): void {
    if (this.#closed !== undefined) throw new Error('this test cluster is closed: create a new one')
  }
}
