import { expect, test } from 'vitest'
import { LargeReplies } from './large-replies.js'

const unit = 64 << 10

function repliesOf() {
  const state = { nowMs: 0, units: [0, 0, 0], heldBytes: 0 }
  const replies = new LargeReplies({
    limits: { clientsBytesMax: 100 * unit },
    clientBytes: () => unit * state.units.reduce((sum, units) => sum + units),
    nowMs: () => state.nowMs,
    connectionOf: (client) => ({ bytes: () => state.units[client]! * unit, heldBytes: state.heldBytes }),
  })
  const hold = (client: number, units: number): void => {
    state.units[client] = units
    replies.note(client, units * unit)
  }
  return { state, replies, hold }
}

test('commands wait while the large replies of several connections take over half of the memory', () => {
  const { state, replies, hold } = repliesOf()
  const seen = [replies.areCrowded]
  for (const [client, units] of [
    [0, 90],
    [1, 1],
    [0, 49],
    [2, 1],
  ] as const) {
    hold(client, units)
    seen.push(replies.areCrowded)
  }
  expect(seen).toEqual([false, false, true, false, true])
  state.units = [90, 0.5, 0]
  expect(replies.areCrowded).toBe(false)
})

test('memory counts only for two seconds after a large reply', () => {
  const { state, replies, hold } = repliesOf()
  hold(0, 40)
  state.nowMs = 1999
  hold(1, 40)
  state.units[2] = 40
  replies.note(2, unit - 1)
  expect(replies.areCrowded).toBe(true)
  state.nowMs = 2000
  expect([replies.areCrowded, replies.hasRoomFor(35 * unit)]).toEqual([false, true])
})

test('a connection that has closed does not count', () => {
  const { replies, hold } = repliesOf()
  for (const client of [0, 1, 2]) hold(client, 25)
  expect(replies.areCrowded).toBe(true)
  replies.forget(2)
  expect(replies.areCrowded).toBe(false)
})

test('replies that wait for the cluster count for as long as they do', () => {
  const { state, replies, hold } = repliesOf()
  for (const client of [0, 1]) hold(client, 40)
  Object.assign(state, { nowMs: 9000, heldBytes: 30 * unit })
  expect([replies.areCrowded, replies.hasRoomFor(15 * unit)]).toEqual([true, true])
})

test('a reply has room up to three quarters of the memory, and always if it is small or alone', () => {
  const { replies, hold } = repliesOf()
  expect(replies.hasRoomFor(200 * unit)).toBe(true)
  hold(0, 70)
  expect([replies.hasRoomFor(5 * unit), replies.hasRoomFor(5 * unit + 1)]).toEqual([true, false])
  hold(1, 70)
  expect([replies.hasRoomFor(unit - 1), replies.hasRoomFor(unit)]).toEqual([true, false])
})
