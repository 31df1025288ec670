import type { Held } from '../strong/journal/held.js'
import { Violation } from './checked-partition.js'

/**
 * Calls `step` until no node holds anything (see `StrongPartitions.held`), and throws a `Violation` if one still does
 * after `ms` on the clock. The nodes are those of members 1, 2 and so on.
 */
export function expectNothingHeld(
  nodes: readonly { readonly held: Held }[],
  clock: { readonly nowMs: number },
  ms: number,
  step: () => void,
): void {
  for (const endMs = clock.nowMs + ms; ; step()) {
    const index = nodes.findIndex(({ held }) => Object.keys(held).length > 0)
    if (index < 0) return
    if (clock.nowMs >= endMs)
      throw new Violation(`member ${index + 1} still holds ${JSON.stringify(nodes[index]!.held)} after ${ms} quiet ms`)
  }
}
