import { linkOf } from '../world/network.js'
import { defineFault } from './fault.js'
import { fullPartition } from './partition.js'

/* Only `zone-plans.ts` draws these faults. */

/** All nodes in the zone of one node lose their power, or the network to the other zones. */
export const zoneLost = defineFault<{ node: number; isCut: boolean }>({
  name: 'zone-lost',
  durationMaxMs: 12_000,
  draw: (random, { nodes }) => ({ node: random.below(nodes), isCut: random.chance(0.5) }),
  begin(world, { node, isCut }) {
    const lost = world.nodes.filter(({ index }) => world.locationOf(index).zone === world.locationOf(node).zone)
    if (isCut) return fullPartition.begin(world, { side: lost.map(({ index }) => index) }, 0)
    for (const each of lost) each.crash()
    return () => {
      for (const each of lost) each.start()
    }
  },
})

/** Frames from one node to one other are lost, and mostly those in the other direction too. */
export const linkCut = defineFault<{ from: number; to: number; isOneWay: boolean }>({
  name: 'link-cut',
  durationMaxMs: 20_000,
  draw(random, { nodes }) {
    const from = random.below(nodes)
    return { from, to: (from + random.between(1, nodes)) % nodes, isOneWay: random.chance(0.3) }
  },
  begin: (world, { from, to, isOneWay }) =>
    world.network.cut(new Set([linkOf(from, to), ...(isOneWay ? [] : [linkOf(to, from)])])),
})
