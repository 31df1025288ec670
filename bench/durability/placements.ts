import { createHash } from 'node:crypto'
import { createTopology, type Topology } from '@caskade/cluster/testing'
import type { Placement } from './loss-model.js'

const partitions = 1024

/** Caskade's placements and the alternatives, with one node on each machine. The first owner of a partition leads it. */
export function placementsOf(machines: number): Record<string, Placement> {
  const nodes = Array.from({ length: machines }, (_, i) => {
    const id = createHash('sha256').update(`${i}`).digest('hex').slice(0, 16)
    return { number: i + 1, id, host: id, zone: '', address: '' }
  })
  return {
    caskade: fromConfigs(createTopology({ nodes, partitions, strong: true }).rows),
    ...(machines % 2 === 0 && { '3 peers': withPeers(machines, [1, -1, machines / 2]) }),
    ...(machines > 4 && { '4 peers': withPeers(machines, [1, -1, 2, -2]) }),
    ...(machines > 6 && { '6 peers': withPeers(machines, [1, -1, 2, -2, 3, -3]) }),
  }
}

const fromConfigs = (configs: Topology['rows']): Placement =>
  configs.map(([config]) => [...new Set([config!.leader, ...config!.owners])].map((number) => number - 1))

/** A leader's followers are at these distances on a circle, taken two at a time. */
function withPeers(machines: number, distances: readonly number[]): Placement {
  return Array.from({ length: partitions }, (_, partition) => {
    const turn = 2 * Math.floor(partition / machines)
    const steps = [0, distances[turn % distances.length]!, distances[(turn + 1) % distances.length]!]
    return steps.map((step) => (partition + step + machines) % machines)
  })
}
