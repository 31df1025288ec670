import { ModelDisk } from '../world/disk.js'
import type { SimulatedNode } from '../world/simulated-node.js'
import { defineFault } from './fault.js'

export interface ForgottenWrites {
  /** These nodes are down for maintenance, so that each write needs the victims. */
  readonly absent: readonly number[]
  readonly victims: readonly number[]
  /** What happens to the nodes that have all writes when the victims start again. */
  readonly others: 'slow' | 'dead'
  /** Whether the victims are restarted once more before they have compared. */
  readonly restartsAgain: boolean
}

/** The absent nodes are back this long before the victims, so that nobody considers them dead any more. */
const victimsDownMs = 3500
const [slowMs, deadMs, detectionMs] = [1200, 5000, 3000]
/** How long the consequences of `forgottenWrites` last after its end. */
export const aftermathMs: number = victimsDownMs + deadMs

/**
 * At its end, a minority of the replicas loses power, and with it the writes that they have acknowledged since their
 * last fsync. Only `power-plans.ts` has this fault.
 */
export const forgottenWrites = defineFault<ForgottenWrites>({
  name: 'forgotten-writes',
  durationMaxMs: 1,
  draw: () => ({ absent: [], victims: [], others: 'slow', restartsAgain: false }),
  begin(world, details) {
    const nodesOf = (indexes: readonly number[]): SimulatedNode[] => indexes.map((index) => world.nodes[index]!)
    const [absent, victims] = [nodesOf(details.absent), nodesOf(details.victims)]
    const others = world.nodes.filter((node) => !absent.includes(node) && !victims.includes(node))
    const stores = victims.flatMap(({ disk }) => (disk instanceof ModelDisk ? disk.store : []))
    for (const node of absent) node.stop()
    for (const store of stores) store.deferFsyncs()
    const restart = (): void => {
      for (const node of victims) node.start()
      const hit = details.others === 'slow' ? others : others.slice(0, 1)
      for (const node of hit) node[details.others === 'slow' ? 'pause' : 'kill']()
      if (details.others === 'dead') world.deadReplicas.push([world.nowMs, world.nowMs + deadMs + detectionMs])
      world.after(details.others === 'slow' ? slowMs : deadMs, () => {
        for (const node of hit) node[details.others === 'slow' ? 'resume' : 'start']()
      })
      if (details.restartsAgain)
        world.after(100, () => {
          for (const node of victims) node.stop()
          for (const node of victims) node.start()
        })
    }
    return () => {
      for (const store of stores) {
        const before = store.forgottenWrites
        store.losePower()
        world.events['forgotten-writes'] = (world.events['forgotten-writes'] ?? 0) + store.forgottenWrites - before
      }
      for (const node of victims) node.crash()
      for (const node of absent) node.start()
      world.after(victimsDownMs, restart)
    }
  },
})
