import * as fc from 'fast-check'
import { describe, expect, onTestFinished, test, vi } from 'vitest'
import { compareBytes, viewOf } from '../../bytes/bytes.js'
import { hashKey } from '../../bytes/key-hash.js'
import { CorruptionError } from '../../errors/errors.js'
import { kindDelete, kindPut, RecordView } from '../../log/record.js'
import { framesStart, readSegmentHeader, readWatermark } from '../../log/segment-format.js'
import { checkFramesOf, walkFrames } from '../../log/segment-frames.js'
import { readRecord } from '../../log/segment-record.js'
import { PowerCutStorage } from '../../testing/power-cut-storage.js'
import { Memtable } from './memtable.js'
import { RunMerge } from './memtable-sort.js'

const salt = 0xfeedbeef
const bytes = (text: string) => new Uint8Array(Buffer.from(text))
const text = (source: Uint8Array, start: number, end: number) => Buffer.from(source.subarray(start, end)).toString()

function create(capacity = 1 << 20) {
  const disk = new PowerCutStorage({ mapped: true })
  disk.makeDirectory('/d')
  const file = disk.createSegment('/d/1', capacity)
  return { disk, file, memtable: Memtable.create(1, file, salt) }
}

function put(
  memtable: Memtable,
  key: Uint8Array,
  value: string,
  sequence: number,
  kind = kindPut,
  times = { expiresAt: 0, stamp: 0 },
): void {
  const data = bytes(value)
  const hash = hashKey(key, 0, key.length)
  const { expiresAt, stamp } = times
  memtable.put(hash, key, 0, key.length, data, 0, data.length, kind, expiresAt, 0, stamp, sequence)
}

function find(memtable: Memtable, key: Uint8Array, sequenceMax = Infinity): string | undefined {
  const found = new RecordView()
  if (!memtable.find(hashKey(key, 0, key.length), key, 0, key.length, sequenceMax, found)) return undefined
  return found.kind === kindDelete ? 'deleted' : text(found.valueBytes, found.valueStart, found.valueEnd)
}

/** Returns `[key, value, sequence]` of all records, and checks the order of each cursor. */
function ordered(memtable: Memtable) {
  const all: [string, string, number][] = []
  for (const cursor of memtable.cursors()) {
    let before: { key: Uint8Array; sequence: number } | undefined
    for (cursor.first(); cursor.valid; cursor.next()) {
      const key = cursor.keyBytes.slice(cursor.keyStart, cursor.keyEnd)
      if (before !== undefined) {
        const order = compareBytes(before.key, key)
        expect(order < 0 || (order === 0 && before.sequence > cursor.sequence)).toBe(true)
      }
      before = { key, sequence: cursor.sequence }
      all.push([
        Buffer.from(key).toString('latin1'),
        text(cursor.valueBytes, cursor.valueStart, cursor.valueEnd),
        cursor.sequence,
      ])
    }
  }
  return all.sort((a, b) => a[2] - b[2])
}

test('finds the newest record of a key at or below a sequence', () => {
  const { memtable } = create()
  for (let i = 1; i <= 300; i++) put(memtable, bytes(`key ${i % 10}`), `value ${i}`, i)
  put(memtable, bytes('key 3'), '', 301, kindDelete)
  expect(find(memtable, bytes('key 3'))).toBe('deleted')
  expect(find(memtable, bytes('key 3'), 300)).toBe('value 293')
  expect(find(memtable, bytes('key 3'), 13)).toBe('value 13')
  expect(find(memtable, bytes('key 3'), 2)).toBeUndefined()
  expect(find(memtable, bytes('key 10'))).toBeUndefined()
  expect([memtable.keys, memtable.smallestSequence, memtable.largestSequence]).toEqual([10, 1, 301])
})

test('cursors are in order, however often they are made, with keys that are hard to sort', async () => {
  const key = fc.oneof(
    fc.uint8Array({ minLength: 1, maxLength: 12 }),
    fc.array(fc.constantFrom(0, 1, 255), { minLength: 1, maxLength: 9 }).map((parts) => Uint8Array.from(parts)),
    fc.nat(40).map((n) => new Uint8Array(n + 1)),
    fc.nat(40).map((n) => bytes(`${'same start '.repeat(10)}${n}`)),
  )
  await fc.assert(
    fc.property(fc.array(fc.tuple(key, fc.boolean()), { maxLength: 300, size: 'max' }), (puts) => {
      const { memtable } = create()
      const expected: [string, string, number][] = []
      for (const [i, [each, shouldSort]] of puts.entries()) {
        put(memtable, each, `${i}`, i + 1)
        expected.push([Buffer.from(each).toString('latin1'), `${i}`, i + 1])
        if (shouldSort && i % 7 === 0) ordered(memtable)
      }
      expect(ordered(memtable)).toEqual(expected)
    }),
    { numRuns: 60 },
  )
})

describe('an open frame', () => {
  test('can be removed in part or whole, and leaves nothing behind', () => {
    const { memtable } = create()
    for (let i = 1; i <= 20; i++) put(memtable, bytes(`key ${i}`), `old ${i}`, i)
    const before = { keys: ordered(memtable), end: memtable.end }
    memtable.openFrame()
    for (let i = 21; i <= 30; i++) put(memtable, bytes(`key ${i - 15}`), `new ${i}`, i)
    const kept = memtable.openRecordCount
    put(memtable, bytes('key 6'), 'newer', 31)
    put(memtable, bytes('other'), 'newer', 32)
    memtable.rollBack(kept)
    expect([find(memtable, bytes('key 6')), find(memtable, bytes('other'))]).toEqual(['new 21', undefined])
    expect(memtable.largestSequence).toBe(30)
    memtable.rollBack(0)
    memtable.abortFrame()
    expect(find(memtable, bytes('key 6'))).toBe('old 6')
    expect({ keys: ordered(memtable), end: memtable.end }).toEqual(before)
    expect(memtable.largestSequence).toBe(20)
    put(memtable, bytes('other'), 'again', 21)
    expect(find(memtable, bytes('other'))).toBe('again')
  })

  test('writes nothing if it is empty', () => {
    const { memtable } = create()
    memtable.openFrame()
    memtable.commitFrame()
    expect(memtable.isEmpty).toBe(true)
  })
})

describe('recovery', () => {
  const recover = (memtable: Memtable) =>
    Memtable.replay(1, memtable.file, salt, { generation: 0, syncedEnd: framesStart }, memtable.file.capacity)

  test('finds the records of whole frames, and the seal', () => {
    const { memtable } = create()
    put(memtable, bytes('a'), '1', 1)
    memtable.openFrame()
    put(memtable, bytes('b'), '2', 2)
    put(memtable, bytes('c'), '3', 3)
    expect(ordered(recover(memtable).memtable)).toHaveLength(1)
    memtable.commitFrame()
    const half = recover(memtable)
    expect([ordered(half.memtable), half.walk.sealed, half.walk.end]).toEqual([ordered(memtable), false, memtable.end])
    memtable.seal()
    const complete = recover(memtable)
    expect([ordered(complete.memtable), complete.walk.sealed, complete.walk.end]).toEqual([
      ordered(memtable),
      true,
      memtable.end,
    ])
    expect(complete.memtable.hasRoom(8)).toBe(false)
  })

  test('stops before a frame with a flipped bit', () => {
    const { memtable } = create(8192)
    const ends: number[] = []
    for (let i = 1; i <= 20; i++) {
      put(memtable, bytes(`key ${i}`), `value ${i}`, i)
      ends.push(memtable.end)
    }
    for (let at = framesStart; at < memtable.end; at++) {
      memtable.bytes[at]! ^= 0x40
      const records: number[] = []
      const walk = walkFrames(memtable, salt, 'x', memtable.end, (offset) => records.push(offset))
      const complete = ends.filter((end) => end <= at).length
      // The padding between frames is not covered by any checksum.
      const paddedTo = ends.find((end) => end > at)!
      expect(records.length === complete || (paddedTo - at < 8 && records.length === 20), `byte ${at}`).toBe(true)
      expect(walk.sealed).toBe(false)
      memtable.bytes[at]! ^= 0x40
    }
  })

  test('reports a record that reaches beyond its frame as damage, even with a valid checksum', () => {
    const { memtable } = create(8192)
    memtable.openFrame()
    put(memtable, bytes('key'), 'value', 1)
    memtable.view.setUint16(framesStart + 12 + 2, 60_000, true)
    memtable.commitFrame()
    expect(() => walkFrames(memtable, salt, 'x', 8192, () => {})).toThrow(CorruptionError)
  })
})

test('header and watermark are read as they were written, and damage to them is noticed', () => {
  const { memtable, file } = create(8192)
  const view = viewOf(file.bytes)
  expect(readSegmentHeader(view, file.bytes, 'x', 1)).toEqual({ fileNumber: 1, salt })
  expect(() => readSegmentHeader(view, file.bytes, 'x', 2)).toThrow('its header says that it is segment 1')
  expect(readSegmentHeader(viewOf(new Uint8Array(8192)), new Uint8Array(8192), 'x', 1)).toBeUndefined()
  for (let i = 1; i <= 5; i++) {
    put(memtable, bytes('key'), `${i}`, i)
    memtable.markSynced(memtable.end)
    expect(readWatermark(view, file.bytes, salt)).toEqual({ generation: i, syncedEnd: memtable.end })
  }
  const [older, newest] = [memtable.end - 40, memtable.end]
  // Corrupt the newest copy of the watermark, the fsynced offset in the segment header. The previous copy must then be
  // used.
  file.bytes[64 + 64 * (5 & 1)]! ^= 1
  const { generation, syncedEnd } = readWatermark(view, file.bytes, salt)
  expect(generation).toBe(4)
  expect(syncedEnd).toBeLessThan(newest)
  expect(syncedEnd).toBeGreaterThanOrEqual(older - 8)
  for (let at = 0; at < 32; at++) {
    file.bytes[at]! ^= 1
    expect(() => readSegmentHeader(view, file.bytes, 'x', 1)).toThrow(CorruptionError)
    file.bytes[at]! ^= 1
  }
})

/**
 * Version 1 segment frames as the first release wrote them: a plain put, one with an expiry, one with a write time, one
 * with both, and a delete.
 */
const goldenFrames =
  'W4D9ZyQAAAABAAAAAAAFAAgAAAAAAAAAAQAAAAAAAABwbGFpbm5vIHRpbWVzAAAAeRU62SQAAAABAAAAAgAHAAEAAAAAAAAAAgAAAAAAAAAAAIAzDaZ7QmV4cGlyZXN4UAjDMiQAAAABAAAABAAHAAIAAAAAAAAAAwAAAAAAAAAAbFDEoAFzdGFtcGVkeXoAGgDdbSgAAAABAAAABgAEAAAAAAAAAAAABAAAAAAAAAAAAAAAAADwP////////2JvdGgAAAAAAABXq8VGHAAAAAEAAAABAAUAAAAAAAwQAAAFAAAAAAAAAHBsYWluAAAA'

test('frames of version 1 are still read, and written with the same bytes', () => {
  const { memtable } = create(16_384)
  const cases: [string, string, number, { expiresAt: number; stamp: number }][] = [
    ['plain', 'no times', kindPut, { expiresAt: 0, stamp: 0 }],
    ['expires', 'x', kindPut, { expiresAt: 1_900_000_000_000, stamp: 0 }],
    ['stamped', 'yz', kindPut, { expiresAt: 0, stamp: 1_790_000_000_000 }],
    ['both', '', kindPut, { expiresAt: 1, stamp: 2 ** 48 - 1 }],
    ['plain', '', kindDelete, { expiresAt: 0, stamp: 0 }],
  ]
  for (const [i, [key, value, kind, times]] of cases.entries()) put(memtable, bytes(key), value, i + 1, kind, times)
  const frames = memtable.bytes.slice(framesStart, memtable.end)
  expect(Buffer.from(frames).toString('base64')).toBe(goldenFrames)
  const found = new RecordView()
  const offsets: number[] = []
  walkFrames(memtable, salt, 'x', memtable.end, (offset) => offsets.push(offset))
  for (const [i, [key, value, kind, times]] of cases.entries()) {
    readRecord(memtable, offsets[i]!, found)
    expect(text(found.keyBytes, found.keyStart, found.keyEnd)).toBe(key)
    expect(text(found.valueBytes, found.valueStart, found.valueEnd)).toBe(value)
    expect({ ...found }).toMatchObject({ kind, sequence: i + 1, ...times })
  }
})

test('checking the frames of some records finds damage in these frames, and ignores damage in others', () => {
  const { memtable } = create()
  for (let i = 0; i < 4; i++) put(memtable, bytes(`key ${i % 2}`), `value ${i}`, i + 1)
  const offsets: number[] = []
  walkFrames(memtable, salt, '/d/1', memtable.end, (offset) => offsets.push(offset))
  const check = (...kept: number[]) =>
    checkFramesOf(
      memtable,
      salt,
      '/d/1',
      memtable.end,
      Uint32Array.from(kept, (i) => offsets[i]!),
    )
  expect(check(0, 1, 2, 3)).toBe(4)
  memtable.bytes[offsets[1]! + 30]! ^= 1
  expect(check(2, 3)).toBe(4)
  expect(() => check(1, 3)).toThrow(CorruptionError)
  // Corrupt a frame's length field, which is needed to find the next frame.
  memtable.bytes[offsets[0]! - 7]! ^= 0x40
  expect(() => check(2, 3)).toThrow(CorruptionError)
})

test('a cursor gets to the next key past any number of older versions', () => {
  const { memtable } = create()
  const counts = Array.from({ length: 40 }, (_, i) => i + 1)
  let sequence = 0
  for (const count of counts) for (let i = 1; i <= count; i++) put(memtable, Uint8Array.of(count), `${i}`, ++sequence)
  const cursor = memtable.cursors()[0]!
  const newest: number[] = []
  for (cursor.first(); cursor.valid; cursor.nextKey())
    newest.push(Number(text(cursor.valueBytes, cursor.valueStart, cursor.valueEnd)))
  expect(newest).toEqual(counts)
})

test('long merges of sorted runs are spread over many scans, which see all records meanwhile', () => {
  const { memtable } = create(4 << 20)
  const step = vi.spyOn(RunMerge.prototype, 'step')
  onTestFinished(() => step.mockRestore())
  for (let sequence = 1; sequence <= 9000; sequence++) {
    put(memtable, bytes(`key${(sequence * 7919) % 5003}`), 'v', sequence)
    if (sequence % 4 !== 0) continue
    step.mockClear()
    expect(memtable.cursors().length).toBeLessThan(20)
    expect(step.mock.calls.reduce((merged, [, count]) => merged + count, 0)).toBeLessThan(1000)
    // The longest merges are in progress just after 4,096 and 8,192 records.
    if (sequence % 4096 < 40 && sequence % 8 === 0)
      expect(new Set(ordered(memtable).map(([, , each]) => each)).size).toBe(sequence)
  }
})

test.each([false, true])(
  'many seeks in a run find what a linear search does (a key was damaged for a while: %s)',
  (isDamaged) => {
    const { memtable } = create()
    const keyOf = (i: number) => `a long prefix of group ${i % 3}, and then ${(i * 7919) % 701}`
    const keys = Array.from({ length: 3000 }, (_, i) => keyOf(i % 1500))
    for (const [i, key] of keys.entries()) put(memtable, bytes(key), 'v', i + 1)
    const sorted = keys.toSorted()
    const cursor = memtable.cursors()[0]!
    cursor.first()
    const { keyStart } = cursor
    if (isDamaged) memtable.bytes[keyStart]! += 9
    const seek = () => cursor.seek(bytes('a'), 0, 1)
    for (let i = 0; i < 500; i++)
      if (isDamaged) expect(seek).toThrow('is damaged')
      else seek()
    if (isDamaged) memtable.bytes[keyStart]! -= 9
    for (const key of ['', 'z', ...Array.from({ length: 700 }, (_, i) => keyOf(5 * i))]) {
      cursor.seek(bytes(key), 0, key.length)
      const next = sorted.find((each) => each >= key)
      expect(cursor.valid ? cursor.sequence : undefined).toBe(next && keys.lastIndexOf(next) + 1)
    }
  },
)
