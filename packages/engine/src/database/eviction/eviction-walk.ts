import { compareBytes } from '../../bytes/bytes.js'
import { stampOf } from '../../bytes/hybrid-time.js'
import { hashKey } from '../../bytes/key-hash.js'
import type { BorrowedRecord, Entry, Store } from '../../interface/store.js'
import { hiddenSpace } from '../../keys/hidden-key-format.js'
import { isOfCollection, isPageKey } from '../../keys/spaces.js'
import { listing, Pause, renewedListing, type Steps } from '../../store-parts/listing.js'
import { decodeHead, inSpace, pagesPrefix } from '../collections/collection-format.js'
import { restoreKey } from '../collections/collector.js'
import { isHeadOf } from '../collections/stored-collections.js'
import type { DatabaseEnv } from '../database-env.js'
import { type RecentReads, withoutReadTracking } from '../recent-reads.js'
import type { TaskRound } from '../tasks.js'
import {
  type Census,
  CensusBuilder,
  isWithinCutoff,
  nextRanking,
  rankBy,
  urgentExcess,
  type WalkRequest,
} from './eviction-policy.js'
import { mayEvict } from './eviction-settings.js'
import { LimitedKeys } from './prefix-limit.js'

/**
 * A key chosen for eviction. `time` is its record's sequence number or version when it was chosen. If the key has been
 * written since, `time` differs and the key is not deleted.
 */
export interface Victim {
  readonly key: Uint8Array
  readonly time: number
}

type TimeOf = (record: Pick<BorrowedRecord, 'sequence' | 'stamp'>) => number

/** The set of keys in the local store that one eviction scan covers, and the means to evict them. */
export interface WalkScope {
  readonly reads: RecentReads
  /**
   * Returns a record's logical time, which increases with each write of the key: the sequence in a standalone store,
   * and the version in a cluster.
   */
  readonly timeOf: TimeOf
  readonly victimsPerStep: number
  has(key: Uint8Array): boolean
  /** Whether a client's key, with its pages, is neither counted nor evicted. */
  spares?(key: Uint8Array): boolean
  /** Runs `deleteVictims` at the leader of the keys. */
  evict(victims: readonly Victim[]): Promise<void> | void
  /**
   * Called after collections have been evicted, which may leave orphaned B-tree pages for the background `Collector` to
   * delete.
   */
  onGarbage(): void
}

const stepMs = 2
/**
 * The eviction scan alternates between working and yielding to the event loop. When eviction cannot keep up with
 * writes, each work period is extended by this multiple of the preceding pause.
 */
const urgentWeight = 4
const urgentStepMsMax = 40
const keyBytesPerStep = 1 << 20
const restoreKeyBytes = Buffer.from(restoreKey)

/**
 * Scans the local store once: evicts the keys ranked at or below the cutoff, and measures and samples the rest. A
 * collection's B-tree pages share the eviction rank of its key.
 */
export async function walk(
  { store, runtime }: Pick<DatabaseEnv, 'store' | 'runtime'>,
  scope: WalkScope,
  { settings, ranking, cutoff, ignoresReads, isUrgent, writeShare = 1 }: WalkRequest,
  round: TaskRound,
): Promise<Census> {
  const census = new CensusBuilder(settings.maxmemory, () => runtime.random())
  const sampleRanking = nextRanking(ranking)
  const victims: Victim[] = []
  let keyBytes = 0
  let orphansPages = false
  const keys = settings.prefix === undefined ? undefined : new LimitedKeys(settings.prefix, settings.nested)
  const visit = (entry: Entry, pageBytes = 0) => {
    const owner = isPageKey(entry.key) ? withoutReadTracking(store, () => headOf(store, entry.key)) : entry
    if (owner === undefined || keys?.has(owner.key) === false || scope.spares?.(owner.key)) return
    const { key, sequence, expiresAt } = owner
    const bytes = entry.key.length + entry.value.length + pageBytes
    if (!mayEvict(settings, expiresAt) || compareBytes(key, restoreKeyBytes) === 0) return census.addExempt(bytes)
    const hash = hashKey(key, 0, key.length)
    const time = scope.timeOf({ sequence, stamp: stampOf(owner) })
    // Keys are evicted in ascending order of `rank`. A record larger than `maxmemory` gets rank 0, so that it goes
    // first. With its normal rank, all keys ranked below it would be evicted as well.
    let rank = 0
    let sampleRank = 0
    if (bytes <= settings.maxmemory) {
      rank = ranking ? rankBy(ranking, hash, expiresAt) : Math.max(time, ignoresReads ? 0 : scope.reads.timeOf(hash))
      sampleRank = sampleRanking ? rankBy(sampleRanking, hash, expiresAt) : rank
    }
    if (cutoff === undefined || !isWithinCutoff(cutoff, rank, hash)) return census.add(sampleRank, hash, bytes)
    census.addVictim(bytes)
    if (owner !== entry) return
    victims.push({ key, time })
    keyBytes += key.length
    orphansPages ||= isOfCollection(entry.tag)
  }
  const evict = async () => {
    await scope.evict(victims.splice(0))
    if (orphansPages) scope.onGarbage()
    keyBytes = 0
    orphansPages = false
  }
  /** An ordered store has the keys of a prefix together, and the pages of each collection. */
  function* steps(): Steps<void> {
    const ranges = store.capabilities.ordered ? keys?.ranges : undefined
    const listed = ranges?.map((range) => ({ ...range, purpose: 'listed', database: 0 }) as const)
    for (const range of listed ?? [{ purpose: 'copied' } as const])
      for (const step of renewedListing(store, { ...range, sortsAhead: false }))
        if (step instanceof Pause) yield step
        else {
          round.done++
          if (scope.has(step.key)) visit(step, listed && isOfCollection(step.tag) ? yield* pageBytesOf(store, step) : 0)
        }
  }
  const urgentFrom = isUrgent ? 0 : store.logged!.bytesWritten + (urgentExcess * settings.maxmemory) / writeShare
  round.done = 0
  let stepEndMs = runtime.nowMs() + stepMs
  for (const _ of steps()) {
    if (victims.length >= scope.victimsPerStep || keyBytes >= keyBytesPerStep) await evict()
    const pausedAtMs = runtime.nowMs()
    if (pausedAtMs < stepEndMs) continue
    const isBehind = store.logged!.bytesWritten >= urgentFrom
    if (isBehind) round.pace = 'full'
    await round.pause()
    const nowMs = runtime.nowMs()
    stepEndMs = nowMs + stepMs + (isBehind ? Math.min(urgentWeight * (nowMs - pausedAtMs), urgentStepMsMax) : 0)
  }
  if (victims.length > 0) await evict()
  return census.finish()
}

/** Adds up the size of a collection's pages. */
function* pageBytesOf(store: Store, { key, value }: Entry): Steps<number> {
  const { id } = decodeHead(value)
  if (id === undefined) return 0
  let bytes = 0
  for (const step of listing(store, { prefix: Buffer.from(pagesPrefix(key, id)), sortsAhead: false }))
    if (step instanceof Pause) yield step
    else bytes += step.key.length + step.value.length
  // A short listing has no pause, although starting it is as much work as many records.
  yield new Pause(undefined, 0)
  return bytes
}

/**
 * Given the key of a collection's internal record, such as a B-tree page, returns the record under the collection's own
 * key. Returns `undefined` if the internal record is orphaned.
 */
function headOf(store: Store, pageKey: Uint8Array): Entry | undefined {
  const ownerKey = inSpace(pageKey, hiddenSpace.owner)
  const key = store.getEntry(ownerKey)?.value
  return key && isHeadOf(ownerKey, key, store.borrow(key, 0, key.length)) ? store.getEntry(key) : undefined
}

/**
 * Deletes the keys chosen for eviction, except those written since they were chosen. Changing the expiry counts as a
 * write.
 */
export function deleteVictims(
  store: Pick<Store, 'borrow' | 'deleteSync'>,
  victims: readonly Victim[],
  timeOf: TimeOf,
  onDeleted: (key: Uint8Array) => void,
): void {
  for (const { key, time } of victims) {
    const record = store.borrow(key, 0, key.length)
    if (record === undefined || timeOf(record) !== time) continue
    store.deleteSync(key)
    onDeleted(key)
  }
}
