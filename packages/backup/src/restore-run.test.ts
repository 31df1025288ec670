import { runInNewContext } from 'node:vm'
import { expect, test } from 'vitest'
import { restore } from './restore-run.js'

test('the time of a restore may be a Date from another realm', async () => {
  // The invalid rate is checked after `at`, and ends the restore before it opens anything.
  const restoreAt = (at: Date) => restore('never-read', 'never-created', { at, bytesPerSecond: -1 })
  await expect(restoreAt(runInNewContext('new Date(0)'))).rejects.toThrow('bytesPerSecond')
  await expect(restoreAt(runInNewContext('new Date(NaN)'))).rejects.toThrow('at is a valid Date')
})
