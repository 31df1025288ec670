import type { PageCacheStats } from '@caskade/engine/internal'
import type { LatencyHistogram } from '../redis/statistics/reply-statistics.js'
import type { RespCounters } from '../redis/statistics/resp-counters.js'
import type { HttpCounters } from './metrics/http-counters.js'

/** Totals for one command since startup or the last `CONFIG RESETSTAT`. */
export interface CommandStats {
  /** The command name, such as `get` or `client|list`. */
  name: string
  kind: string
  /** Time from arrival to reply, for the clients of this node. */
  latency: LatencyHistogram
  /** Number of executions on this node, including those forwarded by other nodes. */
  calls: number
  microseconds: number
  /** Calls with an error reply. */
  failed: number
  /** Calls that were refused before they ran. */
  rejected: number
  /** Cumulative histogram in ascending order: the number of calls that took less than each duration. */
  histogram: [microseconds: number, calls: number][]
}

/** The Redis port's statistics, as read by the metrics and the admin page. */
export interface RespStats {
  readonly counters: Readonly<RespCounters>
  readonly connections: number
  readonly clientBytes: number
  readonly collectionCache: PageCacheStats
  readonly errorsByCode: ReadonlyMap<string, number>
  commandStats(): Iterable<CommandStats>
  bucketsByKind(): number[][]
}

/** The HTTP port's statistics, as read by the metrics. */
export interface HttpStats {
  readonly counters: HttpCounters
  connections(): Promise<number>
  readonly bodyBudget: { readonly used: number; readonly abortedCount: number }
  readonly responseBudget: { readonly used: number; readonly abortedCount: number }
}
