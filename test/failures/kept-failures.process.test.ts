import { spawnSync } from 'node:child_process'
import { readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { basename, join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { expect, test } from 'vitest'
import { TemporaryDirectory } from '../support/temporary-directory.js'

const root = fileURLToPath(new URL('../../..', import.meta.url))

function runVitest(directory: string, title: string) {
  const config = join(directory, 'vitest.config.mjs')
  const files = `include: ['test/dist/failures/failing-main.js'], setupFiles: ['test/dist/failures/kept-failures.js']`
  const server = 'server: { deps: { external: [/\\/dist\\/(?!failures)/] } }'
  writeFileSync(config, `export default { test: { ${files}, ${server}, testTimeout: 100_000 } }`)
  const args = [join(root, 'node_modules/vitest/vitest.mjs'), 'run', '--root', root, '--config', config, '-t', title]
  const env = { ...process.env, TMPDIR: directory, CASKADE_TEST_SEED: '77', NO_COLOR: '1' }
  const { status, stderr } = spawnSync(process.execPath, args, { env, encoding: 'utf8' })
  return { status, stderr, left: readdirSync(directory).filter((name) => name.startsWith('caskade-')) }
}

test('a failed test keeps its seed, files and logs, and says where', () => {
  using directory = new TemporaryDirectory()
  const { status, stderr, left } = runVitest(directory.path, 'it')
  expect([status, left.length], stderr).toEqual([1, 1])
  const kept = join(directory.path, left[0]!)
  expect(stderr).toContain(`CASKADE_TEST_SEED=77. Its files and logs are kept in ${kept}`)
  const names = readdirSync(kept, { recursive: true, encoding: 'utf8' }).map((path) => basename(path))
  expect(names.filter((name) => /\.mark$|CURRENT/.test(name)).sort()).toEqual(['CURRENT', 'fails.mark', 'shared.mark'])
  const read = (pattern: RegExp) => readFileSync(join(kept, names.find((name) => pattern.test(name))!), 'utf8')
  expect(read(/failure.txt/)).toMatch(/SEED=77.*it fails.*expected 'fails' to be 'passes'/s)
  expect(read(/process-\d+.log/)).toContain('the child has 42')
  expect(read(/node-\d+.log/)).toContain('"level":"info"')
})

test('tests that pass leave nothing', () => {
  using directory = new TemporaryDirectory()
  expect(runVitest(directory.path, 'it passes')).toMatchObject({ status: 0, left: [] })
})
