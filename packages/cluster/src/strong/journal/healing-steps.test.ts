import { describe, expect, test, vi } from 'vitest'
import {
  append,
  appendAck,
  block,
  chunk,
  config,
  fetchEntries,
  prepare,
  settled,
  writesOf,
} from '../../testing/scripted-messages.js'
import { type ScriptedNode, scriptedFollower, scriptedLeader } from '../../testing/scripted-node.js'

describe('corruption in the store', () => {
  test('is removed only after all partitions are durably marked', () => {
    const script = scriptedFollower([1], 1, { partitions: [1, 2] })
    const discard = vi.spyOn(script.store, 'discardDamaged')
    script.storage.syncsImmediately = false
    expect(script.corrupt('k1')).toEqual([
      'damaged',
      'state t1 commit=1 last=1 ranges=[..]',
      'state p2:t1 commit=1 last=1 ranges=[..]',
      'fsync',
    ])
    expect([script.run(50), discard.mock.calls.length, script.node.damagedPartitions]).toEqual([[], 0, 2])
    script.storage.completeSync()
    script.turn()
    expect([discard.mock.calls.length, script.node.isHealing]).toEqual([1, true])
    script.run(4999)
    expect(discard).toHaveBeenCalledTimes(1)
    script.run(1)
    expect(discard).toHaveBeenCalledTimes(2)
    script.completeSyncs()
    expect([script.node.isHealing, script.corrupt('k1')[0]]).toEqual([false, 'damaged'])
    script.storage.completeSync()
    script.turn()
    expect(discard).toHaveBeenCalledTimes(3)
  })

  test('lets entries pass while it is removed, but no snapshot', () => {
    const lines = ['log 2/1', 'log 3/1', 'to 1: appendAck t1 match=2 applied=1', 'to 1: blockAck number=1']
    const script = scriptedFollower([1], 1)
    script.storage.syncsImmediately = false
    script.corrupt('k1')
    expect(script.receive(1, append(1, '1/1', [1]), block(1, '3/1'), chunk(1, '9/1', 0))).toEqual(lines)
  })

  test('is removed before a replica with a damaged journal discards its records', () => {
    const script = scriptedFollower([1], 1)
    script.storage.damage(0, 1)
    script.start()
    script.storage.syncsImmediately = false
    script.corrupt('k1')
    expect([script.receive(1, append(1, '1/1')), script.node.status(1)!.partial]).toEqual([[], false])
  })

  test('during a deletion lets that end', () => {
    const script = scriptedFollower([1, 1, 1], 3, { passBytesPerSecond: 1000 })
    expect(script.adopt([settled(2, 1, [1, 3])]).at(-1)).toBe('remove k1')
    script.node.distrust([1])
    expect([script.turn(), script.node.held]).toEqual([
      ['state t2 partial ranges=[..]', 'fsync'],
      { repairs: 1, storePassReaders: 1 },
    ])
    script.run(200)
    expect([script.store.contents(1), script.node.status(1)!.partial, script.node.held]).toEqual([{}, false, {}])
  })

  test('that was found in this turn is already reported in a promise', () => {
    const script = scriptedFollower([1], 1)
    script.store.damage = 'a record'
    expect(script.receive(3, prepare(2)).at(-1)).toBe('to 3: prepareAck t2 last=1/1')
  })

  test('stays while the node is the only replica in any configuration of a partition', () => {
    const script = scriptedFollower([1], 1)
    let term = 0
    const willHeal = (...owners: number[][]): boolean => {
      script.adopt(
        owners.map((each) => config(++term, 3, each)),
        [],
        2,
      )
      return script.store.willHeal
    }
    expect([willHeal([3]), willHeal([2, 3]), willHeal([2], [2, 3]), script.corrupt('k1'), script.turn()]).toEqual([
      true,
      true,
      false,
      ['only copy damaged'],
      [],
    ])
    expect([willHeal([2, 3]), script.node.damagedPartitions]).toEqual([true, 2])
  })

  test('is still removed if the node becomes the only replica meanwhile, but the next one is not', () => {
    const script = scriptedFollower([1], 1)
    script.storage.syncsImmediately = false
    script.corrupt('k1')
    script.adopt([config(1, 3, [2])], [], 2)
    expect(script.node.isHealing).toBe(true)
    script.completeSyncs()
    script.completeSyncs()
    expect([script.store.damage, script.store.willHeal]).toEqual([undefined, false])
  })

  test('makes a leader commit its pending write, serve nothing more, and step down', () => {
    const script = scriptedLeader({ hasBlocks: true })
    script.hidden.add('block')
    script.write('a')
    script.corrupt('b')
    expect([script.put('c'), script.node.hasAbandonedTerm(1, 1)]).toEqual([false, false])
    expect(script.receive(2, appendAck(1, 2, 1)).slice(0, 2)).toEqual(['apply 2/1', 'answer 1 ok'])
    expect(script.run(20)).toEqual(['20 to 2: leaseRelease t1', '20 to 3: leaseRelease t1'])
  })

  test('lets a replica with half a snapshot keep it, and repair it later', () => {
    const script = scriptedFollower([], 0)
    script.receive(1, chunk(1, '9/1', 0, { writes: writesOf('a=1') }))
    script.node.distrust([1])
    expect([script.turn(), script.node.held]).toEqual([
      ['state t1 partial ranges=[..]', 'fsync'],
      { incomingSnapshots: 1, repairs: 1 },
    ])
  })
})

test('a forked journal makes a replica with half a snapshot delete its records', () => {
  const script = scriptedFollower([], 0)
  script.receive(1, chunk(1, '9/1', 0, { writes: writesOf('a=1') }))
  script.fork()
  expect([script.store.contents(1), script.node.status(1)!.partial]).toEqual([{}, false])
})

describe('a partition counts as damaged', () => {
  function discarded(): ScriptedNode {
    const script = scriptedFollower([1], 1, { partitions: [1, 2] })
    script.startDamaged()
    script.receive(1, append(1, '1/1'), append(1, '1/1', [], { partition: 2 }))
    return script
  }

  test('until its log is intact again, and the node reports the last recovery', () => {
    const script = discarded()
    expect([script.run(25), script.node.damagedPartitions]).toEqual([[], 2])
    script.receive(1, append(1, '0/0', [1], { followerBoot: 2 }))
    expect([script.run(25), script.node.damagedPartitions]).toEqual([[], 1])
    script.adopt([settled(2, 1, [1, 3])], [], 2)
    expect([script.run(50), script.node.damagedPartitions]).toEqual([['25 healed'], 0])
  })

  test.each<[string, number[], (script: ScriptedNode) => void, number]>([
    ['with damaged records', [1], (script) => script.startDamaged(), 1],
    ['with damaged ranges', [1], (script) => script.node.distrust([1]), 1],
    [
      'with a lossy log during a snapshot',
      [],
      (script) => script.losePower().concat(script.receive(1, chunk(1, '9/1', 0))),
      1,
    ],
    ['but not with only a lossy log', [], (script) => script.losePower(), 0],
    ['but not with only half a snapshot', [], (script) => script.receive(1, chunk(1, '9/1', 0)), 0],
  ])('after a restart %s', (_, terms, steps, count) => {
    const script = scriptedFollower([], 0)
    script.receive(1, append(1, '0/0', terms))
    steps(script)
    script.start()
    expect(script.node.damagedPartitions).toBe(count)
  })

  test.each([
    [[1, 2, 3], 1],
    [[1, 3], 0],
  ])('during a snapshot that will need a repair only at a voting replica (%j)', (owners, count) => {
    const script = scriptedFollower([], 0)
    script.adopt([settled(2, 1, owners)], [2])
    script.receive(1, chunk(2, '9/1', 0))
    script.node.distrust([1])
    script.run(25)
    expect(script.node.damagedPartitions).toBe(count)
  })
})

describe('an unreadable entry', () => {
  /** Returns a restarted follower, which has cached nothing. Its journal is 1/1 to 3/1, committed up to 2. */
  function withUnreadable(number: number): ScriptedNode {
    const script = scriptedFollower([1, 1, 1], 2, { hasBacklog: false })
    script.receive(3, prepare(2))
    script.start()
    const { journal } = [...script.storage.stored()][0]!
    script.storage.corrupt((journal.offsetOf(number) + 0.5) / script.storage.lsn)
    return script
  }

  test.each([1, 2])('that is applied (%i) is trimmed, and the corrupt log is dropped', (number) => {
    const script = withUnreadable(number)
    expect(script.receive(3, fetchEntries(2, '0/0'))).toEqual([
      'fsync store',
      'state t2 synced=2/1 commit=2 last=3',
      'log 3/1',
      'fsync',
      'trim',
    ])
    expect(script.receive(3, fetchEntries(2, `${number - 1}/${Math.min(number - 1, 1)}`))).toContain(
      `to 3: fetchEntriesResponse t2${number > 1 ? ' after=1' : ''}`,
    )
    script.run(50)
    expect([script.storage.isDamaged, script.node.ownCopies[0]]).toMatchObject([
      false,
      { whole: true, damaged: false, last: { number: 3 } },
    ])
  })

  test('is also dropped if a reader of the change history finds it', () => {
    const script = withUnreadable(1)
    expect([script.node.entriesFrom([1], 0, 999), script.turn().at(-1)]).toEqual([undefined, 'trim'])
  })

  test('that is not applied is truncated, and leaves the journal damaged', () => {
    const script = withUnreadable(3)
    expect(script.receive(3, fetchEntries(2, '2/1'))).toEqual([
      'state t2 commit=2 last=3 lossy damaged',
      'fsync store',
      'state t2 synced=2/1 commit=2 last=2 lossy damaged',
      'fsync',
      'trim',
    ])
    script.run(50)
    expect([script.storage.isDamaged, script.node.ownCopies[0]]).toMatchObject([
      false,
      { whole: false, damaged: true, last: { number: 2 } },
    ])
  })
})

test('a forked journal makes all partitions with other replicas damaged, and a leader steps down at once', () => {
  const script = scriptedLeader({ hasBlocks: true })
  script.adopt([config(1, 1, [1])], [], 2)
  script.write('a')
  expect(script.fork()).toContain('state t1 commit=1 last=2 lossy damaged')
  expect(script.node.ownCopies.slice(0, 2)).toMatchObject([
    { damaged: true, leads: false },
    { damaged: false, leads: true },
  ])
})

test('a node that cannot log its distrust says so', () => {
  const script = scriptedFollower([1], 1)
  script.storage.isFull = true
  expect([script.node.distrust([1]), script.node.damagedPartitions]).toEqual([false, 0])
})

describe('the checkpoint of a last copy', () => {
  const conflict = (partition: number) => append(2, '1/2', [], { partition })

  function deposed(): ScriptedNode {
    const script = scriptedFollower([1, 1], 1, { partitions: [1, 2, 3] })
    script.receive(3, prepare(2, 1), prepare(2, 2), prepare(2, 3))
    return script
  }

  test('serves each partition that has applied nothing since', () => {
    const script = deposed()
    const saves = (partition: number): boolean => script.receive(3, conflict(partition)).includes('records saved')
    expect([saves(1), saves(2)]).toEqual([true, false])
    script.receive(3, append(2, '2/1', [], { commit: 2, partition: 3 }))
    expect(saves(3)).toBe(true)
  })

  test('is retried after a pause if it fails, and the node says why it waits', () => {
    const script = deposed()
    const { lastCopySaver } = script.node
    script.store.keepFailure = 'no space'
    expect([lastCopySaver.blockedReason, script.receive(3, conflict(1))]).toEqual([undefined, ['records not saved']])
    script.run(999)
    expect(script.receive(3, conflict(1))).toEqual([])
    script.run(1)
    expect(script.receive(3, conflict(1))).toEqual(['records not saved'])
    script.run(2000)
    expect(lastCopySaver.blockedReason).toBe(
      'it cannot save its records, which it must do before they are replaced: no space',
    )
    script.run(25)
    expect(lastCopySaver.blockedReason).toBeUndefined()
    script.store.keepFailure = undefined
    expect([script.receive(3, conflict(1))[0], lastCopySaver.blockedReason]).toEqual(['records saved', undefined])
  })

  test('is not awaited if the store takes none', () => {
    const script = deposed()
    Object.assign(script.store, { keep: undefined })
    expect(script.receive(3, conflict(1))[0]).toBe('has lost overwritten')
  })
})
