import { execFileSync, spawnSync } from 'node:child_process'
import { readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { expect, test } from 'vitest'
import { TemporaryDirectory } from './support/temporary-directory.js'

const root = fileURLToPath(new URL('../..', import.meta.url))
const namedSecret = /(?:--from-file=|(?:password|key|secret)-file |(?:key new|rand -hex 32) > ?)([a-z][\w./-]+)/g

/** The relative paths of secrets in the commands of all pages and deployment files. */
function documentedSecrets(): string[] {
  const texts = ['docs', 'deploy'].flatMap((folder) =>
    readdirSync(join(root, folder), { recursive: true, encoding: 'utf8' })
      .filter((name) => /\.(md|yaml)$/.test(name))
      .map((name) => readFileSync(join(root, folder, name), 'utf8')),
  )
  const commands = texts
    .join('\n')
    .match(/^(?:\$|# {2}| {3}) .*/gm)!
    .join('\n')
  return [...new Set(['restore.key', ...Array.from(commands.matchAll(namedSecret), ([, path]) => path!)])]
}

test.each(['.gitignore', '.dockerignore'])('%s has each secret that a documented command makes in a clone', (name) => {
  using directory = new TemporaryDirectory()
  const cwd = directory.path
  const patterns = readFileSync(join(root, name), 'utf8')
  execFileSync('git', ['init', '--quiet'], { cwd })
  // A pattern of Docker always begins at the root.
  writeFileSync(join(cwd, '.gitignore'), name === '.gitignore' ? patterns : patterns.replace(/^(?=.)/gm, '/'))
  const secrets = documentedSecrets()
  expect(secrets).toEqual(expect.arrayContaining(['files.key', 'deploy/secrets/write.key', 'admin.password']))
  const { stdout } = spawnSync('git', ['check-ignore', ...secrets], { cwd, encoding: 'utf8' })
  expect(stdout.trim().split('\n')).toEqual(secrets)
})
