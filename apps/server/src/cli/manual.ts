import { existsSync, globSync, readFileSync } from 'node:fs'
import { join, posix } from 'node:path'
import { fileURLToPath } from 'node:url'
import { nearestName } from '@caskade/engine/internal'
import type { Command } from './command-context.js'
import { CliError, exitCode } from './exit-code.js'
import { Table } from './output/table.js'

/** The directory `docs/` of a clone, or of the copy in a package that scripts/server-manual.mjs makes. */
const directory = fileURLToPath(
  existsSync(new URL('../../src/', import.meta.url))
    ? new URL('../../../../docs/', import.meta.url)
    : new URL('../../dist/manual/docs/', import.meta.url),
)

const pagesMatching = (...patterns: string[]): string[] =>
  globSync(patterns, { cwd: directory })
    .map((name) => name.replaceAll('\\', '/'))
    .sort()

/** The pages of `docs/`, and then the pages for users that are outside it. Each is named by its path from there. */
const pageNames = (): string[] => [
  ...pagesMatching('**/*.md'),
  ...pagesMatching('../{CHANGELOG,SECURITY}.md', '../{apps,packages}/*/README.md'),
]

const readPage = (page: string): string => readFileSync(join(directory, page), 'utf8')

/**
 * Finds a page by its path, or else by its file name alone. The latter resolves the relative links within pages, and
 * the messages of a release that had the page in another folder.
 */
function findPage(given: string): string {
  const pages = pageNames()
  const path = `${given.replace(/^(\.\.?\/|docs\/)+|\.md$/g, '')}.md`
  if (pages.includes(path)) return path
  const byFolder = pages.filter((page) => page.endsWith(`/${path}`))
  if (byFolder.length === 1) return byFolder[0]!
  if (/^(?:bench\/|test\/|(?:ARCHITECTURE|CONTRIBUTING)\.md$)/.test(path))
    throw new CliError(exitCode.usage, `${path} is not part of the manual: read it in Caskade's repository`)
  const name = posix.basename(path)
  const found = pages.filter((page) => posix.basename(page) === name)
  if (found.length === 1) return found[0]!
  if (found.length > 1)
    throw new CliError(exitCode.usage, `several pages are named ${name}: choose one of ${found.join(', ')}`)
  const names = pages.map((page) => posix.basename(page))
  const nearest = nearestName(name, names)
  throw new CliError(
    exitCode.usage,
    `the manual has no page ${given}${nearest ? ` (did you mean ${nearest}?)` : ''}: "caskade manual" lists all pages`,
  )
}

interface Heading {
  readonly level: number
  readonly title: string
  /** The name by which links refer to the heading, as on GitHub. */
  readonly anchor: string
  readonly offset: number
}

/** Returns the headings of a page. A line in a code block is not a heading. */
const headingsOf = (text: string): Heading[] =>
  [...text.matchAll(/^ *```.*?^ *```|^(#+) ([^\r\n]*)/gms)]
    .filter(([, marks]) => marks !== undefined)
    .map(({ 1: marks, 2: title, index }) => ({
      level: marks!.length,
      title: title!,
      anchor: title!
        .toLowerCase()
        .replace(/[^\p{L}\d _-]/gu, '')
        .replaceAll(' ', '-'),
      offset: index,
    }))

/** Returns a section of a page, with its subsections. */
function readSection(page: string, anchor: string): string {
  const text = readPage(page)
  const headings = headingsOf(text)
  const first = headings.find((heading) => heading.anchor === anchor)
  if (first === undefined)
    throw new CliError(
      exitCode.usage,
      `${page} has no section #${anchor}: omit it for the whole page, or choose one of ` +
        headings.map((heading) => `#${heading.anchor}`).join(', '),
    )
  const next = headings.find(({ offset, level }) => offset > first.offset && level <= first.level)
  return `${text.slice(first.offset, next?.offset).trimEnd()}\n`
}

function pageList(): string {
  const table = new Table([{ title: 'PAGE' }, { title: 'TITLE' }], Number.POSITIVE_INFINITY)
  const rows = pageNames().map((page) => [page, headingsOf(readPage(page))[0]?.title ?? ''])
  table.fit(rows)
  return table.header() + table.rows(rows)
}

/** Prints a page or section of the manual as Markdown, or lists the pages. Messages refer to it with `manualPage`. */
export const manual: Command = async ({ args: [given], out }) => {
  if (given === undefined) out.write(pageList())
  else {
    const [name = '', anchor] = given.split('#')
    const page = findPage(name)
    out.write(anchor ? readSection(page, anchor) : readPage(page))
  }
  return exitCode.ok
}
