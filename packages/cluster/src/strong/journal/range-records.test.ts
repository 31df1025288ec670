import { describe, expect, test } from 'vitest'
import { modelReplica } from '../../testing/model-replica.js'
import { idOf, startTime, storedKeyOf, writesOf } from '../../testing/scripted-messages.js'
import { TranscribedJournal, TranscribedStore } from '../../testing/transcribed-disk.js'
import { keyText, messageText } from '../../testing/transcript.js'
import { endOfKeys, type KeyRange } from './key-ranges.js'
import { canRollForward, emptyCopy, patchRange, respondToRangeRequest } from './range-records.js'
import type { Replica } from './replica.js'
import { defaultStrongConfig, type StrongConfig, type StrongDeps } from './strong-deps.js'
import type { RangeCopy } from './strong-message.js'
import { WriteListBuilder } from './write-list.js'

const range = (gte: string, lt: string): KeyRange => ({ gte: gte && `\x01${gte}`, lt: lt ? `\x01${lt}` : endOfKeys })

/** A store with a to d in partition 1, x in partition 2 and y in partition 3. All have the value 1 and the version 5. */
function setUp(config: Partial<StrongConfig> = {}) {
  const lines: string[] = []
  const storage = new TranscribedJournal(lines)
  const store = new TranscribedStore(storage, lines)
  store.restore(Buffer.concat([writesOf('a=1 b=1 c=1 d=1', 1, 5), writesOf('x=1', 2, 5), writesOf('y=1', 3, 5)]))
  lines.length = 0
  return {
    lines,
    store,
    storage,
    deps: { store, storage, config: { ...defaultStrongConfig, ...config } } as unknown as StrongDeps,
  }
}

describe('a response to a range request', () => {
  const usual = 't2 applied=2 newest=2/1'
  const suspect = 't2 suspect applied=2 newest=2/1'

  test.each<[string, KeyRange, Partial<Replica>, Partial<StrongConfig>, string, number]>([
    ['has the records of the range', range('b', 'd'), {}, {}, `b..d copies=[${usual} writes=[b=1 c=1]]`, 2],
    ['counts the records of other partitions as read', range('d', ''), {}, {}, `d.. copies=[${usual} writes=[d=1]]`, 3],
    [
      'ends after half the records of a turn',
      range('', ''),
      {},
      { scannedPerTurn: 3 },
      `..b+ copies=[${usual} writes=[a=1 b=1]]`,
      2,
    ],
    [
      'ends after half a message',
      range('', ''),
      {},
      { messageBytes: 140 },
      `..b+ copies=[${usual} writes=[a=1 b=1]]`,
      2,
    ],
    [
      'ends where a damaged range begins',
      range('a', 'z'),
      { unrepaired: [range('c', 'd')] },
      {},
      `a..c copies=[${usual} writes=[a=1 b=1]]`,
      2,
    ],
    [
      'is suspect until a damaged range ends',
      range('c', 'z'),
      { unrepaired: [range('', 'a'), range('b', 'd')] },
      {},
      `c..d copies=[${suspect} writes=[c=1]]`,
      1,
    ],
    [
      'ignores a later damaged range',
      range('a', 'b'),
      { unrepaired: [range('c', 'd')] },
      {},
      `a..b copies=[${usual} writes=[a=1]]`,
      1,
    ],
    ['is suspect during a snapshot', range('e', 'f'), { partial: true }, {}, `e..f copies=[${suspect}]`, 0],
    ['is suspect with damaged records', range('e', 'f'), { damaged: true }, {}, `e..f copies=[${suspect}]`, 0],
    [
      'names the newest entry that the store may have',
      range('e', 'f'),
      { maybeAppliedIndex: 3 },
      {},
      'e..f copies=[t2 applied=2 newest=3/2]',
      0,
    ],
  ])('%s', (_, requested, state, config, text, records) => {
    const replica = Object.assign(modelReplica([1, 1, 2], 2), state)
    const response = respondToRangeRequest(setUp(config).deps, [undefined, replica], {
      kind: 'rangeRequest',
      id: 7,
      range: requested,
      partitions: [1],
    })
    expect([messageText(response), response.readBytes]).toEqual([`rangeResponse id=7 range=${text}`, 35 * records])
  })

  test('ends at the last deleted key that a long step has passed', () => {
    const { deps, store } = setUp()
    const passed = [undefined, storedKeyOf('c')]
    const scan = { next: () => ({ value: undefined, done: false }), passedKey: () => passed.shift() }
    store.records.borrowRange = () => ({ [Symbol.iterator]: () => scan }) as never
    const request = { kind: 'rangeRequest', id: 7, range: range('a', 'z'), partitions: [] } as const
    expect(messageText(respondToRangeRequest(deps, [], request))).toBe('rangeResponse id=7 range=a..c+')
  })

  test('has a copy for each requested partition, which is empty for an unknown one', () => {
    const replicas = [undefined, modelReplica([1], 1), modelReplica([1], 1)]
    const { copies } = respondToRangeRequest(setUp().deps, replicas, {
      kind: 'rangeRequest',
      id: 7,
      range: range('d', ''),
      partitions: [2, 4, 1],
    })
    const copy = { promisedTerm: 1, isIntact: true, applied: 1, newest: idOf('1/1') }
    expect(copies.map((each) => ({ ...each, writes: [...each.writes] }))).toEqual([
      { ...copy, partition: 2, writes: [...writesOf('x=1', 2, 5)] },
      { partition: 4, promisedTerm: 0, isIntact: true, applied: 0, newest: idOf('0/0'), writes: [] },
      { ...copy, partition: 1, writes: [...writesOf('d=1', 1, 5)] },
    ])
  })
})

const copyOf = (writes: Uint8Array, applied = 3, newest = '3/2'): RangeCopy => ({
  ...emptyCopy(1),
  applied,
  newest: idOf(newest),
  writes,
})

test.each([
  [1, '1/1', true],
  [1, '4/2', true],
  [0, '2/1', false],
  [2, '2/2', false],
  [2, '5/2', false],
])('the journal 2/1 3/2 4/2 can update records as of %i to %s: %s', (applied, newest, can) => {
  const replica = modelReplica([1, 1, 2, 2], 3)
  replica.journal.trimUpTo(1)
  expect(canRollForward(replica, copyOf(writesOf(''), applied, newest))).toBe(can)
})

describe('a patch', () => {
  function a(value: string, expiresAt: number, tag: number, stamp: number): Uint8Array {
    const list = new WriteListBuilder()
    list.put(storedKeyOf('a'), 0, 2, Buffer.from(value), 0, 1, expiresAt, tag, stamp)
    return list.take()
  }

  test.each<[string, KeyRange, RangeCopy, boolean, string]>([
    ['writes nothing for an equal record', range('a', 'b'), copyOf(a('1', 0, 0, 5)), true, ''],
    ['replaces another value', range('a', 'b'), copyOf(a('2', 0, 0, 5)), true, 'a=2'],
    ['replaces another expiry time', range('a', 'b'), copyOf(a('1', 9, 0, 5)), true, 'a=1'],
    ['replaces another type', range('a', 'b'), copyOf(a('1', 0, 1, 5)), true, 'a=1'],
    ['replaces a newer version', range('a', 'b'), copyOf(a('1', 0, 0, 4)), true, 'a=1'],
    [
      'adds and deletes keys of its partition and range',
      range('b', ''),
      copyOf(writesOf('a=2 b=1 e=2', 1, 5)),
      true,
      'e=2 -c -d',
    ],
    ['ignores keys from the end of its range', range('a', 'b'), copyOf(writesOf('b=2', 1, 6)), true, '-a'],
    ['merges newer versions and new keys', range('', ''), copyOf(writesOf('a=2 e=2', 1, 6)), false, 'a=2 e=2'],
    [
      'does not merge equal or older versions',
      range('', ''),
      copyOf(Buffer.concat([writesOf('a=2', 1, 5), writesOf('b=2', 1, 4)])),
      false,
      '',
    ],
    [
      'replays the entries that the source had not applied',
      range('k', 'l'),
      copyOf(writesOf('k2=old', 1, 5), 1, '1/1'),
      true,
      'k2=1 k3=2',
    ],
    [
      'replays nothing onto records of another history',
      range('k', 'l'),
      copyOf(writesOf('k2=old', 1, 5), 1, '1/2'),
      false,
      'k2=old',
    ],
  ])('%s', (_, patched, copy, replaces, writes) => {
    const { deps, lines } = setUp()
    const { lt } = patchRange(deps, patched, [{ replica: modelReplica([1, 1, 2, 2], 3), copy, replaces }])
    expect([lines, lt]).toEqual([writes === '' ? [] : [`store ${writes}`], patched.lt])
  })

  test('gives records their versions, writes out the log first, and notes that the store may be ahead', () => {
    const { deps, store, storage } = setUp()
    const replica = modelReplica([1, 1, 2, 2], 3)
    storage.reserve(1)
    patchRange(deps, range('k', 'l'), [{ replica, copy: copyOf(writesOf('k1=1', 1, 6), 2, '4/2'), replaces: true }])
    patchRange(deps, range('l', 'm'), [{ replica, copy: copyOf(writesOf('')), replaces: true }])
    const versions = ['k1', 'k3'].map((key) => store.records.getEntry(storedKeyOf(key))!.version)
    expect([versions, storage.committedLsn, replica.maybeAppliedIndex]).toEqual([[6, startTime + 3], 1, 4])
  })

  test('deletes a key that a replayed entry has deleted', () => {
    const { deps, lines } = setUp()
    const replica = modelReplica([1, 1, 2], 4)
    replica.journal.append({ term: 2, time: startTime + 4, writes: writesOf('-a') }, 9)
    patchRange(deps, range('a', 'b'), [{ replica, copy: copyOf(a('1', 0, 0, 5)), replaces: false }])
    expect(lines).toEqual(['store -a'])
  })

  test('ends where the scan of the local store ends', () => {
    const { deps, lines } = setUp({ scannedPerTurn: 2 })
    const copy = copyOf(writesOf('b=2 b\0=2 c=2', 1, 6))
    const { lt, bytes } = patchRange(deps, range('', ''), [
      { replica: modelReplica([1, 1, 2], 3), copy, replaces: true },
    ])
    expect([lines, keyText(lt), bytes]).toEqual([['store b=2 -a'], 'b+', 70])
  })
})
