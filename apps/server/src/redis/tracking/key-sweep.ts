import type { Runtime } from '@caskade/engine/internal'

export const keysPerTurn = 2000

/**
 * Calls `visit` for each key: for the first ones at once, and for the others in later event loop turns. Dropping a full
 * table in one turn would cost a leader its leases.
 */
export function sweepKeys(runtime: Runtime, keys: Iterable<string>, visit: (key: string) => void): void {
  const iterator = keys[Symbol.iterator]()
  const step = (): void => {
    for (let count = 0; count < keysPerTurn; count++) {
      const { done, value } = iterator.next()
      if (done) return
      visit(value)
    }
    runtime.soon(step)
  }
  step()
}
