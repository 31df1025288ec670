import type { OpenOptions } from '@caskade/engine'
import type { NodeConfig } from './node-config.js'

type SizeOptions = Pick<OpenOptions, 'garbageRatio' | 'memtableBytes' | 'memtableBytesMax'>

/** Returns the engine options that size the files of a node's stores. The engine treats `memtableBytes` as fixed. */
export function storeSizesOf({
  garbageRatio,
  hasDefaultMemtable,
  memtableBytes,
  memtableBytesMax,
}: NodeConfig): SizeOptions {
  const ratio = garbageRatio === undefined ? {} : { garbageRatio }
  if (hasDefaultMemtable !== true || garbageRatio === Number.POSITIVE_INFINITY)
    return { ...ratio, memtableBytes, memtableBytesMax }
  // A maximum of 0 disables growth. Pass the node's default for it, because the engine does not know `memoryLimitBytes`.
  return { ...ratio, memtableBytesMax: memtableBytesMax === 0 ? memtableBytes : memtableBytesMax }
}
