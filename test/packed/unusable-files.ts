import { existsSync, readdirSync, readFileSync } from 'node:fs'
import { dirname, join, relative } from 'node:path'

const filesIn = (directory: string): string[] =>
  readdirSync(directory, { recursive: true, withFileTypes: true })
    .filter((entry) => entry.isFile())
    .map((entry) => join(entry.parentPath, entry.name))

const testOrBenchmark = /\.(test|spec|bench)\.|(^|\/)(tests?|testing|bench|benchmarks?|with-bug-[^/]*)\/|\.tsbuildinfo$/

function isMapWithoutSources(path: string): boolean {
  if (!path.endsWith('.map')) return false
  const { sources, sourcesContent }: { sources: string[]; sourcesContent?: string[] } = JSON.parse(
    readFileSync(path, 'utf8'),
  )
  return sourcesContent === undefined && sources.some((source) => !existsSync(join(dirname(path), source)))
}

/** The tests, benchmarks, leftovers of builds, and source maps without their sources under an installed directory. */
export const unusableFilesIn = (directory: string): string[] =>
  filesIn(directory)
    .filter((path) => testOrBenchmark.test(relative(directory, path)) || isMapWithoutSources(path))
    .map((path) => relative(directory, path))

/** The type declarations of an installed package to which none of its exports leads. */
export function unreachableTypesIn(directory: string): string[] {
  const { exports } = JSON.parse(readFileSync(join(directory, 'package.json'), 'utf8'))
  const entries = JSON.stringify(exports).match(/[^"]+\.d\.ts/g) ?? []
  const reached = new Set(entries.map((entry) => join(directory, entry)))
  for (const path of reached)
    for (const [, module] of readFileSync(path, 'utf8').matchAll(/(?:from |import[ (])['"](\.[^'"]+)\.js['"]/g))
      reached.add(join(dirname(path), `${module}.d.ts`))
  return filesIn(directory)
    .filter((path) => path.endsWith('.d.ts') && !reached.has(path))
    .map((path) => relative(directory, path))
}
