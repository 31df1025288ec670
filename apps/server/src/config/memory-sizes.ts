import { encryptedCacheBytes, memoryLimitBytes, memtableBytesMaxFor, sizeForMemory } from '@caskade/engine'
import { hasEncryption } from './encryption-config.js'
import type { Config } from './resolve-config.js'

/** The settings whose defaults follow the memory. */
export const sizedSettings = [
  'memtable-bytes',
  'memtable-bytes-max',
  'mapped-bytes',
  'cache-bytes',
  'collection-cache-bytes',
] as const

/** The memory of the nodes that a command starts, together. */
export const memoryFrom = (config: Config): number => config.optionalNumber('memory-limit-bytes') ?? memoryLimitBytes()

/** The other half is for the memtables, the heap, and the files that compactions write. */
export const mappedBytesFor = (memoryBytes: number): number => Math.max(2 ** 30, Math.floor(memoryBytes / 2))

/** A size that is given holds. Its default follows the memory. */
export function sizeFrom(config: Config, name: (typeof sizedSettings)[number]): number {
  const isGiven = (setting: typeof name) => config.resolved.get(setting)?.from !== undefined
  if (isGiven(name)) return config.number(name)
  const memory = memoryFrom(config)
  if (name === 'mapped-bytes') return mappedBytesFor(memory)
  if (name === 'cache-bytes' && hasEncryption(config)) return sizeForMemory(encryptedCacheBytes, memory)
  if (name !== 'memtable-bytes-max') return sizeForMemory(config.number(name), memory)
  return isGiven('memtable-bytes') ? config.number('memtable-bytes') : memtableBytesMaxFor(memory)
}
