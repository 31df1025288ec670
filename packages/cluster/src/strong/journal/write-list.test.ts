import { expect, test } from 'vitest'
import type { Replica } from './replica.js'
import { WriteCursor, WriteListBuilder } from './write-list.js'

function writesOf(list: Uint8Array): object[] {
  const writes: object[] = []
  const text = (start: number, end: number) => Buffer.from(list.subarray(start, end)).toString()
  for (const cursor = new WriteCursor().begin(list); cursor.next();) {
    const { keyStart, keyEnd, valueStart, valueEnd, isDelete, expiresAt, tag, stamp } = cursor
    const key = text(keyStart, keyEnd)
    writes.push(isDelete ? { key } : { key, value: text(valueStart, valueEnd), expiresAt, tag, stamp })
  }
  return writes
}

test('the writes of an entry keep their expiry and type in a snapshot, and get the time of the entry', () => {
  const bytes = Buffer.from('abc')
  const entry = new WriteListBuilder()
  entry.put(bytes, 0, 1, bytes, 1, 3, 1_800_000_000_000, 2)
  entry.delete(bytes, 1, 2)
  entry.put(bytes, 2, 3, bytes, 0, 0, 0, 3, 17)
  const snapshot = new WriteListBuilder()
  snapshot.addEntry(entry.copy(), 99)
  expect(writesOf(snapshot.copy())).toEqual([
    { key: 'a', value: 'bc', expiresAt: 1_800_000_000_000, tag: 2, stamp: 99 },
    { key: 'b' },
    { key: 'c', value: '', expiresAt: 0, tag: 3, stamp: 17 },
  ])
})

// Entries that are adjacent in memory are applied as one store write. If the nodes of a simulation shared their entry
// buffers, the result of a run would therefore depend on earlier runs.
test('where an entry lies does not depend on the entries of other nodes in the process', () => {
  const replica = { partition: 0, journal: { last: 0 }, commit: 0 } as Replica
  const [one, other] = [new WriteListBuilder(), new WriteListBuilder()]
  const [first, between, second] = [one, other, one].map((builder) => builder.entry(replica, 1, 1, false))
  expect([second!.number, second!.follows(first!), second!.follows(between!)]).toEqual([1, true, false])
  expect([first!.from, between!.from, second!.bytes === first!.bytes && second!.from === first!.to]).toEqual([
    0,
    0,
    true,
  ])
})

test('a write list has the bytes of docs/internals/cluster/strong-formats.md', () => {
  const list = new WriteListBuilder()
  const bytes = Buffer.from('-abc-')
  list.put(bytes, 1, 2, bytes, 2, 4, 0, 0)
  list.delete(bytes, 2, 4)
  list.put(bytes, 3, 4, bytes, 0, 0, 2 ** 32 + 5, 15, 7)
  const hex = '00 0100 02000000 61 6263  01 0200 6263  f6 0100 00000000 0500000001000000 0700000000000000 63'
  expect([list.count, list.length, Buffer.from(list.copy()).toString('hex')]).toEqual([3, 39, hex.replaceAll(' ', '')])
  list.cut(10, 1)
  expect([list.count, writesOf(list.take()), list.count, list.length]).toEqual([
    1,
    [{ key: 'a', value: 'bc', expiresAt: 0, tag: 0, stamp: 0 }],
    0,
    0,
  ])
})

test('a cursor reads long keys and values, all bytes of its numbers, and knows the last write', () => {
  const list = new WriteListBuilder()
  const long = new Uint8Array(0x01_0203)
  list.put(long, 0, 0x0102, long, 0, long.length, 0x1f_fefd_fcfb_faf9, 3, 0x01_0203_8405_0607)
  list.delete(long, 0, 1)
  const cursor = new WriteCursor().begin(list.copy())
  const next = () => [
    cursor.next(),
    cursor.keyEnd - cursor.keyStart,
    cursor.valueEnd - cursor.valueStart,
    cursor.expiresAt,
    cursor.stamp,
    cursor.isLast,
  ]
  expect([next(), next(), cursor.next()]).toEqual([
    [true, 0x0102, 0x01_0203, 0x1f_fefd_fcfb_faf9, 0x01_0203_8405_0607, false],
    [true, 1, 0, 0, 0, true],
    false,
  ])
})

test.each([
  ['an empty key', '010000'],
  ['a key beyond the end', '01020061'],
  ['a value beyond the end', '000100020000006162'],
])('a write with %s is malformed', (_, hex) => {
  expect(() => new WriteCursor().begin(Buffer.from(hex, 'hex')).next()).toThrow(
    'a write extends beyond the end of its entry',
  )
})

test('only the wanted writes of an entry are added', () => {
  const bytes = Buffer.from('abc')
  const entry = new WriteListBuilder()
  for (const at of [0, 1, 2]) entry.delete(bytes, at, at + 1)
  const list = new WriteListBuilder()
  list.addEntry(entry.copy(), 1, (write) => write.bytes[write.keyStart] !== 98)
  expect(writesOf(list.copy())).toEqual([{ key: 'a' }, { key: 'c' }])
})

test.each([
  [1, true],
  [20_000, true],
  [32_768 - 38, true],
  [32_768 - 37, false],
])('sealed entries with a value of %i bytes keep their writes, and share a buffer: %s', (length, isShared) => {
  const list = new WriteListBuilder()
  const sealed = [1, 2].map((fill) => {
    const value = new Uint8Array(length).fill(fill)
    list.put(value, 0, 1, value, 0, length, 0, 0)
    return { entry: list.seal(0, false).toEntry(), writes: Uint8Array.from(list.take()) }
  })
  const [first, second] = sealed.map(({ entry }) => entry)
  expect(sealed.map(({ entry }) => entry.writes)).toEqual(sealed.map(({ writes }) => writes))
  expect([first!.bytes === second!.bytes, first!.to, second!.from]).toEqual([
    isShared,
    (length + 45) & ~7,
    isShared ? first!.to : 0,
  ])
})
