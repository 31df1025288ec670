import { expect, test } from 'vitest'
import { marksPartition } from '../../store/replica-store.js'
import { ModelReplicaStore } from '../../testing/model-replica-store.js'
import { keyOf, nameOf, sortedNames } from '../../testing/replica-rig.js'
import { defaultBucket } from '../../testing/small-cluster.js'
import { SpilledMarks } from './spilled-marks.js'

const [a, b, c] = sortedNames(3) as [string, string, string]

function opened(store: ModelReplicaStore, times: Record<string, number> = {}): SpilledMarks {
  const marks = new SpilledMarks(store)
  marks.load()
  for (const [name, sinceMs] of Object.entries(times)) marks.add({ partition: 3, key: keyOf(name), sinceMs }, false)
  return marks
}

const groupsOf = ({ groups }: SpilledMarks) =>
  [...groups.values()].map(({ partition, bucket, sinceMs }) => `${partition}/${bucket}@${sinceMs}`)

/** Sweeps a page of the first group. */
function sweep(marks: SpilledMarks, limit: number): string[] {
  const taken: string[] = []
  marks.sweep([...marks.groups.values()][0]!, limit, ({ key, sinceMs }) => taken.push(`${nameOf(key)}@${sinceMs}`))
  return taken
}

test('each partition and bucket has the time of its oldest mark, and a sweep takes only its own', () => {
  const store = new ModelReplicaStore()
  const marks = opened(store, { [a]: 20, [b]: 10, [c]: 30 })
  marks.add({ partition: 3, key: keyOf(a, defaultBucket), sinceMs: 40 }, false)
  marks.add({ partition: 259, key: keyOf(a), sinceMs: 50 }, false)
  expect(groupsOf(opened(store))).toEqual(['3/0@40', '3/1@10', '259/1@50'])
  expect([sweep(marks, 2), sweep(marks, 2)]).toEqual([[`${a}@10`, `${b}@10`], [`${c}@10`]])
  for (const each of [marks, opened(store)]) expect(groupsOf(each)).toEqual(['3/0@40', '259/1@50'])
  expect(store.scan(marksPartition, undefined, 100)).toHaveLength(4)
})

test('after a sweep, a group has the time of the marks that were added during it', () => {
  const store = new ModelReplicaStore()
  const marks = opened(store, { [b]: 10, [c]: 10 })
  sweep(marks, 1)
  for (const sinceMs of [70, 60, 80]) marks.add({ partition: 3, key: keyOf(a), sinceMs }, false)
  expect(sweep(marks, 5)).toEqual([`${c}@10`])
  expect([groupsOf(marks), groupsOf(opened(store))]).toEqual([['3/1@60'], ['3/1@60']])
  expect([sweep(marks, 5), groupsOf(marks)]).toEqual([[`${a}@60`], []])
})

test('a restart in the middle of a sweep keeps the remaining marks and their time', () => {
  const store = new ModelReplicaStore()
  sweep(opened(store, { [a]: 10, [b]: 20 }), 1)
  expect(sweep(opened(store), 5)).toEqual([`${b}@10`])
})

test('a mark that cannot be taken stays, and so do those after it', () => {
  const marks = opened(new ModelReplicaStore(), { [a]: 10, [b]: 10, [c]: 10 })
  const take = ({ key }: { key: Uint8Array }) => {
    if (nameOf(key) === b) throw new Error('full')
  }
  expect(() => marks.sweep([...marks.groups.values()][0]!, 5, take)).toThrow('full')
  expect(sweep(marks, 5)).toEqual([`${b}@10`, `${c}@10`])
})

test('a nearly full disk takes a mark only if it may use the reserve', () => {
  const store = new ModelReplicaStore()
  const marks = opened(store)
  store.shortage = 'reserve'
  expect(() => marks.add({ partition: 3, key: keyOf(a), sinceMs: 1 }, false)).toThrow('values are refused')
  marks.add({ partition: 3, key: keyOf(b), sinceMs: 1 }, true)
  expect([a, b].map((name) => marks.has(3, keyOf(name)))).toEqual([false, true])
})
