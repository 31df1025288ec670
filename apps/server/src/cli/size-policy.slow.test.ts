import { rounds, simulatedRewrites } from '@caskade/engine/testing'
import { expect, test } from 'vitest'
import { memoryOfNode, simulated, simulatedRecordBytes } from './size-policy.js'

test.each(simulated.slice(0, rounds(simulated.length, 6)))(
  "the engine's policy rewrites %i records %f times",
  (records, rewrites) => {
    expect(simulatedRewrites(records, memoryOfNode(records * simulatedRecordBytes))).toBeCloseTo(rewrites, 0)
  },
)
