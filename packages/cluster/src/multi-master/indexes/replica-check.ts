import { recordKeyOf } from '@caskade/engine'
import { bufferOf, bytesOf, skipMarker, valuesOf } from '@caskade/engine/internal'
import { entriesPartition, newSkipBudget } from '../../store/replica-store.js'
import { visibleSiblings } from '../record/read-record.js'
import { decodeExpiry, entriesOf, type RecordEntries, scopeOf } from '../replication/index-entry-format.js'
import type { MultiMasterDeps } from '../replication/multi-master-deps.js'
import { coversKey, type LocalIndex } from '../replication/replica-indexes.js'
import { bitOf } from '../replication/route.js'
import { clientKeyOf, keyPrefix, partitionOf, storedKey } from '../replication/stored-key.js'
import { readRecords } from './index-build.js'
import type { CheckRequest, CheckResponse } from './index-messages.js'

/** Limits of one request, which runs in a single event loop turn. */
const lookupsMax = 512
const bytesMax = 1 << 20
const partitionsMax = 64

const textOf = (key: Uint8Array): string => bufferOf(key).toString('latin1')

/**
 * Compares a bounded part of this node's records and entries. It reads both in one turn, so writes cause no findings.
 *
 * @throws the store's errors
 */
export const checkReplica = (deps: MultiMasterDeps, index: LocalIndex, request: CheckRequest): CheckResponse =>
  request.partition === entriesPartition ? findExtra(deps, index, request) : findMissing(deps, index, request)

/** Whether this node's records of the partition go into the totals, which count each record once. */
function isCounted(
  { routes, self }: MultiMasterDeps,
  index: LocalIndex,
  request: CheckRequest,
  partition: number,
): boolean {
  const route = routes.route(partition, routes.bucketByNumber(index.bucket)!.n)
  return request.members.find((member) => bitOf(route, member) & route.readSets[0]!) === self
}

function isForeign({ foreign }: CheckRequest, stored: Uint8Array): boolean {
  if (foreign === undefined) return false
  const key = textOf(clientKeyOf(stored))
  return foreign.some(({ gte, lt }) => key >= gte && (lt === undefined || key < lt))
}

function findMissing(deps: MultiMasterDeps, index: LocalIndex, request: CheckRequest): CheckResponse {
  const { store, routes } = deps
  const { shape } = index
  const skips = newSkipBudget()
  const missing: string[] = []
  const unindexed: Record<string, number> = {}
  let [records, lookups, bytes] = [0, 0, 0]
  let { partition } = request
  let after: Uint8Array | undefined = request.after === undefined ? undefined : bytesOf(request.after)
  for (const end = Math.min(partition + partitionsMax, routes.topology.partitions); partition < end; partition++) {
    const found: [key: Uint8Array, entries: RecordEntries][] = []
    const isCountedHere = isCounted(deps, index, request, partition)
    const visitor = (key: Uint8Array, record: Uint8Array): boolean => {
      const entries = coversKey(index, key) ? entriesOf(shape, key, record) : undefined
      const [latest] =
        entries !== undefined && isCountedHere && !isForeign(request, key)
          ? visibleSiblings(record, request.wallMs)
          : []
      if (latest !== undefined) records++
      const reason =
        latest && shape.reasonForNoEntry?.(clientKeyOf(key).length, bufferOf(latest.value, 1), latest.value[0]!)
      if (reason !== undefined) unindexed[reason] = (unindexed[reason] ?? 0) + 1
      if (entries?.size) found.push([Buffer.from(clientKeyOf(key)), entries])
      lookups += entries?.size || 1
      bytes += record.length
      return lookups < lookupsMax && bytes < bytesMax
    }
    after = readRecords(deps, partition, () => store.visit(partition, after, keyPrefix(index.bucket), visitor, skips))
    for (const [key, entries] of index.unbuilt.has(partition) ? [] : found) {
      const isStored = ([values, expiresAt]: [string, number]): boolean => {
        if (expiresAt <= index.sweptMs) return true
        const value = deps.local.indexes.read(() => store.borrow(entriesPartition, shape.entryKey(values, key)))
        return value !== undefined && decodeExpiry(value) === expiresAt
      }
      if (![...entries].every(isStored)) missing.push(textOf(key))
    }
    if (after !== undefined) break
  }
  if (partition >= routes.topology.partitions) partition = entriesPartition
  return { records, entries: 0, missing, extra: [], unindexed, next: { partition, after: after && textOf(after) } }
}

function findExtra(deps: MultiMasterDeps, index: LocalIndex, request: CheckRequest): CheckResponse {
  const { store, routes } = deps
  const { shape } = index
  const found: [key: Uint8Array, expiresAt: number][] = []
  const visitor = (key: Uint8Array, value: Uint8Array): boolean =>
    found.push([Buffer.from(key), decodeExpiry(value)]) < lookupsMax
  const after = request.after === undefined ? undefined : bytesOf(request.after)
  let last = deps.local.indexes.read(() =>
    store.visit(entriesPartition, after, bytesOf(shape.entryPrefix), visitor, newSkipBudget()),
  )
  const extra: string[] = []
  let [entries, bytes] = [0, 0]
  for (const [entry, expiresAt] of found) {
    const indexKey = entry.subarray(index.isScoped ? scopeOf(index.bucket).length : 0)
    const values = valuesOf(indexKey)
    const key = storedKey(index.bucket, recordKeyOf(indexKey))
    const partition = partitionOf(key, routes.topology.partitions)
    if (expiresAt > request.wallMs && isCounted(deps, index, request, partition) && !isForeign(request, key)) entries++
    // The marker of a long key may have only a hash of that key.
    if (values === skipMarker.longKeys) continue
    const record = readRecords(deps, partition, () => store.borrow(partition, key))
    if (!entriesOf(shape, key, record).has(values)) extra.push(textOf(clientKeyOf(key)))
    bytes += record?.length ?? 0
    if (bytes < bytesMax) continue
    last = entry
    break
  }
  return { records: 0, entries, missing: [], extra, next: last && { partition: entriesPartition, after: textOf(last) } }
}
