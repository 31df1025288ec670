import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { editedText, shownText } from './edited-text.js'

test('an edit keeps the line ends around it, and new ones are like the first', () => {
  expect(editedText('a\r\nb\nc\rd', 'a\nB\nc\nd')).toBe('a\r\nB\nc\rd')
  expect(editedText('a\r\nb', 'a\nb\nc')).toBe('a\r\nb\r\nc')
  expect(editedText('a\r\nb\r\n', 'ab\n')).toBe('ab\r\n')
})

test('the result is shown as it was typed, and without an edit it is the same', async () => {
  const text = fc.string({ unit: fc.constantFrom('a', 'b', '\r', '\n'), maxLength: 8 })
  await fc.assert(
    fc.property(text, text.map(shownText), (before, typed) => {
      expect(shownText(editedText(before, typed))).toBe(typed)
      expect(editedText(before, shownText(before))).toBe(before)
    }),
    { numRuns: 1000 },
  )
})
