import { expect, test } from 'vitest'
import { StrongHistory } from '../../testing/strong-history.js'

test('an entry is not sent again and again to followers that answer slowly', () => {
  const history = new StrongHistory()
  // Make a heartbeat round trip take ten times `retryMs`.
  history.nowMs += 200
  history.deliver('heartbeatAck', 2, 1)
  history.write(1)
  let sent = 0
  const loseAll = (ms: number) =>
    history.work(ms, [1, 2, 3], ({ kind }, to) => {
      if (kind === 'append' && to === 2) sent++
      return true
    })
  loseAll(200)
  expect(sent).toBe(1)
  loseAll(300)
  expect(sent).toBe(2)
})

test('an entry is sent less and less often to a follower that answers nothing', () => {
  const history = new StrongHistory()
  history.work(200, [1, 2, 3])
  history.write(1)
  const sentIn = (ms: number) => {
    let sent = 0
    history.work(ms, [1, 2, 3], ({ kind }, to) => {
      if (kind === 'append' && to === 2) sent++
      return true
    })
    return sent
  }
  expect(sentIn(400)).toBeGreaterThan(3)
  // The resend interval has grown to twenty times `retryMs`.
  expect(sentIn(800)).toBe(2)
})

test('a long entry is sent again only to a follower that says it lacks it', () => {
  const history = new StrongHistory()
  history.write(1, 'a'.repeat(2000))
  const sentTo: number[] = []
  // Member 2 receives the entry, but its acknowledgements are late. The first append to member 3 is lost.
  history.work(100, [1, 2, 3], (message, to) => {
    if (message.kind !== 'append' || message.entries.length === 0) return message.kind === 'appendAck'
    sentTo.push(to)
    return to === 3 && !sentTo.slice(0, -1).includes(3)
  })
  expect(sentTo).toEqual([2, 3, 3])
  history.work(100, [1, 2, 3])
  for (const member of [1, 2, 3]) expect(history.member(member).node.status(1)).toMatchObject({ applied: 2 })
})

test('a follower that lacks a long entry does not get those again that it has acknowledged', () => {
  const history = new StrongHistory()
  history.write(1, 'a'.repeat(2000))
  history.work(1, [1, 2, 3])
  history.write(1, 'b'.repeat(2000))
  history.work(5, [1, 2, 3], ({ kind }) => kind === 'append')
  const repeated: number[] = []
  history.work(100, [1, 2, 3], (message, to) => {
    if (message.kind === 'append' && to === 2)
      repeated.push(...message.entries.map((_, i) => message.prevIndex + 1 + i))
    return false
  })
  expect(repeated).toEqual([3])
})

test('a new leader without a majority asks less and less often, and finishes recovery when the others are back', () => {
  const history = new StrongHistory()
  history.appoint(2)
  let prepares = 0
  history.work(2000, [2, 3], ({ kind }) => {
    if (kind === 'prepare') prepares++
    return true
  })
  expect(prepares).toBeLessThan(20)
  history.work(450, [2, 3])
  expect(history.member(2).node.status(1)?.leads).toBe(true)
})

test('a learner is not level before it has acknowledged anything', () => {
  const history = new StrongHistory({ rates: [1, 1], owners: [1] })
  history.write(1)
  history.work(10, [1])
  history.partition.learners = [2]
  for (const member of history.members) history.syncTopology(member)
  for (let ms = 0; ms < 1000; ms++) {
    history.work(1, [1, 2], (message) => message.kind === 'append' && message.prevIndex === 0)
    expect(history.member(1).node.isCaughtUp(1, 2)).toBe(false)
  }
  history.work(1000, [1, 2])
  expect(history.member(1).node.isCaughtUp(1, 2)).toBe(true)
})
