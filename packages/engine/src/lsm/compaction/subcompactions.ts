import { compareBytes } from '../../bytes/bytes.js'
import type { TableMeta } from '../../manifest/manifest-state.js'
import { spanOf } from './table-span.js'

/** A part of a compaction: what is merged between two keys, and which inputs are obsolete after it. */
export interface Subcompaction {
  inputs: TableMeta[]
  obsolete: TableMeta[]
  /** `undefined`: from the first key. */
  from: Uint8Array | undefined
  /** Not part of it; `undefined`: to the last key. */
  to: Uint8Array | undefined
}

/**
 * Splits a compaction whose outputs would take more than `bytesMax` while its inputs are still there. Each piece
 * replaces some neighbouring tables of the output level. Tables from above are obsolete only after the last piece:
 * until then their records are in two levels, which changes no read.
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
  // Records from above are taken to be spread over the keys as those below are.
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
