import { statfsSync } from 'node:fs'
import { storeStats } from '../../routing/member/store-stats.js'
import { withoutReservations } from '../../routing/multi-master/key-estimate.js'
import { kind } from '../../routing/request/operation-kinds.js'
import { BigKeys } from './big-keys.js'
import { BucketKeyCount } from './bucket-key-count.js'
import { BucketSizes } from './bucket-sizes.js'
import { HotKeys } from './hot-keys.js'
import type { LiveSources } from './live-view.js'
import type { OperationStats } from './rates.js'
import type { RankedKey, Storage, Warning } from './update.js'

/** One node's statistics for about the last second. */
export interface NodeSample {
  byKind: OperationStats[]
  errorsPerSecond: number
  storage: Storage
  hotKeys: RankedKey[]
  bigKeys: RankedKey[]
  warnings: Warning[]
  /** The number of the last applied log entry, indexed by partition, or -1 if the node has no complete replica. */
  applied: number[]
  /** Number of partitions that this node has copied to each learner. */
  copied?: Record<number, number> | undefined
}

/** How long a statistics sample is cached, because several nodes may request it. */
const sampleTtlMs = 800
/**
 * Above this request rate, the search for big keys stops scanning the store. A scan must first sort the memtable's
 * recent writes, which would delay clients.
 */
const scanOpsPerSecondMax = 1000

const sum = (numbers: readonly number[]) => numbers.reduce((a, b) => a + b, 0)
/** Returns the increase of each counter. It is clamped to 0, because `CONFIG RESETSTAT` resets the counters. */
const deltas = (now: readonly number[], before: readonly number[]) =>
  now.map((n, i) => Math.max(0, n - (before[i] ?? 0)))

/**
 * Collects this node's statistics for the admin page. `LiveView` keeps an instance only while the cluster has a viewer.
 */
export class NodeSampler {
  /** Whether the event loop was active for more than half of the latest sampling period. */
  isBusy = false
  readonly #sources: LiveSources
  readonly #hotKeys = new HotKeys()
  readonly #bigKeys: BigKeys
  readonly #bucketKeyCount: BucketKeyCount
  #totals: Totals
  #latest: NodeSample | undefined

  constructor(sources: LiveSources) {
    this.#sources = sources
    this.#bigKeys = new BigKeys(sources.env, sources.clusterParts && new BucketSizes(sources.clusterParts))
    this.#bucketKeyCount = new BucketKeyCount(sources.env.runtime, sources.clusterParts)
    this.#totals = totalsOf(sources)
  }

  stop(): void {
    this.#bigKeys.stop()
  }

  /** Updates the number of multi-master keys for the next samples. */
  countBucketKeys(): Promise<void> {
    return this.#bucketKeyCount.refresh()
  }

  /** Returns `undefined` until the multi-master keys have been counted. */
  sample(): NodeSample | undefined {
    if (!this.#bucketKeyCount.isKnown) return undefined
    const before = this.#totals
    if (this.#latest !== undefined && this.#sources.env.runtime.nowMs() - before.atMs < sampleTtlMs) return this.#latest
    const { traffic, localMember, warnings } = this.#sources
    const now = totalsOf(this.#sources)
    this.#totals = now
    const seconds = (now.atMs - before.atMs) / 1000
    const byKind = now.executionBuckets.map((executionBuckets, i) => ({
      perSecond: sum(deltas(executionBuckets, before.executionBuckets[i]!)) / seconds,
      buckets: deltas(now.latencyBuckets[i]!, before.latencyBuckets[i]!),
    }))
    const keys = traffic.takeKeys()
    this.isBusy = now.idleMs - before.idleMs < (now.atMs - before.atMs) / 2
    const { strong, topology } = localMember?.node ?? {}
    this.#latest = {
      byKind,
      errorsPerSecond: Math.max(0, now.errors - before.errors) / seconds,
      storage: storageOf(this.#sources, this.#bucketKeyCount.keys),
      hotKeys: this.#hotKeys.add(keys, seconds),
      bigKeys: this.#bigKeys.step(
        keys,
        this.isBusy || sum(byKind.map(({ perSecond }) => perSecond)) > scanOpsPerSecondMax,
      ),
      warnings: warnings.list(),
      copied: localMember?.copying.copied,
      applied: (topology?.rows ?? []).map((_, partition) => {
        const status = strong?.status(partition)
        return status === undefined || status.partial ? -1 : status.applied
      }),
    }
    return this.#latest
  }
}

interface Totals {
  atMs: number
  idleMs: number
  /**
   * Execution time histograms of the operations that ran on this node, indexed by operation kind. `latencyBuckets` has
   * the latencies that this node's clients observed.
   */
  executionBuckets: number[][]
  latencyBuckets: number[][]
  errors: number
}

function totalsOf({ env, resp, traffic }: LiveSources): Totals {
  const bucketsOf = (kindIndex: number) => traffic.latencies.addBuckets(kindIndex, [])
  const executionBuckets = [...resp.bucketsByKind(), bucketsOf(kind.httpRead), bucketsOf(kind.httpWrite)]
  const latencyBuckets = [bucketsOf(kind.redisRead), bucketsOf(kind.redisWrite), ...executionBuckets.slice(2)]
  return {
    atMs: env.runtime.nowMs(),
    idleMs: performance.nodeTiming.idleTime,
    executionBuckets,
    latencyBuckets,
    errors: resp.counters.errorReplies + traffic.httpErrors,
  }
}

function storageOf({ store, localMember, config }: LiveSources, bucketKeys: number | undefined): Storage {
  const { keysEstimate, sequence, diskBytes, writesRefused, details } = storeStats(store, localMember)
  return {
    keys: withoutReservations(keysEstimate, store, localMember),
    bucketKeys,
    wasWritten: sequence > 0 || (bucketKeys ?? 0) > 0,
    diskBytes,
    disk: diskOf(store.directory),
    cacheBytesMax: config.cacheBytes,
    writesRefused,
    details,
  }
}

function diskOf(directory: string): Storage['disk'] {
  try {
    const { bsize, bavail, blocks } = statfsSync(directory)
    return { freeBytes: bsize * bavail, totalBytes: bsize * blocks }
  } catch {
    return undefined
  }
}
