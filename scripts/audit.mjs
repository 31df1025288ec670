// `npm run audit -- [OPTIONS OF NPM AUDIT]`: checks the third-party packages inside our bundles for advisories, in the
// versions of the lockfile. A user's `npm audit` does not see them. It also checks the packages that the server pins,
// which a user cannot update.
// `pnpm audit` cannot do this: with `--prod` it omits bundled development dependencies such as the AWS SDK.
import './node-version.mjs'
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { root, status } from './pnpm.mjs'
import { buildPage, compile, install } from './prepare.mjs'

/**
 * The licence files of the bundles, each with the pattern of a package's name and version. The command's bundle contains
 * that of `@caskade/backup`.
 *
 * @type {Record<string, RegExp>}
 */
const notices = {
  'apps/server/dist/bundle/licenses.md': /^- (\S+) (\d+\.\d+\.\d+\S*) \(/gm,
  'apps/server/bundle/licenses.md': /^## (\S+) - (\d+\.\d+\.\d+\S*) \(/gm,
}

install('@caskade/server...')
compile('apps/server')
buildPage()

/** @type {Map<string, { name: string, version: string }>} */
const bundled = new Map()
for (const [path, pattern] of Object.entries(notices)) {
  const matches = [...readFileSync(join(root, path), 'utf8').matchAll(pattern)]
  if (matches.length === 0) throw new Error(`${path} lists no package`)
  // An alias lets one project depend on several versions of a package.
  for (const [, name, version] of matches) bundled.set(`${name}-${version}`, { name, version })
}

// The server loads these from its dependencies at run time: llhttp from undici, and Lua.
for (const name of ['undici', 'wasmoon-lua5.1']) {
  const { version } = JSON.parse(readFileSync(join(root, 'apps/server/node_modules', name, 'package.json'), 'utf8'))
  bundled.set(`${name}-${version}`, { name, version })
}

const entries = [...bundled]
const dependencies = Object.fromEntries(entries.map(([alias, { name, version }]) => [alias, `npm:${name}@${version}`]))
const packages = Object.fromEntries(entries.map(([alias, entry]) => [`node_modules/${alias}`, entry]))
const cwd = mkdtempSync(join(tmpdir(), 'caskade-audit-'))
writeFileSync(join(cwd, 'package.json'), JSON.stringify({ dependencies }))
writeFileSync(
  join(cwd, 'package-lock.json'),
  JSON.stringify({ lockfileVersion: 3, packages: { '': { dependencies }, ...packages } }),
)
console.error(`Auditing ${bundled.size} bundled or pinned packages.`)
// After `npm run -s`, npm would not print its report.
process.exitCode = status('npm', ['audit', '--loglevel=warn', ...process.argv.slice(2)], { cwd })
rmSync(cwd, { recursive: true })
