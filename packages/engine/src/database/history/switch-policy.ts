import type { Catalog, HistorySettings } from '../../catalog.js'
import { withHistory } from './history-policy.js'

/**
 * Special `keepMs` value (one day plus one millisecond) that marks a history as enabled only for backups. It is used by
 * nodes that do not write `Catalog.lastSwitch`.
 */
export const temporaryKeepMs = 86_400_001

/** Returns whether a cluster's history is temporary, meaning that it is enabled only while the nodes take backups. */
export function hasTemporaryHistory({ history, switched, lastSwitch }: Partial<Catalog> = {}): boolean {
  if (history === undefined || switched === undefined) return false
  return lastSwitch?.number === switched ? lastSwitch.isTemporary : history.keepMs === temporaryKeepMs
}

/**
 * Returns the catalog with a cluster's history switched on or off. This is the first of two metadata changes, and the
 * second records the timestamp of the switch. A backup (`isForBackup`) never disables a history that a user has
 * enabled.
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
