import { setTimeout as delay } from 'node:timers/promises'
import { option, rounded, startBench, sum } from '../runner/index.js'
import { startCaskadeCluster } from './caskade-cluster.js'
import { keysMax } from './scale-records.js'
import { measureFill } from './scale-run.js'

const { options, report, progress, save } = startBench('recopy', {
  nodes: option.count(5, 'of the cluster', 4),
  keys: option.count(5_000_000, 'each needs 450 bytes of disk', 1000, keysMax),
})
const { nodes, keys } = options
/** Of key, value and version. */
const recordBytes = 12 + 100 + 8

interface Cluster {
  partitions: number
  nodes: { node: number; holds: number; recopy?: { phase: string } }[]
}

await using cluster = await startCaskadeCluster(nodes, 1000, { recopyAfterSeconds: 5, recopyDiskPercent: 100 })
progress('filling')
await measureFill(cluster, keys)
const [others, lost] = [cluster.processes.slice(0, -1), cluster.processes.at(-1)!]
const get = async <Answer>(path: string) =>
  (await (await fetch(`http://127.0.0.1:${others[0]!.ports.http}/api/v1/${path}`)).json()) as Answer
const { member } = await lost.ask()
const ofLost = async () => (await get<Cluster>('cluster')).nodes.find(({ node }) => node === member)!

async function totalsAt(...phases: string[]): Promise<Record<'ms' | 'records' | 'cpuUs' | 'sentBytes', number>> {
  while (!phases.includes((await ofLost()).recopy?.phase ?? '')) await delay(200)
  const stats = await Promise.all(others.map((node) => node.ask()))
  const { sentBytes } = await get<{ sentBytes: number }>('cluster/moves')
  const [records, cpuUs] = [sum(stats.map(({ sequence }) => sequence)), sum(stats.map(({ cpuUs }) => cpuUs))]
  return { ms: performance.now(), records, cpuUs, sentBytes }
}

const needed = Math.round((keys * (await ofLost()).holds) / (await get<Cluster>('cluster')).partitions)
progress('copying')
await lost.stop()
const waiting = await totalsAt('waiting', 'copying', 'copied')
const begun = await totalsAt('copying', 'copied')
const ended = await totalsAt('copied')
report({
  bench: 'recopy',
  subject: 'caskade',
  n: needed,
  opsPerSec: Math.round((1000 * needed) / (ended.ms - begun.ms)),
  cpuUsPerOp: rounded((ended.cpuUs - waiting.cpuUs) / needed),
  storedToNeeded: rounded((ended.records - waiting.records) / needed),
  sentToNeeded: rounded((ended.sentBytes - waiting.sentBytes) / needed / recordBytes),
})
save({ caskade: `${nodes} nodes, three copies, no clients`, records: '12-byte keys, 100-byte values' })
