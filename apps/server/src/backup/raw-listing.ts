import { bytesOfPut, decodeRecords, encodeRecords, recordOf, writePut } from '@caskade/backup/node-side'
import { type ListedPage, sharedVersionOf, WriteCursor } from '@caskade/cluster'
import { conditionalQuorum, publishesChanges } from '@caskade/cluster/internal'
import { compareBytes, viewOf } from '@caskade/engine'
import { tagIs } from '@caskade/engine/internal'
import { comparePrefix, type MultiMasterBucket } from '../keyspace/bucket-table.js'
import { rangeUnder } from '../keyspace/keys.js'
import type { BucketResponse } from '../routing/buckets/bucket-schema.js'
import { describeBucket } from '../routing/buckets/settings-rules.js'
import type { EntryPage } from '../routing/multi-master/bucket-listing.js'
import type { ListedKey } from '../routing/multi-master/bucket-pages.js'
import type { Router } from '../routing/router.js'
import type { Partitions } from '../routing/strong/partitions.js'

/**
 * Whether a base of a continuous backup must read more replicas than the bucket's R. It has to see every state that the
 * history has, and those are only sure to be on a majority.
 */
function needsMajority(partitions: Partitions, { replication }: MultiMasterBucket): boolean {
  const { n, r, change } = replication
  const overlapsEveryMajority = change === undefined && r + conditionalQuorum(replication) > n
  return publishesChanges(partitions.node.topology!) && !overlapsEveryMajority
}

/**
 * Returns the next batch of records to back up from all databases, including the B-tree pages of collections. Keys keep
 * their database prefixes. Records of strong buckets are in ascending key order.
 */
export async function rawPage(router: Router, after: Uint8Array, withMultiMaster: boolean): Promise<EntryPage> {
  const { partitions } = router
  const range = {
    atMajority: partitions?.buckets?.multiMaster.some((bucket) => needsMajority(partitions, bucket)) === true,
    ...(after.length > 0 && { after }),
    keysOnly: false,
    purpose: 'copied' as const,
    limit: 5000,
    bytesMax: 1 << 20,
  }
  const { entries, last } = await (withMultiMaster ? router.list(range) : partitions!.scans.strongPage(range))
  return { entries: entries.filter(({ tag }) => tagIs.copied(tag)), last }
}

/** Encodes entries in the backup record format, with one record per sibling for multi-master keys. */
export const encodeEntries = (entries: EntryPage['entries']): Uint8Array =>
  encodeRecords(
    entries.flatMap((entry) =>
      entry.context === undefined
        ? recordOf(entry)
        : (entry.siblings ?? [entry]).map((each) => recordOf(each, 'sibling')),
    ),
  )

/** A page of scan results whose records are encoded in the backup record format. */
export type DumpPage = Pick<ListedPage, 'records' | 'last'>

const pageBytes = 512 << 10
const bucketPageLimits = { detail: 'values', limit: 4096, bytesMax: 2 * pageBytes } as const
const noBytes = new Uint8Array()

/**
 * Returns the next page of records of the selected strong partitions. If this node leads them all, no other node is
 * involved.
 */
export async function partitionsPage(
  partitions: Partitions,
  after: Uint8Array,
  selected: ReadonlySet<number>,
): Promise<DumpPage> {
  const page = await partitions.scans.list({
    after,
    partitions: selected,
    keysOnly: false,
    limit: 10_000,
    bytesMax: pageBytes,
  })
  const cursor = new WriteCursor()
  let bytes = 0
  for (cursor.begin(page.records); cursor.next(); ) if (tagIs.copied(cursor.tag)) bytes += bytesOfPut(cursor)
  const records = Buffer.allocUnsafe(bytes)
  const view = viewOf(records)
  cursor.begin(page.records)
  for (let at = 0; cursor.next(); )
    if (tagIs.copied(cursor.tag)) at = writePut(cursor, sharedVersionOf(cursor), records, view, at)
  return { records, last: page.last }
}

/**
 * Returns the next page of records of the selected partitions of a multi-master bucket. If `after` is outside the
 * bucket, the page starts at the bucket's beginning. `isForBase` says that a continuous backup asks.
 */
export async function bucketPage(
  partitions: Partitions,
  after: Uint8Array,
  prefix: Uint8Array,
  selected: readonly number[],
  isForBase = false,
): Promise<DumpPage> {
  const bucket = bucketWith(partitions, prefix)
  const { found, last } = await partitions.bucketPages.next(bucket, {
    ...rangeUnder(prefix),
    ...bucketPageLimits,
    partitions: selected,
    after: startIn(prefix, after),
    atMajority: isForBase && needsMajority(partitions, bucket),
  })
  return { records: encodeSiblings(found), last }
}

function bucketWith(partitions: Partitions, prefix: Uint8Array): MultiMasterBucket {
  const bucket = partitions.buckets?.multiMaster.find(({ bytes }) => bytes.equals(prefix))
  if (bucket === undefined) throw new RangeError('no multi-master bucket has this prefix')
  return bucket
}

const startIn = (prefix: Uint8Array, after: Uint8Array): Uint8Array | undefined =>
  after.length > 0 && comparePrefix(after, 0, after.length, prefix) === 0 ? after : undefined

function encodeSiblings(found: readonly ListedKey[]): Uint8Array {
  const records: ReturnType<typeof recordOf>[] = []
  for (const { key, result } of found)
    if (result?.status === 'ok')
      for (const { value, expiresAt, timestampMs: stamp } of result.values)
        records.push({ kind: 'sibling', key, value: value.subarray(1), tag: value[0]!, expiresAt, stamp, time: 0 })
  return encodeRecords(records)
}

/**
 * Returns the next keys of a multi-master bucket, as records without values. Used by `caskade backup run` of release
 * 0.3.
 */
export async function bucketKeysPage(
  partitions: Partitions,
  after: Uint8Array,
  prefix: Uint8Array,
  bytesMax: number,
): Promise<DumpPage> {
  const keys = await partitions.bucketKeys.next(bucketWith(partitions, prefix), prefix, startIn(prefix, after), 1000)
  const fields = { kind: 'sibling', value: noBytes, tag: 0, expiresAt: 0, stamp: 0, time: 0 } as const
  for (; ; keys.length >>= 1) {
    const records = encodeRecords(keys.map((key) => ({ ...fields, key })))
    if (records.length <= bytesMax || keys.length <= 1) return { records, last: keys.at(-1) }
  }
}

/**
 * Reads all concurrent values (siblings) of the multi-master keys in `list`, which comes from `bucketKeysPage`. It
 * starts after the key `after`, and returns as many keys as fit into one response.
 */
export async function siblingsPage(partitions: Partitions, after: Uint8Array, list: Uint8Array): Promise<DumpPage> {
  const all = Array.from(decodeRecords(list), ({ key }) => key)
  const keys = all.slice(all.findIndex((key) => compareBytes(key, after) === 0) + 1)
  const [bucket, ...others] = new Set(keys.map((key) => partitions.buckets?.multiMasterOf(key)))
  if (bucket === undefined || others.length > 0)
    throw new RangeError('the keys must all belong to one multi-master bucket')
  const page = { keys: keys.map((key) => ({ key, differs: true })), last: keys.at(-1) }
  const { found, last } = await partitions.bucketPages.read(bucket, page, bucketPageLimits)
  return { records: encodeSiblings(found), last }
}

export function bucketSettingsOf({ partitions }: Router): Omit<BucketResponse, 'state'>[] {
  const buckets = partitions?.buckets?.all.filter(({ state }) => state !== 'creating') ?? []
  return buckets
    .map(describeBucket)
    .map(({ state: _, inForce: _inForce, before: _before, warning: _warning, ...settings }) => settings)
}
