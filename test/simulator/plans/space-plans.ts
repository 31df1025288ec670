import { randomStream } from '../world/random-stream.js'
import type { World } from '../world/world.js'
import type { Plan } from './plan.js'
import { drawPlan } from './swarm-policy.js'

/** A run in which partitions move while nodes restart. */
export const movingPlan = (seed: number): Plan =>
  drawPlan({ seed, nodes: 6, strong: true, faults: ['join', 'drain', 'replicas', 'restart', 'crash'], faultChance: 1 })

/** Until the faults end, each disk has no space for copies in two thirds of all periods of up to three seconds. */
export function withShortages(world: World, { seed, healAtMs }: Plan): void {
  const random = randomStream(seed, 'shortages')
  const draw = (): void => {
    const isOver = world.nowMs >= healAtMs
    for (const { strongDisk } of world.nodes) {
      const freeBytes = !isOver && random.chance(2 / 3) ? 0 : 2 ** 30
      strongDisk.space = () => ({ device: 1, freeBytes, headroomBytes: 1000 })
    }
    if (!isOver) world.at(Math.min(healAtMs, world.nowMs + random.between(100, 3000)), draw)
  }
  world.after(0, draw)
}
