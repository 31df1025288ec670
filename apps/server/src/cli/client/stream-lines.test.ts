import { Readable } from 'node:stream'
import { expect, test } from 'vitest'
import { streamLines } from './stream-lines.js'

test.each(['', '\n'])('lines end only at a line feed, however the bytes arrive (last line end: %j)', async (end) => {
  const lines = ['"a\u2028b\u2029c"', '', 'é😀']
  const bytes = Buffer.from(lines.join('\n') + end)
  for (let cut = 0; cut <= bytes.length; cut++) {
    const stream = Readable.from([bytes.subarray(0, cut), bytes.subarray(cut)], { objectMode: false })
    expect(await Array.fromAsync(streamLines(stream))).toEqual(lines)
  }
})
