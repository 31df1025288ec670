// `npm run release`: everything a release does short of publishing. It ends with a table of what would be published, and says
// how to publish it. `--version` only writes versions and changelogs. `--publish` publishes after the checks.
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

install('*')
if (process.argv.includes('--version')) {
  run('exec', 'changeset', 'version')
  // The root's package is the server that npm installs from a git URL.
  const { version } = JSON.parse(readFileSync(join(root, 'apps/server/package.json'), 'utf8'))
  const path = join(root, 'package.json')
  writeFileSync(path, readFileSync(path, 'utf8').replace(/(?<="version": ")[^"]+/, version))
  process.exit()
}
if (build() !== 0) process.exit(1)
console.error('Installing the packed packages and running them on every runtime. This takes some minutes.')
run('exec', 'vitest', 'run', 'test/dist/packed')

const directory = mkdtempSync(join(tmpdir(), 'caskade-release-'))
const plan = join(directory, 'plan.json')
run('exec', 'changeset', 'status', `--output=${plan}`)
const { releases } = JSON.parse(readFileSync(plan, 'utf8'))
const rows = packageDirectories()
  .map((path) => ({ path, manifest: JSON.parse(readFileSync(join(root, path, 'package.json'), 'utf8')) }))
  .filter(({ manifest }) => !manifest.private)
  .map(({ path, manifest }) => {
    const output = run('--dir', path, 'pack', '--json', '--pack-destination', directory)
    // The output of `prepack` comes first.
    const packed = JSON.parse(output.slice(output.indexOf('\n{') + 1))
    return {
      package: manifest.name,
      version: releases.find(({ name }) => name === manifest.name)?.newVersion ?? `${manifest.version} (no change)`,
      files: packed.files.length,
      'packed kB': Math.round(statSync(packed.filename).size / 1000),
      dependencies: Object.keys(manifest.dependencies ?? {}).length,
    }
  })
rmSync(directory, { recursive: true })
console.table(rows)
const { url } = repository.repositoryOf(root, root) ?? {}
console.log(url ? `Their repository is ${url}` : `WARNING: ${repository.missing}`)
if (process.argv.includes('--publish')) pnpm(['exec', 'changeset', 'publish'])
else
  console.log(`
To publish them:

  npm run release -- --version    writes versions and changelogs: read and commit them
  npm run release -- --publish`)
