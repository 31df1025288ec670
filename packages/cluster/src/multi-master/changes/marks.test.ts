import { expect, test } from 'vitest'
import { marksPartition } from '../../store/replica-store.js'
import { ModelReplicaStore } from '../../testing/model-replica-store.js'
import { clientKeyOf, storedKey } from '../replication/stored-key.js'
import { resetKey } from './mark-format.js'
import { Marks } from './marks.js'

const keyOf = (name: string) => storedKey(1, Buffer.from(name))
const namesOf = (marks: Marks) => marks.all.map(({ key }) => Buffer.from(clientKeyOf(key)).toString()).sort()
const storedCount = (store: ModelReplicaStore) => store.scan(marksPartition, undefined, 1000).length

function opened(store: ModelReplicaStore, sizeMax: number, wallMs: number): Marks {
  const marks = new Marks(store, sizeMax)
  marks.load()
  marks.setTime(wallMs)
  return marks
}

function add(marks: Marks, ...names: string[]): void {
  for (const name of names) marks.add(3, keyOf(name), undefined, false)
}

test('marks in memory and on disk keep their keys and times through a restart', () => {
  const store = new ModelReplicaStore()
  const before = opened(store, 2, 1000)
  add(before, 'a', 'b')
  before.setTime(2000)
  add(before, 'a', 'c', 'd')
  expect(namesOf(before)).toEqual(['a', 'b'])

  const marks = opened(store, 2, 5000)
  expect([...'abcde'].map((name) => marks.has(3, keyOf(name)))).toEqual([true, true, true, true, false])
  expect(marks.has(4, keyOf('c'))).toBe(false)
  expect(marks.oldestByBucket().get(1)).toBe(1000)
  for (const mark of marks.all) marks.clear(mark)
  expect(marks.oldestByBucket().get(1)).toBe(2000)
  marks.unspill([...marks.spilled.groups.values()][0]!, 10)
  expect([namesOf(marks), marks.spilled.groups.size, marks.oldestByBucket().get(1)]).toEqual([['c', 'd'], 0, 2000])
})

test('the stored marks are bounded by the keys, not by the writes', () => {
  const store = new ModelReplicaStore()
  const marks = opened(store, 2, 1000)
  for (let i = 0; i < 100; i++) add(marks, ...'abcde')
  // One record has the time of the spilled marks.
  expect(storedCount(store)).toBe(5 + 1)
})

test('a mark that is spilled behind a running sweep keeps its group', () => {
  const marks = opened(new ModelReplicaStore(), 1, 1000)
  add(marks, ...'abcd')
  const [group] = marks.spilled.groups.values()
  marks.unspill(group!, 1)
  const swept = marks.all.at(-1)!
  marks.spill(swept)
  marks.unspill(group!, 10)
  expect([marks.size, marks.has(3, swept.key)]).toEqual([3, true])
  marks.unspill(group!, 10)
  expect([namesOf(marks), marks.spilled.groups.size]).toEqual([[...'abcd'], 0])
})

test('a cleared mark writes nothing, and its slot is deleted once it stays unused', () => {
  const store = new ModelReplicaStore()
  const marks = opened(store, 8, 1000)
  add(marks, ...'abc')
  const { ticket } = store
  for (const mark of marks.all) marks.clear(mark)
  expect(store.ticket).toBe(ticket)
  marks.cleanSlots()
  add(marks, 'd')
  marks.cleanSlots()
  expect([storedCount(store), marks.hasUnusedSlots]).toEqual([1, false])
  expect(namesOf(opened(store, 8, 2000))).toEqual(['d'])
})

test('a mark from before the time is known does not hide the age of older ones', () => {
  const store = new ModelReplicaStore()
  add(opened(store, 8, 1000), 'old')
  const marks = new Marks(store, 8)
  marks.load()
  add(marks, 'new')
  marks.setTime(5000)
  expect(marks.oldestByBucket().get(1)).toBe(1000)
})

test('a bucket that has filled the memory leaves room for another, and for a reset', () => {
  const marks = opened(new ModelReplicaStore(), 2, 1000)
  add(marks, ...'abc')
  for (const bucket of [2, 2, 3, 4])
    marks.add(3, storedKey(bucket, Buffer.from(`${bucket}${marks.size}`)), undefined, false)
  marks.add(0, resetKey, undefined, true)
  expect(namesOf(marks)).toEqual(['', '22', '33', 'a', 'b'])
})

test('a long key takes the memory of several marks, until it is cleared', () => {
  const marks = opened(new ModelReplicaStore(), 4, 1000)
  add(marks, 'x'.repeat(1020), 'a')
  expect(marks.size).toBe(1)
  marks.clear(marks.all[0]!)
  add(marks, ...'bcdef')
  expect(namesOf(marks)).toEqual([...'bcde'])
})

test('a spilled mark that joins the one in memory keeps its time through a restart', () => {
  const store = new ModelReplicaStore()
  const marks = opened(store, 8, 1000)
  add(marks, 'a')
  const group = marks.spill(marks.all[0]!)
  marks.setTime(2000)
  add(marks, 'a')
  marks.unspill(group, 10)
  expect([marks, opened(store, 8, 3000)].map((each) => each.oldestByBucket().get(1))).toEqual([1000, 1000])
})

test('a key in two slots gets one mark with the earlier time, and both slots are deleted in the end', () => {
  const store = new ModelReplicaStore()
  const before = opened(store, 8, 1000)
  add(before, ...'abc')
  for (const mark of before.all.slice(1).reverse()) before.clear(mark)
  before.setTime(2000)
  add(before, 'c')
  const marks = opened(store, 8, 3000)
  expect(marks.all.map(({ slot, sinceMs }) => [slot, sinceMs])).toEqual([
    [0, 1000],
    [1, 1000],
  ])
  for (const mark of marks.all) marks.clear(mark)
  for (let i = 0; i < 2; i++) marks.cleanSlots()
  expect(storedCount(store)).toBe(0)
})

test('a nearly full disk takes a mark only if it may use the reserve, and a refused mark leaves no trace', () => {
  const store = new ModelReplicaStore()
  const marks = opened(store, 8, 1000)
  store.shortage = 'reserve'
  expect(() => add(marks, 'a')).toThrow('values are refused')
  marks.add(3, keyOf('b'), undefined, true)
  marks.rewrite()
  marks.unspill(marks.spill(marks.all[0]!), 5)
  marks.unspill(marks.spilled.add({ partition: 3, key: keyOf('b'), sinceMs: 1 }, true), 5)
  expect([namesOf(marks), storedCount(store)]).toEqual([['b'], 1])
})

test('hundreds of marks are loaded from their slots, and takeChanged() returns each once', () => {
  const store = new ModelReplicaStore()
  const keys = Array.from({ length: 300 }, (_, i) => `k${i}`).sort()
  add(opened(store, 512, 1000), ...keys)
  const marks = opened(store, 512, 2000)
  add(marks, 'k0')
  expect([namesOf(marks), marks.takeChanged().length, marks.hasChanged]).toEqual([keys, 300, false])
  for (const mark of marks.all) if (mark.slot % 2 === 1) marks.clear(mark)
  expect(keys.map((name) => marks.has(3, keyOf(name)))).toEqual(keys.map((_, i) => i % 2 === 0))
})

test('a slot that was used since the last cleaning is kept for one more, and then deleted again', () => {
  const store = new ModelReplicaStore()
  const marks = opened(store, 8, 1000)
  const useSlots = (keys: string) => {
    add(marks, ...keys)
    for (const mark of marks.all) marks.clear(mark)
  }
  const clean = () => {
    marks.cleanSlots()
    return storedCount(store)
  }
  useSlots('abc')
  const counts = [clean()]
  useSlots('de')
  useSlots('f')
  counts.push(clean(), clean())
  useSlots('g')
  expect([...counts, clean(), clean()]).toEqual([3, 2, 0, 1, 0])
})
