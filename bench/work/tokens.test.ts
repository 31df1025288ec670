import { expect, test } from 'vitest'
import { tokensBefore } from './tokens.js'

/** The first character of each token. */
function initialsOf(source: string): string {
  const counts = tokensBefore(source)
  return [...source].filter((_, offset) => counts[offset + 1]! > counts[offset]!).join('')
}

test('counts the tokens before each offset', () => {
  expect([...tokensBefore('ab += 1')]).toEqual([0, 1, 1, 1, 2, 2, 2, 3])
})

test.each([
  ['names, numbers and operators', 'if (this.#a[10] >>> 2 !== $b) return ~c;', 'it#[1>2!$r~c'],
  ['line comments', "a // it's b + c\nd", 'ad'],
  ['block comments', 'a /* b\n ` c */ + /** d */ e', 'a+e'],
  ['a comment directly after an operator', 'a +/* b */c +// d', 'a+c+'],
  ['strings', `a('b // c', "d \\" e", '\\\\') + f`, 'a+f'],
  ['templates', 'a(`b $ \\` #{c + `d #{{ e }.f} g`} h`) + i'.replaceAll('#', '$'), 'ac+ef+i'],
  ['regular expressions', 'a = /["/]b\\/`/g.test(c); return /d/', 'a=tcr'],
  ['divisions', 'a / b / (c) / d[0] / e++ / f; g /= 2', 'a/b/c/d[0/e+/fg/2'],
])('%s', (_, source, initials) => {
  expect(initialsOf(source)).toBe(initials)
})
