import { ModelDisk } from './disk.js'
import type { SimulatedNode } from './simulated-node.js'
import type { World } from './world.js'

/** Below this much free space, both stores refuse values. */
const marginBytes = 60_000
export const headroomBytes = 2 * marginBytes
const checkEveryMs = 5

/** Gives a simulated node's disk a size, so that the records of its two stores can fill it. */
export class SizedDisk {
  totalBytes = Number.MAX_SAFE_INTEGER
  /** Whether the stores have ever refused values. */
  wasFull = false
  readonly #node: SimulatedNode

  constructor(world: World, node: SimulatedNode) {
    this.#node = node
    node.strongDisk.space = () => ({ device: 1, freeBytes: this.freeBytes, headroomBytes })
    const check = (): void => {
      const isFull = this.totalBytes < Number.MAX_SAFE_INTEGER && this.freeBytes < marginBytes
      this.wasFull ||= isFull
      node.strongDisk.store.isNearlyFull = isFull
      node.disk.shortage = isFull ? 'reserve' : undefined
      world.after(checkEveryMs, check)
    }
    check()
  }

  get usedBytes(): number {
    const { disk, strongDisk } = this.#node
    return strongDisk.store.bytes + (disk instanceof ModelDisk ? disk.store.bytes : 0)
  }

  get freeBytes(): number {
    return Math.max(0, this.totalBytes - this.usedBytes)
  }

  /** Resizes the disk so that it has `bytes` free besides its headroom. */
  leave(bytes: number): void {
    this.totalBytes = this.usedBytes + headroomBytes + bytes
  }

  enlarge(): void {
    this.totalBytes = Number.MAX_SAFE_INTEGER
  }
}
