import { compareBytes } from '@caskade/engine'
import { compareSlices } from '@caskade/engine/internal'
import { newSkipBudget, type RecordVisitor } from '../../store/replica-store.js'
import { storeErrorOf } from '../../store/store-error.js'
import { hashRecord } from '../convergence/hash-tree.js'
import { hash } from '../record/bytes-hash.js'
import { hasVisibleSibling, withShortValues } from '../record/read-record.js'
import { isUnverified, type MultiMasterDeps } from '../replication/multi-master-deps.js'
import { keyHeadBytes, keyPrefix, partitionOf } from '../replication/stored-key.js'
import {
  type CompareRequest,
  type CompareResponse,
  decodeHashes,
  type ScanEnd,
  ScannedRecordsWriter,
  type ScanRange,
  type ScanRequest,
  type ScanResponse,
  scanKeyOf,
  scanKeyText,
} from './scan-format.js'

/** Maximum number of records and bytes that one scan request reads, because it runs in a single event loop turn. */
const scannedMax = 4096
const scannedBytesMax = 8 << 20
/**
 * A replica that compares hashes may read this many times as many records and bytes as the replica that returned the
 * records. With this headroom it usually reaches the end of the same key range, even if it has more records there.
 */
const compareWorkFactor = 1.5
/** Maximum total size of the differing keys that a replica returns for one hash comparison request. */
const extraBytesMax = 128 << 10
const noBytes = new Uint8Array()

/**
 * Receives a key and record, both valid only during the call, and the record's hash as in `ScannedRecord`. Returns
 * false to end the scan after this record.
 */
type Visitor = (partition: number, key: Uint8Array, record: Uint8Array, hash: number) => boolean

/**
 * Returns the next page of this replica's records that have a value, or `undefined` if its topology epoch differs from
 * the request's.
 */
export function handleScan(deps: MultiMasterDeps, request: ScanRequest, wallMs: number): ScanResponse | undefined {
  const { detail, limit, bytesMax } = request
  const records = new ScannedRecordsWriter()
  let count = 0
  const end = visitRange(deps, request, 1, wallMs, (partition, key, record, hash) => {
    records.add(
      partition,
      key,
      detail === 'none' ? noBytes : detail === 'values' ? record : withShortValues(record),
      hash,
    )
    return ++count < limit && records.bytes < bytesMax
  })
  return end && { ...end, records: records.toString() }
}

/**
 * Compares this replica's records with the request's hashes, and returns the differences. Returns `undefined` if its
 * topology epoch differs from the request's.
 */
export function handleCompare(
  deps: MultiMasterDeps,
  request: CompareRequest,
  wallMs: number,
): CompareResponse | undefined {
  const hashes = decodeHashes(request.hashes)
  const isFound = new Uint8Array(hashes.length)
  const extra: string[] = []
  let extraBytes = 0
  let indexes: Map<number, number> | undefined
  let next = 0
  const end = visitRange(deps, request, compareWorkFactor, wallMs, (_partition, key, _record, hash) => {
    // Both replicas scan in the same order, so the lookup map is built only after the first difference.
    if (hashes[next] !== hash) indexes ??= new Map(hashes.map((each, index) => [each, index]))
    const index = hashes[next] === hash ? next : indexes!.get(hash)
    if (index === undefined || hash === 0) {
      extra.push(scanKeyText(key))
      extraBytes += key.length
      return extraBytes < extraBytesMax
    }
    isFound[index] = 1
    next = index + 1
    return true
  })
  const missing: number[] = []
  for (let index = 0; index < hashes.length; index++) if (isFound[index] === 0) missing.push(index)
  return end && { ...end, missing, extra }
}

/**
 * Visits the records in the range that have a value. It also visits every record that is not durable yet, even a
 * tombstone: a crash could undo that deletion, so the scan must not treat the key as absent.
 */
function visitRange(
  deps: MultiMasterDeps,
  range: ScanRange & Pick<CompareRequest, 'last'>,
  workFactor: number,
  wallMs: number,
  visit: Visitor,
): ScanEnd | undefined {
  const { routes, store, local, config } = deps
  const { epoch, partitions } = routes.topology
  if (epoch !== range.epoch) return undefined
  const [after, last, gte = noBytes, lt] = [range.after, range.last, range.gte, range.lt].map((text) =>
    text === undefined ? undefined : scanKeyOf(text),
  )
  const firstPartition = after === undefined ? 0 : partitionOf(after, partitions)
  const lastPartition = last === undefined ? partitions : partitionOf(last, partitions)
  const prefix = keyPrefix(range.bucket)
  const refused: number[] = []
  const unverified = range.partitions.filter((each) => isUnverified(deps, each, { number: range.bucket }))
  const end: ScanEnd = unverified.length > 0 ? { refused, unverified } : { refused }
  const skips = newSkipBudget()
  const recordsMax = workFactor * Math.min(scannedMax, config.pageRecordsMax)
  let scanned = 0
  let scannedBytes = 0

  const visitPartition = (partition: number): Uint8Array | undefined => {
    const until = partition === lastPartition ? last : undefined
    const from = partition === firstPartition ? after : undefined
    const visitor: RecordVisitor = (key, record) => {
      if (until !== undefined && compareBytes(key, until) > 0) return false
      scannedBytes += record.length
      const canContinue = ++scanned < recordsMax && scannedBytes < workFactor * scannedBytesMax
      if (compareClientKey(key, gte) < 0 || (lt !== undefined && compareClientKey(key, lt) >= 0)) return canContinue
      if (local.lsnOf(partition, key) > store.durableTicket) return visit(partition, key, record, 0) && canContinue
      if (!hasVisibleSibling(record, wallMs)) return canContinue
      hashRecord(key, record)
      return visit(partition, key, record, (hash[0]! >>> 11) * 2 ** 32 + (hash[1]! >>> 0)) && canContinue
    }
    const stop = store.visit(partition, from, prefix, visitor, skips)
    return stop !== undefined && until !== undefined && compareBytes(stop, until) >= 0 ? undefined : stop
  }

  for (const partition of range.partitions) {
    if (partition < firstPartition || partition > lastPartition) continue
    let stop: Uint8Array | undefined
    if (local.watermarks.incomplete.has(partition)) refused.push(partition)
    else if (storeErrorOf(() => (stop = visitPartition(partition))) !== undefined) {
      local.observer?.damaged(partition)
      refused.push(partition)
    }
    if (stop !== undefined) return { ...end, last: scanKeyText(stop) }
  }
  return end
}

const compareClientKey = (stored: Uint8Array, bound: Uint8Array): number =>
  compareSlices(stored, keyHeadBytes, stored.length, bound, 0, bound.length)
