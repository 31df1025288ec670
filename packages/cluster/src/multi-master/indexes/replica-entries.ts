import { bufferOf, bytesOf } from '@caskade/engine/internal'
import { entriesPartition, newSkipBudget, type RecordVisitor } from '../../store/replica-store.js'
import { decodeExpiry } from '../replication/index-entry-format.js'
import { isUnverified, type MultiMasterDeps } from '../replication/multi-master-deps.js'
import type { LocalIndex } from '../replication/replica-indexes.js'
import type { ExpirySweep } from './expiry-sweep.js'
import type { EntriesRequest, EntriesResponse } from './index-messages.js'

/** Limits of one request, which runs in a single event loop turn. */
const scannedMax = 4096
const responseBytesMax = 256 << 10
/** A request that skips so many expired entries has its range swept. */
const slowSkips = 128

/**
 * Returns this node's next unexpired entries, without reading any record.
 *
 * @throws the store's errors
 */
export function nextEntries(
  deps: MultiMasterDeps,
  index: LocalIndex,
  request: EntriesRequest,
  sweep: ExpirySweep,
): EntriesResponse {
  const { store, local, unverified, config } = deps
  const { gte, lt, after, reverse, limit, wallMs } = request
  const { entryPrefix } = index.shape
  const textOf = (key: Uint8Array): string => bufferOf(key, entryPrefix.length).toString('latin1')
  const entries: string[] = []
  let scansLeft = Math.min(scannedMax, config.pageRecordsMax)
  let [bytes, skips] = [0, 0]
  const visitor: RecordVisitor = (key, value) => {
    if (decodeExpiry(value) > wallMs) {
      entries.push(textOf(key))
      bytes += key.length
    } else skips++
    return entries.length < limit && bytes < responseBytesMax && --scansLeft > 0
  }
  // The smallest key after another one is that key with a zero byte.
  const from = !reverse && after !== undefined && after >= gte ? `${after}\0` : gte
  const to = reverse && after !== undefined && after < lt ? after : lt
  const range = { gte: bytesOf(entryPrefix + from), lt: bytesOf(entryPrefix + to), reverse }
  const last =
    limit === 0 || from >= to
      ? undefined
      : local.indexes.read(() => store.visitRange(entriesPartition, range, visitor, newSkipBudget()))
  if (skips >= slowSkips)
    sweep.request(index, { ...range, ...(last && { [reverse ? 'gte' : 'lt']: last }), reverse: false })
  return {
    entries,
    last: last && textOf(last),
    refused: [...local.watermarks.incomplete],
    unverified: unverified.partitions.filter((each) => isUnverified(deps, each, { number: index.bucket })),
    unbuilt: [...index.unbuilt],
  }
}
