import { expect, test } from 'vitest'
import { StrongHistory } from '../../testing/strong-history.js'

test.each([1, 400])(
  'a message from before its start does not make a node count as caught up (away %i ms)',
  (awayMs) => {
    const history = new StrongHistory()
    const third = history.member(3)
    const { number } = history.partition
    const appliedAt = (member: number) => history.member(member).node.status(number)!.applied
    history.write(1)
    history.work(5, [1, 2])
    const early = appliedAt(1)
    for (let i = 0; i < 3; i++) history.write(1)
    history.work(5 + awayMs, [1, 2])

    history.start(third)
    // Deliver stale messages that were queued while member 3 was disconnected.
    history.deliver('append', 1, 3, ({ last, entries }) => last === early && entries.length > 0)
    history.deliver('heartbeat', 1, 3)
    expect(third.node.wasCaughtUp(number)).toBe(false)

    for (let ms = 0; ms < 100 && !third.node.wasCaughtUp(number); ms++) history.work(1, [1, 2, 3])
    expect([third.node.wasCaughtUp(number), appliedAt(3)]).toEqual([true, appliedAt(1)])
  },
)

test('a leader that has never heard of the node before also tells it at once what is committed', () => {
  const history = new StrongHistory()
  const third = history.member(3)
  const { number } = history.partition
  const appliedAt = (member: number) => history.member(member).node.status(number)!.applied
  history.appoint(2)
  history.work(2000, [1, 2])
  history.write(2)
  history.work(5, [1, 2])

  history.start(third)
  // Deliver the term's first entry, which was queued while member 3 was disconnected.
  history.deliver('append', 2, 3, ({ entries, last }) => entries.length > 0 && last < appliedAt(2))
  for (let ms = 0; ms < 5000 && !third.node.wasCaughtUp(number); ms++) history.work(1, [1, 2, 3])
  expect([third.node.wasCaughtUp(number), appliedAt(3)]).toEqual([true, appliedAt(2)])
})

test.each([0, 300])('after a power cut a node is behind until its leader may end (%i ms later)', (ms) => {
  const history = new StrongHistory()
  const [second, third] = [history.member(2), history.member(3)]
  history.write(1)
  history.work(5, [1, 2, 3])
  history.restartMachine(3, 0)
  history.work(ms, [1, 2, 3])
  const isBehind = third.node.partitionsBehind === 1
  expect(isBehind).toBe(ms === 0)

  history.appoint(2)
  history.work(1000, [2, 3])
  expect(second.node.status(history.partition.number)!.leads).toBe(!isBehind)
})

test('a leader does not go on with a snapshot for a process that has ended', () => {
  const history = new StrongHistory({ messageBytes: 1000, keptBytes: 1, checkpointBytes: 20 })
  const [first, third] = [history.member(1), history.member(3)]
  const { number } = history.partition
  for (let i = 0; i < 200; i++) {
    history.operate(first, `key ${i % 20}`, true)
    history.work(5, [1, 2])
  }
  history.work(600, [1, 2, 3], (message) => message.kind === 'snapshotChunk' && message.index > 0)
  expect(third.node.status(number)!.partial).toBe(true)

  history.start(third)
  history.work(300, [1, 2, 3])
  expect(third.node.status(number)).toMatchObject({ partial: false, applied: first.node.status(number)!.applied })
})
