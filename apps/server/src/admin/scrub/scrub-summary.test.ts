import { expect, test } from 'vitest'
import { scrubSummary } from './scrub-summary.js'

test('damage is not said to have healed if a node has reported a loss', () => {
  const report = {
    ...{ step: 'ended' as const, done: 1, bytes: 1, records: 1, damage: [{ node: 2, message: 'a block is damaged' }] },
    ...{ differences: [], uncheckedNodes: [], uncheckedPartitions: 0, damagedNodes: [] },
  }
  expect(scrubSummary(report).at(-1)).toBe('The damage has been repaired.')
  expect(scrubSummary({ ...report, nodesWithLosses: [2] }).at(-1)).toMatch(
    /writes may have been lost: see the log of node 2/,
  )
})
