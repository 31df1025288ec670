import { bytesOfPut, type DatabaseSettings, encodeRecords, recordOf, writePut } from '@caskade/backup/internal'
import {
  conditionalQuorum,
  type ListedPage,
  publishesChanges,
  sharedVersionOf,
  WriteCursor,
} from '@caskade/cluster/internal'
import { viewOf } from '@caskade/engine'
import { tagIs } from '@caskade/engine/internal'
import { type BucketTable, comparePrefix, type MultiMasterBucket } from '../keyspace/bucket-table.js'
import { rangeUnder } from '../keyspace/keys.js'
import type { BucketResponse } from '../routing/buckets/bucket-schema.js'
import { settingsOf } from '../routing/buckets/settings-rules.js'
import type { LocalMember } from '../routing/member/local-member.js'
import type { EntryPage } from '../routing/multi-master/bucket-listing.js'
import type { BucketPages, ListedKey } from '../routing/multi-master/bucket-pages.js'
import type { BucketEntry } from '../routing/multi-master/multi-master.js'
import type { Router } from '../routing/router.js'
import type { ClusterScans } from '../routing/strong/cluster-scans.js'

export interface ListingDeps {
  readonly localMember: LocalMember
  readonly scans: Pick<ClusterScans, 'list'>
  readonly bucketPages: Pick<BucketPages, 'next'>
}

/**
 * Whether a base of a continuous backup must read more replicas than the bucket's R. It has to see every state that the
 * history has, and those are only sure to be on a majority.
 */
function needsMajority(localMember: LocalMember, { replication }: MultiMasterBucket): boolean {
  const { n, r, change } = replication
  const overlapsEveryMajority = change === undefined && r + conditionalQuorum(replication) > n
  return publishesChanges(localMember.node.topology!) && !overlapsEveryMajority
}

/**
 * Returns the next batch of records to back up from all databases, including the B-tree pages of collections. Keys keep
 * their database prefixes. Records of strong buckets are in ascending key order, and with the order `key` all are.
 */
export async function rawPage(
  router: Router,
  after: Uint8Array,
  withMultiMaster: boolean,
  order: 'store' | 'key' = 'store',
): Promise<EntryPage> {
  const { localMember } = router
  const range = {
    atMajority: localMember?.buckets?.multiMaster.some((bucket) => needsMajority(localMember, bucket)) === true,
    ...(after.length > 0 && { after }),
    keysOnly: false,
    purpose: 'copied' as const,
    order,
    limit: 5000,
    bytesMax: 1 << 20,
  }
  const { entries, last } = await (withMultiMaster ? router.list(range) : router.clusterParts!.scans.page(range))
  return { entries: entries.filter(({ tag }) => tagIs.copied(tag)), last }
}

export const siblingRecordsOf = (entry: BucketEntry): ReturnType<typeof recordOf>[] =>
  (entry.siblings ?? [entry]).map((each) => recordOf(each, 'sibling'))

/** Encodes entries in the backup record format, with one record per sibling for multi-master keys. */
export const encodeEntries = (entries: EntryPage['entries']): Uint8Array =>
  encodeRecords(entries.flatMap((entry) => (entry.context === undefined ? recordOf(entry) : siblingRecordsOf(entry))))

/** A page of scan results whose records are encoded in the backup record format. */
export type DumpPage = Pick<ListedPage, 'records' | 'last'>

const pageBytes = 512 << 10
const bucketPageLimits = { detail: 'values', limit: 4096, bytesMax: 2 * pageBytes } as const

/**
 * Returns the next page of records of the selected strong partitions. If this node leads them all, no other node is
 * involved.
 */
export async function partitionsPage(
  { scans }: ListingDeps,
  after: Uint8Array,
  selected: ReadonlySet<number>,
): Promise<DumpPage> {
  const page = await scans.list({
    after,
    partitions: selected,
    keysOnly: false,
    limit: 10_000,
    bytesMax: pageBytes,
  })
  const cursor = new WriteCursor()
  let bytes = 0
  for (cursor.begin(page.records); cursor.next();) if (tagIs.copied(cursor.tag)) bytes += bytesOfPut(cursor)
  const records = Buffer.allocUnsafe(bytes)
  const view = viewOf(records)
  cursor.begin(page.records)
  for (let at = 0; cursor.next();)
    if (tagIs.copied(cursor.tag)) at = writePut(cursor, sharedVersionOf(cursor), records, view, at)
  return { records, last: page.last }
}

/**
 * Returns the next page of records of the selected partitions of a multi-master bucket. If `after` is outside the
 * bucket, the page starts at the bucket's beginning. `isForBase` says that a continuous backup asks.
 */
export async function bucketPage(
  { localMember, bucketPages }: ListingDeps,
  after: Uint8Array,
  prefix: Uint8Array,
  selected: readonly number[],
  isForBase = false,
): Promise<DumpPage> {
  const bucket = bucketWith(localMember, prefix)
  const { found, last } = await bucketPages.next(bucket, {
    ...rangeUnder(prefix),
    ...bucketPageLimits,
    partitions: selected,
    after: startIn(prefix, after),
    atMajority: isForBase && needsMajority(localMember, bucket),
  })
  return { records: encodeSiblings(found), last }
}

function bucketWith(localMember: LocalMember, prefix: Uint8Array): MultiMasterBucket {
  const bucket = localMember.buckets?.multiMaster.find(({ bytes }) => bytes.equals(prefix))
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

/** Returns the running move and the latest past ones, or `undefined` if there have been none. */
export function movesOf({ localMember }: Router): DatabaseSettings['moves'] {
  const { keyMove, pastKeyMoves = [] } = localMember?.node.topology ?? {}
  const past = pastKeyMoves.map(({ prefix, endTime }) => ({ prefix, endTime }))
  return keyMove === undefined ? (past.length > 0 ? past : undefined) : [...past, { prefix: keyMove.prefix }]
}

export const bucketSettingsOf = ({ localMember }: Router): Omit<BucketResponse, 'state'>[] =>
  settingsOfBuckets(localMember?.buckets)

export const settingsOfBuckets = (table: BucketTable | undefined): Omit<BucketResponse, 'state'>[] =>
  table?.copied.all.map((bucket) => ({ prefix: bucket.prefix, ...settingsOf(bucket) })) ?? []
