import assert from 'node:assert/strict'
import { join } from 'node:path'
import { setTimeout as delay } from 'node:timers/promises'
import { SeededRandom } from '@caskade/engine/testing'
import { freePorts } from '@caskade/loadgen/testing'
import { nodeFlags, ServerProcess } from '@caskade/server/processes'
import { open } from 'caskade'
import { Redis } from 'ioredis'
import type { Cluster } from '../chaos/node-processes.js'
import type { NodeSample } from './node-growth.js'
import { cache, listQueue, orders, scannedQueues, sessions } from './node-workloads.js'
import { descriptors, diskBytes, residentMemory } from './process-usage.js'

export interface NodeSoakOptions {
  directory: string
  nodes: number
  seed: number
  /** Operations a second. A slow machine does fewer. */
  rate: number
  cacheBytes: number
  sessionMs: number
  /** A step has about 90 operations. */
  stepsPerSample: number
  /** Plants leaks in the first node: see planted-leak-main.ts. */
  leak?: string | undefined
  /** Gets each sample, and returns whether to go on. */
  onSample: (sample: NodeSample) => boolean
}

/** Other programs may take the cores for a while, and a timeout ends the run. */
const timeoutMs = 30_000
const historyKeepMs = 60_000
/** After a stall, the load makes up for at most so much time. */
const catchUpMsMax = 2000

/** Runs applications on real server processes, and samples what each process uses. Returns the counts of the workloads. */
export async function soakNodes(options: NodeSoakOptions): Promise<Record<string, number>> {
  const servers: ServerProcess[] = []
  try {
    await startServers(options, servers)
    return await runLoad(options, servers)
  } catch (error) {
    const ended = servers.find(({ exit }) => exit !== undefined)
    throw ended === undefined ? error : new Error(`a node ended with ${ended.exit}: ${ended.output}`, { cause: error })
  } finally {
    await Promise.all(servers.map((server) => server.signal('SIGKILL')))
  }
}

async function startServers(
  { directory, nodes, cacheBytes, leak }: NodeSoakOptions,
  servers: ServerProcess[],
): Promise<void> {
  const peerPorts = await freePorts(nodes)
  for (const [i, peerPort] of peerPorts.entries()) {
    const data = join(directory, `node${i + 1}`)
    const settings = {
      // Memtables and caches are small with this limit, so they fill early and compactions are frequent.
      'memory-limit-bytes': '256MiB',
      maxmemory: cacheBytes,
      'maxmemory-policy': 'volatile-lru',
      'request-timeout-ms': timeoutMs,
      'log-file': `${data}.log`,
      'peer-port': peerPort,
      machine: `machine${i + 1}`,
      ...(i > 0 && { join: `127.0.0.1:${peerPorts[0]}` }),
    }
    const args = Object.entries(settings).flatMap(([name, value]) => [`--${name}`, String(value)])
    const hook =
      i === 0 && leak !== undefined ? ['--import', new URL(`planted-leak-main.js?${leak}`, import.meta.url).href] : []
    servers.push(await ServerProcess.start({ directory: data, args, nodeArgs: [...nodeFlags, ...hook] }))
  }
  if (nodes === 1) return
  for (const server of servers) await server.until(() => isSettled(server, nodes), { everyMs: 250, timeoutMs: 300_000 })
}

const get = async ({ httpPort }: ServerProcess, path: string): Promise<string> =>
  (await fetch(`http://127.0.0.1:${httpPort}${path}`, { headers: { connection: 'close' } })).text()

async function isSettled(server: ServerProcess, count: number): Promise<boolean> {
  const {
    nodes = [],
    withoutLeader,
    withFewerCopies,
  }: Partial<Cluster> = JSON.parse(await get(server, '/api/v1/cluster'))
  if (withoutLeader !== 0 || withFewerCopies !== 0 || nodes.filter(({ leads }) => leads > 0).length < count)
    return false
  return JSON.parse(await get(server, '/api/v1/cluster/moves')).done === true
}

async function runLoad(options: NodeSoakOptions, servers: readonly ServerProcess[]): Promise<Record<string, number>> {
  await using db = await open(`caskade://127.0.0.1:${servers[0]!.respPort}`, { timeoutMs })
  await db.history({ keepMs: historyKeepMs })
  const workloads = [
    sessions(options.sessionMs),
    cache(options.cacheBytes, new SeededRandom(options.seed)),
    listQueue(100),
    scannedQueues(db, 40),
    await orders(db, 1000, new SeededRandom(options.seed + 1)),
  ]
  const startedMs = performance.now()
  let [operations, steps, dueMs] = [0, 0, startedMs]
  for (let shouldContinue = true; shouldContinue;) {
    // New connections for each sample show what a closed one leaves behind.
    const clients = servers.map(({ respPort }) => new Redis(respPort, '127.0.0.1', { retryStrategy: null }))
    for (let i = 0; i < options.stepsPerSample; i++) {
      const redis = clients[steps++ % clients.length]!
      const done = (await Promise.all(workloads.map((workload) => workload.step(redis)))).reduce((a, b) => a + b)
      operations += done
      dueMs = Math.max(dueMs + (1000 * done) / options.rate, performance.now() - catchUpMsMax)
      await delay(Math.max(0, dueMs - performance.now()))
    }
    await Promise.all(clients.map((client) => client.quit()))
    const { user, system } = process.cpuUsage()
    const seconds = Math.round(performance.now() - startedMs) / 1000
    const nodes = await Promise.all(servers.map(usageOf))
    shouldContinue = options.onSample({ seconds, operations, clientCpuUs: user + system, nodes })
  }
  return Object.assign({}, ...(await Promise.all(workloads.map((workload) => workload.finish()))))
}

async function usageOf(server: ServerProcess): Promise<NodeSample['nodes'][number]> {
  const metrics = await get(server, '/metrics')
  const metric = (name: string): number => {
    const found = new RegExp(`^${name}(?:{.*})? (.+)`, 'm').exec(metrics)
    assert(found !== null, `the metric ${name} is missing`)
    return Number(found[1])
  }
  return {
    ...residentMemory(server.pid, metric('caskade_process_resident_memory_bytes')),
    heapBytes: metric('caskade_process_heap_used_bytes'),
    descriptors: descriptors(server.pid),
    diskBytes: diskBytes(server.directory),
    cpuUs: Math.round(1e6 * metric('caskade_process_cpu_seconds_total')),
    evictedKeys: metric('caskade_evicted_keys_total'),
  }
}
