import { SeededRandom } from '@caskade/engine/testing'
import { expect, test } from 'vitest'
import { TaskQueue } from './task-queue.js'

test('tasks are taken in order of time; tasks of the same time in the order in which they were added', () => {
  const random = new SeededRandom(3)
  const queue = new TaskQueue()
  const added: { atMs: number; order: number }[] = []
  const popped: { atMs: number; order: number }[] = []
  for (let order = 0; order < 2000; order++) {
    const entry = { atMs: random.between(0, 50), order }
    added.push(entry)
    queue.add(entry.atMs, () => popped.push(entry))
  }
  while (queue.size > 0) {
    const { nextAtMs } = queue
    queue.take()()
    expect(popped.at(-1)!.atMs).toBe(nextAtMs)
  }
  expect(popped).toEqual(added.sort((a, b) => a.atMs - b.atMs || a.order - b.order))
  expect(queue.nextAtMs).toBe(Number.POSITIVE_INFINITY)
})
