import { mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { removeScrubResumeKey, ScrubSchedule } from './scrub-schedule.js'

test('beside encrypted files, the notes do not have the key up to which a scrub has come', async () => {
  const directory = mkdtempSync(join(tmpdir(), 'caskade-scrub-'))
  onTestFinished(() => rmSync(directory, { recursive: true }))
  const path = join(directory, 'scrub.json')
  const stored = async (storesKeys: boolean) => {
    const schedule = new ScrubSchedule(path, 1000, storesKeys)
    await schedule.persist(1)
    schedule.markCompared('known-key')
    await schedule.persist(2)
    expect(schedule.after).toBe('known-key')
    return readFileSync(path, 'utf8')
  }
  const withoutKey = await stored(false)
  expect(withoutKey).not.toContain('known-key')
  expect(await stored(true)).toContain('known-key')
  await removeScrubResumeKey(path)
  expect(readFileSync(path, 'utf8')).toBe(withoutKey)
})
