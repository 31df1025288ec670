// `npm run release`: everything a release does short of publishing. It ends with a table of what would be published, and says
// how to publish it. `--publish` publishes after the checks. `--version` only applies the pending changesets.
import './node-version.mjs'
import { spawnSync } from 'node:child_process'
import { mkdtempSync, readFileSync, rmSync, statSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { build } from './build.mjs'
import { env, pnpm, root } from './pnpm.mjs'
import { install } from './prepare.mjs'
import repository from './repository.cjs'
import { published } from './tarballs.mjs'
import { applyChangesets, pendingChangesets } from './version.mjs'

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

const { version } = JSON.parse(readFileSync(join(root, 'package.json'), 'utf8'))

if (process.argv.includes('--version')) {
  if (process.argv.length > 3) fail('--version takes no argument: the changesets determine the next version')
  const next = await applyChangesets()
  if (next === undefined) fail('There is no changeset to release. "npm run changeset" adds one.')
  console.log(`The version is ${next}. Commit the changes, and tag that commit v${next}.`)
  process.exit()
}
const publishes = process.argv.includes('--publish')
if (publishes && (await pendingChangesets()).length > 0)
  fail(`.changeset has changes that are not in version ${version}. First run: npm run release -- --version`)

install('*')
if (build() !== 0) process.exit(1)
console.error('Installing the packed packages and running them on every runtime. This takes some minutes.')
run('exec', 'vitest', 'run', 'test/dist/packed')

const directory = mkdtempSync(join(tmpdir(), 'caskade-release-'))
const rows = published.map(({ path, ...manifest }) => {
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

  npm run release -- --version    makes the next version from the changesets, as the version pull request does
  npm run release -- --publish    the release workflow runs this when you push the tag of that version`)
