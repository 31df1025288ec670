import { expect, test } from 'vitest'
import { markedHash, PutMarks } from './put-marks.js'

test('an old mark is kept for long, still notices a put, and does not come back when it is forgotten', () => {
  const marks = new PutMarks()
  let next = 0
  const markOthers = (count: number) => {
    for (let i = 0; i < count; i++) marks.markOf(next++)
  }
  const key = Buffer.from('put')
  const hashes = [markedHash(key, 0, key.length), 2 ** 29, 2 ** 29 + 1]
  const [put, kept, forgotten] = hashes.map((hash) => marks.markOf(hash))
  markOthers(2 ** 18)
  marks.notePut(key, 0, key.length)
  expect(marks.markOf(hashes[0]!)).toBeGreaterThan(put!)
  expect(marks.markOf(hashes[1]!)).toBe(kept)
  markOthers(2 ** 18)
  expect(marks.markOf(hashes[2]!)).toBeGreaterThan(forgotten!)
})
