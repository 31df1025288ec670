import { readFileSync } from 'node:fs'
import { setTimeout as delay } from 'node:timers/promises'
import { partitionOfSlot } from '@caskade/cluster'
import { hybridTimeOf } from '@caskade/engine'
import { diskBytes, rounded, sum } from '../runner/index.js'
import { type CaskadeCluster, type NodeProcess, settled } from './caskade-cluster.js'
import { chooseFrom, closedLoop, keyOf } from './cluster-load.js'
import type { Target } from './measured-cluster.js'
import type { NodeStats } from './node-process-main.js'
import { slotOfNumber } from './scale-records.js'

export const connectionsPerNode = 8

const below = (count: number) => Math.floor(Math.random() * count)
const secondsSince = (startMs: number) => rounded((performance.now() - startMs) / 1000)
const growth = (
  before: readonly NodeStats[],
  after: readonly NodeStats[],
  field: 'cpuUs' | 'mainThreadUs' | 'sequence',
) => sum(after.map((stats, i) => stats[field] - before[i]![field]))

/** Of all programs on this machine. */
const loopbackBytes = () => Number(/lo: *(\d+)/.exec(readFileSync('/proc/net/dev', 'latin1'))![1])

/** For each node that leads some of the keys, their numbers. */
async function leadersOf({ processes, stats }: CaskadeCluster, keys: number): Promise<Target[]> {
  const nodes = await settled(stats, 200)
  const { leaders } = nodes[0]!
  const led = nodes.map((): number[] => [])
  const ofPartition = leaders.map((leader) => led[nodes.findIndex(({ member }) => member === leader)]!)
  for (let number = 0; number < keys; number++)
    ofPartition[partitionOfSlot(slotOfNumber(number), leaders.length)]!.push(number)
  return led.flatMap((numbers, i) =>
    numbers.length === 0 ? [] : { port: processes[i]!.ports.resp, keys: Int32Array.from(numbers) },
  )
}

/** Each client goes to one node, with random keys that are led there. A load of the same length warms up. */
export async function measureLoad(
  cluster: CaskadeCluster,
  keys: number,
  pipeline: number,
  seconds: number,
): Promise<object> {
  await runLoad(cluster, keys, pipeline, seconds)
  return runLoad(cluster, keys, pipeline, seconds)
}

async function runLoad(cluster: CaskadeCluster, keys: number, pipeline: number, seconds: number): Promise<object> {
  const clients = (await leadersOf(cluster, keys)).flatMap((target) => {
    const load = { pipeline, next: chooseFrom(target.keys, 'uniform'), reads: 0.7 }
    return Array.from({ length: connectionsPerNode }, () => cluster.connect(target.port, load))
  })
  const before = await cluster.stats()
  const [startMs, bytesBefore] = [performance.now(), loopbackBytes()]
  closedLoop(clients)
  await delay(seconds * 1000)
  await Promise.all(clients.map((client) => client.stop()))
  const after = await cluster.stats()
  const n = sum(clients.map(({ done }) => done))
  return {
    n,
    keys,
    opsPerSec: Math.round(n / secondsSince(startMs)),
    cpuUsPerOp: rounded(growth(before, after, 'cpuUs') / n),
    mainUsPerOp: rounded(growth(before, after, 'mainThreadUs') / n),
    networkBytesPerOp: Math.round((loopbackBytes() - bytesBefore) / n),
    rssBytes: Math.max(...after.map(({ rssBytes }) => rssBytes)),
    clientsWithErrors: clients.filter(({ failure }) => failure !== '').length,
  }
}

/** Reads so many random keys through a node. Waits for partitions without a leader, and throws if a key is absent. */
export async function readSome({ ports }: NodeProcess, keys: number, count: number): Promise<void> {
  const read = async (key: string): Promise<void> => {
    const response = await fetch(`http://127.0.0.1:${ports.http}/api/v1/kv/${key}`)
    const text = await response.text()
    if (response.status === 503) return read(key)
    if (!response.ok) throw new Error(`${key} cannot be read: ${text}`)
  }
  await Promise.all(Array.from({ length: count }, () => read(keyOf(below(keys)))))
}

/** Each node builds the tables of its own partitions. The records pass through no journal and no compaction. */
export async function measureFill({ processes, stats }: CaskadeCluster, keys: number) {
  const before = await settled(stats)
  const disk = () => sum(processes.map(({ directory }) => diskBytes(directory)))
  const startMs = performance.now()
  const fill = { keys, version: hybridTimeOf(Date.now()) }
  // With all at the same time, they would answer each other too late.
  const waiting = [...processes]
  const work = async () => {
    while (waiting.length > 0) await waiting.pop()!.order({ fill })
  }
  await Promise.all([work(), work()])
  const seconds = secondsSince(startMs)
  const after = await stats()
  await readSome(processes[0]!, keys, 200)
  return {
    n: keys,
    seconds,
    cpuUsPerOp: rounded(growth(before, after, 'cpuUs') / keys),
    diskBytes: disk(),
    // All three copies.
    tableBytesPerKey: rounded(sum(processes.map(({ directory }) => diskBytes(directory, '.sst'))) / keys),
  }
}

/** After `kill -9`: from the start of the process until it answers reads, and until it leads partitions again. */
export async function measureRestart({ processes, stats }: CaskadeCluster, keys: number) {
  const node = processes.at(-1)!
  await node.stop()
  const startMs = performance.now()
  await node.start()
  const listensSeconds = secondsSince(startMs)
  await readSome(node, keys, 20)
  const answersSeconds = secondsSince(startMs)
  while ((await node.ask()).leads === 0) await delay(50)
  const leadsSeconds = secondsSince(startMs)
  await settled(stats)
  return { n: Math.round((3 * keys) / processes.length), listensSeconds, answersSeconds, leadsSeconds }
}

/** A node is killed and removed. `n`: the records that the others have stored since, until all is copied or the time is over. */
export async function measureCopying({ processes }: CaskadeCluster, keys: number, secondsMax: number) {
  const [others, lost] = [processes.slice(0, -1), processes.at(-1)!]
  const stats = () => Promise.all(others.map((node) => node.ask()))
  const { member } = await lost.ask()
  await lost.stop()
  await readSome(others[0]!, keys, 100)
  const before = await stats()
  const startMs = performance.now()
  await others[0]!.order({ remove: member })
  const isComplete = async () => (await others[0]!.ask()).isSettled
  while (!(await isComplete()) && secondsSince(startMs) < secondsMax) await delay(200)
  const after = await stats()
  const n = growth(before, after, 'sequence')
  const seconds = secondsSince(startMs)
  await readSome(others[0]!, keys, 200)
  return {
    n,
    wanted: Math.round((3 * keys) / processes.length),
    isComplete: after[0]!.isSettled,
    seconds,
    opsPerSec: Math.round(n / seconds),
    cpuUsPerOp: rounded(growth(before, after, 'cpuUs') / n),
  }
}
