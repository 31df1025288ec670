import { PassThrough } from 'node:stream'
import { text } from 'node:stream/consumers'
import { expect, test } from 'vitest'
import { createProgress } from './progress.js'

test('lines of progress have the time left, without counting the work of an earlier run', async () => {
  const err = new PassThrough()
  let nowMs = 0
  const progress = await createProgress('restore', err, true, () => nowMs)
  for (const [done, total] of [
    [500, 1000],
    [600, 1000],
    [700, 400_700],
    [800, 0],
    [900, 100],
  ] as const) {
    progress.update(done, total, 10 * done)
    nowMs += 2000
  }
  expect((await text(err.end())).trimEnd().split('\n')).toEqual([
    'restore: 60 %, 6,000 records, 500/s, 8 s left',
    'restore: 0 %, 7,000 records, 500/s, 2 h left',
    'restore: 8,000 records, 500/s',
    'restore: 9,000 records, 500/s',
  ])
})
