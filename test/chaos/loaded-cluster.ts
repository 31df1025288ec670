import { setTimeout as delay } from 'node:timers/promises'
import { succeedsWithin, type Verification } from '@caskade/server/verify'
import type { Machines } from './machines.js'
import type { NodeProcess } from './node-process.js'
import type { NodeProcesses } from './node-processes.js'
import { waitedMsOfAll } from './resource-watch.js'

/** What faults and plans note. docs/cluster/testing.md#chaos describes the fields. */
export interface Findings {
  readonly faults: Record<string, number>
  readonly writableAfterKillMs: number[]
  readonly writableAfterCutMs: number[]
  /** The same two, less the time for which the other nodes and the clients have waited for a core. */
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
  print(line: string): void
}

/** Far above the goals, so that a busy machine is no reason for a violation. */
const writableMsMax = { writableAfterKillMs: 10_000, writableAfterCutMs: 20_000 }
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

/** Resolves when many requests are under way. */
export async function hurryClients({ clients }: LoadedCluster): Promise<void> {
  clients.context.pace.hurry(80)
  await delay(40)
}

/** Call it when one node of a complete cluster has just failed. Resolves when the others have written in all partitions. */
export async function measureWritable(
  cluster: LoadedCluster,
  failed: NodeProcess,
  figure: keyof typeof writableMsMax,
): Promise<void> {
  const others = othersThan(cluster, failed)
  const pids = [process.pid, ...others.map(({ server }) => server!.pid)]
  const waitedBeforeMs = waitedMsOfAll(pids)
  const ms = await cluster.clients.partitions.untilWritable(others)
  cluster.findings[figure].push(ms)
  cluster.findings.writableWithCoresMs[figure].push(ms - (waitedMsOfAll(pids) - waitedBeforeMs))
  cluster.print(`  all partitions writable after ${ms} ms`)
  if (ms > writableMsMax[figure])
    addViolation(cluster.findings, `without ${failed}, a partition took no writes for ${ms} ms`)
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
