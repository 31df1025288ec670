import { execFileSync, spawnSync } from 'node:child_process'
import { cpSync, mkdirSync, writeFileSync } from 'node:fs'
import { createRequire } from 'node:module'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { afterEach, beforeEach, expect, test } from 'vitest'
import { TemporaryDirectory } from '../support/temporary-directory.js'

const root = fileURLToPath(new URL('../../..', import.meta.url))
const { repositoryOf } = createRequire(import.meta.url)(join(root, 'scripts/repository.cjs')) as {
  repositoryOf(root: string, directory: string): unknown
}

let temporary: TemporaryDirectory
let directory: string
beforeEach(() => {
  temporary = new TemporaryDirectory()
  directory = join(temporary.path, 'packages/a')
  mkdirSync(directory, { recursive: true })
  for (const name of ['.pnpmfile.cjs', 'scripts/repository.cjs', 'scripts/pnpm-only.mjs'])
    cpSync(join(root, name), join(temporary.path, name))
  const scripts = { prepack: 'node ../../scripts/pnpm-only.mjs' }
  writeFileSync(join(directory, 'package.json'), JSON.stringify({ name: 'a', version: '1.0.0', scripts }))
  writeFileSync(join(temporary.path, 'pnpm-workspace.yaml'), 'packages: [packages/*]')
  writeFileSync(join(temporary.path, 'package.json'), '{}')
  execFileSync('git', ['init', '--quiet'], { cwd: temporary.path })
})
afterEach(() => temporary[Symbol.dispose]())

const setRemote = (address: string) =>
  execFileSync('git', ['remote', 'add', 'origin', address], { cwd: temporary.path })

function pnpm(...args: string[]): string {
  const pinned = join(root, '.tools/node_modules/pnpm/bin/pnpm.mjs')
  const { stdout, stderr } = spawnSync(process.execPath, [pinned, ...args], { cwd: directory, encoding: 'utf8' })
  return stdout + stderr
}

test.each([
  ['https://ada:secret@example.org/ada/caskade.git', 'git+https://example.org/ada/caskade.git'],
  ['git@example.org:ada/caskade.git', 'git+ssh://git@example.org/ada/caskade.git'],
])('the git remote %s is the repository', (remote, url) => {
  setRemote(remote)
  expect(repositoryOf(temporary.path, directory)).toEqual({ type: 'git', url, directory: 'packages/a' })
})

test('the package.json of the root directory comes before the git remote, and goes into a packed package', () => {
  setRemote('https://example.org/a')
  writeFileSync(join(temporary.path, 'package.json'), '{ "repository": "https://example.org/b" }')
  pnpm('pack')
  const packed = execFileSync('tar', ['-xzOf', join(directory, 'a-1.0.0.tgz'), 'package/package.json'])
  expect(JSON.parse(String(packed)).repository).toEqual({
    type: 'git',
    url: 'https://example.org/b',
    directory: 'packages/a',
  })
})

test('without a public address nothing is published', () => {
  setRemote('/srv/caskade')
  expect(repositoryOf(temporary.path, directory)).toBeUndefined()
  // Nothing answers at this address.
  const output = pnpm('publish', '--no-git-checks', '--registry=http://127.0.0.1:9')
  expect(output).toContain('Set `repository` in the package.json of the root directory')
})
