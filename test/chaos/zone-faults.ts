import { setTimeout as delay } from 'node:timers/promises'
import { startEmptied } from './data-faults.js'
import type { Fault, FaultChoices } from './faults.js'
import { lowestReplicas } from './layout.js'
import { cutFor, type LoadedCluster, measureWritable, measureWritableAtEach, othersThan } from './loaded-cluster.js'
import { bothWays } from './machines.js'
import type { NodeProcess } from './node-process.js'

/** The largest faults that a cluster with zones tolerates. With one replica, they must still lose no write. */
export const zoneFaults = {
  'zone-kill': (cluster, choices) => killAll(cluster, zoneOf(cluster, choices.node), choices),

  /** The nodes of a zone are killed, and return with empty disks. */
  async 'zone-wipe'(cluster, choices) {
    const zone = zoneOf(cluster, choices.node)
    if (choices.isOnlyFault && lowestReplicas(cluster.nodes.layout!) > 1)
      return killAll(cluster, zone, choices, (node) => startEmptied(cluster, node))
    cluster.print('  the disks are kept, because the zone may hold the only copy of a record')
    return killAll(cluster, zone, choices)
  },

  'zone-cut'(cluster, choices) {
    const zone = zoneOf(cluster, choices.node)
    const measure = () => staysWritable(cluster, choices) && measureWritable(cluster, zone, 'writableAfterCutMs')
    return cutFor(cluster, bothWays(zone, othersThan(cluster, ...zone)), choices.forMs, measure)
  },

  /** Two nodes in any zones with five replicas, and otherwise one. */
  'kill-minority'(cluster, choices) {
    const { node, random } = choices
    const second = cluster.nodes.replicas === 5 ? [random.pick(othersThan(cluster, node))] : []
    return killAll(cluster, [node, ...second], choices)
  },

  /** Two nodes cannot reach each other, but all others reach both. */
  link(cluster, { node, forMs, isOnlyFault, random }) {
    const other = random.pick(othersThan(cluster, node))
    cluster.print(`  to ${other}`)
    return cutFor(cluster, bothWays([node], [other]), forMs, async () => {
      if (!isOnlyFault) return
      await measureWritableAtEach(cluster)
      // The partitions must also stay writable.
      await delay(forMs)
      await measureWritableAtEach(cluster)
    })
  },
} satisfies Record<string, Fault>

const zoneOf = ({ nodes }: LoadedCluster, { zone }: NodeProcess): NodeProcess[] =>
  nodes.members.filter((node) => node.zone === zone)

const staysWritable = ({ nodes }: LoadedCluster, { isOnlyFault }: FaultChoices): boolean =>
  isOnlyFault && nodes.replicas > 1

async function killAll(
  cluster: LoadedCluster,
  hit: readonly NodeProcess[],
  choices: FaultChoices,
  start = (node: NodeProcess) => node.start(),
): Promise<void> {
  cluster.print(`  killing ${hit.join(', ')}`)
  await Promise.all(hit.map((node) => node.stop('SIGKILL')))
  const check = async () => {
    await measureWritable(cluster, hit, 'writableAfterKillMs')
    await cluster.checkStored(othersThan(cluster, ...hit)[0]!)
  }
  await Promise.all([delay(choices.forMs), staysWritable(cluster, choices) && check()])
  await Promise.all(hit.map(start))
  await cluster.nodes.complete()
}
