import { expect, test } from 'vitest'
import { spaceDelayPerMiB } from './space-policy.js'

const mib = 1 << 20

test.each([
  [100_000, 128, 512, 0],
  [100_000, 128, 256, 12],
  [100_000, 20, 160, 0],
  [100_000, 20, 80, 12],
  [100_000, 4, 80, 0],
  [100_000, 4, 40, 12],
  [120, 4, 20, 12],
  [120, 4, 0, 1000],
])('on a disk of %i MiB, a store that needs %i MiB and has %i more waits %i ms per MiB', (total, needed, left, ms) => {
  const disk = { total: total * mib, free: (needed + left) * mib }
  expect(spaceDelayPerMiB(disk, left * mib, needed * mib)).toBe(ms)
})
