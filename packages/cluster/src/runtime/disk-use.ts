import { statfsSync, statSync } from 'node:fs'
import type { Store } from '@caskade/engine'
import type { DiskUse } from '../rebalance/recopy-format.js'

/**
 * Returns the usage of the directory's disk. As in `df`, blocks that are reserved for root do not count towards its
 * size.
 */
export function diskUseOf(directory: string, stores: readonly Store[]): DiskUse {
  const dataBytes = stores.reduce((sum, store) => sum + store.stats().diskBytes, 0)
  try {
    const { bsize, blocks, bfree, bavail } = statfsSync(directory)
    const usedBytes = bsize * Math.max(0, blocks - bfree)
    return { device: statSync(directory).dev, totalBytes: usedBytes + bsize * bavail, usedBytes, dataBytes }
  } catch {
    return { device: 0, totalBytes: 0, usedBytes: 0, dataBytes }
  }
}
