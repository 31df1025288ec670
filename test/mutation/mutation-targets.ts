import { execFileSync, spawnSync } from 'node:child_process'
import { existsSync } from 'node:fs'
import { relative, resolve, sep } from 'node:path'
import { isTest } from '../tidy/source-tree.js'

/** The first and the last line of a range, counted from 1. */
export type Lines = readonly [first: number, last: number]

/** The lines to mutate, by the path of their source file from the root. */
export type Targets = Map<string, Lines[]>

const wholeFile: Lines[] = [[1, Number.POSITIVE_INFINITY]]

const isSource = (path: string): boolean => /^(packages|apps)\/[^/]+\/src\/.*(?<!\.d)\.ts$/.test(path) && !isTest(path)

const git = (root: string, ...args: string[]): string =>
  execFileSync('git', ['-c', 'core.quotePath=false', ...args], { cwd: root, encoding: 'utf8', maxBuffer: 1 << 30 })

const sourcesOf = (root: string, ...args: string[]): string[] =>
  git(root, 'ls-files', '--others', '--exclude-standard', ...args)
    .split('\n')
    .filter((path) => isSource(path) && existsSync(resolve(root, path)))

/**
 * Turns the command's arguments into source lines. They are either one commit, or paths relative to `cwd`.
 *
 * @throws RangeError if an argument is neither, or a path has no source file.
 */
export function targetsOf(root: string, args: readonly string[], cwd: string): Targets {
  const [first = 'HEAD'] = args
  const isCommit = (): boolean =>
    spawnSync('git', ['rev-parse', '--verify', '--quiet', `${first}^{commit}`], { cwd: root }).status === 0
  if (args.length === 0 || (args.length === 1 && !existsSync(resolve(cwd, first)) && isCommit()))
    return changedSince(root, first)
  const all = sourcesOf(root, '--cached')
  const targets: Targets = new Map()
  for (const arg of args) {
    if (!existsSync(resolve(cwd, arg))) throw new RangeError(`"${arg}" must be a file, a folder or a single commit`)
    const path = relative(root, resolve(cwd, arg)).replaceAll(sep, '/')
    const files = all.filter((file) => path === '' || `${file}/`.startsWith(`${path}/`))
    if (files.length === 0)
      throw new RangeError(`"${arg}" has no source file: only the product's code in packages and apps is mutated`)
    for (const file of files) targets.set(file, wholeFile)
  }
  return targets
}

function changedSince(root: string, commit: string): Targets {
  const targets: Targets = new Map(sourcesOf(root).map((path) => [path, wholeFile]))
  const format = ['--unified=0', '--find-renames', '--no-color', '--no-ext-diff', '--dst-prefix=b/']
  for (const diff of git(root, 'diff', ...format, commit, '--', 'packages', 'apps').split(/^diff --git /m)) {
    const path = /^\+\+\+ b\/(.*?)\t?$/m.exec(diff)?.[1]
    if (path === undefined || !isSource(path)) continue
    const hunks = [...diff.matchAll(/^@@ \S+ \+(\d+)(?:,(\d+))? @@/gm)]
    const lines = hunks
      .map(([, first, count = 1]): Lines => [Number(first), Number(first) + Number(count) - 1])
      // A hunk that only deletes has no lines.
      .filter(([first, last]) => first <= last)
    if (lines.length > 0) targets.set(path, lines)
  }
  return targets
}
