import { setTimeout as delay } from 'node:timers/promises'
import { succeedsWithin, type Verification } from '@caskade/server/verify'
import type { CutLink, Machines } from './machines.js'
import type { NodeProcess } from './node-process.js'
import type { NodeProcesses } from './node-processes.js'
import { waitedMsOfAll } from './resource-watch.js'

/** What faults and plans note. docs/internals/cluster/testing.md#chaos describes the fields. */
export interface Findings {
  readonly faults: Record<string, number>
  readonly writableAfterKillMs: number[]
  readonly writableAfterCutMs: number[]
  readonly writableWithBrokenLinkMs: number[]
  /** The same three, less the time for which the other nodes and the clients have waited for a core. */
  readonly writableWithCoresMs: Record<keyof typeof writableMsMax, number[]>
  readonly eventualWritesInSplit: { nodes: number; sent: number; acknowledged: number }[]
  readonly demotedAfterMs: number[]
  refusedStarts: number
  readonly messages: string[]
}

/** What faults and plans work on. */
export interface LoadedCluster {
  readonly nodes: NodeProcesses
  /** Absent: the nodes share the network and the disk of this machine. */
  readonly machines: Machines | undefined
  readonly clients: Verification
  readonly findings: Findings
  /** Rejects unless the node returns all records of `--records`. */
  checkStored(node: NodeProcess): Promise<void>
  print(line: string): void
}

/** Far above the goals, so that a busy machine is no reason for a violation. */
const writableMsMax = { writableAfterKillMs: 10_000, writableAfterCutMs: 20_000, writableWithBrokenLinkMs: 30_000 }
/** A transaction whose node was killed may lock its keys for so long. */
const lockedMsMax = 5000

export const printViolation = (message: string): void => console.error(`violation: ${message}`)

/** Prints the message at once, because the run may end or be killed before its report. */
export function addViolation(findings: Findings, message: string): void {
  printViolation(message)
  findings.messages.push(message)
}

export const othersThan = ({ nodes }: LoadedCluster, ...some: NodeProcess[]): NodeProcess[] =>
  nodes.members.filter((node) => !some.includes(node))

export async function cutFor(
  { machines }: LoadedCluster,
  links: readonly CutLink[],
  ms: number,
  work?: () => unknown,
): Promise<void> {
  await machines!.cut(links)
  await Promise.all([delay(ms), work?.()])
  await machines!.cut([])
}

/** Resolves when many requests are under way. */
export async function hurryClients({ clients }: LoadedCluster): Promise<void> {
  clients.context.pace.hurry(80)
  await delay(40)
}

/** Call it when nodes of a complete cluster have just failed. Resolves when the others have written in all partitions. */
export function measureWritable(
  cluster: LoadedCluster,
  failed: NodeProcess | readonly NodeProcess[],
  metric: 'writableAfterKillMs' | 'writableAfterCutMs',
): Promise<void> {
  return measure(cluster, [othersThan(cluster, ...[failed].flat())], metric, `without ${failed}`)
}

/** Call it while a link is broken. Resolves when every single node has written in all partitions. */
export function measureWritableAtEach(cluster: LoadedCluster): Promise<void> {
  const groups = cluster.nodes.members.map((node) => [node])
  return measure(cluster, groups, 'writableWithBrokenLinkMs', 'with a broken link')
}

/** Records the time until each group of nodes has written in all partitions. */
async function measure(
  cluster: LoadedCluster,
  groups: readonly (readonly NodeProcess[])[],
  metric: keyof typeof writableMsMax,
  situation: string,
): Promise<void> {
  const pids = [process.pid, ...groups.flat().map(({ server }) => server!.pid)]
  const waitedBeforeMs = waitedMsOfAll(pids)
  const ms = Math.max(...(await Promise.all(groups.map((group) => cluster.clients.partitions.untilWritable(group)))))
  cluster.findings[metric].push(ms)
  cluster.findings.writableWithCoresMs[metric].push(ms - (waitedMsOfAll(pids) - waitedBeforeMs))
  cluster.print(`  all partitions writable after ${ms} ms`)
  if (ms > writableMsMax[metric])
    addViolation(cluster.findings, `${situation}, a partition took no writes for ${ms} ms`)
}

/** Kills a node that has transactions under way, and lets the clients end. The others must remove its locks. */
export async function endWithKill(cluster: LoadedCluster, node: NodeProcess): Promise<void> {
  const { nodes, clients, findings } = cluster
  await nodes.complete()
  cluster.print(`kill ${node} while the clients end`)
  findings.faults.kill = (findings.faults.kill ?? 0) + 1
  await hurryClients(cluster)
  await nodes.killDuring(node.number, async () => {
    void clients.stop()
    await measureWritable(cluster, node, 'writableAfterKillMs')
    const startMs = performance.now()
    if (await succeedsWithin(lockedMsMax, () => clients.transactions.canReadAll()))
      cluster.print(`  all keys readable after another ${Math.round(performance.now() - startMs)} ms`)
    else addViolation(findings, `after a kill, keys were locked for more than ${lockedMsMax} ms`)
  })
}
