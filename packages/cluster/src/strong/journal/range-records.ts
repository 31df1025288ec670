import { type BorrowedEntry, compareBytes, scanSteps } from '@caskade/engine'
import { noEntry } from './entry.js'
import { bytesOf, endOfKeys, type KeyRange, keyAfter, keyOf, lowerKey, rangesFrom } from './key-ranges.js'
import type { Replica } from './replica.js'
import { asScan, recordOverheadBytes } from './store-pass.js'
import type { StrongDeps } from './strong-deps.js'
import type { RangeCopy, RangeRequest, RangeResponse } from './strong-message.js'
import { noWrites, WriteCursor, WriteListBuilder } from './write-list.js'

/*
 * Reads and stores one size-limited portion of a key range that is being repaired (strong.md, rules 40 and 41). Another
 * replica reads the records, and the damaged replica stores them.
 */

/**
 * Visits the first records of the range, up to the fraction `share` of the records and bytes that one event loop turn
 * may scan. Returns the exclusive end key of what was scanned, and the bytes read.
 */
function scanRange(
  { store, config }: StrongDeps,
  { gte, lt }: KeyRange,
  share: number,
  visit: (partition: number, record: BorrowedEntry) => void,
): { readonly lt: string; readonly bytes: number } {
  const limit = Math.ceil(config.scannedPerTurn * share)
  const bounds = { ...(gte !== '' && { gte: bytesOf(gte) }), ...(lt !== endOfKeys && { lt: bytesOf(lt) }) }
  let [count, bytes] = [0, 0]
  const scan = asScan(store.records.borrowRange({ limit, ...bounds }))
  for (const record of scanSteps(scan)) {
    if (record === undefined) {
      const passedKey = scan.passedKey?.()
      if (passedKey === undefined) continue
      return { lt: lowerKey(lt, keyAfter(keyOf(passedKey))), bytes }
    }
    const { keyBytes, keyStart, keyEnd, valueStart, valueEnd } = record
    visit(store.partitionOf(keyBytes, keyStart, keyEnd), record)
    bytes += recordOverheadBytes + keyEnd - keyStart + valueEnd - valueStart
    if (++count === limit || bytes >= config.messageBytes * share)
      return { lt: keyAfter(keyOf(keyBytes, keyStart, keyEnd)), bytes }
  }
  return { lt, bytes }
}

/** Returns the `RangeCopy` with which a node responds if it has no data of the partition. */
export const emptyCopy = (partition: number): RangeCopy => ({
  partition,
  promisedTerm: 0,
  isIntact: true,
  applied: 0,
  newest: noEntry,
  writes: noWrites,
})

/**
 * Reads the first part of a key range that a repairing node has requested. The response ends wherever one of this
 * node's own damaged ranges begins or ends, so that each partition's records in it are either all intact or all
 * suspect.
 */
export function respondToRangeRequest(
  deps: StrongDeps,
  replicas: readonly (Replica | undefined)[],
  { id, range: { gte, lt }, partitions }: RangeRequest,
): RangeResponse {
  const copies = partitions.map((partition): RangeCopy => {
    const replica = replicas[partition]
    if (replica === undefined) return emptyCopy(partition)
    const { unrepaired, promisedTerm, commit, maybeAppliedIndex, journal, partial, damaged } = replica
    const [next] = rangesFrom(unrepaired, gte)
    if (next !== undefined) lt = lowerKey(lt, next.gte === gte ? next.lt : next.gte)
    const number = Math.max(commit, maybeAppliedIndex)
    const newest = { number, term: journal.termAt(number) ?? 0 }
    const isIntact = !partial && !damaged && next?.gte !== gte
    return { partition, promisedTerm, isIntact, applied: commit, newest, writes: noWrites }
  })
  const requested = new Set(partitions)
  const lists = new Map<number, WriteListBuilder>()
  // Read only half as many records and bytes as one event loop turn may scan. The requester must scan the same key
  // range in its own store to compare the records, and may have more keys there. The margin lets it finish in one turn.
  const read = scanRange(deps, { gte, lt }, 0.5, (partition, record) => {
    if (!requested.has(partition)) return
    if (!lists.has(partition)) lists.set(partition, new WriteListBuilder())
    const { keyBytes, keyStart, keyEnd, bytes, valueStart, valueEnd, expiresAt, tag, stamp } = record
    lists.get(partition)!.put(keyBytes, keyStart, keyEnd, bytes, valueStart, valueEnd, expiresAt, tag, stamp)
  })
  return {
    kind: 'rangeResponse',
    id,
    range: { gte, lt: read.lt },
    readBytes: read.bytes,
    copies: copies.map((copy) => ({ ...copy, writes: lists.get(copy.partition)?.take() ?? noWrites })),
  }
}

/**
 * Whether the local journal can bring the fetched records up to date: it has the newest entry that they may reflect,
 * and all entries that they are missing.
 */
export const canRollForward = ({ journal }: Replica, { applied, newest }: RangeCopy): boolean =>
  applied >= journal.base && journal.termAt(newest.number) === newest.term

export interface RangePatch {
  readonly replica: Replica
  readonly copy: RangeCopy
  /**
   * Whether the fetched records replace the local ones in the range. Otherwise they are merged, which only adds keys
   * and newer versions.
   */
  readonly replaces: boolean
}

interface CopiedRecord {
  readonly value: Uint8Array
  readonly expiresAt: number
  readonly tag: number
  readonly stamp: number
}

/**
 * Brings the fetched records up to date from the local journal, and writes their differences from the local store in
 * one atomic write. Returns the exclusive end of the patched range, and the bytes read.
 */
export function patchRange(
  deps: StrongDeps,
  range: KeyRange,
  patches: readonly RangePatch[],
): ReturnType<typeof scanRange> {
  /** The new record for each key, or `undefined` to delete the key. */
  const changes = new Map<string, CopiedRecord | undefined>()
  const cursor = new WriteCursor()
  const collect = (time: number): void => {
    while (cursor.next()) {
      const { bytes, keyStart, keyEnd, valueStart, valueEnd, expiresAt, tag, stamp, isDelete } = cursor
      const key = keyOf(bytes, keyStart, keyEnd)
      if (key < range.gte || key >= range.lt) continue
      const value = bytes.subarray(valueStart, valueEnd)
      changes.set(key, isDelete ? undefined : { value, expiresAt, tag, stamp: stamp || time })
    }
  }
  for (const { replica, copy } of patches) {
    cursor.begin(copy.writes)
    collect(0)
    if (!canRollForward(replica, copy)) continue
    for (let number = copy.applied + 1; number <= replica.commit; number++) {
      const entry = replica.journal.entry(number)!
      cursor.beginEntry(entry)
      collect(entry.time)
    }
    // The fetched records may include writes of entries that this node has not applied yet. Record the newest such
    // entry, because the store will be ahead of the commit index until that entry is applied.
    replica.maybeAppliedIndex = Math.max(replica.maybeAppliedIndex, copy.newest.number)
  }
  const replaced = new Map(patches.map(({ replica, replaces }) => [replica.partition, replaces]))
  const read = scanRange(deps, range, 1, (partition, own) => {
    const replaces = replaced.get(partition)
    if (replaces === undefined) return
    const key = keyOf(own.keyBytes, own.keyStart, own.keyEnd)
    const other = changes.get(key)
    if (other === undefined) {
      if (replaces) changes.set(key, undefined)
    } else if (replaces ? isSame(own, other) : own.stamp >= other.stamp) changes.delete(key)
  })
  const list = new WriteListBuilder()
  for (const [key, record] of changes) {
    if (key >= read.lt) continue
    if (record === undefined) list.delete(bytesOf(key), 0, key.length)
    else {
      const { value, expiresAt, tag, stamp } = record
      list.put(bytesOf(key), 0, key.length, value, 0, value.length, expiresAt, tag, stamp)
    }
  }
  // Write out the journal first, so that a crash cannot leave the store ahead of it.
  deps.storage.commit()
  deps.store.restore(list.take())
  return read
}

const isSame = (own: BorrowedEntry, { value, expiresAt, tag, stamp }: CopiedRecord): boolean =>
  own.stamp === stamp &&
  own.expiresAt === expiresAt &&
  own.tag === tag &&
  compareBytes(own.bytes.subarray(own.valueStart, own.valueEnd), value) === 0
