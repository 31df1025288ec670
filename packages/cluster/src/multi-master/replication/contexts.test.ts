import { expect, test } from 'vitest'
import { SmallCluster, succeeded, text, valuesOf } from '../../testing/small-cluster.js'
import { joinContexts } from '../record/context-format.js'
import { decodeRecord, encodeRecord } from '../record/record-format.js'
import { storedKey } from './stored-key.js'

const siblings = { bucket: 's' }

test('the context of another key or bucket is refused', () => {
  const cluster = new SmallCluster()
  const { context } = succeeded(cluster.put(1, 'a', 'a', siblings))
  const other = succeeded(cluster.put(1, 'b', 'first', siblings)).context
  const refused = { code: 'CASKADE_BAD_REQUEST', message: expect.stringContaining('another key') }
  expect(cluster.put(2, 'b', 'second', { ...siblings, context })).toMatchObject(refused)
  expect(cluster.put(2, 'a', 'second', { context })).toMatchObject(refused)
  expect(cluster.get(2, 'b', { ...siblings, level: 'session', sessionContext: context })).toMatchObject(refused)
  expect(() => joinContexts(context, other)).toThrow('another key')
  expect(valuesOf(cluster.get(3, 'b', siblings))).toEqual(['first'])
})

/** Writes at a replica that is isolated from the others. */
function putIsolated(cluster: SmallCluster, member: number, value: string, more: object = {}) {
  cluster.isolate(...[1, 2, 3].filter((other) => other !== member))
  return cluster.put(member, 'k', value, { level: 'one', ...more })
}

test('ifVersion does not hold for another value after as many writes', () => {
  const cluster = new SmallCluster()
  const { version } = succeeded(putIsolated(cluster, 1, 'a'))
  putIsolated(cluster, 2, 'b')
  const condition = { ifVersion: version }
  expect(putIsolated(cluster, 2, 'c', { condition })).toMatchObject({ code: 'CASKADE_CONDITION' })
  expect(putIsolated(cluster, 1, 'c', { condition })).toMatchObject({ status: 'ok' })
})

test('a write beyond siblingsMax is refused, and merges keep all that were acknowledged', () => {
  const cluster = new SmallCluster()
  for (const member of [1, 2]) {
    for (let i = 0; i < 16; i++) succeeded(putIsolated(cluster, member, `${member}.${i}`, siblings))
    expect(putIsolated(cluster, member, 'more', siblings)).toMatchObject({ code: 'CASKADE_TOO_MANY_SIBLINGS' })
  }
  cluster.isolate()
  const read = succeeded(cluster.get(3, 'k', { ...siblings, level: 'all' }))
  expect(valuesOf(read)).toHaveLength(32)
  expect(cluster.put(3, 'k', 'more', siblings)).toMatchObject({ code: 'CASKADE_TOO_MANY_SIBLINGS' })
  succeeded(cluster.put(3, 'k', 'merged', { ...siblings, context: read.context }))
  expect(valuesOf(cluster.get(2, 'k', siblings))).toEqual(['merged'])
})

const restoreOf = (values: readonly string[], replaces = true) => ({
  ...siblings,
  restoredRecord: { values: values.map((value) => ({ value: text(value), expiresAt: 0 })), replaces },
})

test('a copy has any number of siblings in their order, also equal ones, and clients stay limited', () => {
  const cluster = new SmallCluster()
  const values = Array.from({ length: 48 }, (_, i) => `${i >> 1}`)
  succeeded(cluster.put(1, 'k', 'old', siblings))
  for (const member of [3, 1]) {
    succeeded(cluster.put(member, 'k', '', restoreOf(values)))
    expect(valuesOf(cluster.get(2, 'k', siblings))).toEqual(values)
  }
  expect(cluster.put(2, 'k', 'more', siblings)).toMatchObject({ code: 'CASKADE_TOO_MANY_SIBLINGS' })
  succeeded(cluster.put(2, 'k', '', restoreOf(['0', '0'], false)))
  expect(valuesOf(cluster.get(3, 'k', siblings))).toEqual(['0', '0', ...values])
  const excess = restoreOf(Array(14 * 16).fill(''), false)
  expect(cluster.put(2, 'k', '', excess)).toMatchObject({ code: 'CASKADE_TOO_MANY_SIBLINGS' })
})

test('a copy that two owners have minted independently shows each value once', () => {
  const cluster = new SmallCluster()
  for (const member of [1, 2]) succeeded(putIsolated(cluster, member, '', restoreOf(['b', 'a', 'a'])))
  cluster.isolate()
  expect(valuesOf(cluster.get(3, 'k', { ...siblings, level: 'all' }))).toEqual(['b', 'a', 'a'])
})

test('a copy may be as large as the merged record of five owners', () => {
  const cluster = new SmallCluster()
  const values = Array.from({ length: 5 }, (_, i) => ({ value: new Uint8Array(4 << 20).fill(i), expiresAt: 0 }))
  const written = succeeded(cluster.put(3, 'k', '', { ...siblings, restoredRecord: { values, replaces: true } }))
  expect(written.values.map(({ value }) => [value.length, value[0]])).toEqual(values.map((_, i) => [4 << 20, i]))
})

test('a copy raises the counter floor past all its dots', () => {
  const cluster = new SmallCluster()
  succeeded(cluster.put(1, 'k', '', restoreOf(['c', 'b', 'a'])))
  succeeded(cluster.put(1, 'next', 'x', siblings))
  const counters = ['k', 'next'].flatMap((key) =>
    decodeRecord(cluster.stored(1, key, 1)!).siblings.map((each) => each.counter),
  )
  expect(new Set(counters).size).toBe(4)
})

test('a session that has written at two owners which know nothing of each other reads both writes', () => {
  const cluster = new SmallCluster({ config: { hintBytesMax: 0 } })
  const [a, b] = [1, 2].map((member) => succeeded(putIsolated(cluster, member, `${member}`, siblings)).context)
  const session = { ...siblings, level: 'session', sessionContext: joinContexts(a!, b!) }
  for (const member of [1, 2]) expect(cluster.get(member, 'k', session)).toMatchObject({ code: 'CASKADE_UNAVAILABLE' })
  cluster.isolate()
  expect(valuesOf(cluster.get(3, 'k', session)).sort()).toEqual(['1', '2'])
})

test.each([
  ['b', 0],
  ['s', 1],
])('one dot with two values is reported, and all owners keep the same (%s)', (bucket, number) => {
  const cluster = new SmallCluster()
  cluster.put(1, 'k', 'x', { bucket, level: 'all' })
  const state = decodeRecord(cluster.stored(1, 'k', number)!)
  const corrupt = encodeRecord({ ...state, siblings: [{ ...state.siblings[0]!, value: text('y') }] })
  cluster.stores[2]!.put(0, storedKey(number, text('k')), corrupt)
  for (const member of [1, 2, 3]) expect(valuesOf(cluster.get(member, 'k', { bucket, level: 'all' }))).toEqual(['y'])
  expect(cluster.events.join()).toContain('records-corrupt')
  for (const member of [1, 3]) expect(cluster.stored(member, 'k', number)).toEqual(cluster.stored(2, 'k', number))
})
