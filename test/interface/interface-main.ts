// `node test/dist/interface/interface-main.js`: lists what the users' docs of the last release show. Run it after a release.
import { execFileSync } from 'node:child_process'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { builtRelease, releases } from '../support/released-program.js'
import { documented } from './documented-names.js'
import { interfaceOf, listPath, root } from './program-interface.js'

const { commit } = releases.at(-1)!
const git = (...args: string[]): string => execFileSync('git', args, { cwd: root, encoding: 'utf8' })
const usersPage = /^(README|(apps|packages)\/[^/]+\/README|docs\/(?!internals\/).*)\.md$/
const pages = git('ls-tree', '-r', '--name-only', commit)
  .split('\n')
  .filter((path) => usersPage.test(path))
  .map((path) => git('show', `${commit}:${path}`))

const checkout = join(await builtRelease(commit), '../..')
// The tests of mixed releases build only the server.
const buildPublished = `import { compile, install } from './scripts/prepare.mjs'
  import { published } from './scripts/tarballs.mjs'
  install(published.map(({ path }) => '{./' + path + '}...'))
  for (const { path } of published) compile(path)`
// Those scripts need an existing path as their first argument.
execFileSync(process.execPath, ['--input-type=module', '-e', buildPublished, '.'], { cwd: checkout, stdio: 'inherit' })
const lines = documented(await interfaceOf(checkout), pages)
writeFileSync(listPath, `${lines.join('\n')}\n`)
console.log(`${listPath} has ${lines.length} lines`)
