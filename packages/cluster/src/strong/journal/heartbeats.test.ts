import { expect, test } from 'vitest'
import {
  append,
  config,
  heartbeat,
  heartbeatAck,
  idsPerBoot,
  settled,
  startTime,
} from '../../testing/scripted-messages.js'
import { scriptedFollower, scriptedLeader } from '../../testing/scripted-node.js'

test('a leader sends each follower and learner one heartbeat for all partitions, four times per lease', () => {
  const script = scriptedLeader({ partitions: [1, 2] })
  script.adopt([settled(1, 1)], [4], 2)
  script.hidden.delete('heartbeat')
  script.hidden.add('append')
  expect(script.run(50)).toEqual([25, 50].flatMap((ms) => [2, 3, 4].map((to) => `${ms} to ${to}: heartbeat`)))
  expect(script.sent.findLast(({ to }) => to === 3)!.message).toEqual(
    heartbeat({ sentMs: 150, knownVersion: idsPerBoot + 2, time: startTime + 150 * 4096 }),
  )
})

test('a follower, and a leader during recovery, send nothing', () => {
  const script = scriptedFollower([1], 1, { partitions: [1, 2] })
  script.adopt([settled(1, 1), config(2, 2)])
  script.hidden.clear()
  script.hidden.add('prepare')
  expect(script.run(100)).toEqual([])
})

test('a follower without an intact log asks each known leader to probe it, until it is intact again', () => {
  const script = scriptedFollower([1], 1, { partitions: [1, 2, 3] })
  script.hidden.clear()
  script.losePower()
  expect(script.run(25)).toEqual([])
  script.receive(1, append(1, '1/1'), append(1, '1/1', [], { partition: 2 }))
  script.receive(3, append(2, '1/1', [], { partition: 3 }))
  expect(script.run(25)).toEqual(['25 to 1: resyncRequest boot=2', '25 to 3: resyncRequest boot=2'])
  script.receive(3, append(2, '1/1', [], { partition: 3, followerBoot: 2 }))
  expect(script.run(25)).toEqual(['25 to 1: resyncRequest boot=2'])
})

test('a follower with damaged records asks its leader to probe it, but a damaged leader does not ask itself', () => {
  const lines = [scriptedFollower([1], 1), scriptedLeader({ hasBlocks: true })].map((script) => {
    script.fork()
    script.hidden.delete('resyncRequest')
    return script.run(25).filter((line) => line.includes('to 1: resyncRequest'))
  })
  expect(lines).toEqual([['25 to 1: resyncRequest'], []])
})

test("round trips count only for this process's heartbeats, and at most as one lease", () => {
  const script = scriptedLeader()
  script.granting.clear()
  script.run(200)
  const { heartbeats } = script.node
  const before = heartbeats.roundTrips
  script.receive(2, heartbeatAck(293), heartbeatAck(150), heartbeatAck(290, { boot: 2 }))
  expect([heartbeats.roundTrips - before, heartbeats.roundTripsMs]).toEqual([2, 107])
})
