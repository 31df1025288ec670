import { expect, test } from 'vitest'
import { ByteReader } from './byte-reader.js'
import { type FrameHeader, frameHeaderBytes, messageHeaderBytes, readFrameHeader } from './frame-format.js'
import { MalformedFrameError } from './malformed-frame-error.js'
import { Outbox, PeerQueue } from './outbox.js'

const header: FrameHeader = { clusterLow: 1, clusterHigh: 2, member: 3, incarnation: 4, epoch: 6 }

function setUp(bytesMax = 10_000) {
  const frames: Uint8Array[] = []
  const outbox = new Outbox({ ...header }, bytesMax)
  const queue = new PeerQueue('00')
  const push = (value: number, afterSync: boolean) => {
    const writer = outbox.begin(queue, 40, 1, afterSync)
    writer?.u8(value)
    if (writer !== undefined) outbox.end()
    return writer !== undefined
  }
  const flush = (durableLsn: number) => {
    frames.length = 0
    outbox.flush(durableLsn, { send: (_, frame) => frames.push(frame) })
    return frames.map(valuesIn)
  }
  return { outbox, push, flush, frames }
}

function valuesIn(frame: Uint8Array): number[] {
  const reader = new ByteReader()
  const into = { ...header }
  readFrameHeader(frame, reader, into)
  expect(into).toMatchObject({ clusterLow: 1, clusterHigh: 2, member: 3, incarnation: 4, epoch: 6 })
  const values: number[] = []
  while (reader.remaining > 0) {
    expect(reader.u8()).toBe(40)
    expect(reader.u32()).toBe(1)
    values.push(reader.u8())
  }
  return values
}

test('a flush sends one frame; messages that wait for a sync are sent in order, once their ticket is durable', () => {
  const { outbox, push, flush } = setUp()
  push(1, false)
  push(2, true)
  push(3, false)
  outbox.mark(10)
  expect(flush(9)).toEqual([[1, 3]])
  push(4, true)
  outbox.mark(12)
  expect(flush(9)).toEqual([])
  push(5, false)
  expect(flush(10)).toEqual([[5, 2]])
  expect(flush(11)).toEqual([])
  expect(flush(12)).toEqual([[4]])
  expect(flush(99)).toEqual([])
})

test('a message that can wait is refused while much waits, and leaves room for others', () => {
  const { outbox } = setUp(10_000)
  const queue = new PeerQueue('00')
  const add = (bytes: number, canWait: boolean) => {
    const writer = outbox.begin(queue, 40, bytes, false, canWait)
    writer?.bytes(new Uint8Array(bytes))
    if (writer !== undefined) outbox.end()
    return writer !== undefined
  }
  expect(add(4000, true)).toBe(true)
  expect(add(1, true)).toBe(false)
  expect(add(4000, false)).toBe(true)
})

test('messages for a peer that takes nothing wait, and are one frame when it does', () => {
  const outbox = new Outbox({ ...header }, 10_000)
  const queue = new PeerQueue('00')
  const frames: Uint8Array[] = []
  let isFull = true
  for (let i = 0; i < 3; i++) {
    outbox.begin(queue, 40, 0, i === 1)
    outbox.end()
    outbox.mark(1)
    isFull = i < 2
    outbox.flush(1, { send: (_, frame) => frames.push(frame), isFull: () => isFull })
    expect(frames).toHaveLength(i === 2 ? 1 : 0)
  }
  expect(frames[0]).toHaveLength(frameHeaderBytes + 3 * messageHeaderBytes)
})

test('a full queue drops further messages and counts them', () => {
  const { outbox, push } = setUp(200)
  let accepted = 0
  for (let i = 0; i < 100; i++) if (push(i, i % 2 === 0)) accepted++
  expect(accepted).toBeGreaterThan(10)
  expect(accepted).toBeLessThan(30)
  expect(outbox.dropped).toBe(100 - accepted)
})

test('a frame with any damaged or missing byte is refused', () => {
  const { push, flush, frames } = setUp()
  push(1, false)
  push(2, false)
  flush(0)
  const frame = frames[0]!
  for (let i = 0; i < frame.length * 8; i++) {
    const damaged = Uint8Array.from(frame)
    damaged[i >>> 3]! ^= 1 << (i & 7)
    expect(() => readFrameHeader(damaged, new ByteReader(), { ...header })).toThrow(MalformedFrameError)
  }
  for (let end = 0; end < frame.length; end++)
    expect(() => readFrameHeader(frame.subarray(0, end), new ByteReader(), { ...header })).toThrow(MalformedFrameError)
})

test('a long message may wait for a sync, and keeps its place until it is sent', () => {
  const outbox = new Outbox({ ...header }, 10_000)
  const queue = new PeerQueue('00')
  const push = (bytes: number, afterSync: boolean) => {
    const writer = outbox.begin(queue, 40, bytes, afterSync)
    writer?.bytes(new Uint8Array(bytes))
    if (writer !== undefined) outbox.end()
    return writer !== undefined
  }
  const flush = (durableLsn: number) => {
    let bytes = 0
    outbox.flush(durableLsn, { send: (_, frame) => (bytes += frame.length - frameHeaderBytes - messageHeaderBytes) })
    return bytes
  }
  push(10, true)
  outbox.mark(1)
  expect([push(20_000, true), push(20_000, true), push(20_000, false)]).toEqual([true, false, false])
  outbox.mark(2)
  expect([flush(1), push(20_000, false), push(4000, false), flush(1)]).toEqual([10, false, true, 4000])
  expect([flush(2), push(20_000, true)]).toEqual([20_000, true])
})

test('one message that is longer than the room waits besides the others, if it fits into a frame', () => {
  const outbox = new Outbox({ ...header }, 10_000)
  const queue = new PeerQueue('00')
  const push = (bytes: number) => {
    const writer = outbox.begin(queue, 40, bytes, false)
    writer?.bytes(new Uint8Array(bytes))
    if (writer !== undefined) outbox.end()
    return writer !== undefined
  }
  expect([4000, 20_000, 20_000, 4000, 4000].map(push)).toEqual([true, true, false, true, false])
  outbox.flush(0, { send: () => {} })
  expect(push(512 << 20)).toBe(false)
  expect(push(32 << 20)).toBe(true)
})
