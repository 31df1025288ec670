import { spawnSync } from 'node:child_process'
import { readdirSync } from 'node:fs'
import { fileURLToPath } from 'node:url'
import { expect, test } from 'vitest'
import type { Row } from '../report/results.js'
import { temporaryDirectory } from '../runner/index.js'

const path = fileURLToPath(new URL('./work-main.js', import.meta.url))

/** Runs the benchmark, and checks that it leaves no files. */
function run(line: string): Row[] {
  using directory = temporaryDirectory()
  const args = [path, ...`${line} --requests 4 --functions 2000 --json`.split(' ')]
  const env = { ...process.env, TMPDIR: directory.path }
  const { status, stdout, stderr } = spawnSync(process.execPath, args, { env, encoding: 'utf8' })
  expect(status, stderr).toBe(0)
  expect(readdirSync(directory.path)).toEqual([])
  return JSON.parse(`[${stdout.trim().split('\n')}]`)
}

const functionsOf = (lines: readonly Row[], row: string): string[] =>
  lines.flatMap((line) => (line.bench === row && 'function' in line ? [line.function as string] : []))

test('bench work tells reads of the memtable from those of tables, and single requests from pipelines', () => {
  const rows = ['one-memtable-get', 'one-memtable-get-p16', 'one-tables-http-get']
  const lines = run(`--rows ${rows}`)
  const totals = lines.filter((line) => 'tokens' in line)
  expect(totals.map(({ bench }) => bench)).toEqual(rows)
  expect(totals[1]!.tokens).toBeLessThan(totals[0]!.tokens as number)
  const readsTables = (row: string): boolean => functionsOf(lines, row).some((label) => label.includes('(block-'))
  expect(rows.map(readsTables)).toEqual([false, false, true])
})

test('bench work counts a strong write at its leader and at the followers', () => {
  const functions = functionsOf(run('--rows strong-leader-set --keys 100'), 'strong-leader-set')
  expect(functions).toContain('BlockSender.onBlockAck (block-sender.ts)')
  expect(functions).toContain('BlockReceiver.onBlock (block-receiver.ts)')
})

test.each([
  ['--against', 'a commit in the git history of this checkout, not "absent"'],
  ['--rows', 'lww-any-http-put-batch, not "absent"'],
])('bench work refuses an unknown value of %s', (flag, message) => {
  const result = spawnSync(process.execPath, [path, flag, 'absent'], { encoding: 'utf8' })
  expect(result).toMatchObject({ status: 2, stdout: '', stderr: expect.stringContaining(message) })
})
