import { expect, test, vi } from 'vitest'
import { AsyncReads, notLoaded } from './async-reads.js'
import { diskReads, throwMiss } from './disk-miss.js'

function newReads() {
  const release = vi.fn()
  const reads = new AsyncReads({ isInAtomic: () => false, pin: () => ({ borrow: () => undefined, release }) })
  return { reads, release }
}

const keys = Array.from({ length: 200 }, (_, i) => Uint8Array.of(i))

test('a block that is evicted again is loaded again, and without reading around', async () => {
  const { reads } = newReads()
  const load = vi.fn(async (_mayReadAround: boolean) => {})
  for (const wasEvicted of [false, true]) await reads.whenLoaded(() => throwMiss('file', 0, 1, wasEvicted, load))
  expect(load.mock.calls).toEqual([[true], [false]])
  expect(diskReads).toEqual({ mayBlock: true, checksLoaded: false, awaited: undefined })
})

test('reads may block again after an attempt that has missed or thrown', () => {
  const { reads } = newReads()
  expect(reads.now(() => throwMiss('file', 0, 1, false, async () => {}), 0, 0)).toBe(notLoaded)
  expect(() => reads.now(() => JSON.parse(''), 0, 0)).toThrow(SyntaxError)
  expect(diskReads).toEqual({ mayBlock: true, checksLoaded: false, awaited: undefined })
})

test('many stops trying its keys after 32 misses', async () => {
  const { reads } = newReads()
  const read = vi.fn((key: number) => (key % 2 === 0 ? key : throwMiss('file', key, 1, false, async () => {})))
  const numbers = keys.map((_, i) => i)
  expect(await reads.many(numbers, read, async (cold) => cold)).toEqual(numbers)
  expect(read).toHaveBeenCalledTimes(64)
})

test('later reads 64 keys at a time, starts none after an error, and releases its records after the last', async () => {
  const { reads, release } = newReads()
  const ends: ((error?: Error) => void)[] = []
  const read = () => new Promise<void>((resolve, reject) => ends.push((error) => (error ? reject(error) : resolve())))
  const rejected = expect(reads.later(keys, undefined, read)).rejects.toThrow('first')
  expect(ends).toHaveLength(64)
  ends[0]!(new Error('first'))
  await new Promise((resolve) => setImmediate(resolve))
  expect(release).not.toHaveBeenCalled()
  for (const end of ends) end()
  await reads.idle()
  expect([ends.length, release.mock.calls.length]).toEqual([64, 1])
  await rejected
})
