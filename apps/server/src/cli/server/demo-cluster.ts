import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { memoryLimitBytes } from '@caskade/engine'
import { listenOnce } from '@caskade/loadgen/internal'
import type { ClusterReport } from '../../admin/cluster-schema.js'
import { NodeClient } from '../client/node-client.js'
import { ChildNode, type ChildSettings, portOfChild } from './child-node.js'

export interface DemoPorts {
  resp: number
  http: number
  peer: number
}

export interface DemoOptions {
  nodes: number
  /** The replication factor. */
  replicas: number
  /** The value of `--default-bucket`. */
  defaultBucket?: string
  /**
   * Preferred ports of the first node. Later nodes use the following ports, and a port in use is replaced by a free
   * one.
   */
  ports: DemoPorts
  /** Delay before a node that has exited is restarted. */
  restartMs: number
  /** Prints a message for the user. */
  print: (line: string) => void
}

export interface DemoNode {
  /** The node's number in the cluster once all nodes have joined. Until then, its position in the start order. */
  number: number
  readonly ports: DemoPorts
  child: ChildNode
}

const pollMs = 500

/**
 * The local cluster of `caskade demo`. It owns one `ChildNode` process per node, and a temporary directory with their
 * data. A node that exits is restarted after `restartMs`, unless the cluster has removed it.
 */
export class DemoCluster {
  nodes: DemoNode[] = []
  readonly #options: DemoOptions
  readonly #directory: string
  isStopping = false
  #isPolling = false

  /** Spawns the nodes, and resolves without waiting for them to join. */
  static async start(options: DemoOptions): Promise<DemoCluster> {
    const cluster = new DemoCluster(options, await mkdtemp(join(tmpdir(), 'caskade-demo-')))
    const usedPorts = new Set<number>()
    for (let number = 1; number <= options.nodes; number++) {
      const port = (first: number) => freePort(portOfChild(first, number - 1), usedPorts)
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
    const { replicas, defaultBucket = 'strong' } = this.#options
    const settings: ChildSettings = {
      'data-dir': join(this.#directory, String(number)),
      'resp-port': ports.resp,
      'http-port': ports.http,
      'peer-port': ports.peer,
      machine: `demo-${number}`,
      'log-level': 'error',
      'memory-limit-bytes': Math.max(2 ** 20, Math.floor(memoryLimitBytes() / this.#options.nodes)),
      ...(first === undefined
        ? { replicas, 'default-bucket': defaultBucket }
        : { join: `127.0.0.1:${first.ports.peer}` }),
    }
    const start = () =>
      new ChildNode(settings, (nodeNumber) => this.nodes.find((each) => each.number === nodeNumber)?.child.kill())
    const node = { number, ports, child: start() }
    this.nodes.push(node)
    void this.#keepRunning(node, start)
  }

  async #keepRunning(node: DemoNode, start: () => ChildNode): Promise<void> {
    const { restartMs, print } = this.#options
    for (;;) {
      const exitText = await node.child.ended
      if (this.isStopping) return
      if (node.child.isRemoved) {
        this.nodes = this.nodes.filter((each) => each !== node)
        return print(`Node ${node.number} was removed from the cluster, and has exited.`)
      }
      print(`Node ${node.number} ${exitText}. It starts again in ${Math.round(restartMs / 1000)} seconds.`)
      await sleep(restartMs)
      if (this.isStopping) return
      node.child = start()
      print(`Node ${node.number} starts again, as process ${node.child.process.pid}.`)
      void this.reportWhenReplicated()
    }
  }

  /** How many nodes may fail once all partitions are fully replicated. */
  get toleratedFailures(): number {
    return (Math.min(this.#options.nodes, this.#options.replicas) - 1) >> 1
  }

  /** Resolves when all nodes have joined, or the cluster stops. */
  async untilJoined(): Promise<void> {
    const reports = await this.#waitForReports(({ nodes }) => nodes.length === this.#options.nodes)
    for (const [i, { node }] of reports.entries()) this.nodes[i]!.number = node
    this.nodes.sort((a, b) => a.number - b.number)
  }

  /** Waits until all partitions are fully replicated, then prints the cluster's health summary. */
  async reportWhenReplicated(): Promise<void> {
    if (this.#isPolling) return
    this.#isPolling = true
    const [report] = await this.#waitForReports(
      ({ nodes, withoutLeader, withFewerCopies, spareNodes }) =>
        nodes.every(({ state }) => state === 'alive') &&
        withoutLeader === 0 &&
        withFewerCopies === 0 &&
        spareNodes >= this.toleratedFailures,
    )
    this.#isPolling = false
    if (report !== undefined) this.#options.print(report.summary.join(' '))
  }

  /**
   * Polls until every node's cluster report satisfies `predicate`, and returns the reports. Returns an empty array if
   * the cluster stops first.
   */
  async #waitForReports(predicate: (report: ClusterReport) => boolean): Promise<ClusterReport[]> {
    while (!this.isStopping) {
      const reports = await Promise.all(this.nodes.map(reportOf))
      const matching = reports.filter((report) => report !== undefined && predicate(report))
      if (matching.length === this.nodes.length) return matching as ClusterReport[]
      await sleep(pollMs)
    }
    return []
  }

  /** Kills all nodes immediately, and deletes their data. */
  async stop(): Promise<void> {
    this.isStopping = true
    for (const { child } of this.nodes) child.kill()
    await Promise.all(this.nodes.map(({ child }) => child.ended))
    await rm(this.#directory, { recursive: true, force: true, maxRetries: 3 })
  }
}

/** Fetches a node's cluster report, or returns `undefined` if the request fails. */
async function reportOf({ ports }: DemoNode): Promise<ClusterReport | undefined> {
  const url = new URL(`http://127.0.0.1:${ports.http}`)
  using client = new NodeClient({ url, timeoutMs: 5000, password: undefined })
  try {
    return JSON.parse((await client.ask({ path: '/api/v1/cluster' })).body.toString())
  } catch {
    return undefined
  }
}

/** Returns the preferred port, or any free port if that one is in use. */
async function freePort(preferred: number, usedPorts: Set<number>): Promise<number> {
  const port = await listenOnce(usedPorts.has(preferred) ? 0 : preferred).catch(() => listenOnce(0))
  if (usedPorts.has(port)) return freePort(0, usedPorts)
  usedPorts.add(port)
  return port
}
