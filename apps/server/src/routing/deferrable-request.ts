import type { Runtime } from '@caskade/engine/internal'

/*
 * A node must answer a peer request within one event loop turn. If its memtable has many writes to sort before it can
 * be scanned, the node sorts some with `Store.prepareScan` and responds with `null`, and the requester retries.
 */

export interface DeferrableRequest {
  readonly canWait?: boolean
}

/**
 * Time after which the responding node must finish sorting its memtable in one event loop turn. In release 0.2, writes
 * can arrive faster than incremental sorting handles them.
 */
const incrementalSortMsMax = 15_000

export async function retryUntilSorted<T>(
  runtime: Runtime,
  send: (canWait: boolean) => T | null | Promise<T | null>,
): Promise<T> {
  for (const untilMs = runtime.nowMs() + incrementalSortMsMax; ; await runtime.sleep(1)) {
    const response = await send(runtime.nowMs() < untilMs)
    if (response !== null) return response
  }
}
