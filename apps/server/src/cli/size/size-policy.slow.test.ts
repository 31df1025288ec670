import { rounds, simulatedCompactions, simulatedRewrites } from '@caskade/engine/testing'
import { expect, test } from 'vitest'
import { mappedBytesFor } from '../../config/memory-sizes.js'
import { memoryOfNode, simulated, simulatedRecordBytes } from './size-policy.js'

test.each(simulated.slice(0, rounds(simulated.length, 6)))(
  "the engine's policy rewrites %i records %f times",
  (records, rewrites) => {
    expect(simulatedRewrites(records, memoryOfNode(records * simulatedRecordBytes))).toBeCloseTo(rewrites, 0)
  },
)

test.for([5e6, 1e7, 2e7, 5e7, 3e8])('with the recommended memory, all tables of %i records stay mapped', (records) => {
  // The simulation compresses each record of `simulatedRecordBytes` to 82 bytes in compacted tables. Compute the
  // recommended memory from the compressed size, so that the test does not pass merely because of compression.
  const dataBytes = 82 * records
  const memoryBytes = memoryOfNode(dataBytes)
  expect(simulatedCompactions(records, memoryBytes).space * dataBytes).toBeLessThan(mappedBytesFor(memoryBytes))
})
