import { watchedBytes } from '@caskade/engine/internal'
import { SeededRandom } from '@caskade/engine/testing'
import { expect, test } from 'vitest'
import type { VersionedChange } from './leader-changes.js'
import { WatchBuffer } from './watch-buffer.js'

const changeOf = (key: string, version: number, size = 0) =>
  ({ type: 'put', key: Buffer.from(key), value: Buffer.alloc(size), version }) as unknown as VersionedChange

function push(buffer: WatchBuffer, change: VersionedChange & { key?: Uint8Array }): void {
  for (const [prefix, group] of buffer.groups) if (`${change.key}`.startsWith(prefix)) buffer.push(group, change, 0)
}

test.each([1, 2, 3, 4, 5])('each watcher gets what a queue of its own would hold (seed %i)', (seed) => {
  const random = new SeededRandom(seed)
  const buffer = new WatchBuffer(() => {})
  const model = new Map<number, { prefix: string; queue: VersionedChange[] }>()
  const bytesOf = (changes: Iterable<VersionedChange>) =>
    [...changes].reduce((sum, each) => sum + watchedBytes(each), 0)
  for (let step = 1; step <= 2000; step++) {
    const action = random.below(20)
    if (action < 2) {
      const prefix = random.pick(['', 'a', 'ab', 'b'])
      buffer.add(step, Buffer.from(prefix), false)
      model.set(step, { prefix, queue: [] })
    } else if (action < 5 && model.size > 0) {
      const id = random.pick([...model.keys()])
      buffer.remove(buffer.watchers.get(id)!)
      model.delete(id)
    } else if (action === 5)
      for (const { change, ids } of buffer.take(random.below(3000))) {
        const wanting = [...model].filter(([, { queue }]) => queue[0] === change)
        expect(ids.toSorted((a, b) => a - b)).toEqual(wanting.map(([id]) => id))
        expect(ids).not.toEqual([])
        for (const [, { queue }] of wanting) queue.shift()
      }
    else {
      const key = random.pick(['a', 'ab', 'b', 'c'])
      const change = changeOf(key, step, random.below(100))
      push(buffer, change)
      for (const { prefix, queue } of model.values()) if (key.startsWith(prefix)) queue.push(change)
    }
    for (const group of buffer.groups.values())
      expect(group.backlogBytes).toBe(Math.max(...[...group.watchers].map(({ id }) => bytesOf(model.get(id)!.queue))))
    const wantedBytes = bytesOf(new Set([...model.values()].flatMap(({ queue }) => queue))) + 500 * model.size
    expect(buffer.bytes).toBeGreaterThanOrEqual(wantedBytes)
    expect(buffer.bytes).toBeLessThanOrEqual(1.6 * wantedBytes)
  }
})

test('removed watchers leave their changes until those are a quarter of the buffer', () => {
  const buffer = new WatchBuffer(() => {})
  const [a, b, c] = ['a', 'b', 'c'].map((prefix, id) => buffer.add(id, Buffer.from(prefix), false))
  for (const key of 'abbcccccccc') push(buffer, changeOf(key, 1, 791))
  const sizes = () => [buffer.bytes, buffer.wantedBytes]
  expect(sizes()).toEqual([12_509, 12_509])
  buffer.remove(a!)
  expect(sizes()).toEqual([12_006, 11_014])
  buffer.remove(b!)
  expect(sizes()).toEqual([8503, 8503])
  expect(buffer.take(1001)).toHaveLength(2)
  buffer.remove(c!)
  expect([sizes(), buffer.isEmpty]).toEqual([[0, 0], true])
})

test('a change and the end of a watcher do no work for the other watchers of the prefix', () => {
  const buffer = new WatchBuffer(() => {})
  const watchers = Array.from({ length: 1000 }, (_, id) => buffer.add(id, Buffer.from('a'), false))
  let visits = 0
  const counted = (change: VersionedChange) => new Proxy(change, { get: (...args) => ++visits && Reflect.get(...args) })
  for (let i = 0; i < 100; i++) buffer.push(watchers[0]!.group, counted(changeOf('a', i)), i)
  for (const watcher of watchers) buffer.remove(watcher)
  expect(visits).toBeLessThan(1000)
})
