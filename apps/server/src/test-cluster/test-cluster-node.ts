import { renameSync, rmSync } from 'node:fs'
import type { NodeConfig } from '../config/node-config.js'
import { type Node, startNode } from '../node.js'
import { copyDirectory } from './directories.js'
import type { Network } from './network.js'
import { PortBlock } from './port-block.js'

/** A node of a test cluster. Its ports stay the same after a restart. */
export interface TestClusterNode {
  /** From 1 on, as in `caskade status`. */
  readonly number: number
  readonly host: string
  /** For Redis clients. */
  readonly port: number
  /** `redis://127.0.0.1:PORT` */
  readonly redisUrl: string
  /** Of the HTTP API and the admin page: `http://127.0.0.1:PORT` */
  readonly url: string
  readonly isRunning: boolean
  /** What `startNode` has returned. Throws while the node does not run. */
  readonly server: Node
}

/** Starts, stops and kills one node. Each call waits for the one before. */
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

  /** Without plain ports, `port` and the URLs are those with TLS. */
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
    if (this.#server === undefined) throw new Error(`node ${this.number} does not run: restart it first`)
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
      // Placement follows the ids, and must not change from one run of a test to the next.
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

  /** Ends the node at once, for good. */
  async halt(): Promise<void> {
    try {
      await this.#end((server) => this.#disconnect(server))
    } finally {
      await this.#block?.release()
    }
  }

  /**
   * The node must close its files, since the process goes on. What it writes for that is thrown away: its directory is
   * replaced by a copy from the moment in which it lost its connections.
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
