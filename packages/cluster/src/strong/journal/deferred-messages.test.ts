import { expect, test } from 'vitest'
import {
  append,
  appendAck,
  block,
  blockAck,
  chunk,
  heartbeat,
  settled,
  writesOf,
} from '../../testing/scripted-messages.js'
import { type ScriptedNode, scriptedFollower, scriptedLeader } from '../../testing/scripted-node.js'

/** Lets the store take this many more writes before it is throttled. */
function allow({ store }: ScriptedNode, writes: number): void {
  store.throttledFrom = store.ticket + writes
}

const applied = (lines: string[]) =>
  lines.filter((line) => /apply|answer/.test(line)).map((line) => line.replace(/^\d+ /, ''))

test('a follower applies a long stretch of its journal only as fast as the throttle allows, and answers heartbeats', () => {
  const script = scriptedFollower([1, 1, 1, 1, 1], 0)
  allow(script, 2)
  expect(script.receive(1, append(1, '5/1', [], { commit: 5 }))).toEqual(['apply 1/1', 'apply 2/1'])
  expect(script.receive(1, heartbeat()).join()).toMatch(/^to 1: heartbeatAck/)
  expect(script.run(50)).toEqual([])
  allow(script, 1)
  expect(script.node.wakeAtMs).toBe(0)
  expect(script.turn()).toEqual(['apply 3/1'])
  allow(script, Infinity)
  expect(script.turn()).toEqual(['apply 4/1', 'apply 5/1', 'to 1: appendAck t1 match=5 applied=5'])
  expect(script.node.held).toEqual({})
})

test('blocks and appends keep their order while they wait, and behind those that wait', () => {
  const script = scriptedFollower([1], 1)
  allow(script, 0)
  expect(script.receive(1, block(1, '2/1'), block(2, '3/1', { committedUpTo: 1 }))).toEqual([])
  allow(script, 1)
  expect(script.receive(1, append(1, '3/1', [1], { commit: 3 }))).toEqual([
    'log 2/1',
    'apply 2/1',
    'log 3/1',
    'to 1: blockAck number=1',
    'to 1: blockAck number=2 applied=1',
  ])
  allow(script, 1)
  expect(script.turn()).toEqual(['log 4/1', 'apply 3/1', 'to 1: appendAck t1 match=4 applied=3'])
})

test('a block that commits a long stretch stops at the throttle, and reports only what is applied', () => {
  const script = scriptedFollower([1, 1, 1, 1], 1)
  script.receive(1, block(1, '5/1 6/1'), block(2, '7/1'))
  allow(script, 2)
  expect(script.receive(1, block(3, '', { committedUpTo: 2 }))).toEqual([
    'apply 2/1',
    'apply 3/1',
    'to 1: blockAck number=3',
  ])
})

test('of two committed blocks, the second is not applied if the first has throttled the store', () => {
  const script = scriptedFollower([1], 1)
  script.receive(1, block(1, '2/1'), block(2, '3/1'))
  allow(script, 1)
  expect(script.receive(1, block(3, '', { committedUpTo: 2 }))).toEqual([
    'apply 2/1',
    'to 1: blockAck number=3 applied=1',
  ])
})

test('a snapshot chunk waits for the throttle', () => {
  const script = scriptedFollower([], 0)
  allow(script, 0)
  expect(script.receive(1, chunk(1, '9/1', 0, { writes: writesOf('a=1', 1, 5) }))).toEqual([])
  expect(script.node.held.deferredBytes).toBe(200 + writesOf('a=1', 1, 5).length)
  allow(script, 1)
  script.turn()
  expect(script.store.contents(1)).toEqual({ a: '1' })
})

test('messages beyond the memory limit are dropped', () => {
  const script = scriptedFollower([1], 1, { messageBytes: 150 })
  allow(script, 0)
  for (let last = 1; last < 10; last++) script.receive(1, append(1, `${last}/1`, [1]))
  allow(script, 1)
  expect(script.turn().filter((line) => line.startsWith('log'))).toEqual(['log 2/1', 'log 3/1', 'log 4/1'])
})

test.each([false, true])(
  'a throttled leader answers its clients as the store takes their writes (blocks: %s)',
  (hasBlocks) => {
    const script = scriptedLeader({ hasBlocks })
    script.write('a', 'b', 'c')
    allow(script, 0)
    const ack = hasBlocks ? blockAck(script.lastSent('block').number) : appendAck(1, 4)
    expect(applied([...script.receive(2, ack), ...script.run(30)])).toEqual([])
    expect(script.readsNow('other')).toBe(true)
    allow(script, 2)
    expect(applied(script.run(10))).toEqual(['apply 2/1', 'apply 3/1', 'answer 1 ok', 'answer 2 ok'])
    allow(script, 1)
    expect(applied(script.run(10))).toEqual(['apply 4/1', 'answer 3 ok'])
  },
)

test('a leader commits its own entries in the first turn after a pause, before the waiting messages of other leaders', () => {
  const script = scriptedLeader({ retryMs: 480, leaseMs: 5000 })
  script.adopt([settled(1, 3)], [], 2)
  script.write('a')
  allow(script, 0)
  script.receive(2, appendAck(1, 2))
  script.receive(3, append(1, '0/0', [1, 1], { commit: 2, partition: 2 }))
  script.run(5)
  allow(script, 1)
  expect(script.node.wakeAtMs).toBe(0)
  expect(applied(script.turn())).toContain('answer 1 ok')
})
