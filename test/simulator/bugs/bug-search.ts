import { execFile } from 'node:child_process'
import { fileURLToPath } from 'node:url'
import { promisify } from 'node:util'
import { expect } from 'vitest'

/** Runs `bug-search-main.ts` with a deliberate bug, and returns the seed that finds it. */
export async function seedWithBug(bug: object, search: object): Promise<number> {
  const main = fileURLToPath(new URL('bug-search-main.js', import.meta.url))
  const args = ['--import', new URL('../../chaos/bug-main.js', import.meta.url).href, main, JSON.stringify(search)]
  const env = { ...process.env, CHAOS_BUG: JSON.stringify(bug) }
  const { stdout } = await promisify(execFile)(process.execPath, args, { env })
  expect(stdout, 'the seed that finds it').toMatch(/^\d+\n$/)
  return Number(stdout)
}
