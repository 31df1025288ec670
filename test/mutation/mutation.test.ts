import { execFileSync } from 'node:child_process'
import { mkdirSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { expect, test } from 'vitest'
import { TemporaryDirectory } from '../support/temporary-directory.js'
import { type Outcome, reportText, summarize } from './mutation-report.js'
import { targetsOf } from './mutation-targets.js'
import { testsFor } from './nearest-tests.js'
import { quickestCoverage } from './quickest-tests.js'

test('a commit selects its changed and new source lines, and a path its source files', () => {
  using directory = new TemporaryDirectory()
  const root = directory.path
  const git = (...args: string[]) =>
    execFileSync(
      'git',
      ['-c', 'user.name=t', '-c', 'user.email=t@example.com', '-c', 'commit.gpgsign=false', ...args],
      { cwd: root },
    )
  const write = (path: string, letters: string) => {
    mkdirSync(dirname(join(root, path)), { recursive: true })
    writeFileSync(join(root, path), [...letters, ''].join('\n'))
  }
  const [edited, shortened, added] = ['packages/a/src/x y.ts', 'packages/a/src/deep/é.ts', 'apps/b/src/new.ts']
  const others = ['packages/a/src/x.test.ts', 'packages/a/src/testing/rig.ts', 'packages/a/README.md', 'test/z.ts']
  git('init', '--quiet')
  for (const path of [edited, shortened, ...others]) write(path, 'abcdef')
  git('add', '.')
  git('commit', '--quiet', '--message', 'first')
  write(edited, 'aXcdef')
  git('commit', '--quiet', '--all', '--message', 'second')
  for (const path of [edited, added, ...others]) write(path, 'aXcdYZef')
  write(shortened, 'abef')
  const targets = (args: string[], cwd = '') => Object.fromEntries(targetsOf(root, args, join(root, cwd)))
  const all = [[1, Number.POSITIVE_INFINITY]]
  expect(targets([])).toEqual({ [edited]: [[5, 6]], [added]: all })
  expect(targets(['HEAD~1'])[edited]).toEqual([
    [2, 2],
    [5, 6],
  ])
  expect(targets(['packages'])).toEqual({ [edited]: all, [shortened]: all })
  expect(targets(['a/src/deep', '../apps/b/src/new.ts'], 'packages')).toEqual({ [shortened]: all, [added]: all })
  expect(() => targets(['nowhere'])).toThrow('"nowhere" must be a file, a folder or a single commit')
  expect(() => targets(['test'])).toThrow('"test" has no source file')
})

test('the tests of a file are ordered by speed and distance, and need no other process', () => {
  const named = (...names: string[]) => names.map((name) => `packages/a/dist/${name}.test.js`)
  const nearest = named('f/g/x', 'f/g/a', 'f/g/h/a', 'f/i/a', 'a', 'f/g/x.slow', 'f/g/a.slow')
  const all = [...nearest.toReversed(), ...named('f/a.slow', 'f/g/x.process'), 'packages/b/dist/a.test.js']
  expect(testsFor('packages/a/dist/f/g/x.js', all)).toEqual(nearest)
  expect(testsFor('packages/a/dist/f/g/x.js', all, ['b/src', 'f/a.slow.test.ts', 'process'])).toEqual([
    all.at(-1),
    ...named('f/a.slow'),
  ])
  const server = ['http/a', 'resp/a', 'a'].map((name) => `apps/server/dist/${name}.test.js`)
  expect(testsFor('apps/server/dist/http/socket/x.js', server)).toEqual([server[0]])
})

test('a mutant keeps its quickest tests, and at least one', () => {
  const tests = Object.entries({ slow: 50, b: 6, a: 4, idle: 0 }).map(([id, timeSpentMs]) => ({ id, timeSpentMs }))
  const perTest = { slow: { hot: 1, rare: 2 }, a: { hot: 3 }, b: { hot: 4 } }
  expect(quickestCoverage({ static: { hot: 10, constant: 1 }, perTest }, tests, 10)).toEqual({
    static: { constant: 1 },
    perTest: { a: { hot: 13 }, b: { hot: 14 }, slow: { rare: 2 } },
  })
})

test('a run that ends early counts uncovered mutants only as far as it has come', () => {
  const given: (Outcome | undefined)[] = [
    'survived',
    undefined,
    'timeout',
    'killed',
    'uncovered',
    undefined,
    'uncovered',
  ]
  const sample = given.map((_, i) => ({
    id: `${i}`,
    file: 'x.ts',
    line: 9 - i,
    original: 'a <\n b',
    replacement: 'true',
  }))
  const outcomes = new Map(given.flatMap((outcome, i) => (outcome ? [[`${i}`, outcome] as const] : [])))
  expect(reportText(summarize(sample as never, outcomes), 70, 3)).toBe(
    'x.ts:5: no test runs it\n  - a < b\n  + true\nx.ts:9: survived\n  - a < b\n  + true\n' +
      'A random sample of 4 of 70 mutants (--seed 3): 2 killed (50 %, 1 by timeout), 1 survived, 1 not covered.\n',
  )
})
