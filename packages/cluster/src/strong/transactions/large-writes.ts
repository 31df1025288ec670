import {
  type BorrowedRecord,
  decodeHead,
  defaultPageBytes,
  hiddenSpace,
  inSpace,
  isPageKey,
  storedCollection,
} from '@caskade/engine'
import { sortedByPartition } from '../commands/by-partition.js'
import { clusterRecordBytesMax, forwardedBytesMax } from '../commands/command-format.js'
import type { CommandStore } from '../journal/command-view.js'
import type { PartitionWrites } from '../journal/transaction-format.js'
import { WriteListBuilder } from '../journal/write-list.js'
import { collectionOfHead, collectionOfPage, type FetchedRecords, nameOf } from './fetched-records.js'
import type { LargeResult } from './large-run.js'

/** Buffered writes, keyed by the key as a Latin-1 string. `null` is a deletion. */
export type WriteSet = Map<string, BorrowedRecord | null>

export interface WriteRules {
  readonly partitionOf: (key: Uint8Array, start: number, end: number) => number
  /** Returns a new collection id: 8 random bytes. */
  readonly newId: () => Buffer
  /** Target size of one batch of B-tree pages that are written ahead of the commit. */
  readonly stagedBatchBytes: number
  /**
   * Target maximum size of the commit. Above it, the B-tree pages of collections are written ahead of the commit
   * (staged) instead.
   */
  readonly commitBytes: number
}

export const defaultWriteSizes: Pick<WriteRules, 'stagedBatchBytes' | 'commitBytes'> = {
  stagedBatchBytes: 512 << 10,
  commitBytes: 10 << 20,
}

/** A group of keys in a `WriteSet`, with the encoded size of their writes. */
interface WriteGroup {
  readonly names: string[]
  bytes: number
}

/** Size of a write's header in a write list, including its version. */
const headerBytes = 16

/**
 * A single commit with more than `manyWrites` writes to B-tree pages would stall the replicas, however small the pages
 * are. To avoid that, the entire collection is copied, with its changes, in small batches before the commit. This is
 * done only for collections of up to `copiedPagesMax` pages.
 */
const manyWrites = 16_384
const copiedPagesMax = 400_000

const isCheapToCopy = (head: BorrowedRecord | null | undefined): boolean =>
  !head || decodeHead(head.bytes, head.valueStart, head.valueEnd).nextPage <= copiedPagesMax

const keyOf = (name: string): Buffer => Buffer.from(name, 'latin1')

/**
 * Splits the writes of a command in a worker thread into two parts: B-tree pages that are written before the commit
 * (staged), and the writes of the commit itself (transactions.md, rule 19). Collections are staged, largest first,
 * until the commit is small enough. Returns `undefined` if the writes other than pages, or any single record, are too
 * large.
 */
export function divideWrites(
  store: CommandStore & { readonly written: WriteSet },
  fetched: FetchedRecords,
  rules: WriteRules,
): Pick<LargeResult, 'staged' | 'parts'> | undefined {
  const { written } = store
  const { others, collections, heads } = groupsOf(written)
  if (others.bytes > forwardedBytesMax) return undefined
  for (const [name, record] of written)
    if (name.length + (record?.valueEnd ?? 0) > clusterRecordBytesMax) return undefined
  let left = [...collections.values()].reduce((sum, { bytes }) => sum + bytes, others.bytes)
  const committed = [others.names]
  const staged: PartitionWrites[] = []
  for (const [collection, { names, bytes }] of [...collections].sort(([, a], [, b]) => b.bytes - a.bytes)) {
    const isStored = fetched.isStored(collection)
    const head = heads.get(collection)
    const isShort = isStored
      ? names.length <= manyWrites || !isCheapToCopy(written.get(head ?? ''))
      : head !== undefined && bytes <= rules.stagedBatchBytes
    if (isShort && left <= rules.commitBytes) {
      committed.push(names)
      continue
    }
    left -= bytes
    // The collection has no root record any more, so its page writes can be dropped: garbage collection removes any
    // pages stored under that collection id.
    if (head === undefined) continue
    staged.push(
      ...stagedBatchesOf(isStored ? copyUnderNewId(store, head, written.get(head)!, rules) : names, written, rules),
    )
  }
  return { staged, parts: writesByPartition(committed.flat(), written, rules) }
}

/**
 * Groups the writes: one group for the B-tree pages of each collection, and one for all other writes. `heads` maps each
 * collection to the key under which its root record is stored when the command ends.
 */
function groupsOf(written: WriteSet): {
  others: WriteGroup
  collections: Map<string, WriteGroup>
  heads: Map<string, string>
} {
  const others: WriteGroup = { names: [], bytes: 0 }
  const collections = new Map<string, WriteGroup>()
  const heads = new Map<string, string>()
  for (const [name, record] of written) {
    const key = keyOf(name)
    let group = others
    if (isPageKey(key)) {
      const collection = collectionOfPage(key)
      group = collections.get(collection) ?? { names: [], bytes: 0 }
      collections.set(collection, group)
    }
    group.names.push(name)
    group.bytes += headerBytes + key.length + (record?.valueEnd ?? 0)
    const headCollection = record && collectionOfHead(key, record)
    if (headCollection) heads.set(headCollection, name)
  }
  return { others, collections, heads }
}

/**
 * Copies a collection under a new collection id, keeping its key. Returns the keys of the new internal records: the
 * B-tree pages, and the owner record, which points back to the collection's key.
 */
function copyUnderNewId(store: CommandStore, name: string, head: BorrowedRecord, { newId }: WriteRules): string[] {
  const key = keyOf(name)
  const names: string[] = []
  const putFrom: CommandStore['putFrom'] = (source, start, end, ...rest) => {
    names.push(nameOf(source.subarray(start, end)))
    return store.putFrom(source, start, end, ...rest)
  }
  const hidden = { borrow: store.borrow.bind(store), deleteFrom: store.deleteFrom.bind(store), putFrom }
  const place = { heads: store, hidden, storedKey: () => key, newId, pageBytes: defaultPageBytes }
  storedCollection(store, key, head)!.writeTo(place, key, false)
  return names
}

function add(builder: WriteListBuilder, name: string, written: WriteSet): void {
  const [key, record] = [keyOf(name), written.get(name)]
  if (!record) builder.delete(key, 0, key.length)
  else builder.put(key, 0, key.length, record.bytes, record.valueStart, record.valueEnd, record.expiresAt, record.tag)
}

/**
 * Splits one collection's B-tree pages into batches that are written ahead of the commit. Garbage collection finds
 * orphaned pages through the collection's owner record, which points back to the collection's key. Each batch repeats
 * that record, so that the pages are found however late their batch arrives.
 */
function stagedBatchesOf(
  names: readonly string[],
  written: WriteSet,
  { partitionOf, stagedBatchBytes }: WriteRules,
): PartitionWrites[] {
  const ownerKey = inSpace(keyOf(names[0]!), hiddenSpace.owner)
  const [owner, partition] = [nameOf(ownerKey), partitionOf(ownerKey, 0, ownerKey.length)]
  const builder = new WriteListBuilder()
  const batches: PartitionWrites[] = []
  add(builder, owner, written)
  for (const name of names) {
    const page = written.get(name)
    if (name === owner || !page) continue
    if (builder.count > 1 && builder.length + page.valueEnd > stagedBatchBytes) {
      batches.push({ partition, writes: builder.take() })
      add(builder, owner, written)
    }
    add(builder, name, written)
  }
  return [...batches, { partition, writes: builder.take() }]
}

function writesByPartition(
  names: readonly string[],
  written: WriteSet,
  { partitionOf }: WriteRules,
): PartitionWrites[] {
  const builder = new WriteListBuilder()
  return Array.from(
    sortedByPartition(names, (name) => partitionOf(keyOf(name), 0, name.length)),
    ([partition, group]) => {
      for (const name of group) add(builder, name, written)
      return { partition, writes: builder.take() }
    },
  )
}
