// The `test` script of a package: runs its short tests, as `npm test` does for all packages. Arguments that are no options of
// vitest select the package's test files whose paths contain them, long ones too.
import './node-version.mjs'
import { relative } from 'node:path'
import { parseCLI } from 'vitest/node'
import { buildKernel } from './build.mjs'
import { pnpm, root } from './pnpm.mjs'
import { buildPage, compile } from './prepare.mjs'

const directory = relative(root, process.cwd()).replaceAll('\\', '/')
const args = process.argv.slice(2).filter((arg) => arg !== '--')
const names = parseCLI(['vitest', 'run', ...args]).filter

// Under turbo, the task depends on the builds. Otherwise compile incrementally: restoring turbo's cache would rewrite files
// while the tests of another package read them.
if (process.env.TURBO_HASH === undefined) {
  if (buildKernel() !== 0) process.exit(1)
  // `test` has the setup files of vitest.
  for (const project of new Set([directory, 'test'])) compile(project)
  buildPage()
}
const isShort = names.length === 0
pnpm(['exec', 'vitest', 'run', ...(isShort ? ['--project=quick'] : []), ...args], {
  variables: { CASKADE_TEST_PACKAGE: directory, ...(isShort && { CASKADE_TEST_SHORT: '1' }) },
})
