import { vi } from 'vitest'
import type { Node } from '../node.js'

/** Returns what tells the times that the node has given its commands from now on, in their order, whichever way they take. */
export function spyOnTimeouts({ partitions }: Node): () => number[] {
  const spies = (['submit', 'pass', 'endHere', 'transact'] as const).map((method) => vi.spyOn(partitions!.node, method))
  return () =>
    spies
      .flatMap(({ mock }) =>
        mock.calls.map((call, i) => ({ order: mock.invocationCallOrder[i]!, ms: call.at(-1) as number })),
      )
      .sort((a, b) => a.order - b.order)
      .map(({ ms }) => ms)
}
