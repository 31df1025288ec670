import { expect, test } from 'vitest'
import { PlannedPace } from './planned-pace.js'

/** A node whose heartbeats have taken `usualMs` for a while, without moves. */
function pacedNode(commandsPerSecond = 1000, usualMs = 1) {
  const pace = new PlannedPace()
  let activity = { commands: 0, beats: 0, beatsMs: 0, moved: 0 }
  let nowMs = 0
  /** Returns the share afterwards. */
  const pass = (seconds: number, roundTripMs: number, { isMoving = true, lacksCopies = false } = {}) => {
    for (let i = 0; i < seconds; i++) {
      const { commands, beats, beatsMs, moved } = activity
      activity = {
        commands: commands + commandsPerSecond,
        beats: beats + 10,
        beatsMs: beatsMs + 10 * roundTripMs,
        moved: moved + Number(isMoving),
      }
      nowMs += 1000
      pace.note(activity, lacksCopies, nowMs)
    }
    return pace.share
  }
  pass(10, usualMs, { isMoving: false })
  return { pace, pass }
}

test('a node with hardly any clients moves at the full pace, and begins all changes at once', () => {
  const { pace, pass } = pacedNode(5)
  expect(pass(5, 50)).toBe(1)
  expect(pace.steps).toBe(Number.POSITIVE_INFINITY)
})

test('a node with clients begins slowly, and reaches the full pace if heartbeats are as fast as before', () => {
  const { pace, pass } = pacedNode()
  expect(pace).toMatchObject({ share: 1 / 32, steps: 8, stretch: 8 })
  pass(20, 1.1)
  expect(pace).toMatchObject({ share: 1, steps: 32, stretch: 1 })
})

test('it slows down when heartbeats are late, but does not stop', () => {
  const { pass } = pacedNode()
  pass(20, 1)
  expect(pass(1, 3)).toBeLessThan(1)
  expect(pass(20, 3)).toBe(1 / 32)
})

test('it speeds up again if heartbeats stay late for minutes at the lowest pace', () => {
  expect(pacedNode().pass(300, 3)).toBe(1)
})

test('slow heartbeats at the start of a node do not count as usual once they have been faster', () => {
  const { pass } = pacedNode(1000, 30)
  pass(5, 1)
  expect(pass(10, 10)).toBe(1 / 32)
})

test('two slow seconds just before a move do not count as usual', () => {
  const { pass } = pacedNode()
  pass(2, 10, { isMoving: false })
  expect(pass(10, 2)).toBe(1 / 32)
})

test('missing copies are made at the full pace', () => {
  expect(pacedNode().pass(20, 30, { lacksCopies: true })).toBe(1)
})

test('new copies in place of a dead node go above the full pace while heartbeats are on time, and never below it', () => {
  const { pace, pass } = pacedNode()
  pass(30, 1, { lacksCopies: true })
  expect(pace.boost()).toBe(4)
  pass(10, 5, { lacksCopies: true })
  expect([pace.boost(), pace.boost(false)]).toEqual([1, 4])
})
