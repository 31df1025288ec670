import { hashKey } from '../../bytes/key-hash.js'
import { isHiddenKey } from '../../keys/hidden-key-format.js'
import type { TableMeta } from '../../manifest/manifest-state.js'
import type { CensusScope } from '../../store-parts/key-census.js'

export interface CensusLimits {
  readonly tablesMax: number
  /** Total size of the blocks to sample, across all tables. */
  readonly sampledBytes: number
  /**
   * Maximum total size of the tables that one key count estimate may read in full. A table is read in full if its
   * sampled blocks contain too few of the keys being counted.
   */
  readonly fullReadBytes: number
}

export const censusLimits: CensusLimits = { tablesMax: 64, sampledBytes: 2 << 20, fullReadBytes: 64 << 20 }

export interface PlannedTable<Table> {
  readonly table: Table
  /**
   * Factor by which this table's key count is multiplied, so that the sampled tables also represent those that are not
   * sampled.
   */
  readonly weight: number
  readonly sampledBytes: number
  /** Whether the table may be read in full if its sampled blocks contain too few of the keys being counted. */
  readonly mayReadInFull: boolean
}

const putsOf = ({ entries, tombstones }: TableMeta): number => entries - tombstones

/**
 * Chooses the tables to sample for a key count estimate. Each table gets a pseudo-random priority weighted by its
 * record count, and the highest priorities win (priority sampling). A table's priority does not depend on other tables,
 * so each compaction changes the choice only slightly.
 */
export function planCensus<Table extends { readonly meta: TableMeta }>(
  tables: Iterable<Table>,
  scope: CensusScope,
  { tablesMax, sampledBytes, fullReadBytes }: CensusLimits,
): PlannedTable<Table>[] {
  const number = Buffer.alloc(6)
  const ranked = [...tables]
    .filter(({ meta }) => putsOf(meta) > 0 && (scope === 'all' || meta.soonestExpiry !== 0))
    .filter(({ meta }) => !(isHiddenKey(meta.smallestKey) && isHiddenKey(meta.largestKey)))
    .map((table) => {
      const puts = putsOf(table.meta)
      const hash = hashKey(number, 0, number.writeUIntLE(table.meta.number, 0, number.length))
      return { table, puts, priority: (puts * 2 ** 32) / (hash + 1) }
    })
    .sort((a, b) => b.priority - a.priority)
  const threshold = ranked[tablesMax]?.priority ?? 0
  const chosen = ranked.slice(0, tablesMax).sort((a, b) => a.table.meta.fileBytes - b.table.meta.fileBytes)
  const allPuts = ranked.reduce((sum, { puts }) => sum + puts, 0)
  const scale = allPuts / chosen.reduce((sum, { puts }) => sum + Math.max(puts, threshold), 0)
  let bytes = 0
  return chosen.map(({ table, puts }) => {
    bytes += table.meta.fileBytes
    return {
      table,
      weight: scale * Math.max(1, threshold / puts),
      sampledBytes: sampledBytes / chosen.length,
      mayReadInFull: bytes <= fullReadBytes,
    }
  })
}
