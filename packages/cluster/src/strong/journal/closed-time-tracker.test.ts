import { expect, test } from 'vitest'
import { appendAck, heartbeat, idsPerBoot, prepare, startMs, startTime } from '../../testing/scripted-messages.js'
import { type ScriptedNode, type ScriptOptions, scriptedFollower, scriptedLeader } from '../../testing/scripted-node.js'
import type { TimeFloor, TimeFloorAck } from './strong-message.js'

const timeAt = (ms: number): number => startTime + ms * 4096
const floor = (ms: number): TimeFloor => ({ kind: 'timeFloor', boot: 1, round: 7, timeMs: startMs + ms })
const floorAck = (round: number, ms: number, more: Partial<TimeFloorAck> = {}): TimeFloorAck => ({
  kind: 'timeFloorAck',
  boot: 1,
  round,
  timeMs: startMs + ms,
  version: idsPerBoot + 1,
  ...more,
})

function follower(options?: ScriptOptions): ScriptedNode {
  const script = scriptedFollower([1], 1, options)
  script.node.adoptCatalog({ id: 'id' }, 2)
  return script
}

function request(script: ScriptedNode): string[] {
  script.node.requestTimeFloor(script.now)
  return script.turn()
}

test('a follower logs a time floor up to its own clock, once, and its promises respect it after a restart', () => {
  const script = follower()
  expect(script.node.times.hasSavedTimeFloor).toBe(false)
  expect(script.receive(1, floor(90))).toEqual(['time floor 90', 'to 1: timeFloorAck round=7 ms=90'])
  expect(script.receive(1, floor(90), floor(80))).toEqual([
    'to 1: timeFloorAck round=7 ms=90',
    'to 1: timeFloorAck round=7 ms=80',
  ])
  expect(script.receive(1, floor(500), heartbeat()).slice(0, 2)).toEqual([
    'time floor 100',
    'to 1: timeFloorAck round=7 ms=100',
  ])
  expect([script.lastSent('timeFloorAck').version, script.node.times.hasSavedTimeFloor]).toEqual([
    script.lastSent('heartbeatAck').version,
    true,
  ])
  script.wallAheadMs = -1000
  expect(script.receive(1, floor(100))).toEqual(['to 1: timeFloorAck round=7 ms=100'])
  script.start()
  script.run(100)
  script.receive(3, prepare(2))
  expect([script.lastSent('prepareAck').time, script.node.times.found]).toEqual([timeAt(100), [0, timeAt(100)]])
})

test('a follower without a catalog ignores the request', () => {
  expect(scriptedFollower([1], 1).receive(1, floor(90))).toEqual([])
})

test.each([
  ['machine', 0],
  ['process', 60_000],
] as const)(
  'with %s durability and a clock jump of %i ms, a time floor is acknowledged after an fsync',
  (durability, ms) => {
    const script = follower({ durability })
    script.wallAheadMs = ms
    expect(script.receive(1, floor(ms + 90))).toEqual([
      `time floor ${ms + 90}`,
      'fsync',
      `to 1: timeFloorAck round=7 ms=${ms + 90}`,
    ])
  },
)

test('a leader closes the time that a majority has logged, but stays below its first uncommitted entry', () => {
  const script = scriptedLeader({ hasBlocks: true })
  script.run(10)
  expect(request(script)).toEqual(['to 2: timeFloor round=1 ms=110', 'to 3: timeFloor round=1 ms=110'])
  const closed = (): number => script.node.closeTime([1]).time
  expect(closed()).toBe(timeAt(100))
  script.receive(2, floorAck(1, 110, { boot: 2 }), floorAck(1, 110, { version: idsPerBoot }))
  expect(closed()).toBe(timeAt(100))
  script.receive(2, floorAck(1, 105))
  expect([closed(), script.turn(), script.node.times.hasSavedTimeFloor]).toEqual([
    timeAt(105) - 1,
    ['time floor 105'],
    true,
  ])
  script.write('a')
  script.run(5)
  script.write('b')
  request(script)
  script.receive(3, floorAck(2, 115))
  expect([closed(), script.storage.committedLsn]).toEqual([timeAt(110) - 1, script.storage.lsn])
  script.receive(3, appendAck(1, 3))
  expect(closed()).toBe(timeAt(115))
})

test('the closed time of two partitions is the lower one', () => {
  const script = scriptedLeader({ partitions: [1, 2] })
  script.run(5)
  script.write('a')
  script.run(5)
  request(script)
  script.receive(2, floorAck(1, 110, { version: idsPerBoot + 2 }))
  const closed = [[2], [1, 2], [2, 1]].map((partitions) => script.node.closeTime(partitions).time)
  expect(closed).toEqual([timeAt(110) - 1, timeAt(105) - 1, timeAt(105) - 1])
})

test('a round is complete once all followers that answered the previous one have answered', () => {
  const script = scriptedLeader()
  const isCompleteAfter = (from: number, round: number): boolean => {
    script.receive(from, floorAck(round, 100))
    return script.node.closedTime.isRoundComplete
  }
  expect(script.node.closedTime.isRoundComplete).toBe(true)
  request(script)
  expect([isCompleteAfter(4, 1), isCompleteAfter(2, 1)]).toEqual([false, false])
  request(script)
  expect([
    isCompleteAfter(4, 2),
    isCompleteAfter(2, 2),
    isCompleteAfter(2, 1),
    isCompleteAfter(3, 1),
    isCompleteAfter(3, 2),
  ]).toEqual([false, true, true, false, true])
  request(script)
  request(script)
  expect(script.node.closedTime.isRoundComplete).toBe(false)
})

test.each([
  [startTime + 4, 999, []],
  [startTime + 3, 999, [3, 3]],
  [startTime + 2, 999, [3, 2, 3, 2]],
  [0, 9999, [3, 2, 1, 3, 2, 1]],
  [0, 5 * 211, [3, 2, 1, 3, 2, 1]],
  [0, 5 * 211 - 1, undefined],
])('the committed entries from time %i, within %i bytes, are %j', (from, bytesMax, numbers) => {
  const { node } = scriptedFollower([1, 1, 1, 1], 3, { partitions: [1, 2] })
  expect(node.entriesFrom([1, 2], from, bytesMax)?.map(({ time }) => time - startTime)).toEqual(numbers)
})
