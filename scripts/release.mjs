// `npm run release`: everything a release does short of publishing. It ends with a table of what would be published, and says
// how to publish it. `--publish` publishes after the checks. `--version` only marks the newest changelog entry as released,
// and `--version X.Y.Z` only gives the packages and an unreleased entry that version.
import './node-version.mjs'
import { spawnSync } from 'node:child_process'
import { mkdtempSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { build } from './build.mjs'
import { env, pnpm, root } from './pnpm.mjs'
import { install, packageDirectories } from './prepare.mjs'
import repository from './repository.cjs'

/** Runs quietly: what a command prints is shown only if it fails. */
function run(...args) {
  const { status, stdout, stderr } = spawnSync(process.execPath, [join(root, 'scripts/pnpm.mjs'), ...args], {
    cwd: root,
    env,
    encoding: 'utf8',
  })
  if (status === 0) return stdout
  process.stderr.write(stdout + stderr)
  process.exit(status ?? 1)
}

function fail(message) {
  console.error(message)
  process.exit(1)
}

const read = (path) => readFileSync(join(root, path), 'utf8')
const replaceIn = (path, pattern, text) => writeFileSync(join(root, path), read(path).replace(pattern, text))

const published = packageDirectories()
  .map((path) => ({ path, manifest: JSON.parse(read(`${path}/package.json`)) }))
  .filter(({ manifest }) => !manifest.private)
const { version } = JSON.parse(read('package.json'))
const heading = /^## .*/m.exec(read('CHANGELOG.md'))?.[0]
const isReleased = heading === `## ${version}`
if (!isReleased && heading !== `## ${version} (unreleased)`)
  fail(`The first entry of CHANGELOG.md must be "## ${version}" or "## ${version} (unreleased)", not "${heading}"`)

/** Starts a changelog entry for the next version, or renumbers the unreleased one. */
function startVersion(next) {
  if (!/^\d+\.\d+\.\d+$/.test(next) || next.localeCompare(version, 'en', { numeric: true }) <= 0)
    fail(`--version takes a version X.Y.Z above ${version}, not "${next}"`)
  // The root's package is what npm installs from a git URL.
  for (const { path } of [{ path: '.' }, ...published])
    replaceIn(`${path}/package.json`, /(?<="version": ")[^"]+/, next)
  replaceIn('CHANGELOG.md', heading, `## ${next} (unreleased)${isReleased ? `\n\n${heading}` : ''}`)
  console.log(`The version is ${next}. Update docs/runbooks/rolling-upgrade.md: see "Releasing" in CONTRIBUTING.md.`)
}

if (process.argv.includes('--version')) {
  const next = process.argv[process.argv.indexOf('--version') + 1]
  if (next !== undefined) startVersion(next)
  else {
    replaceIn('CHANGELOG.md', heading, `## ${version}`)
    console.log(`CHANGELOG.md marks ${version} as released. Commit it, and tag that commit v${version}.`)
  }
  process.exit()
}
const publishes = process.argv.includes('--publish')
if (publishes && !isReleased)
  fail(`CHANGELOG.md marks ${version} as unreleased. First run: npm run release -- --version`)

install('*')
if (build() !== 0) process.exit(1)
console.error('Installing the packed packages and running them on every runtime. This takes some minutes.')
run('exec', 'vitest', 'run', 'test/dist/packed')

const directory = mkdtempSync(join(tmpdir(), 'caskade-release-'))
const rows = published.map(({ path, manifest }) => {
  const output = run('--dir', path, 'pack', '--json', '--pack-destination', directory)
  // The output of `prepack` comes first.
  const packed = JSON.parse(output.slice(output.indexOf('\n{') + 1))
  return {
    package: manifest.name,
    version: manifest.version,
    files: packed.files.length,
    'packed kB': Math.round(statSync(packed.filename).size / 1000),
    dependencies: Object.keys(manifest.dependencies ?? {}).length,
  }
})
rmSync(directory, { recursive: true })
console.table(rows)
const { url } = repository.repositoryOf(root, root) ?? {}
console.log(url ? `Their repository is ${url}` : `WARNING: ${repository.missing}`)
// pnpm skips versions that the registry already has. Its git checks would refuse the detached checkout of a tag.
if (publishes) pnpm(['--recursive', 'publish', '--no-git-checks'])
else
  console.log(`
To publish them:

  npm run release -- --version    marks ${version} as released in CHANGELOG.md: commit that
  npm run release -- --publish    the release workflow runs this when you push the tag v${version}`)
