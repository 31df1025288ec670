import { execFileSync } from 'node:child_process'
import { readFileSync } from 'node:fs'
import { fileURLToPath } from 'node:url'
import { open } from 'caskade'
import { expect, test } from 'vitest'
import { restoredKeys, scratch } from '../backup/runner.js'

// The first format of timelines. In each open, this store got one key and a backup: `shared`, then `undone`; after it was put
// back to the first one, `new`, then `newer` with a clock that was ahead. The archive never changes.
const archive = fileURLToPath(new URL('../../fixtures/timelines.tar.gz', import.meta.url))

test('the cursors and the target of a store that went back keep their meaning', async () => {
  const inside = scratch()
  execFileSync('tar', ['-xzf', archive], { cwd: inside('') })
  const { shared, undone, unsureAt } = JSON.parse(readFileSync(inside('notes.json'), 'utf8'))
  await using db = await open(inside('data'), { clock: () => Date.UTC(2026, 11, 1, 1) })
  const next = async (since: string) => {
    const { value } = await db.watch({ since })[Symbol.asyncIterator]().next()
    return value.key ?? value.type
  }
  expect(await Promise.all([...shared.cursors, ...undone.cursors].map(next))).toEqual(['new', 'new', 'reset', 'reset'])
  const keysAt = async (at?: string) =>
    (await restoredKeys(inside('target'), { key: undefined, at: at ? new Date(at) : undefined })).keys
  expect(await keysAt(undone.at)).toEqual(['shared', 'undone'])
  expect(await keysAt()).toEqual(['ahead', 'new', 'newer', 'shared'])
  await expect(keysAt(unsureAt)).rejects.toThrow('may lack earlier writes')
})
