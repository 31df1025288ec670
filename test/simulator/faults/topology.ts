import { movesWanted, type TopologyChange } from '@caskade/cluster/testing'
import type { SeededRandom } from '@caskade/engine/testing'
import { nodesMax } from '../world/network.js'
import type { World } from '../world/world.js'
import { defineFault } from './fault.js'

/** The id of one change, the same for all of its attempts. */
const drawId = (random: SeededRandom) =>
  [0, 1].map(() => random.between(0, 0x1_0000_0000).toString(16).padStart(8, '0')).join('')

const changeMs = 1500
const retriedCodes: readonly string[] = ['CASKADE_UNCERTAIN', 'CASKADE_UNAVAILABLE', 'CASKADE_OVERLOADED']

/**
 * Changes the topology as a persistent administrator would: tries one node after the other, with the same id, until
 * there is a definite answer.
 */
function change(world: World, change: TopologyChange, changeId: string, through: number): void {
  let triesLeft = 10
  world.openChanges++
  const attempt = (index: number) => {
    if (triesLeft-- === 0) {
      world.openChanges--
      return
    }
    const node = world.nodes[index % world.nodes.length]!
    const again = () => world.after(200, () => attempt(index + 1))
    const asked = node.change(change, changeId, changeMs, (result) => {
      const answer = result === undefined ? 'no answer' : result.status === 'ok' ? `epoch ${result.epoch}` : result.code
      world.trace.log(world.nowMs, `change ${changeId} ${change.type} through node ${node.index}: ${answer}`)
      if (result === undefined || (result.status === 'error' && retriedCodes.includes(result.code))) again()
      else world.openChanges--
    })
    if (!asked) again()
  }
  attempt(through)
}

/** Adds a new node, which joins the cluster and stays. */
export const join = defineFault<Record<string, never>>({
  name: 'join',
  durationMaxMs: 1,
  isHarmless: true,
  draw: () => ({}),
  begin(world) {
    if (world.nodes.length < nodesMax) world.addNode().start()
    return () => {}
  },
})

/**
 * Whether a member may leave. In runs that may lose a disk, at least three voters must remain after all departures: of
 * two voters with one lost there is no majority, and a change to these voters could never be completed.
 */
function leavesVoters(world: World): boolean {
  if (!world.options.losesDisks) return true
  const up = world.topology?.members.filter(({ state }) => state === 'up') ?? []
  return up.length - world.departures++ > 4
}

/** A member leaves, or is removed as dead. It remains an owner until its partitions have moved. */
export const leave = defineFault<{ chosen: number; dead: boolean; id: string; through: number }>({
  name: 'leave',
  durationMaxMs: 1,
  draw: (random, { nodes }) => ({
    chosen: random.between(0, 1000),
    dead: random.chance(0.3),
    id: drawId(random),
    through: random.between(0, nodes),
  }),
  begin(world, { chosen, dead, id, through }) {
    const present = world.topology?.members.filter(({ state }) => state === 'joining' || state === 'up') ?? []
    // At least four members must remain.
    if (present.length <= 4 || !leavesVoters(world)) return () => {}
    const { number } = present[chosen % present.length]!
    change(world, { type: dead ? 'remove' : 'leave', member: number }, id, through)
    return () => {}
  },
})

/** A member gives away its partitions, and gets its share again at the end. */
export const drain = defineFault<{ chosen: number; ids: string[]; through: number }>({
  name: 'drain',
  durationMaxMs: 8000,
  strong: true,
  draw: (random, { nodes }) => ({
    chosen: random.between(0, 1000),
    ids: [drawId(random), drawId(random)],
    through: random.between(0, nodes),
  }),
  begin(world, { chosen, ids: [first, second], through }) {
    const up = world.topology?.members.filter(({ state }) => state === 'up') ?? []
    const least = world.topology?.buckets.length === 0 ? 1 : 5
    if (up.length <= least || !leavesVoters(world)) return () => {}
    const member = up[chosen % up.length]!.number
    change(world, { type: 'drain', member }, first!, through)
    return () => change(world, { type: 'refill', member }, second!, through + 1)
  },
})

/** Changes the voters. Up to three administrators do so at the same time. */
export const voters = defineFault<{ rivals: { chosen: number[]; id: string; through: number }[] }>({
  name: 'voters',
  durationMaxMs: 1,
  draw: (random, { nodes }) => ({
    rivals: Array.from({ length: random.between(1, 4) }, () => ({
      chosen: Array.from({ length: random.pick([1, 3, 3, 5]) }, () => random.between(0, 1000)),
      id: drawId(random),
      through: random.between(0, nodes),
    })),
  }),
  begin(world, { rivals }) {
    const up = world.topology?.members.filter(({ state }) => state === 'up') ?? []
    if (up.length === 0) return () => {}
    for (const { chosen, id, through } of rivals) {
      const numbers = [...new Set(chosen.map((each) => up[each % up.length]!.number))]
      // The node that may lose its disk must not be a majority of the voters alone.
      if (world.options.losesDisks && numbers.length < 3) continue
      change(world, { type: 'setVoters', voters: numbers }, id, through)
    }
    return () => {}
  },
})

/** Starts moves of some partitions, and aborts them at the end. */
export const abortedMove = defineFault<{ partitions: number; ids: string[]; through: number }>({
  name: 'move-aborted',
  durationMaxMs: 8000,
  draw: (random, { nodes }) => ({
    partitions: random.between(1, 17),
    ids: [drawId(random), drawId(random)],
    through: random.between(0, nodes),
  }),
  begin(world, { partitions: count, ids: [start, abort], through }) {
    const wanted = world.topology === undefined ? [] : movesWanted(world.topology)
    const partitions = wanted.slice(0, count)
    if (partitions.length === 0) return () => {}
    change(world, { type: 'moves', step: 'start', partitions }, start!, through)
    return () => change(world, { type: 'moves', step: 'abort', partitions }, abort!, through + 1)
  },
})

/** Changes the number of owners, as far as the buckets and a lost disk allow it. */
export const replicas = defineFault<{ replicas: number; id: string; through: number }>({
  name: 'replicas',
  durationMaxMs: 1,
  isHarmless: true,
  strong: true,
  draw: (random, { nodes }) => ({
    replicas: random.between(1, 6),
    id: drawId(random),
    through: random.between(0, nodes),
  }),
  begin(world, { replicas: wanted, id, through }) {
    const buckets = world.topology?.buckets ?? []
    const least = Math.max(world.options.losesDisks ? 3 : 1, ...buckets.map(({ n }) => n))
    change(world, { type: 'setSettings', settings: { replicas: Math.max(least, wanted) } }, id, through)
    return () => {}
  },
})

/** Gives a bucket any valid n, r and w. Only for plans of `withAlteredBuckets`. */
export const bucketAltered = defineFault<{
  chosen: number
  n: number
  w: number
  id: string
  through: number
  isSmall?: boolean
}>({
  name: 'bucket-altered',
  durationMaxMs: 1,
  draw: (random, { nodes }) => ({
    chosen: random.between(0, 60),
    n: random.between(1, 6),
    w: random.between(0, 60),
    id: drawId(random),
    through: random.between(0, nodes),
  }),
  begin(world, { chosen, id, through, ...drawn }) {
    const { buckets, settings } = world.topology ?? {}
    const bucket = buckets?.[chosen % buckets.length]
    if (bucket === undefined) return () => {}
    const n = Math.min(drawn.n, settings!.replicas)
    const w = 1 + (drawn.w % n)
    change(
      world,
      { type: 'alterBucket', name: bucket.name, options: { n, w, r: drawn.isSmall ? 1 : n - w + 1 } },
      id,
      through,
    )
    return () => {}
  },
})
