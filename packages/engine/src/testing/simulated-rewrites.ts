import { chooseCompaction, defaultPolicy } from '../lsm/compaction/compaction-policy.js'
import { memtableBytesMaxFor, sizesFor } from '../lsm/compaction/growth-policy.js'
import type { PolicyTable } from '../lsm/compaction/policy-tables.js'

const MiB = 2 ** 20
/**
 * Bytes that one record takes in the log, in a flushed table and in a compacted table. The record has a 20-byte key and
 * a 100-byte value that compresses to half its size.
 */
const recordBytes = { log: 152, flushed: 122, compacted: 82 }

/** A simulated table with `entries` keys, spread evenly over the key range [`from`, `to`). */
type Table = PolicyTable & { from: number; to: number }
let number = 0

function tableOf(from: number, to: number, entries: number, bytes: number): Table {
  const [smallestKey, largestKey] = [from, to - 1].map((key) => Buffer.from(String(key).padStart(10, '0')))
  const rest = { tombstones: 0, smallestSequence: 0, largestSequence: 0, fileBytes: entries * bytes }
  return { number: ++number, from, to, entries, smallestKey: smallestKey!, largestKey: largestKey!, ...rest }
}

const sum = (tables: Table[], field: 'entries' | 'fileBytes') => tables.reduce((all, table) => all + table[field], 0)

function merged(inputs: Table[], splitKeyBytes: readonly Uint8Array[] = []): Table[] {
  const full = (32 * MiB) / recordBytes.compacted
  const edges = inputs.flatMap(({ from, to }) => [from, to])
  const splitKeys = splitKeyBytes
    .map((key) => Number(String(key)))
    .filter((splitKey) => splitKey > Math.min(...edges) && splitKey < Math.max(...edges))
  const [first, ...bounds] = [...new Set([...edges, ...splitKeys])].sort((a, b) => a - b)
  const outputs: Table[] = []
  let [from, at, entries] = [first!, first!, 0]
  for (const bound of bounds) {
    const covering = inputs.filter((table) => table.from <= at && at < table.to)
    const density = 1 - covering.reduce((absent, table) => absent * (1 - table.entries / (table.to - table.from)), 1)
    while (entries + (bound - at) * density > full + 1) {
      at += Math.ceil((full - entries) / density)
      outputs.push(tableOf(from, at, full, recordBytes.compacted))
      from = at
      entries = 0
    }
    entries += (bound - at) * density
    at = bound
    if (!splitKeys.includes(at) || from === at) continue
    outputs.push(tableOf(from, at, entries, recordBytes.compacted))
    from = at
    entries = 0
  }
  return from < at ? [...outputs, tableOf(from, at, entries, recordBytes.compacted)] : outputs
}

/** The steady-state cost of writes to random keys, simulated with the real compaction policy. */
export interface SimulatedCompactions {
  /** Write amplification: the number of records that compactions write per user write. */
  rewrites: number
  /** Space amplification: the peak size of all tables between compactions, as a multiple of the last level's size. */
  space: number
  largestJobBytes: number
}

export const simulatedRewrites = (keys: number, memoryBytes: number): number =>
  simulatedCompactions(keys, memoryBytes).rewrites

export function simulatedCompactions(keys: number, memoryBytes: number): SimulatedCompactions {
  const options = { memtableBytes: 64 * MiB, memtableBytesMax: memtableBytesMaxFor(memoryBytes), policy: defaultPolicy }
  let levels = [[], [], [], [], [], [], merged([tableOf(0, keys, keys, recordBytes.compacted)])]
  const sizes = () => sizesFor(sum(levels.flat(), 'fileBytes'), options)
  let [writes, rewrites, space, largestJobBytes] = [0, 0, 0, 0]
  const flushes = Math.max(100, 4 * Math.ceil(keys / 8e6))
  for (let flush = -flushes; flush < flushes; flush++) {
    if (flush === 0) [writes, rewrites] = [0, 0]
    const records = sizes().memtableBytes / recordBytes.log
    writes += records
    levels[0]!.unshift(tableOf(0, keys, keys * (1 - Math.exp(-records / keys)), recordBytes.flushed))
    for (;;) {
      const choice = chooseCompaction(levels, new Set(), sizes().policy)
      if (choice === undefined) break
      const inputs = levels.flat().filter((table) => choice.inputs.includes(table.number))
      const outputs = choice.isTrivialMove ? inputs : merged(inputs, choice.splitKeys)
      if (!choice.isTrivialMove) rewrites += sum(outputs, 'entries')
      if (!choice.isTrivialMove) largestJobBytes = Math.max(largestJobBytes, sum(inputs, 'fileBytes'))
      levels = levels.map((tables) => tables.filter((table) => !inputs.includes(table)))
      levels[choice.outputLevel]!.push(...outputs)
      if (choice.outputLevel > 0) levels[choice.outputLevel]!.sort((a, b) => a.from - b.from)
    }
    space = Math.max(space, sum(levels.flat(), 'fileBytes') / sum(levels.at(-1)!, 'fileBytes'))
  }
  return { rewrites: rewrites / writes, space, largestJobBytes }
}
