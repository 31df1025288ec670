import { readFileSync } from 'node:fs'
import type { Profiler } from 'node:inspector'
import { dirname, join } from 'node:path'
import { setTimeout as delay } from 'node:timers/promises'
import { fileURLToPath } from 'node:url'
import type { NodeConfig } from '@caskade/server'
import { caskadePath, nodeFlags, Program } from '@caskade/server/processes'
import { type ReadCounts, readCountsOf, sum, temporaryDirectory } from '../runner/index.js'
import { RespClient } from './cluster-load.js'
import { HttpClient, replacingApi } from './http-load.js'
import { allKeys, fill, leadersAt, type MeasuredCluster, type Usage } from './measured-cluster.js'
import type { NodeStats, Order } from './node-process-main.js'

const entry = fileURLToPath(new URL('./node-process-main.js', import.meta.url))

/** The compiled server of a checkout, by default of this one. */
export const programOf = (checkout?: string): string =>
  checkout === undefined ? dirname(dirname(caskadePath)) : join(checkout, 'apps/server/dist')

export class NodeProcess {
  readonly directory: string
  ports = { resp: 0, clusterClient: 0, http: 0, peers: 0 }
  readonly #args: readonly string[]
  readonly #password: string | undefined
  #program!: Program

  /** `flags`: further flags for Node. */
  constructor(program: string, options: Partial<NodeConfig>, flags: readonly string[] = []) {
    this.directory = options.dataDir ?? temporaryDirectory().path
    this.#password = options.password
    this.#args = [...flags, entry, program, JSON.stringify({ ...options, dataDir: this.directory })]
  }

  get pid(): number {
    return this.#program.pid
  }

  /** Also after `stop`. */
  async start(): Promise<this> {
    const command = [process.execPath, ...nodeFlags, ...this.#args, `${this.ports.peers}`]
    this.#program = new Program(command, { hasChannel: true })
    this.ports = await this.#program.message()
    return this
  }

  /** `profile`: a path. The first time, a profile begins. The second time, it is written there. */
  ask(profile?: string): Promise<NodeStats> {
    return this.order({ profile })
  }

  order(order: Order): Promise<NodeStats> {
    this.#program.child.send(order)
    return this.#program.message()
  }

  /** Closes the store, and ends the process. */
  async close(): Promise<void> {
    this.#program.child.send({ close: true } satisfies Order)
    await this.#program.ended
  }

  /** Sends JSON to a path below /api/v1. */
  async put(path: string, body: object): Promise<void> {
    const login = this.#password !== undefined && { authorization: `Bearer ${this.#password}` }
    const request = {
      method: 'PUT',
      headers: { 'content-type': 'application/json', ...login },
      body: JSON.stringify(body),
    }
    const response = await fetch(`http://127.0.0.1:${this.ports.http}/api/v1/${path}`, request)
    if (!response.ok) throw new Error(`PUT ${path} has failed: ${await response.text()}`)
  }

  async stop(): Promise<void> {
    await this.#program.signal('SIGKILL')
  }
}

export interface CaskadeCluster extends MeasuredCluster {
  readonly processes: readonly NodeProcess[]
  stats(): Promise<NodeStats[]>
  /** Profiles of all nodes while `run` runs. Each is also written to `PATH-n1.cpuprofile` and so on. */
  profile(path: string, run: () => Promise<unknown>): Promise<Profiler.Profile[]>
}

/** Waits until each partition has all its copies, and nothing is about to change. */
export async function settled(ask: CaskadeCluster['stats'], quietMs = 2000): Promise<NodeStats[]> {
  const start = performance.now()
  for (let quietSince = start; ; await delay(200)) {
    const stats = await ask()
    if (stats.some(({ isSettled }) => !isSettled)) quietSince = performance.now()
    else if (performance.now() - quietSince > quietMs) return stats
    if (performance.now() - start > 120_000) throw new Error('the nodes have not shared the partitions')
  }
}

/** Runs a scrub at full speed, and returns its seconds. Throws unless all is sound. */
export async function checkCluster({ processes }: CaskadeCluster): Promise<number> {
  const url = `http://127.0.0.1:${processes[0]!.ports.http}/api/v1/cluster/check`
  const beganMs = performance.now()
  for (let method = 'POST'; ; method = 'GET') {
    const { step, summary } = (await (await fetch(url, { method })).json()) as { step: string; summary: string[] }
    if (step === 'ended' && summary.at(-1) !== 'No damage was found.') throw new Error(summary.join(' '))
    if (step === 'ended') return (performance.now() - beganMs) / 1000
    await delay(50)
  }
}

export const usageOfNodes = (found: readonly NodeStats[]): Usage => ({
  cpuUs: sum(found.map(({ cpuUs }) => cpuUs)),
  mainUs: sum(found.map(({ mainThreadUs }) => mainThreadUs)),
  compactions: Math.min(...found.map(({ compactions }) => compactions)),
  rssBytes: Math.max(...found.map(({ rssBytes }) => rssBytes)),
  frames: sum(found.map(({ framesSent }) => framesSent)),
})

export async function readCountsOfNodes(nodes: readonly NodeProcess[]): Promise<ReadCounts> {
  const found = await Promise.all(nodes.map((node) => node.order({ bothStores: true })))
  return readCountsOf(...found.map(({ details }) => details))
}

/** The cluster with only one key, and the usage of only its leader. `anywhere` has the other nodes. */
export function withHotKey(cluster: CaskadeCluster): CaskadeCluster {
  const { port, keys: led } = cluster.leaders[0]!
  const keys = led.subarray(0, 1)
  const leader = cluster.processes.find(({ ports }) => ports.resp === port || ports.clusterClient === port)!
  return {
    ...cluster,
    leaders: [{ port, keys }],
    anywhere: cluster.processes.filter((each) => each !== leader).map(({ ports }) => ({ port: ports.resp, keys })),
    usage: async () => usageOfNodes([await leader.ask()]),
  }
}

/** The same nodes, with `keys` keys from number 10,000,000 on, which this puts into a multi-master bucket. */
export async function withBucket(cluster: CaskadeCluster, keys: number): Promise<CaskadeCluster> {
  await cluster.processes[0]!.put('buckets/key:1', { kind: 'multi-master', n: 3, r: 2, w: 2, rule: 'lww' })
  const bucketKeys = allKeys(keys).map((number) => number + 10_000_000)
  const anywhere = cluster.anywhere.map(({ port }) => ({ port, keys: bucketKeys }))
  await fill({ leaders: anywhere.slice(0, 1), connect: cluster.connect })
  return { ...cluster, anywhere }
}

/** `multi-master` has the rule `lww`, and `siblings` is a multi-master bucket with that rule. */
export type BucketKind = 'strong' | 'multi-master' | 'siblings'

/** With one node, it is a node alone. `checkout`: the directory of another release, which is built. `flags` are for Node. */
export async function startCaskadeCluster(
  nodes: number,
  keys: number,
  {
    kind = 'strong',
    checkout,
    flags,
    ...options
  }: { kind?: BucketKind; checkout?: string; flags?: readonly string[] } & Partial<NodeConfig> = {},
): Promise<CaskadeCluster> {
  const program = programOf(checkout)
  const start = (i: number, ...join: string[]) =>
    new NodeProcess(program, { ...options, join, machine: `n${i}` }, flags).start()
  const first = await start(1)
  const members = `127.0.0.1:${first.ports.peers}`
  const others = Array.from({ length: nodes - 1 }, (_, i) => start(i + 2, members))
  const processes = [first, ...(await Promise.all(others))]
  const stats = () => Promise.all(processes.map((node) => node.ask()))
  if (nodes > 1) await settled(stats)
  const all = allKeys(keys)
  const anywhere = processes.map(({ ports }) => ({ port: ports.resp, keys: all }))
  const { password } = options
  const leaders = nodes > 1 ? await leadersAt(first.ports.resp, keys, password) : anywhere
  const httpPortBeside = (port: number) =>
    processes.find(({ ports }) => ports.resp === port || ports.clusterClient === port)!.ports.http
  const connect: MeasuredCluster['connect'] = (port, load) =>
    load.isHttp
      ? new HttpClient(httpPortBeside(port), { ...load, password }, kind === 'siblings' ? replacingApi : undefined)
      : new RespClient(port, { ...load, password })
  const rule = kind === 'siblings' ? kind : 'lww'
  if (kind !== 'strong') await first.put('buckets/key:', { kind: 'multi-master', n: 3, r: 2, w: 2, rule })
  if (keys > 0) await fill({ leaders, connect })
  return {
    leaders,
    anywhere,
    connect,
    stats,
    processes,
    async profile(path, run) {
      const paths = processes.map((_, i) => `${path}-n${i + 1}.cpuprofile`)
      const toggle = () => Promise.all(processes.map((node, i) => node.ask(paths[i])))
      await toggle()
      await run()
      await toggle()
      return paths.map((each) => JSON.parse(readFileSync(each, 'utf8')))
    },
    usage: async () => usageOfNodes(await stats()),
    readCounts: () => readCountsOfNodes(processes),
    [Symbol.asyncDispose]: async () => void (await Promise.all(processes.map((node) => node.stop()))),
  }
}
