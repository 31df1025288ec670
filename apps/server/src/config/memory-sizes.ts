import { encryptedCacheBytes, memoryLimitBytes, memtableBytesMaxFor, sizeForMemory } from '@caskade/engine'
import { areAddressesScarce, tableBytesFor } from '@caskade/engine/internal'
import { hasEncryption } from './encryption-config.js'
import type { Config } from './resolve-config.js'

/** The settings whose defaults depend on the memory limit. */
export const sizedSettings = [
  'memtable-bytes',
  'memtable-bytes-max',
  'mapped-bytes',
  'warmup-bytes',
  'cache-bytes',
  'collection-cache-bytes',
] as const

/** Returns the memory limit in bytes, which all nodes started by one command share. */
export const memoryFrom = (config: Config): number => config.optionalNumber('memory-limit-bytes') ?? memoryLimitBytes()

/**
 * Returns the default of `mapped-bytes`, at least 1 GiB. Under `ulimit -v` it is half the memory, to leave address
 * space for the heap and threads.
 */
export const mappedBytesFor = (memoryBytes: number): number =>
  Math.max(2 ** 30, areAddressesScarce() ? Math.floor(memoryBytes / 2) : tableBytesFor(memoryBytes))

/**
 * Returns the default of `warmup-bytes`, the store size up to which memory-mapped SSTables are preloaded. The extra
 * sixteenth lets a store that slightly exceeds its memory still be preloaded. Under `ulimit -v`, preloading is disabled
 * to avoid starting another thread.
 */
export const warmupBytesFor = (memoryBytes: number): number =>
  areAddressesScarce() ? 0 : Math.floor(1.0625 * tableBytesFor(memoryBytes))

/** Returns a size setting's explicit value, or else its default for the memory limit. */
export function sizeFrom(config: Config, name: (typeof sizedSettings)[number]): number {
  if (config.isGiven(name)) return config.number(name)
  const memory = memoryFrom(config)
  if (name === 'mapped-bytes') return mappedBytesFor(memory)
  if (name === 'warmup-bytes') return warmupBytesFor(memory)
  if (name === 'cache-bytes' && hasEncryption(config)) return sizeForMemory(encryptedCacheBytes, memory)
  if (name !== 'memtable-bytes-max') return sizeForMemory(config.number(name), memory)
  return config.isGiven('memtable-bytes') ? config.number('memtable-bytes') : memtableBytesMaxFor(memory)
}
