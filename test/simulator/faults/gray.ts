import type { World } from '../world/world.js'
import { defineFault, type FaultKind } from './fault.js'

/* Faults of a node that still answers heartbeats. They take long to judge, so only `gray-plans.ts` draws them. */

const files = ['journal', 'store', 'register'] as const

/** Syncs of these files do not return. */
const hangingSync = defineFault<{ node: number; files: readonly (typeof files)[number][] }>({
  name: 'hanging-sync',
  durationMaxMs: 60_000,
  draw: (random, { victim }) => ({ node: victim, files: random.chance(0.5) ? files : [random.pick(files)] }),
  begin(world, details) {
    const { disk, strongDisk } = world.nodes[details.node]!
    const hang = (hung: readonly string[]) => {
      disk.hangs = hung.includes('register')
      strongDisk.hangs = { journal: hung.includes('journal'), store: hung.includes('store') }
    }
    hang(details.files)
    return () => hang([])
  },
})

/** Alternates between `off` and `on` until the returned function is called, and ends with `on`. */
function cycle(world: World, [offMs, onMs]: readonly [number, number], off: () => void, on: () => void): () => void {
  let [isOff, hasEnded] = [false, false]
  const toggle = () => {
    if (hasEnded) return
    isOff = !isOff
    if (isOff) off()
    else on()
    world.after(isOff ? offMs : onMs, toggle)
  }
  toggle()
  return () => {
    hasEnded = true
    if (isOff) on()
  }
}

/** The process runs only for a part of the time, as on a throttled or swapping machine. */
const starvation = defineFault<{ node: number; stoppedMs: number; runningMs: number }>({
  name: 'starvation',
  durationMaxMs: 60_000,
  draw: (random, { victim }) => ({
    node: victim,
    stoppedMs: random.between(300, 3000),
    runningMs: random.between(20, 300),
  }),
  begin(world, { node: index, stoppedMs, runningMs }) {
    const node = world.nodes[index]!
    return cycle(
      world,
      [stoppedMs, runningMs],
      () => node.pause(),
      () => node.resume(),
    )
  },
})

/** The process is killed soon after each start. */
const crashLoop = defineFault<{ node: number; upMs: number }>({
  name: 'crash-loop',
  durationMaxMs: 60_000,
  draw: (random, { victim }) => ({ node: victim, upMs: random.between(500, 6000) }),
  begin(world, { node: index, upMs }) {
    const node = world.nodes[index]!
    return cycle(
      world,
      [1000, upMs],
      () => node.kill(),
      () => node.start(),
    )
  },
})

/** The wall clock is far off, after a jump or from a start on. */
export const wrongClock = defineFault<{ node: number; byMs: number; restarts: boolean }>({
  name: 'wrong-clock',
  durationMaxMs: 60_000,
  draw: (random, { victim }) => ({
    node: victim,
    byMs: random.pick([-1, 1]) * random.pick([3000, 60_000, 86_400_000]),
    restarts: random.chance(0.5),
  }),
  begin(world, { node: index, byMs, restarts }) {
    const node = world.nodes[index]!
    const isRestarted = restarts && node.isUp
    if (isRestarted) node.stop()
    // Not `jumpClock`: the checkers must not excuse anything for this error.
    node.clockErrorMs += byMs
    if (isRestarted) node.start()
    return () => {
      node.clockErrorMs -= byMs
    }
  },
})

export const grayFaults: readonly FaultKind[] = [hangingSync, starvation, crashLoop, wrongClock]

/** Each node has damage in other keys of both stores, and a scrub finds it at all nodes at once. Only writes with W=1 may be lost. */
export const badBlocks = defineFault<Record<string, never>>({
  name: 'bad-blocks',
  durationMaxMs: 6000,
  damages: true,
  draw: () => ({}),
  begin({ nodes }) {
    for (const { strongDisk, disk, index, isUp } of nodes) {
      const mayCorrupt = (key: Uint8Array): boolean => key.reduce((sum, byte) => sum + byte) % nodes.length === index
      if (isUp) disk.corrupt(100, mayCorrupt)
      // With `keysOnly` the model does not count the records as work of the protocols.
      for (const { keyBytes } of isUp ? [...strongDisk.store.records.borrowRange({ keysOnly: true })] : [])
        if (mayCorrupt(keyBytes)) strongDisk.store.corruptKey(keyBytes)
    }
    const scrub = (): void => {
      for (const node of nodes) {
        node.scrub()
        node.scrubBuckets()
      }
    }
    scrub()
    return scrub
  },
})

/** The node restarts, and its warm-up makes no progress until the fault ends. */
export const coldStart = defineFault<{ node: number; downMs: number }>({
  name: 'cold-start',
  durationMaxMs: 60_000,
  draw: (random, { victim }) => ({ node: victim, downMs: random.pick([10, 5000]) }),
  begin(world, { node: index, downMs }) {
    const node = world.nodes[index]!
    node.stop()
    node.warmupBytesLeft = 2 ** 32
    world.after(downMs, () => node.start())
    return () => {
      node.warmupBytesLeft = 0
    }
  },
})
