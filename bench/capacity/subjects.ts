import { execFileSync } from 'node:child_process'
import { setTimeout as delay } from 'node:timers/promises'
import { fileURLToPath } from 'node:url'
import type { NodeConfig } from '@caskade/server'
import { nodeFlags, Program } from '@caskade/server/processes'
import { type CaskadeCluster, NodeProcess, readCountsOfNodes, usageOfNodes } from '../cluster/caskade-cluster.js'
import { RespClient } from '../cluster/cluster-load.js'
import type { FirstTopology } from '../cluster/fixed-cluster.js'
import { HttpClient } from '../cluster/http-load.js'
import { allKeys, fill, type MeasuredCluster, usageOf } from '../cluster/measured-cluster.js'
import { keysIn } from '../cluster/scale-records.js'
import { startRedis } from '../redis/measured-server.js'
import { temporaryDirectory } from '../runner/index.js'
import { copyStore } from './large-store.js'
import type { StandInsOptions } from './stand-ins-process-main.js'

const standInsEntry = fileURLToPath(new URL('./stand-ins-process-main.js', import.meta.url))

/** What is measured on one core. */
export interface Subject extends MeasuredCluster {
  readonly name: string
  readonly pids: readonly number[]
  /** Processes that share the sender's core. */
  readonly peerPids?: readonly number[]
}

export interface NodeSubject extends Subject {
  readonly node: NodeProcess
  /** Nodes with which it exchanges blocks. */
  readonly peers: number
  /** See `StandIn.isBehind`. */
  readonly beginBacklog?: () => void
}

export interface NodeSetup {
  readonly name: string
  readonly program: string
  readonly config: Partial<NodeConfig>
  readonly keys: number
  /** A closed store with these keys. Without it, the node writes them. */
  readonly store?: string
  /** Further flags for Node. */
  readonly flags: readonly string[]
}

export async function startStandalone({ name, program, config, keys, store, flags }: NodeSetup): Promise<NodeSubject> {
  const directory = store === undefined ? temporaryDirectory() : copyStore(store)
  const targetKeys = allKeys(config.testCluster === undefined ? keys : 0)
  const node = await new NodeProcess(program, { ...config, dataDir: directory.path }, flags).start()
  if (store === undefined) await node.order({ write: { first: 0, count: keys } })
  return {
    name,
    node,
    peers: 0,
    pids: [node.pid],
    leaders: [{ port: node.ports.resp, keys: targetKeys }],
    anywhere: [],
    connect: (port, load) => (load.isHttp ? new HttpClient(node.ports.http, load) : new RespClient(port, load)),
    usage: async () => usageOfNodes([await node.ask()]),
    readCounts: () => readCountsOfNodes([node]),
    [Symbol.asyncDispose]: () => node.stop().then(directory[Symbol.dispose]),
  }
}

/** A node in a cluster of `nodes`, whose peers are stand-ins. Its clients use the keys that it leads. */
export async function startMember(setup: NodeSetup, nodes: number): Promise<NodeSubject> {
  const { program, keys } = setup
  const configOf = (member: number): Partial<NodeConfig> => ({
    ...setup.config,
    machine: `m${member}`,
    testCluster: { isFounder: true, newId: `${member}`.padStart(16, '0') },
  })
  const subject = await startStandalone({ ...setup, config: configOf(1) })
  const { node } = subject
  const ports = { respPort: 0, httpPort: 0, peerPort: 0 }
  const configs = Array.from({ length: nodes - 1 }, (_, i) => ({
    ...configOf(i + 2),
    ...ports,
    dataDir: temporaryDirectory().path,
  }))
  const options = { program, keys, configs, founder: (await node.ask()).founder } as StandInsOptions
  const standIns = new Program([process.execPath, ...nodeFlags, standInsEntry, JSON.stringify(options)], {
    hasChannel: true,
  })
  const begin = await standIns.message<FirstTopology>()
  const [{ peers }] = await Promise.all([standIns.message<{ peers: number }>(), node.order({ begin })])
  const isLed = begin[1].rows.map(([partitionConfig]) => partitionConfig!.leader === 1)
  return {
    ...subject,
    peers,
    peerPids: [standIns.pid],
    beginBacklog: () => standIns.child.send({}),
    leaders: [{ port: node.ports.resp, keys: keysIn(keys, isLed) }],
    [Symbol.asyncDispose]: () => standIns.signal('SIGKILL').then(subject[Symbol.asyncDispose]),
  }
}

/** The first node of a real cluster, which gets all requests for these keys. `peers` are those that are running. */
export function firstNodeOf(cluster: CaskadeCluster, keys: Int32Array, peers: readonly NodeProcess[]): Subject {
  const node = cluster.processes[0]!
  return {
    name: 'caskade',
    pids: [node.pid],
    peerPids: peers.map(({ pid }) => pid),
    leaders: [{ port: node.ports.resp, keys }],
    anywhere: [],
    connect: cluster.connect,
    usage: async () => usageOfNodes([await node.ask()]),
    [Symbol.asyncDispose]: async () => {},
  }
}

/** A master and two replicas, with `records` together: by symmetry, the work of one core in a cluster with three copies. */
export async function startRedisCopies(records: number): Promise<Subject> {
  const flags = ['--auto-aof-rewrite-percentage', '0', '--repl-diskless-sync-delay', '0']
  const master = await startRedis([...flags, '--client-output-buffer-limit', 'replica 0 0 0'])
  const replica = () => startRedis([...flags, '--replicaof', '127.0.0.1', `${master.port}`])
  const servers = [master, await replica(), await replica()]
  const isReplicated = (): boolean =>
    /2\s*$/.test(
      execFileSync('redis-cli', ['-p', `${master.port}`], { input: 'SET a a\nWAIT 2 1000\n', encoding: 'utf8' }),
    )
  const leaders = [{ port: master.port, keys: allKeys(Math.ceil(records / 3)) }]
  while (!isReplicated()) await delay(100)
  await fill({ leaders, connect: (port, load) => new RespClient(port, { ...load, isTogether: true }) })
  while (!isReplicated()) await delay(100)
  return {
    name: 'redis',
    pids: servers.map(({ program }) => program.pid),
    leaders,
    anywhere: [],
    connect: (port, load) => new RespClient(port, load, true),
    usage: () => usageOf(servers),
    [Symbol.asyncDispose]: async () => void (await Promise.all(servers.map((server) => server[Symbol.asyncDispose]()))),
  }
}
