import type { Catalog, HistorySettings } from '../../interface/catalog.js'
import { withHistory } from './history-policy.js'

/**
 * Special retention time (`keepMs`) of one day plus one millisecond, which marks a history (change log) as enabled only
 * for backups. Earlier releases use this marker, because they do not write `Catalog.lastSwitch`.
 */
export const temporaryKeepMs = 86_400_001

/** Returns whether a cluster's history is temporary, meaning that it is enabled only while the nodes take backups. */
export function hasTemporaryHistory({ history, switched, lastSwitch }: Partial<Catalog> = {}): boolean {
  if (history === undefined || switched === undefined) return false
  return lastSwitch?.number === switched ? lastSwitch.isTemporary : history.keepMs === temporaryKeepMs
}

/**
 * Returns the metadata with a cluster's history (change log) switched on or off. The timestamp at which the switch
 * takes effect is left at 0, and a second metadata change fills it in. With `isForBackup`, the call never disables a
 * history that a user has enabled.
 */
export function withSwitch(
  catalog: Catalog,
  settings: Partial<HistorySettings> | false,
  isForBackup: boolean,
): Catalog {
  const isTemporary = isForBackup && (catalog.history === undefined || hasTemporaryHistory(catalog))
  if (isForBackup && !isTemporary && settings === false) return catalog
  const switched = (catalog.switched ?? 0) + 1
  const changed = { ...withHistory(catalog, settings, 0), switched }
  if (settings !== false) return { ...changed, lastSwitch: { number: switched, isTemporary } }
  return catalog.history === undefined ? changed : { ...changed, historyEnd: 0 }
}
