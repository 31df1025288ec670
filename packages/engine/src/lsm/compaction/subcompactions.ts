import { compareBytes } from '../../bytes/bytes.js'
import type { TableMeta } from '../../manifest/manifest-state.js'
import { spanOf } from './table-span.js'

/**
 * The part of a compaction that covers one key range. `inputs` are the tables that it reads, and `obsolete` the tables
 * that can be dropped once it has finished.
 */
export interface Subcompaction {
  inputs: TableMeta[]
  obsolete: TableMeta[]
  /** Inclusive lower bound, or `undefined` if unbounded. */
  from: Uint8Array | undefined
  /** Exclusive upper bound, or `undefined` if unbounded. */
  to: Uint8Array | undefined
}

/**
 * Splits a compaction into sequential subcompactions if it would need more than `bytesMax` of temporary disk space.
 * Each subcompaction replaces some adjacent tables of the output level. Inputs from upper levels become obsolete only
 * after the last subcompaction. Until then their records exist in two levels, which does not affect reads.
 */
export function splitCompaction(inputs: readonly TableMeta[], outputLevel: number, bytesMax: number): Subcompaction[] {
  const bytesOf = (tables: readonly TableMeta[]) => tables.reduce((sum, { fileBytes }) => sum + fileBytes, 0)
  const bytes = bytesOf(inputs)
  const below = inputs
    .filter(({ level }) => level === outputLevel)
    .sort((a, b) => compareBytes(spanOf(a).lower, spanOf(b).lower))
  const above = inputs.filter(({ level }) => level !== outputLevel)
  if (bytes <= bytesMax || above.length === 0 || below.length < 2)
    return [{ inputs: [...inputs], obsolete: [...inputs], from: undefined, to: undefined }]
  // Estimate each subcompaction's total input from its output-level tables, assuming that the upper levels have the
  // same key distribution.
  const growth = bytes / bytesOf(below)
  const groups: TableMeta[][] = []
  for (const table of below) {
    const group = groups.at(-1)
    if (group !== undefined && (bytesOf(group) + table.fileBytes) * growth <= bytesMax) group.push(table)
    else groups.push([table])
  }
  return groups.map((group, i) => {
    const next = groups[i + 1]
    return {
      inputs: [...above, ...group],
      obsolete: next === undefined ? [...above, ...group] : group,
      from: i === 0 ? undefined : spanOf(group[0]!).lower,
      to: next && spanOf(next[0]!).lower,
    }
  })
}
