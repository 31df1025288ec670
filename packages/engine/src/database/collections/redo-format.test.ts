import assert from 'node:assert/strict'
import { expect, test } from 'vitest'
import { viewOf } from '../../bytes/bytes.js'
import { SeededRandom } from '../../testing/index.js'
import { pageKey, pagesPrefix } from './collection-format.js'
import {
  applyEdits,
  beginRedo,
  edits,
  encodeEdits,
  hasRedoMark,
  isRedoKey,
  redoBytesMax,
  redoKey,
} from './redo-format.js'

/** Both pages lie among other bytes. */
function editsFor(before: Buffer, after: Buffer): Buffer | undefined {
  const [old, bytes] = [before, after].map((page) => Buffer.concat([Buffer.from('<<<'), page, Buffer.from('>>>>')]))
  const length = encodeEdits(viewOf(old!), 3, before.length, { bytes: bytes!, view: viewOf(bytes!) }, 3, after.length)
  return length > redoBytesMax ? undefined : Buffer.from(edits.subarray(0, length))
}

function applied(page: Buffer, appended: Buffer, writtenFor = page): Buffer {
  const start = Buffer.concat([Buffer.alloc(2), writtenFor])
  const redo = Buffer.concat([start.subarray(0, beginRedo(start, 0, 2, start.length)), appended])
  const bytes = Buffer.concat([page, Buffer.alloc(redoBytesMax)])
  return bytes.subarray(0, applyEdits(bytes, page.length, Buffer.concat([Buffer.of(9), redo]), 1, redo.length + 1))
}

test.each([
  ['abcdefghijkl', ''],
  ['abcdeXYfghijkl', '\x05\x00\x02XY'],
  ['abcdefghijkll', '\x0c\x00\x01l'],
  ['abcjkl', '\x03\x06\x00'],
  ['XbcdYfghijkl', '\x00\x05\x05XbcdY'],
  ['XbcdeYghijkZ', '\x00\x01\x01X\x05\x01\x01Y\x0b\x01\x01Z'],
  ['abcdefghijXl', '\x0a\x01\x01X'],
  [`${'x'.repeat(252)}abcdefghijkl`, `\x00\x00\xfc\x01${'x'.repeat(252)}`],
  [`${'x'.repeat(253)}abcdefghijkl`, undefined],
])('the edits that turn abcdefghijkl into %s', (after, expected) => {
  expect(editsFor(Buffer.from('abcdefghijkl'), Buffer.from(after))?.toString('latin1')).toBe(expected)
})

test('edits that are appended to each other give the last page', () => {
  const random = new SeededRandom(1)
  const bytesOf = (length: number): Buffer => Buffer.from(Array.from({ length }, () => random.below(3)))
  for (let round = 0; round < 500; round++) {
    const base = bytesOf(random.below(400))
    for (let page = base, redo = Buffer.alloc(0); ;) {
      const [at, removed] = [random.below(page.length + 1), random.below(30)]
      const added = bytesOf(random.chance(0.5) ? removed : random.below(30))
      const next = Buffer.concat([page.subarray(0, at), added, page.subarray(at + removed)])
      redo = Buffer.concat([redo, editsFor(page, next)!])
      if (redo.length + 2 > redoBytesMax) break
      assert.deepEqual(applied(base, redo), next)
      page = next
    }
  }
})

test.each(['\x03\x02\x00', '\x00\x00\x02a', '\x00', `\x00\x00\xfb\x01${'x'.repeat(251)}`])(
  'an edit beyond its page or record is damage: %j',
  (redo) => expect(() => applied(Buffer.from('abcd'), Buffer.from(redo, 'latin1'))).toThrow('does not fit its page'),
)

test('the redo record of another version of the page is damage', () => {
  expect(() => applied(Buffer.from('abcd'), Buffer.alloc(0), Buffer.from('abce'))).toThrow('does not fit its page')
})

test('a redo record follows its page, whose mark no entry begins with', () => {
  const prefix = pagesPrefix(Buffer.from('key'), Buffer.alloc(8))
  expect(redoKey(prefix, 300).subarray(prefix.length)).toEqual(Buffer.of(0xac, 2, 0))
  expect([redoKey(prefix, 300), pageKey(prefix, 300), pageKey(prefix, 0)].map(isRedoKey)).toEqual([true, false, false])
  const bytes = Buffer.of(0, 0, 0x80, 0, 0x80, 1)
  expect([0, 2, 4].map((at) => hasRedoMark(bytes, at, at + 2))).toEqual([false, true, false])
  expect(hasRedoMark(bytes, 2, 3)).toBe(false)
})
