import {
  type Catalog,
  hiddenSpace,
  hiddenSpaceOf,
  hybridTimeOf,
  MemoryStore,
  slotOfKey,
  valueTag,
  versionMin,
} from '@caskade/engine'
import { describe, expect, test } from 'vitest'
import { modelReplica } from '../../testing/model-replica.js'
import { startMs, startTime, writesOf } from '../../testing/scripted-messages.js'
import {
  CommandView,
  deferAsLarge,
  diskLock,
  handBack,
  hasEffect,
  markKey,
  sharedVersionOf,
  unappliedKeys,
  writeNothing,
} from './command-view.js'
import type { RecordReader } from './journal-storage.js'
import { hiddenKey, hiddenKind, Locks } from './locks.js'
import { keyText, PendingWrites } from './pending-writes.js'
import { writeLock } from './transaction-format.js'
import { WriteCursor } from './write-list.js'

const prefix = Buffer.of(0, 7)
const bytes = (text: string): Buffer => Buffer.from(text, 'latin1')

/** A view of partition 1 at `startMs`, with the uncommitted entries 1/4 and 2/4, which write `k1` and `k2`. */
function setUp(records: Partial<RecordReader & { clock: { latestMs: number } }> = {}) {
  const store = new MemoryStore()
  const reader = { borrow: store.borrow.bind(store), ...records } as RecordReader
  const view = new CommandView(reader, () => prefix)
  const replica = modelReplica([4, 4])
  const locks = new Locks(prefix)
  replica.locks = locks
  const pending = new PendingWrites()
  const begin = (ms = 0): void => view.begin(replica, pending, startMs + ms, locks)
  begin()
  return {
    store,
    view,
    replica,
    begin,
    put: (key: string, value = 'v', options = {}) => view.putSync(bytes(key), bytes(value), options),
    read: (key: string) => view.getEntry(bytes(key)) && Buffer.from(view.getEntry(bytes(key))!.value).toString(),
    lock(id: string, keys: string[], isEarly = false): void {
      const value = writeLock({ home: 2, limitMs: 1, isEarly, keys: keys.map(bytes) })
      const name = hiddenKey(prefix, hiddenKind.lock, bytes(id))
      locks.add(keyText(name, 0, name.length), value, 0, value.length, 0, 0, false)
      begin()
    },
  }
}

/** Returns the writes as keys, with `-` before a deletion. Index entries and history records are named by their kind. */
function namesOf(writes: Uint8Array): string[] {
  const names: string[] = []
  for (const cursor = new WriteCursor().begin(writes); cursor.next();) {
    const space = hiddenSpaceOf(writes, cursor.keyStart, cursor.keyEnd)
    const name =
      space === 0 ? keyText(writes, cursor.keyStart, cursor.keyEnd) : space === hiddenSpace.index ? 'index' : 'history'
    names.push(cursor.isDelete ? `-${name}` : name)
  }
  return names
}

const sealed = (view: CommandView): Uint8Array => view.seal(3, 4, 0).toEntry().writes

test.each([
  ['the wall clock', 0, 0, startTime, 0],
  ["the partition's time", startTime + 4096 * 5, 0, startTime + 4096 * 5 + 1, 5],
  ["the store's clock", 0, startMs + 9, startTime + 4096 * 9 + 1, 9],
])("a command's version and time follow %s if that is the latest", (_, time, latestMs, version, ms) => {
  const { view, replica, begin, put } = setUp({ clock: { latestMs } })
  replica.time = time
  begin()
  expect([put('a'), view.deleteSync(bytes('b')), view.nowMs]).toEqual([version, version, startMs + ms])
  view.advanceTimePast(0)
  expect(view.version).toBe(version)
  view.advanceTimePast(version)
  expect({ ...view.seal(3, 4, 0) }).toMatchObject({ partition: 1, number: 3, term: 4, time: version + 1 })
})

test('a new command starts clean, and the writes of the last one count as rolled back unless they were sealed', () => {
  const { view, begin, put, read } = setUp()
  const state = () => [
    view.hasWritten,
    view.wroteHidden,
    view.addsValues,
    view.isUnfinished,
    view.isHandedBack,
    view.isTooLong,
    hasEffect(view),
    view.blockedBy !== undefined,
    view.lastReadIndex > 0,
  ]
  expect(state()).toEqual(Array(9).fill(false))
  put('a')
  read('a')
  read('\x01k1')
  writeNothing(view)
  handBack(view)
  deferAsLarge(view)
  view.postpone()
  view.isUnfinished = true
  expect([state(), namesOf(sealed(view))]).toEqual([Array(9).fill(true), ['a', '-\0\x07\x03']])
  const dropped = view.batches.current
  begin()
  expect([state(), read('a'), view.batches.isValid(dropped)]).toEqual([Array(9).fill(false), undefined, false])
  put('b')
  const kept = view.batches.current
  view.clear(true)
  begin()
  view.clear()
  expect([view.batches.isValid(kept), view.batches.isValid(kept + 1), view.batches.current]).toEqual([
    true,
    true,
    kept + 1,
  ])
})

test('an effect counts without writes, and ends with its command', () => {
  const { view, begin } = setUp()
  const effect = (): void => {}
  view.afterCommit(effect)
  expect([view.effect, hasEffect(view)]).toEqual([effect, true])
  view.clear()
  expect(hasEffect(view)).toBe(false)
  view.afterCommit(effect)
  begin()
  expect(hasEffect(view)).toBe(false)
})

test('a read returns all fields of a write, and depends on the newest uncommitted entry that it has seen', () => {
  const { view, put, read } = setUp()
  put('a', 'v', { expiresAt: startMs + 1, tag: valueTag.json })
  view.putStamped(bytes('b'), 0, 1, bytes('w'), 0, 1, 0, 0, startTime - 4096)
  const entry = view.getEntry(bytes('a'))!
  expect({ ...entry, value: [...entry.value] }).toEqual({
    key: Uint8Array.of(97),
    value: [118],
    sequence: 0,
    expiresAt: startMs + 1,
    tag: valueTag.json,
    version: startTime,
    writtenAt: startMs,
  })
  expect([view.getEntry(bytes('b'))!.version, view.lastReadIndex, view.writtenBytes]).toEqual([startTime - 4096, 0, 34])
  expect([view.getEntry(bytes('\x01k2'))!.version, read('\x01k1'), view.lastReadIndex]).toEqual([startTime + 2, '4', 2])
})

test.each([
  [0, undefined],
  [1, 'v'],
])('a record that expires %i ms after the command reads as %s, stored or not', (ms, value) => {
  const { store, put, read, begin } = setUp()
  const laterMs = 1e11
  store.putSync(bytes('a'), bytes('v'), { expiresAt: startMs + laterMs + ms })
  begin(laterMs)
  put('b', 'v', { expiresAt: startMs + laterMs + ms })
  expect([read('a'), read('b')]).toEqual([value, value])
})

test.each([
  [0, versionMin],
  [startMs, hybridTimeOf(startMs)],
  [versionMin, versionMin],
  [startTime + 1, startTime + 1],
])('a record with the stamp %i has the version %i at all replicas', (stamp, version) => {
  expect(sharedVersionOf({ stamp })).toBe(version)
})

test('only records of clients count as values that a full disk rejects', () => {
  const { view, put, begin } = setUp()
  view.deleteSync(bytes('a'))
  expect([view.addsValues, view.wroteHidden]).toEqual([false, false])
  view.putHidden(hiddenKind.token, bytes('t'), bytes('reply'), startMs + 1)
  expect([
    view.addsValues,
    view.wroteHidden,
    view.getHidden(hiddenKind.token, bytes('t')),
    view.getHidden(hiddenKind.lock, bytes('t')),
  ]).toEqual([false, true, bytes('reply'), undefined])
  expect(view.getEntry(bytes('\0\x07\x03t'))).toMatchObject({ tag: valueTag.hidden, expiresAt: startMs + 1 })
  begin()
  put('a')
  expect(view.addsValues).toBe(true)
})

test('a command is too long beyond 12 MiB of writes', () => {
  const { view } = setUp()
  const value = Buffer.allocUnsafe((12 << 20) - 8)
  view.putSync(bytes('a'), value)
  expect(view.isTooLong).toBe(false)
  view.deleteSync(bytes('b'))
  expect(view.isTooLong).toBe(true)
})

test('a failed atomic section counts as a rollback only if it has written', () => {
  const { view, put } = setUp()
  const isValidAfter = (work: () => void): boolean => {
    const batch = view.batches.current
    expect(() => view.atomic(() => [work(), expect.unreachable('on purpose')])).toThrow('on purpose')
    return view.batches.isValid(batch)
  }
  expect(view.atomic(() => put('a'))).toBe(startTime)
  expect([isValidAfter(() => {}), isValidAfter(() => put('b')), namesOf(sealed(view))]).toEqual([true, false, ['a']])
})

describe('locks', () => {
  test.each<[string, (view: CommandView) => unknown, string[], boolean, boolean]>([
    ['a read of a locked key', (view) => view.getEntry(bytes('a')), ['a'], true, true],
    ['a put of a locked key', (view) => view.putSync(bytes('a'), bytes('v')), ['a'], true, true],
    ['a deletion of a locked key', (view) => view.deleteSync(bytes('a')), ['a'], true, true],
    ['a read of another key', (view) => view.getEntry(bytes('b')), ['a'], false, false],
    [
      'a read of a locked key, and then another',
      (view) => [view.getEntry(bytes('a')), view.getEntry(bytes('b')), view.postpone()],
      ['a'],
      false,
      true,
    ],
    ['a read under a preliminary lock on all keys', (view) => view.getEntry(bytes('b')), [''], true, false],
    ['a put under a preliminary lock on all keys', (view) => view.putSync(bytes('b'), bytes('v')), [''], true, true],
    ['a deletion under a preliminary lock on all keys', (view) => view.deleteSync(bytes('b')), [''], true, true],
    ['a read that ignores locks', (view) => [view.ignoreLocks(), view.getEntry(bytes('a'))], ['a'], false, false],
    ['a read directly from the store', (view) => view.borrowUnlocked(bytes('a'), 0, 1), ['a'], false, false],
    ['a list of keys', unappliedKeys, ['a'], false, true],
    ['a list of keys under a preliminary lock', unappliedKeys, ['a'], true, false],
    ["another attempt's request for all keys", (view) => view.checkOtherAttempts(bytes('y'), true), ['a'], false, true],
    [
      "the same attempt's request for all keys",
      (view) => view.checkOtherAttempts(bytes('x'), true),
      ['a'],
      false,
      false,
    ],
    [
      "another attempt's request for some keys",
      (view) => view.checkOtherAttempts(bytes('y'), false),
      ['a'],
      false,
      false,
    ],
  ])('block %s or not', (_, run, keys, isEarly, blocks) => {
    const { view, lock } = setUp()
    lock('x', keys, isEarly)
    run(view)
    expect([view.blockedBy?.keys, view.blockedBy && view.isOpen(view.blockedBy)]).toEqual(
      blocks ? [keys, true] : [undefined, undefined],
    )
  })

  test('are counted by attempt, and a postponed command waits for none', () => {
    const { view, lock } = setUp()
    view.checkOtherAttempts(bytes('x'), true)
    expect([view.lockedBy(bytes('x')), view.blockedBy]).toEqual([0, undefined])
    lock('x', ['a', 'b'])
    view.postpone()
    expect([
      view.lockedBy(bytes('x')),
      view.lockedBy(bytes('y')),
      view.isOpen(view.blockedBy!),
      view.blockedBy!.keys,
      view.blockedBy!.isEarly,
    ]).toEqual([2, 0, false, [], false])
  })
})

test('the unapplied keys are those of uncommitted entries and of the command, sorted and distinct', () => {
  const { view, replica, put } = setUp()
  replica.commit = 1
  for (const key of ['\xff', 'b', '\x01k2']) put(key)
  view.deleteSync(bytes('a'))
  expect(unappliedKeys(view)).toEqual(['\x01k2', 'a', 'b', '\xff'].map(bytes))
  replica.commit = 0
  view.clear()
  expect(unappliedKeys(view)).toEqual(['\x01k1', '\x01k2'].map(bytes))
})

test('a command waits for the disk while a record is being loaded', () => {
  const loading = Promise.resolve()
  const loader = {
    isNeeded: false,
    isIndexed: () => true,
    load: (source: Uint8Array) => (source[0] === 97 ? loading : undefined),
  }
  const prefetched: unknown[] = []
  const { view } = setUp({ loader, prefetch: (...args) => void prefetched.push(args) })
  expect([view.loader, setUp().view.loader, setUp().view.prefetch(prefix, new Int32Array(), 0)]).toEqual([
    undefined,
    undefined,
    undefined,
  ])
  loader.isNeeded = true
  expect([
    view.loader!.isNeeded,
    view.loader!.isIndexed(prefix, 0, 1),
    view.loader!.load(bytes('b'), 0, 1),
    view.blockedBy,
  ]).toEqual([true, false, undefined, undefined])
  expect(view.loader!.load(bytes('a'), 0, 1)).toBe(loading)
  expect(view.blockedBy).toBe(diskLock)
  view.prefetch(prefix, Int32Array.of(0, 1), 1)
  expect(prefetched).toEqual([[prefix, Int32Array.of(0, 1), 1]])
})

describe('watching an absent key', () => {
  test('its mark changes with each put or deletion of the key, and with the term', () => {
    const { view, replica, put } = setUp()
    const mark = (key: string): number => view.getEntry(markKey(prefix, bytes(key)))!.version - versionMin
    expect([mark('a'), mark('b'), mark('a')]).toEqual([1, 2, 1].map((number) => 4 * 2 ** 32 + number))
    put('a')
    expect([mark('a'), mark('b')]).toEqual([3, 2].map((number) => 4 * 2 ** 32 + number))
    view.deleteSync(bytes('b'))
    replica.promisedTerm = 2 ** 20 + 5
    expect([mark('a'), mark('b')]).toEqual([3, 4].map((number) => 5 * 2 ** 32 + number))
    const inFrame = Buffer.concat([bytes('xyz'), markKey(prefix, bytes('a')), bytes('xyz')])
    expect(view.borrow(inFrame, 3, 10)).toMatchObject({
      valueStart: 0,
      valueEnd: 0,
      expiresAt: 0,
      tag: valueTag.hidden,
      stamp: versionMin + 5 * 2 ** 32 + 3,
    })
  })

  test.each(['\0\x08w1234', '\x01\x07w1234', '\0\x07\x07w1234', '\0w1234', '\0\x07v1234'])('%j is no mark', (key) => {
    expect(setUp().read(key)).toBeUndefined()
  })

  test('the absent version changes after a deletion, and when a written record has expired', () => {
    const { view, put, begin } = setUp()
    const versionAt = (ms: number): readonly number[] => {
      begin(ms)
      return view.absentVersion()
    }
    put('a')
    put('b', 'v', { expiresAt: startMs + 5 })
    put('c', 'v', { expiresAt: startMs + 9 })
    expect([versionAt(4), versionAt(5), versionAt(6)]).toEqual([
      [4, 0],
      [4, 1],
      [4, 1],
    ])
    view.deleteSync(bytes('a'))
    expect([versionAt(6), versionAt(6)]).toEqual([
      [4, 2],
      [4, 2],
    ])
  })
})

describe('with a catalog', () => {
  const index = { name: 'byX', prefix: 'i', paths: ['x'], number: 1 }
  const history = { since: 1 } as Catalog['history']
  const json = { tag: valueTag.json }

  function withCatalog(catalog: Partial<Catalog> | undefined) {
    const parts = setUp()
    parts.view.adopt(catalog && { id: 'id', ...catalog }, 4)
    /** Ends the command, and returns its history record as text. */
    const recorded = (): string => {
      const { writtenBytes } = parts.view
      parts.view.derive()
      return Buffer.from(sealed(parts.view).subarray(writtenBytes)).toString('latin1')
    }
    return { ...parts, recorded }
  }

  test.each<[Partial<Catalog> | undefined, string[], boolean[]]>([
    [undefined, ['i1', 'a', '-i1'], [false, false]],
    [{ indexes: [] }, ['i1', 'a', '-i1'], [false, false]],
    [{ history }, ['i1', 'a', '-i1', 'history'], [true, false]],
    [{ indexes: [index] }, ['index', 'i1', 'a', '-index', '-i1'], [false, true]],
  ])('%j, a command writes %j', (catalog, names, [hasHistory, hasIndexes]) => {
    const { view, replica, put, begin } = withCatalog(catalog)
    const record = {
      bytes: bytes('{"x":2}'),
      valueStart: 0,
      valueEnd: 7,
      sequence: 0,
      expiresAt: 0,
      tag: valueTag.json,
      stamp: 0,
    }
    put('i1', '{"x":1}', json)
    put('a', '{"x":1}', json)
    const key = bytes('i1')
    const indexFacts = [
      view.hasIndexes,
      view.isIndexed(key),
      view.changesIndexes(key, record),
      view.indexBytes(key) > 0,
      view.indexBytes(bytes('i2'), record) > 0,
    ]
    expect([view.hasHistory, indexFacts, view.isIndexed(bytes('a')), view.indexBytes(bytes('a'), record)]).toEqual([
      hasHistory,
      Array(5).fill(hasIndexes),
      false,
      0,
    ])
    view.deleteSync(key)
    view.derive()
    expect(namesOf(sealed(view))).toEqual(names)
    const reset = hasHistory ? ['history'] : []
    const markers = hasIndexes ? ['index'] : reset
    expect(namesOf(view.lossWrites(replica, startTime, false))).toEqual(reset)
    expect(namesOf(view.lossWrites(replica, startTime, true))).toEqual(markers)
    begin()
    view.markLoss()
    expect(namesOf(sealed(view))).toEqual(markers)
  })

  test.each([{ history }, { indexes: [index] }])('the marker of a loss belongs to its partition: %j', (catalog) => {
    const { view, replica } = withCatalog(catalog)
    const writes = view.lossWrites(Object.assign(replica, { partition: 3 }), startTime, true)
    const cursor = new WriteCursor().begin(writes)
    cursor.next()
    expect(slotOfKey(writes, cursor.keyStart, cursor.keyEnd)).toBe(3 * 4096)
  })

  test.each<[string, (parts: ReturnType<typeof withCatalog>) => unknown, boolean]>([
    ['a put', ({ put }) => put('KEY'), true],
    ['a deletion', ({ view }) => view.deleteSync(bytes('KEY')), true],
    ['no hidden record', ({ view }) => view.putHidden(hiddenKind.token, bytes('KEY'), bytes('v')), false],
    [
      'no write of a command that is too long',
      ({ view, put }) => [deferAsLarge(view), put('KEY'), view.deleteSync(bytes('KEY'))],
      false,
    ],
    ['no write of an earlier command', ({ view, put }) => [put('KEY'), view.clear()], false],
    ['no discarded write', ({ view, put }) => [put('KEY'), view.discardHistory()], false],
    [
      'no write that was rolled back',
      ({ view, put }) => expect(() => view.atomic(() => [put('KEY'), expect.unreachable()])).toThrow(),
      false,
    ],
    [
      'a write before a rollback',
      ({ view, put }) => [put('KEY'), expect(() => view.atomic(() => expect.unreachable())).toThrow()],
      true,
    ],
    ["another partition's put", ({ view }) => view.addToHistory(writesOf('KEY=1')), true],
    ["another partition's deletion", ({ view }) => view.addToHistory(writesOf('-KEY')), true],
  ])('the history has %s', (_, run, isRecorded) => {
    const parts = withCatalog({ history })
    run(parts)
    expect(parts.recorded().includes('KEY')).toBe(isRecorded)
  })

  test("another partition's writes have the same history as local ones, and only its puts add values", () => {
    const [local, remote] = [withCatalog({ history }), withCatalog({ history })]
    local.view.deleteSync(bytes('\x01a'))
    local.put('\x01b', '1')
    const hidden = Buffer.from(writesOf('c=1'))
    hidden[0] = valueTag.hidden << 4
    remote.view.addToHistory(Buffer.concat([writesOf('-a'), hidden]))
    expect(remote.view.addsValues).toBe(false)
    remote.view.addToHistory(writesOf('b=1'))
    expect([remote.recorded(), remote.view.addsValues]).toEqual([local.recorded(), true])
  })
})
