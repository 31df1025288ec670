import { describe, expect, test, vi } from 'vitest'
import type { PartitionConfigs } from '../../port/partition-config.js'
import { StoreError } from '../../store/store-error.js'
import {
  append,
  appendAck,
  blockAck,
  chunk,
  config,
  prepare,
  settled,
  startTime,
  writesOf,
} from '../../testing/scripted-messages.js'
import { ScriptedNode, scriptedFollower, scriptedLeader } from '../../testing/scripted-node.js'

test('a node without partitions never wakes, and an idle one only for heartbeats', () => {
  expect(new ScriptedNode(1).node.wakeAtMs).toBe(Number.POSITIVE_INFINITY)
  expect([scriptedLeader().node.wakeAtMs, scriptedFollower([1], 1).node.wakeAtMs]).toEqual([125, 125])
})

test('a partition with an uncommitted write is polled four times per retry period, until it is idle again', () => {
  const script = scriptedLeader()
  script.write('a')
  expect(script.node.wakeAtMs).toBe(105)
  for (const member of [2, 3]) script.receive(member, appendAck(1, 2, 2))
  script.run(20)
  expect(script.node.wakeAtMs).toBe(125)
  script.run(5)
  expect(script.node.wakeAtMs).toBe(150)
})

test.each([false, true])(
  'a leader reports its committed first entry until the topology has recorded it (blocks: %s)',
  (hasBlocks) => {
    const script = scriptedLeader({ hasBlocks })
    script.adopt([settled(1, 1), config(2, 1)])
    expect(script.receive(2, appendAck(2, 2, 2))).toEqual(['apply 2/2', 'settled t2'])
    script.receive(3, appendAck(2, 2, 2))
    script.write('a')
    for (const member of [2, 3]) script.receive(member, blockAck(1), appendAck(2, 3, 3))
    expect(script.run(400).filter((line) => line.includes('settled')).length).toBeGreaterThanOrEqual(2)
    script.adopt([settled(2, 1)])
    expect(script.run(400)).toEqual([])
  },
)

describe('a leader that learns of its successor', () => {
  test('sends each follower one heartbeat with its time, and then releases the lease of each partition', () => {
    const script = scriptedLeader({ partitions: [1, 2] })
    script.run(10)
    script.hidden.delete('heartbeat')
    const next = [settled(1, 1), config(2, 2)]
    expect(script.adopt(next)).toEqual([
      'to 2: heartbeat',
      'to 2: leaseRelease t1',
      'to 3: heartbeat',
      'to 3: leaseRelease t1',
    ])
    expect([script.lastSent('heartbeat').time, script.put('a'), script.readsNow('a')]).toEqual([
      startTime + 110 * 4096,
      false,
      false,
    ])
    expect(script.adopt(next, [], 2)).toEqual(['to 2: leaseRelease p2:t1', 'to 3: leaseRelease p2:t1'])
    expect(script.run(100)).toEqual([])
  })

  test('still answers its writes at their deadlines', () => {
    const script = scriptedLeader({ hasBlocks: true })
    script.put('a', 'v', 1, 10)
    script.turn()
    script.adopt([settled(1, 1), config(2, 2)])
    expect(script.run(10)).toEqual(['10 answer 1 uncertain'])
  })

  test('releases no lease if it has not finished recovery', () => {
    const script = scriptedFollower([1], 1)
    script.adopt([settled(1, 1), config(2, 2)])
    expect([script.adopt([settled(1, 1), config(2, 2), config(3, 3)]), script.run(100)]).toEqual([[], []])
  })
})

test('a leader ignores an outdated list of configurations', () => {
  const script = scriptedLeader()
  script.adopt([settled(1, 1), config(2, 1)])
  script.receive(2, appendAck(2, 2, 2))
  expect([script.adopt([settled(1, 1)]), script.put('a')]).toEqual([['settled t2'], true])
})

test('nothing is committed or read in a turn whose log could not be written out', () => {
  const script = scriptedLeader()
  script.write('a')
  script.get('b')
  const commit = vi.spyOn(script.storage, 'commit').mockImplementation(() => {
    throw new StoreError('CASKADE_IO', 'on purpose')
  })
  expect(script.receive(2, appendAck(1, 2))).toEqual(['failed CASKADE_IO', 'failed CASKADE_IO'])
  commit.mockRestore()
  expect(script.run(5)).toEqual(['5 apply 2/1', '5 answer 1 ok', '5 answer 2 ok'])
})

test('a leader answers reads although its store refuses a committed entry', () => {
  const script = scriptedLeader()
  script.write('a')
  script.get('b')
  script.storage.isFull = true
  expect(script.receive(2, appendAck(1, 2))).toEqual(['answer 2 ok', 'failed CASKADE_DISK_FULL'])
  script.storage.isFull = false
  expect(script.run(5)).toEqual(['5 apply 2/1', '5 answer 1 ok'])
})

describe('a replica that is removed', () => {
  const without = [1, 3]

  test('promises the term, and deletes its journal and records, once that configuration is settled', () => {
    const script = scriptedFollower([1, 1], 2)
    expect(script.adopt([settled(2, 1, without)])).toEqual([
      'state t2 commit=2 last=2',
      'state t2 partial',
      'remove k1',
      'remove k2',
      'fsync store',
      'state t2',
    ])
    script.start()
    expect([script.run(100), script.receive(1, append(1, '0/0', [1])), script.node.held]).toEqual([[], [], {}])
  })

  test.each<[string, PartitionConfigs, number[], number]>([
    ['the configuration is not settled', [settled(1, 1), config(2, 1, without)], [], 1],
    ['it stays as a learner', [settled(2, 1, without)], [2], 1],
    ['it has promised a higher term', [settled(2, 1, without)], [], 3],
  ])('keeps its records if %s', (_, configs, learners, promised) => {
    const script = scriptedFollower([1], 1)
    script.receive(1, prepare(promised))
    expect([script.adopt(configs, learners), script.store.contents(1)]).toEqual([[], { k1: '1' }])
  })

  test('drops the entries that a leader sends afterwards', () => {
    const script = scriptedFollower([], 0)
    script.adopt([settled(2, 1, without)])
    expect(script.receive(1, append(2, '0/0', [1], { commit: 1 }))).toContain('remove k1')
  })

  test('has an intact log afterwards, even if it was empty and had lost power', () => {
    const script = scriptedFollower([], 0)
    script.losePower()
    script.adopt([settled(2, 1, without)])
    script.run(5)
    expect(script.node.status(1)).toMatchObject({ term: 2, whole: true, partial: false })
  })

  test.each([
    ['is dropped', false, [], {}],
    ['is dropped after a restart', true, [], {}],
    ['stays', false, [2, 4], { a: '1' }],
  ])('a learner with half a snapshot that %s keeps these records: %j', (_, restarts, learners, records) => {
    const script = new ScriptedNode(2)
    script.adopt([settled(1, 1, without)], [2])
    const resume = { after: new Uint8Array(), upTo: new Uint8Array(), added: 5, newest: { number: 5, term: 1 } }
    script.receive(1, chunk(1, '5/1', 0), chunk(1, '5/1', 1, { writes: writesOf('a=1'), resume }))
    if (restarts) script.start()
    script.adopt([settled(1, 1, without)], learners)
    expect(script.store.contents(1)).toEqual(records)
  })
})
