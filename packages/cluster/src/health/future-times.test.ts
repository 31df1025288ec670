import { hybridTimeOf } from '@caskade/engine'
import { expect, test } from 'vitest'
import { futureTimes } from './future-times.js'

const wallMs = 1_700_000_000_000

test.each([
  [[-60_000, 0, 0], 0, 0],
  [[5000, 5000, 15_000], 0, 0],
  [[5001, 0, 0], 5001, 0],
  [[0, 5001, 0], 0, 5001],
  [[0, 0, 15_001], 0, 15_001],
  [[7000, 30_000, 20_000], 7000, 30_000],
])(
  'a fence, a store and a partition that are %j ms ahead are reported as %i and %i',
  (aheadMs, fenceAheadMs, storedTimeAheadMs) => {
    const [fence, storeBehindMs, partition] = aheadMs as [number, number, number]
    const times = { wallMs, fenceMs: wallMs + fence, storeBehindMs, partitionTime: hybridTimeOf(wallMs + partition) }
    expect(futureTimes(times)).toEqual({ fenceAheadMs, storedTimeAheadMs })
  },
)
