import type { Catalog, HistorySettings } from '../../catalog.js'
import { withHistory } from './history-policy.js'

/** Nodes that do not write `lastSwitch` mark a temporary history with this `keepMs`: a day and a millisecond. */
export const temporaryKeepMs = 86_400_001

/** Whether the history of a cluster is on only while its nodes make backups. */
export function hasTemporaryHistory({ history, switched, lastSwitch }: Partial<Catalog> = {}): boolean {
  if (history === undefined || switched === undefined) return false
  return lastSwitch?.number === switched ? lastSwitch.isTemporary : history.keepMs === temporaryKeepMs
}

/** The first step of a switch in a cluster. A backup does not end a history that somebody else has asked for. */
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
