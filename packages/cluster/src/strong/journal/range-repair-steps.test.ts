import { describe, expect, test } from 'vitest'
import {
  append,
  appendAck,
  appendReject,
  chunk,
  config,
  idOf,
  idsPerBoot,
  prepareAck,
  settled,
  startTime,
  writesOf,
} from '../../testing/scripted-messages.js'
import { type ScriptedNode, type ScriptOptions, scriptedFollower } from '../../testing/scripted-node.js'
import { allKeys, type KeyRange } from './key-ranges.js'
import type { RangeCopy, RangeResponse } from './strong-message.js'

const only = (key: string): KeyRange => ({ gte: `\x01${key}`, lt: `\x01${key}\0` })
const asks = (to: number, id: number, range = 'k2..k2+', partitions = '1'): string =>
  `to ${to}: rangeRequest id=${id} range=${range} partitions=[${partitions}]`
const repairLines = (lines: string[]): string[] =>
  lines.filter((line) => /rangeRequest|store |lost|unfit|healed/.test(line))

function response(id: number, writes = 'k2=1', more: Partial<RangeCopy> = {}, range = only('k2')): RangeResponse {
  const copy = {
    partition: 1,
    promisedTerm: 1,
    isIntact: true,
    applied: 4,
    newest: idOf('4/1'),
    writes: writesOf(writes, 1, startTime + 2),
    ...more,
  }
  return { kind: 'rangeResponse', id: idsPerBoot + id, range, readBytes: 0, copies: [copy] }
}

/** Returns a follower that has applied the entries 1/1 to 4/1, and has lost these keys. */
function damagedFollower(options?: ScriptOptions, keys = ['k2']): ScriptedNode {
  const script = scriptedFollower([1, 1, 1, 1], 4, options)
  script.corrupt(...keys)
  return script
}

describe('a follower that has lost a key', () => {
  test('marks all keys, narrows the mark, fetches the range from its leader, and clears the mark after an fsync', () => {
    const script = scriptedFollower([1, 1, 1, 1], 4)
    expect(script.corrupt('k2')).toEqual([
      'damaged',
      'state t1 commit=4 last=4 ranges=[..]',
      'fsync',
      'fsync store',
      'state t1 commit=4 last=4 ranges=[k2..k2+]',
      asks(1, 1),
    ])
    expect([script.node.held, script.node.damagedPartitions, script.node.repair.isRepairing(1, 2)]).toEqual([
      { repairs: 1 },
      1,
      true,
    ])
    expect(script.receive(1, append(1, '4/1', [1]))).toEqual(['log 5/1', 'to 1: appendAck t1 match=5 applied=4'])
    script.storage.syncsImmediately = false
    expect(script.receive(1, response(1))).toEqual(['store k2=1', 'fsync store'])
    expect(script.run(10)).toEqual([])
    script.completeSyncs()
    expect(script.run(15)).toEqual(['5 state t1 commit=4 last=5', '15 healed'])
    expect([script.node.held, script.node.repair.isRepairing(1, 2), script.node.repair.wakeAtMs]).toEqual([
      {},
      false,
      Number.POSITIVE_INFINITY,
    ])
  })

  test('tells the other replicas with each heartbeat, and they believe that for one lease', () => {
    const script = damagedFollower()
    script.hidden.delete('repairNotice')
    expect(script.run(25)).toEqual([1, 3].map((to) => `25 to ${to}: repairNotice partitions=[1]`))
    const { repair } = script.node
    script.receive(3, { kind: 'repairNotice', partitions: [5] })
    script.run(99)
    script.turn()
    expect([
      repair.isRepairing(5, 3),
      repair.isRepairing(1, 3),
      repair.isRepairing(5, 1),
      repair.isRepairing(5, 2),
    ]).toEqual([true, false, false, false])
    script.run(1)
    expect(repair.isRepairing(5, 3)).toBe(false)
  })

  test('asks the next replica after each timeout, which doubles for each replica up to 16 times', () => {
    const times = repairLines(damagedFollower().run(16_500)).map((line) => line.split(':')[0])
    expect(times.slice(0, 6)).toEqual(['200 to 3', '400 to 1', '820 to 3', '1260 to 1', '2120 to 3', '3000 to 1'])
    expect(times.slice(-4)).toEqual(['6420 to 1', '9760 to 3', '13120 to 1', '16500 to 3'])
  })

  test.each<[string, (script: ScriptedNode) => void, string[]]>([
    ['dead', (script) => script.dead.add(1), [asks(3, 1)]],
    ['given up', (script) => script.givenUp.add(1), [asks(3, 1)]],
    ['gone', (script) => script.gone.add(1), [asks(3, 1)]],
    ['dead like all others', (script) => script.dead.add(1).add(3), []],
  ])('does not ask a leader that is %s', (_, prepare, lines) => {
    const script = scriptedFollower([1, 1, 1, 1], 4)
    prepare(script)
    expect(repairLines(script.corrupt('k2'))).toEqual(lines)
  })

  test.each<[string, number, RangeResponse, string[]]>([
    ['of another request', 1, response(2), []],
    ['of another node', 3, response(1), []],
    ['that is suspect', 1, response(1, 'k2=1', { isIntact: false }), [asks(3, 2)]],
    ['that is ahead of its journal', 1, response(1, 'k2=1', { newest: idOf('5/1') }), [asks(3, 2)]],
    ['for another range', 1, response(1, 'k1=9', {}, only('k1')), [asks(1, 2)]],
    ['for an unknown partition', 1, response(1, 'k2=1', { partition: 9 }), [asks(1, 2)]],
  ])('does not use a response %s', (_, from, message, lines) => {
    expect(damagedFollower().receive(from, message)).toEqual(lines)
  })

  test('pauses longer after each useless response once it has asked all, and no more after progress', () => {
    const script = damagedFollower({}, ['k2', 'k4'])
    const refuse = (from: number, id: number, key = 'k2'): string[] =>
      script.receive(from, response(id, '', { isIntact: false }, only(key)))
    expect([refuse(1, 1), refuse(3, 2), refuse(1, 3), script.run(20)]).toEqual([
      [asks(3, 2)],
      [asks(1, 3)],
      [],
      [`20 ${asks(3, 4)}`],
    ])
    expect([refuse(3, 4), script.run(40)]).toEqual([[], [`40 ${asks(1, 5)}`]])
    expect(script.receive(1, response(5))).toEqual(['store k2=1', asks(1, 6, 'k4..k4+')])
    expect(refuse(1, 6, 'k4')).toEqual([asks(3, 7, 'k4..k4+')])
  })

  test('fetches at the base rate, and saves the progress of a long repair every 5 seconds', () => {
    const script = damagedFollower({ passBytesPerSecond: 1000, chunkRetryMs: 10_000 }, ['k2', 'k4'])
    expect(script.receive(1, { ...response(1), readBytes: 502 })).toEqual(['store k2=1'])
    expect(script.run(4999).filter((line) => !line.endsWith(' fsync'))).toEqual([`502 ${asks(1, 2, 'k4..k4+')}`])
    expect(script.run(3)).toEqual(['3 fsync store', '3 state t1 commit=4 last=4 ranges=[k4..k4+]'])
    expect(repairLines(script.start())).toEqual([asks(1, 1, 'k4..k4+')])
  })

  test('asks once for the partitions whose ranges begin together, up to where another one begins', () => {
    const script = damagedFollower({ partitions: [1, 2] })
    const { copies } = response(1)
    expect(script.lastSent('rangeRequest')).toMatchObject({ range: only('k2'), partitions: [1, 2] })
    script.node.distrust([2])
    const lines = script.receive(1, { ...response(1, '', { partition: 9 }) })
    expect(repairLines(lines)).toEqual([asks(1, 2, '..k2', '2')])
    const empty = { ...copies[0]!, partition: 2, writes: writesOf('') }
    expect(
      repairLines(script.receive(1, { ...response(2), range: { gte: '', lt: '\x01k2' }, copies: [empty] })),
    ).toEqual([asks(1, 3, 'k2..k2+', '1 2')])
  })

  test('does not call a range repaired that was damaged again before the fsync', () => {
    const script = damagedFollower()
    script.storage.syncsImmediately = false
    script.receive(1, response(1))
    script.node.distrust([1])
    script.completeSyncs()
    script.run(10)
    expect(script.node.held.repairs).toBe(1)
  })

  test('needs no repair after it has discarded its records for a snapshot', () => {
    const script = damagedFollower()
    expect(script.receive(1, chunk(1, '9/1', 0)).slice(0, 2)).toEqual([
      'state t1 partial ranges=[k2..k2+]',
      'state t1 partial',
    ])
    expect([script.receive(1, response(1)), script.run(25), script.node.held]).toEqual([[], ['25 healed'], {}])
  })

  test.each([
    [16_384, true],
    [16_385, false],
  ])('replays %i entries onto the records of a lagging replica: %s', (count, replays) => {
    const script = damagedFollower({ checkpointBytes: 1e6 })
    const entries = Array(count).fill({ term: 1, time: startTime + 5, writes: writesOf('') })
    script.receive(1, append(1, '4/1', [], { entries, commit: 4 + count }))
    expect(repairLines(script.receive(1, response(1)))).toEqual([replays ? 'store k2=1' : asks(3, 2)])
  })

  test('without entries deletes what the corruption has resurrected, and asks nobody', () => {
    const script = scriptedFollower([], 0)
    expect(repairLines(script.corrupt('k2'))).toEqual(['store -k2'])
  })
})

test('a node answers the range requests of two others in separate turns, once its store is sorted', () => {
  const script = scriptedFollower([1], 1)
  const request = { kind: 'rangeRequest', id: 7, range: allKeys[0]!, partitions: [1] } as const
  for (const from of [1, 3]) script.node.receive(from, [request], script.now)
  let sortSteps = 1
  script.store.records.prepareScan = () => sortSteps-- <= 0
  const { length } = script.sent
  const sentAfterTick = (): number => {
    script.node.tick(script.now)
    return script.sent.length - length
  }
  expect([sentAfterTick(), sentAfterTick(), sentAfterTick()]).toEqual([0, 1, 2])
  expect(script.turn()).toEqual(
    [1, 3].map((to) => `to ${to}: rangeResponse id=7 range=.. copies=[t1 applied=1 newest=1/1 writes=[k1=1]]`),
  )
})

describe('a leader that has lost a key', () => {
  const suspect = (id: number, writes: string, more?: Partial<RangeCopy>): RangeResponse =>
    response(id, writes, { isIntact: false, ...more })

  /** Returns member 2, which leads in term 2 and has committed its first entry, 5/2, while it waits for response 1. */
  function damagedLeader({ isTrimmed = true, keys = ['k2'], third = prepareAck(2, '4/1') } = {}): ScriptedNode {
    const script = scriptedFollower([1, 1, 1, 1], 4, { passBytesPerSecond: 1 })
    if (isTrimmed) {
      script.givenUp.add(1).add(3)
      script.node.distrustJournal()
      script.run(100)
      script.givenUp.clear()
    }
    script.corrupt(...keys)
    script.adopt([settled(1, 1), config(2, 2)])
    script.receive(1, prepareAck(2, '4/1'))
    script.receive(3, third)
    expect(script.receive(1, appendAck(2, 5, 4))[0]).toBe('apply 5/2')
    return script
  }

  test('serves and settles only after its repair', () => {
    const script = damagedLeader()
    expect([script.put('a'), script.run(10).filter((line) => line.includes('settled'))]).toEqual([false, []])
    expect([script.receive(1, response(1)), script.put('a')]).toEqual([
      expect.arrayContaining(['store k2=1', 'settled t2']),
      true,
    ])
  })

  test('merges the newest readable records of all replicas, and reports the loss once', () => {
    const script = damagedLeader({ keys: ['k2', 'k4'] })
    expect(repairLines(script.receive(1, suspect(1, 'k2=x')))).toEqual(['store k2=x', asks(3, 2)])
    const lines = script.receive(3, suspect(2, 'k2=y'))
    expect([repairLines(lines), lines.includes('log 6/2')]).toEqual([['has lost damaged', asks(1, 3, 'k4..k4+')], true])
    script.receive(1, { ...suspect(3, ''), range: only('k4') })
    expect(repairLines(script.receive(3, { ...suspect(4, ''), range: only('k4') }))).toEqual([])
    expect([script.node.held.repairs, script.put('a')]).toEqual([undefined, false])
    script.receive(1, appendAck(2, 6, 5))
    expect(script.put('a')).toBe(true)
  })

  test('rebuilds the range from an untrimmed journal instead', () => {
    const script = damagedLeader({ isTrimmed: false })
    script.receive(1, suspect(1, ''))
    expect(repairLines(script.receive(3, suspect(2, '')))).toEqual(['store k2=1'])
  })

  test('waits for a dead replica, and says so, until that is given up', () => {
    const script = damagedLeader()
    script.receive(1, suspect(1, ''))
    expect(script.node.repair.blockedReason).toBeUndefined()
    script.dead.add(3)
    script.run(5)
    expect(script.node.repair.blockedReason).toBe(
      'only node 3 can have an intact copy of some keys of partition 1, and it is dead',
    )
    script.givenUp.add(3)
    expect([repairLines(script.run(5)), script.node.repair.blockedReason]).toEqual([['5 has lost damaged'], undefined])
  })

  test.each<[string, Partial<RangeCopy>]>([
    ['has promised a higher term', { promisedTerm: 3 }],
    ['is behind its journal, and can catch up', { applied: 1, newest: idOf('1/1') }],
  ])('merges nothing from a replica that %s', (_, more) => {
    expect(repairLines(damagedLeader().receive(1, suspect(1, 'k2=x', more)))).toEqual([asks(3, 2)])
  })

  test('sends no entries to a replica with a damaged journal, and merges its records', () => {
    const script = damagedLeader({ third: prepareAck(2, '1/1', { hasIntactLog: false, damaged: true }) })
    expect(script.run(50).filter((line) => line.includes('to 3'))).toEqual([])
    script.receive(1, suspect(1, ''))
    expect(
      repairLines(script.receive(3, suspect(2, 'k2=y', { promisedTerm: 2, applied: 1, newest: idOf('1/1') }))),
    ).toEqual(['store k2=y', 'has lost damaged'])
  })

  test('sends a learner entries, but no snapshot before its repair is done', () => {
    const script = damagedLeader()
    const toLearner = (lines: string[]): string[] => lines.filter((line) => line.includes('to 4'))
    expect(toLearner(script.adopt([settled(1, 1), config(2, 2)], [4]))).toEqual([
      'to 4: append t2 after=4/1 entries=[5/2] commit=5 last=5',
    ])
    expect(toLearner(script.receive(4, appendReject(2, 4)))).toEqual([])
    expect(toLearner(script.receive(1, response(1)))).toEqual(['to 4: snapshotChunk t2 id=1.0 from=5/2 last=5'])
  })

  test('asks a replica for its promise before it sends entries there', () => {
    const script = damagedLeader({ third: prepareAck(1, '4/1') })
    script.granting.add(3)
    expect(script.run(25).filter((line) => line.includes('to 3'))).toEqual(['25 to 3: prepare t2'])
    script.receive(3, prepareAck(2, '4/1'))
    expect(script.run(100).find((line) => line.includes('to 3'))).toMatch(/append t2 after=/)
  })

  test.each<[string, number, (script: ScriptedNode) => void, boolean]>([
    ['a lease after it began', 100, () => {}, true],
    ['earlier', 99, () => {}, false],
    [
      'if that is being repaired itself',
      100,
      (script) => script.receive(1, { kind: 'repairNotice', partitions: [1] }),
      false,
    ],
    ['if that may have lost entries', 100, (script) => script.receive(1, { kind: 'resyncRequest', boot: 2 }), false],
  ])('proposes the source of intact records as leader, or not: %s', (_, ms, prepare, proposes) => {
    const script = damagedLeader({ keys: ['k2', 'k4'] })
    script.run(ms)
    prepare(script)
    expect(repairLines(script.receive(1, response(1)))).toEqual([
      'store k2=1',
      ...(proposes ? ['unfit t2 better=1'] : []),
      asks(1, 2, 'k4..k4+'),
    ])
    expect(script.receive(1, response(2, 'k4=1', {}, only('k4')))).not.toContain('unfit t2 better=1')
  })
})
