import { compareBytes, derivedKeys, type Store } from '@caskade/engine'
import type { Runtime } from '@caskade/engine/internal'

/**
 * Estimates the fraction of a store's records, from 0 to 1, whose keys are at most `last`. It reads no data blocks,
 * only the tables' indexes.
 */
export async function listedFraction(store: Store, runtime: Runtime, last: Uint8Array): Promise<number> {
  if (last.length === 0) return 0
  while (!store.prepareScan()) await runtime.nextTurn()
  const [below, above] = [{ lt: derivedKeys.gte }, { gte: derivedKeys.lt }]
  const belowBytes = store.approximateSize(below)
  const listedBytes =
    compareBytes(last, below.lt) < 0
      ? store.approximateSize({ lte: last })
      : belowBytes + store.approximateSize({ ...above, lte: last })
  return Math.min(1, listedBytes / Math.max(1, belowBytes + store.approximateSize(above)))
}
