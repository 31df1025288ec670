import { describe, expect, test, vi } from 'vitest'
import { StoreError } from '../../store/store-error.js'
import {
  append,
  block,
  blockEntry,
  chunk,
  entriesOf,
  prepare,
  startTime,
  storedKeyOf,
} from '../../testing/scripted-messages.js'
import { type ScriptedNode, type ScriptOptions, scriptedFollower } from '../../testing/scripted-node.js'
import { MalformedFrameError } from '../../wire/malformed-frame-error.js'
import { hiddenKey, hiddenKind } from './locks.js'
import { reservedAhead } from './reserved-times.js'
import { writeLock } from './transaction-format.js'
import { WriteListBuilder } from './write-list.js'

/** Returns a follower that has applied entry 1/1 in partitions 1 and 2. */
const follower = (options?: ScriptOptions): ScriptedNode => scriptedFollower([1], 1, { partitions: [1, 2], ...options })

const commits = (number: number, committedAfter: number, committedUpTo: number, uncommitted: number[] = []) =>
  block(number, '', { committedAfter, committedUpTo, uncommitted })

test('a block is logged as one record, and applied as one write when a later block announces its commit', () => {
  const script = follower()
  const { commands } = script.node
  expect(script.receive(1, block(1, '2/1 p2:2/1 3/1'))).toEqual(['log 2/1 p2:2/1 3/1', 'to 1: blockAck number=1'])
  expect([script.node.commands - commands, script.node.timeOf(1), script.node.timeOf(2)]).toEqual([
    3,
    startTime + 3,
    startTime + 2,
  ])
  expect(script.receive(1, block(2, 'p2:3/1', { committedUpTo: 1 }))).toEqual([
    'apply 2/1 p2:2/1 3/1',
    'log p2:3/1',
    'to 1: blockAck number=2 applied=3',
  ])
  expect([script.node.appliedEntry(1), script.node.appliedEntry(2)]).toEqual([
    { number: 3, time: startTime + 3 },
    { number: 2, time: startTime + 2 },
  ])
  script.start()
  expect([script.node.status(1)!.applied, script.node.status(2)!.applied]).toEqual([1, 2])
})

test('each entry of a block can be read from the log again', () => {
  const script = follower()
  script.receive(1, block(1, '2/1 p2:2/1 3/1'))
  expect(script.receive(1, append(1, '3/1', [], { commit: 3 }))).toEqual([
    'apply 2/1',
    'apply 3/1',
    'to 1: appendAck t1 match=3 applied=3',
  ])
  expect(script.store.contents(1)).toEqual({ k1: '1', k2: '1', k3: '1' })
})

test.each([
  ['a gap', 'p2:2/1 3/1 p2:3/1', 'p2:2/1 p2:3/1', '1'],
  ['an entry that the journal has', '1/1 p2:2/1', 'p2:2/1', '1'],
  ['another term', 'p2:2/1 2/2', 'p2:2/1', '1'],
  ['two refused partitions', '3/1 p2:2/1 p3:1/1 4/1 p2:3/1', 'p2:2/1 p2:3/1', '1 3'],
  ['a partition beyond the table', 'p900:1/1 2/1', '2/1', '900'],
])('a block with %s is accepted for the other partitions', (_, entries, logged, refused) => {
  expect(follower().receive(1, block(1, entries))).toEqual([
    `log ${logged}`,
    `to 1: blockAck number=1 refused=[${refused}]`,
  ])
})

describe('a follower refuses the entries of a block', () => {
  test.each<[string, (script: ScriptedNode) => void, number?, string?]>([
    ['from another node than its leader', () => {}, 3],
    ['after it has promised a higher term', (script) => script.receive(1, block(1, '2/1'), prepare(2)), 1, '3/1'],
    ['of a promised term that its journal has not begun', (script) => script.receive(1, append(2, '1/1')), 1, '2/2'],
    ['after a restart', (script) => script.start()],
    [
      'until it has caught up after a restart',
      (script) => {
        script.start()
        script.receive(1, append(1, '1/1', [], { last: 2 }))
      },
    ],
    [
      'without an intact log',
      (script) => {
        script.losePower()
        script.receive(1, append(1, '1/1'))
      },
    ],
    ['during a snapshot', (script) => script.receive(1, chunk(1, '5/1', 0)), 1, '1/1'],
    ['with a damaged journal', (script) => script.fork()],
    [
      "before the term's first entry is fsynced",
      (script) => {
        script.receive(1, append(2, '1/1'))
        script.storage.syncsImmediately = false
        script.receive(1, append(2, '1/1', [2]))
      },
      1,
      '3/2',
    ],
  ])('%s', (_, steps, from = 1, entries = '2/1') => {
    const script = follower()
    steps(script)
    script.turn()
    expect(script.receive(from, block(2, entries))).toEqual([`to ${from}: blockAck number=2 refused=[1]`])
  })
})

test('with machine durability, a block is acknowledged after an fsync', () => {
  expect(follower({ durability: 'machine' }).receive(1, block(1, '2/1'))).toEqual([
    'log 2/1',
    'fsync',
    'to 1: blockAck number=1',
  ])
})

test('an entry beyond the reserved time is acknowledged after the fsync of a new reservation, also by an append', () => {
  const script = follower()
  const late = blockEntry(1, 2, { ...entriesOf(1, [1])[0]!, time: startTime + 2 * reservedAhead })
  script.storage.syncsImmediately = false
  const entries = Buffer.concat([late, block(1, 'p2:2/1').entries])
  expect(script.receive(1, block(1, '', { entries }), append(1, '2/1'))).toEqual(['log 2/1 p2:2/1', 'fsync'])
  expect(script.completeSyncs()).toEqual(['to 1: blockAck number=1', 'to 1: appendAck t1 match=2 applied=1'])
})

test('a follower that has discarded entries of a block needs them again for an intact log', () => {
  const script = follower()
  script.receive(1, block(1, '2/1 3/1'))
  script.fork()
  script.receive(1, append(1, '3/1'))
  const isIntactAfter = (terms: number[]): boolean => {
    script.receive(1, append(1, '0/0', terms, { followerBoot: 1 }))
    return script.node.status(1)!.whole
  }
  expect([isIntactAfter([1, 1]), isIntactAfter([1, 1, 1])]).toEqual([false, true])
})

describe('after the blocks [2/1 p2:2/1 3/1] and [p2:3/1]', () => {
  function withTwoBlocks(): ScriptedNode {
    const script = follower()
    script.receive(1, block(1, '2/1 p2:2/1 3/1'), block(2, 'p2:3/1'))
    return script
  }

  test.each([
    [
      'both are applied',
      commits(3, 0, 2),
      ['apply 2/1 p2:2/1 3/1', 'apply p2:3/1', 'to 1: blockAck number=3 applied=4'],
    ],
    ['only the first is applied', commits(3, 0, 1), ['apply 2/1 p2:2/1 3/1', 'to 1: blockAck number=3 applied=3']],
    [
      'an excepted partition is skipped',
      commits(3, 0, 2, [2]),
      ['apply 2/1', 'apply 3/1', 'to 1: blockAck number=3 applied=2'],
    ],
    [
      'the second one alone commits its predecessors',
      commits(4, 1, 2),
      ['apply p2:2/1', 'apply p2:3/1', 'to 1: blockAck number=4 applied=1'],
    ],
    ['a repeated block number applies nothing', commits(2, 0, 2), ['to 1: blockAck number=2']],
    ['a restarted leader applies nothing', { ...commits(3, 0, 2), boot: 2 }, ['to 1: blockAck boot=2 number=3']],
  ])('%s', (_, message, lines) => {
    expect(withTwoBlocks().receive(1, message)).toEqual(lines)
  })

  test("another leader's announcement applies nothing", () => {
    expect(withTwoBlocks().receive(3, commits(3, 0, 2))).toEqual(['to 3: blockAck number=3'])
  })

  test.each<[string, (script: ScriptedNode) => void, string[], number]>([
    [
      'has applied an entry already',
      (script) => script.receive(1, append(1, '2/1', [], { commit: 2 })),
      ['apply p2:2/1', 'apply 3/1'],
      3,
    ],
    ['has promised a higher term', (script) => script.receive(3, prepare(2)), ['apply p2:2/1'], 1],
    ['is damaged', (script) => script.fork(), [], 0],
    [
      'has discarded its journal and fetched only a part again',
      (script) => {
        script.fork()
        script.receive(1, append(1, '3/1'))
        script.receive(1, append(1, '0/0', [1], { commit: 1 }))
      },
      [],
      0,
    ],
  ])('a partition that %s gets only what it can apply', (_, steps, applies, count) => {
    const script = withTwoBlocks()
    steps(script)
    script.turn()
    const ack = `to 1: blockAck number=3${count > 0 ? ` applied=${count}` : ''}`
    expect(script.receive(1, commits(3, 0, 1))).toEqual([...applies, ack])
  })

  test('a write that the store refuses leaves the commit indexes as they were', () => {
    const script = withTwoBlocks()
    vi.spyOn(script.store, 'applyBlock').mockImplementationOnce(() => {
      throw new StoreError('CASKADE_IO', 'on purpose')
    })
    expect(script.receive(1, commits(3, 0, 2))).toEqual(['failed CASKADE_IO'])
    expect([script.node.appliedEntry(1), script.node.appliedEntry(2)]).toEqual([
      { number: 1, time: 0 },
      { number: 1, time: 0 },
    ])
    script.run(20)
    expect(script.receive(1, commits(4, 1, 2))).toEqual([
      'apply p2:2/1',
      'apply p2:3/1',
      'to 1: blockAck number=4 applied=1',
    ])
  })
})

test('a block that the disk refuses changes nothing, and later ones are ignored for a retry period', () => {
  const script = follower()
  script.storage.isFull = true
  expect(script.receive(1, block(1, '2/1 p2:2/1 3/1'))).toEqual(['failed CASKADE_DISK_FULL'])
  script.storage.isFull = false
  expect([script.node.ownCopies.map(({ last }) => last.number), script.node.appliedEntry(1)]).toEqual([
    [1, 1],
    { number: 1, time: startTime + 1 },
  ])
  script.run(19)
  expect(script.receive(1, block(2, '2/1'), append(1, '1/1', [1]))).toEqual([])
  script.run(1)
  expect(script.receive(1, block(3, '2/1'))).toEqual(['log 2/1', 'to 1: blockAck number=3'])
})

test('a block and its commit in one turn write out the log before the store', () => {
  const script = follower()
  script.node.receive(1, [block(1, '2/1'), commits(2, 0, 1)], script.now)
  script.start()
  expect([script.store.contents(1).k2, script.node.ownCopies[0]!.last.number]).toEqual(['1', 2])
})

test("a transaction's lock in a block reaches the follower's lock table", () => {
  const script = follower()
  const key = hiddenKey(script.store.hiddenPrefix(1), hiddenKind.lock, Buffer.from('id'))
  const lock = writeLock({ home: 2, limitMs: 1, keys: [storedKeyOf('a')] })
  const writes = new WriteListBuilder()
  writes.put(key, 0, key.length, lock, 0, lock.length, 0, 15)
  const entries = blockEntry(1, 2, { term: 1, time: startTime + 2, writes: writes.take() }, true)
  const isRead = (): boolean => script.node.readHere(1, 1, script.now) !== undefined
  script.receive(1, block(1, '', { entries }))
  expect(isRead()).toBe(true)
  script.receive(1, commits(2, 0, 1))
  expect([isRead(), script.node.readHere(1, 0, script.now) !== undefined]).toEqual([false, true])
})

test('a malformed block is rejected before any of its entries is accepted', () => {
  const script = follower()
  const entries = block(1, '2/1 3/1').entries.subarray(0, -8)
  expect(() => script.receive(1, block(1, '', { entries }))).toThrow(MalformedFrameError)
  expect(script.receive(1, block(2, '2/1'))).toEqual(['log 2/1', 'to 1: blockAck number=2'])
})
