import { prefixSuccessor, slotOfKey } from '@caskade/engine'
import { bufferOf, bytesOf } from '@caskade/engine/internal'
import { partitionOfSlot } from '../../placement/partition.js'
import { entriesPartition, newSkipBudget, type RecordVisitor } from '../../store/replica-store.js'
import { decodeExpiry } from '../replication/index-entry-format.js'
import { isKeyIndex } from '../replication/key-index-format.js'
import { isUnverified, type MultiMasterDeps } from '../replication/multi-master-deps.js'
import type { LocalIndex } from '../replication/replica-indexes.js'
import { partitionOf, storedKey } from '../replication/stored-key.js'
import type { ExpirySweep } from './expiry-sweep.js'
import type { EntriesRequest, EntriesResponse } from './index-messages.js'

export type EntriesRange = Omit<EntriesRequest, 'about' | 'epoch' | 'number'>

/** Limits of one request, which runs in a single event loop turn. */
const scannedMax = 4096
const responseBytesMax = 256 << 10
/** A request that skips so many expired entries has its range swept. */
const slowSkips = 128

/**
 * Returns this node's next unexpired entries, without reading any record. A key index also returns the keys whose
 * removal is not durable yet, because a crash could undo it.
 *
 * @throws the store's errors
 */
export function nextEntries(
  deps: MultiMasterDeps,
  index: LocalIndex,
  request: EntriesRange,
  sweep?: ExpirySweep,
): EntriesResponse {
  const { store, local, unverified, config, routes } = deps
  const { gte, lt, after, reverse, limit, wallMs } = request
  const { entryPrefix } = index.shape
  const { partitions } = routes.topology
  const selected = request.partitions && new Set(request.partitions)
  const isSelected = (key: Uint8Array, start: number): boolean =>
    selected?.has(partitionOfSlot(slotOfKey(key, start, key.length), partitions)) !== false
  const isUnsynced = (key: Uint8Array): boolean => {
    const stored = storedKey(index.bucket, key.subarray(entryPrefix.length))
    return local.lsnOf(partitionOf(stored, partitions), stored) > store.durableTicket
  }
  const checksSyncs = isKeyIndex(index) && store.ticket > store.durableTicket
  const textOf = (key: Uint8Array): string => bufferOf(key, entryPrefix.length).toString('latin1')
  const entries: string[] = []
  let scansLeft = Math.min(scannedMax, config.pageRecordsMax)
  let [bytes, skips] = [0, 0]
  const visitor: RecordVisitor = (key, value) => {
    if (decodeExpiry(value) <= wallMs && !(checksSyncs && isUnsynced(key))) skips++
    else if (isSelected(key, entryPrefix.length)) {
      entries.push(textOf(key))
      bytes += key.length
    }
    return entries.length < limit && bytes < responseBytesMax && --scansLeft > 0
  }
  // The smallest key after another one is that key with a zero byte.
  const from = !reverse && after !== undefined && after >= gte ? `${after}\0` : gte
  const to = reverse && after !== undefined && (lt === undefined || after < lt) ? after : lt
  const end = to === undefined ? prefixSuccessor(bytesOf(entryPrefix))! : bytesOf(entryPrefix + to)
  const range = { gte: bytesOf(entryPrefix + from), lt: end, reverse }
  const isInRange = (key: string): boolean => limit > 0 && key >= from && (to === undefined || key < to)
  const stop = isInRange(from)
    ? local.indexes.read(() => store.visitRange(entriesPartition, range, visitor, newSkipBudget()))
    : undefined
  const last = stop && textOf(stop)
  if (checksSyncs)
    for (const key of local.indexes.unsyncedRemovalsIn(index.bucket))
      if (isInRange(key) && (last === undefined || (reverse ? key > last : key < last)) && isSelected(bytesOf(key), 0))
        entries.push(key)
  if (skips >= slowSkips)
    sweep?.request(index, { ...range, ...(stop && { [reverse ? 'gte' : 'lt']: stop }), reverse: false })
  return {
    entries,
    last,
    refused: [...local.watermarks.incomplete],
    unverified: unverified.partitions.filter((each) => isUnverified(deps, each, { number: index.bucket })),
    unbuilt: [...index.unbuilt],
  }
}
