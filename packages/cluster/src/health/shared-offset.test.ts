import type { ReachedTime } from '@caskade/engine/internal'
import { expect, test } from 'vitest'
import { createTopology } from '../coordination/create-topology.js'
import { lowestProtocol } from '../port/protocol.js'
import { ClusterClock } from './cluster-clock.js'
import { SharedOffset } from './shared-offset.js'

const beginMs = 1_800_000_000_000
const hourMs = 3_600_000

function member({ self = 1, nodes = 3, isOld = false, journalMs = 0 } = {}) {
  const labels = Array.from({ length: nodes }, (_, i) => ({ id: `${i + 1}`, host: `${i}`, zone: '', address: '' }))
  const topology = { ...createTopology({ nodes: labels, partitions: 1 }), ...(isOld && { protocol: lowestProtocol }) }
  const machine = { nowMs: 0, errorMs: 0 }
  const clock = new ClusterClock({
    wallMs: () => beginMs + machine.nowMs + machine.errorMs,
    monotonicMs: () => machine.nowMs,
  })
  const offset = new SharedOffset(self, clock, () => journalMs)
  const agree = (): number => {
    offset.agree(topology, machine.nowMs)
    return clock.time.offsetMs
  }
  return { topology, machine, clock, offset, agree }
}

/** The report of a peer with this offset, whose clock has this error. */
const peer = (offsetMs: number, errorMs = 0): ReachedTime => ({
  timeMs: beginMs + errorMs + offsetMs,
  steps: offsetMs === 0 ? [] : [{ atMs: beginMs, offsetMs }],
  isExact: true,
})

test.each([
  ['a larger offset', {}, peer(hourMs + 1, 1000), 0, hourMs + 1],
  ['a report of 5 s ago', {}, peer(2 * hourMs), 5000, 2 * hourMs],
  ['no older one', {}, peer(2 * hourMs), 5001, hourMs],
  ['no smaller offset', {}, peer(hourMs - 1), 0, hourMs],
  ['nothing from a clock that is ahead', {}, peer(2 * hourMs, 1001), 0, hourMs],
  ['nothing from a clock that is behind', {}, peer(2 * hourMs, -1001), 0, hourMs],
  ['nothing from a peer that has yet to resume', {}, { ...peer(2 * hourMs), isExact: false }, 0, hourMs],
  ['nothing as the first of two', { nodes: 2 }, peer(2 * hourMs), 0, hourMs],
  ['a smaller offset as the second of two', { nodes: 2, self: 2 }, peer(0), 0, 0],
  ['nothing at an old protocol', { isOld: true }, peer(2 * hourMs), 0, hourMs],
])('a member takes %s', (_, options, report, ageMs, offsetMs) => {
  const { machine, clock, offset, agree } = member(options)
  clock.time.resume(peer(hourMs))
  clock.now()
  offset.record(3, report, 0)
  machine.nowMs = ageMs
  expect(agree()).toBe(offsetMs)
})

test.each([
  ['a running peer', false, peer(hourMs), hourMs],
  ['a running peer, also while held', true, peer(hourMs), hourMs],
  ['the stored time of a starting peer', false, { timeMs: beginMs + hourMs, steps: [], isExact: false }, hourMs],
  ['itself while held', true, { timeMs: beginMs + hourMs, steps: [], isExact: false }, 0],
  ['itself if it was later', false, peer(4000), 5000],
  ['itself, not a clock that is ahead', false, peer(0, hourMs), 5000],
])('a starting member continues from %s', (_, isHeld, report, offsetMs) => {
  const { topology, clock, offset } = member()
  clock.distrust()
  clock.time.isHeld = isHeld
  const own = { timeMs: beginMs + 5000, steps: [], isExact: false }
  clock.time.resume(own)
  expect(offset.report(topology)).toEqual(isHeld ? undefined : own)
  offset.record(2, report, 0)
  offset.resume(topology, 0)
  clock.correct(0)
  expect([clock.now() - beginMs, clock.startCorrectionMs]).toEqual([offsetMs, offsetMs])
})

test.each([
  [{ isOld: true }, 0],
  [{ isOld: true, nodes: 1 }, hourMs],
  [{}, hourMs],
])('a step back at %o gives the offset %i, which only upgraded peers are told', (options, offsetMs) => {
  const { topology, machine, offset, agree } = member(options)
  expect([agree(), offset.report(topology)]).toEqual([0, undefined])
  machine.errorMs = -hourMs
  expect([agree(), offset.report(topology) !== undefined]).toEqual([offsetMs, !('isOld' in options)])
})

test.each([
  [60_000, 0],
  [60_001, 70_001],
])('a journal whose bound is %i ms ahead gives the offset %i', (aheadMs, offsetMs) => {
  expect(member({ journalMs: beginMs + aheadMs }).agree()).toBe(offsetMs)
})

test.each([false, true])('a held time is stuck until the clock has caught up. Old protocol: %s', (isOld) => {
  const { machine, clock, offset, agree } = member({ isOld })
  clock.time.isHeld = true
  clock.time.resume({ timeMs: beginMs + hourMs, steps: [], isExact: false })
  machine.nowMs = hourMs - 1001
  expect([agree(), offset.stuckMs, clock.time.isHeld]).toEqual([0, beginMs + hourMs, true])
  machine.nowMs++
  expect([agree(), offset.stuckMs, clock.time.isHeld]).toEqual([0, 0, isOld])
})
