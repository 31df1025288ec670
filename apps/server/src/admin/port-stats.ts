import type { PageCacheStats } from '@caskade/engine/internal'
import type { LatencyHistogram } from '../redis/statistics/reply-statistics.js'
import type { RespCounters } from '../redis/statistics/resp-counters.js'
import type { HttpCounters } from './metrics/http-counters.js'

/** Totals of one command since the start or CONFIG RESETSTAT. */
export interface CommandStats {
  /** Such as `get` or `client|list`. */
  name: string
  kind: string
  /** Time from arrival to reply, for the clients of this node. */
  latency: LatencyHistogram
  /** Runs of its body on this node, for the clients of any node. */
  calls: number
  microseconds: number
  /** Calls with an error reply. */
  failed: number
  /** Calls that were refused before they ran. */
  rejected: number
  /** Calls that took less than each number of microseconds, both in ascending order. */
  histogram: [microseconds: number, calls: number][]
}

/** What metrics and the admin page read of the Redis port. */
export interface RespStats {
  readonly counters: Readonly<RespCounters>
  readonly connections: number
  readonly clientBytes: number
  readonly collectionCache: PageCacheStats
  readonly errorsByCode: ReadonlyMap<string, number>
  commandStats(): Iterable<CommandStats>
  bucketsByKind(): number[][]
}

/** What metrics read of the HTTP port. */
export interface HttpStats {
  readonly counters: HttpCounters
  connections(): Promise<number>
  readonly bodyBudget: { readonly used: number; readonly abortedCount: number }
  readonly responseBudget: { readonly used: number; readonly abortedCount: number }
}
