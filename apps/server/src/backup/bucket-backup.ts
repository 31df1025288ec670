import { rename, rm } from 'node:fs/promises'
import {
  type BucketBlocks,
  bucketBlocksIn,
  bucketFileOf,
  decodeRecords,
  encodeRecords,
  syncDirectory,
} from '@caskade/backup/internal'
import { presentMembers } from '@caskade/cluster/internal'
import type { AbortOptions } from '@caskade/engine'
import { ConfigError } from '../config/config-error.js'
import type { NodeConfig } from '../config/node-config.js'
import { type BucketTable, isMultiMaster, storeLayoutOf } from '../keyspace/bucket-table.js'
import { rangeUnder } from '../keyspace/keys.js'
import { type Operation, putOf } from '../keyspace/operations.js'
import { RequestError } from '../keyspace/request-error.js'
import type { LogEvent } from '../log/event-log.js'
import type { BucketSettings } from '../routing/buckets/bucket-schema.js'
import { restorableSettings } from '../routing/buckets/settings-rules.js'
import type { EntryPage } from '../routing/multi-master/bucket-listing.js'
import type { Router } from '../routing/router.js'
import { bucketPage, bucketSettingsOf, type ListingDeps, movesOf, siblingRecordsOf } from './raw-listing.js'
import { loadRecords } from './raw-load.js'

/*
 * Backs up and restores buckets (key prefixes with their own settings). A checkpoint of the main store contains neither
 * bucket settings nor multi-master records, so a backup writes them to a separate file, which the restored node loads
 * at startup.
 */

export interface ListedBuckets {
  /** The blocks of the `BUCKETS` file, or `undefined` if there are no buckets. */
  readonly blocks: BucketBlocks | undefined
  /**
   * Throws if keys have changed their store since the listing began. A later checkpoint may then have strong keys that
   * the listed buckets would hide, or lack some.
   */
  readonly checkUnchanged?: () => void
  /** Whether a move has begun or ended since then, or has changed the buckets that backups record. */
  readonly hasMoved?: () => boolean
  /** Set during a move, when the blocks may have keys that are in the strong store. The checkpoint must omit those. */
  readonly omits?: ((key: Uint8Array) => boolean) | undefined
  /** See `MemberGaps.sweep`. */
  readonly sweep?: ((copy: string) => Promise<void>) | undefined
}

/** Lists the buckets for a backup. The blocks include every write that was acknowledged before the call. */
export function listBuckets(router: Router, { signal }: AbortOptions): ListedBuckets {
  const { localMember } = router
  const buckets = bucketSettingsOf(router)
  const table = localMember?.buckets
  async function* blocks(): BucketBlocks {
    yield Buffer.from(JSON.stringify(buckets))
    if (table!.move !== undefined) return yield* blocksInKeyOrder(router, table!.copied, signal)
    for (const { prefix } of buckets.filter(({ kind }) => kind === 'multi-master'))
      yield* blocksOf(router.clusterParts!, Buffer.from(prefix), signal)
  }
  const layoutNow = (): string => storeLayoutOf(localMember?.buckets?.copied)
  function movesNow(): string {
    const move = localMember?.buckets?.move
    return JSON.stringify([movesOf(router), move && [move.source?.multiMaster, layoutNow()]])
  }
  const [layout, moves] = [layoutNow(), movesNow()]
  const hasMoved = (): boolean => movesNow() !== moves
  function checkUnchanged(): void {
    if (layoutNow() !== layout || hasMoved())
      throw new RequestError('CASKADE_UNAVAILABLE', 'a bucket was created or deleted during the backup: try again')
  }
  const omits = table?.move && ((key: Uint8Array) => table.copied.multiMasterOf(key) !== undefined)
  return { blocks: buckets.length === 0 ? undefined : blocks(), checkUnchanged, hasMoved, omits }
}

/** Yields the keys that are multi-master in `table`. In key order, a listing finds each key once while they move. */
async function* blocksInKeyOrder(router: Router, table: BucketTable, signal: AbortSignal | undefined): BucketBlocks {
  for (const { gte, lt, bucket } of table.spansIn(rangeUnder(new Uint8Array()))) {
    if (!isMultiMaster(bucket)) continue
    const range = { database: 0, gte, lt, keysOnly: false, order: 'key', limit: 5000, bytesMax: 1 << 20 } as const
    for (let after: Uint8Array | undefined = new Uint8Array(); after !== undefined;) {
      signal?.throwIfAborted()
      const { entries, last }: EntryPage = await router.list({ ...range, after })
      if (entries.length > 0) yield encodeRecords(entries.flatMap(siblingRecordsOf))
      after = last
    }
  }
}

/**
 * Yields the records of one multi-master bucket. The partitions are split into one group per live node, and the groups
 * are read concurrently.
 */
async function* blocksOf(deps: ListingDeps, prefix: Uint8Array, signal: AbortSignal | undefined): BucketBlocks {
  const { localMember } = deps
  const count = Math.min(localMember.livingOthers.length + 1, localMember.partitionCount)
  const all = [...Array(localMember.partitionCount).keys()]
  let groups = Array.from({ length: count }, (_, group) => ({
    selected: all.filter((partition) => partition % count === group),
    after: new Uint8Array() as Uint8Array,
  }))
  while (groups.length > 0) {
    signal?.throwIfAborted()
    const pages = await Promise.all(groups.map(({ selected, after }) => bucketPage(deps, after, prefix, selected)))
    for (const { records } of pages) if (records.length > 0) yield records
    groups = groups.flatMap(({ selected }, i) =>
      pages[i]!.last === undefined ? [] : { selected, after: pages[i]!.last },
    )
  }
}

/**
 * Recreates the buckets of a restored data directory, before the node serves clients. The `BUCKETS` file is deleted
 * only after the loaded data is fsynced, so a crash makes the next start repeat the load.
 *
 * If the file's records cannot be loaded here, resolves to the reason why the node must refuse clients.
 */
export async function loadRestoredBuckets(
  router: Router,
  directory: string,
  { join, encryption, signal }: Pick<NodeConfig, 'join' | 'encryption'> & AbortOptions,
  log: LogEvent,
): Promise<string | undefined> {
  const blocks = bucketBlocksIn(directory, encryption)
  if (blocks === undefined) return undefined
  const file = bucketFileOf(directory)
  const node = router.localMember?.node
  function skip(where: string, remedy: string, isPartial: boolean, otherwise: string): string | undefined {
    log('buckets-not-restored', { file: where, remedy })
    const problem = `the restored multi-master records are not loaded: ${remedy}. To serve without them, ${otherwise}`
    return isPartial ? problem : undefined
  }
  if (node === undefined) {
    const remedy = 'to load the buckets, start the node with a --peer-port that is not in use'
    return skip(file, remedy, await mayHaveRecords(blocks), `move ${file} out of the data directory, and restart it`)
  }
  if (join.length > 0 || (node.topology && presentMembers(node.topology).size > 1)) {
    const isPartial = await mayHaveRecords(blocks)
    // Set the file aside, so that a later start cannot overwrite newer values with its records.
    await rename(file, `${file}.unused`)
    await syncDirectory(directory)
    return skip(
      `${file}.unused`,
      'to load the buckets, restore the backup again and start this node before any other joins it',
      isPartial,
      'restart the node',
    )
  }
  try {
    await load(router, blocks, log, signal)
  } catch (error) {
    signal?.throwIfAborted()
    throw new ConfigError(
      `the buckets of the backup cannot be loaded: ${(error as Error).message}. ` +
        `To start without their settings and multi-master keys, move ${file} out of the data directory`,
    )
  }
  await node.syncState()
  await rm(file)
  await syncDirectory(directory)
  return undefined
}

/** Whether a `BUCKETS` file has more than its block of settings, or is unreadable. */
const mayHaveRecords = async (blocks: BucketBlocks): Promise<boolean> => {
  let count = 0
  try {
    for await (const _ of blocks) if (++count > 1) return true
    return false
  } catch {
    return true
  }
}

async function load(
  router: Router,
  blocks: BucketBlocks,
  log: LogEvent,
  signal: AbortSignal | undefined,
): Promise<void> {
  const { bucketSettings, localMember } = router.clusterParts!
  const { node } = localMember
  const { replicas } = node.settings
  const put = (prefix: string, settings: BucketSettings) =>
    bucketSettings.put(prefix, restorableSettings(settings, replicas))
  let buckets: (BucketSettings & { prefix: string })[] | undefined
  for await (const block of blocks) {
    signal?.throwIfAborted()
    if (buckets !== undefined) {
      const puts: Operation[] = []
      for (const { key, value, tag, expiresAt } of decodeRecords(block))
        puts.push(putOf(Buffer.from(key), Buffer.from(value), tag, expiresAt))
      await loadRecords(router, puts)
      continue
    }
    buckets = JSON.parse(Buffer.from(block).toString())
    // Create the buckets without their default TTL, which would otherwise apply to restored records that have no
    // expiry. Nested buckets come first, or the restored strong keys in them would keep the enclosing one from being
    // created.
    for (const { prefix, ...settings } of buckets!.toReversed()) await put(prefix, { ...settings, ttlSeconds: 0 })
  }
  for (const { prefix, ...settings } of buckets ?? []) {
    await put(prefix, settings)
    const { n = replicas } = settings
    if (n > replicas) log('restored-bucket-lowered', { prefix, n, replicas })
  }
}
