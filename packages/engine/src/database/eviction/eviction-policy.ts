import type { EvictionSettings } from '../../catalog.js'
import { ranksByUse } from './eviction-settings.js'

/* Which keys are evicted, and when they are counted: docs/engine/tasks.md#the-evictor. */

/** The lowest ranks are evicted first. A rank is a key's last use, unless there is a `Ranking`. The key's hash breaks ties. */
export type Cutoff = readonly [rank: number, hash: number]

/** Another order than LRU. */
export type Ranking = { readonly by: 'expiry' } | { readonly by: 'random'; readonly seed: number }

/** `undefined`: LRU, which also runs for the LFU policies. */
export function rankingOf({ policy }: EvictionSettings, random: () => number): Ranking | undefined {
  if (ranksByUse(policy)) return undefined
  return policy === 'volatile-ttl' ? { by: 'expiry' } : { by: 'random', seed: Math.floor(random() * 2 ** 32) }
}

/**
 * A walk evicts by the ranking of its order, and takes its samples by this one, for the next walk. With a constant seed, the
 * same keys would be evicted each time they are written.
 */
export const nextRanking = (ranking: Ranking | undefined): Ranking | undefined =>
  ranking?.by === 'random' ? { by: 'random', seed: (ranking.seed + 0x9e3779b9) >>> 0 } : ranking

export function rankBy(ranking: Ranking, hash: number, expiresAt: number): number {
  if (ranking.by === 'expiry') return expiresAt
  const mixed = Math.imul(hash ^ ranking.seed, 0x85ebca6b)
  return 1 + (Math.imul(mixed ^ (mixed >>> 15), 0xc2b2ae35) >>> 0)
}

/** One key that stands for so many bytes. */
type Sample = readonly [rank: number, hash: number, bytes: number]

/** What a walk has left in a store. It is sent as JSON. */
export interface Census {
  /** Of live keys and values. */
  readonly bytes: number
  /** The part of them that the policy does not let go. */
  readonly sparedBytes: number
  /** Of the keys that the walk has chosen to evict. They are no part of `bytes`. */
  readonly chosenBytes: number
  /** Samples of the keys that may be evicted: the highest that fit within the limit, and one more. */
  readonly samples: readonly Sample[]
}

/** So many samples stand for data of the size of the limit. The cutoff is then right to about 2 % of it. */
const sampleCount = 4096

export const isWithinCutoff = (cutoff: Cutoff, rank: number, hash: number): boolean =>
  rank < cutoff[0] || (rank === cutoff[0] && hash <= cutoff[1])

/** Sorts them, the highest first. Returns the index of the first that does not fit, or -1. */
function firstOverLimit(samples: Sample[], bytesMax: number): number {
  let bytes = 0
  samples.sort((a, b) => b[0] - a[0] || b[1] - a[1])
  return samples.findIndex((sample) => {
    bytes += sample[2]
    return bytes > bytesMax
  })
}

/** Its memory does not grow with the number of keys. */
export class CensusBuilder {
  readonly #limit: number
  readonly #random: () => number
  readonly #samples: Sample[] = []
  #bytes = 0
  #sparedBytes = 0
  #chosenBytes = 0
  /** Since the last sample. */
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
    // With equal gaps, the samples could be in step with a pattern of old and new keys.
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
  /** What eviction can reach: the limit, or more if the spared keys take more. */
  readonly targetBytes: number
  /** The keys up to this one must go. `undefined`: none. */
  readonly cutoff: Cutoff | undefined
}

/** From the censuses of all parts of a database. */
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

/** If the data exceeds its target by this part, a round begins at once. */
export const toleratedExcess = 0.2
/** If it does so by this part, the evictor takes the time that it needs to keep up with the writers. */
export const urgentExcess = 0.5

/** By which part the data exceeds its target, if all that was written since the plan has added to it. */
export const excessOf = ({ bytes, targetBytes }: EvictionPlan, writtenBytes = 0): number =>
  (bytes + writtenBytes) / targetBytes - 1

/** It is sent as JSON. */
export interface WalkRequest {
  readonly settings: EvictionSettings
  /** Absent: LRU, whatever the policy, as the evictor of an older release expects. */
  readonly ranking?: Ranking | undefined
  /** Absent: the walk only counts. */
  readonly cutoff?: Cutoff | undefined
  /** Only writes count as uses. */
  readonly ignoresReads?: boolean | undefined
  readonly isUrgent?: boolean
}

/** The next walk of a round, if any. `before` and `plan` are the plans before and after the walk for `request`. */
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
  // Clients may read all keys again between two walks. After a small excess, that may have been chance.
  const wasFarAbove = hasEvicted && excessOf(before!) > toleratedExcess
  if (wasFarAbove && plan.chosenBytes < (before!.bytes - before!.targetBytes) / 10)
    return { settings, ranking, ignoresReads: true }
  return { settings, ranking, ignoresReads, cutoff: plan.cutoff, isUrgent: excessOf(plan) > urgentExcess }
}

/** How long to wait after a walk that took `walkMs`. Keys expire also without writes. */
export function idleMsAfter(plan: EvictionPlan, writtenBytes: number, walkMs: number): number {
  // The round has given up.
  if (excessOf(plan) > toleratedExcess) return 4 * walkMs
  const excess = excessOf(plan, writtenBytes)
  if (excess > toleratedExcess) return 0
  if (excess > 0) return 20 * walkMs
  return Math.max(100 * walkMs, writtenBytes > 0 ? 1000 : 60_000)
}
