import { expect, test } from 'vitest'
import { deliver } from '../testing/deliver.js'
import { FrameStream, frameLength } from './frame-stream.js'

test('frames stay whole when the buffer of the socket is used again, however the reads are cut', () => {
  const frames = [1, 300, 5].map((length) => Buffer.alloc(length, length))
  const bytes = Buffer.concat(frames.flatMap((frame) => [frameLength(frame), frame]))
  for (let readBytes = 1; readBytes <= bytes.length; readBytes++) {
    const received: Uint8Array[] = []
    const stream = new FrameStream((frame) => received.push(Buffer.from(frame)))
    for (let at = 0; at < bytes.length; at += readBytes)
      deliver(bytes.subarray(at, at + readBytes), (chunk) => stream.push(chunk as Buffer))
    expect(received.map((frame) => Buffer.from(frame))).toEqual(frames)
  }
})
