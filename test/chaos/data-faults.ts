import { setTimeout as delay } from 'node:timers/promises'
import type { Fault, FaultChoices } from './faults.js'
import { flipBit, loseTail } from './file-damage.js'
import type { LoadedCluster } from './loaded-cluster.js'
import type { NodeProcess } from './node-process.js'
import { corruptionExit } from './node-processes.js'

/**
 * Faults that take data or addresses from a node. Each begins with a complete cluster and ends with one, so only one copy of a
 * record is missing at a time.
 */
export const dataFaults = {
  flip: (cluster, choices) => damage(cluster, choices, flipBit),

  tail: (cluster, choices) => damage(cluster, choices, loseTail),

  /** The file system fails and is mounted again, while the machine goes on. */
  async 'page-cache'(cluster, { node, forMs }) {
    allowLostCopy(cluster, 'damagedNodes')
    await node.stop('SIGKILL')
    await cluster.machines!.losePageCache(node.directory)
    await delay(forMs)
    await startDamaged(cluster, node)
  },

  /** The first node is hit more often than others: it once began without `--join`. */
  async empty(cluster, { node, forMs, random }) {
    const { nodes, print } = cluster
    const hit = random.chance(0.5) ? nodes.members[0]! : node
    print(`  the directory of ${hit}`)
    await hit.stop(random.pick(['SIGKILL', 'SIGTERM']))
    await delay(forMs)
    await startEmptied(cluster, hit)
    await nodes.complete()
  },

  /** One node, or all at once, come back with another address for their peers. */
  async address({ nodes, print }, { node, forMs, random }) {
    const hit = random.chance(0.5) ? nodes.members : [node]
    print(`  of ${hit.join(', ')}`)
    await Promise.all(hit.map((each) => each.stop('SIGKILL')))
    await delay(forMs)
    for (const each of hit) await each.takeNewPeerPort()
    nodes.shareJoinList()
    await Promise.all(hit.map((each) => each.start()))
    await nodes.complete()
  },
} satisfies Record<string, Fault>

/** A multi-master write that only one owner has acknowledged may be lost with that owner's data. */
export function allowLostCopy({ clients: { multiMaster } }: LoadedCluster, kind: 'damagedNodes' | 'lostDisks'): void {
  if (multiMaster) multiMaster.faults[kind] = 1
}

/** A normal stop writes tables, and a kill leaves logs. */
async function damage(
  cluster: LoadedCluster,
  { node, forMs, random }: FaultChoices,
  harm: typeof flipBit,
): Promise<void> {
  allowLostCopy(cluster, 'damagedNodes')
  const signal = random.pick(['SIGKILL', 'SIGTERM'] as const)
  await node.stop(signal)
  cluster.print(`  after ${signal}: ${harm(node.directory, random)}`)
  await delay(forMs)
  await startDamaged(cluster, node)
  // Clients may not have met the damage. It must be gone before another node gets some.
  const found = await cluster.nodes.scrub()
  if (found !== undefined) cluster.print(`  the scrub says: ${found.replaceAll('\n', ' ')}`)
  await cluster.nodes.complete()
}

/** Does what docs/runbooks/damaged-member.md says if the node refuses to start. Any other end of the node is a violation. */
async function startDamaged(cluster: LoadedCluster, node: NodeProcess): Promise<void> {
  const { nodes, findings, print } = cluster
  await node.start().catch(async (error: unknown) => {
    const { exit, output } = node.server!
    if (exit !== corruptionExit) throw error
    node.expectExit()
    findings.refusedStarts++
    print(`  ${node} refuses to start, and is emptied: ${output.trim().split('\n').at(-1)}`)
    await startEmptied(cluster, node)
  })
  await nodes.complete()
}

export async function startEmptied(cluster: LoadedCluster, node: NodeProcess): Promise<void> {
  allowLostCopy(cluster, 'lostDisks')
  node.emptyDirectory()
  cluster.nodes.shareJoinList()
  await node.start()
}
