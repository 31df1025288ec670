import type { Runtime } from '@caskade/engine/internal'

/*
 * A node answers a question of another one in a single turn. If its store has much to sort first, it sorts a part with
 * `Store.prepareScan`, answers `null`, and is asked again.
 */

export interface DeferrableRequest {
  readonly canWait?: boolean
}

/** After this time the node sorts the rest at once. In version 0.2, writes may come faster than it sorts. */
const sortingMs = 15_000

export async function whenSorted<T>(
  runtime: Runtime,
  send: (canWait: boolean) => T | null | Promise<T | null>,
): Promise<T> {
  for (const untilMs = runtime.nowMs() + sortingMs; ; await runtime.sleep(1)) {
    const response = await send(runtime.nowMs() < untilMs)
    if (response !== null) return response
  }
}
