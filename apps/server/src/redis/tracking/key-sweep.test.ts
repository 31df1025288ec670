import { expect, test } from 'vitest'
import { numberedKeys, TrackingRig } from '../../testing/tracking-rig.js'
import { sweepKeys } from './key-sweep.js'

test.each([
  [0, [0]],
  [1999, [1999]],
  [2001, [2000, 2001]],
  [4500, [2000, 4000, 4500]],
])('sweepKeys visits %i keys in order, and at most 2,000 in a turn', async (count, expected) => {
  const rig = new TrackingRig()
  const keys = numberedKeys('k', count)
  const visited: string[] = []
  sweepKeys(rig.runtime, keys, (key) => visited.push(key))
  const counts = [visited.length]
  while (rig.timerCount > 0) counts.push(await rig.turn().then(() => visited.length))
  expect([counts, visited]).toEqual([expected, keys])
})
