import { expect, test } from 'vitest'
import { createTopology } from '../coordination/create-topology.js'
import { ClockComparison } from './clock-comparison.js'
import { ClusterClock } from './cluster-clock.js'

const [beginMs, hourMs] = [1e12, 3_600_000]

/** Member 1 of a cluster in which all members are voters, just after its start. */
function starting(members: number) {
  const nodes = Array.from({ length: members }, (_, i) => ({ id: `${i + 1}`, host: `${i}`, zone: '', address: '' }))
  const topology = { ...createTopology({ nodes, partitions: 1 }), voters: nodes.map((_, i) => i + 1) }
  const state = { nowMs: 0, journalMs: 0 }
  const clock = new ClusterClock({ wallMs: () => beginMs + state.nowMs, monotonicMs: () => state.nowMs })
  clock.distrust()
  const clocks = new ClockComparison(1, clock, () => state.journalMs)
  /** Decides with new readings of the members from 2 on: their offsets, and their corrections if they are confirmed. */
  const at = (nowMs: number, ...peers: (readonly [offsetMs: number, correctionMs?: number])[]): string => {
    state.nowMs = nowMs
    clock.now()
    const localMs = clock.machineMs
    for (const [i, [offsetMs, correctionMs]] of peers.entries())
      clocks.record(i + 2, { localMs, peerMs: localMs + offsetMs, roundTripMs: 0, correctionMs }, nowMs)
    clocks.decide(topology, nowMs)
    if (clock.isKnown) return `knows ${clock.correctionMs / hourMs}`
    return `guesses ${(clock.guessMs! - localMs) / hourMs}${clocks.hasPeerTime ? ' with a peer' : ''}`
  }
  return { at, state, clocks }
}

test('a node that reaches nobody only guesses, however long it waits', () => {
  const { at } = starting(3)
  expect([at(0), at(60_000)]).toEqual(['guesses 0', 'guesses 0'])
})

test('with too few peers to serve, a differing clock counts after a second, and is remembered when its peer is gone', () => {
  const { at } = starting(5)
  expect([at(0), at(5000, [-hourMs]), at(5999), at(6000), at(11_000), at(12_000, [-hourMs])]).toEqual([
    'guesses 0',
    'guesses -1',
    'guesses -1',
    'guesses -1 with a peer',
    'guesses -1',
    'guesses -1',
  ])
})

test('a peer whose clock agrees or is confirmed counts at once', () => {
  expect([starting(5).at(0, [0]), starting(5).at(0, [2 * hourMs, -hourMs])]).toEqual([
    'guesses 0 with a peer',
    'guesses 1 with a peer',
  ])
  expect(starting(7).at(0, [hourMs], [0])).toBe('guesses 0 with a peer')
  expect(starting(7).at(0, [-hourMs], [hourMs, 0])).toBe('guesses 1 with a peer')
})

test("a guess loses its peer when that peer's clock jumps, unless it has another", () => {
  const { at, clocks } = starting(7)
  at(0, [0], [0])
  const after = [2, 3].map((member) => [clocks.forget(member), clocks.hasPeerTime][1])
  expect(after).toEqual([true, false])
})

test('the time is picked a second after the node has reached enough members, not after its first peer', () => {
  const { at } = starting(5)
  expect([at(0, [-hourMs]), at(2000, [-hourMs], [-hourMs]), at(2999), at(3000)]).toEqual([
    'guesses -1',
    'guesses -1 with a peer',
    'guesses -1 with a peer',
    'knows -1',
  ])
})

test('one confirmed peer is enough to pick the time', () => {
  const { at } = starting(5)
  expect([at(0, [hourMs, 0]), at(1000)]).toEqual(['guesses 1 with a peer', 'knows 1'])
})

test('a picked time moves forward to that of a peer once the journal rules it out, and never back', () => {
  const { at, state } = starting(3)
  expect([at(0, [hourMs]), at(1000), at(2000)]).toEqual(['guesses 0', 'knows 0', 'knows 0'])
  state.journalMs = beginMs + hourMs - 10_000
  expect([at(8000), at(9000, [hourMs])]).toEqual(['knows 0', 'knows 1'])
  state.journalMs = beginMs + 2 * hourMs
  expect(at(10_000, [hourMs])).toBe('knows 1')
})

test('a journal that is ahead does not change a confirmed time', () => {
  const { at, state } = starting(3)
  state.journalMs = beginMs + hourMs - 10_000
  expect([at(0, [hourMs], [0]), at(6000, [hourMs])]).toEqual(['knows 0', 'knows 0'])
})

test('a picked time stays when its peer is gone, or when the journal does not rule it out', () => {
  const { at, state } = starting(3)
  expect([at(0, [-hourMs]), at(1000), at(2000, [hourMs])]).toEqual(['guesses -1', 'knows -1', 'knows -1'])
  state.journalMs = beginMs - hourMs + 20_000
  expect(at(8000)).toBe('knows -1')
})
