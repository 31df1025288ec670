import type { Store } from '../interface/store.js'
import {
  addKeys,
  type CensusScope,
  emptyCensus,
  type KeyCount,
  scanCensus,
  scannedRecordsMax,
} from '../store-parts/key-census.js'
import type { Steps } from '../store-parts/listing.js'
import type { DataFile } from './data-file.js'

/**
 * Implements `keyCensus` for a Bitcask store: it estimates key counts by scanning a sample of the records. If the
 * sample contains no expiring key, the number of expiring keys is estimated from the data files' statistics.
 *
 * Those statistics do not distinguish Redis databases. They also include a deleted key until it would have expired or
 * its file is merged.
 */
export function* bitcaskCensus(store: Store, files: readonly DataFile[], scope: CensusScope): Steps<KeyCount[]> {
  if (scope === 'all') return yield* scanCensus(store, scope)
  const now = store.clock.now()
  const expiring = files.filter(({ summary, liveBytes }) => summary.expiresBy > now && liveBytes > 0)
  if (expiring.length === 0) return emptyCensus()
  const census = yield* scanCensus(store, scope)
  const keysPerSampled = store.stats().keysEstimate / scannedRecordsMax
  if (keysPerSampled <= 1 || census.some(({ keys }) => keys > 0)) return census
  const keys = expiring.reduce((sum, { summary }) => sum + (summary.records * summary.expiringBytes) / summary.bytes, 0)
  addKeys(census[0]!, Math.min(keys, keysPerSampled), expiring[0]!.summary.expiresBy)
  return census
}
