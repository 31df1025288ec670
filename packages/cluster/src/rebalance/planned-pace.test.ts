import { expect, test } from 'vitest'
import { type PaceConfig, PlannedPace, type Urgency } from './planned-pace.js'

interface Machine extends Partial<PaceConfig> {
  readonly commandsPerSecond?: number
  readonly baselineMs?: number
  /** The highest rebalancing speed that the machine's CPU can sustain, as a multiple of the base copy rate. */
  readonly capacity?: number
}

/** Returns a simulated node whose heartbeats have taken `baselineMs` for a while, without moves. */
function pacedNode({ commandsPerSecond = 200, baselineMs = 1, capacity = 100, ...config }: Machine = {}) {
  const pace = new PlannedPace({ passBytesPerSecond: 1000, isPassUnlimited: true, moveLatencyMs: 5, ...config })
  let activity = { commands: 0, roundTrips: 0, roundTripsMs: 0, movedBytes: 0, epoch: 0 }
  let nowMs = 0
  /**
   * Simulates `seconds` of activity, and returns the resulting rebalancing speed, as a multiple of the base copy rate.
   */
  const pass = (seconds: number, roundTripMs: number | (() => number), move: Urgency | 'none' = 'planned') => {
    for (let i = 0; i < seconds; i++) {
      const { commands, roundTrips, roundTripsMs, movedBytes } = activity
      activity = {
        commands: commands + commandsPerSecond,
        roundTrips: roundTrips + 10,
        roundTripsMs: roundTripsMs + 10 * (typeof roundTripMs === 'number' ? roundTripMs : roundTripMs()),
        movedBytes: movedBytes + (move === 'none' ? 0 : 1000 * Math.min(capacity, pace.share)),
        epoch: 0,
      }
      nowMs += 1000
      pace.update(activity, move === 'none' ? 'planned' : move, nowMs)
    }
    return pace.share
  }
  pass(10, baselineMs, 'none')
  return { pace, pass }
}

test('a node with hardly any clients keeps the base rate, and begins all changes at once', () => {
  const { pace, pass } = pacedNode({ commandsPerSecond: 5 })
  expect(pass(5, 50)).toBe(1)
  expect(pace.steps).toBe(Number.POSITIVE_INFINITY)
})

test.for([0, 200])('at %i commands per second, a move reaches the capacity of the machine', (commandsPerSecond) => {
  const { pace, pass } = pacedNode({ commandsPerSecond })
  expect(pace).toMatchObject({ share: 1, intervalFactor: 1 })
  expect(pass(10, 2)).toBeGreaterThanOrEqual(100)
})

test.for([
  { moveLatencyMs: 5, commandsPerSecond: 200, addedMs: 5 },
  { moveLatencyMs: 20, commandsPerSecond: 200, addedMs: 20 },
  { moveLatencyMs: 20, commandsPerSecond: 4000, addedMs: 1 },
  { moveLatencyMs: 20, commandsPerSecond: 100_000, addedMs: 0.5 },
])('a target of $moveLatencyMs ms adds $addedMs ms at $commandsPerSecond commands per second', (machine) => {
  const { pace, pass } = pacedNode(machine)
  expect(2 * pass(3600, () => 1 + 2 * pace.share)).toBeCloseTo(machine.addedMs)
})

test('a busy node begins slowly, with fewer and smaller plans', () => {
  expect(pacedNode({ commandsPerSecond: 50_000 }).pace).toMatchObject({ share: 0.1, steps: 52, intervalFactor: 4 })
})

test('it slows down at once when heartbeats are late, but does not stop', () => {
  const { pass } = pacedNode({ capacity: 4 })
  pass(3600, 1)
  expect(pass(1, 30)).toBeLessThan(4)
  expect(pass(10, 30)).toBe(1 / 32)
})

test('it speeds up again if heartbeats stay late for minutes at the lowest pace', () => {
  expect(pacedNode().pass(900, 30)).toBeGreaterThan(1)
})

test('slow heartbeats at the start of a node are no baseline once they have been faster', () => {
  const { pass } = pacedNode({ baselineMs: 30 })
  pass(5, 1)
  expect(pass(20, 25)).toBe(1 / 32)
})

test('two slow seconds just before a move are no baseline', () => {
  const { pass } = pacedNode()
  pass(2, 50, 'none')
  expect(pass(10, 15)).toBe(1 / 32)
})

test('slow gaps within a move are no baseline', () => {
  const { pass } = pacedNode()
  for (let i = 0; i < 20; i++) {
    pass(1, 30)
    pass(2, 30, 'none')
  }
  expect(pass(10, 30)).toBe(1 / 32)
})

test('missing copies get at least the base rate', () => {
  expect(pacedNode().pass(20, 30, 'lacking')).toBe(1)
})

test('only new copies in place of a dead node exceed a configured limit, while heartbeats are on time', () => {
  const { pass } = pacedNode({ isPassUnlimited: false })
  expect([pass(30, 1), pass(30, 1, 'lacking'), pass(30, 1, 'recopy'), pass(10, 30, 'recopy')]).toEqual([1, 1, 4, 1])
  expect(pacedNode({ isPassUnlimited: false, commandsPerSecond: 0 }).pass(10, 30, 'recopy')).toBe(4)
})
