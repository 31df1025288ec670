// Compiles the `@example` blocks of the published doc comments as a user's program would.
import { spawnSync } from 'node:child_process'
import { mkdirSync, symlinkSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { expect, test } from 'vitest'
import { TemporaryDirectory } from './support/temporary-directory.js'
import { isTest, readSourceTree } from './tidy/source-tree.js'

const root = fileURLToPath(new URL('../..', import.meta.url))
const libraries = ['backup', 'caskade', 'client', 'engine', 'level', 'mmap']
const sources = readSourceTree(root).filter(({ path }) => /^(packages|apps)\/.*\.ts$/.test(path) && !isTest(path))

const examples = sources.flatMap(({ path, text }) =>
  Array.from(text.matchAll(/@example\n *\* ```ts\n(.*?)\n *\* ```/gs), ({ 1: code, index }) => ({
    path,
    line: text.slice(0, index).split('\n').length,
    code: code!.replace(/^ *\* ?/gm, ''),
  })),
)

/** The variables that an example may use without declaring them. */
const globals = `
declare const db: import('caskade').Database
declare const client: import('@caskade/client').Client
declare const store: import('@caskade/engine').Store
declare const log: import('@caskade/engine').RecordLog
`

/** Returns the compiler's errors for these modules, by file name, in a project that has installed the libraries. */
function compile(modules: Record<string, string>): string {
  using project = new TemporaryDirectory()
  const dependencies = [
    ...libraries.map((name) => [name === 'caskade' ? name : `@caskade/${name}`, `packages/${name}`] as const),
    ['@caskade/server', 'apps/server'] as const,
    ...['keyv', 'unstorage', '@types/node'].map((name) => [name, `test/node_modules/${name}`] as const),
  ]
  for (const [name, path] of dependencies) {
    const link = join(project.path, 'node_modules', name)
    mkdirSync(dirname(link), { recursive: true })
    symlinkSync(join(root, path), link)
  }
  const files = { 'globals.d.ts': globals, ...modules }
  for (const [name, code] of Object.entries(files)) writeFileSync(join(project.path, name), code)
  const flags = '--strict --noUncheckedIndexedAccess --noEmit --skipLibCheck --module nodenext --types node'.split(' ')
  const args = [join(root, 'node_modules/typescript/bin/tsc'), ...flags, ...Object.keys(files)]
  const { stdout, stderr } = spawnSync(process.execPath, args, { cwd: project.path, encoding: 'utf8' })
  return stdout + stderr
}

test('each library has examples, and each example is a block of TypeScript', () => {
  expect(examples).toHaveLength(sources.flatMap(({ text }) => text.match(/@example\b/g) ?? []).length)
  for (const name of libraries)
    expect(
      examples.some(({ path }) => path.startsWith(`packages/${name}/`)),
      name,
    ).toBe(true)
})

test('the examples compile', () => {
  const modules = examples.map(({ path, line, code }) => [`${path.replaceAll('/', '_')}_${line}.mts`, code])
  expect(compile(Object.fromEntries(modules))).toBe('')
})

test('a wrong example does not compile', () => {
  const errors = compile({ 'wrong.mts': 'await db.nope()\nclient.nope()\nstore.nope()\nlog.nope()' })
  expect(errors.match(/Property 'nope' does not exist/g)).toHaveLength(4)
})
