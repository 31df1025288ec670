import { expect, test } from 'vitest'
import { resumePoint } from '../../testing/scripted-messages.js'
import { ByteReader } from '../../wire/byte-reader.js'
import { written } from '../../wire/byte-writer.js'
import { isWithin, readResumePoint, sameResumePoint, writeResumePoint } from './resume-point.js'

test.each([
  ['b', 'd', 'cd'],
  ['d', 'b', 'abe'],
  ['c', 'c', ''],
  ['', 'b', 'ab'],
  ['c', '', 'de'],
])('of the keys a to e, those after "%s" up to "%s" are "%s"', (after, upTo, keys) => {
  expect([...'abcde'].filter((key) => isWithin(Buffer.from(key), Buffer.from(after), Buffer.from(upTo))).join('')).toBe(
    keys,
  )
})

test('resume points are the same only if all their fields are', () => {
  const point = resumePoint('a', 'b', 3, '4/2')
  const others = [
    resumePoint('a', 'b', 3, '4/2'),
    resumePoint('x', 'b', 3, '4/2'),
    resumePoint('a', 'x', 3, '4/2'),
    resumePoint('a', 'b', 9, '4/2'),
    resumePoint('a', 'b', 3, '9/2'),
    resumePoint('a', 'b', 3, '4/9'),
    undefined,
  ]
  expect(others.map((other) => sameResumePoint(point, other))).toEqual([true, ...Array(6).fill(false)])
  expect([sameResumePoint(undefined, point), sameResumePoint(undefined, undefined)]).toEqual([false, true])
})

test('a resume point has fixed bytes, and its keys outlive the buffer', () => {
  const bytes = Buffer.from(written((writer) => writeResumePoint(writer, resumePoint('a', '', 3, '4/2'))))
  expect(bytes.toString('hex')).toBe('03040202016100')
  const reader = new ByteReader()
  reader.reset(bytes)
  const point = readResumePoint(reader)
  bytes.fill(0)
  expect(point).toEqual({
    added: 3,
    newest: { number: 4, term: 2 },
    after: Uint8Array.of(1, 97),
    upTo: new Uint8Array(),
  })
})
