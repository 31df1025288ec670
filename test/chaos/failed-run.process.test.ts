import { readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'vitest'
import { TemporaryDirectory } from '../support/temporary-directory.js'
import { chaos } from './chaos-process.js'

test.runIf(process.platform === 'linux').for([
  ['the first node does not start', '--data-dir', 'throw new Error("planted")', /Error: planted/],
  ['a node does not join', '--join', 'throw new Error("planted")', /violation: .*Error: planted/s],
  ['the run is killed', 'chaos-run-main', 'process.kill(process.pid, "SIGKILL")', /ended with SIGKILL/],
] as const)('if %s, the reason is on stderr and in the kept directory', async ([, word, fault, said], { expect }) => {
  using directory = new TemporaryDirectory()
  const source = `if (process.argv.join().includes("${word}")) ${fault}`
  const NODE_OPTIONS = `--import data:text/javascript,${encodeURIComponent(source)}`
  // Without PATH there are no namespaces, whose first process could not kill itself.
  const env = { NODE_OPTIONS, TMPDIR: directory.path, PATH: '' }
  const [[code], out, err] = await chaos('--json --rate 0 --partitions 32 --seed 7', env).ended
  expect([code, err]).toEqual([1, expect.stringMatching(said)])
  const kept = readdirSync(directory.path).find((name) => name.startsWith('caskade-chaos-'))!
  const log = readFileSync(join(directory.path, kept, 'output.log'), 'utf8')
  expect(log).toMatch(said)
  expect(log).toContain('--seed 7')
  expect(log).toContain(out)
})
