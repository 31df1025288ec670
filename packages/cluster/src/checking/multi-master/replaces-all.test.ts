import { expect, test } from 'vitest'
import { HistoryBuilder } from '../../testing/history-builder.js'
import { check } from './all-checkers.js'

const all = { replacesAll: true }
const siblings = () => new HistoryBuilder('siblings')
/** Value `a` is replaced with the context of a read that began at this time. */
const replacedAfterRead = (beganAtMs: number) =>
  siblings()
    .put('a', all)
    .get(['a'], { beganAtMs, client: 2 })
    .put('b', { seen: ['a'], client: 2 })

test.each<[string, HistoryBuilder, string[]]>([
  ['it replaces earlier values', siblings().put('a').put('b').put('c', all).get(['c']).finally(['c']), []],
  ['so does a deletion', siblings().put('a').delete(all).finally([]), []],
  ['an acknowledged value must not stay', siblings().put('a').put('b', all).get(['a', 'b']), ['resurrections']],
  ['a concurrent value may stay', siblings().put('a', { endedAtMs: 2100 }).put('b', all).finally(['a', 'b']), []],
  ['a concurrent value may go', siblings().put('a', all).put('b', { beganAtMs: 1400 }).finally(['a']), []],
  ['an uncertain value may stay', siblings().put('a', { outcome: 'uncertain' }).put('b', all).finally(['a', 'b']), []],
  ['a value at one replica may stay', siblings().put('a', { level: 'one' }).put('b', all).finally(['a', 'b']), []],
  ['a later value must not go', siblings().put('a', all).put('b').finally(['a']), ['lost-writes']],
  [
    'a value that has seen it must not go',
    siblings()
      .put('a', all)
      .put('b', { beganAtMs: 1400, client: 2, seen: ['a'] })
      .finally(['a']),
    ['lost-writes'],
  ],
  [
    'two must not replace each other',
    siblings()
      .put('a', all)
      .put('b', { ...all, beganAtMs: 1400 })
      .finally([]),
    ['lost-writes', 'lost-writes'],
  ],
  ['its second mint may outlive a write that saw the first', replacedAfterRead(1400).finally(['a', 'b']), []],
  ['but not one that saw its result', replacedAfterRead(1600).finally(['a', 'b']), ['resurrections']],
])('a write with replacesAll: %s', (_, builder, checkers) => {
  expect(check(builder.history()).violations.map(({ checker }) => checker)).toEqual(checkers)
})
