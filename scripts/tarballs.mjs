// `npm run tarballs -- [DIRECTORY]`: packs the published packages, and prints how to install them.
import './node-version.mjs'
import { readFileSync } from 'node:fs'
import { join, resolve } from 'node:path'
import { pnpm, root } from './pnpm.mjs'
import { install, packageDirectories, prune } from './prepare.mjs'

/** Each is a package with those of ours that it needs. */
export const library = ['caskade', '@caskade/client', '@caskade/engine']
export const server = [
  '@caskade/server',
  '@caskade/backup',
  '@caskade/client',
  '@caskade/cluster',
  '@caskade/loadgen',
  '@caskade/engine',
]
const level = ['@caskade/level', '@caskade/engine']

/** The manifest of each published package, with its directory as `path`. */
export const published = packageDirectories()
  .map((path) => ({ path, ...JSON.parse(readFileSync(join(root, path, 'package.json'), 'utf8')) }))
  .filter((manifest) => !manifest.private)

/** Builds and packs these packages. Returns the path of each one's tarball by its name. */
export function writeTarballs(directory, names = published.map(({ name }) => name)) {
  const packages = published.filter(({ name }) => names.includes(name))
  install(['@caskade/scripts', ...packages.map(({ path }) => `{./${path}}...`)])
  for (const { path } of published) prune(join(root, path))
  const filters = packages.map(({ path }) => `--filter=./${path}`)
  // One at a time: each compiles those below it.
  pnpm([...filters, '--workspace-concurrency=1', 'pack', '--pack-destination', directory], { stdout: 'on failure' })
  const fileOf = (name, version) => `${name.replace('@', '').replace('/', '-')}-${version}.tgz`
  return new Map(packages.map(({ name, version }) => [name, join(directory, fileOf(name, version))]))
}

if (import.meta.main) {
  const [given] = process.argv.slice(2)
  if (given?.startsWith('-')) {
    console.log('npm run tarballs -- [DIRECTORY]   packs the published packages into it; default: tarballs')
    process.exit(given === '--help' ? 0 : 2)
  }
  const directory = given === undefined ? join(root, 'tarballs') : resolve(process.env.INIT_CWD ?? '', given)
  console.error('Building and packing. This takes about a minute.')
  const paths = writeTarballs(directory)
  const quoted = (path) => (/^[\w/\\:.@+-]+$/.test(path) ? path : `"${path}"`)
  const files = (names) => names.map((name) => quoted(paths.get(name))).join(' ')
  console.log(`${paths.size} tarballs are in ${directory}. They need no build and no install scripts.

The library, in the directory of a project:

  npm install ${files(library)}

The command caskade:

  npm install --global ${files(server)}

In place of classic-level:

  npm install ${files(level)}`)
}
