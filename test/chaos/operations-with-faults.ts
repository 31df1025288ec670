import { setTimeout as delay } from 'node:timers/promises'
import type { SeededRandom } from '@caskade/engine/testing'
import { cause, causeBeside, type FaultName } from './faults.js'
import { type LoadedCluster, othersThan } from './loaded-cluster.js'
import type { NodeProcess } from './node-process.js'
import { type Cluster, memberNumberOf } from './node-processes.js'

// Re-replication and rolling restarts, while another node has a fault.

/** Long enough for the health verdict. */
const forMs = 12_000

/** A node dies, and another gets the fault when the copying has begun. The dead one returns when all copies are made. */
export async function recopyWith(cluster: LoadedCluster, name: FaultName, random: SeededRandom): Promise<void> {
  const { nodes, clients, print } = cluster
  const [dead, node, asked] = random.shuffled(nodes.members) as [NodeProcess, NodeProcess, NodeProcess]
  const number = await memberNumberOf(dead)
  if (clients.multiMaster) clients.multiMaster.faults.wasAnyOut = true
  await causeBeside(cluster, name, { node, forMs, isOnlyFault: false, random }, (beginFault) => {
    print(`kill ${dead} until its partitions have new copies`)
    return nodes.killDuring(dead.number, async () => {
      await nodes.untilRecopy(asked, number, ['copying', 'copied'])
      beginFault()
      await nodes.untilRecopy(asked, number, ['copied'])
      print('  the copies are made')
    })
  })
}

/** One round of docs/runbooks/rolling-upgrade.md. The fault of another node begins up to `forMs` before it. */
export function restartWith(
  cluster: LoadedCluster,
  node: NodeProcess,
  name: FaultName,
  random: SeededRandom,
): Promise<void> {
  const choices = { node: random.pick(othersThan(cluster, node)), forMs, isOnlyFault: false, random: random.fork() }
  return causeBeside(cluster, name, choices, async (beginFault) => {
    beginFault()
    await delay(random.pick([0, random.below(forMs)]))
    await restartAsInRunbook(cluster, node, random)
  })
}

export async function restartAsInRunbook(
  cluster: LoadedCluster,
  node: NodeProcess,
  random: SeededRandom,
): Promise<void> {
  const untilRedundant = () =>
    cluster.nodes.until(`${node} is not ready, or no node may end`, async () => {
      const { notReadyReasons } = await node.ask<{ notReadyReasons: string[] }>('status')
      const report = await node.ask<Cluster>('cluster')
      return report.spareNodes > 0 ? notReadyReasons[0] : JSON.stringify(report)
    })
  await untilRedundant()
  await cause(cluster, 'restart', { node, forMs: 0, isOnlyFault: true, random })
  await untilRedundant()
  await cluster.nodes.balanced()
}
