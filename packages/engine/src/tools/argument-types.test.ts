import { expect, test } from 'vitest'
import { checkInteger, describeValue, typeError, unknownOption, withoutCredentials } from './argument-types.js'
import { nearestName } from './nearest-name.js'

test.each([
  [5, 'number'],
  ['hunter2', 'string'],
  [null, 'null'],
  [['hunter2'], 'an array'],
  [new Date(0), 'Date'],
])('typeError names the type of %j, and never the value', (value, type) => {
  expect(typeError('password', 'a secret', value)).toEqual(new TypeError(`password must be a secret, got ${type}`))
})

test('checkInteger accepts both bounds', () => {
  for (const value of [1, 64]) expect(() => checkInteger('n', value, 1, 64)).not.toThrow()
  expect(() => checkInteger('n', Number.MAX_SAFE_INTEGER, 1)).not.toThrow()
})

test.each([
  [0, 64, undefined, 'n must be an integer from 1 to 64, got 0'],
  [65, 64, undefined, 'n must be an integer from 1 to 64, got 65'],
  [1.5, 64, 'bytes', 'n must be an integer from 1 to 64 (bytes), got 1.5'],
  ['5', undefined, undefined, 'n must be an integer of at least 1, got "5"'],
  [Number.NaN, undefined, undefined, 'n must be an integer of at least 1, got NaN'],
  [2 ** 53, undefined, undefined, 'n must be an integer from 1 to 9007199254740991, got 9007199254740992'],
])('checkInteger refuses %j with a maximum of %j', (value, max, note, message) => {
  expect(() => checkInteger('n', value, 1, max, note)).toThrow(new RangeError(message))
})

test('describeValue quotes and shortens strings, and shows only the type of an object', () => {
  const values = ['a\n', 'x'.repeat(40), 'x'.repeat(41), 5n, false, undefined, { password: 'hunter2' }]
  expect(values.map(describeValue)).toEqual([
    '"a\\n"',
    `"${'x'.repeat(40)}"`,
    `"${'x'.repeat(40)}…"`,
    '5n',
    'false',
    'undefined',
    'object',
  ])
})

test.each([
  ['ifversion', ['ttl', 'ifVersion'], '. Did you mean "ifVersion"?'],
  ['colour', ['ttl', 'ifVersion'], ': its options are ttl, ifVersion'],
  ['colour', [], ': it takes no options'],
  ['colour', Array.from({ length: 17 }, (_, i) => `internal${i}`), ': remove it'],
])('unknownOption advises on %j among %j', (name, known, advice) => {
  expect(unknownOption('put', name, known)).toEqual(new TypeError(`put has no option "${name}"${advice}`))
})

test('nearestName finds swapped and missing letters, but nothing for an unrelated or very long name', () => {
  const known = ['http-port', 'resp-port', 'data-dir', 'x'.repeat(64)]
  const given = ['htpt-port', 'datadir', 'colour', 'x'.repeat(64), 'x'.repeat(65)]
  expect(given.map((name) => nearestName(name, known))).toEqual([
    'http-port',
    'data-dir',
    undefined,
    known[3],
    undefined,
  ])
})

test.each([
  ['abdc', 1],
  ['bacd', 1],
  ['abcde', 1],
  ['abcx', 1],
  ['axbd', 2],
  ['acxd', 2],
  ['badc', 2],
])('the edit distance from %j to "abcd" is %i', (name, edits) => {
  expect([edits - 1, edits].map((max) => nearestName(name, ['abcd'], max))).toEqual([undefined, 'abcd'])
})

test('nearestName allows more edits in a long name, and prefers the first of equally near names', () => {
  expect(nearestName('memtablebts', ['memtable-bytes'])).toBe('memtable-bytes')
  expect(nearestName('ge', ['gt', 'gte'])).toBe('gt')
})

test.each([
  ['redis://ada:p@ss/word@host:1', 'redis://…@host:1'],
  ['HTTPS://:secret@host', 'HTTPS://…@host'],
  ['ada:a://b@host', '…@host'],
  ['http://host:1/path', 'http://host:1/path'],
])('withoutCredentials turns %j into %j', (address, shown) => {
  expect(withoutCredentials(address)).toBe(shown)
})
