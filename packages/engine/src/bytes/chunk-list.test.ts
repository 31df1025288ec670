import { expect, test } from 'vitest'
import { joinedChunkBytes, pushChunk } from './chunk-list.js'

const bytes = Buffer.from(Array.from({ length: 100_000 }, (_, i) => i % 251))

test.each([[[1]], [[0, 1]], [[7, 3, 1]], [[1, 5000]], [[4095, 1000, 300, 100, 30, 10, 3, 1]]])(
  'a stream that is cut into %j bytes takes few buffers',
  (sizes) => {
    const chunks: Buffer[] = []
    let most = 0
    for (let at = 0, i = 0; at < bytes.length; at += sizes[i++ % sizes.length]!) {
      pushChunk(chunks, bytes.subarray(at, at + sizes[i % sizes.length]!))
      most = Math.max(most, chunks.length)
    }
    expect(most).toBeLessThan(bytes.length / joinedChunkBytes + 13)
    expect(Buffer.concat(chunks).equals(bytes)).toBe(true)
  },
)

test('long chunks are not copied', () => {
  const chunks: Buffer[] = [bytes]
  pushChunk(chunks, bytes)
  expect(chunks.map((chunk) => chunk === bytes)).toEqual([true, true])
})
