import { randomBytes } from 'node:crypto'
import { createTopology, type NewNode } from '../coordination/create-topology.js'
import type { Topology } from '../port/topology.js'

/** A node says who it is, and hears how its cluster begins. */
export type Found = (self: NewNode) => Promise<{ readonly clusterId: string; readonly topology: Topology }>

/**
 * For nodes in one process that begin a cluster together: one `Found` for each, in the order of their member numbers.
 * All get the same first topology, so nobody joins and no partition moves. If a node cannot start, `fail` tells the others.
 */
export function foundTogether(count: number, partitions: number): { founders: Found[]; fail(error: unknown): void } {
  const arrivals: ((node: NewNode) => void)[] = []
  const arrived = Array.from({ length: count }, () => new Promise<NewNode>((resolve) => arrivals.push(resolve)))
  let fail!: (error: unknown) => void
  const founded = new Promise<NewNode[]>((resolve, reject) => {
    fail = reject
    void Promise.all(arrived).then(resolve)
  }).then((nodes) => ({ clusterId: randomBytes(8).toString('hex'), topology: firstTopology(nodes, partitions) }))
  // Perhaps no node waits for it.
  founded.catch(() => {})
  const founders = arrivals.map((arrive) => (self: NewNode) => {
    arrive(self)
    return founded
  })
  return { founders, fail }
}

/** The rows are settled from the start: there are no earlier owners whom a leader would have to ask. */
function firstTopology(nodes: readonly NewNode[], partitions: number): Topology {
  const topology = createTopology({ nodes, partitions, strong: true })
  return { ...topology, rows: topology.rows.map(([row]) => [{ ...row!, settled: true }]) }
}
