import { encryptedCacheBytes, memoryLimitBytes, memtableBytesMaxFor, sizeForMemory } from '@caskade/engine'
import { areAddressesScarce } from '@caskade/engine/internal'
import { hasEncryption } from './encryption-config.js'
import type { Config } from './resolve-config.js'

/** The settings whose defaults follow the memory. */
export const sizedSettings = [
  'memtable-bytes',
  'memtable-bytes-max',
  'mapped-bytes',
  'warmup-bytes',
  'cache-bytes',
  'collection-cache-bytes',
] as const

/** The memory of the nodes that a command starts, together. */
export const memoryFrom = (config: Config): number => config.optionalNumber('memory-limit-bytes') ?? memoryLimitBytes()

/** A node reserves this much for its heap, memtables and journal. */
const reservedBytes = 700 * 2 ** 20
/** It also reserves this share of its memory, for block indexes and the outputs of a running compaction. */
const reservedShare = 1 / 32

/** The memory with which a node maps and warms up so many bytes of tables. */
export const memoryForTables = (tableBytes: number): number =>
  Math.ceil((tableBytes + reservedBytes) / (1 - reservedShare))

/** The inverse of `memoryForTables`. A small node has smaller buffers, and reserves at most half of its memory. */
const tableBytesFor = (memoryBytes: number): number =>
  Math.floor(Math.max(memoryBytes / 2, memoryBytes * (1 - reservedShare) - reservedBytes))

/** Under `ulimit -v`, the heap and the threads need the addresses. */
export const mappedBytesFor = (memoryBytes: number): number =>
  Math.max(2 ** 30, areAddressesScarce() ? Math.floor(memoryBytes / 2) : tableBytesFor(memoryBytes))

/** A store that is only a little too large still warms up its mapped tables. Under `ulimit -v`, no further thread is started. */
export const warmupBytesFor = (memoryBytes: number): number =>
  areAddressesScarce() ? 0 : Math.floor(1.0625 * tableBytesFor(memoryBytes))

/** A size that is given holds. Its default follows the memory. */
export function sizeFrom(config: Config, name: (typeof sizedSettings)[number]): number {
  const isGiven = (setting: typeof name) => config.resolved.get(setting)?.from !== undefined
  if (isGiven(name)) return config.number(name)
  const memory = memoryFrom(config)
  if (name === 'mapped-bytes') return mappedBytesFor(memory)
  if (name === 'warmup-bytes') return warmupBytesFor(memory)
  if (name === 'cache-bytes' && hasEncryption(config)) return sizeForMemory(encryptedCacheBytes, memory)
  if (name !== 'memtable-bytes-max') return sizeForMemory(config.number(name), memory)
  return isGiven('memtable-bytes') ? config.number('memtable-bytes') : memtableBytesMaxFor(memory)
}
