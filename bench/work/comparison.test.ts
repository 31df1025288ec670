import { expect, test } from 'vitest'
import { changesBetween } from './comparison.js'
import type { FunctionWork } from './function-work.js'

/** Each line is `OWNER NAME FILE TOKENS`. */
const build = (...lines: string[]): FunctionWork[] =>
  lines
    .map((line) => line.split(' ') as [string, string, string, string])
    .map(([owner, name, file, tokens]) => ({ owner, name, file, tokens: Number(tokens) }))

test('lists changed, new and removed functions, from the largest rise on', () => {
  const before = build('A of a.ts 10', 'B of b.ts 20', 'same same c.ts 5', 'gone gone c.ts 7')
  const after = build('A of a.ts 8', 'B of b.ts 23', 'same same c.ts 5', 'fresh fresh d.ts 9')
  expect(changesBetween(before, after)).toEqual([
    { label: 'fresh (d.ts)', before: 0, after: 9 },
    { label: 'B.of (b.ts)', before: 20, after: 23 },
    { label: 'A.of (a.ts)', before: 10, after: 8 },
    { label: 'gone (c.ts)', before: 7, after: 0 },
  ])
})

test('recognizes functions in another file, in another class, or in both', () => {
  const before = build('A of a.ts 1', 'B of b.ts 2', 'C of c.ts 3', 'D of d.ts 4', 'E run e.ts 5')
  const after = build('A of w.ts 1', 'B of x.ts 2', 'Y of c.ts 3', 'Z of d.ts 4', 'F run f.ts 6')
  expect(changesBetween(before, after)).toEqual([{ label: 'F.run (f.ts)', before: 5, after: 6 }])
})

test('does not guess between several functions of one name', () => {
  expect(changesBetween(build('A of a.ts 1', 'B of b.ts 2'), build('C of c.ts 2'))).toEqual([
    { label: 'C.of (c.ts)', before: 0, after: 2 },
    { label: 'A.of (a.ts)', before: 1, after: 0 },
    { label: 'B.of (b.ts)', before: 2, after: 0 },
  ])
})
