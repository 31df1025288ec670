// Brings the checkout to the state a command needs: dependencies of the lockfile, compiled sources. Quick when nothing changed.
import { spawnSync } from 'node:child_process'
import { createHash } from 'node:crypto'
import { existsSync, mkdirSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { env, pnpm, root, run } from './pnpm.mjs'

const stampPath = join(root, '.tools', 'installed.json')
const server = join(root, 'apps/server')

// What an install depends on. Another platform needs other prebuilt binaries.
function fingerprint() {
  const lockfile = createHash('sha256')
    .update(readFileSync(join(root, 'pnpm-lock.yaml')))
    .digest('hex')
  return `${process.platform}-${process.arch}-${lockfile}`
}

function readStamp() {
  const fresh = { fingerprint: fingerprint(), filters: [] }
  if (!existsSync(stampPath) || !existsSync(join(root, 'node_modules', '.modules.yaml'))) return fresh
  const stamp = JSON.parse(readFileSync(stampPath, 'utf8'))
  return stamp.fingerprint === fresh.fingerprint ? stamp : fresh
}

/**
 * Installs what the lockfile says for the packages of pnpm filters such as `@caskade/server...`, or for `*`, all of them.
 * Skipped when this was done before for the same lockfile. A narrower install leaves what a wider one brought in place.
 */
export function install(filter, { force = false } = {}) {
  const stamp = readStamp()
  const wanted = [filter].flat()
  if (!force && (stamp.filters.includes('*') || wanted.every((each) => stamp.filters.includes(each)))) return
  const selection = filter === '*' ? [] : wanted.flatMap((each) => ['--filter', each])
  // --prod=false: the compiler is a development dependency, also where NODE_ENV is production.
  pnpm([...selection, 'install', '--frozen-lockfile', '--prod=false', '--ignore-scripts'], {
    stdout: 'stderr',
  })
  const filters = filter === '*' ? ['*'] : [...stamp.filters, ...wanted]
  mkdirSync(join(root, '.tools'), { recursive: true })
  writeFileSync(stampPath, `${JSON.stringify({ fingerprint: stamp.fingerprint, filters })}\n`)
}

/** Compiles a project and what it refers to, if anything changed; ends the process when it does not compile. */
export function compile(project) {
  prune(join(root, project))
  const compiler = [join(root, project), root]
    .map((at) => join(at, 'node_modules', 'typescript', 'bin', 'tsc'))
    .find(existsSync)
  const result = spawnSync(process.execPath, [compiler, '-b', project], { cwd: root, env, stdio: ['inherit', 2, 2] })
  if (result.status !== 0) process.exit(result.status ?? 1)
  if (projectsBelow(join(root, project)).has(server)) bundleCommand()
}

/** Builds the admin page if one of its sources is newer. It also imports files of the server. */
export function buildPage() {
  const timeOf = (...path) => statSync(join(server, ...path), { throwIfNoEntry: false })?.mtimeMs ?? 0
  const sources = readdirSync(join(server, 'page'), { recursive: true }).map((name) => timeOf('page', name))
  if (timeOf('bundle/index.html.gz') > Math.max(timeOf('dist/.tsbuildinfo'), ...sources)) return
  run(process.execPath, [join(server, 'node_modules/vite/bin/vite.js'), 'build', join(server, 'page')], {
    stdout: 'stderr',
  })
}

/** Bundles the compiled command `caskade`, if one of its inputs has changed. */
export function bundleCommand() {
  // The compiler's build information has a hash of each source. File times would change with each use of turbo's cache.
  const inputs = [...projectsBelow(server)].map((project) => join(project, 'dist/.tsbuildinfo'))
  inputs.push(join(server, 'rolldown.config.mjs'), join(root, 'scripts/bundle-plugins.mjs'))
  const hash = createHash('sha256').update(fingerprint())
  for (const path of inputs) hash.update(readFileSync(path))
  const [digest, digestPath] = [hash.digest('hex'), join(server, 'dist/bundle/.inputs')]
  if (existsSync(digestPath) && readFileSync(digestPath, 'utf8') === digest) return
  run(process.execPath, ['node_modules/rolldown/bin/cli.mjs', '--config'], { cwd: server, stdout: 'on failure' })
  writeFileSync(digestPath, digest)
}

/** The directory of a TypeScript project, and those of all projects that it refers to. */
function projectsBelow(project, found = new Set()) {
  found.add(project)
  const { references = [] } = JSON.parse(readFileSync(join(project, 'tsconfig.json'), 'utf8'))
  for (const { path } of references) projectsBelow(join(project, path), found)
  return found
}

/** Removes compiled files whose source is gone: a stale test would run, a stale worker would ship. */
export function prune(project) {
  const outDir = join(project, 'dist')
  if (!existsSync(outDir)) return
  const sourceDir = existsSync(join(project, 'src')) ? join(project, 'src') : project
  for (const name of readdirSync(outDir, { recursive: true })) {
    if (dirname(name) === 'bundle') continue
    const source = /\.(js|d\.ts|js\.map|d\.ts\.map)$/.test(name) && name.replace(/\.(js|d\.ts)(\.map)?$/, '.ts')
    const compiled = join(outDir, name)
    if (source && !existsSync(join(sourceDir, source)) && statSync(compiled).isFile()) rmSync(compiled)
  }
}

/** Directories of the workspace's packages, relative to the root. */
export function packageDirectories() {
  const inside = (parent) => readdirSync(join(root, parent)).map((name) => `${parent}/${name}`)
  const candidates = [...inside('packages'), ...inside('apps'), 'bench', 'bench/peers', 'test']
  return candidates.filter((directory) => existsSync(join(root, directory, 'package.json')))
}
