import { valueTag } from '@caskade/engine'
import { expect, test } from 'vitest'
import { ModelJournalStorage, ModelStrongStore } from '../../testing/model-journal.js'
import { modelReplica } from '../../testing/model-replica.js'
import { hiddenKey, hiddenKind, Locks, locksOf, type TransactionRecord } from './locks.js'
import { writeLock } from './transaction-format.js'
import { WriteListBuilder } from './write-list.js'

const prefix = Buffer.of(1, 0)
const keyOf = (id: string, kind: number = hiddenKind.lock): Uint8Array => hiddenKey(prefix, kind, Buffer.from(id))

function put(key: Uint8Array, value: Uint8Array, expiresAt = 0, tag: number = valueTag.hidden): Uint8Array {
  const list = new WriteListBuilder()
  list.put(key, 0, key.length, value, 0, value.length, expiresAt, tag)
  return list.take()
}

const lockValue = (keys: readonly string[], isEarly = false): Uint8Array =>
  writeLock({ home: 2, limitMs: 1, isEarly, keys: keys.map((key) => Buffer.from(key)) })
const lock = (id: string, keys: readonly string[], isEarly = false): Uint8Array =>
  put(keyOf(id), lockValue(keys, isEarly))

function unlock(id: string, key = keyOf(id)): Uint8Array {
  const list = new WriteListBuilder()
  list.delete(key, 0, key.length)
  return list.take()
}

/** Returns a table that has tracked these write lists as entries 1, 2 and so on, at 10, 20 ms and so on. */
function locksAfter(...entries: Uint8Array[]): Locks {
  const locks = new Locks(prefix)
  for (const [i, writes] of entries.entries()) locks.trackEntry({ term: 1, time: 0, writes }, i + 1, 0, 10 * (i + 1))
  return locks
}

const idOf = (locks: Locks, record: TransactionRecord | undefined): string =>
  record === undefined ? '-' : Buffer.from(locks.idOf(record)).toString()
const holders = (locks: Locks, isWrite = false): string =>
  [0, 1, 2].map((at) => idOf(locks, locks.find(Buffer.from('abc'), at, at + 1, isWrite))).join('')

test.each<[string, Uint8Array[], string, string]>([
  ['nothing', [], '---', ''],
  ['two locks', [lock('x', ['a']), lock('y', ['b', 'c'])], 'xyy', 'xy'],
  ['two locks in one entry', [Buffer.concat([lock('x', ['a']), lock('y', ['b'])])], 'xy-', 'xy'],
  ['one of two unlocks', [lock('x', ['a']), lock('y', ['b', 'c']), unlock('y')], 'x--', 'x'],
  ['a repeated unlock', [lock('x', ['a']), unlock('x'), unlock('x')], '---', ''],
  ['more keys', [lock('x', ['a']), lock('x', ['a', 'b'])], 'xx-', 'x'],
  [
    'an earlier entry that is tracked again, and the unlock',
    [lock('x', ['a', 'b']), lock('x', ['a']), unlock('x')],
    '---',
    '',
  ],
  ['the unlock of a key that another lock has taken', [lock('x', ['a']), lock('y', ['a']), unlock('x')], 'y--', 'y'],
  ['an outcome', [put(keyOf('x', hiddenKind.outcome), lockValue(['a']))], '---', 'x'],
  ['an empty outcome', [put(keyOf('x', hiddenKind.outcome), new Uint8Array())], '---', 'x'],
  ['an expiring record', [put(keyOf('x'), lockValue(['a']), 5)], '---', ''],
  ["a client's record under the same key", [put(keyOf('x'), lockValue(['a']), 0, valueTag.raw)], '---', ''],
  ['the deletion of another key', [lock('x', ['a']), unlock('x', Buffer.from('\x01\x01\x01x'))], 'x--', 'x'],
])('the lock table after %s', (_, entries, expected, open) => {
  const locks = locksAfter(...entries)
  expect([holders(locks), holders(locks, true), [...locks.open].map((each) => idOf(locks, each)).join('')]).toEqual([
    expected,
    expected,
    open,
  ])
  expect([locks.hasLockedKeys, locks.hasOpenRecords, locks.lockedKeyCount]).toEqual([
    expected !== '---',
    open !== '',
    expected.replaceAll('-', '').length,
  ])
})

test('a record keeps its age and identity until it is removed, and an upgraded lock stays upgraded', () => {
  const locks = locksAfter(lock('x', ['a'], true), lock('x', ['a', 'b']), lock('x', ['a'], true))
  const [record] = locks.open
  expect(record).toEqual({
    name: '\x01\x00\x01x',
    kind: 1,
    sinceMs: 10,
    wasLoaded: false,
    keys: ['a', 'b'],
    isEarly: false,
  })
  expect([locks.isOpen(record!), locks.countOf(keyOf('x')), locks.countOf(keyOf('y'))]).toEqual([true, 2, 0])
  locks.trackEntry({ term: 1, time: 0, writes: Buffer.concat([unlock('x'), lock('x', ['a'])]) }, 4, 0, 40)
  expect(locks.isOpen(record!)).toBe(false)
})

test('a lock on all keys blocks writes, and reads once it is upgraded', () => {
  const early = locksAfter(lock('x', ['', 'a'], true))
  expect([holders(early), holders(early, true), holders(locksAfter(lock('x', [''])))]).toEqual(['x--', 'xxx', 'xxx'])
})

test('a request for all keys waits for the locks of others, and new transactions wait behind it', () => {
  const locks = locksAfter(put(keyOf('o', hiddenKind.outcome), new Uint8Array()), lock('x', ['a']), lock('y', ['b']))
  const conflict = (id: string, wantsEveryKey: boolean): string =>
    idOf(locks, locks.findConflict(keyOf(id), wantsEveryKey))
  const track = (writes: Uint8Array): void => locks.trackEntry({ term: 1, time: 0, writes }, 9, 0, 90)
  expect([conflict('z', false), conflict('x', true), conflict('z', false), conflict('y', false)]).toEqual([
    '-',
    'y',
    'y',
    '-',
  ])
  track(unlock('y'))
  expect([conflict('z', false), conflict('x', true)]).toEqual(['-', '-'])
  track(lock('x', ['a', '']))
  expect([conflict('z', false), conflict('z', true)]).toEqual(['x', 'x'])
})

test.each<[string, Uint8Array[], number, number, boolean]>([
  ['a lock from that time', [lock('x', ['a'])], 10, 1, true],
  ['a later lock', [lock('x', ['a'])], 9, 1, false],
  ['a preliminary lock', [lock('x', ['a'], true)], 10, 1, false],
  ['an unlock that is not applied', [lock('x', ['a']), unlock('x')], 10, 1, true],
  ['an applied unlock', [lock('x', ['a']), unlock('x')], 10, 2, false],
  ['an unapplied unlock of a later lock', [lock('x', ['a']), unlock('x')], 9, 1, false],
  [
    'the second of two unlocks that is not applied',
    [lock('x', ['a']), lock('y', ['b']), unlock('x'), unlock('y')],
    20,
    3,
    true,
  ],
  ['an unapplied unlock without keys', [lock('x', []), unlock('x')], 10, 1, false],
])("the store may lack a transaction's writes or not with %s", (_, entries, beforeMs, applied, mayMiss) => {
  expect(locksAfter(...entries).mayMissTransaction(beforeMs, applied)).toBe(mayMiss)
})

test.each([
  [2, true],
  [3, true],
  [4, false],
])('released locks are forgotten once their entries are applied (up to %i)', (applied, isKept) => {
  const locks = locksAfter(lock('x', ['a']), lock('y', ['b']), unlock('x'), unlock('y'))
  locks.trackEntry({ term: 1, time: 0, writes: new Uint8Array() }, 5, applied, 50)
  expect(locks.mayMissTransaction(99, 0)).toBe(isKept)
})

test("a partition's table is loaded from the store once, and its locks may be of any age", () => {
  const store = new ModelStrongStore(new ModelJournalStorage())
  const other = hiddenKey(Buffer.of(2, 0), hiddenKind.lock, Buffer.from('z'))
  store.restore(
    Buffer.concat([lock('x', ['a']), put(keyOf('y'), lockValue(['b']), 0, valueTag.raw), put(other, lockValue(['c']))]),
  )
  const deps = { store, now: { monotonicMs: 70, wallMs: 0 } }
  const replica = modelReplica()
  const locks = locksOf(replica, deps)
  expect([holders(locks), [...locks.open][0]!.sinceMs, locks.mayMissTransaction(0, 0)]).toEqual(['x--', 70, true])
  expect(locksOf(replica, deps)).toBe(locks)
  store.mayHaveLocks = () => false
  expect(holders(locksOf(modelReplica(), deps))).toBe('---')
})

test('a reservation of timestamps is no record of an unfinished transaction', () => {
  const store = new ModelStrongStore(new ModelJournalStorage())
  const replica = modelReplica()
  const key = hiddenKey(store.hiddenPrefix(replica.partition), hiddenKind.reservation, Buffer.alloc(0))
  store.restore(Buffer.concat([put(key, Buffer.of(25, 1, 1, 1)), lock('x', ['a'])]))
  const { open } = locksOf(replica, { store, now: { monotonicMs: 0, wallMs: 0 } })
  expect([...open].map(({ kind }) => kind)).toEqual([hiddenKind.lock])
})
