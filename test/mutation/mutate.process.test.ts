import { readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { Program } from '@caskade/server/processes'
import { expect, test, vi } from 'vitest'
import { TemporaryDirectory } from '../support/temporary-directory.js'

const root = fileURLToPath(new URL('../../..', import.meta.url))
const main = fileURLToPath(new URL('mutate-main.js', import.meta.url))
const source = 'packages/cluster/src/rebalance/move-format.ts'
const compiled = join(root, 'packages/cluster/dist/rebalance/move-format.js')

const mutate = (temporary: string, ...args: string[]) =>
  new Program([process.execPath, main, source, '--tests', 'move-format.test', ...args], {
    env: { TMPDIR: temporary, INIT_CWD: root },
  })

test('npm run mutate lists a survivor by its source line, and leaves nothing behind, also if interrupted', async () => {
  using temporary = new TemporaryDirectory()
  const before = readFileSync(compiled, 'utf8')
  await using complete = mutate(temporary.path, '--sample', '2', '--seed', '80')
  await complete.ended
  // The seed draws a condition, and a text. The test of the format does not check that text.
  const line =
    readFileSync(join(root, source), 'utf8')
      .split('\n')
      .findIndex((each) => each.includes('moves do not fit in ')) + 1
  expect(complete.output).toContain(`${source}:${line}: survived\n  - \`\${count} moves do not fit in`)
  expect(complete.output).toMatch(
    /sample of 2 of \d+ mutants \(--seed 80\): 1 killed .*, 1 survived, 0 not covered\.\n$/,
  )
  expect([complete.child.exitCode, readdirSync(temporary.path)]).toEqual([0, []])

  await using interrupted = mutate(temporary.path)
  await vi.waitFor(() => {
    const copy = join(temporary.path, readdirSync(temporary.path)[0]!, 'checkout', compiled.slice(root.length))
    expect(readFileSync(copy, 'utf8')).toContain('stryMutAct')
  })
  interrupted.child.kill('SIGINT')
  await interrupted.ended
  expect([interrupted.child.exitCode, readdirSync(temporary.path)]).toEqual([130, []])
  expect(readFileSync(compiled, 'utf8')).toBe(before)
})
