import type { RecordLoader } from '@caskade/engine'
import type { OperationReader } from './operations.js'

/*
 * Prefetches the keys that a request reads, so that the event loop does not block on the disk. These functions return
 * `undefined` if the request can run now. Otherwise they return a promise, and must be called again once it has
 * resolved.
 */

/** Maximum number of keys that are prefetched for one request. Their blocks must all be in memory at the same time. */
export const loadedKeysMax = 1000

/** Starts the loads of all keys concurrently. `load` starts the load of the key with the given index. */
export function loadEach(
  count: number,
  load: (index: number) => Promise<unknown> | undefined,
): Promise<unknown> | undefined {
  let loads: Promise<unknown>[] | undefined
  for (let i = 0; i < Math.min(count, loadedKeysMax); i++) {
    const loading = load(i)
    if (loading === undefined) continue
    loads ??= []
    loads.push(loading)
  }
  return loads && Promise.all(loads)
}

/** Prefetches the records of these keys, which must already include any database prefix. */
export const loadKeys = (
  loader: RecordLoader | undefined,
  keys: readonly Uint8Array[],
): Promise<unknown> | undefined =>
  loader?.isNeeded === true ? loadEach(keys.length, (i) => loader.load(keys[i]!, 0, keys[i]!.length)) : undefined

export function loadOperations(
  loader: RecordLoader | undefined,
  reader: OperationReader,
): Promise<unknown> | undefined {
  if (loader?.isNeeded !== true) return undefined
  const isBlind = (i: number) =>
    reader.typeOf(i) === 'put' && !reader.hasCondition(i) && reader.expiryOf(i, 0) !== undefined
  return loadEach(reader.keyCount, (i) =>
    isBlind(i) && !loader.isIndexed(reader.keyBytes(i), reader.keyStart(i), reader.keyEnd(i))
      ? undefined
      : loader.load(reader.keyBytes(i), reader.keyStart(i), reader.keyEnd(i)),
  )
}
