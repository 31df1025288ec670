import { expect, test } from 'vitest'
import { ChangeRig } from '../../testing/change-rig.js'
import { markRecordsAfter } from './mark-scan.js'
import { Marks } from './marks.js'

const records = ['a1=1@10', 'a2=1@11', 'a3=1@30', "a4'=1@30"]

function scanOf(texts: string[]) {
  const rig = new ChangeRig({ catalog: { revision: 2, value: { id: '' } }, config: { pageRecordsMax: 2 } })
  rig.receiveRecords(texts)
  const marks = new Marks(rig.store, 8)
  const corruptions: true[] = []
  const steps = markRecordsAfter(rig.deps, marks, 10, 20, () => corruptions.push(true))
  const marked = () =>
    texts
      .map((text) => rig.parse(text))
      .flatMap(({ partition, key, name }) => (marks.has(partition, key) ? name : []))
      .join(' ')
  return { rig, marks, steps, marked, corruptions }
}

test('a scan marks the later records, a page in each step, and dates no mark after its own time', () => {
  const { marks, steps, marked } = scanOf(records)
  expect([[...steps], marked()]).toEqual([[true, true, true], "a2 a3 a4'"])
  expect([...marks.spilled.groups.values()].map(({ sinceMs }) => sinceMs)).toEqual([11, 20])
})

test('empty partitions take no step, but each step of sorting the store takes one', () => {
  expect([...scanOf([]).steps]).toEqual([])
  const { rig, steps } = scanOf([])
  rig.store.sortStepsLeft = 3
  expect([[...steps], rig.store.blockingScans]).toEqual([[true, true], 0])
})

test('a page is repeated after a full disk, whose reserve the scan does not use', () => {
  const { rig, steps, marked } = scanOf(records)
  rig.store.shortage = 'reserve'
  expect([steps.next().value, steps.next().value, marked()]).toEqual([false, false, ''])
  rig.store.shortage = undefined
  expect([[...steps], marked()]).toEqual([[true, true, true], "a2 a3 a4'"])
})

test.each(['a1', 'a2', 'a3'])('corruption at %s is reported once, and the next partition is scanned', (name) => {
  const { rig, steps, marked, corruptions } = scanOf(records)
  rig.store.corrupt(0, rig.parse(name).key)
  expect([[...steps].includes(false), corruptions.length, marked().endsWith("a4'")]).toEqual([false, 1, true])
})
