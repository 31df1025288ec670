import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { ErrorReply, encodeCommand, type Reply, ReplyReader } from './resp.js'

function read(bytes: Buffer, chunkBytes = bytes.length): Reply[] {
  const replies: Reply[] = []
  const reader = new ReplyReader((reply) => replies.push(reply))
  for (let at = 0; at < bytes.length; at += chunkBytes) reader.add(bytes.subarray(at, at + chunkBytes))
  return replies
}

test('replies are the same wherever the bytes are cut', () => {
  const bytes = Buffer.from(
    '+OK\r\n*3\r\n*0\r\n:-1\r\n*2\r\n$4\r\n\r\n\r\n\r\n$0\r\n\r\n-ERR é\r\n:9007199254740991\r\n',
  )
  const expected = ['OK', [[], -1, [Buffer.from('\r\n\r\n'), Buffer.alloc(0)]], new ErrorReply('ERR é'), 2 ** 53 - 1]
  for (let chunkBytes = 1; chunkBytes <= bytes.length; chunkBytes++) expect(read(bytes, chunkBytes)).toEqual(expected)
})

test('a command is an array of the bytes of its arguments', async () => {
  await fc.assert(
    fc.property(fc.array(fc.oneof(fc.string({ unit: 'binary' }), fc.maxSafeNat(), fc.uint8Array())), (args) => {
      const expected = args.map((arg) => Buffer.from(typeof arg === 'number' ? String(arg) : arg))
      expect(read(Buffer.from(encodeCommand(args)))).toEqual([expected])
    }),
  )
})

test.each(['HTTP/1.1 400\r\n', '$999999999999\r\n', '$-2\r\n', '*1\r\n'.repeat(9), '+'.repeat(70_000)])(
  'what no node sends is refused (%#)',
  (text) => expect(() => read(Buffer.from(text))).toThrow('not in the Redis protocol'),
)
