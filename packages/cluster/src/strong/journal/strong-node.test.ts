import { describe, expect, test, vi } from 'vitest'
import { StoreError } from '../../store/store-error.js'
import {
  append,
  appendAck,
  appendReject,
  chunk,
  chunkAck,
  config,
  heartbeat,
  idOf,
  idsPerBoot,
  prepare,
  prepareAck,
  resumePoint,
  settled,
  startMs,
  startTime,
  storedKeyOf,
  writesOf,
} from '../../testing/scripted-messages.js'
import { ScriptedNode, scriptedFollower, scriptedLeader } from '../../testing/scripted-node.js'
import { hiddenKind } from './locks.js'
import { attemptId, writeLock } from './transaction-format.js'

const firstTime = startTime + 100 * 4096

test('a node knows nothing of a partition that it has never heard of', () => {
  const script = scriptedLeader()
  const { node } = script
  expect([node.status(2), node.appliedEntry(2), node.readHere(2, 0, script.now), node.copies(2, 0)]).toEqual(
    Array(4).fill(undefined),
  )
  expect([
    node.timeOf(2),
    node.leadsSince(2),
    node.copiedFraction(2, 2, 1),
    node.progress(2),
    node.openTransactions(2, 0, 0),
  ]).toEqual([0, 0, 0, { commit: 0, isPending: false }, []])
  const flags = [
    script.put('a', 'v', 2),
    script.readsNow('a', 2),
    node.hasLease(2),
    node.isBehind(2),
    node.wasCaughtUp(2),
  ]
  expect([...flags, node.isMissingConfigs(2), node.hasAbandonedTerm(2, 1), node.isCaughtUp(2, 2)]).toEqual(
    Array(8).fill(false),
  )
  script.receive(2, prepare(1, 2))
  expect([node.isMissingConfigs(1), node.isMissingConfigs(2)]).toEqual([false, true])
})

test('a leader and a follower report their state', () => {
  const leader = scriptedLeader()
  const { node } = scriptedFollower([1, 2, 2], 2)
  expect(leader.node.progress(1)).toEqual({ commit: 1, isPending: false })
  leader.write('a')
  expect([leader.node.status(1), node.status(1)]).toEqual([
    { term: 1, leader: 1, leads: true, applied: 1, appliedTime: firstTime, whole: true, partial: false },
    { term: 2, leader: 1, leads: false, applied: 2, appliedTime: startTime + 2, whole: true, partial: false },
  ])
  expect([leader.node.progress(1), node.progress(1), node.hasLease(1), node.leadsSince(1)]).toEqual([
    { commit: 1, isPending: true },
    { commit: 2, isPending: false },
    false,
    0,
  ])
  expect([...leader.node.ownCopies, ...node.ownCopies]).toEqual([
    { member: 1, partition: 1, term: 1, last: idOf('2/1'), time: firstTime, leads: true, whole: true, damaged: false },
    {
      member: 2,
      partition: 1,
      term: 2,
      last: idOf('3/2'),
      time: startTime + 2,
      leads: false,
      whole: true,
      damaged: false,
    },
  ])
})

test('a copy reports a requested term, and the node the latest time of an entry or heartbeat', () => {
  const script = scriptedFollower([1, 1], 1)
  expect(script.node.times).toEqual({ found: [], latest: startTime + 1, hasSavedTimeFloor: false })
  script.receive(1, heartbeat({ time: startTime + 9 }))
  script.receive(3, prepare(5))
  expect([script.node.ownCopies[0]!.term, script.node.status(1)!.term, script.node.times.latest]).toEqual([
    5,
    1,
    startTime + 9,
  ])
  script.receive(
    1,
    append(1, '0/0', [], { partition: 2 }),
    append(1, '0/0', [1], { partition: 3 }),
    chunk(1, '9/1', 0, { partition: 3 }),
  )
  script.storage.save(3, { ...[...script.storage.stored()].at(-1)!.state, partial: true })
  script.turn()
  script.start()
  expect(script.node.times.found).toEqual([0, startTime + 2, 0, 0])
})

test('commands are counted where they run, and where their writes arrive', () => {
  const leader = scriptedLeader()
  leader.write('a')
  leader.get('b')
  leader.turn()
  for (const key of 'ab') {
    leader.readsNow(key)
    leader.node.begin(1, leader.now)!.getEntry(storedKeyOf(key))
    leader.node.endNow()
  }
  const follower = scriptedFollower([], 0)
  follower.receive(
    1,
    append(1, '0/0', [], { entries: [{ term: 1, time: startTime, writes: writesOf('') }] }),
    append(1, '1/1', [1]),
  )
  expect([leader.node.commands, follower.node.commands]).toEqual([4, 1])
})

test('a leader lists the followers that have an entry, while it holds its lease', () => {
  const script = scriptedLeader()
  script.write('a', 'b')
  script.receive(3, appendAck(1, 2))
  expect([0, 1, 3].map((number) => script.node.copies(1, number))).toEqual([
    { number: 2, followers: [3] },
    { number: 1, followers: [2, 3] },
    { number: 3, followers: [] },
  ])
  script.granting.clear()
  script.run(100)
  script.turn()
  expect([script.node.copies(1, 0), scriptedFollower([1], 1).node.copies(1, 0)]).toEqual([undefined, undefined])
})

test('a follower is caught up if it has acknowledged an entry, and has been sent all committed ones', () => {
  const script = scriptedLeader({ messageBytes: 16 })
  script.adopt([settled(1, 1)], [4])
  const caughtUp = (): boolean[] => [2, 3, 4, 5].map((member) => script.node.isCaughtUp(1, member))
  script.write('a', 'b')
  script.receive(2, appendAck(1, 2))
  expect(caughtUp()).toEqual([true, true, false, false])
  script.receive(2, appendAck(1, 3))
  expect(caughtUp()).toEqual([true, false, false, false])
  expect([2, 4, 5].map((member) => script.node.copiedFraction(1, member, 9))).toEqual([1, 0, 0])
  script.receive(2, { kind: 'repairNotice', partitions: [1] })
  expect(caughtUp()[0]).toBe(false)
})

test('the progress of a snapshot is estimated from the scanned records, and its scan is a repair only for a voting replica', () => {
  const results = [3, 4].map((member) => {
    const script = scriptedLeader({ passBytesPerSecond: 1000 })
    script.write('a', 'b', 'c')
    script.receive(2, appendAck(1, 4))
    script.adopt([settled(1, 1)], [4])
    script.receive(member, appendReject(1, 3, 0, resumePoint('', '', 4, '4/1')))
    script.receive(member, chunkAck(1, 1))
    return [script.node.copiedFraction(1, member, 3), script.node.copiedFraction(1, member, 0), script.node.isRepairing]
  })
  expect(results).toEqual([
    [0.25, 0.99, true],
    [0.25, 0.99, false],
  ])
})

test("the deletion of a removed replica's records can be deferred and paced, unless the node learns the partition again", () => {
  const script = scriptedFollower([1, 1, 1], 3, { passBytesPerSecond: 1000 })
  script.node.batchRangeDeleters(true)
  script.adopt([settled(2, 1, [1, 3])])
  expect([script.run(100), script.node.held, script.node.isRepairing]).toEqual([[], { storePassReaders: 1 }, false])
  script.adopt([settled(2, 1, [1, 3])], [2])
  script.node.passShare = 4 / 3
  script.node.batchRangeDeleters(true)
  expect([script.turn(), script.node.scannedBytes]).toEqual([['remove k1'], 72])
  expect(script.node.wakeAtMs).toBe(script.nowMs + 18)
  script.adopt([settled(2, 1, [1, 3]), config(3, 1)])
  expect(script.node.isRepairing).toBe(true)
  expect(script.run(25)).toContain('25 state t2')
})

describe('a follower read', () => {
  const reads = ({ node, now }: ScriptedNode, since = 0): boolean => node.readHere(1, since, now) !== undefined

  test('sees the applied records, if they are as new as the client needs', () => {
    const script = scriptedFollower([1, 1, 1], 2)
    const view = script.node.readHere(1, startTime + 2, script.now)!
    expect(['k2', 'k3'].map((key) => view.getEntry(storedKeyOf(key))?.version)).toEqual([startTime + 2, undefined])
    expect(reads(script, startTime + 3)).toBe(false)
  })

  test.each<[string, (script: ScriptedNode) => void, boolean]>([
    ['at a learner', (script) => script.adopt([settled(1, 1), config(2, 1, [1, 3])], [2]), true],
    ['at a removed replica', (script) => script.adopt([settled(1, 1), config(2, 1, [1, 3])]), false],
    ['with damaged ranges', (script) => script.node.distrust([1]), false],
    ['while the store removes corruption', (script) => Object.assign(script.store, { damage: 'a record' }), false],
    ['after a restart, if the store may have later entries', (script) => script.start(), false],
    [
      'after a restart, once all entries are committed',
      (script) => {
        script.start()
        script.receive(1, append(1, '2/1', [], { commit: 2 }))
      },
      true,
    ],
  ])('is served or not %s', (_, steps, isServed) => {
    const script = scriptedFollower([1], 1)
    script.receive(1, append(1, '1/1', [1]))
    steps(script)
    expect([reads(script), script.node.appliedEntry(1) !== undefined]).toEqual([isServed, isServed])
  })

  test('is not served before the first commit, or with damaged records', () => {
    const script = scriptedFollower([1], 1)
    script.startDamaged()
    expect([reads(scriptedFollower([1], 0)), reads(script)]).toEqual([false, false])
  })

  test('expires records by a clock that never goes back', () => {
    const script = scriptedFollower([1], 1)
    const nowMsOf = (): number => (script.node.readHere(1, 0, script.now) as unknown as { nowMs: number }).nowMs
    nowMsOf()
    script.wallAheadMs = -50
    expect(nowMsOf()).toBe(startMs + 100)
  })
})

describe('a voting replica counts as behind', () => {
  const known = (boot: number) => heartbeat({ knownVersion: boot * idsPerBoot })

  test('once it has lagged for more than two leases', () => {
    const script = scriptedFollower([1], 1, { partitions: [1, 2] })
    const isBehindAfter = (ms: number): boolean => {
      script.run(ms)
      script.receive(1, append(1, '1/1', [], { commit: 5 }))
      return script.node.isBehind(1)
    }
    expect([isBehindAfter(500), isBehindAfter(200), isBehindAfter(1), script.node.partitionsBehind]).toEqual([
      false,
      false,
      true,
      1,
    ])
    script.receive(1, append(1, '1/1', [1, 1, 1, 1], { commit: 5 }))
    expect(script.node.partitionsBehind).toBe(0)
  })

  test('after a restart, until it has matched an append that its leader sent after noticing the restart', () => {
    const script = scriptedFollower([1], 1)
    script.start()
    const isBehindAfter = (...messages: Parameters<ScriptedNode['receive']>[1][]): boolean => {
      script.receive(1, ...messages)
      return script.node.isBehind(1)
    }
    expect([
      isBehindAfter(append(1, '1/1'), known(1)),
      isBehindAfter(append(1, '1/1', [], { last: 2 }), known(2)),
      isBehindAfter(append(1, '1/1', [1])),
      isBehindAfter(append(1, '2/1', [], { last: 3 })),
    ]).toEqual([true, true, false, false])
  })

  test('after a restart, until it has led', () => {
    const script = scriptedFollower([1], 1)
    script.start()
    script.receive(1, append(1, '1/1', [], { commit: 9 }))
    script.run(300)
    script.adopt([settled(1, 1), config(2, 2)])
    script.receive(3, prepareAck(2, '1/1'))
    expect(script.node.isBehind(1)).toBe(true)
    script.receive(3, appendAck(2, 2))
    expect(script.node.isBehind(1)).toBe(false)
  })

  test.each<[string, (script: ScriptedNode) => void, boolean]>([
    ['without an intact log', (script) => script.losePower(), true],
    ['during a snapshot', (script) => script.receive(1, chunk(1, '5/1', 0)), true],
    ['with damaged ranges', (script) => script.node.distrust([1]), true],
    ['but not after a restart without entries', (script) => script.start(), false],
    [
      'but a learner does not',
      (script) => {
        script.adopt([settled(2, 1, [1, 3])], [2])
        script.receive(1, chunk(2, '5/1', 0))
      },
      false,
    ],
  ])('%s', (_, steps, isBehind) => {
    const script = scriptedFollower([], 0)
    steps(script)
    expect(script.node.isBehind(1)).toBe(isBehind)
  })
})

describe('unfinished transactions', () => {
  const id = attemptId(1, 7)
  const lock = writeLock({ home: 2, limitMs: 1, keys: [storedKeyOf('a')] })

  function withLockAndOutcome(): ScriptedNode {
    const script = scriptedLeader()
    script.command((view) => {
      view.putHidden(hiddenKind.lock, id, lock)
      view.putHidden(hiddenKind.outcome, id, Buffer.from('outcome'))
    })
    script.turn()
    return script
  }

  test('are listed once they are committed and old enough', () => {
    const script = withLockAndOutcome()
    expect([script.node.openTransactions(1, 0, 0), script.node.held]).toMatchObject([[], { locks: 1, outcomes: 1 }])
    script.receive(2, appendAck(1, 2))
    script.run(10)
    script.turn()
    const kinds = (lockMs: number, outcomeMs: number): number[] =>
      script.node.openTransactions(1, lockMs, outcomeMs).map(({ kind }) => kind)
    expect([kinds(10, 11), kinds(11, 10)]).toEqual([[hiddenKind.lock], [hiddenKind.outcome]])
    const [found] = script.node.openTransactions(1, 0, 0)
    expect([found!.partition, [...found!.id], [...found!.value]]).toEqual([1, [...id], [...lock]])
    script.adopt([settled(1, 1), config(2, 2)])
    expect(kinds(0, 0)).toEqual([])
  })

  test('whose records cannot be read block reads, and let no command begin', () => {
    const script = scriptedLeader()
    const scan = vi.spyOn(script.store.records, 'borrowRange').mockImplementation(() => {
      throw new StoreError('CASKADE_IO', 'on purpose')
    })
    expect([
      script.put('a'),
      script.readsNow('a'),
      script.node.mayMissTransaction(1, 0),
      script.node.openTransactions(1, 0, 0),
    ]).toEqual([false, false, true, []])
    scan.mockImplementationOnce(() => {
      throw new TypeError('a bug')
    })
    expect(() => script.put('a')).toThrow('a bug')
    scan.mockRestore()
    expect([script.node.mayMissTransaction(1, 0), script.put('a')]).toEqual([false, true])
  })
})

test('a node whose store is removing corruption serves nothing', () => {
  const script = scriptedLeader()
  script.store.damage = 'a record'
  expect([script.put('a'), script.readsNow('a'), script.node.leadsSince(1)]).toEqual([false, false, 0])
})

test('isSynced starts an fsync only if the log is not fsynced up to the LSN', () => {
  const script = scriptedFollower([1], 1)
  const { storage, node } = script
  script.receive(1, append(1, '1/1', [1]))
  storage.syncsImmediately = false
  expect([node.isSynced(storage.lsn - 1), script.turn()]).toEqual([true, []])
  expect([node.isSynced(storage.lsn), script.turn()]).toEqual([false, ['fsync']])
  storage.completeSync()
  expect(node.isSynced(storage.lsn)).toBe(true)
})

test('an idle node renews its reservation of timestamps before half of it is used', () => {
  const script = scriptedFollower([1], 1)
  expect([script.run(4925), script.run(25)]).toEqual([[], ['25 fsync']])
})

test("a leader's view knows the partition of any key", () => {
  expect(scriptedLeader().node.view.partitionOf(Uint8Array.of(0, 7, 97), 1, 3)).toBe(7)
})

test('a node ignores messages that claim to come from itself', () => {
  const script = scriptedLeader()
  expect([script.receive(1, prepare(2), append(2, '1/1'), heartbeat()), script.put('a')]).toEqual([[], true])
})

test('the failover of docs/internals/cluster/strong.md: C fetches entry 8 from B, and A replaces entry 9', () => {
  const [a, b, c] = [1, 2, 3].map((self) => new ScriptedNode(self)) as [ScriptedNode, ScriptedNode, ScriptedNode]
  const passed = new Map<string, number>()
  /** Delivers the messages that `from` has sent to `to` since the last call, or drops them. */
  const pass = (from: ScriptedNode, to: ScriptedNode, isLost = false): string[] => {
    const link = `${from.self} ${to.self}`
    const messages = from.sent.slice(passed.get(link) ?? 0).flatMap((each) => (each.to === to.self ? each.message : []))
    passed.set(link, from.sent.length)
    return isLost ? [] : to.receive(from.self, ...messages)
  }
  const exchange = (...others: ScriptedNode[]): void => {
    for (const other of others) {
      pass(a, other)
      pass(other, a)
    }
  }
  for (const each of [a, b, c]) {
    each.run(100)
    each.adopt([config(4, 1)])
  }
  exchange(b, c, b, c, b, c)
  for (const each of [a, b, c]) each.adopt([settled(4, 1)])
  a.write(...'bcdefg')
  exchange(b, c)
  a.write('h')
  exchange(b)
  a.write('i')
  for (const other of [b, c]) pass(a, other, true)
  for (const each of [b, c]) each.run(100)
  expect(c.adopt([settled(4, 1), config(5, 3)])).toEqual([
    'state t5 commit=1 last=7',
    'fsync',
    'to 1: prepare t5',
    'to 2: prepare t5',
  ])
  expect(pass(c, b)).toEqual(['state t5 commit=7 last=8', 'fsync', 'to 3: prepareAck t5 last=8/4'])
  expect(pass(b, c)).toEqual(['to 2: fetchEntries t5 after=1/4'])
  pass(c, b)
  expect(pass(b, c).slice(0, 2)).toEqual(['log 8/4', 'log 9/5'])
  expect(pass(c, b).slice(0, 1)).toEqual(['log 9/5'])
  pass(c, a, true)
  expect(pass(b, c).slice(6, 9)).toEqual(['apply 8/4', 'apply 9/5', 'settled t5'])
  pass(c, a, true)
  c.run(400)
  expect(pass(c, a).slice(0, 4)).toEqual(['state t5 commit=8 last=9', 'log 9/5', 'apply 9/5', 'answer 8 elsewhere'])
  expect(a.store.contents(1)).toEqual(c.store.contents(1))
})
