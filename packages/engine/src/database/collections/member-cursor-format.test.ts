import { expect, test } from 'vitest'
import { decodeMemberCursor, encodeMemberCursor } from './member-cursor-format.js'

test('a cursor of version 1 keeps its bytes', () => {
  const text = Buffer.from('0109010201000002006162', 'hex').toString('base64url')
  const cursor = { tag: 9, isReverse: true, skip: 258, anchor: Buffer.from('ab') }
  expect(decodeMemberCursor(text)).toEqual(cursor)
  expect(encodeMemberCursor(cursor)).toBe(text)
})
