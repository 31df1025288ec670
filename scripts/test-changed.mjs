// `npm run test:changed -- [COMMIT]`: runs the test files that are new or differ from the commit (default HEAD) ten times,
// beside a busy loop.
import './node-version.mjs'
import { execFileSync } from 'node:child_process'
import { once } from 'node:events'
import { Worker } from 'node:worker_threads'
import { build } from './build.mjs'
import { compiledPath } from './ci-plan.mjs'
import { pnpm, root } from './pnpm.mjs'
import { install } from './prepare.mjs'

const git = (...args) => execFileSync('git', [...args, '--', '*.test.ts'], { cwd: root, encoding: 'utf8' })
const listed =
  git('diff', '--name-only', '--diff-filter=d', process.argv[2] ?? 'HEAD') + git('ls-files', '-o', '--exclude-standard')
const files = listed.match(/.+/g)?.map(compiledPath)
if (files === undefined) console.log('No test file has changed.')
else {
  install('*')
  if (build() !== 0) process.exit(1)
  await once(new Worker('for (;;);', { eval: true }), 'online')
  for (let run = 0; run < 10; run++)
    pnpm(['exec', 'vitest', 'run', ...files], { variables: { CASKADE_TEST_SHORT: '1' } })
  process.exit()
}
