import { vi } from 'vitest'
import type { Node } from '../node.js'

/**
 * Starts recording the timeout that the node gives each command, whether it runs the command locally, forwards it or
 * runs it as a transaction. Returns a function that lists the recorded timeouts in order.
 */
export function spyOnTimeouts({ partitions }: Node): () => number[] {
  const methods = ['submit', 'pass', 'endHere', 'putHere', 'transact'] as const
  const spies = methods.map((method) => vi.spyOn(partitions!.node, method))
  return () =>
    spies
      .flatMap(({ mock }) =>
        mock.calls
          .map((call, i) => ({ order: mock.invocationCallOrder[i]!, ms: call.at(-1) as number }))
          .filter((_, i) => mock.results[i]!.value !== 'submit'),
      )
      .sort((a, b) => a.order - b.order)
      .map(({ ms }) => ms)
}
