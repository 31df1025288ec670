import { expect, test } from 'vitest'
import { encodeCommand, stringsIn } from './resp-client.js'

test('a command is an array of bulk strings, its lengths in bytes', () => {
  expect(encodeCommand(['SET', 'é', Buffer.from([0, 255])])).toEqual(
    Buffer.from('*3\r\n$3\r\nSET\r\n$2\r\n\xc3\xa9\r\n$2\r\n\x00\xff\r\n', 'latin1'),
  )
})

test('the strings of a reply', () => {
  expect(stringsIn('*3\r\n$1\r\n0\r\n*2\r\n$4\r\na\r\nb\r\n$0\r\n\r\n$-1\r\n')).toEqual(['0', 'a\r\nb', '', null])
  expect(() => stringsIn('*2\r\n$5\r\nab')).toThrow('not a whole reply')
})
