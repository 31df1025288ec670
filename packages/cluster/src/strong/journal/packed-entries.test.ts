import { afterEach, expect, test, vi } from 'vitest'
import { StoreError } from '../../store/store-error.js'
import { withBlocks } from '../../testing/block-bugs.js'
import type { StrongHistoryOptions } from '../../testing/strong-history.js'
import { SealedEntry } from './entry.js'
import { EntryRing } from './entry-ring.js'

afterEach(() => vi.restoreAllMocks())

const all = [1, 2, 3]
const thrice = (answer: string): string[] => [answer, answer, answer]

/**
 * Simulates a cluster in which member 1 has three unsent entries that it holds only as bytes (packed). The simulation
 * checks each command outcome against the committed entries.
 */
function withPacked(options?: StrongHistoryOptions) {
  const history = withBlocks(options)
  const made = [vi.spyOn(SealedEntry.prototype, 'toEntry'), vi.spyOn(EntryRing.prototype, 'entry')]
  const objects = () => made.reduce((sum, { mock }) => sum + mock.calls.length, 0)
  const onAnswer = vi.spyOn(history.partition, 'onAnswer')
  for (const key of 'abc') history.write(1, key)
  expect(objects()).toBe(0)
  const keysAt = (member: number) => Object.keys(history.member(member).store.contents(1)).sort().join('')
  return { history, objects, keysAt, answers: () => onAnswer.mock.calls.map(([, answer]) => answer) }
}

test.each([1, 3, 5])(
  'while all goes well with %i owners, no entry becomes an object, although writes never pause',
  (count) => {
    const { history, objects, answers } = withPacked({ rates: Array(count).fill(1) })
    const { owners } = history.partitionConfigs[0]!
    for (let turn = 0; turn < 60; turn++) {
      history.write(1, 'defghijk'[turn % 8])
      history.work(1, owners)
    }
    history.work(100, owners)
    expect([objects(), answers()]).toEqual([0, Array(63).fill('ok')])
  },
)

test('a read of a packed write sees it, and waits for its commit', () => {
  const { history, answers } = withPacked()
  history.operate(history.member(1), 'a', false, 'readNow')
  history.write(1, 'b')
  expect(answers()).toEqual([])
  history.work(3, all)
  expect(answers()).toEqual(Array(5).fill('ok'))
})

test('a sole owner answers packed writes at the end of their turn, and they survive the end of its process', () => {
  const { history, answers, keysAt } = withPacked({ rates: [1] })
  expect(answers()).toEqual([])
  history.turn(1)
  expect(answers()).toEqual(thrice('ok'))
  history.write(1, 'd')
  history.start(history.member(1))
  history.appoint(1)
  history.work(20, [1])
  expect(keysAt(1)).toBe('abc')
})

test('a sole owner commits a write that an answer has caused in the next turn', () => {
  const { history, answers, keysAt } = withPacked({ rates: [1] })
  vi.mocked(history.partition.onAnswer).mockImplementationOnce(() => history.write(1, 'd'))
  history.work(2, [1])
  expect([answers(), keysAt(1)]).toEqual([Array(4).fill('ok'), 'abcd'])
})

test('a sole owner answers no packed write while its store refuses it', () => {
  const { history, answers, keysAt } = withPacked({ rates: [1] })
  const { storage } = history.member(1)
  storage.isFull = true
  history.work(30, [1])
  expect(answers()).toEqual([])
  storage.isFull = false
  history.work(30, [1])
  expect([answers(), keysAt(1)]).toEqual([thrice('ok'), 'abc'])
})

test('a refused block is sent again at once, and later writes are packed again', () => {
  const { history, objects, answers, keysAt } = withPacked()
  history.work(1, [1])
  history.write(1, 'd')
  history.work(6, all)
  expect([objects(), answers()]).toEqual([4, Array(4).fill('ok')])
  history.work(30, all)
  history.write(1, 'e')
  history.work(200, all)
  expect([objects(), all.map(keysAt)]).toEqual([4, thrice('abcde')])
})

test('a late answer to a block still commits it, once', () => {
  const { history, objects, answers } = withPacked()
  history.work(50, all, (_, to) => to === 1)
  expect([objects(), answers()]).toEqual([3, []])
  for (const from of [2, 3, 2]) {
    history.deliver('blockAck', from, 1, ({ number }) => number === 1)
    history.turn(1)
    expect(answers()).toEqual(thrice('ok'))
  }
})

test('the answer to a later block also commits the packed entries before it', () => {
  const { history, answers, keysAt } = withPacked()
  history.work(2, all, ({ kind }) => kind === 'blockAck')
  history.write(1, 'd')
  history.work(3, all)
  expect([answers(), keysAt(1)]).toEqual([Array(4).fill('ok'), 'abcd'])
})

test('without an answer, the writes of a block are uncertain at their deadline, and may still be committed', () => {
  const { history, answers, keysAt } = withPacked()
  history.work(299, [1])
  expect(answers()).toEqual([])
  history.work(10, [1])
  expect(answers()).toEqual(thrice('uncertain'))
  history.work(500, all)
  expect(all.map(keysAt)).toEqual(thrice('abc'))
})

test.each([
  ['ok', all, 'abc'],
  ['elsewhere', [1], ''],
])('a leader that is replaced answers "%s" for a block that members %j have', (answer, members, keys) => {
  const { history, answers, keysAt } = withPacked()
  history.work(1, members)
  history.appoint(2)
  history.work(150, [2, 3])
  history.syncTopology(history.member(1))
  history.work(300, all)
  expect([answers(), all.map(keysAt)]).toEqual([thrice(answer), thrice(keys)])
})

test('a leader that goes on in the next term commits its packed entries', () => {
  const { history, answers, keysAt } = withPacked()
  history.appoint(1)
  history.work(200, all)
  expect([answers(), all.map(keysAt)]).toEqual([thrice('ok'), thrice('abc')])
})

test('a write that the journal refuses has no effect on the others of its block', () => {
  const { history, answers, keysAt } = withPacked()
  const { storage } = history.member(1)
  storage.isFull = true
  history.write(1, 'd')
  storage.isFull = false
  history.write(1, 'e')
  history.work(200, all)
  expect([answers(), all.map(keysAt)]).toEqual([['elsewhere', ...Array(4).fill('ok')], thrice('abce')])
})

test('a block that the store refuses is applied entry by entry', () => {
  const { history, answers, keysAt } = withPacked()
  vi.spyOn(history.member(1).store, 'applyBlock').mockImplementationOnce(() => {
    throw new StoreError('CASKADE_DISK_FULL', 'the disk is full')
  })
  history.work(200, all)
  expect([answers(), all.map(keysAt)]).toEqual([thrice('ok'), thrice('abc')])
})

test('packed entries count for the limit of what is not committed, also after they are unpacked', () => {
  const { history } = withPacked({ pendingBytesMax: 30 })
  const leader = history.member(1)
  const takesMore = () => leader.node.begin(1, history.clock(leader)) !== undefined
  expect(takesMore()).toBe(false)
  history.work(30, [1])
  expect(takesMore()).toBe(false)
  history.work(100, all)
  expect(takesMore()).toBe(true)
})

test('a learner gets its copy, although the turn in which it was added has failed and writes go on', () => {
  const history = withBlocks({ rates: [1, 1, 1, 1], owners: all })
  const leader = history.member(1)
  history.write(1, 'a')
  history.work(100, all)
  history.partition.learners = [4]
  for (const member of history.members) history.syncTopology(member)
  vi.spyOn(leader.storage, 'commit').mockImplementationOnce(() => {
    throw new StoreError('CASKADE_DISK_FULL', 'the disk is full')
  })
  history.turn(1)
  history.write(1, 'b')
  // Drop the heartbeats to the learner. Its first heartbeat acknowledgement would make the leader process the
  // partition, which would hide the case under test. In a real cluster, that acknowledgement arrives much earlier.
  history.work(300, [...all, 4], (message, to) => to === 4 && !('partition' in message))
  expect(Object.keys(history.member(4).store.contents(1)).sort()).toEqual(['a', 'b'])
})
