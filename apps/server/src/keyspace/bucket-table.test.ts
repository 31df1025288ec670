import { hiddenKeys } from '@caskade/cluster/internal'
import { databasePrefixes } from '@caskade/engine'
import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { BucketTable, storeLayoutOf } from './bucket-table.js'
import { isInRange, rangeUnder } from './keys.js'

const replication = { number: 1, n: 3, r: 2, w: 2, resolution: { rule: 'lww' } } as const

/** A prefix that ends with `*` is multi-master, and one that ends with `+` is also being created. */
function tableOf(...names: string[]) {
  const prefixes = names.map((name) => ({
    prefix: name.replace(/[*+]$/, ''),
    multiMaster: /[*+]$/.test(name) ? name : '',
    ttlMs: 0,
    state: name.endsWith('+') ? ('creating' as const) : ('active' as const),
    since: 1,
  }))
  return new BucketTable({
    prefixes,
    buckets: names.filter((name) => /[*+]$/.test(name)).map((name) => ({ ...replication, name })),
  })
}
const under = (prefix: string) => rangeUnder(Buffer.from(prefix))

test('a key belongs to its longest prefix, and lies in exactly one span of that bucket', async () => {
  const text = (maxLength: number) => fc.string({ unit: fc.constantFrom('a', 'b', 'c', 'é', '\x7f'), maxLength })
  await fc.assert(
    fc.property(fc.uniqueArray(text(3), { maxLength: 12 }), text(5), (prefixes, name) => {
      const table = tableOf(...prefixes)
      const [longest] = prefixes.filter((each) => name.startsWith(each)).sort((a, b) => b.length - a.length)
      const key = Buffer.from(name)
      expect(table.of(Buffer.from(`zz${name}zz`), 2, 2 + key.length)?.prefix).toBe(longest)
      const spans = table.spansIn(under('')).filter((span) => isInRange(key, span))
      expect(spans.map(({ bucket }) => bucket?.prefix)).toEqual([longest])
    }),
    { numRuns: 500 },
  )
})

test('the default bucket has all keys of database 0, and no others', () => {
  const table = tableOf('*')
  const owned = (...parts: (Uint8Array | string)[]) =>
    table.multiMasterOf(Buffer.concat(parts.map((part) => Buffer.from(part)))) !== undefined
  for (const key of ['a', '\0', '\0caskade', '\0caskade\0dc', '\0caskade\0|']) expect(owned(key), key).toBe(true)
  expect(owned(Uint8Array.of(255, 255))).toBe(true)
  expect([owned(databasePrefixes[1]!, 'a'), owned(databasePrefixes[15]!, 'a'), owned(hiddenKeys, '1}')]).not.toContain(
    true,
  )
  expect(table.hasStrongKeysIn(under(''))).toBe(false)
})

test.each([
  ['', ['', 'lock:cart:'], true],
  ['lock:', ['lock:cart:'], true],
  ['lock:a', [], true],
  ['lock:cart:1', ['lock:cart:'], false],
  ['m', [''], false],
])('the keys with the prefix %j belong to the multi-master buckets %j', (prefix, expected, hasStrongKeys) => {
  const table = tableOf('lock:cart:*', '*', 'lock:')
  expect(table.multiMasterIn(under(prefix)).map((bucket) => bucket.prefix)).toEqual(expected)
  expect(table.hasStrongKeysIn(under(prefix))).toBe(hasStrongKeys)
})

test('while a bucket is being created, its keys are still stored in its parent', () => {
  const table = tableOf('a*', 'ab+')
  const key = Buffer.from('abc')
  expect([table.of(key)?.prefix, table.stored.of(key)?.prefix]).toEqual(['ab', 'a'])
})

test('the store layout changes only with a bucket whose keys lie in another store than those around it', () => {
  const layoutOf = (...names: string[]) => storeLayoutOf(tableOf(...names))
  expect(layoutOf('a', 'ab')).toBe(layoutOf())
  expect(layoutOf('a*', 'ab', 'abc')).toBe(layoutOf('a*', 'ab'))
  expect(new Set([layoutOf(), layoutOf('a*'), layoutOf('a*', 'ab')]).size).toBe(3)
})

test.each<[string, string, string[], boolean, string]>([
  ['', 'lww', [''], false, ''],
  ['', 'lww', [''], true, 'lww'],
  ['', 'lww', ['m5'], false, 'lww'],
  ['lww', '', ['m5'], false, 'lww'],
  ['lww', '', ['n'], false, ''],
  ['lww', 'two', ['m5'], false, 'two'],
  ['two', 'lww', ['m5'], false, 'two'],
  ['two', 'lww', [], true, 'lww'],
  ['two', 'three', ['m5'], false, 'three'],
  ['three', 'two', ['m5'], false, 'three'],
])(
  'from the store %j to %j, with the bounds %j and a window: %s, copies have %j',
  (from, to, left, hasWindow, holder) => {
    const rules = {
      lww: { rule: 'lww' },
      two: { rule: 'siblings', siblingsMax: 2 },
      three: { rule: 'siblings', siblingsMax: 3 },
    } as const
    const bucket = { prefix: 'm', ttlMs: 0, since: 1 }
    const progress = { step: 1, runner: '', hasLateCopies: false, keysMoved: 0, keysTotal: 0, problem: '' }
    const table = new BucketTable({
      prefixes: [
        { ...bucket, multiMaster: from, state: 'leaving' },
        { ...bucket, multiMaster: to, state: 'arriving' },
      ],
      buckets: Object.entries(rules).map(([name, resolution]) => ({ ...replication, name, resolution })),
      keyMove: { ...progress, prefix: 'm', left, ...(hasWindow && { window: { gte: 'm', lt: 'm1', phase: 'held' } }) },
    })
    expect(table.copied.all.map(({ multiMaster }) => multiMaster)).toEqual([holder])
    // Strong keys are restricted for as long as any key is left.
    const strongKey = Buffer.from(from === '' ? 'm9' : 'm1')
    const isRestricted = [from, to].includes('') && table.move!.leftRanges.length > 0
    expect([table.of(strongKey)!.mustFit?.multiMaster, table.of(Buffer.from('x'))]).toEqual([
      isRestricted ? 'lww' : undefined,
      undefined,
    ])
  },
)
