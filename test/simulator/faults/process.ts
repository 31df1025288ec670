import { defineFault, someNodes } from './fault.js'

/** A power cut at one node, which starts again later. Data that was not synced is lost, completely or in part. */
export const crash = defineFault<{ node: number }>({
  name: 'crash',
  durationMaxMs: 6000,
  draw: (random, { nodes }) => ({ node: random.between(0, nodes) }),
  begin(world, { node }) {
    world.nodes[node]!.crash()
    return () => world.nodes[node]!.start()
  },
})

/** Power cuts at several nodes at the same time, or at all. */
export const massCrash = defineFault<{ nodes: number[] }>({
  name: 'crash-many',
  durationMaxMs: 3000,
  draw: (random, { nodes }) => ({
    nodes: random.chance(0.3) ? Array.from({ length: nodes }, (_, i) => i) : someNodes(random, nodes),
  }),
  begin(world, { nodes }) {
    for (const node of nodes) world.nodes[node]!.crash()
    return () => {
      for (const node of nodes) world.nodes[node]!.start()
    }
  },
})

/** A power cut at all nodes. */
export const powerCut = defineFault<Record<string, never>>({
  name: 'power-cut',
  durationMaxMs: 1000,
  draw: () => ({}),
  begin(world) {
    for (const node of world.nodes) node.crash()
    return () => {
      for (const node of world.nodes) node.start()
    }
  },
})

/** A clean stop and start, as in a rolling upgrade. */
export const restart = defineFault<{ node: number }>({
  name: 'restart',
  durationMaxMs: 2000,
  draw: (random, { nodes }) => ({ node: random.between(0, nodes) }),
  begin(world, { node }) {
    world.nodes[node]!.stop()
    return () => world.nodes[node]!.start()
  },
})

/** Some nodes or all stop, and start again with new addresses, or with those of each other. */
export const newAddresses = defineFault<{ nodes: number[]; suffix: number | null }>({
  name: 'new-addresses',
  strong: true,
  durationMaxMs: 2000,
  draw: (random, { nodes }) => ({
    nodes: random.chance(0.5) ? Array.from({ length: nodes }, (_, i) => i) : someNodes(random, nodes),
    suffix: random.chance(0.3) ? null : random.between(0, 1000),
  }),
  begin(world, { nodes, suffix }) {
    const moved = nodes.map((index) => world.nodes[index]!)
    const before = moved.map(({ address }) => address)
    for (const [i, node] of moved.entries()) {
      node.stop()
      node.address = suffix === null ? before[(i + 1) % moved.length]! : `node${node.index}-${suffix}`
    }
    return () => {
      for (const node of moved) node.start()
    }
  },
})

/** A paused process, as by SIGSTOP and SIGCONT, or by a very long garbage collection. */
export const pause = defineFault<{ node: number }>({
  name: 'pause',
  durationMaxMs: 10_000,
  draw: (random, { nodes }) => ({ node: random.between(0, nodes) }),
  begin(world, { node }) {
    world.nodes[node]!.pause()
    return () => world.nodes[node]!.resume()
  },
})

/** A suspended machine: its monotonic clock stands still meanwhile. */
export const suspend = defineFault<{ node: number }>({
  name: 'suspend',
  strong: true,
  durationMaxMs: 10_000,
  draw: (random, { nodes }) => ({ node: random.between(0, nodes) }),
  begin: (world, { node }) => world.nodes[node]!.suspend(),
})

/** A wall clock jumps forwards or backwards, by milliseconds up to hours, and jumps back at the end. */
export const clockJump = defineFault<{ node: number; byMs: number }>({
  name: 'clock-jump',
  durationMaxMs: 20_000,
  draw: (random, { nodes, intensity }) => {
    const sizes = [50, 1000, 4000, 60_000, 7_200_000]
    const size = sizes[random.between(0, 1 + Math.floor(intensity * 4.99))]!
    return { node: random.between(0, nodes), byMs: Math.floor((random.next() * 2 - 1) * size) }
  },
  begin(world, { node, byMs }) {
    world.nodes[node]!.jumpClock(byMs)
    return () => world.nodes[node]!.jumpClock(-byMs)
  },
})
