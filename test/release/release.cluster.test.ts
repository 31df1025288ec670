import { execFile } from 'node:child_process'
import { once } from 'node:events'
import { mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { createServer } from 'node:http'
import { join, relative } from 'node:path'
import { fileURLToPath } from 'node:url'
import { promisify, stripVTControlCharacters } from 'node:util'
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest'
import { runPage } from '../e2e/page-run.js'
import { packagesOf } from '../interface/program-interface.js'
import { blocksOf } from '../support/page-blocks.js'
import { releases } from '../support/released-program.js'
import { TemporaryDirectory } from '../support/temporary-directory.js'
import { startRegistry } from './loopback-registry.js'

// "Releasing" in CONTRIBUTING.md, in a clone of the latest commit. The tests run in this order.

const root = fileURLToPath(new URL('../../..', import.meta.url))
const temporary = new TemporaryDirectory()
const clone = join(temporary.path, 'clone')
const registry = await startRegistry(temporary.path)
afterAll(async () => {
  await registry.stop()
  temporary[Symbol.dispose]()
})

// Without what pnpm and vitest have set for this checkout.
const inherited = Object.entries(process.env).filter(
  ([name]) => !/^(NODE_PATH$|npm_config_user_agent$|VITEST|CASKADE_TEST_PACKAGE$)/.test(name),
)
const usualEnv = Object.fromEntries(inherited)

async function run(cwd: string, [command, ...args]: string[], env: NodeJS.ProcessEnv = usualEnv) {
  try {
    const { stdout, stderr } = await promisify(execFile)(command!, args, { cwd, env, maxBuffer: 1 << 26 })
    // vitest uses colors in a pipe too.
    return stripVTControlCharacters(stdout + stderr)
  } catch (error) {
    throw new Error(stripVTControlCharacters(`${(error as Error).message}\n${(error as { stdout?: string }).stdout}`))
  }
}
const pnpm = (...args: string[]) => run(clone, [process.execPath, 'scripts/pnpm.mjs', ...args])
const release = (...flags: string[]) =>
  run(clone, ['npm', 'run', 'release', '--', ...flags], flags.includes('--publish') ? registry.isolatedEnv : usualEnv)

const read = (...path: string[]) => readFileSync(join(...path), 'utf8')
const manifestOf = (...path: string[]) => JSON.parse(read(...path, 'package.json'))
const packages = packagesOf(root).map((directory) => ({
  path: relative(root, directory),
  name: manifestOf(directory).name as string,
}))

async function publishedVersions(name: string) {
  const response = await fetch(registry.url + name)
  return response.status === 404 ? [] : Object.keys(((await response.json()) as { versions: object }).versions)
}

let before: string
let version: string

beforeAll(async () => {
  await run(root, ['git', 'clone', '--quiet', '--shared', root, clone])
  await run(clone, ['git', 'checkout', '--quiet', '-B', 'main'])
  // Publishing needs a public repository URL. Nothing connects to it.
  await run(clone, ['git', 'remote', 'set-url', 'origin', 'https://example.org/caskade.git'])
  // A release first runs test/packed. These files need the usual registry, and CI runs them by themselves.
  for (const name of readdirSync(join(clone, 'test/packed')))
    if (name.endsWith('.test.ts') && name !== 'repository.process.test.ts') rmSync(join(clone, 'test/packed', name))
  before = manifestOf(clone).version
})

test('pnpm installs a fresh clone without warnings', async () => {
  expect(await pnpm('install', '--frozen-lockfile', '--prefer-offline')).not.toMatch(/WARN(?!.*(GET|Request|Tarball))/)
})

test('a pending changeset blocks the publication', async () => {
  await run(clone, ['npm', 'run', 'changeset', '--', '--empty'])
  const changeset = (name: string, bump: string, text: string) =>
    writeFileSync(join(clone, '.changeset', name), `---\n${bump}\n---\n\n${text}\n`)
  changeset('zz-feature.md', '"@caskade/level": minor', 'A [feature](docs/README.md) for $& and $1,\nin two lines.')
  changeset('zz-fix.md', '"@caskade/mmap": patch', 'A fix.')
  changeset('zz-lost.md', '"@caskade/mmap": patch', '**Lost writes.** They are kept.')
  changeset('zz-step.md', '"@caskade/mmap": patch', '**Upgrade:** Restart.')
  await expect(release('--publish')).rejects.toThrow('First run: npm run release -- --version')
  await expect(release('--version', '9.0.0')).rejects.toThrow('the changesets determine the next version')
})

test('the changesets become one version of all packages, and one entry of the changelog', async () => {
  const changelog = read(clone, 'CHANGELOG.md')
  await release('--version')
  version = manifestOf(clone).version
  const [major, minor] = before.split('.').map(Number)
  // Another pending changeset may be major.
  expect([`${major}.${minor! + 1}.0`, `${major! + 1}.0.0`]).toContain(version)
  for (const { path } of packages) {
    expect(manifestOf(clone, path).version).toBe(version)
    expect(readdirSync(join(clone, path))).not.toContain('CHANGELOG.md')
  }
  expect(manifestOf(clone, 'test').version).toBe('0.0.0')
  expect(readdirSync(join(clone, '.changeset'))).toEqual(['config.json'])

  const [head, entry, ...older] = read(clone, 'CHANGELOG.md').split(/^(?=## )/m)
  expect(head + older.join('')).toBe(changelog.replace(/^\| \S+ \| `main` /m, `| ${version} | \`main\` `))
  expect(entry).toMatch(new RegExp(`^## ${version}\n\n### Highlights\n\n- \\*\\*`))
  expect(entry).toContain('\n- **Lost writes.** They are kept.\n\n### Upgrade\n\n')
  expect(entry).toContain('\n- Restart.\n\n### New and changed\n\n')
  expect(entry).toContain('\n- A [feature](docs/README.md) for $& and $1,\n  in two lines.\n\n### Fixed\n\n')
  expect(entry).toMatch(/\n- A fix\.\n\n$/)
  await expect(release('--version')).rejects.toThrow('There is no changeset')
})

test('the version passes the checks that the release workflow waits for', async () => {
  await pnpm('exec', 'biome', 'ci', 'package.json', ...packages.map(({ path }) => `${path}/package.json`))
  // Directly after a version, the versions test rejects a second one until the first has fixtures.
  const names = ['/docs.test', ...(before === releases.at(-1)!.version ? ['/versions.test'] : [])]
  expect(await run(clone, ['npm', 'test', '--', ...names])).toMatch(/^[1-9]\d* passed, 0 failed/m)
}, 900_000)

test('pnpm and turbo run the tests of a package, and fail with them', async () => {
  const failing = join(clone, 'packages/client/src/failing.test.ts')
  const passed = /packages\/client\/dist.*Tests {2}\D*[1-9]\d* passed/s
  expect(await pnpm('--filter', '@caskade/client', 'test', '--reporter=verbose')).toMatch(passed)
  expect(await pnpm('exec', 'turbo', 'run', 'test', '--filter=@caskade/client', '--', '--reporter=verbose')).toMatch(
    passed,
  )
  writeFileSync(failing, "import { expect, test } from 'vitest'\ntest('planted', () => expect(1).toBe(2))\n")
  onTestFinished(() => rmSync(failing))
  await expect(pnpm('--filter', '@caskade/client', 'test', 'failing')).rejects.toThrow('expected 1 to be 2')
})

test('the publishing process cannot reach another registry', async () => {
  let requests = 0
  const other = createServer((_, response) => void response.end(`${++requests}`)).listen(0, '127.0.0.2')
  await once(other, 'listening')
  onTestFinished(() => void other.close())
  const directory = join(temporary.path, 'stray')
  mkdirSync(directory)
  const address = `//127.0.0.2:${(other.address() as { port: number }).port}/`
  const manifest = { name: 'stray', version: '1.0.0', publishConfig: { registry: `http:${address}` } }
  writeFileSync(join(directory, 'package.json'), JSON.stringify(manifest))
  writeFileSync(join(directory, '.npmrc'), `${address}:_authToken=unused\n`)
  const pinned = join(root, '.tools/node_modules/pnpm/bin/pnpm.mjs')
  const publishing = run(directory, [process.execPath, pinned, 'publish', '--no-git-checks'], registry.isolatedEnv)
  await expect(publishing).rejects.toThrow('error sending request')
  expect(requests).toBe(0)
})

test('all packages are published', async () => {
  expect(await Promise.all(packages.map(({ name }) => publishedVersions(name)))).toEqual(Array(9).fill([]))
  await release('--publish')
  expect(await Promise.all(packages.map(({ name }) => publishedVersions(name)))).toEqual(Array(9).fill([version]))
}, 900_000)

describe.each(packages)('$name from the registry', ({ name, path }) => {
  const project = join(temporary.path, 'projects', path)
  const installed = join(project, 'node_modules', name)
  const readme = `${path}/README.md`

  /** Our packages come from the loopback registry, and all others from the usual one. */
  async function install(...names: string[]) {
    const specs = names.map((each) => (each === 'caskade' ? `./caskade-${version}.tgz` : each))
    // npm can assign a registry to a scope, but not to a single name.
    if (names.includes('caskade')) await run(project, ['npm', 'pack', 'caskade'], registry.isolatedEnv)
    const flags = [`--@caskade:registry=${registry.url}`, '--prefer-offline', '--ignore-scripts']
    await run(project, ['npm', 'install', ...flags, '--no-audit', '--no-fund', ...specs])
  }

  test('installs by itself, and its types compile with skipLibCheck off', async () => {
    mkdirSync(project, { recursive: true })
    writeFileSync(join(project, 'package.json'), '{}')
    await install(name, `@types/node@${manifestOf(root, 'test/node_modules/@types/node').version}`)
    const { exports, ...manifest } = manifestOf(installed)
    expect(manifest).toMatchObject({ version, repository: { directory: path } })

    const entries = Object.keys(exports).filter((entry) => entry !== './package.json')
    const source = entries.map((entry, i) => `export * as entry${i} from '${name}${entry.slice(1)}'\n`).join('')
    // Only the packages with separate types for `require` support CommonJS.
    const files = typeof exports['.'].types === 'string' ? ['uses.mts'] : ['uses.mts', 'uses.cts']
    for (const file of files) writeFileSync(join(project, file), source)
    const flags = '--strict --noEmit --module nodenext --target es2025 --types node --skipLibCheck false'.split(' ')
    const compiler = join(root, 'node_modules/typescript/bin/tsc')
    expect(await run(project, [process.execPath, compiler, ...flags, ...files])).toBe('')
  })

  test("its README's install command and first example work", async (context) => {
    expect(read(installed, 'README.md')).toBe(read(clone, readme))
    const [first] = blocksOf(readme)
    const names = /^npm install (?:--global )?(.*)\n$/.exec(first!.text)![1]!.split(' ')
    expect(names[0]).toBe(name)
    if (names.length > 1) await install(...names.slice(1))
    await runPage(readme, context, { project })
  })
})
