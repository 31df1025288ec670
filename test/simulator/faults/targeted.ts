import type { SeededRandom } from '@caskade/engine/testing'
import { partitionOf } from '../clusters/caskade-cluster.js'
import type { SimulatedNode } from '../world/simulated-node.js'
import { isChanging, type Mechanism, mechanisms } from '../world/situations.js'
import type { Milestone, World } from '../world/world.js'
import { defineFault } from './fault.js'
import { fullPartition } from './partition.js'
import { crash, pause, suspend } from './process.js'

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

/** The running node that leads the strong partition of a key. */
export const leaderOf = (world: World, key: string): SimulatedNode | undefined =>
  world.nodes.find(({ process, isPaused }) => !isPaused && process?.strong?.hasLease(partitionOf(key)))

export interface WriteFault {
  readonly key: string
  /** The key's leader, or its first replica, which mints for a leader that is no replica. */
  readonly whom: 'leader' | 'replica'
  readonly how: 'cut' | 'crash' | 'pause' | 'suspend'
  /** The number of the leader's write at which the node fails. */
  readonly nth: number
  /** How far the leader's clock is ahead during the fault. */
  readonly clockAheadMs: number
}

/** A node fails between the read and the write of a conditional write. Only plans that aim at such writes have this fault. */
export const failureInWrite = defineFault<WriteFault>({
  name: 'failure-in-write',
  durationMaxMs: 1,
  draw: () => ({ key: '', whom: 'leader', how: 'cut', nth: 1, clockAheadMs: 0 }),
  begin(world, { key, whom, how, nth, clockAheadMs }) {
    const leader = leaderOf(world, key)
    if (leader === undefined) return () => {}
    const node = whom === 'leader' ? leader.index : world.topology!.claim[partitionOf(key)]![0]! - 1
    const { multiMaster } = leader.process!.server!.router.clusterParts!
    const { submitWrite } = multiMaster
    let writes = 0
    let end: (() => void) | undefined
    const strike = (): void => {
      end = { cut: fullPartition, crash, pause, suspend }[how].begin(world, { node, side: [node] }, 0)
    }
    multiMaster.submitWrite = (...write) => {
      if (write[2].conditional !== undefined && ++writes === nth) world.after(0, strike)
      submitWrite.apply(multiMaster, write)
    }
    leader.jumpClock(clockAheadMs)
    return () => {
      multiMaster.submitWrite = submitWrite
      leader.jumpClock(-clockAheadMs)
      end?.()
    }
  },
})
