import { expect, test } from 'vitest'
import { ModelJournalStorage, ModelStrongStore } from '../../testing/model-journal.js'
import { resumePoint, writesOf } from '../../testing/scripted-messages.js'
import type { RetainedKeys } from './resume-point.js'
import { type PassReader, RangeDeleter } from './store-pass.js'
import { StorePasses } from './store-passes.js'

/** A store with the records a to e. Each is charged 35 bytes for its read and for each reader, and the rate is 1 per ms. */
function setUp() {
  const store = new ModelStrongStore(new ModelJournalStorage())
  store.restore(writesOf('a=1 b=1 c=1 d=1 e=1', 1, 7))
  const passes = new StorePasses(store, 1000)
  const seen: string[] = []
  const join = (name: string, isUrgent: () => boolean, retainedKeys?: RetainedKeys): PassReader => {
    const visit: PassReader['visit'] = ({ keyBytes }) => void seen.push(name + String.fromCharCode(keyBytes[1]!))
    const reader = { partition: 1, isReady: true, isUrgent, retainedKeys, visit, end: () => void seen.push(`${name}.`) }
    passes.join(reader)
    return reader
  }
  const work = (turns: number, nowMs = 0): string => {
    for (let i = 0; i < turns; i++) passes.work(1, 999, nowMs)
    return seen.splice(0).join(' ')
  }
  return { store, passes, join, work }
}

const always = (): boolean => true
const never = (): boolean => false
const retained = (after: string, upTo: string): RetainedKeys => resumePoint(after, upTo, 0, '0/0')

test('urgent readers share an unthrottled scan, which runs before the throttled one', () => {
  const { passes, join, work } = setUp()
  expect(passes.wakeAtMs).toBe(Number.POSITIVE_INFINITY)
  join('B', never)
  join('U', always)
  expect(work(4)).toBe('Ua Ub Uc Ud')
  join('V', always)
  expect([passes.readerCount, work(9)]).toEqual([3, 'Ue Ve U. Va Vb Vc Vd V. Ba'])
  expect([passes.visited, passes.bulk.countedBytes, passes.wakeAtMs, work(1, 69), work(1, 70)]).toEqual([
    10,
    70,
    70,
    '',
    'Bb',
  ])
})

test('an urgent reader that needs only some keys has a scan of its own, and the scans take turns', () => {
  const { passes, join, work } = setUp()
  join('U', always)
  join('S', always, retained('', 'c'))
  expect([passes.wakeAtMs, work(7)]).toEqual([0, 'Ua Sd Ub Se Uc S. Ud'])
})

test('readers that have become urgent continue unthrottled from their position, and any reader can leave', () => {
  const { passes, join, work } = setUp()
  let isUrgent = false
  const bulk = join('B', never)
  const all = join('U', () => isUrgent)
  join('S', () => isUrgent, retained('', 'd'))
  passes.promote()
  expect(work(2)).toBe('Ba Ua Sa')
  isUrgent = true
  passes.promote()
  expect(work(4)).toBe('Se Ub S. Uc')
  passes.promote()
  passes.leave(all)
  expect([passes.readerCount, work(3), work(1, 999)]).toEqual([1, '', 'Bb'])
  passes.leave(bulk)
  passes.leave(bulk)
  expect([passes.readerCount, passes.wakeAtMs]).toEqual([0, Number.POSITIVE_INFINITY])
})

test.each([
  [[['', 'c']], 'de'],
  [[['b', 'd']], 'abe'],
  [[['d', 'b']], 'cd'],
  [[['c', '']], 'abc'],
  [[['c', 'c']], 'abcde'],
  [
    [
      ['', 'd'],
      ['', 'b'],
    ],
    'cde',
  ],
  [
    [
      ['', 'b'],
      ['', 'd'],
    ],
    'cde',
  ],
  [
    [
      ['', 'd'],
      ['a', 'c'],
    ],
    'ade',
  ],
])('a scan for readers that retain %j reads %s', (ranges, keys) => {
  const { join, work } = setUp()
  for (const [i, [after, upTo]] of ranges.entries()) join(i === 0 ? 'R' : 'X', always, retained(after!, upTo!))
  expect([...work(9).matchAll(/R(\w)/g)].map(([, key]) => key).join('')).toBe(keys)
})

test('a deletion keeps other partitions', () => {
  const { store, passes } = setUp()
  store.restore(writesOf('a=2', 2, 7))
  let ends = 0
  passes.join(Object.assign(new RangeDeleter(1, store, () => ends++), { isUrgent: always }))
  for (let i = 0; i < 5; i++) passes.work(2, 999, 0)
  expect([Object.keys(store.contents(1)).join(''), store.contents(2), ends, store.ticket]).toEqual([
    '',
    { a: '2' },
    1,
    11,
  ])
})

test('a deletion that the disk has refused is repeated in the scan to which it moves', () => {
  const { store, passes } = setUp()
  let isUrgent = false
  passes.join(Object.assign(new RangeDeleter(1, store, () => {}), { isUrgent: () => isUrgent }))
  for (const nowMs of [0, 999, 1999, 2999]) passes.work(1, 999, nowMs)
  const { remove } = store
  store.remove = () => expect.unreachable('the disk is full')
  expect(() => passes.work(1, 999, 3999)).toThrow('the disk is full')
  store.remove = remove
  isUrgent = true
  passes.promote()
  passes.work(1, 999, 3999)
  expect([store.contents(1), passes.readerCount]).toEqual([{}, 0])
})
