import { describe, expect, test, vi } from 'vitest'
import { StoreError } from '../../store/store-error.js'
import { append, chunk, idOf, prepare, settled, startTime, writesOf } from '../../testing/scripted-messages.js'
import { ScriptedNode, scriptedFollower, scriptedLeader } from '../../testing/scripted-node.js'

/** Lets the node take the steps of a checkpoint, one per turn, and returns what it does to its disk. */
const diskLines = (script: ScriptedNode, ...before: string[]): string[] =>
  [...before, ...script.turn(), ...script.turn(), ...script.turn()].filter((line) => !line.startsWith('to '))

/** Appends `count` entries of term 1, and commits them unless `commit` is given. */
function grow(script: ScriptedNode, count: number, commit?: number, partition = 1): string[] {
  const last = script.node.ownCopies[partition - 1]!.last.number
  const more = { commit: commit ?? last + count, partition }
  const lines = script.receive(1, append(1, `${last}/${Math.min(last, 1)}`, Array(count).fill(1), more))
  return diskLines(script, ...lines.slice(count).filter((line) => !line.startsWith('apply')))
}

const baseOf = (script: ScriptedNode, partition = 1): number =>
  [...script.storage.stored()].find((each) => each.partition === partition)!.journal.base

describe('a checkpoint', () => {
  const trimsAtOnce = { checkpointBytes: 16, hasBacklog: false }

  test.each([
    [4, 16],
    [5, 15],
    [2, 14],
    [3, 13],
  ])('at member %i begins after more than %i of 16 log records', (self, records) => {
    const script = new ScriptedNode(self, { checkpointBytes: 16 })
    script.adopt([settled(1, 1, [1, self])])
    script.receive(1, append(1, '0/0', [1]))
    expect(grow(script, records - script.storage.written, 0)).toEqual([])
    expect(grow(script, 1, 0)[0]).toBe('fsync store')
  })

  test('logs what was applied when the store began its fsync, and trims only after the next fsync of the log', () => {
    const script = scriptedFollower([1], 1, { ...trimsAtOnce, keptBytes: 0, partitions: [1, 2] })
    script.storage.syncsImmediately = false
    expect(grow(script, 10)).toEqual(['fsync store'])
    expect(grow(script, 2)).toEqual([])
    expect(diskLines(script, ...script.completeSyncs())).toEqual([
      'state t1 synced=11/1 commit=13 last=13',
      'state p2:t1 synced=1/1 commit=1 last=1',
      'fsync',
    ])
    expect(diskLines(script, ...script.completeSyncs())).toEqual(['trim'])
    expect([
      baseOf(script),
      script.node.entriesFrom([1], startTime + 13, 999)?.length,
      script.node.entriesFrom([1], startTime + 11, 999),
    ]).toEqual([11, 1, undefined])
    script.storage.syncsImmediately = true
    script.losePower()
    expect([
      script.node.status(1)!.applied,
      script.node.status(2)!.applied,
      script.node.ownCopies[0]!.last.number,
    ]).toEqual([11, 1, 13])
  })

  test('keeps the log since the newest checkpoint that is at least `keptBytes` old', () => {
    const script = scriptedFollower([1], 1, { ...trimsAtOnce, keptBytes: 17 })
    const bases = [15, 15, 15, 15].map((count) => {
      grow(script, count)
      return baseOf(script)
    })
    expect(bases).toEqual([0, 16, 31, 46])
  })

  test('moves uncommitted entries to the end of the log, so that the rest can be trimmed', () => {
    const script = scriptedFollower([1, 1, 1], 1, { ...trimsAtOnce, keptBytes: 0, partitions: [1, 2] })
    expect(grow(script, 15, undefined, 2)).not.toContain('log 2/1')
    expect(grow(script, 15, undefined, 2)).toEqual([
      'fsync store',
      'state t1 synced=1/1 commit=1 last=3',
      'log 2/1',
      'log 3/1',
      'state p2:t1 synced=33/1 commit=33 last=33',
      'fsync',
      'trim',
    ])
    expect(script.storage.lsn - script.storage.begin).toBe(5)
    script.start()
    expect(script.receive(1, append(1, '3/1', [], { commit: 3 })).slice(0, 2)).toEqual(['apply 2/1', 'apply 3/1'])
  })

  test('does not call an entry fsynced that the replica has discarded since', () => {
    const script = scriptedFollower([1], 1, { checkpointBytes: 16 })
    script.storage.syncsImmediately = false
    grow(script, 15)
    script.receive(1, chunk(1, '40/1', 0))
    script.completeSyncs()
    expect([...script.storage.stored()][0]!.state.applied).toEqual({ number: 0, term: 0 })
  })

  test('trims nothing, and moves no entry, if corruption is found meanwhile, until the next one has finished', () => {
    const script = scriptedFollower([1, 1], 1, { keptBytes: 0 })
    script.givenUp.add(1).add(3)
    script.storage.syncsImmediately = false
    script.node.distrustJournal()
    script.turn()
    script.node.distrustJournal()
    const state = 'state t1 synced=1/1 commit=1 last=2'
    expect(diskLines(script, ...script.completeSyncs())).toEqual([state, 'fsync'])
    expect(diskLines(script, ...script.completeSyncs())).toEqual(['fsync store', state, 'log 2/1', 'fsync'])
    expect([diskLines(script, ...script.completeSyncs()), script.node.damagedPartitions]).toEqual([['trim'], 0])
  })

  test('trims a corrupt log entirely, however short it is', () => {
    const script = scriptedFollower([1, 1], 1)
    expect([script.node.distrustJournal(), script.node.damagedPartitions]).toEqual([true, 1])
    script.dead.add(1).add(3)
    script.givenUp.add(1).add(3)
    const { lsn } = script.storage
    expect(diskLines(script)).toEqual([
      'fsync store',
      'state t1 synced=1/1 commit=1 last=2',
      'log 2/1',
      'fsync',
      'trim',
    ])
    expect([script.storage.begin, script.node.damagedPartitions, diskLines(script)]).toEqual([lsn, 0, []])
  })
})

test('an applied entry is in the log after a crash in the same turn', () => {
  const script = scriptedFollower([1], 1)
  script.node.receive(1, [append(1, '1/1', [1], { commit: 2 })], script.now)
  script.start()
  expect([script.store.contents(1).k2, script.node.ownCopies[0]!.last.number]).toEqual(['1', 2])
})

test('a resume point is in the log after a crash in the turn of its chunk', () => {
  const script = scriptedFollower([], 0)
  const resume = { after: new Uint8Array(), upTo: new Uint8Array(), added: 5, newest: idOf('5/1') }
  script.node.receive(1, [chunk(1, '5/1', 0), chunk(1, '5/1', 1, { writes: writesOf('a=1'), resume })], script.now)
  script.start()
  expect(script.receive(1, append(1, '5/1'))).toEqual(['to 1: appendReject t1 after=5 resume=(,,5,5/1)'])
})

test('a snapshot whose state cannot be written out leaves the journal at the commit index', () => {
  const script = scriptedFollower([], 0)
  script.storage.syncsImmediately = false
  script.receive(1, chunk(1, '5/1', 0, { writes: writesOf('a=1'), end: idOf('5/1') }))
  script.storage.syncsImmediately = true
  script.store.completeSync()
  const save = script.storage.save.bind(script.storage)
  vi.spyOn(script.storage, 'save').mockImplementationOnce((partition, state) => {
    save(partition, state)
    vi.spyOn(script.storage, 'commit').mockImplementationOnce(() => {
      throw new StoreError('CASKADE_IO', 'on purpose')
    })
  })
  expect(script.run(30)).toContain('5 failed CASKADE_IO')
  expect(script.receive(3, append(2, '5/1', [2])).at(-1)).toBe('to 3: appendAck t2 match=6 applied=5')
})

test('a promise that the disk refuses changes nothing', () => {
  const script = scriptedFollower([1], 1)
  script.storage.isFull = true
  expect([script.receive(3, prepare(2)), script.node.status(1)]).toMatchObject([
    ['failed CASKADE_DISK_FULL'],
    { term: 1, leader: 1 },
  ])
})

test('a restarted leader promises at least its current time', () => {
  const script = scriptedLeader()
  script.start()
  script.run(300)
  script.receive(2, prepare(2))
  expect(script.lastSent('prepareAck').time).toBe(startTime + 400 * 4096)
})

test("a deposed leader that discards its journal cannot tell its writes' outcome, and lets its reads run elsewhere", () => {
  const script = scriptedLeader()
  script.write('a')
  script.get('a')
  script.turn()
  const lines = script.receive(2, chunk(2, '9/2', 0))
  expect(lines.filter((line) => line.startsWith('answer'))).toEqual(['answer 1 uncertain', 'answer 2 elsewhere'])
})

test('entries that are written to the store before it is saved do not replace newer records', () => {
  const script = scriptedFollower([1, 1, 1], 0)
  script.store.restore(writesOf('k1=same', 1, startTime + 1))
  script.store.restore(writesOf('k2=older', 1, startTime + 1))
  script.store.restore(writesOf('k3=newer', 1, startTime + 4))
  script.storage.damage(0, 1)
  script.start()
  script.run(100)
  script.receive(3, prepare(2), { kind: 'saveRecords', partition: 1, term: 2 })
  expect(script.store.contents(1)).toEqual({ k1: 'same', k2: '1', k3: 'newer' })
})
