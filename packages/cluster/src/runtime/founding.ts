import { randomBytes } from 'node:crypto'
import { createTopology, type NewNode } from '../coordination/create-topology.js'
import type { Topology } from '../port/topology.js'

interface Founder extends NewNode {
  readonly etcd: string | undefined
}

/** A node says who it is, and hears how its cluster begins. */
export type Found = (self: Founder) => Promise<{ readonly clusterId: string; readonly topology: Topology }>

/**
 * For nodes in one process that begin a cluster together: one `Found` for each, in the order of their member numbers.
 * All get the same first topology, so nobody joins and no partition moves. If a node cannot start, `fail` tells the others.
 */
export function foundTogether(count: number, partitions: number): { founders: Found[]; fail(error: unknown): void } {
  const arrivals: ((node: Founder) => void)[] = []
  const arrived = Array.from({ length: count }, () => new Promise<Founder>((resolve) => arrivals.push(resolve)))
  let fail!: (error: unknown) => void
  const founded = new Promise<Founder[]>((resolve, reject) => {
    fail = reject
    void Promise.all(arrived).then(resolve)
  }).then((nodes) => ({ clusterId: randomBytes(8).toString('hex'), topology: firstTopology(nodes, partitions) }))
  // Perhaps no node waits for it.
  founded.catch(() => {})
  const founders = arrivals.map((arrive) => (self: Founder) => {
    arrive(self)
    return founded
  })
  return { founders, fail }
}

/** The rows are settled from the start: there are no earlier owners whom a leader would have to ask. */
function firstTopology(nodes: readonly Founder[], partitions: number): Topology {
  const { etcd } = nodes[0]!
  if (nodes.some((node) => node.etcd !== etcd))
    throw new RangeError('all nodes of a cluster use the same etcd, or none')
  const topology = createTopology({ nodes, partitions, strong: true, etcd })
  return { ...topology, rows: topology.rows.map(([row]) => [{ ...row!, settled: true }]) }
}
