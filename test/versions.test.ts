// Keeps the version table of the changelog in step with its entries, the packages, the protocol and the fixtures.
import { readFileSync } from 'node:fs'
import { join, relative } from 'node:path'
import { fileURLToPath } from 'node:url'
import { gates, highestProtocol, lowestProtocol } from '@caskade/cluster/internal'
import readChangesets from '@changesets/read'
import { expect, test } from 'vitest'
import { fixtures } from './golden/fixture-nodes.js'
import { packagesOf } from './interface/program-interface.js'
import { releases } from './support/released-program.js'

const root = new URL('../../', import.meta.url)
const rootPath = fileURLToPath(root)
const read = (path: string): string => readFileSync(new URL(path, root), 'utf8')
const versionOf = (path: string): string => JSON.parse(read(path)).version
const version = versionOf('package.json')
/** True from the commit of a version until `releases` lists it: see "After a release" in CONTRIBUTING.md. */
const isNewVersion = releases.at(-1)!.version !== version
const packagePaths = packagesOf(rootPath).map((directory) => relative(rootPath, join(directory, 'package.json')))

test('the changelog has the version, commit and protocol of main and of every release', () => {
  const rows = read('CHANGELOG.md').matchAll(/^\| (\S+) \| `(\w+)` \| (\w+) \|/gm)
  const main = { version: isNewVersion ? version : 'unreleased', commit: 'main', protocol: highestProtocol }
  expect(Array.from(rows, (row) => row.slice(1))).toEqual(
    [main, ...releases.toReversed()].map(({ version, commit, protocol }) => [version, commit, `${protocol ?? 'none'}`]),
  )
})

test('the changelog has one entry for each version, newest first', () => {
  const listed = read('CHANGELOG.md').match(/(?<=^## ).*/gm)!
  expect(listed).toEqual([...(isNewVersion ? [version] : []), ...releases.map(({ version }) => version).reverse()])
  expect(listed).toEqual([...new Set(listed)].sort((a, b) => b.localeCompare(a, 'en', { numeric: true })))
})

test('pending changesets name published packages, and follow a release that has fixtures', async () => {
  const names = packagePaths.map((path) => JSON.parse(read(path)).name)
  const changesets = await readChangesets(rootPath)
  expect(changesets.flatMap(({ releases }) => releases).filter(({ name }) => !names.includes(name))).toEqual([])
  expect(isNewVersion ? changesets : [], 'see "After a release" in CONTRIBUTING.md').toEqual([])
})

test('all published packages have the version of the root', () => {
  expect(packagePaths).toContain('apps/server/package.json')
  expect(packagePaths.filter((path) => versionOf(path) !== version)).toEqual([])
})

test('this program speaks the protocol of the last release, and has gates only for the next', () => {
  const released = releases.at(-1)!.protocol!
  const gated = new Set(Object.values(gates).map(({ protocol }) => protocol))
  expect([lowestProtocol, ...gated]).toEqual([...new Set([released, highestProtocol])])
})

test('every release has fixtures', () => {
  expect(new Set(fixtures.map(({ release }) => release))).toEqual(new Set(releases.map(({ commit }) => commit)))
})
