import { expect, test } from 'vitest'
import { RangeCursors } from './range-cursors.js'

test('partitions of a failed leader catch up at the next one, and then share its pass', () => {
  const leaders = [1, 1, 2, 2]
  const cursors = new RangeCursors(leaders.keys(), '')
  const begin = () =>
    cursors.begin(
      (partition) => leaders[partition]!,
      () => false,
    )
  const first = begin()
  expect(begin().size).toBe(0)
  cursors.end(first.get(1)!, { count: 5, completed: [0, 1], last: 'm' }, 10)
  cursors.end(first.get(2)!, { count: 5, completed: [2], last: 'c' }, 10)
  leaders.fill(1)
  for (const subtask of [
    { partitions: [3], after: '', until: 'c' },
    { partitions: [2, 3], after: 'c', until: 'm' },
    { partitions: [0, 1, 2, 3], after: 'm', until: undefined },
  ]) {
    expect([cursors.lowest, ...begin()]).toEqual([subtask.after, [1, subtask]])
    cursors.end(subtask, { count: 1, completed: subtask.partitions, last: subtask.until }, 10)
  }
  expect(cursors.lowest).toBeUndefined()
})

test('the time of failures adds up until there is progress', () => {
  const cursors = new RangeCursors([0], '')
  const end = (count: number) => cursors.end({ partitions: [0], after: '' }, { count, completed: [] }, 100)
  expect([0, 0, 1, 0].map(end)).toEqual([100, 200, 0, 100])
})
