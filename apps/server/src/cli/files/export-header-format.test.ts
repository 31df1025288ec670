import { expect, test } from 'vitest'
import {
  type DatabaseLayout,
  decodeHeader,
  type ExportedBucket,
  encodeHeader,
  headerOf,
} from './export-header-format.js'

const plain: ExportedBucket = { prefix: '', kind: 'multi-master', n: 3, r: 2, w: 2, rule: 'lww' }
const strong = (prefix: string): ExportedBucket => ({ prefix, kind: 'strong' })
const index = (prefix: string) => ({ name: `of-${prefix}`, prefix, paths: ['town'] })
const layout: DatabaseLayout = {
  buckets: [plain, strong('a:'), strong('a:b:'), strong('c:')],
  indexes: [index('a:'), index('a:b:'), index('d:')],
}

test.for([
  ['', ['', 'a:', 'a:b:', 'c:'], ['a:', 'a:b:', 'd:']],
  ['a', ['', 'a:', 'a:b:'], ['a:', 'a:b:']],
  ['a:b', ['a:', 'a:b:'], ['a:b:']],
  ['a:b:1', ['a:b:'], []],
  ['d', [''], ['d:']],
] as const)(
  'the header for the prefix %j has the buckets of its keys, and the indexes inside',
  ([prefix, ...names]) => {
    const { buckets, indexes } = headerOf(layout, prefix)!
    expect([buckets, indexes].map((all) => all.map((each) => each.prefix))).toEqual(names)
  },
)

test('only a default bucket with default settings needs no header', () => {
  const needsHeader = (...buckets: ExportedBucket[]) => headerOf({ buckets, indexes: [] }) !== undefined
  expect([needsHeader(), needsHeader(plain), needsHeader(strong('')), headerOf(layout, 'e')]).toEqual([
    false,
    false,
    false,
    undefined,
  ])
  for (const change of [{ prefix: 'a' }, { rule: 'siblings' }, { ttlSeconds: 1 }, { r: 1 }, { w: 3 }] as const)
    expect(needsHeader({ ...plain, ...change }), JSON.stringify(change)).toBe(true)
})

const json = JSON.parse(encodeHeader(headerOf(layout)!).toString())

test('a header is read as it was written, with the defaults of buckets and any --key-prefix', () => {
  expect(decodeHeader(json, '')).toEqual({ prefix: '', ...layout })
  const buckets = [
    { prefix: 'a', kind: 'multi-master' },
    { prefix: 'b', kind: 'multi-master', rule: 'siblings' },
  ]
  expect(decodeHeader({ ...json, buckets, indexes: [index('a')] }, 'x')).toEqual({
    prefix: 'x',
    buckets: [
      { prefix: 'xa', kind: 'multi-master', rule: 'lww' },
      { prefix: 'xb', kind: 'multi-master', rule: 'siblings', siblingsMax: 16 },
    ],
    indexes: [{ ...index('a'), prefix: 'xa' }],
  })
})

test.for<[object, string]>([
  [{ caskadeExport: 2 }, 'a newer release'],
  [{ caskadeExport: '1' }, '"caskadeExport"'],
  [{ prefix: undefined }, '"prefix"'],
  [{ buckets: {} }, '"buckets"'],
  [{ users: [] }, '"users"'],
  [{ toString: 1 }, '"toString"'],
  [{ buckets: [plain, null] }, 'bucket 2 of the header'],
  ...[
    { kind: 'weak' },
    { n: 0 },
    { r: 1.5 },
    { w: '2' },
    { rule: 'merge' },
    { ttlSeconds: -1 },
    { ttlSeconds: '1' },
  ].map((change): [object, string] => [{ buckets: [{ ...plain, ...change }] }, `"${Object.keys(change)}"`]),
  [
    { indexes: [{ ...index('a'), paths: ['a', 1] }] },
    'index 1 of the header has a wrong, missing or unknown member "paths"',
  ],
])('a header with %j is refused', ([change, message]) => {
  expect(() => decodeHeader({ ...json, ...change }, '')).toThrow(message)
})
