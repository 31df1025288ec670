import type { Runtime } from '@caskade/engine/internal'

/*
 * A node must answer a peer request within one event loop turn. If its memtable has many writes to sort before it can
 * be scanned, the node sorts some with `Store.prepareScan` and responds with `null`, and the requester retries.
 */

export interface DeferrableRequest {
  readonly canWait?: boolean
}

/**
 * Time for which a requester keeps retrying while a peer sorts its memtable incrementally for a scan. After that, the
 * requester makes the peer finish sorting in one event loop turn. A peer on release 0.2 might otherwise never finish,
 * because writes can arrive faster than it sorts them.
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
