import { join } from 'node:path'
import { setTimeout as delay } from 'node:timers/promises'
import { lastingPorts, ServerProcess } from '../server-process.js'
import type { NodeFault } from './chaos-plan.js'

/** What a node tells of its cluster: see `GET /api/v1/cluster`. */
interface Cluster {
  readonly partitions: number
  readonly withoutLeader: number
  readonly withFewerCopies: number
  readonly spareNodes: number
  readonly nodes: readonly { readonly leads: number }[]
}

const pollMs = 100

/** The nodes of a cluster, each in a process and a directory of its own. They keep their ports when they start again. */
export class NodeProcesses {
  readonly #directory: string
  readonly #respPorts: readonly number[]
  readonly #peerPorts: readonly number[]
  readonly #servers: ServerProcess[] = []

  private constructor(directory: string, ports: readonly number[]) {
    this.#directory = directory
    this.#respPorts = ports.slice(0, ports.length / 2)
    this.#peerPorts = ports.slice(ports.length / 2)
  }

  /** Starts the first node. */
  static async start(directory: string, count: number): Promise<NodeProcesses> {
    const nodes = new NodeProcesses(directory, await lastingPorts(2 * count))
    // Paused processes would stay for ever.
    process.once('exit', () => void nodes.end())
    await nodes.#start(0)
    return nodes
  }

  /** Starts the others, which join the first one. The cluster may not be complete yet. */
  async join(): Promise<void> {
    const others = this.#respPorts.slice(1).map((_, i) => this.#start(i + 1))
    for (const result of await Promise.allSettled(others)) if (result.status === 'rejected') throw result.reason
  }

  #options(node: number) {
    const directory = join(this.#directory, `node${node}`)
    const args = ['--peer-port', String(this.#peerPorts[node]), '--machine', `machine${node}`]
    args.push('--log-file', `${directory}.log`)
    if (node > 0) args.push('--join', `127.0.0.1:${this.#peerPorts[0]}`)
    return { directory, args, respPort: this.#respPorts[node]! }
  }

  async #start(node: number): Promise<void> {
    this.#servers[node] = await ServerProcess.start(this.#options(node))
  }

  /** By node. */
  get respPorts(): readonly number[] {
    return this.#respPorts
  }

  /** Kills a node, and starts it again after `work`. */
  async killDuring(node: number, work: () => Promise<void>): Promise<void> {
    await this.#servers[node]!.signal('SIGKILL')
    await work()
    await this.#start(node)
  }

  /** Resolves when the node is back. */
  async suffer({ node, kind, afterMs, forMs, killsDuringStartMs }: NodeFault): Promise<void> {
    await delay(afterMs)
    const server = this.#servers[node]!
    if (kind === 'pause') {
      process.kill(server.pid, 'SIGSTOP')
      await delay(forMs)
      process.kill(server.pid, 'SIGCONT')
    } else {
      const exit = await server.signal(kind === 'kill' ? 'SIGKILL' : 'SIGTERM')
      if (exit !== (kind === 'kill' ? 'SIGKILL' : 0))
        throw new Error(`node ${node} ended with ${exit}:\n${server.output}`)
      await delay(forMs)
      for (const ms of killsDuringStartMs) {
        const started = await ServerProcess.spawn(this.#options(node))
        this.#servers[node] = started
        await delay(ms)
        await started.signal('SIGKILL')
      }
      await this.#start(node)
    }
  }

  /**
   * Resolves when each node says that each partition has a leader and all its copies, that each node leads some, and that
   * any node may end. Returns the number of partitions.
   */
  async complete(timeoutMs: number): Promise<number> {
    const deadline = performance.now() + timeoutMs
    for (;;) {
      const found = await Promise.all(this.#servers.map(clusterOf))
      if (found.every((cluster) => this.#isComplete(cluster))) return found[0]!.partitions
      if (performance.now() > deadline)
        throw new Error(`after ${timeoutMs} ms the cluster is not complete: ${JSON.stringify(found)}`)
      await delay(pollMs)
    }
  }

  #isComplete(cluster: Cluster | undefined): boolean {
    if (cluster === undefined) return false
    const { withoutLeader, withFewerCopies, spareNodes, nodes } = cluster
    const leading = nodes.filter(({ leads }) => leads > 0)
    return withoutLeader + withFewerCopies === 0 && spareNodes > 0 && leading.length === this.#servers.length
  }

  /** Ends all processes. */
  async end(): Promise<void> {
    await Promise.all(this.#servers.map((server) => server.signal('SIGKILL')))
  }
}

async function clusterOf({ httpPort }: ServerProcess): Promise<Cluster | undefined> {
  try {
    const response = await fetch(`http://127.0.0.1:${httpPort}/api/v1/cluster`, { signal: AbortSignal.timeout(5000) })
    return (await response.json()) as Cluster
  } catch {
    return undefined
  }
}
