// `npm run release -- --version`: turns the pending changesets into the next version.
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { pnpm, root } from './pnpm.mjs'
import { install } from './prepare.mjs'

/** @typedef {{ id: string, summary: string, releases: { name: string, type: string }[] }} Changeset */

/** @type {(path: string) => string} */
const read = (path) => readFileSync(join(root, path), 'utf8')
/** @type {(path: string, pattern: RegExp, text: string) => void} */
const replaceIn = (path, pattern, text) =>
  writeFileSync(
    join(root, path),
    read(path).replace(pattern, () => text),
  )

/**
 * The changesets that name at least one package, sorted by file name.
 *
 * @returns {Promise<Changeset[]>}
 */
export async function pendingChangesets() {
  install('@caskade/scripts')
  const { default: readChangesets } = await import('@changesets/read')
  const changesets = await readChangesets(root)
  return changesets.filter(({ releases }) => releases.length > 0).sort((a, b) => a.id.localeCompare(b.id, 'en'))
}

const upgradePrefix = /^\*\*Upgrade:\*\*\s*/

/** @type {(changeset: Changeset) => 'upgrade' | 'highlight' | 'fix' | 'change'} */
function kindOf({ summary, releases }) {
  if (upgradePrefix.test(summary)) return 'upgrade'
  if (summary.startsWith('**')) return 'highlight'
  return releases.every(({ type }) => type === 'patch') ? 'fix' : 'change'
}

/** @type {(version: string, changesets: Changeset[]) => string} */
function changelogEntry(version, changesets) {
  const summaries = (kind) =>
    changesets.filter((each) => kindOf(each) === kind).map(({ summary }) => summary.replace(upgradePrefix, ''))
  const section = (heading, kind) => {
    const items = summaries(kind).map((summary) => `- ${summary.replace(/\n(?=.)/g, '\n  ')}`)
    return items.length === 0 ? [] : [`### ${heading}`, items.join('\n')]
  }
  const sections = [
    section('Highlights', 'highlight'),
    section('Upgrade', 'upgrade'),
    section('New and changed', 'change'),
    section('Fixed', 'fix'),
  ]
  return [`## ${version}`, ...sections.flat(), ''].join('\n\n')
}

/**
 * Changesets versions the published packages. It ignores the root, whose package npm installs from a git URL, so this
 * function updates that and the changelog.
 *
 * @returns {Promise<string | undefined>} The new version, or `undefined` if no changeset is pending.
 */
export async function applyChangesets() {
  const changesets = await pendingChangesets()
  if (changesets.length === 0) return undefined
  pnpm(['exec', 'changeset', 'version'])
  const { version } = JSON.parse(read('apps/server/package.json'))
  replaceIn('package.json', /(?<="version": ")[^"]+/, version)
  replaceIn('CHANGELOG.md', /^(?=## )/m, changelogEntry(version, changesets))
  replaceIn('CHANGELOG.md', /(?<=^\| )\S+(?= \| `main` \|)/m, version)
  return version
}
