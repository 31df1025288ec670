import { rounds } from '@caskade/engine/testing'
import { expect, test } from 'vitest'
import { withBlocks } from '../../testing/block-bugs.js'
import type { StrongHistory } from '../../testing/strong-history.js'
import { runStrongHistory } from '../../testing/strong-world.js'
import type { StrongMessage } from './strong-message.js'

test('random histories with blocks keep every promise', () => {
  let answered = 0
  for (let seed = 1; seed <= rounds(100, 30); seed++) {
    try {
      answered += runStrongHistory({ seed, hasBlocks: true }).answered
    } catch (error) {
      throw new Error(`seed ${seed}`, { cause: error })
    }
  }
  expect(answered).toBeGreaterThan(1000)
})

/** Runs the members for `ms`, and returns the kinds of the messages sent to each member, except heartbeats. */
function messagesOf(history: StrongHistory, ms: number, members = [1, 2, 3], isLost = (_: StrongMessage) => false) {
  const kinds: Record<number, string[]> = {}
  history.work(ms, members, (message, to) => {
    if (!message.kind.startsWith('heartbeat')) kinds[to] = [...(kinds[to] ?? []), message.kind]
    return isLost(message)
  })
  return kinds
}

/** Simulates a cluster with two partitions, both led by member 1. */
function withTwoPartitions(secondReplicas: number[], rates = [1, 1, 1]): StrongHistory {
  const history = withBlocks({ rates, owners: [1, 2, 3], secondReplicas })
  history.partition = history.partitions[1]!
  for (const ms of [150, 1]) {
    for (const member of history.members) history.syncTopology(member)
    history.work(ms, secondReplicas)
  }
  return history
}

function writeToBoth(history: StrongHistory): void {
  for (history.partition of history.partitions) history.write(1)
}

const appliedAt = (history: StrongHistory, member: number, partition = 1) =>
  history.member(member).node.status(partition)!.applied

test('the writes of a turn take one message to each follower and one answer, whatever their partitions', () => {
  const history = withTwoPartitions([1, 2, 3])
  for (let i = 0; i < 10; i++) writeToBoth(history)
  expect(messagesOf(history, 3)).toEqual({ 1: ['blockAck', 'blockAck'], 2: ['block'], 3: ['block'] })
  expect(history.answered).toBe(20)
  writeToBoth(history)
  expect(messagesOf(history, 3)).toEqual({ 1: ['blockAck', 'blockAck'], 2: ['block'], 3: ['block'] })
  expect([appliedAt(history, 2), appliedAt(history, 3, 2)]).toEqual([11, 11])
})

test('if nothing more is written, followers soon hear what is committed, and then nothing more is sent', () => {
  const history = withBlocks()
  history.write(1)
  expect(messagesOf(history, 1000)).toEqual({
    1: ['blockAck', 'blockAck', 'blockAck', 'blockAck'],
    2: ['block', 'block'],
    3: ['block', 'block'],
  })
  expect([appliedAt(history, 2), appliedAt(history, 3)]).toEqual([2, 2])
})

test('a partition without a majority holds up no other one of its block', () => {
  const history = withTwoPartitions([1, 2, 3, 4, 5], [1, 1, 1, 1, 1])
  writeToBoth(history)
  history.work(3, [1, 2])
  expect(history.partitions.map(({ answered }) => answered)).toEqual([1, 0])
  history.work(25, [1, 2])
  expect([appliedAt(history, 2, 1), appliedAt(history, 2, 2)]).toEqual([2, 1])
})

test('a follower that has missed a block gets its entries at once, and then blocks again, although writes never pause', () => {
  const history = withBlocks()
  history.write(1)
  history.work(1, [1, 2])
  for (let turn = 0; turn < 8; turn++) {
    history.write(1)
    history.work(1, [1, 2, 3])
  }
  history.write(1)
  expect(messagesOf(history, 1)[3]).toEqual(['block'])
  expect(history.member(3).node.ownCopies[0]!.last.number).toBe(11)
})

test('a follower that has not heard what is committed is told by the other messages', () => {
  const history = withBlocks()
  history.write(1)
  history.work(5, [1, 2, 3])
  history.work(300, [1, 2, 3], ({ kind }) => kind === 'block')
  expect([appliedAt(history, 2), appliedAt(history, 3)]).toEqual([2, 2])
})

test('a follower whose machine went down becomes whole, although writes never pause', () => {
  const history = withBlocks()
  history.restartMachine(3, 1)
  expect(history.member(3).node.status(1)!.whole).toBe(false)
  for (let turn = 0; turn < 100; turn++) {
    history.write(1)
    history.work(1, [1, 2, 3])
  }
  expect(history.member(3).node.status(1)!.whole).toBe(true)
  expect(history.member(3).node.wasCaughtUp(1)).toBe(true)
})

test('while one follower is away, the other one still gets blocks', () => {
  const history = withBlocks()
  for (let turn = 0; turn < 100; turn++) {
    history.write(1)
    history.work(turn === 50 ? 100 : 1, [1, 2])
  }
  history.write(1)
  expect(messagesOf(history, 1, [1, 2])[2]).toEqual(['block'])
})
