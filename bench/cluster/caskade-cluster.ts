import { type ChildProcess, fork } from 'node:child_process'
import { once } from 'node:events'
import { readFileSync } from 'node:fs'
import type { Profiler } from 'node:inspector'
import { dirname, join } from 'node:path'
import { setTimeout as delay } from 'node:timers/promises'
import { fileURLToPath } from 'node:url'
import { caskadePath, nodeFlags } from '../redis/measured-server.js'
import { HttpClient, RespClient } from './cluster-load.js'
import { allKeys, fill, leadersAt, type MeasuredCluster, sum } from './measured-cluster.js'
import type { NodeFacts, Order } from './node-process-main.js'

const entry = fileURLToPath(new URL('./node-process-main.js', import.meta.url))
const ownProgram = dirname(dirname(caskadePath))

export class NodeProcess {
  readonly directory: string
  ports = { resp: 0, clusterClient: 0, http: 0, peers: 0 }
  readonly #args: readonly string[]
  #child!: ChildProcess

  constructor(directory: string, members: string, name: string, program: string) {
    this.directory = directory
    this.#args = [program, directory, members, name]
  }

  /** Also after `stop`. */
  async start(): Promise<this> {
    this.#child = fork(entry, [...this.#args, `${this.ports.peers}`], { execArgv: nodeFlags })
    const [ports] = await Promise.race([once(this.#child, 'message'), once(this.#child, 'exit')])
    if (typeof ports !== 'object') throw new Error('a node has ended')
    this.ports = ports
    return this
  }

  /** `profile`: a path. The first time, a profile begins. The second time, it is written there. */
  ask(profile?: string): Promise<NodeFacts> {
    return this.order({ profile })
  }

  async order(order: Order): Promise<NodeFacts> {
    this.#child.send(order)
    const [facts] = await once(this.#child, 'message')
    return facts
  }

  async stop(): Promise<void> {
    if (this.#child.kill('SIGKILL')) await once(this.#child, 'exit')
  }
}

export interface CaskadeCluster extends MeasuredCluster {
  readonly processes: readonly NodeProcess[]
  facts(): Promise<NodeFacts[]>
  /** Profiles of all nodes while `run` runs. Each is also written to `PATH-n1.cpuprofile` and so on. */
  profile(path: string, run: () => Promise<unknown>): Promise<Profiler.Profile[]>
}

/** Waits until each partition has all its copies, and nothing is about to change. */
export async function settled(ask: CaskadeCluster['facts']): Promise<NodeFacts[]> {
  const start = performance.now()
  for (let quietSince = start; ; await delay(200)) {
    const facts = await ask()
    if (facts.some(({ isSettled }) => !isSettled)) quietSince = performance.now()
    else if (performance.now() - quietSince > 2000) return facts
    if (performance.now() - start > 120_000) throw new Error('the nodes have not shared the partitions')
  }
}

export type BucketKind = 'strong' | 'multi-master'

/** For all keys of the load. */
async function createBucket(port: number, kind: BucketKind): Promise<void> {
  const response = await fetch(`http://127.0.0.1:${port}/api/v1/buckets/key:`, {
    method: 'PUT',
    headers: { 'content-type': 'application/json' },
    body: JSON.stringify({ kind, n: 3, r: 2, w: 2, rule: 'lww' }),
  })
  if (!response.ok) throw new Error(`the bucket was not created: ${await response.text()}`)
}

/** With one node, it is a node alone. `checkout`: the directory of another release, which is built. */
export async function startCaskadeCluster(
  directory: string,
  nodes: number,
  keys: number,
  kind: BucketKind = 'strong',
  checkout?: string,
): Promise<CaskadeCluster> {
  const program = checkout === undefined ? ownProgram : join(checkout, 'apps/server/dist')
  const start = (i: number, members = '') => new NodeProcess(join(directory, `${i}`), members, `n${i}`, program).start()
  const first = await start(1)
  const members = `127.0.0.1:${first.ports.peers}`
  const others = Array.from({ length: nodes - 1 }, (_, i) => start(i + 2, members))
  const processes = [first, ...(await Promise.all(others))]
  const facts = () => Promise.all(processes.map((node) => node.ask()))
  if (nodes > 1) await settled(facts)
  const all = allKeys(keys)
  const anywhere = processes.map(({ ports }) => ({ port: ports.resp, keys: all }))
  const leaders = nodes > 1 ? await leadersAt(first.ports.resp, keys) : anywhere
  const httpPortBeside = (port: number) =>
    processes.find(({ ports }) => ports.resp === port || ports.clusterClient === port)!.ports.http
  const connect: MeasuredCluster['connect'] = (port, load) =>
    load.isHttp ? new HttpClient(httpPortBeside(port), load) : new RespClient(port, load)
  if (kind !== 'strong') await createBucket(first.ports.http, kind)
  await fill({ leaders, connect })
  return {
    leaders,
    anywhere,
    compactors: processes.map((node) => () => node.order({ compact: true })),
    connect,
    facts,
    processes,
    async profile(path, run) {
      const paths = processes.map((_, i) => `${path}-n${i + 1}.cpuprofile`)
      const toggle = () => Promise.all(processes.map((node, i) => node.ask(paths[i])))
      await toggle()
      await run()
      await toggle()
      return paths.map((each) => JSON.parse(readFileSync(each, 'utf8')))
    },
    async usage() {
      const found = await facts()
      return {
        cpuUs: sum(found.map(({ cpuUs }) => cpuUs)),
        mainUs: sum(found.map(({ mainThreadUs }) => mainThreadUs)),
        compactions: Math.min(...found.map(({ compactions }) => compactions)),
        rssBytes: Math.max(...found.map(({ rssBytes }) => rssBytes)),
        frames: sum(found.map(({ framesSent }) => framesSent)),
      }
    },
    [Symbol.asyncDispose]: async () => void (await Promise.all(processes.map((node) => node.stop()))),
  }
}
