import { renameSync, rmSync } from 'node:fs'
import type { NodeConfig } from '../config/node-config.js'
import { type Node, startNode } from '../node.js'
import { copyDirectory } from './directories.js'
import type { Network } from './network.js'
import { PortBlock } from './port-block.js'

/** A node of a test cluster. Its ports stay the same after a restart. */
export interface TestClusterNode {
  /** The node's number, starting at 1, as in `caskade status`. */
  readonly number: number
  /** The address on which the node listens: `127.0.0.1`. */
  readonly host: string
  /** The node's port for Redis clients and `caskade://` URLs. */
  readonly port: number
  /**
   * The node's URL for Redis clients: `redis://127.0.0.1:PORT`. The scheme is `rediss` if the plaintext ports are
   * closed.
   */
  readonly redisUrl: string
  /**
   * The URL of the node's HTTP API and admin page: `http://127.0.0.1:PORT`. The scheme is `https` if the plaintext
   * ports are closed.
   */
  readonly url: string
  /** Whether the node is running. It is false after `kill` or `stop`, until `restart`. */
  readonly isRunning: boolean
  /**
   * The underlying server node, as returned by `startNode`. Each restart creates a new one.
   * @throws `Error` if the node is not running.
   */
  readonly server: Node
}

/**
 * Starts, stops and kills one node for `TestCluster`, and owns the node's ports. Calls are serialised: each waits for
 * the previous one to finish.
 */
export class NodeRunner implements TestClusterNode {
  readonly number: number
  readonly host = '127.0.0.1'
  port = 0
  peerPort = 0
  #httpPort = 0
  #block: PortBlock | undefined
  readonly #config: Partial<NodeConfig>
  readonly #network: Network
  #server: Node | undefined
  #lastCall: Promise<unknown> = Promise.resolve()

  constructor(number: number, config: Partial<NodeConfig>, network: Network) {
    this.number = number
    this.#config = config
    this.#network = network
  }

  /**
   * The URL scheme's suffix: `s` if the plaintext ports are closed, in which case `port` and the URLs refer to the TLS
   * ports.
   */
  get #secure(): string {
    return this.#config.tls?.closesPlainPorts === true ? 's' : ''
  }

  get redisUrl(): string {
    return `redis${this.#secure}://${this.host}:${this.port}`
  }

  get url(): string {
    return `http${this.#secure}://${this.host}:${this.#httpPort}`
  }

  get isRunning(): boolean {
    return this.#server !== undefined
  }

  get server(): Node {
    if (this.#server === undefined) throw new Error(`node ${this.number} is not running: restart it first`)
    return this.#server
  }

  start(): Promise<void> {
    return this.#serialized(async () => {
      if (this.isRunning) return
      this.#network.plug(this)
      this.#block ??= await PortBlock.acquire(this.host)
      const { ports } = this.#block
      const clientPorts = (first: number) => ({
        respPort: ports[first]!,
        httpPort: ports[first + 1]!,
        clusterClientPort: ports[first + 2]!,
      })
      // Give bootstrap nodes fixed ids, because replica placement depends on the ids and must be the same in every test
      // run.
      const isNewFounder = this.#config.testCluster?.isFounder === true && this.port === 0
      const newId = isNewFounder ? this.number.toString(16).padStart(2, '0').repeat(8) : undefined
      const server = await startNode({
        ...this.#config,
        tls: this.#config.tls && { ...this.#config.tls, ...clientPorts(3) },
        ...clientPorts(0),
        peerPort: ports[6]!,
        testCluster: { ...this.#config.testCluster, newId, connect: (address) => this.#network.connect(this, address) },
      })
      this.#server = server
      void server.removed.then(() => this.stop())
      this.port = server.resp.port
      this.#httpPort = server.http.port
      this.peerPort = server.peers?.port ?? 0
    })
  }

  stop(): Promise<void> {
    return this.#end((server) => server.close())
  }

  /** Stops the node immediately and permanently, and releases its ports. */
  async halt(): Promise<void> {
    try {
      await this.#end((server) => this.#disconnect(server))
    } finally {
      await this.#block?.release()
    }
  }

  /**
   * Simulates `kill -9`. The test's process keeps running, so the node must still close its files. To discard what the
   * node writes while closing, its directory is replaced with a copy taken just before its connections were cut.
   */
  kill(): Promise<void> {
    return this.#end(async (server) => {
      const { dataDir } = server.config
      const copy = `${dataDir}-killed`
      try {
        copyDirectory(dataDir, copy)
      } finally {
        await this.#disconnect(server)
      }
      rmSync(dataDir, { recursive: true })
      renameSync(copy, dataDir)
    })
  }

  #disconnect(server: Node): Promise<void> {
    this.#network.unplug(this)
    return server.halt()
  }

  #end(end: (server: Node) => Promise<void>): Promise<void> {
    return this.#serialized(async () => {
      const server = this.#server
      this.#server = undefined
      if (server !== undefined) await end(server)
    })
  }

  #serialized(call: () => Promise<void>): Promise<void> {
    const result = this.#lastCall.then(call)
    this.#lastCall = result.catch(() => {})
    return result
  }
}
