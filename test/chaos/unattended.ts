import { setTimeout as delay } from 'node:timers/promises'
import { type LoadedCluster, measureWritable, othersThan } from './loaded-cluster.js'
import { bothWays } from './machines.js'
import type { NodeProcess } from './node-process.js'
import { memberNumberOf } from './node-processes.js'

export const recopyAfterSeconds = 5

/** Nodes return at each stage of the copying, the network splits, and then two machines are lost. Nobody gives a command. */
export async function unattended(cluster: LoadedCluster): Promise<void> {
  const { nodes, machines, clients, print } = cluster
  if (nodes.members.length < 5) await nodes.add(5 - nodes.members.length)
  await nodes.complete()
  const numbers = new Map<NodeProcess, number>()
  for (const node of nodes.members) numbers.set(node, await memberNumberOf(node))
  const ranked = nodes.members.toSorted((a, b) => numbers.get(a)! - numbers.get(b)!)
  const witness = ranked.at(-1)!
  const reaches = (node: NodeProcess, ...stages: string[]) => nodes.untilRecopy(witness, numbers.get(node)!, stages)

  if (clients.multiMaster) clients.multiMaster.faults.wasAnyOut = true
  const stages = ['waiting', 'copying', 'copied']
  for (const [i, stage] of stages.entries()) {
    const node = ranked[i + 1]!
    print(`kill ${node} until the phase is ${stage}`)
    await nodes.killDuring(node.number, () => reaches(node, ...stages.slice(i)))
    await nodes.complete()
  }

  if (machines !== undefined) {
    const side = ranked.slice(0, 2)
    print(`cut off ${side.join(' and ')}, and then only the first`)
    await machines.cut(bothWays(side, othersThan(cluster, ...side)))
    await reaches(side[0]!, ...(ranked.length === 5 ? ['many-away'] : []), 'copying', 'copied', 'lost-majority')
    await delay(1000 * recopyAfterSeconds)
    await machines.cut(bothWays([side[0]!], othersThan(cluster, side[0]!)))
    await reaches(side[0]!, 'copied')
    await machines.cut([])
    await nodes.complete()
  }

  // The cluster is complete before each loss, so only one disk is missing at a time.
  if (clients.multiMaster) clients.multiMaster.faults.lostDisks = 1
  // Each is the first that would decide.
  for (const node of ranked.slice(0, 2)) {
    print(`${node} is lost for good`)
    await node.stop('SIGKILL')
    await measureWritable(cluster, node, 'writableAfterKillMs')
    nodes.members = othersThan(cluster, node)
    await nodes.complete()
  }
}
