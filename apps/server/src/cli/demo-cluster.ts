import { type ChildProcess, fork } from 'node:child_process'
import { once } from 'node:events'
import { mkdtemp, rm } from 'node:fs/promises'
import { createServer } from 'node:net'
import { tmpdir } from 'node:os'
import { basename, join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { fileURLToPath } from 'node:url'
import type { ClusterReport } from '../http/cluster-schema.js'
import { NodeClient } from './node-client.js'

export interface DemoPorts {
  resp: number
  http: number
  peer: number
}

export interface DemoOptions {
  nodes: number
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
  readonly directory: string
  readonly ports: DemoPorts
  process: ChildProcess
}

const program = fileURLToPath(new URL('../bin/demo-node.js', import.meta.url))
const askEveryMs = 500
const errorCharsMax = 2000

const hasEnded = ({ exitCode, signalCode }: ChildProcess) => exitCode !== null || signalCode !== null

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
      const port = (first: number) => freePort(first === 0 ? 0 : first + 3 * (number - 1), taken)
      const { resp, http, peer } = options.ports
      const ports = { resp: await port(resp), http: await port(http), peer: await port(peer) }
      const node = { number, directory: join(cluster.#directory, String(number)), ports }
      cluster.nodes.push({ ...node, process: cluster.#run(node) })
    }
    return cluster
  }

  private constructor(options: DemoOptions, directory: string) {
    this.#options = options
    this.#directory = directory
  }

  #run({ directory, ports: { resp, http, peer } }: Omit<DemoNode, 'process'>): ChildProcess {
    const first = this.nodes.find((node) => node.directory.endsWith('1'))
    const settings = {
      'resp-port': resp,
      'http-port': http,
      'peer-port': peer,
      machine: `demo-${basename(directory)}`,
      'log-level': 'error',
      ...(first !== undefined && first.directory !== directory && { join: `127.0.0.1:${first.ports.peer}` }),
    }
    const flags = Object.entries(settings).flatMap(([name, value]) => [`--${name}`, String(value)])
    const child = fork(program, [directory, ...flags], {
      // Settings of the user are for other nodes.
      env: Object.fromEntries(Object.entries(process.env).filter(([name]) => !name.startsWith('CASKADE_'))),
      stdio: ['ignore', 'ignore', 'pipe', 'ipc'],
      // Ctrl-C goes to this process alone, which then ends the nodes.
      detached: true,
    })
    let errors = ''
    child.stderr!.on('data', (chunk: Buffer) => {
      errors = (errors + chunk).slice(-errorCharsMax)
    })
    // Its admin page names a node to kill.
    child.on('message', (number) => this.nodes.find((node) => node.number === number)?.process.kill('SIGKILL'))
    child.once('close', () => void this.#restart(directory, errors))
    return child
  }

  async #restart(directory: string, errors: string): Promise<void> {
    if (this.isStopping) return
    const { restartMs, say } = this.#options
    const node = this.nodes.find((each) => each.directory === directory)!
    const { exitCode, signalCode } = node.process
    const end = signalCode === 'SIGKILL' ? 'was killed' : exitCode === 0 ? 'has stopped' : 'has failed'
    say(`Node ${node.number} ${end}. It starts again in ${Math.round(restartMs / 1000)} seconds.`)
    if (errors !== '') say(errors.trimEnd())
    await sleep(restartMs)
    if (this.isStopping) return
    node.process = this.#run(node)
    say(`Node ${node.number} starts again, as process ${node.process.pid}.`)
    await this.complete()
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
    const spare = this.#options.nodes > 2 ? 1 : 0
    const [report] = await this.#reportsWith(
      ({ nodes, withoutLeader, withFewerCopies, spareNodes }) =>
        nodes.every(({ state }) => state === 'alive') &&
        withoutLeader === 0 &&
        withFewerCopies === 0 &&
        spareNodes >= spare,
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
    const running = this.nodes.map(({ process: child }) => child).filter((child) => !hasEnded(child))
    const ended = running.map((child) => once(child, 'exit'))
    for (const child of running) child.kill('SIGKILL')
    await Promise.all(ended)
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
  const port = (taken.has(wanted) ? undefined : await listenOnce(wanted)) ?? (await listenOnce(0))!
  if (taken.has(port)) return freePort(0, taken)
  taken.add(port)
  return port
}

/** `undefined`: the port is taken. 0 stands for any free port. */
function listenOnce(port: number): Promise<number | undefined> {
  const server = createServer()
  return new Promise((resolve) => {
    server.once('error', () => resolve(undefined))
    server.listen(port, '127.0.0.1', () => {
      const address = server.address() as { port: number }
      server.close(() => resolve(address.port))
    })
  })
}
