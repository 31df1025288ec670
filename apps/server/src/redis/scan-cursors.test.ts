import { SeededRandom } from '@caskade/engine/testing'
import { expect, test } from 'vitest'
import { ScanCursors } from './scan-cursors.js'

const seededRandom = (seed: number) => {
  const random = new SeededRandom(seed)
  return () => random.next()
}

test('a cursor finds its key, also repeatedly', () => {
  const cursors = new ScanCursors(1 << 20, seededRandom(1))
  const cursor = cursors.remember('key:10')
  expect(cursor).toMatch(/^[1-9][0-9]*$/)
  expect(Number.isSafeInteger(Number(cursor))).toBe(true)
  expect(cursors.find(cursor)).toBe('key:10')
  expect(cursors.find(cursor)).toBe('key:10')
  expect(cursors.remember('key:10')).toBe(cursor)
})

test('memory is bounded: the cursor that was unused for longest is removed', () => {
  const cursors = new ScanCursors(10_000, seededRandom(1))
  const kept = cursors.remember('kept')
  const first = cursors.remember('first')
  for (let i = 0; i < 1000; i++) {
    cursors.remember(`key:${i}`)
    expect(cursors.find(kept)).toBe('kept')
  }
  expect(cursors.find(first)).toBeUndefined()
})

test('a cursor from before a restart is unknown', () => {
  const old = new ScanCursors(10_000, seededRandom(1)).remember('key')
  const fresh = new ScanCursors(10_000, seededRandom(2))
  fresh.remember('other')
  expect(fresh.find(old)).toBeUndefined()
})

test('only the scan of another process may begin again', () => {
  const [own, other] = [new ScanCursors(1, seededRandom(1)), new ScanCursors(1, seededRandom(2))]
  const removed = own.remember('first', 5)
  own.remember('second', 5)
  expect([own.find(removed), own.restartsLeft(removed), other.restartsLeft(removed)]).toEqual([undefined, 0, 5])
})
