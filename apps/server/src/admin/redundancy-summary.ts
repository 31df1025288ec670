import { type Tolerance, toleratedFailures } from '@caskade/cluster/internal'
import type { ClusterReport } from './cluster-schema.js'
import { nodeNames } from './node-names.js'

type Report = Omit<ClusterReport, 'summary'>
type Member = ClusterReport['nodes'][number]

/** Returns how many failures the cluster tolerates, taking each node's reported condition into account. */
export const reportedTolerance = ({ spareNodes, spareMachines = 0, spareZones = 0, nodes }: Report): Tolerance =>
  toleratedFailures(
    { nodes: spareNodes, machines: spareMachines, zones: spareZones },
    nodes.map((node) => ({ ...node, host: node.machine })),
  )

/** Counts the distinct machines or zones of the nodes. */
export const countDomains = (nodes: readonly Member[], kind: 'machine' | 'zone'): number =>
  new Set(nodes.map(({ machine, zone }) => JSON.stringify([zone, kind === 'machine' && machine]))).size

const quantity = (count: number, name: string): string => (count === 1 ? `one ${name}` : `${count} ${name}s`)

/**
 * Whether machine and zone failures need their own report: there are several zones, or several machines of which at
 * least one runs multiple nodes.
 */
const hasDomains = (nodes: readonly Member[]): boolean =>
  countDomains(nodes, 'zone') > 1 || ![1, nodes.length].includes(countDomains(nodes, 'machine'))

/**
 * Describes which failures the cluster tolerates. `unavailableCount` is the number of nodes that are dead, unhealthy or
 * missing data.
 */
export function toleranceMessages(report: Report, unavailableCount: number): string[] {
  const { nodes, machines, zones } = reportedTolerance(report)
  if (nodes === 0)
    return [`If ${unavailableCount > 0 ? 'one more' : 'a'} node fails, requests for some keys wait until it is back.`]
  const message = `Any ${quantity(nodes, 'node')} can fail: all keys stay available.`
  if (report.spareMachines === undefined || !hasDomains(report.nodes)) return [message]
  if (machines === 0) return [message, 'If a whole machine fails, requests for some keys may wait until it is back.']
  const zonesText = zones === 0 ? ', but not every zone' : `, or any ${quantity(zones, 'zone')}`
  return [
    message,
    `Any ${quantity(machines, 'machine')} can fail${countDomains(report.nodes, 'zone') > 1 ? zonesText : ''}.`,
  ]
}

export const noRedundancyMessages = ({ replicas }: Report): string[] =>
  replicas === 1 ? ['There is no redundancy: with one replica, a disk failure would lose its records.'] : []

/**
 * Returns one sentence for each pair of nodes that communicate only through a relay, whether one or both of them report
 * it.
 */
export function linkMessages(nodes: readonly Member[]): string[] {
  const relays = new Map<string, Set<number>>()
  for (const { node, state, brokenLinks = [] } of nodes)
    for (const { node: other, relay } of state === 'alive' ? brokenLinks : []) {
      const link = nodeNames([node, other].sort((a, b) => a - b))
      relays.set(link, (relays.get(link) ?? new Set<number>()).add(relay))
    }
  return Array.from(relays, ([link, relayNodes]) => {
    const names = nodeNames([...relayNodes].sort((a, b) => a - b))
    return `The link between ${link} is broken: their messages are relayed by ${names}.`
  })
}

/**
 * Describes the replication factor and the nodes that vote on topology changes. Adds how many machines can fail, unless
 * `toleranceMessages` covers that. Returns an empty list for a report from an earlier release.
 */
export function layoutMessages({ replicas, voters = [], nodes, spareMachines = 0 }: Report): string[] {
  if (replicas === undefined) return []
  const machinesText =
    countDomains(nodes, 'machine') === 1
      ? 'All nodes are on one machine, which is a single point of failure.'
      : `${spareMachines === 0 ? 'No machine' : `Any ${quantity(spareMachines, 'machine')}`} can fail.`
  return [
    `Replication factor: ${replicas}.`,
    voters.length === 0 ? 'The cluster topology is stored in etcd.' : `Voters: ${nodeNames(voters)}.`,
    ...(hasDomains(nodes) ? [] : [machinesText]),
  ]
}
