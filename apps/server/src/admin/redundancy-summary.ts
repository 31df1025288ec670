import { type Tolerance, toleratedFailures } from '@caskade/cluster/internal'
import type { ClusterReport } from './cluster-schema.js'
import { nodeNames } from './node-names.js'

type Report = Omit<ClusterReport, 'summary'>
type Member = ClusterReport['nodes'][number]

/** The failures that the cluster tolerates, with what the nodes have told about themselves. */
export const reportedTolerance = ({ spareNodes, spareMachines = 0, spareZones = 0, nodes }: Report): Tolerance =>
  toleratedFailures(
    { nodes: spareNodes, machines: spareMachines, zones: spareZones },
    nodes.map((node) => ({ ...node, host: node.machine })),
  )

/** The number of different machines or zones among the nodes. */
export const countDomains = (nodes: readonly Member[], kind: 'machine' | 'zone'): number =>
  new Set(nodes.map(({ machine, zone }) => JSON.stringify([zone, kind === 'machine' && machine]))).size

const quantity = (count: number, name: string): string => (count === 1 ? name : `${count} ${name}s`)

/** Whether machines or zones fail otherwise than single nodes or the whole cluster do. */
const hasDomains = (nodes: readonly Member[]): boolean =>
  countDomains(nodes, 'zone') > 1 || ![1, nodes.length].includes(countDomains(nodes, 'machine'))

/** Which failures are tolerated. `unavailableCount`: the number of nodes that are dead or cannot help. */
export function toleranceMessages(report: Report, unavailableCount: number): string[] {
  const { nodes, machines, zones } = reportedTolerance(report)
  if (nodes === 0)
    return [`If ${unavailableCount > 0 ? 'one more' : 'a'} node ends, requests for some keys wait until it is back.`]
  const message = `Any ${quantity(nodes, 'node')} may end: the others go on with all keys.`
  if (report.spareMachines === undefined || !hasDomains(report.nodes)) return [message]
  if (machines === 0) return [message, 'If a whole machine fails, requests for some keys may wait until it is back.']
  const zonesText = zones === 0 ? ', but not every zone' : `, or any ${quantity(zones, 'zone')}`
  return [
    message,
    `Any ${quantity(machines, 'machine')} may fail${countDomains(report.nodes, 'zone') > 1 ? zonesText : ''}.`,
  ]
}

export const noRedundancyMessages = ({ replicas }: Report): string[] =>
  replicas === 1 ? ['There is no redundancy: with one replica, the records on a lost disk are lost.'] : []

/** One sentence for each broken link, whichever of its two nodes report it. */
export function linkMessages(nodes: readonly Member[]): string[] {
  const relays = new Map<string, Set<number>>()
  for (const { node, state, brokenLinks = [] } of nodes)
    for (const { node: other, relay } of state === 'alive' ? brokenLinks : []) {
      const link = nodeNames([node, other].sort((a, b) => a - b))
      relays.set(link, (relays.get(link) ?? new Set<number>()).add(relay))
    }
  return Array.from(relays, ([link, relayNodes]) => {
    const names = nodeNames([...relayNodes].sort((a, b) => a - b))
    return `The link between ${link} is broken: their messages go through ${names}.`
  })
}

/** The replication factor, the voters, and what the summary omits about machines. Empty for an earlier release. */
export function layoutMessages({ replicas, voters = [], nodes, spareMachines = 0 }: Report): string[] {
  if (replicas === undefined) return []
  const machinesText =
    countDomains(nodes, 'machine') === 1
      ? 'All nodes are on one machine, which must not fail.'
      : `${spareMachines === 0 ? 'No machine' : `Any ${quantity(spareMachines, 'machine')}`} may fail.`
  return [
    `Replication factor: ${replicas}.`,
    voters.length === 0 ? 'The topology is in etcd.' : `Voters: ${nodeNames(voters)}.`,
    ...(hasDomains(nodes) ? [] : [machinesText]),
  ]
}
