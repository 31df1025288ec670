import { reads as engineReads } from '@caskade/engine/internal'
import { describe, expect, test, vi } from 'vitest'
import { BlockRig } from '../../testing/block-rig.js'
import { keyOf, type StatusName } from '../../testing/replica-rig.js'
import { idOf, type SmallClusterOptions, siblingsBucket } from '../../testing/small-cluster.js'
import { recordOf } from '../../testing/test-records.js'
import { contextOf } from '../record/context-format.js'

const one = 'B1 | B1=x@10'
const newer = 'B2 | B2=y@20'
const two = 'B1 C1 | B1=x@10 C1=y@20'
const five = (r: number, w = 3) => ({ replicas: [1, 2, 3, 4, 5], buckets: [{ ...siblingsBucket, n: 5, r, w }] })
const elsewhere = { replicas: [2, 3, 4] }

const rigWith = (options?: SmallClusterOptions) => new BlockRig(options).put({ k: one, two })

/** A read of `k` has sent its blocks. */
function started(options?: SmallClusterOptions, more?: object): BlockRig {
  const rig = rigWith(options)
  rig.start('get', 'k', more).turn()
  return rig
}

test('the reads of a turn share one block, whose reply answers them all', () => {
  const rig = rigWith().start('get', 'k').start('get', 'absent').start('get', 'two').start('get', 'k')
  expect([rig.node.packedReads.size, rig.node.packedReads.wakeAtMs]).toEqual([4, 0])
  expect(rig.turn()).toEqual(['2 read k? absent two k?'])
  expect(rig.answers()).toEqual([])
  expect(rig.reply(2, [[2, 'ok', two]]).turn()).toEqual([])
  expect(rig.answers()).toEqual(['1 ok x', '2 notFound', '3 ok y x', '4 ok x'])
  expect(rig.node.paths).toEqual({ packed: 4, general: 0 })
  expect([rig.node.packedReads.size, rig.node.packedReads.wakeAtMs]).toEqual([0, Number.POSITIVE_INFINITY])
})

test.each<[string, SmallClusterOptions, object, string[]]>([
  ['r = 1', {}, { r: 1 }, []],
  ['all replicas', {}, { level: 'all' }, ['2 read k', '3 read k']],
  ['r = 3 of 5', five(3), {}, ['2 read k?', '3 read k?']],
  ['r = 2 of 5, which later reads must find', five(2, 4), {}, ['2 read k?', '3 read k?', '4 read k?']],
  ['r = 2 of 5 with small quorums', five(2, 2), {}, ['2 read k?']],
  ['a conditional write, at a majority', five(1, 5), { isForUpdate: true }, ['2 read k?', '3 read k?']],
  ['a node that is no replica', elsewhere, {}, ['2 read k', '3 read k']],
])('a read of %s waits for each replica that it asks', (_, options, more, blocks) => {
  const rig = rigWith(options).start('get', 'k', more)
  expect(rig.turn()).toEqual(blocks)
  for (const block of blocks) {
    expect(rig.answers()).toEqual([])
    rig.reply(Number(block[0]), block.endsWith('?') ? [] : [[0, 'ok', one]])
  }
  expect([rig.answers(), rig.node.paths]).toEqual([['1 ok x'], { packed: 1, general: 0 }])
})

test('a suspected replica is asked last', () => {
  const rig = rigWith()
  rig.cluster.verdicts.set(2, 'suspect')
  expect(rig.start('get', 'k').turn()).toEqual(['3 read k?'])
})

test('the local record counts only once it is durable', () => {
  const rig = rigWith()
  rig.store.slow = true
  rig.node.local.applyWrite(0, keyOf('k'), recordOf(newer), siblingsBucket)
  rig.start('get', 'k').start('get', 'absent').turn()
  rig.reply(2).turn()
  expect(rig.answers()).toEqual(['2 notFound'])
  rig.store.becomeDurable()
  rig.turn()
  expect(rig.answers()).toEqual(['1 ok y'])
})

test('a confirmation stands for the record that was offered, even if a write has replaced it since', () => {
  const rig = started()
  rig.node.local.applyWrite(0, keyOf('k'), recordOf(newer), siblingsBucket)
  expect(rig.reply(2).answers()).toEqual(['1 ok x'])
})

test('only a read with isPlain skips the checksum', () => {
  const rig = rigWith()
  const seen: boolean[] = []
  vi.spyOn(rig.store, 'borrow').mockImplementation(() => void seen.push(engineReads.arePlain))
  rig.start('get', 'k').start('get', 'k', { isPlain: true }).turn()
  expect([...seen, engineReads.arePlain]).toEqual([false, true, false])
})

test('packed reads count towards the limit of requests in flight', () => {
  const rig = started({ config: { requestsInFlightMax: 2 } })
  expect(rig.start('get', 'k').start('get', 'k').answers()).toEqual(['3 CASKADE_OVERLOADED'])
  expect(rig.reply(2).start('get', 'k').answers()).toEqual(['1 ok x'])
})

describe('a read takes the general path', () => {
  function expectGeneral(rig: BlockRig, messages: string[]): void {
    expect(rig.turn()).toEqual(messages)
    expect([rig.node.paths, rig.node.packedReads.size]).toEqual([{ packed: 0, general: 1 }, 0])
  }

  test.each<[string, SmallClusterOptions, object, string[]]>([
    ['with packsRequests off', { config: { packsRequests: false } }, {}, ['2 get k']],
    ['in a session', {}, { level: 'session', sessionContext: contextOf(keyOf('k'), recordOf(one)) }, []],
    ['before a conditional write that another node mints', { replicas: [2, 1, 3] }, { isForUpdate: true }, ['2 get k']],
    ['if it is widened', { buckets: [{ ...siblingsBucket, w: 1 }] }, { widensTo: 'reachable' }, ['2 get k', '3 get k']],
    ['at its deadline', {}, { deadlineMs: 1000 }, ['2 get k']],
  ])('%s', (_, options, more, messages) => expectGeneral(rigWith(options).start('get', 'k', more), messages))

  test('but not for widensTo if the quorums overlap', () => {
    expect(rigWith().start('get', 'k', { widensTo: 'reachable' }).turn()).toEqual(['2 read k?'])
  })

  test('while replicas usually take as long as a resend', () => {
    const rig = rigWith()
    rig.node.gets.meanLatencyMs = 200
    expectGeneral(rig.start('get', 'k'), ['2 get k'])
  })

  test('while its partition moves', () => {
    const rig = rigWith()
    const moves = [{ partition: 0, to: [1, 2, 4], phase: 'readOld' } as const]
    rig.cluster.adopt({ ...rig.cluster.topology, epoch: 2, moves, changedAt: [2] })
    expectGeneral(rig.start('get', 'k'), ['2 get k'])
  })

  test('if its bucket changes before the end of the turn', () => {
    const rig = rigWith().start('get', 'k')
    rig.cluster.adopt({ ...rig.cluster.topology, epoch: 2, buckets: [{ ...siblingsBucket, r: 3 }] })
    expectGeneral(rig, ['2 get k', '3 get k'])
  })

  test('if the local record is damaged', () => {
    const rig = rigWith()
    rig.store.corrupt(0, keyOf('k'))
    expectGeneral(rig.start('get', 'k'), ['2 get k', '3 get k'])
  })

  test.each<[StatusName, string | undefined]>([
    ['ok', newer],
    ['ok', two],
    ['ok', undefined],
    ['stale', undefined],
    ['behind', undefined],
    ['damaged', undefined],
    ['unpacked', undefined],
  ])('after the exception %s %s', (status, record) => {
    const rig = started().reply(2, [[0, status, record]])
    expectGeneral(rig, ['2 get k'])
    expect(rig.answers()).toEqual([])
  })

  test.each([
    [one, newer],
    [one, undefined],
    [undefined, one],
  ])('if two other replicas have %s and %s', (...records) => {
    const rig = started(elsewhere)
    for (const [i, record] of records.entries()) rig.reply(2 + i, record === undefined ? [] : [[0, 'ok', record]])
    expectGeneral(rig, ['2 get k', '3 get k'])
  })

  test('alone, and the others of its block stay', () => {
    const rig = rigWith()
    rig.start('get', 'a').start('get', 'k').start('get', 'b').start('get', 'c').turn()
    rig.reply(2, [
      [1, 'ok', newer],
      [2, 'damaged'],
    ])
    expect([rig.turn(), rig.answers()]).toEqual([
      ['2 get k', '2 get b'],
      ['1 notFound', '4 notFound'],
    ])
  })

  test('when the replicas of its partition change, and ignores the reply to its block', () => {
    const rig = started()
    rig.cluster.adopt({ ...rig.cluster.topology, epoch: 2 })
    expect(rig.turn()).toEqual([])
    rig.cluster.adopt({ ...rig.cluster.topology, epoch: 3, claim: [[1, 3, 4]], changedAt: [3] })
    expectGeneral(rig.reply(2), ['3 get k'])
    expect(rig.answers()).toEqual([])
  })

  test('when a replica disconnects whose reply it still needs', () => {
    const rig = started(five(3)).reply(2)
    for (const member of [2, 4]) rig.node.disconnected(idOf(member), true, rig.cluster.now())
    expect(rig.turn()).toEqual([])
    rig.node.disconnected(idOf(3), true, rig.cluster.now())
    expectGeneral(rig, ['2 get k', '5 get k'])
  })
})

describe('late replicas', () => {
  test('one more is asked after each hedge delay, and the general path takes over at the time to resend', () => {
    const rig = started(five(3))
    const steps = [1001, 1002, 1004, 1006, 1199].map((ms) => [rig.at(ms).turn(), rig.node.packedReads.wakeAtMs])
    expect(steps).toEqual([
      [[], 1002],
      [['4 read k?'], 1004],
      [['5 read k?'], 1006],
      [[], 1200],
      [[], 1200],
    ])
    expect(rig.node.gets.hedges).toBe(2)
    expect(rig.at(1200).turn()).toEqual(['4 get k', '5 get k'])
  })

  test.each([2, 3])('the first reply answers a hedged read, here that of member %i', (first) => {
    const rig = started()
    rig.at(1002).turn()
    expect(rig.reply(first).answers()).toEqual(['1 ok x'])
    expect([rig.reply(5 - first, [[0, 'ok', newer]]).turn(), rig.answers()]).toEqual([[], []])
    expect(rig.start('get', 'k').turn()).toEqual(['3 read k?'])
  })

  test('only the replicas that were asked first give a latency', () => {
    const [first, hedged] = [started(), started()]
    first.at(1016).reply(2)
    hedged.at(1002).turn()
    hedged.at(1018).reply(3)
    expect([first.node.gets.meanLatencyMs, hedged.node.gets.meanLatencyMs]).toEqual([1, 0])
    expect(first.start('get', 'k').turn()).toEqual(['3 read k?'])
    expect(first.node.packedReads.wakeAtMs).toBe(1019)
  })

  test.each([1001, 1003, 1100])('a read fails at its deadline %i', (deadlineMs) => {
    const rig = started({}, { deadlineMs })
    while (rig.cluster.results.size === 0) rig.at(rig.node.packedReads.wakeAtMs).turn()
    expect([rig.cluster.nowMs, rig.answers()]).toEqual([deadlineMs, ['1 CASKADE_UNAVAILABLE']])
  })

  test('a reply at the deadline is too late', () => {
    expect(started().at(2000).reply(2).answers()).toEqual(['1 CASKADE_UNAVAILABLE'])
  })
})

describe('a local record on disk', () => {
  test('is loaded without blocking, and compared with the whole record of another replica', () => {
    const rig = rigWith()
    const loads = rig.coolDown()
    expect(rig.start('get', 'k').turn()).toEqual(['2 read k'])
    expect(rig.reply(2, [[0, 'ok', one]]).answers()).toEqual([])
    loads[0]!()
    expect([rig.turn(), rig.answers(), rig.store.blockingReads]).toEqual([[], ['1 ok x'], 0])
  })

  test('does not turn the absence at another replica into a confirmation', () => {
    const rig = rigWith()
    const loads = rig.coolDown()
    rig.start('get', 'k').turn()
    loads[0]!()
    rig.turn()
    expect([rig.reply(2).turn(), rig.answers()]).toEqual([['2 get k'], []])
  })

  test('is not needed if the other replicas answer first', () => {
    const rig = rigWith()
    const loads = rig.coolDown()
    const borrow = vi.spyOn(rig.store, 'borrow')
    rig.start('get', 'k').turn()
    rig.at(1002).turn()
    for (const member of [2, 3]) rig.reply(member, [[0, 'ok', one]])
    loads[0]!()
    rig.turn()
    expect([rig.answers(), borrow.mock.calls]).toEqual([['1 ok x'], []])
  })
})

test.each([
  [{}, ['a', 'b', 'prefetch', 'c', 'prefetch']],
  [elsewhere, ['prefetch']],
])('the local records of a turn are prefetched in batches: %o', (options, expected) => {
  const rig = rigWith(options)
  const calls = rig.watchPrefetches()
  rig.start('get', 'a').start('get', 'b').start('get', 'c').turn()
  expect(calls).toEqual(expected)
})
