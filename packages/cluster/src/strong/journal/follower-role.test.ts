import { describe, expect, test } from 'vitest'
import {
  append,
  chunk,
  config,
  entriesOf,
  heartbeat,
  idOf,
  idsPerBoot,
  prepare,
  resumePoint,
  settled,
  startTime,
  writesOf,
} from '../../testing/scripted-messages.js'
import { ScriptedNode, scriptedFollower } from '../../testing/scripted-node.js'
import { reservedAhead } from './reserved-times.js'
import type { Append, SnapshotChunk } from './strong-message.js'

describe('an append to the journal 1/1 2/1 3/2 4/2, committed up to 2,', () => {
  test.each<[string, Append, string[]]>([
    ['of a lower term is ignored', append(1, '2/1', [1]), []],
    [
      'adds entries without an fsync',
      append(2, '4/2', [2, 2]),
      ['log 5/2', 'log 6/2', 'to 1: appendAck t2 match=6 applied=2'],
    ],
    [
      'skips entries that the journal has',
      append(2, '2/1', [2, 2, 2]),
      ['log 5/2', 'to 1: appendAck t2 match=5 applied=2'],
    ],
    ['that comes late truncates nothing', append(2, '1/1', [1, 2]), ['to 1: appendAck t2 match=3 applied=2']],
    ['below the commit index is acknowledged', append(2, '0/0', [1]), ['to 1: appendAck t2 match=1 applied=2']],
    ['after a gap is rejected', append(2, '5/2', [2]), ['to 1: appendReject t2 after=5 applied=2']],
    ['after an entry of another term is rejected', append(2, '3/1', [2]), ['to 1: appendReject t2 after=3 applied=2']],
    [
      'applies up to its commit index',
      append(2, '4/2', [], { commit: 3 }),
      ['apply 3/2', 'to 1: appendAck t2 match=4 applied=3'],
    ],
    [
      'applies only what it has matched',
      append(2, '3/2', [], { commit: 4 }),
      ['apply 3/2', 'to 1: appendAck t2 match=3 applied=3'],
    ],
    [
      'applies its own entries',
      append(2, '4/2', [2], { commit: 5 }),
      ['log 5/2', 'apply 3/2', 'apply 4/2', 'apply 5/2', 'to 1: appendAck t2 match=5 applied=5'],
    ],
    [
      'of a higher term is acknowledged after the fsync of the promise',
      append(3, '4/2'),
      ['state t3 commit=2 last=4', 'fsync', 'to 1: appendAck t3 match=4 applied=2'],
    ],
    [
      'of a higher term is rejected after the fsync of the promise',
      append(3, '4/3'),
      ['state t3 commit=2 last=4', 'fsync', 'to 1: appendReject t3 after=4 applied=2'],
    ],
    [
      'replaces the last entry',
      append(3, '3/2', [3]),
      ['state t3 commit=2 last=4', 'log 4/3', 'fsync', 'to 1: appendAck t3 match=4 applied=2'],
    ],
    [
      'replaces all uncommitted entries',
      append(3, '2/1', [3], { commit: 3 }),
      ['state t3 commit=2 last=4', 'log 3/3', 'apply 3/3', 'fsync', 'to 1: appendAck t3 match=3 applied=3'],
    ],
    ['is ignored if its terms decrease', append(3, '4/2', [3, 2]), []],
    ['is ignored if its first term is below the preceding one', append(3, '4/2', [1]), []],
    ['is ignored if an entry has a higher term than the leader', append(2, '4/2', [2, 3]), []],
  ])('%s', (_, message, lines) => {
    expect(scriptedFollower([1, 1, 2, 2], 2).receive(1, message)).toEqual(lines)
  })
})

test("a term's first entry is acknowledged only once it is fsynced, also if the promise is older", () => {
  const script = scriptedFollower([1], 1)
  script.receive(3, append(2, '1/1'))
  script.storage.syncsImmediately = false
  expect(script.receive(3, append(2, '1/1', [2]))).toEqual(['log 2/2', 'fsync'])
  expect(script.node.held).toEqual({ unsyncedMessages: 1 })
  expect(script.completeSyncs()).toEqual(['to 3: appendAck t2 match=2 applied=1'])
})

test('with machine durability, each entry is fsynced before it is acknowledged', () => {
  const script = scriptedFollower([1], 1, { durability: 'machine' })
  expect(script.receive(1, append(1, '1/1', [1]))).toEqual(['log 2/1', 'fsync', 'to 1: appendAck t1 match=2 applied=1'])
})

test('an entry beyond the reserved time is acknowledged only once a new reservation is fsynced', () => {
  const script = scriptedFollower([1], 1)
  const entries = [{ term: 1, time: startTime + 2 * reservedAhead, writes: writesOf('a=1') }]
  expect(script.receive(1, append(1, '1/1', [1], { entries }))).toEqual([
    'log 2/1',
    'fsync',
    'to 1: appendAck t1 match=2 applied=1',
  ])
})

test('a truncation survives a restart', () => {
  const script = scriptedFollower([1, 1, 1], 1)
  script.receive(3, append(2, '1/1', [2]))
  script.start()
  expect(script.receive(3, append(2, '3/1'))).toEqual(['to 3: appendReject t2 after=3 applied=1'])
  expect(script.receive(3, append(2, '2/2', [], { commit: 2 }))).toEqual([
    'apply 2/2',
    'to 3: appendAck t2 match=2 applied=2',
  ])
  expect(script.store.contents(1)).toEqual({ k1: '1', k2: '2' })
})

test('a restarted follower learns its leader from an append, and then grants it leases', () => {
  const script = scriptedFollower([1], 1)
  script.start()
  expect(script.receive(1, heartbeat())).toEqual(['to 1: heartbeatAck'])
  const knownVersion = script.lastSent('heartbeatAck').version
  script.receive(1, append(1, '1/1'))
  expect(script.receive(1, heartbeat({ knownVersion }))).toEqual(['to 1: heartbeatAck follows=[t1]'])
})

describe('a follower that may have lost entries in a power loss', () => {
  function afterPowerLoss(): ScriptedNode {
    const script = scriptedFollower([1, 1], 0)
    script.receive(1, append(1, '2/1', [1]))
    expect(script.losePower()).toEqual(['state t1 last=2 lossy', 'fsync'])
    return script
  }

  test.each<[string, Partial<Append>, boolean]>([
    ["has the leader's last entry and its own boot number", { followerBoot: 2 }, true],
    ['gets an append for its previous process', { followerBoot: 1 }, false],
    ["lacks the leader's last entry", { followerBoot: 2, last: 4 }, false],
  ])('regains its intact log or not if it %s', (_, more, isIntact) => {
    const script = afterPowerLoss()
    expect(script.receive(1, append(1, '2/1', [1], more))).toEqual([
      'log 3/1',
      ...(isIntact ? ['state t1 last=3'] : []),
      'to 1: appendAck t1 match=3',
    ])
    // The first process made its reservation with its heartbeat at 25 ms.
    expect(script.node.timeOf(1)).toBe(startTime + (isIntact ? 3 : 25 * 4096 + reservedAhead))
  })

  test('waits for an append that covers all that it has acknowledged since', () => {
    const script = afterPowerLoss()
    script.receive(1, append(1, '2/1', [1, 1]))
    expect(script.receive(1, append(1, '3/1', [], { followerBoot: 2 }))).toEqual(['to 1: appendAck t1 match=3'])
    expect(script.receive(1, append(1, '4/1', [], { followerBoot: 2 }))).toEqual([
      'state t1 last=4',
      'to 1: appendAck t1 match=4',
    ])
  })

  test('with a catalog, also waits for a heartbeat since its restart, and continues from the time of that', () => {
    const script = afterPowerLoss()
    script.node.adoptCatalog({ id: 'id' }, 2)
    const probe = append(1, '2/1', [], { followerBoot: 2 })
    expect(script.receive(1, probe)).toEqual(['to 1: appendAck t1 match=2'])
    script.receive(1, heartbeat({ knownVersion: 2 * idsPerBoot, time: startTime + 77 }))
    expect(script.receive(1, probe)).toEqual(['state t1 last=2', 'to 1: appendAck t1 match=2'])
    expect(script.node.timeOf(1)).toBe(startTime + 77)
  })
})

describe('a conflict with an applied entry', () => {
  const startsOver = (term: number, last: string): string[] => [
    `state t${term} ${last} lossy`,
    `state t${term} lossy partial`,
  ]

  test('makes a replica save its records, report the loss and start over', () => {
    const script = scriptedFollower([1, 1], 2)
    script.receive(3, prepare(2))
    expect(script.receive(3, append(2, '1/1', [2]))).toEqual([
      'records saved',
      'has lost overwritten',
      ...startsOver(2, 'commit=2 last=2'),
      'remove k1',
      'remove k2',
      'fsync store',
      'state t2 lossy',
      'to 3: appendReject t2 after=1',
    ])
    expect(script.store.checkpoints.map(({ size }) => size)).toEqual([2])
  })

  test.each([
    [true, [true, false]],
    [false, [true, true]],
  ])('with a requested promise (%s), leaves these partitions without an intact log: %j', (isRequested, lossy) => {
    const script = scriptedFollower([1, 1], 2, { partitions: [1, 2] })
    if (isRequested) script.receive(3, prepare(2))
    script.receive(3, append(2, '2/2'))
    expect(script.node.ownCopies.map(({ whole }) => !whole)).toEqual(lossy)
  })

  test('gets no reply, and erases nothing, until the records are saved', () => {
    const script = scriptedFollower([1, 1], 2)
    script.receive(3, prepare(2))
    script.storage.syncsImmediately = false
    expect(script.receive(3, append(2, '2/2'))).toEqual([])
    expect(script.completeSyncs()).toEqual(['records saved'])
    expect(script.receive(3, append(2, '2/2'))).toContain('has lost overwritten')
  })

  test('at a learner is no loss', () => {
    const script = scriptedFollower([1, 1], 2)
    script.adopt([settled(2, 3, [1, 3])], [2])
    const lines = script.receive(3, append(2, '2/2'))
    expect(lines.slice(0, 4)).toEqual([
      'state t2 commit=2 last=2',
      'records saved',
      ...startsOver(2, 'commit=2 last=2'),
    ])
  })

  /** Entry 2 is applied, but the log does not say so. Entry 3 was never applied. */
  function restarted(): ScriptedNode {
    const script = scriptedFollower([1, 1, 1], 2)
    script.start()
    script.receive(3, append(2, '0/0'))
    return script
  }

  test('after a restart is found through the versions of the records', () => {
    const script = restarted()
    script.adopt([settled(2, 3)])
    expect(script.receive(3, append(2, '1/1', [2])).slice(0, 2)).toEqual(['records saved', 'has lost overwritten'])
  })

  test('after a restart is found through the logged commit index', () => {
    const script = scriptedFollower([1, 1], 2)
    script.receive(1, append(2, '2/1'))
    script.losePower()
    script.adopt([settled(2, 1)])
    expect(script.receive(1, append(2, '1/1', [2])).slice(0, 4)).toEqual([
      'store k1=1',
      'store k2=1',
      'records saved',
      'has lost overwritten',
    ])
  })

  test('is none if a restarted replica has no trace of the entry in its store', () => {
    const script = restarted()
    script.adopt([settled(2, 3)])
    expect(script.receive(3, append(2, '2/1', [2]))).toEqual(['log 3/2', 'fsync', 'to 3: appendAck t2 match=3'])
  })

  test('is assumed by a restarted learner', () => {
    const script = restarted()
    script.adopt([settled(2, 3, [1, 3])], [2])
    expect(script.receive(3, append(2, '2/1', [2])).slice(0, 2)).toEqual(startsOver(2, 'last=3'))
  })

  test("cannot be judged by a restarted node before it knows the term's configuration", () => {
    expect(restarted().receive(3, append(2, '2/1', [2]))).toEqual([])
  })
})

describe('a snapshot', () => {
  const first = chunk(1, '5/1', 0)
  const resume = resumePoint('', '', 5, '5/1')
  const second = chunk(1, '5/1', 1, { writes: writesOf('a=1'), resume })
  const further = resumePoint('', 'a', 5, '5/1')
  const last = chunk(1, '5/1', 2, { writes: writesOf('b=2'), resume: further, end: idOf('5/1') })
  const empty = (): ScriptedNode => scriptedFollower([], 0)

  /** Returns a follower that has stored the first two chunks. */
  function halfway(): ScriptedNode {
    const script = empty()
    expect(script.receive(1, first)).toEqual(['state t1 partial', 'to 1: chunkAck t1 snapshot=1 next=1'])
    expect(script.receive(1, second)).toEqual([
      'state t1 partial resume=(,,5,5/1)',
      'store a=1',
      'to 1: chunkAck t1 snapshot=1 next=2',
    ])
    return script
  }

  test('is installed and acknowledged once the store has fsynced its last chunk', () => {
    const script = halfway()
    expect(script.node.held).toEqual({ incomingSnapshots: 1 })
    script.storage.syncsImmediately = false
    expect(script.receive(1, last)).toEqual([
      'state t1 partial resume=(,a,5,5/1)',
      'store b=2',
      'fsync store',
      'to 1: chunkAck t1 snapshot=1 next=2',
    ])
    expect(script.receive(1, last)).toEqual(['to 1: chunkAck t1 snapshot=1 next=2'])
    script.store.completeSync()
    script.storage.syncsImmediately = true
    expect(script.run(5)).toEqual([
      '5 state t1 synced=5/1 commit=5 last=5',
      '5 fsync',
      '5 to 1: appendAck t1 match=5 applied=5',
    ])
    expect([script.node.appliedEntry(1), script.node.timeOf(1)]).toEqual([
      { number: 5, time: startTime + 5 },
      startTime + 5,
    ])
    expect([script.store.contents(1), script.node.held]).toEqual([{ a: '1', b: '2' }, {}])
  })

  test('with uncommitted entries is complete only once they are logged, and is not read before they commit', () => {
    const script = halfway()
    expect(script.receive(1, { ...last, entries: entriesOf(5, [1]), last: 6 }).slice(3)).toEqual([
      'state t1 synced=5/1 commit=5 last=5 partial',
      'log 6/1',
      'state t1 synced=5/1 commit=5 last=6',
      'to 1: chunkAck t1 snapshot=1 next=2',
      'fsync',
      'to 1: appendAck t1 match=5 applied=5',
    ])
    expect(script.node.appliedEntry(1)).toBeUndefined()
    script.receive(1, append(1, '6/1', [], { commit: 6 }))
    expect(script.node.appliedEntry(1)).toEqual({ number: 6, time: startTime + 6 })
  })

  test.each([
    [5, true, startTime + 5],
    [6, false, 0],
  ])("up to 5 with the leader's last entry %i: caught up %s, applied time %i", (leaderLast, isCaughtUp, time) => {
    const script = new ScriptedNode(2)
    script.adopt([settled(1, 1)])
    script.receive(1, heartbeat({ knownVersion: idsPerBoot }), first, second, { ...last, last: leaderLast })
    expect([script.node.wasCaughtUp(1), script.node.appliedEntry(1)]).toEqual([isCaughtUp, { number: 5, time }])
  })

  test.each<[string, SnapshotChunk, string[]]>([
    ['a repeated chunk is only acknowledged', second, ['to 1: chunkAck t1 snapshot=1 next=2']],
    ['a chunk after a gap is not stored', { ...last, index: 3 }, ['to 1: chunkAck t1 snapshot=1 next=2']],
    ['a later chunk of another snapshot is ignored', { ...last, snapshot: 2 }, []],
    ['a chunk of a lower term is ignored', { ...last, term: 0, end: undefined }, []],
    ['a chunk that ends in a higher term than its own is ignored', { ...last, end: idOf('5/2') }, []],
    ['a chunk with entries below the term of its end is ignored', { ...last, entries: entriesOf(5, [0]) }, []],
    [
      'another snapshot resumes at the same point',
      { ...first, snapshot: 2, resume },
      ['state t1 partial resume=(,,5,5/1)', 'to 1: chunkAck t1 snapshot=2 next=1'],
    ],
    ['another snapshot with another resume point is ignored', { ...first, snapshot: 2, resume: further }, []],
    [
      'another snapshot from the start deletes the records first',
      { ...first, snapshot: 2 },
      ['state t1 partial', 'remove a', 'fsync store', 'state t1'],
    ],
  ])('halfway: %s', (_, message, lines) => {
    expect(halfway().receive(1, { ...message, resume: message.resume && { ...message.resume } })).toEqual(lines)
  })

  test('halfway: the same snapshot number of another leader continues nothing', () => {
    expect(halfway().receive(3, { ...last, term: 2 })).toEqual(['state t2 partial resume=(,,5,5/1)'])
  })

  test.each<[string, (script: ScriptedNode) => void, string]>([
    ['nothing', () => {}, ' resume=(,,5,5/1)'],
    ['a restart', (script) => script.start(), ' resume=(,,5,5/1)'],
    [
      'a power loss',
      (script) => {
        script.store.sync()
        script.losePower()
      },
      '',
    ],
  ])('halfway: after %s, an append is rejected with what can be resumed', (_, fault, kept) => {
    const script = halfway()
    fault(script)
    expect(script.receive(1, append(1, '5/1'))).toEqual([`to 1: appendReject t1 after=5${kept}`])
    expect(script.store.contents(1)).toEqual(kept === '' ? {} : { a: '1' })
  })

  test.each([
    [1, append(1, '0/0', [1]), { a: '1' }],
    [3, append(2, '1/1', [1]), { a: '1' }],
    [3, append(2, '0/0', [1]), {}],
  ])("halfway: only another leader's append from the start deletes the records (case %#)", (from, message, records) => {
    const script = halfway()
    script.receive(from, message)
    expect(script.store.contents(1)).toEqual(records)
  })

  test('that is complete is installed, but not acknowledged, if another leader has taken over', () => {
    const script = halfway()
    script.storage.syncsImmediately = false
    script.receive(1, last)
    script.receive(3, append(2, '0/0', [1]))
    script.storage.syncsImmediately = true
    script.store.completeSync()
    expect(script.run(10)).toEqual([
      '5 state t2 synced=5/1 commit=5 last=5',
      '5 to 3: appendReject t2 resume=(,a,5,5/1)',
    ])
  })

  test.each([
    ['an unsettled first configuration', [config(2, 2, [2])], {}],
    ['a settled configuration', [settled(1, 1), config(2, 2)], { a: '1' }],
  ])('halfway: a node that is appointed with %s keeps the records %j', (_, configs, records) => {
    const script = halfway()
    script.adopt(configs)
    script.run(20)
    expect(script.store.contents(1)).toEqual(records)
  })

  test.each([
    ['applied', '1/1', 'to 1: appendAck t1 match=1 applied=1'],
    ['not applied', '3/1', 'to 1: appendAck t1 match=3 applied=1'],
  ])('is not needed by a replica that has its entry (%s)', (_, from, line) => {
    expect(scriptedFollower([1, 1, 1], 1).receive(1, chunk(1, from, 0))).toEqual([line])
  })

  test('is accepted only after the old records are deleted, also across a restart', () => {
    const script = scriptedFollower([1, 1], 2, { partitions: [1, 2] })
    script.node.receive(1, [first], script.now)
    expect(script.start()).toEqual(['state t1 partial', 'remove k1', 'remove k2', 'fsync store', 'state t1', 'fsync'])
    expect(script.receive(1, first)).toEqual(['state t1 partial', 'to 1: chunkAck t1 snapshot=1 next=1'])
    expect([script.store.contents(1), script.store.contents(2)]).toEqual([{}, { k1: '1', k2: '1' }])
  })

  test('leaves the records incomplete until their deletion is fsynced', () => {
    const script = scriptedFollower([1], 1)
    script.storage.syncsImmediately = false
    expect(script.receive(1, first)).toEqual(['state t1 partial', 'remove k1', 'fsync store'])
    expect(script.run(20)).toEqual([])
    script.store.completeSync()
    expect(script.run(5)).toEqual(['5 state t1'])
  })

  test('is the base of the journal: appends that end before it are ignored, and higher terms there conflict', () => {
    const script = halfway()
    script.receive(1, last)
    expect(script.receive(1, append(1, '2/1', [1, 1]))).toEqual([])
    expect(script.receive(1, append(1, '3/1', [1, 1]))).toEqual(['to 1: appendAck t1 match=5 applied=5'])
    expect(script.receive(1, chunk(1, '4/1', 0))).toEqual([])
    expect(script.receive(3, append(2, '3/1', [2]))).toContain('has lost overwritten')
  })
})

test('a follower whose journal marks its records as damaged deletes them all', () => {
  const script = scriptedFollower([1, 1, 1], 3)
  script.startDamaged()
  expect(script.receive(1, append(1, '3/1')).at(-1)).toBe('to 1: appendReject t1 after=3')
  expect(script.store.contents(1)).toEqual({})
})
