// Keeps the version table of the upgrade runbook in step with the packages, the changelog, the protocol and the fixtures.
import { existsSync, readdirSync, readFileSync } from 'node:fs'
import { highestProtocol, lowestProtocol } from '@caskade/cluster'
import { gates } from '@caskade/cluster/internal'
import { expect, test } from 'vitest'
import { fixtures } from './golden/fixture-nodes.js'
import { releases } from './released-program.js'

const root = new URL('../../', import.meta.url)
const read = (path: string): string => readFileSync(new URL(path, root), 'utf8')
const versionOf = (path: string): string => JSON.parse(read(path)).version
const version = versionOf('package.json')
const newestFirst = [{ version, commit: 'main', protocol: highestProtocol }, ...releases.toReversed()]

test('the runbook has the version, commit and protocol of main and of every release', () => {
  const rows = read('docs/runbooks/rolling-upgrade.md').matchAll(/^\| (\d+\.\d+\.\d+) \| `(\w+)` \| (\w+) \|/gm)
  expect(Array.from(rows, (row) => row.slice(1))).toEqual(
    newestFirst.map(({ version, commit, protocol }) => [version, commit, `${protocol ?? 'none'}`]),
  )
})

test('the changelog has one entry for each version, newest first, and only the first may be unreleased', () => {
  const [first, ...older] = read('CHANGELOG.md').match(/(?<=^## ).*/gm)!
  const listed = [first.replace(' (unreleased)', ''), ...older]
  expect(listed).toEqual(newestFirst.map(({ version }) => version))
  expect(listed).toEqual([...new Set(listed)].sort((a, b) => b.localeCompare(a, 'en', { numeric: true })))
})

test('all published packages have the version of the root', () => {
  const paths = ['packages', 'apps']
    .flatMap((parent) => readdirSync(new URL(parent, root)).map((name) => `${parent}/${name}/package.json`))
    .filter((path) => existsSync(new URL(path, root)))
  expect(paths).toContain('apps/server/package.json')
  expect(paths.filter((path) => versionOf(path) !== version)).toEqual([])
})

test('this program speaks the protocol of every release and of every gate', () => {
  const protocols = [...releases, ...Object.values(gates)].flatMap(({ protocol }) => protocol ?? [])
  expect([Math.min(...protocols), Math.max(...protocols)]).toEqual([lowestProtocol, highestProtocol])
})

test('every release has fixtures', () => {
  expect(new Set(fixtures.map(({ release }) => release))).toEqual(new Set(releases.map(({ commit }) => commit)))
})
