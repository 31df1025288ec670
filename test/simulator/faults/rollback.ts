import { ModelDisk } from '../world/disk.js'
import type { World } from '../world/world.js'
import { defineFault } from './fault.js'

export interface Rollback {
  readonly nodes: readonly number[]
  /** Whether the copy is taken of a stopped node, or of a running one. */
  readonly isCold: boolean
  /** For how long the other nodes are down when the copy starts. Absent: they keep running. */
  readonly othersDownMs?: number | undefined
}

/** Copies the disks of the nodes. Returns the function that puts the copies back. */
function beginRollback(world: World, { nodes, isCold, othersDownMs }: Rollback): () => void {
  const copies = nodes.flatMap((index) => {
    const node = world.nodes[index]!
    const { disk, strongDisk, isUp } = node
    if (!(disk instanceof ModelDisk) || !isUp) return []
    if (isCold) node.stop()
    const restores = [disk.store.snapshot(), strongDisk.storage.snapshot(), strongDisk.store.snapshot()]
    if (isCold) node.start()
    return { node, restores }
  })
  return () => {
    const restored = copies.filter(({ node }) => !node.isRetired)
    const others = world.nodes.filter((node) => othersDownMs !== undefined && node.isUp && !nodes.includes(node.index))
    for (const node of others) node.stop()
    for (const { node, restores } of restored) {
      node.stop()
      for (const restore of restores) restore()
      node.hasLostDisk = node.strongDisk.wasHarmed = true
      if (!isCold) node.strongDisk.loseUnsynced()
      node.start()
    }
    world.after(othersDownMs ?? 0, () => {
      for (const node of others) node.start()
    })
  }
}

const draw = (): Rollback => ({ nodes: [], isCold: true })

/** At its end, nodes restart on the disks that they had at its beginning. Their peers notice that before they serve. */
export const oldCopy = defineFault<Rollback>({ name: 'old-copy', durationMaxMs: 1, draw, begin: beginRollback })

/** As `oldCopy`, but the copy may serve before a peer can notice it, like a node with a truncated log. */
export const unnoticedOldCopy = defineFault<Rollback>({
  name: 'old-copy-unnoticed',
  durationMaxMs: 1,
  damages: true,
  draw,
  begin: beginRollback,
})

/** The wall clocks of all nodes are wrong alike, so that nothing outvotes them. They may be corrected with a restart. */
export const allClocksWrong = defineFault<{ byMs: number; restarts: boolean }>({
  name: 'all-clocks-wrong',
  durationMaxMs: 1,
  draw: () => ({ byMs: 0, restarts: false }),
  begin(world, { byMs, restarts }) {
    const nodes = [...world.nodes]
    for (const node of nodes) node.jumpClock(byMs)
    return () => {
      const stopped = nodes.filter(({ isUp }) => isUp && restarts)
      for (const node of stopped) node.stop()
      for (const node of nodes) node.jumpClock(-byMs)
      for (const node of stopped) node.start()
    }
  },
})

export const rollbackFaults = [oldCopy, unnoticedOldCopy, allClocksWrong]
