import type { SeededRandom } from '@caskade/engine/testing'
import { defineFault } from '../fault.js'
import { isChanging, type Mechanism, mechanisms } from '../situations.js'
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

export interface RestartDuring {
  readonly mechanism: Mechanism
  /** So many steps of the mechanism pass first. */
  readonly skipped: number
  /** Chooses among the nodes of the step. */
  readonly party: number
  readonly how: 'crash' | 'kill' | 'stop'
  readonly downMs: number
}

/** Restarts a node in the middle of a mechanism, once. Only the plans of `situation-plans.ts` have it. */
export const restartDuring = defineFault<RestartDuring>({
  name: 'restart-during',
  durationMaxMs: 1,
  draw: (random) => ({
    mechanism: random.pick(mechanisms),
    skipped: random.pick([0, 0, 1, 3]),
    party: random.below(2),
    how: random.pick(['crash', 'crash', 'kill', 'stop']),
    downMs: random.pick([1, 100, 600]),
  }),
  begin(world, { mechanism, skipped, party, how, downMs }) {
    let steps = 0
    let isOver = false
    const stopWatching = world.watch((milestone) => {
      if (milestone.type !== 'mechanism' || milestone.name !== mechanism || steps++ < skipped) return
      const node = world.nodes[milestone.nodes[party % milestone.nodes.length]!]!
      world.after(0, () => {
        if (isOver || !node.isUp) return
        end()
        world.trace.log(world.nowMs, `node ${node.index}: ${how} during ${mechanism}`)
        world.situations.add(`restart.${mechanism}`)
        node[how]()
        world.after(downMs, () => node.start())
      })
    })
    const stopLooking = world.situations.lookFor(mechanism)
    const end = () => {
      isOver = true
      stopWatching()
      stopLooking()
    }
    return end
  },
})

/** Crashes two nodes when the topology next shows that replicas change. Only the plans of `situation-plans.ts` have it. */
export const crashTwoInChange = defineFault<{ first: number; offset: number; delayMs: number }>({
  name: 'crash-two-in-change',
  durationMaxMs: 1,
  draw: (random, { nodes }) => ({
    first: random.below(nodes),
    offset: random.between(1, nodes),
    delayMs: drawDelay(random),
  }),
  begin: (world, { first, offset, delayMs }) =>
    crashAt(world, delayMs, ({ type }) =>
      type === 'new-epoch' && isChanging(world.topology!) ? [first, (first + offset) % world.nodes.length] : undefined,
    ),
})
