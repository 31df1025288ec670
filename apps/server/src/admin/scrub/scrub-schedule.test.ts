import { mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { removeScrubResumeKey, ScrubSchedule } from './scrub-schedule.js'

const [oldKey, newKey] = ['1', '2'].map((digit) => digit.repeat(64)) as [string, string]

test.each<[string, string[] | undefined, string[] | undefined, boolean]>([
  ['without encryption', undefined, undefined, true],
  ['with the same key', [oldKey], [oldKey], true],
  ['during a rotation', [oldKey], [newKey, oldKey], true],
  ['without its key', [oldKey], [newKey], false],
  ['after decryption', [oldKey], undefined, false],
])('a scrub goes on after a restart %s, if it can read its position', async (_, before, after, goesOn) => {
  const directory = mkdtempSync(join(tmpdir(), 'caskade-scrub-'))
  onTestFinished(() => rmSync(directory, { recursive: true }))
  const path = join(directory, 'scrub.json')
  const started = async (keys: string[] | undefined) => {
    const schedule = new ScrubSchedule(path, 1000, keys && { keys })
    await schedule.persist(1)
    return schedule
  }
  const schedule = await started(before)
  const withoutPosition = readFileSync(path, 'utf8')
  schedule.markCompared('known-key\xff')
  await schedule.persist(2)
  expect(readFileSync(path, 'utf8').includes('known-key')).toBe(before === undefined)
  expect((await started(after)).after).toBe(goesOn ? 'known-key\xff' : undefined)
  await removeScrubResumeKey(path)
  expect(readFileSync(path, 'utf8')).toBe(withoutPosition)
})
