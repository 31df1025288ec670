import type { EvictionSettings } from '../../interface/catalog.js'
import { ranksByUse } from './eviction-settings.js'
import type { EvictionLimit } from './prefix-limit.js'

/*
 * Decides which keys to evict, and when to measure the database again. A *walk* is one pass over all records. See
 * docs/internals/engine/tasks.md#the-evictor.
 */

/**
 * Eviction threshold: keys whose `[rank, hash]` pair is at or below it are evicted. Under LRU, a key's rank is the time
 * of its last use. Other policies rank by expiry time or randomly (`Ranking`). The key's hash breaks ties.
 */
export type Cutoff = readonly [rank: number, hash: number]

/** An eviction order other than LRU. */
export type Ranking = { readonly by: 'expiry' } | { readonly by: 'random'; readonly seed: number }

/** Returns the ranking for a policy, or `undefined` for LRU. The LFU policies also run as LRU. */
export function rankingOf({ policy }: EvictionSettings, random: () => number): Ranking | undefined {
  if (ranksByUse(policy)) return undefined
  return policy === 'volatile-ttl' ? { by: 'expiry' } : { by: 'random', seed: Math.floor(random() * 2 ** 32) }
}

/**
 * Returns the eviction order for the next scan of the store. A scan needs both orders: it evicts by the current one,
 * and ranks its sample of keys by the next one. That sample determines the next scan's eviction threshold.
 *
 * A random order gets a new seed for each scan. With a constant seed, the same keys would be evicted each time they are
 * written.
 */
export const nextRanking = (ranking: Ranking | undefined): Ranking | undefined =>
  ranking?.by === 'random' ? { by: 'random', seed: (ranking.seed + 0x9e3779b9) >>> 0 } : ranking

export function rankBy(ranking: Ranking, hash: number, expiresAt: number): number {
  if (ranking.by === 'expiry') return expiresAt
  const mixed = Math.imul(hash ^ ranking.seed, 0x85ebca6b)
  return 1 + (Math.imul(mixed ^ (mixed >>> 15), 0xc2b2ae35) >>> 0)
}

/** A key sampled to estimate the eviction cutoff. It represents `bytes` bytes of data. */
type Sample = readonly [rank: number, hash: number, bytes: number]

/**
 * The result of one eviction scan of a store: the size of the remaining data, and a sample of the keys' eviction ranks.
 * Nodes exchange it as JSON.
 */
export interface Census {
  /** Total size of the live keys and values. */
  readonly bytes: number
  /** The portion of `bytes` that is exempt from eviction under the policy. */
  readonly sparedBytes: number
  /** Size of the records that the scan chose to evict. It is not included in `bytes`. */
  readonly chosenBytes: number
  /**
   * A sample of the evictable keys, each standing for some bytes of data. Only the keys that would be evicted last are
   * included: as many as represent up to `maxmemory` bytes, plus one more.
   */
  readonly samples: readonly Sample[]
}

/**
 * An eviction scan samples about this many keys for every `maxmemory` bytes that it reads. The amount of data that it
 * then evicts is accurate to about 2 % of `maxmemory`.
 */
const sampleCount = 4096

export const isWithinCutoff = (cutoff: Cutoff, rank: number, hash: number): boolean =>
  rank < cutoff[0] || (rank === cutoff[0] && hash <= cutoff[1])

/**
 * Sorts the samples in place, highest rank first. Returns the index of the first sample that does not fit within
 * `bytesMax`, or -1 if all fit.
 */
function firstOverLimit(samples: Sample[], bytesMax: number): number {
  let bytes = 0
  samples.sort((a, b) => b[0] - a[0] || b[1] - a[1])
  return samples.findIndex((sample) => {
    bytes += sample[2]
    return bytes > bytesMax
  })
}

/**
 * Accumulates sizes and key samples (a `Census`) during an eviction scan, in memory that does not grow with the number
 * of keys.
 */
export class CensusBuilder {
  readonly #limit: number
  readonly #random: () => number
  readonly #samples: Sample[] = []
  #bytes = 0
  #sparedBytes = 0
  #chosenBytes = 0
  #bytesSinceSample = 0
  #gapBytes = 0

  constructor(limit: number, random: () => number) {
    this.#limit = limit
    this.#random = random
  }

  addExempt(bytes: number): void {
    this.#bytes += bytes
    this.#sparedBytes += bytes
  }

  addVictim(bytes: number): void {
    this.#chosenBytes += bytes
  }

  add(rank: number, hash: number, bytes: number): void {
    this.#bytes += bytes
    this.#bytesSinceSample += bytes
    if (this.#bytesSinceSample < this.#gapBytes) return
    if (this.#samples.push([rank, hash, this.#bytesSinceSample]) > 2 * sampleCount) this.#dropLowest()
    this.#bytesSinceSample = 0
    // Randomise the gap, because evenly spaced samples could fall in step with a periodic pattern of old and new keys.
    this.#gapBytes = ((0.5 + this.#random()) * this.#limit) / sampleCount
  }

  finish(): Census {
    this.#dropLowest()
    const [highest, ...others] = this.#samples
    const samples: Sample[] = highest ? [[highest[0], highest[1], highest[2] + this.#bytesSinceSample], ...others] : []
    return { bytes: this.#bytes, sparedBytes: this.#sparedBytes, chosenBytes: this.#chosenBytes, samples }
  }

  #dropLowest(): void {
    const last = firstOverLimit(this.#samples, this.#limit)
    if (last >= 0) this.#samples.length = last + 1
  }
}

export interface EvictionPlan {
  readonly bytes: number
  readonly chosenBytes: number
  /**
   * Data size that eviction aims for: `maxmemory`, or the total size of the keys that may not be evicted if that is
   * larger.
   */
  readonly targetBytes: number
  /** Keys whose eviction rank is at or below this threshold must be evicted. `undefined` if nothing needs evicting. */
  readonly cutoff: Cutoff | undefined
}

/** Combines the eviction scan results of all of a database's stores into one plan with a global cutoff. */
export function planEviction(censuses: readonly Census[], limit: number): EvictionPlan {
  const sum = (field: 'bytes' | 'sparedBytes' | 'chosenBytes') =>
    censuses.reduce((total, census) => total + census[field], 0)
  const samples = censuses.flatMap((census) => census.samples)
  const first = samples[firstOverLimit(samples, limit - sum('sparedBytes'))]
  return {
    bytes: sum('bytes'),
    chosenBytes: sum('chosenBytes'),
    targetBytes: Math.max(limit, sum('sparedBytes')),
    cutoff: first && [first[0], first[1]],
  }
}

/** If the data exceeds its target size by more than this fraction, eviction starts immediately. */
export const toleratedExcess = 0.2
/**
 * If the data exceeds its target size by more than this fraction, the evictor takes as much time as it needs to keep up
 * with the writers.
 */
export const urgentExcess = 0.5

/**
 * Returns the fraction by which the data exceeds its target size, assuming that all `writtenBytes`, written since the
 * size was measured, are new data.
 */
export const excessOf = ({ bytes, targetBytes }: EvictionPlan, writtenBytes = 0): number =>
  (bytes + writtenBytes) / targetBytes - 1

/** The parameters of one eviction scan (walk) over all records. Nodes exchange them as JSON. */
export interface WalkRequest {
  readonly settings: EvictionLimit
  /** The eviction order. If absent, keys are evicted by LRU. */
  readonly ranking?: Ranking | undefined
  /** Keys ranked at or below this threshold are evicted. If absent, the scan only measures the data. */
  readonly cutoff?: Cutoff | undefined
  /** If set, LRU ranks consider only writes, not reads. */
  readonly ignoresReads?: boolean | undefined
  readonly isUrgent?: boolean
  /** See `writeShareOf`. If absent, it is 1. */
  readonly writeShare?: number | undefined
}

/**
 * Decides whether eviction needs another full scan (walk), and returns its parameters, or `undefined` if not. `request`
 * describes the scan that has just finished, and `plan` is its result. `before` is the result of the scan before that.
 */
export function nextWalk(
  request: WalkRequest,
  plan: EvictionPlan,
  before: EvictionPlan | undefined,
): WalkRequest | undefined {
  const { settings, ignoresReads } = request
  const ranking = nextRanking(request.ranking)
  const hasEvicted = request.cutoff !== undefined
  if (excessOf(plan) <= (hasEvicted ? toleratedExcess : 0)) return undefined
  if (hasEvicted && ignoresReads) return undefined
  // If the scan evicted very little, clients may be rereading all keys between scans, which makes every key look
  // recently used. Rank keys by their last write instead. Do this only if the data was far above its target size,
  // because otherwise the scan may have evicted little by chance.
  const wasFarAbove = hasEvicted && excessOf(before!) > toleratedExcess
  if (wasFarAbove && plan.chosenBytes < (before!.bytes - before!.targetBytes) / 10)
    return { settings, ranking, ignoresReads: true }
  return { settings, ranking, ignoresReads, cutoff: plan.cutoff, isUrgent: excessOf(plan) > urgentExcess }
}

/**
 * Estimates which share of a store's writes makes a prefix grow, as twice its share between two scans. Otherwise a busy
 * queue would keep the evictor of a quiet cache running.
 */
export const writeShareOf = (before: EvictionPlan, after: EvictionPlan, writtenBytes: number): number =>
  Math.min(Math.max((2 * (after.bytes - before.bytes)) / writtenBytes, 0), 1)

/**
 * Returns how long to wait after an eviction scan that took `walkMs`, in milliseconds. Scans continue even without
 * writes, because keys also expire.
 */
export function idleMsAfter(plan: EvictionPlan, writtenBytes: number, walkMs: number, writeShare = 1): number {
  // The last series of eviction scans ended with the data still well above its target size, so back off.
  if (excessOf(plan) > toleratedExcess) return 4 * walkMs
  if (excessOf(plan, writeShare * writtenBytes) > toleratedExcess) return 0
  if (excessOf(plan, writtenBytes) > 0) return 20 * walkMs
  return Math.max(100 * walkMs, writtenBytes > 0 ? 1000 : 60_000)
}
