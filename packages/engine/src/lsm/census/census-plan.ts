import { hashKey } from '../../bytes/key-hash.js'
import { isHiddenKey } from '../../hidden-key-format.js'
import type { CensusScope } from '../../key-census.js'
import type { TableMeta } from '../../manifest/manifest-state.js'

export interface CensusLimits {
  readonly tablesMax: number
  /** For the sampled blocks of all tables together. */
  readonly sampledBytes: number
  /** For the tables that are read completely, because their sampled blocks have too few keys of the scope. */
  readonly searchedBytes: number
}

export const censusLimits: CensusLimits = { tablesMax: 64, sampledBytes: 2 << 20, searchedBytes: 64 << 20 }

export interface PlannedTable<Table> {
  readonly table: Table
  /** Each of its keys stands for so many. */
  readonly weight: number
  readonly sampledBytes: number
  readonly maySearch: boolean
}

const putsOf = ({ entries, tombstones }: TableMeta): number => entries - tombstones

/**
 * Chooses the tables to read by priority sampling, which prefers those with many records. A priority depends only on its own
 * table, so the choice changes little with each compaction.
 */
export function planCensus<Table extends { readonly meta: TableMeta }>(
  tables: Iterable<Table>,
  scope: CensusScope,
  { tablesMax, sampledBytes, searchedBytes }: CensusLimits,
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
      maySearch: bytes <= searchedBytes,
    }
  })
}
