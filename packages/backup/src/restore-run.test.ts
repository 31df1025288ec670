import { runInNewContext } from 'node:vm'
import { expect, test } from 'vitest'
import { restore } from './restore-run.js'

test('the time of a restore may be a Date from another realm', async () => {
  // Pass an invalid `bytesPerSecond`, so that the restore fails before it opens anything. `at` is validated first, so
  // an error about `bytesPerSecond` shows that `at` was accepted.
  const restoreAt = (at: Date) => restore('never-read', 'never-created', { at, bytesPerSecond: -1 })
  await expect(restoreAt(runInNewContext('new Date(0)'))).rejects.toThrow('bytesPerSecond')
  await expect(restoreAt(runInNewContext('new Date(NaN)'))).rejects.toThrow('the option "at" must be a valid Date')
})
