import type { Catalog, StoreIndexes } from '@caskade/engine'
import { BackupError } from './errors.js'
import { pause } from './pace.js'

const pollMs = 100

/** A backup has only these of the indexes. Their entries follow from the records. */
export const definitionsIn = (
  catalog: Catalog | undefined,
): { name: string; prefix: string; paths: readonly string[] }[] =>
  (catalog?.indexes ?? []).map(({ name, prefix, paths }) => ({ name, prefix, paths }))

/** Resolves when all are ready. */
export async function buildIndexes(
  indexes: StoreIndexes,
  catalog: Catalog | undefined,
  signal: AbortSignal | undefined,
): Promise<void> {
  const definitions = definitionsIn(catalog)
  if (definitions.length === 0) return
  for (const { name, ...definition } of definitions) await indexes.create(name, definition)
  for (; ; await pause(pollMs, signal)) {
    const building = (await indexes.list()).filter(({ isReady }) => !isReady)
    if (building.length === 0) return
    const stuck = building.find(({ problem }) => problem !== undefined && problem.code !== 'CASKADE_UNAVAILABLE')
    if (stuck !== undefined)
      throw new BackupError(
        'CASKADE_BAD_DESTINATION',
        `the index ${stuck.name} cannot be built: ${stuck.problem!.message}. Mend that, and run the restore again`,
      )
  }
}
