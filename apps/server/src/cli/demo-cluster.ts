import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { memoryLimitBytes } from '@caskade/engine'
import { listenOnce } from '@caskade/loadgen/internal'
import type { ClusterReport } from '../admin/cluster-schema.js'
import { ChildNode, type ChildSettings, portOfChild } from './child-node.js'
import { NodeClient } from './node-client.js'

export interface DemoPorts {
  resp: number
  http: number
  peer: number
}

export interface DemoOptions {
  nodes: number
  /** The replication factor. */
  replicas: number
  /** Those of the first node. The others have the next ones. Free ones are used instead of those that are taken. */
  ports: DemoPorts
  /** A node that has ended starts again after this time. */
  restartMs: number
  /** Gets each message for the user. */
  say: (line: string) => void
}

export interface DemoNode {
  /** As the cluster counts its nodes, once they have joined. */
  number: number
  readonly ports: DemoPorts
  child: ChildNode
}

const askEveryMs = 500

/** A cluster on this machine. Each node is a process. */
export class DemoCluster {
  nodes: DemoNode[] = []
  readonly #options: DemoOptions
  readonly #directory: string
  isStopping = false
  #isLooking = false

  /** Resolves when the nodes have been started. They have not joined yet. */
  static async start(options: DemoOptions): Promise<DemoCluster> {
    const cluster = new DemoCluster(options, await mkdtemp(join(tmpdir(), 'caskade-demo-')))
    const taken = new Set<number>()
    for (let number = 1; number <= options.nodes; number++) {
      const port = (first: number) => freePort(portOfChild(first, number - 1), taken)
      const { resp, http, peer } = options.ports
      const ports = { resp: await port(resp), http: await port(http), peer: await port(peer) }
      cluster.#add(number, ports)
    }
    return cluster
  }

  private constructor(options: DemoOptions, directory: string) {
    this.#options = options
    this.#directory = directory
  }

  #add(number: number, ports: DemoPorts): void {
    const [first] = this.nodes
    const settings: ChildSettings = {
      'data-dir': join(this.#directory, String(number)),
      'resp-port': ports.resp,
      'http-port': ports.http,
      'peer-port': ports.peer,
      machine: `demo-${number}`,
      'log-level': 'error',
      'memory-limit-bytes': Math.max(2 ** 20, Math.floor(memoryLimitBytes() / this.#options.nodes)),
      ...(first === undefined ? { replicas: this.#options.replicas } : { join: `127.0.0.1:${first.ports.peer}` }),
    }
    const start = () =>
      new ChildNode(settings, (named) => this.nodes.find((each) => each.number === named)?.child.kill())
    const node = { number, ports, child: start() }
    this.nodes.push(node)
    void this.#keepRunning(node, start)
  }

  async #keepRunning(node: DemoNode, start: () => ChildNode): Promise<void> {
    const { restartMs, say } = this.#options
    for (;;) {
      const end = await node.child.ended
      if (this.isStopping) return
      if (node.child.isRemoved) {
        this.nodes = this.nodes.filter((each) => each !== node)
        return say(`Node ${node.number} was removed from the cluster, and has ended.`)
      }
      say(`Node ${node.number} ${end}. It starts again in ${Math.round(restartMs / 1000)} seconds.`)
      await sleep(restartMs)
      if (this.isStopping) return
      node.child = start()
      say(`Node ${node.number} starts again, as process ${node.child.process.pid}.`)
      void this.complete()
    }
  }

  /** How many nodes may end once all copies are complete. */
  get spareNodes(): number {
    return (Math.min(this.#options.nodes, this.#options.replicas) - 1) >> 1
  }

  /** Resolves when all nodes have joined, or the cluster stops. */
  async joined(): Promise<void> {
    const reports = await this.#reportsWith(({ nodes }) => nodes.length === this.#options.nodes)
    for (const [i, { node }] of reports.entries()) this.nodes[i]!.number = node
    this.nodes.sort((a, b) => a.number - b.number)
  }

  /** Says how safe the data is, once all partitions have all their copies. */
  async complete(): Promise<void> {
    if (this.#isLooking) return
    this.#isLooking = true
    const [report] = await this.#reportsWith(
      ({ nodes, withoutLeader, withFewerCopies, spareNodes }) =>
        nodes.every(({ state }) => state === 'alive') &&
        withoutLeader === 0 &&
        withFewerCopies === 0 &&
        spareNodes >= this.spareNodes,
    )
    this.#isLooking = false
    if (report !== undefined) this.#options.say(report.summary.join(' '))
  }

  /** The reports of all nodes, once each is as wanted. None if the cluster stops. */
  async #reportsWith(isWanted: (report: ClusterReport) => boolean): Promise<ClusterReport[]> {
    while (!this.isStopping) {
      const reports = await Promise.all(this.nodes.map(reportOf))
      const wanted = reports.filter((report) => report !== undefined && isWanted(report))
      if (wanted.length === this.nodes.length) return wanted as ClusterReport[]
      await sleep(askEveryMs)
    }
    return []
  }

  /** Ends all nodes at once, and removes their data. */
  async stop(): Promise<void> {
    this.isStopping = true
    for (const { child } of this.nodes) child.kill()
    await Promise.all(this.nodes.map(({ child }) => child.ended))
    await rm(this.#directory, { recursive: true, force: true, maxRetries: 3 })
  }
}

/** `undefined`: it does not answer. */
async function reportOf({ ports }: DemoNode): Promise<ClusterReport | undefined> {
  const url = new URL(`http://127.0.0.1:${ports.http}`)
  const client = new NodeClient({ url, timeoutMs: 5000, password: undefined })
  try {
    return JSON.parse((await client.ask({ path: '/api/v1/cluster' })).body.toString())
  } catch {
    return undefined
  } finally {
    client.close()
  }
}

/** The wanted port, or another one if it is taken. */
async function freePort(wanted: number, taken: Set<number>): Promise<number> {
  const port = await listenOnce(taken.has(wanted) ? 0 : wanted).catch(() => listenOnce(0))
  if (taken.has(port)) return freePort(0, taken)
  taken.add(port)
  return port
}
