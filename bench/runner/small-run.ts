import { execFile, spawnSync } from 'node:child_process'
import { fileURLToPath } from 'node:url'
import { promisify } from 'node:util'
import { expect } from 'vitest'
import { withFigures } from '../report/pages.js'
import { type Row, thisRun } from '../report/results.js'
import { details } from '../report/tables.js'

export const isRedisMissing: boolean = ['redis-server', 'redis-benchmark'].some(
  (name) => spawnSync(name, ['--version']).status !== 0,
)

/** For tests: runs a benchmark, and returns its rows and its tables. */
export async function run(folder: string, line: string, ...more: string[]): Promise<{ lines: Row[]; page: string }> {
  const [name, ...args] = line.split(' ')
  const path = fileURLToPath(new URL(`../${folder}/${name}-main.js`, import.meta.url))
  const { stdout } = await promisify(execFile)(process.execPath, [path, ...args, ...more, '--json'])
  // What JSON makes of NaN and Infinity.
  expect(stdout).not.toContain('null')
  const lines: Row[] = JSON.parse(`[${stdout.trim().split('\n')}]`)
  const blocks = ['result', ...(name! in details ? ['details'] : [])].map(
    (kind) => `<!-- ${kind} ${name} --><!-- end -->`,
  )
  return { lines, page: withFigures(blocks.join('\n'), { [name!]: { ...thisRun(line), lines } }) }
}
