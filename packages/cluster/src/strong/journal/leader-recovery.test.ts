import { describe, expect, test } from 'vitest'
import type { PartitionConfigs } from '../../port/partition-config.js'
import {
  append,
  appendAck,
  chunk,
  config,
  fetchEntries,
  fetched,
  heartbeat,
  prepare,
  prepareAck,
  settled,
  startTime,
} from '../../testing/scripted-messages.js'
import { ScriptedNode, type ScriptOptions, scriptedFollower, scriptedLeader } from '../../testing/scripted-node.js'
import { reservedAhead } from './reserved-times.js'
import type { PrepareAck, StrongMessage } from './strong-message.js'

const lossy = { hasIntactLog: false }
const damagedJournal = { hasIntactLog: false, damaged: true }
const savedJournal = { ...damagedJournal, hasSavedRecords: true }
const saveRecords = (term: number): StrongMessage => ({ kind: 'saveRecords', partition: 1, term })

/** Corrupts the first record of the log, and restarts the node. */
function damageJournal(script: ScriptedNode): void {
  script.storage.damage(0, 1)
  script.start()
  script.run(100)
}

describe('a replica that is asked for a promise', () => {
  test('answers after the fsync, repeats its answer, and ignores lower terms', () => {
    const script = scriptedFollower([1, 2, 2], 1)
    expect(script.receive(3, prepare(4))).toEqual(['state t4 commit=1 last=3', 'fsync', 'to 3: prepareAck t4 last=3/2'])
    expect(script.lastSent('prepareAck').time).toBe(startTime + 3)
    expect(script.receive(3, prepare(4))).toEqual(['to 3: prepareAck t4 last=3/2'])
    expect(script.receive(1, prepare(3), append(2, '3/2'))).toEqual([])
  })

  test('grants no more leases, and promises once its last lease has ended, with the time that this has covered', () => {
    const script = scriptedFollower([1], 1)
    expect(script.receive(1, heartbeat({ time: startTime + 5 }))).toEqual(['to 1: heartbeatAck follows=[t1]'])
    const knownVersion = script.lastSent('heartbeatAck').version
    expect(script.receive(3, prepare(2))).toEqual([])
    script.run(99)
    expect(script.receive(1, heartbeat({ knownVersion }))).toEqual(['to 1: heartbeatAck'])
    expect(script.lastSent('heartbeatAck').followedTerms).toEqual(new Map())
    expect(script.receive(3, prepare(2))).toEqual([])
    script.run(1)
    expect(script.receive(3, prepare(2)).at(-1)).toBe('to 3: prepareAck t2 last=1/1')
    expect(script.lastSent('prepareAck').time).toBe(startTime + 5 + 100 * 4096)
  })

  test('waits for the lease that it has granted in the term that it has just promised', () => {
    const script = scriptedFollower([1], 1)
    script.receive(3, prepare(2))
    script.receive(3, heartbeat())
    expect(script.receive(1, prepare(3))).toEqual([])
    expect(script.receive(3, prepare(2))).toEqual(['to 3: prepareAck t2 last=1/1'])
  })

  test('does not count the heartbeats of a term that it promises after a request for a higher one', () => {
    const script = scriptedFollower([1], 1)
    script.receive(1, heartbeat())
    script.receive(3, prepare(3))
    script.run(100)
    script.receive(1, append(2, '1/1'), heartbeat())
    expect(script.receive(3, prepare(3)).at(-1)).toBe('to 3: prepareAck t3 last=1/1')
  })

  test.each([
    [1, true],
    [0, false],
    [2, false],
  ])('after a release of the lease of term %i, promises at once: %s', (term, promises) => {
    const script = scriptedFollower([1], 1)
    script.receive(1, heartbeat(), { kind: 'leaseRelease', partition: 1, term })
    expect(script.receive(3, prepare(2)).length > 0).toBe(promises)
  })

  test('waits one lease period after its start, except for term 1 and a term that it has promised', () => {
    const script = new ScriptedNode(2)
    expect(script.receive(1, prepare(1)).at(-1)).toBe('to 1: prepareAck t1 last=0/0')
    script.receive(1, append(2, '0/0'))
    script.start()
    expect(script.receive(1, prepare(2))).toEqual(['to 1: prepareAck t2 last=0/0'])
    script.run(99)
    expect(script.receive(3, prepare(3))).toEqual([])
    script.run(1)
    expect(script.receive(3, prepare(3)).at(-1)).toBe('to 3: prepareAck t3 last=0/0')
  })

  test('as the leader, stops serving, releases its leases and promises its current time', () => {
    const script = scriptedLeader()
    expect(script.receive(2, prepare(2))).toEqual([
      'state t2 commit=1 last=1',
      'fsync',
      'to 2: leaseRelease t1',
      'to 2: prepareAck t2 last=1/1',
      'to 3: leaseRelease t1',
    ])
    expect([script.lastSent('prepareAck').time, script.put('a')]).toEqual([startTime + 100 * 4096, false])
  })

  test.each([
    [fetchEntries(2, '1/1'), ['to 3: fetchEntriesResponse t2 after=1 entries=[2/1 3/1] last=4']],
    [fetchEntries(2, '3/1'), ['to 3: fetchEntriesResponse t2 after=3 entries=[4/1] last=4']],
    [fetchEntries(2, '4/1'), ['to 3: fetchEntriesResponse t2 after=4 last=4']],
    [fetchEntries(2, '2/2'), ['to 3: fetchEntriesResponse t2 after=2']],
    [fetchEntries(2, '5/1'), ['to 3: fetchEntriesResponse t2 after=5']],
    [fetchEntries(1, '1/1'), []],
    [fetchEntries(3, '1/1'), []],
  ])('supplies a message of entries only after a matching entry, in the promised term (case %#)', (message, lines) => {
    const script = scriptedFollower([1, 1, 1, 1], 1, { messageBytes: 80 })
    script.receive(3, prepare(2))
    expect(script.receive(3, message)).toEqual(lines)
  })

  test('with a damaged journal supplies no entries, and saves its records on request', () => {
    const script = scriptedFollower([1, 1], 0)
    damageJournal(script)
    expect(script.receive(3, prepare(2)).at(-1)).toBe('to 3: prepareAck t2 last=2/1 lossy damaged')
    expect(script.receive(3, fetchEntries(2, '0/0'), saveRecords(1), saveRecords(3))).toEqual([])
    script.storage.syncsImmediately = false
    expect(script.receive(3, saveRecords(2), saveRecords(2))).toEqual(['store k1=1', 'store k2=1'])
    expect(script.completeSyncs()).toEqual(['records saved'])
    expect(script.receive(3, saveRecords(2))).toEqual(['to 3: prepareAck t2 last=2/1 lossy damaged saved'])
  })

  test('saves no records if its journal is intact', () => {
    const script = scriptedFollower([1], 1)
    script.receive(3, prepare(2))
    expect(script.receive(3, saveRecords(2))).toEqual([])
  })
})

const failover: PartitionConfigs = [settled(2, 1), config(3, 2)]

/** Returns member 2 with the journal 1/1 2/2 3/2, committed up to 1, after its appointment for term 3. */
function appointed(options?: ScriptOptions, configs = failover, fault?: (script: ScriptedNode) => void): ScriptedNode {
  const script = scriptedFollower([1, 2, 2], 1, options)
  fault?.(script)
  script.adopt(configs)
  return script
}

const leads = (last: string, number: number, commit = 1): string[] => [
  `log ${number}/3`,
  `to 1: append t3 after=${last} entries=[${number}/3] commit=${commit} last=${number}`,
  `to 3: append t3 after=${last} entries=[${number}/3] commit=${commit} last=${number}`,
  'fsync',
]
const fetches = (from: number): string[] => [`to ${from}: fetchEntries t3 after=1/1`]

describe('an appointed leader', () => {
  test('fetches the best journal in pieces, and serves once its first entry is committed', () => {
    const script = scriptedFollower([1, 2, 2], 1)
    expect(script.adopt(failover)).toEqual([
      'state t3 commit=1 last=3',
      'fsync',
      'to 1: prepare t3',
      'to 3: prepare t3',
    ])
    expect(script.receive(3, prepareAck(3, '5/2'))).toEqual(fetches(3))
    expect(script.receive(1, prepareAck(3, '9/2'))).toEqual([])
    expect(script.receive(3, fetched(3, 1, [2, 2, 2], 5))).toEqual(['log 4/2', 'to 3: fetchEntries t3 after=4/2'])
    expect(script.receive(3, fetched(3, 4, [2]))).toEqual(['log 5/2', ...leads('5/2', 6)])
    expect([script.receive(3, appendAck(3, 5, 1)).filter((line) => line.startsWith('apply')), script.put('a')]).toEqual(
      [[], false],
    )
    expect(script.receive(3, appendAck(3, 6, 1))).toEqual([
      ...['2/2', '3/2', '4/2', '5/2', '6/3'].map((id) => `apply ${id}`),
      'settled t3',
      'to 1: append t3 after=6/3 commit=6 last=6',
      'to 3: append t3 after=6/3 commit=6 last=6',
    ])
    expect([script.put('a'), script.node.leadsSince(1)]).toEqual([true, 3])
  })

  test.each<[string, [number, PrepareAck][], string[]]>([
    ['an equal journal', [[3, prepareAck(3, '3/2')]], leads('3/2', 4)],
    ['a shorter journal', [[3, prepareAck(3, '2/2')]], leads('3/2', 4)],
    ['a longer journal of a lower term', [[3, prepareAck(3, '9/1')]], leads('3/2', 4)],
    ['a longer journal', [[3, prepareAck(3, '4/2')]], fetches(3)],
    ['a longer journal with damaged records', [[3, prepareAck(3, '4/2', { damaged: true })]], fetches(3)],
    ['a promise for a lower term', [[3, prepareAck(2, '3/2')]], []],
    ['a promise for a higher term', [[3, prepareAck(4, '3/2')]], []],
    ['the promise of a node that is no replica', [[4, prepareAck(3, '3/2')]], []],
    ['one journal that may have lost entries', [[3, prepareAck(3, '3/2', lossy)]], []],
    [
      'a longer journal that may have lost entries, and an intact one',
      [
        [3, prepareAck(3, '4/2', lossy)],
        [1, prepareAck(3, '3/2')],
      ],
      fetches(3),
    ],
    [
      'a longer damaged journal, and an intact one',
      [
        [3, prepareAck(3, '9/2', damagedJournal)],
        [1, prepareAck(3, '3/2')],
      ],
      leads('3/2', 4),
    ],
    [
      'two journals that may have lost entries',
      [
        [3, prepareAck(3, '4/2', lossy)],
        [1, prepareAck(3, '5/2', lossy)],
      ],
      fetches(1),
    ],
    [
      'two damaged journals',
      [
        [3, prepareAck(3, '4/2', savedJournal)],
        [1, prepareAck(3, '5/2', savedJournal)],
      ],
      leads('3/2', 4),
    ],
    [
      'two equal journals, the first with damaged records',
      [
        [3, prepareAck(3, '4/2', lossy)],
        [3, prepareAck(3, '4/2', savedJournal)],
        [1, prepareAck(3, '4/2', lossy)],
      ],
      fetches(1),
    ],
  ])('chooses after %s', (_, promises, lines) => {
    const script = appointed()
    expect(promises.flatMap(([from, ack]) => script.receive(from, ack))).toEqual(lines)
  })

  test('prefers intact records between equal intact journals of five replicas', () => {
    const owners = [1, 2, 3, 4, 5]
    const script = appointed({ owners }, [settled(2, 1, owners), config(3, 2, owners)])
    expect(script.receive(3, prepareAck(3, '4/2', { damaged: true }))).toEqual([])
    expect(script.receive(4, prepareAck(3, '4/2'))).toEqual(fetches(4))
  })

  test('adopts a shorter journal of a higher term, and truncates its own', () => {
    const script = scriptedFollower([1, 1, 1], 1)
    script.adopt([settled(1, 1), config(2, 3), config(3, 2)])
    expect(script.receive(3, prepareAck(3, '2/2'))).toEqual(fetches(3))
    expect(script.receive(3, fetched(3, 1, [2]))).toEqual(['log 2/2', ...leads('2/2', 3)])
  })

  test('truncates the entries beyond the fetched journal', () => {
    const script = appointed()
    script.receive(3, prepareAck(3, '4/2'))
    expect(script.receive(3, fetched(3, 1, [2]))).toEqual(leads('2/2', 3))
  })

  test('needs an intact log in every majority of the earlier configuration too', () => {
    const script = scriptedFollower([1, 2, 2], 1)
    expect(script.adopt([settled(2, 1, [1, 3, 4]), config(3, 2, [1, 2, 3, 4])]).slice(2)).toEqual(
      [1, 3, 4].map((to) => `to ${to}: prepare t3`),
    )
    expect(script.receive(4, prepareAck(3, '3/2'))).toEqual([])
    expect(script.receive(3, prepareAck(3, '3/2', lossy))).toEqual([])
    expect(script.receive(1, prepareAck(3, '3/2'))[0]).toBe('log 4/3')
    expect(script.receive(1, appendAck(3, 4)).concat(script.receive(4, appendAck(3, 4)))[0]).toBe('apply 2/2')
  })

  test('of two replicas needs both promises, but only one intact log', () => {
    const script = appointed({}, [settled(2, 1, [1, 2]), config(3, 2, [1, 2])])
    expect(script.node.ownCopies[0]!.leads).toBe(false)
    script.receive(1, prepareAck(3, '3/2', lossy))
    expect(script.receive(1, appendAck(3, 4)).slice(0, 3)).toEqual(['apply 2/2', 'apply 3/2', 'apply 4/3'])
  })

  test('reports a possible loss when its first entry commits, if too few logs are intact', () => {
    const script = appointed()
    script.receive(1, prepareAck(3, '3/2', lossy))
    expect(script.receive(3, prepareAck(3, '3/2', lossy))).toEqual(leads('3/2', 4))
    expect(script.receive(3, appendAck(3, 4)).slice(0, 2)).toEqual(['may have lost after 3', 'apply 2/2'])
    script.write('a')
    expect(script.receive(3, appendAck(3, 5, 4)).slice(0, 2)).toEqual(['apply 5/3', 'answer 1 ok'])
  })

  test.each([
    [[1], true],
    [[1, 3], false],
  ])('excuses the lost disks of %j only if a majority has promised (%s)', (gone, isEnough) => {
    const script = appointed()
    for (const member of gone) script.gone.add(member)
    if (isEnough) script.receive(3, prepareAck(3, '3/2', lossy))
    script.run(20)
    expect(script.node.ownCopies[0]!.leads).toBe(isEnough)
  })

  test('with too few intact logs, first lets damaged replicas save their records', () => {
    const script = appointed()
    script.receive(1, prepareAck(3, '3/2', lossy))
    expect(script.receive(3, prepareAck(3, '9/2', damagedJournal))).toEqual(['to 3: saveRecords t3'])
    script.receive(3, prepareAck(3, '9/2', { ...damagedJournal, hasSavedRecords: true }))
    expect(script.node.ownCopies[0]!.leads).toBe(true)
  })

  test('lets no replica save its records if enough logs are intact', () => {
    const script = appointed({ hasBlocks: true })
    script.receive(3, prepareAck(3, '9/2', damagedJournal))
    expect(script.receive(1, prepareAck(3, '3/2'))).toEqual(leads('3/2', 4))
  })

  const far = startTime + 9 * reservedAhead

  test.each<[string, Partial<PrepareAck>, Partial<PrepareAck>, number]>([
    ['the times of intact logs', { ...lossy, time: 0 }, { time: far }, far + 1],
    ['no reservation while enough logs are intact', { ...lossy, time: far }, {}, startTime + 100 * 4096],
    ['the reservations if too few logs are intact', { ...lossy, time: far }, lossy, far + 1],
  ])('continues above %s', (_, first, second, time) => {
    const script = appointed()
    script.receive(1, prepareAck(3, '3/2', first))
    script.receive(3, prepareAck(3, '3/2', second))
    expect(script.lastSent('append').entries[0]!.time).toBe(time)
  })

  test.each([
    [{}, false],
    [lossy, true],
  ])('after its own power loss, uses its reservation only if too few logs are intact (case %#)', (more, isUsed) => {
    const script = appointed({}, failover, (each) => {
      each.losePower()
      each.run(100)
    })
    script.receive(1, prepareAck(3, '3/2'))
    script.receive(3, prepareAck(3, '3/2', more))
    // The first process made its reservation with its heartbeat at 25 ms.
    const time = isUsed ? startTime + 25 * 4096 + reservedAhead + 1 : startTime + 200 * 4096
    expect(script.lastSent('append').entries[0]!.time).toBe(time)
    expect(script.receive(1, appendAck(3, 4))).toContain('state t3 last=4')
  })

  test('asks the others at once, but promises only when its own lease has ended', () => {
    const script = scriptedFollower([1, 2, 2], 1)
    script.receive(1, heartbeat())
    expect(script.adopt(failover)).toEqual(['to 1: prepare t3', 'to 3: prepare t3'])
    expect(script.run(100)).toEqual([
      '100 state t3 commit=1 last=3',
      '100 fsync',
      '100 to 1: prepare t3',
      '100 to 3: prepare t3',
    ])
  })

  test('repeats its requests with a growing pause', () => {
    const times = appointed()
      .run(1600)
      .filter((line) => line.endsWith('to 3: prepare t3'))
      .map((line) => Number.parseInt(line, 10))
    expect(times).toEqual([20, 40, 60, 100, 160, 240, 340, 460, 600, 760, 940, 1140, 1340, 1540])
  })

  test('drops the promise of a source that does not answer, and waits twice as long for the next', () => {
    const script = appointed()
    script.receive(3, prepareAck(3, '4/2'))
    expect(script.run(20)).toEqual(['20 to 1: prepare t3', '20 to 3: prepare t3'])
    expect(script.receive(3, fetched(3, 1, [2, 2, 2]))).toEqual([])
    expect(script.receive(1, prepareAck(3, '5/2'))).toEqual(fetches(1))
    expect(script.run(30)).toEqual([])
    script.receive(1, fetched(3, 1, [2], 5))
    expect(script.run(40)).toEqual(['40 to 1: prepare t3', '40 to 3: prepare t3'])
  })

  test.each([
    ['of another replica', 1, fetched(3, 1, [2, 2, 2])],
    ['of another term', 3, fetched(2, 1, [2, 2, 2])],
    ['after another entry', 3, fetched(3, 2, [2, 2])],
    ['beyond the last entry of their sender', 3, fetched(3, 1, [2, 2, 2], 3)],
    ['whose terms decrease', 3, fetched(3, 1, [2, 1])],
    ['below the term of the preceding entry', 3, fetched(3, 1, [0])],
    ['above its own term', 3, fetched(3, 1, [4])],
  ])('ignores fetched entries %s', (_, from, message) => {
    const script = appointed()
    script.receive(3, prepareAck(3, '4/2'))
    expect(script.receive(from, message)).toEqual([])
  })

  test('proposes the source as leader if that has trimmed the missing entries', () => {
    const script = appointed()
    script.receive(3, prepareAck(3, '40/2'))
    expect(script.receive(3, fetched(3, 1, [], 0))).toEqual(['unfit t3 better=3'])
    expect(script.run(20)).toEqual(['20 to 1: prepare t3', '20 to 3: fetchEntries t3 after=1/1', '20 to 3: prepare t3'])
  })

  test('with half a snapshot proposes the replica with the best journal', () => {
    const script = scriptedFollower([], 0)
    script.receive(1, chunk(2, '5/2', 0))
    script.adopt(failover)
    expect(script.receive(3, prepareAck(3, '5/2'))).toEqual(['unfit t3 better=3'])
  })

  test('with an empty journal proposes a replica with a damaged one', () => {
    const script = scriptedFollower([], 0)
    script.adopt(failover)
    script.receive(1, prepareAck(3, '0/0', lossy))
    expect(script.receive(3, prepareAck(3, '0/0', damagedJournal))).toEqual(['unfit t3 better=3'])
  })

  test('does not resume its term after a restart, and leads the next one', () => {
    const script = appointed()
    script.start()
    expect([script.run(200), script.node.hasAbandonedTerm(1, 3), script.node.hasAbandonedTerm(1, 4)]).toEqual([
      [],
      true,
      false,
    ])
    expect(script.receive(3, prepareAck(3, '3/2'))).toEqual([])
    script.adopt([...failover, config(4, 2)])
    expect([script.receive(3, prepareAck(4, '3/2'))[0], script.node.hasAbandonedTerm(1, 4)]).toEqual(['log 4/4', false])
  })

  test('as the sole replica does not wait for leases after its start', () => {
    const script = scriptedLeader({ owners: [1] })
    script.start()
    expect(script.adopt([settled(1, 1, [1]), config(2, 1, [1])]).slice(0, 5)).toEqual([
      'state t2 last=1',
      'log 2/2',
      'fsync',
      'apply 1/1',
      'apply 2/2',
    ])
  })
})

describe('an appointed leader whose journal marks its records as damaged', () => {
  const restarts = ['state t3 last=3 damaged ranges=[..]', 'state t3 synced=4/3 commit=4 last=4 ranges=[..]']
  const withDamage = (): ScriptedNode =>
    appointed({}, failover, (script) => script.startDamaged().concat(script.run(100)))

  test.each(['2/2', '4/2'])('proposes a replica with intact records and the journal %s', (last) => {
    expect(withDamage().receive(3, prepareAck(3, last))).toEqual(['unfit t3 better=3'])
  })

  test.each([
    ['damaged', prepareAck(3, '2/2', { damaged: true }), []],
    ['empty', prepareAck(3, '0/0'), leads('4/3', 5, 4).slice(1, 3)],
  ])('reports the loss and restarts the journal from its own records if all others are %s', (_, ack, appends) => {
    const script = withDamage()
    expect(script.receive(3, ack)).toEqual([])
    expect(script.receive(1, ack)).toEqual([
      'has lost damaged',
      'store k2=2',
      'store k3=2',
      'fsync store',
      ...restarts,
      'log 5/3',
      'to 1: rangeRequest id=1 range=.. partitions=[1]',
      ...appends,
      'fsync',
    ])
  })

  test('waits for the fsync of its records, and reports the loss once', () => {
    const script = withDamage()
    script.storage.syncsImmediately = false
    script.receive(3, prepareAck(3, '0/0'))
    expect(script.receive(1, prepareAck(3, '0/0')).at(-1)).toBe('fsync store')
    expect(script.receive(1, prepareAck(3, '0/0'))).toEqual([])
    script.completeSyncs()
    expect(script.receive(1, prepareAck(3, '0/0')).slice(0, 2)).toEqual(restarts)
  })

  test('does not propose a replica that could not fetch its entries', () => {
    const script = scriptedFollower([1, 2, 2], 1)
    script.startDamaged()
    script.run(100)
    script.receive(3, prepare(3), fetchEntries(3, '2/1'))
    script.adopt([settled(2, 1), config(3, 3), config(4, 2)])
    expect(script.receive(3, prepareAck(4, '2/1'))).toEqual([])
    expect(script.receive(1, prepareAck(4, '1/1'))).toEqual(['unfit t4 better=1'])
  })
})

describe('a serving leader that is appointed again', () => {
  test('continues in the next term without promises or a pause', () => {
    const script = scriptedLeader()
    script.write('a')
    expect(script.adopt([settled(1, 1), config(2, 1)])).toEqual([
      'state t2 commit=1 last=2',
      'log 3/2',
      'fsync',
      'to 2: append t2 after=2/1 entries=[3/2] commit=1 last=3',
      'to 3: append t2 after=2/1 entries=[3/2] commit=1 last=3',
    ])
    expect([script.readsNow('b'), script.readsNow('a'), script.node.leadsSince(1)]).toEqual([true, false, 1])
    expect(script.node.held).toMatchObject({ uncommittedBytes: 10, uncommittedKeys: 1 })
    expect(script.receive(2, appendAck(2, 3, 1))).toEqual(['apply 2/1', 'apply 3/2', 'answer 1 ok', 'settled t2'])
  })

  test('steps down and asks for promises if another term lies between', () => {
    const script = scriptedLeader()
    expect(script.adopt([settled(1, 1), config(2, 2), config(3, 1)])).toEqual([
      'state t3 commit=1 last=1',
      'to 2: leaseRelease t1',
      'to 3: leaseRelease t1',
      'fsync',
      'to 2: prepare t3',
      'to 3: prepare t3',
    ])
  })
})
