import type { SeededRandom } from '@caskade/engine/testing'
import { defineFault } from '../fault.js'
import type { Milestone, World } from '../world.js'

/**
 * Waits for a milestone for which `whom` returns nodes. After `delayMs` these nodes crash. They start again when the
 * fault ends.
 */
function crashAt(
  world: World,
  delayMs: number,
  whom: (milestone: Milestone) => readonly number[] | undefined,
): () => void {
  let crashed: readonly number[] = []
  let isOver = false
  const stop = world.watch((milestone) => {
    const nodes = whom(milestone)
    if (nodes === undefined) return
    stop()
    world.after(delayMs, () => {
      // The fault has ended, so nothing would start the nodes again.
      if (isOver) return
      crashed = nodes
      for (const node of nodes) world.nodes[node]!.crash()
    })
  })
  return () => {
    isOver = true
    stop()
    for (const node of crashed) world.nodes[node]!.start()
  }
}

/** Mostly without delay, because an acknowledged write must already be durable. */
const drawDelay = (random: SeededRandom) => random.pick([0, 0, 0.1, 2])

/** Crashes all owners of a key, or one of them, just after a write to it was acknowledged. */
export const crashOnAcknowledgement = defineFault<{ owner: number | 'all'; delayMs: number }>({
  name: 'crash-on-ack',
  durationMaxMs: 3000,
  draw: (random) => ({ owner: random.chance(0.4) ? 'all' : random.between(0, 3), delayMs: drawDelay(random) }),
  begin: (world, { owner, delayMs }) =>
    crashAt(world, delayMs, (milestone) => {
      if (milestone.type !== 'acknowledged') return undefined
      const replicas = world.options.owners(world, milestone.bucket, milestone.key)
      return owner === 'all' ? replicas : replicas.slice(owner, owner + 1)
    }),
})

/** Crashes all nodes when the first of them has taken over a new topology. */
export const crashOnAdoption = defineFault<{ delayMs: number }>({
  name: 'crash-on-adopt',
  durationMaxMs: 3000,
  draw: (random) => ({ delayMs: drawDelay(random) }),
  begin: (world, { delayMs }) =>
    crashAt(world, delayMs, (milestone) =>
      milestone.type === 'new-epoch' ? world.nodes.map(({ index }) => index) : undefined,
    ),
})
