import { readdirSync } from 'node:fs'
import { join, posix, sep } from 'node:path'

const isSlow = (path: string): boolean => path.endsWith('.slow.test.js')
/** Stryker switches a mutant on only in the test's own thread, so tests of other processes cannot notice it. */
const isInProcess = (path: string): boolean => /(?<!\.(process|cluster|chaos))\.test\.js$/.test(path)

/** The package of a file. The server is too large for that, so each of its top-level folders counts as one. */
const scopeOf = (path: string): string | undefined => /^apps\/server\/dist\/[^/.]+\/|^[^/]+\/[^/]+/.exec(path)?.[0]

/** 0 for the file's own test, 1 for its folder, and one more for each level up to a common folder. */
function distance(file: string, test: string): number {
  if (test.replace(/(\.slow)?\.test\.js$/, '.js') === file) return 0
  const path = posix.relative(posix.dirname(file), test)
  return path.includes('/') ? 2 + path.split('../').length - 1 : 1
}

/**
 * Orders the tests of a compiled file, so that most mutants fail an early one: the quick tests, then the slow ones, and
 * each kind from near to far. Without `words`, these are the quick tests of its package and the slow ones of its folder.
 */
export function testsFor(file: string, all: readonly string[], words?: readonly string[]): string[] {
  const isNear = (test: string): boolean => (isSlow(test) ? distance(file, test) <= 1 : scopeOf(test) === scopeOf(file))
  const isNamed = (test: string): boolean => {
    const source = test
      .replace(/^test\/dist\//, 'test/')
      .replace('/dist/', '/src/')
      .replace(/js$/, 'ts')
    return words!.some((each) => source.includes(each) || test.includes(each))
  }
  const rank = (test: string): number => (isSlow(test) ? 100 : 0) + distance(file, test)
  return all
    .filter((test) => isInProcess(test) && (words === undefined ? isNear(test) : isNamed(test)))
    .sort((a, b) => rank(a) - rank(b) || (a < b ? -1 : 1))
}

/** The result of `testsFor` for each of these compiled files. All paths are relative to `root`. */
export function nearestTests(root: string, files: Iterable<string>, words?: string[]): Record<string, string[]> {
  const packages = ['packages', 'apps'].flatMap((each) =>
    readdirSync(join(root, each)).map((name) => `${each}/${name}`),
  )
  const all = [...packages, 'test'].flatMap((directory) =>
    readdirSync(join(root, directory, 'dist'), { recursive: true, encoding: 'utf8' }).map(
      (name) => `${directory}/dist/${name.replaceAll(sep, '/')}`,
    ),
  )
  return Object.fromEntries([...files].map((file) => [file, testsFor(file, all, words)]))
}
