import { describe, expect, test, vi } from 'vitest'
import { StoreError } from '../../store/store-error.js'
import { ModelBacklog } from '../../testing/model-backlog.js'
import { modelReplica } from '../../testing/model-replica.js'
import { append, appendAck, appendReject, entriesOf, idOf, resumePoint } from '../../testing/scripted-messages.js'
import { type ScriptedNode, scriptedFollower, scriptedLeader } from '../../testing/scripted-node.js'
import { idText } from '../../testing/transcript.js'
import { Backlog } from './backlog.js'
import { defaultStrongConfig, type StrongDeps } from './strong-deps.js'

/**
 * A backlog for the absent members 2 and 3. The journal is 1/1 to 4/1 and 5/2 to 8/2 at the offsets 0 to 7, committed
 * up to 7. Two entries fill a chunk.
 */
function setUp(storage = new ModelBacklog()) {
  const lines: string[] = []
  const dead = new Set<number>()
  const now = { monotonicMs: 1000, wallMs: 0 }
  const journalStorage = { lsn: 0, bytesBefore: (offset: number) => 100 * offset }
  const store = { fullError: (): Error | undefined => undefined }
  const deps = {
    now,
    store,
    storage: journalStorage,
    config: { ...defaultStrongConfig, leaseMs: 100, chunkRetryMs: 200, messageBytes: 32 * 86 },
    membership: { isDead: (member: number) => dead.has(member), awaitedIn: () => [2, 3] },
    sendToNode: (to: number, { kind }: { kind: string }) => lines.push(`to ${to}: ${kind}`),
    sink: { backlogDropped: (reason: string) => lines.push(reason) },
  } as unknown as StrongDeps
  const replica = Object.assign(modelReplica([1, 1, 1, 1, 2, 2, 2, 2], 7), { lastSynced: idOf('7/2') })
  const replicas = [undefined, replica]
  const backlog = new Backlog(deps, replicas, storage)
  const report = (member: number, number: number): void =>
    backlog.positions.receive(member, { kind: 'positionsResponse', applied: [0, number] })
  /** Copies, fsyncs and trims the entries up to `number`. */
  const trim = (number: number): void => {
    for (let i = 0; i < 20 && !backlog.copyBeforeTrim(number); i++);
    replica.journal.trimUpTo(Math.min(number, 7))
  }
  const chunks = (): string =>
    storage
      .stored()
      .map(({ before, last }) => `${idText(before)}-${idText(last)}`)
      .join(' ')
  const release = (): void => {
    now.monotonicMs += 200
    backlog.release()
  }
  return { replicas, backlog, storage, store, replica, lines, dead, now, report, trim, chunks, release }
}

describe('copying', () => {
  test.each([
    [[], 8, '0/0-2/1 2/1-4/1 4/1-6/2 6/2-7/2'],
    [[7], 3, '0/0-2/1 2/1-3/1'],
    [[7, 3], 6, '3/1-5/2 5/2-6/2'],
    [[3, 7], 6, '3/1-5/2 5/2-6/2'],
    [[6, 6], 6, ''],
    [[0, 7], 6, ''],
  ])('for replicas at %j, a trim up to %i keeps "%s"', (positions, number, kept) => {
    const { report, trim, chunks } = setUp()
    for (const [i, position] of positions.entries()) report(i + 2, position)
    trim(number)
    expect(chunks()).toBe(kept)
  })

  test('waits for the positions of live replicas, for at most one lease', () => {
    const { backlog, lines, dead, now, report } = setUp()
    for (const member of [2, 3]) report(member, 7)
    const mayTrim = (): boolean => backlog.copyBeforeTrim(6)
    backlog.prepare()
    report(2, 7)
    now.monotonicMs += 99
    expect([lines.splice(0), mayTrim()]).toEqual([['to 2: positionsRequest', 'to 3: positionsRequest'], false])
    now.monotonicMs++
    expect(mayTrim()).toBe(true)
    dead.add(3)
    backlog.prepare()
    expect([lines, mayTrim(), report(2, 7), mayTrim()]).toEqual([['to 2: positionsRequest'], false, undefined, true])
  })

  test('reads no entry itself, and allows the trim only once the chunks are fsynced', () => {
    const { backlog, storage, replica } = setUp()
    const entry = vi.spyOn(replica.journal, 'entry')
    const step = () => [backlog.copyBeforeTrim(8), storage.bytes]
    expect([step(), step(), step(), step(), step()]).toEqual([
      [false, 0],
      [false, 4],
      [false, 6],
      [false, 7],
      [true, 7],
    ])
    storage.crash()
    expect([storage.bytes, entry.mock.calls]).toEqual([7, []])
  })

  test('that has begun does not wait for a later request for positions', () => {
    const { backlog } = setUp()
    backlog.copyBeforeTrim(2)
    backlog.prepare()
    expect([backlog.copyBeforeTrim(2), backlog.copyBeforeTrim(2)]).toEqual([false, true])
  })

  test('for a trim that was cancelled ends first, and the next one continues it', () => {
    const { backlog, trim, chunks } = setUp()
    backlog.copyBeforeTrim(3)
    trim(6)
    expect(chunks()).toBe('0/0-2/1 2/1-3/1 3/1-5/2 5/2-6/2')
  })

  test('waits until the stored chunks are loaded', () => {
    const { backlog, storage } = setUp()
    vi.spyOn(storage, 'stored').mockReturnValueOnce(undefined as never)
    const step = () => [backlog.copyBeforeTrim(2), storage.bytes]
    expect([step(), step(), step(), step()]).toEqual([
      [false, 0],
      [false, 0],
      [false, 2],
      [true, 2],
    ])
  })

  test('leaves out a corrupt entry, says so, and keeps the later ones', () => {
    const { backlog, replica, lines, trim, chunks } = setUp()
    const { storage } = replica.journal.spanAfter(1, 0, 0)
    const read = storage.read.bind(storage)
    vi.spyOn(storage, 'read').mockImplementation((offset) => {
      if (offset === 1) throw new StoreError('CASKADE_CORRUPTION', 'on purpose')
      return read(offset)
    })
    trim(6)
    expect([chunks(), backlog.baseOf(replica), lines]).toEqual([
      '0/0-1/1 2/1-4/1 4/1-6/2',
      2,
      ['entries of partition 1 are corrupt'],
    ])
  })

  test('needs disk space for all that the trim removes', () => {
    const { storage, trim } = setUp()
    const hasFreeSpace = vi.spyOn(storage, 'hasFreeSpace')
    trim(6)
    expect(hasFreeSpace.mock.calls).toEqual([[600]])
  })

  const noSpace =
    'will need snapshots, because the backlog has reached backlog-bytes-max, or its share of the free disk space'

  test('gives up the slowest replica when the backlog is full, until that reports again', () => {
    const { backlog, storage, replica, lines, report, trim, chunks } = setUp()
    storage.bytesMax = 2
    report(2, 6)
    trim(2)
    trim(6)
    expect([lines, chunks(), backlog.positions.lowest(replica)]).toEqual([
      [`node 3 ${noSpace}`],
      '0/0-2/1',
      { member: 2, number: 6 },
    ])
    report(3, 1)
    expect(backlog.positions.lowest(replica)).toEqual({ member: 3, number: 1 })
  })

  test('gives up one replica after another when the disk is nearly full', () => {
    const { store, lines, trim, chunks } = setUp()
    store.fullError = () => new Error('nearly full')
    trim(2)
    trim(6)
    expect([lines, chunks()]).toEqual([[`node 2 ${noSpace}`, `node 3 ${noSpace}`], '0/0-2/1'])
  })

  test.each([
    [1, ['node 3 will need snapshots, because the disk has failed: CASKADE_IO']],
    [7, []],
  ])('deletes the backlog if its disk fails, and names a replica that is behind (at %i)', (position, reasons) => {
    const { backlog, storage, replica, lines, report, trim } = setUp()
    trim(2)
    backlog.copyBeforeTrim(4)
    report(2, 7)
    report(3, position)
    storage.isFailing = true
    expect([backlog.copyBeforeTrim(4), lines, backlog.bytes, backlog.baseOf(replica)]).toEqual([true, reasons, 0, 2])
  })

  test('rethrows a bug', () => {
    const { backlog, storage } = setUp()
    backlog.copyBeforeTrim(4)
    vi.spyOn(storage, 'copied').mockImplementation(() => {
      throw new TypeError('a bug')
    })
    expect(() => backlog.copyBeforeTrim(4)).toThrow('a bug')
  })
})

describe('reading', () => {
  test.each([
    [0, 1, 0, '1 1'],
    [0, 86, 0, '1 1'],
    [0, 87, 0, '1 1 1 1'],
    [3, 44, 1, '1 2 2'],
    [4, 999, 1, '2 2'],
    [5, 999, 2, '2'],
    [5, 0, 2, ''],
    [4, 0, 1, ''],
  ])(
    'after entry %i, %i bytes give the preceding term %i and the terms "%s"',
    (prevIndex, bytesMax, prevTerm, terms) => {
      const { backlog, replica, trim } = setUp()
      trim(4)
      trim(6)
      const entries = entriesOf(prevIndex, terms.split(' ').filter(Boolean).map(Number))
      expect(backlog.entriesAfter(replica, prevIndex, bytesMax)).toEqual({ prevTerm, entries })
    },
  )

  test('an unreadable chunk is dropped with all earlier ones', () => {
    const { backlog, storage, replica, lines, trim } = setUp()
    trim(6)
    storage.damage(0.5)
    expect([backlog.entriesAfter(replica, 0, 999), backlog.baseOf(replica), lines]).toEqual([
      undefined,
      4,
      ['entries of partition 1 cannot be read: CASKADE_CORRUPTION'],
    ])
  })

  test.each([
    ['0/0-2/1 2/1-4/1 4/1-6/2', 0],
    ['0/0-2/1 4/1-6/2', 4],
    ['0/0-4/3 4/1-6/2', 4],
    ['0/0-2/1 2/1-4/1', 6],
    ['2/1-4/1 4/1-6/1', 6],
    ['7/2-8/2', 6],
  ])('after a restart, the chunks %s extend a journal with the base 6 back to %i', (stored, base) => {
    const storage = new ModelBacklog()
    for (const [before, last] of stored.split(' ').map((each) => each.split('-').map(idOf)))
      storage.append({ partition: 1, before: before!, last: last!, entries: [] })
    const { backlog, replica } = setUp(storage)
    replica.journal.trimUpTo(6)
    expect([backlog.isLoading, backlog.isLoading, backlog.baseOf(replica)]).toEqual([false, false, base])
  })
})

describe('releasing', () => {
  test('drops the chunks that all replicas have, at most once per retry period, and asks for their positions', () => {
    const { backlog, replica, lines, now, report, trim, chunks, release } = setUp()
    trim(6)
    report(2, 7)
    const keptAt = (position: number) => {
      report(3, position)
      release()
      return [chunks(), backlog.baseOf(replica), lines.splice(0).length]
    }
    expect([keptAt(1), keptAt(2), keptAt(5)]).toEqual([
      ['0/0-2/1 2/1-4/1 4/1-6/2', 0, 2],
      ['2/1-4/1 4/1-6/2', 2, 2],
      ['4/1-6/2', 4, 2],
    ])
    report(3, 6)
    now.monotonicMs += 199
    backlog.release()
    expect([chunks(), keptAt(6)]).toEqual(['4/1-6/2', ['', 6, 0]])
  })

  test.each([
    [7, 1, ['later entries of partition 1 are missing']],
    [7, 2, []],
    [0, 1, []],
  ])(
    'drops chunks that no longer reach the journal, and says so if a replica needs them (case %#)',
    (commit, position, reasons) => {
      const { replica, lines, report, trim, chunks, release } = setUp()
      trim(2)
      for (const member of [2, 3]) report(member, position)
      replica.journal.trimUpTo(4)
      replica.commit = commit
      release()
      expect([chunks(), lines]).toEqual(['', reasons])
    },
  )

  test('keeps the log from the oldest chunk of any partition, and forgets a partition without chunks', () => {
    const storage = new ModelBacklog()
    const stored = [
      [1, '0/0', '2/1'],
      [2, '0/0', '2/1'],
      [1, '2/1', '4/1'],
      [9, '0/0', '2/1'],
    ] as const
    for (const [partition, before, last] of stored)
      storage.append({ partition, before: idOf(before), last: idOf(last), entries: entriesOf(0, [1]) })
    const { backlog, replicas, replica, lines, release } = setUp(storage)
    replicas.push(Object.assign(modelReplica([1, 1], 2), { partition: 2 }))
    const keptAt = (...applied: number[]): number[] => {
      for (const member of [2, 3])
        backlog.positions.receive(member, { kind: 'positionsResponse', applied: [0, ...applied] })
      release()
      return storage.stored().map(({ offset }) => offset)
    }
    expect([keptAt(1, 1), keptAt(2, 1), keptAt(2, 2)]).toEqual([
      [0, 1, 2, 3],
      [1, 2, 3],
      [2, 3],
    ])
    replicas[2]!.journal.reset(idOf('9/1'))
    lines.length = 0
    expect([keptAt(2, 1), lines, backlog.baseOf(replica)]).toEqual([
      [2, 3],
      ['to 2: positionsRequest', 'to 3: positionsRequest'],
      0,
    ])
  })

  test('gives up the slowest replica if the backlog stays full, and everything if it cannot be shortened', () => {
    const { storage, lines, report, trim, chunks, release } = setUp()
    trim(6)
    report(2, 3)
    storage.bytesMax = 6
    release()
    expect(lines[0]).toMatch(/^node 3 will need snapshots/)
    vi.spyOn(storage, 'dropBefore').mockImplementation(() => {
      throw new StoreError('CASKADE_IO', 'on purpose')
    })
    release()
    expect(chunks()).toBe('')
  })
})

test('a node reports its applied entries only once they are fsynced in its log', () => {
  const script = scriptedFollower([1], 1, { partitions: [1, 3] })
  script.receive(1, append(1, '1/1', [1, 1], { commit: 2 }))
  expect(script.receive(3, { kind: 'positionsRequest' })).toEqual([
    'fsync',
    'to 3: positionsResponse applied=[0 2 0 1]',
  ])
})

describe('a leader that has the entries 3/1 to 6/1 only in its backlog', () => {
  function trimmed(): ScriptedNode {
    const script = scriptedLeader({ hasBlocks: true })
    script.write(...'bcdef')
    script.receive(2, appendAck(1, 6, 6))
    script.receive(3, appendAck(1, 2, 1))
    script.node.distrustJournal()
    script.turn()
    script.receive(2, { kind: 'positionsResponse', applied: [0, 6] })
    script.receive(3, { kind: 'positionsResponse', applied: [0, 2] })
    script.run(300)
    expect(script.node.held.backlogBytes).toBe(4)
    return script
  }
  const snapshot = 'snapshotChunk t1 id=1.0 from=6/1 last=6'

  test.each([
    [
      'those after the applied index',
      appendReject(1, 5, 3),
      'append t1 after=3/1 entries=[4/1 5/1 6/1] commit=6 last=6',
    ],
    [
      'all of them if the follower may have the earlier ones',
      appendReject(1, 5, 1),
      'append t1 after=2/1 entries=[3/1 4/1 5/1 6/1] commit=6 last=6',
    ],
    ['a snapshot if the follower lacks the earlier ones', appendReject(1, 2, 1), snapshot],
    ['a snapshot if the follower has a part of one', appendReject(1, 5, 0, resumePoint('', 'a', 1, '1/1')), snapshot],
  ])('sends %s', (_, reject, text) => {
    expect(trimmed().receive(3, reject)).toEqual([`to 3: ${text}`])
  })

  test('sends nothing while the backlog is loading', () => {
    const script = trimmed()
    vi.spyOn(script.node.backlog, 'isLoading', 'get').mockReturnValue(true)
    expect([script.receive(3, appendReject(1, 2, 1)), script.receive(2, appendAck(1, 6, 6))]).toEqual([[], []])
  })

  test('sends a snapshot if the backlog cannot be read', () => {
    const script = trimmed()
    script.storage.backlog.damage(0)
    expect(script.receive(3, appendReject(1, 5, 3))).toEqual([
      'backlog dropped: entries of partition 1 cannot be read: CASKADE_CORRUPTION',
    ])
    expect(script.run(20)).toEqual([`20 to 3: ${snapshot}`])
  })
})
