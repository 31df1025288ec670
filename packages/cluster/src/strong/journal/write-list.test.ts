import { expect, test } from 'vitest'
import type { Replica } from './replica.js'
import { WriteCursor, WriteListBuilder } from './write-list.js'

function writesOf(list: Uint8Array): object[] {
  const writes: object[] = []
  const text = (start: number, end: number) => Buffer.from(list.subarray(start, end)).toString()
  for (const cursor = new WriteCursor().begin(list); cursor.next(); ) {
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
