// Holds the pages against each other, and against the code. e2e/page-run.ts runs their examples.
import { existsSync, globSync, readdirSync, readFileSync } from 'node:fs'
import { join, posix } from 'node:path'
import { fileURLToPath } from 'node:url'
import { startNode } from '@caskade/server'
import { expect, test } from 'vitest'
import { TemporaryDirectory } from './support/temporary-directory.js'
import { anchorsOf, relativeLinksOf } from './tidy/markdown.js'
import { pagesNamedInMessages } from './tidy/named-pages.js'
import { isTest, readSourceTree } from './tidy/source-tree.js'

const root = fileURLToPath(new URL('../..', import.meta.url))
const read = (path: string) => readFileSync(join(root, path), 'utf8')
const withText = (path: string) => ({ path, text: read(path) })
const tree = readSourceTree(root)
const topPages = ['README.md', 'ARCHITECTURE.md', 'CHANGELOG.md', 'CONTRIBUTING.md', 'SECURITY.md'].map(withText)
/** Files outside the source tree, with comments or alert texts that may name a page. */
const otherFiles = globSync(['deploy/*.*', 'deploy/Dockerfile', '.ci/*', '.github/workflows/*', '*.{ts,yaml}'], {
  cwd: root,
}).map(withText)
/** Pending changesets become part of the root's changelog, so their links are relative to the root. */
const changesets = readdirSync(join(root, '.changeset'))
  .filter((name) => name.endsWith('.md'))
  .map((name) => ({ path: `.changeset/${name}`, text: read(`.changeset/${name}`) }))
const pages = [...topPages, ...changesets, ...tree.filter(({ path }) => path.endsWith('.md'))]
const product = tree.filter(({ path }) => /^(packages|apps)\/[^/]+\/src\//.test(path) && !isTest(path))

/** The first group of all matches, each once, sorted. */
const allOf = (pattern: RegExp, text: string) =>
  [...new Set(Array.from(text.matchAll(pattern), ([, found]) => found!))].sort()

function exists(target: string) {
  const [path = '', anchor] = target.split('#')
  return existsSync(join(root, path)) && (anchor === undefined || anchorsOf(read(path)).includes(anchor))
}

const links = pages.flatMap(({ path, text }) =>
  relativeLinksOf(text).map((link) => ({
    path,
    target: link.startsWith('#') ? path + link : posix.join(posix.dirname(path).replace('.changeset', ''), link),
  })),
)

test('every link leads to a file and a heading', () => {
  expect(links).toContainEqual({ path: 'README.md', target: 'docs/README.md' })
  expect(links.filter(({ target }) => !exists(target))).toEqual([])
})

test('every page that a comment names is there', () => {
  const pagePath = /\b((?:docs|bench)\/[\w/-]+\.md(?:#[\w-]+)?)/g
  const named = [...tree, ...otherFiles]
    .filter(({ path }) => path !== 'test/tidy.test.ts')
    .flatMap(({ path, text }) => allOf(pagePath, text).map((target) => ({ path, target })))
  expect(named.map(({ target }) => target)).toContain('docs/runbooks/damaged-member.md')
  expect(named).toContainEqual({ path: 'deploy/nginx.conf', target: 'docs/operations/load-balancer.md#nginx' })
  expect(named.filter(({ target }) => !exists(target))).toEqual([])
})

test('every page that a message names is there', () => {
  const named = pagesNamedInMessages(root)
  expect(named).toContain('operations/tls.md')
  expect(named).toContain('runbooks/damaged-member.md#load-saved-records')
  expect(named.filter((page) => !exists(`docs/${page}`))).toEqual([])
})

test('every page that an alert names is there', () => {
  const rules = read('deploy/prometheus-alerts.yml')
  const named = allOf(/"caskade manual ([^"]+)"/g, rules)
  expect(named).toContain('runbooks/damaged-member.md#if-writes-may-be-lost')
  expect(named.filter((page) => !exists(`docs/${page}`))).toEqual([])
  // A runbook that is named in prose cannot be checked.
  expect(rules).not.toMatch(/runbook\b/i)
})

// Released messages and alert rules name these by path or by title, and stay in use after the pages have changed.
test.for([
  ['docs/operations/tls.md', '# TLS'],
  ['docs/operations/tls.md', '## Change a running cluster'],
  ['docs/runbooks/damaged-member.md', '# A node has corrupt files'],
  ['docs/runbooks/damaged-member.md', '## Load saved records'],
  ['docs/runbooks/dead-machine.md', '# A machine is dead'],
  ['docs/runbooks/dead-machine.md', '## If re-replication is on hold'],
  ['docs/runbooks/stalled-partition.md', '# A partition is stalled'],
  ['docs/runbooks/unfit-node.md', '# A node is unfit'],
  ['docs/runbooks/unpublished-changes.md', '# Multi-master changes are not published'],
  ['docs/runbooks/wrong-clock.md', '# A clock is wrong'],
] as const)('%s keeps its heading "%s", to which releases refer', ([path, heading]) => {
  expect(read(path).split('\n')).toContain(heading)
})

test('a page that is read through has at most 1,500 words', () => {
  const readThrough = pages.filter(({ path }) => /^docs\/(?!reference\/|internals\/)/.test(path))
  expect(readThrough.map(({ path }) => path)).toContain('docs/tutorial.md')
  expect(readThrough.filter(({ text }) => text.trim().split(/\s+/).length > 1500).map(({ path }) => path)).toEqual([])
})

test('no message names a path under docs/, which an installation lacks', () => {
  const withoutComments = (text: string): string => text.replace(/^\s*\/\*.*?\*\/|(^|\s)\/\/[^\n]*/gms, '')
  expect(product.filter(({ text }) => /\bdocs\/\S+\.md/.test(withoutComments(text))).map(({ path }) => path)).toEqual(
    [],
  )
})

test('the index of the docs, or that of a folder, lists every page', () => {
  const listed = links.filter(({ path }) => path.endsWith('README.md') && path.startsWith('docs/'))
  const targets = ['docs/README.md', ...listed.map(({ target }) => target)]
  expect(pages.map(({ path }) => path).filter((path) => path.startsWith('docs/') && !targets.includes(path))).toEqual(
    [],
  )
})

/** Words about what a figure should have been, or how a run went. Code, and the addresses of links, do not count. */
const diaryWordsOf = (text: string): string[] =>
  allOf(
    /\b(goals?|budgets?|nois[ey]|(?<!\b(?:has|have|be|a)\s)missed|busy\smachine|(?:machine|host)\s(?:is|was)\sbusy|(?:past|previous|earlier)\s(?:runs|measurements?)|release\s[\da-f]{7,})\b/gi,
    text.replace(/```.*?```|`[^`]*`|\]\([^)]*\)/gs, ''),
  )

test('the manual and the changelog keep no diary', () => {
  expect(diaryWordsOf('**Missed** (goal: 5) on a busy machine')).toEqual(['Missed', 'busy machine', 'goal'])
  expect(diaryWordsOf('A node gets what it has missed: see `missed` and [this](mapping-budget.ts)')).toEqual([])
  const paths = pages.map(({ path }) => path)
  const manual = paths.filter((path) => path !== 'CONTRIBUTING.md')
  expect(manual.flatMap((path) => diaryWordsOf(read(path)).map((word) => `${path}: ${word}`))).toEqual([])
})

/** Mentions of releases and of protocol numbers, outside the sections that describe a format. */
const releaseWordsOf = (text: string): string[] =>
  allOf(
    /((?<![\d.])0\.\d+\.\d+(?!\.\d)|\b[Pp]rotocols?\]?\s\d+|\b(?:[Oo]ld(?:er)?|[Ee]arlier|[Pp]revious)\sreleases?)\b/g,
    text.replace(/```.*?```|(?<=\])\([^)]*\)/gs, '').replace(/^(#+) .* format\n(?:(?!#).*\n|\1#.*\n)*/gm, ''),
  )

test('old releases and protocols appear only in the changelog, the upgrade runbook and the formats', () => {
  const page =
    'Since [protocol](x.md) 6, not 0.4.0 at 10.0.0.1\n## A format\n0.1.0\n### Part\n0.2.0\n## B\nolder releases'
  expect(releaseWordsOf(page)).toEqual(['0.4.0', 'older releases', 'protocol] 6'])
  const isAllowed = /^(CHANGELOG|CONTRIBUTING|\.changeset\/.*|.*\/rolling-upgrade|.*-formats?)\.md$/
  const manual = pages.filter(({ path }) => !isAllowed.test(path) && /^(?!test\/|bench\/)/.test(path))
  expect(manual.flatMap(({ path, text }) => releaseWordsOf(text).map((word) => `${path}: ${word}`))).toEqual([])
})

test('errors.md has the codes of the source, and their HTTP statuses', () => {
  const page = read('docs/reference/errors.md')
  const source = product.map(({ text }) => text).join('\n')
  const flags = allOf(/^\| `--([a-z\d-]+)/gm, read('docs/reference/configuration.md'))
  const variables = ['config', ...flags].map((flag) => `CASKADE_${flag.toUpperCase().replaceAll('-', '_')}`)
  const codes = allOf(/'(CASKADE_[A-Z_]+)'/g, source).filter((name) => !variables.includes(name))
  expect(allOf(/`(CASKADE_[A-Z_]+)`/g, page)).toEqual(codes)

  const statuses = allOf(/^\| `(CASKADE_\w+` \| \d+) /gm, page).map((row) => row.replace('` |', ':'))
  expect(statuses.sort()).toEqual(allOf(/^ +(CASKADE_\w+: \d{3}),$/gm, source))
})

test('metrics.md has the metrics of a node with either store', async () => {
  let served = ''
  for (const store of ['lsm', 'bitcask'] as const) {
    using directory = new TemporaryDirectory()
    const node = await startNode({ dataDir: directory.path, store, respPort: 0, httpPort: 0, peerPort: 0 })
    try {
      served += await (await fetch(`http://127.0.0.1:${node.http.port}/metrics`)).text()
    } finally {
      await node.close()
    }
  }
  const listed = allOf(/`(caskade_\w+)`/g, read('docs/reference/metrics.md'))
  expect(listed).toEqual(allOf(/^# TYPE (caskade_\w+)/gm, served.replace(/_level\d_/g, '_levelN_')))
})
