import { spawnSync } from 'node:child_process'
import { readdirSync, readFileSync } from 'node:fs'
import { fileURLToPath } from 'node:url'
import { expect, test } from 'vitest'
import { coreCountPaths, withCoreCounts } from '../report/core-counts.js'
import { temporaryDirectory } from './clean-up.js'

test('a benchmark prints help, refuses a wrong option, prints its rows, and leaves no files', () => {
  using directory = temporaryDirectory()
  const path = fileURLToPath(new URL('../backup/backup-main.js', import.meta.url))
  const env = { ...process.env, TMPDIR: directory.path }
  const run = (line: string) => spawnSync(process.execPath, [path, ...line.split(' ')], { env, encoding: 'utf8' })
  expect(run('--help')).toMatchObject({ status: 0, stdout: expect.stringMatching(/continuous backups.*--keys N,N/s) })
  expect(run('--keys 1')).toMatchObject({ status: 2, stdout: '', stderr: expect.stringContaining('from 1000') })
  const { status, stdout, stderr } = run('--keys 1000 --rounds 0 --json')
  expect(status, stderr).toBe(0)
  const rows = JSON.parse(`[${stdout.trim().split('\n')}]`)
  expect(rows).toMatchObject([
    { bench: 'backup-ingest' },
    { bench: 'backup-base' },
    { n: 1000 },
    { bestPeer: 'ingest' },
  ])
  expect(readdirSync(directory.path)).toEqual([])
})

test('the docs have the core counts of `caskade size`: `npm run -s bench -- docs` writes them', () => {
  for (const path of coreCountPaths) {
    const page = readFileSync(path, 'utf8')
    expect(page).toContain('<!-- cores --protocol http -->')
    expect(page).toBe(withCoreCounts(page))
  }
})
