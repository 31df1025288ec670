// Makes `installed/`, which is all that an installation from a git URL has: the library, and the server with its dependencies.
// npm takes only the root's package from a repository, and that cannot depend on packages that are in no registry.
import { mkdirSync, readdirSync, renameSync, rmSync, writeFileSync } from 'node:fs'
import { basename, join } from 'node:path'
import { root, run } from './pnpm.mjs'
import { library, server, writeTarballs } from './tarballs.mjs'

/** npm would leave out the files that an ignore file names. */
const isIgnoreFile = (path) => /^\.(git|npm)ignore$/.test(basename(path))

/** Many third-party packages publish their tests, benchmarks and source maps. */
const isForDevelopment = (path) =>
  !/^(node_modules[\\/]@)?caskade[\\/]/.test(path) &&
  /^(tests?|bench|benchmarks?)(\.[cm]?js)?$|\.(test|test-d|tst|spec|bench)\.|\.(map|tsbuildinfo)$/.test(basename(path))

export function assemble() {
  const directory = join(root, 'installed')
  rmSync(directory, { recursive: true, force: true })
  mkdirSync(directory)
  const tarballs = writeTarballs(join(directory, 'tarballs'), [...library, ...server])
  writeFileSync(join(directory, 'package.json'), '{}\n')
  const flags = ['--no-save', '--no-audit', '--no-fund', '--no-bin-links', '--ignore-scripts', '--loglevel=error']
  const files = [...tarballs.values()].map((path) => `./tarballs/${basename(path)}`)
  run('npm', ['install', ...flags, ...files], { cwd: directory, stdout: 'stderr' })
  rmSync(join(directory, 'tarballs'), { recursive: true })
  // `exports` must not lead into a directory `node_modules`.
  renameSync(join(directory, 'node_modules/caskade'), join(directory, 'caskade'))
  for (const name of readdirSync(directory, { recursive: true }))
    if (isIgnoreFile(name) || isForDevelopment(name)) rmSync(join(directory, name), { recursive: true, force: true })
}
