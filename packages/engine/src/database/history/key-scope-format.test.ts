import { expect, test } from 'vitest'
import { encodeKeyScope, scopeOverlaps } from './key-scope-format.js'

const scopeOf = (prefix: string, ...nested: string[]) =>
  encodeKeyScope(
    Buffer.from(prefix),
    nested.map((each) => Buffer.from(each)),
  )
const prefixes = ['', 'a', 'ab', 'abc', 'abcd', 'abd', 'ac', 'b']

test('a key scope has the bytes of docs/internals/engine/history.md', () => {
  expect(Buffer.from(scopeOf('a', 'ab')).toString('hex')).toBe('00010061' + '0102006162')
  expect(Buffer.from(scopeOf('a'.repeat(258))).toString('hex', 0, 4)).toBe('00020161')
})

test.each([
  ['one prefix', scopeOf('ab'), ['', 'a', 'ab', 'abc', 'abcd', 'abd']],
  ['nested prefixes', scopeOf('a', 'abc', 'ac'), ['', 'a', 'ab', 'abd']],
  ['the empty prefix and a nested one', scopeOf('', 'a'), ['', 'b']],
  ['two parts', Buffer.concat([scopeOf('b'), scopeOf('ac')]), ['', 'a', 'ac', 'b']],
  ['a part that another excludes', Buffer.concat([scopeOf('abd'), scopeOf('a', 'ab')]), ['', 'a', 'ab', 'abd', 'ac']],
  ['a long prefix', scopeOf('b'.repeat(256)), ['', 'b']],
  ['no entry', new Uint8Array(), prefixes],
  ['a truncated entry', scopeOf('xy').subarray(0, 4), prefixes],
  ['a truncated header', scopeOf('xy').subarray(0, 1), prefixes],
])('a scope with %s overlaps the prefixes that can have its keys', (_, scope, expected) => {
  expect(prefixes.filter((prefix) => scopeOverlaps(scope, Buffer.from(prefix)))).toEqual(expected)
})
