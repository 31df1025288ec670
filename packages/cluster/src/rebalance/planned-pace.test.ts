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

interface Period {
  readonly seconds?: number
  readonly perSecond?: number
  /** The mean round trip of heartbeats. Without it, none was acknowledged. */
  readonly ms?: number
  /** The achieved speed, as a multiple of the base rate. */
  readonly moved?: number
  readonly epochs?: number
  readonly urgency?: Urgency
}

/** Returns the pace after three idle seconds with round trips of 10 ms, and then the periods. */
function paceAfter(periods: Period[], config: Partial<PaceConfig> = {}): PlannedPace {
  const pace = new PlannedPace({ passBytesPerSecond: 100, isPassUnlimited: true, ...config })
  let activity = { commands: 0, roundTrips: 0, roundTripsMs: 0, movedBytes: 0, epoch: 0 }
  let nowMs = 0
  pace.update(activity, 'planned', nowMs)
  for (const { seconds = 1, perSecond = 100, ms, moved = 0, epochs = 0, urgency = 'planned' } of [
    { seconds: 3, ms: 10 },
    ...periods,
  ] as Period[]) {
    activity = {
      commands: activity.commands + perSecond * seconds,
      roundTrips: activity.roundTrips + (ms === undefined ? 0 : 2),
      roundTripsMs: activity.roundTripsMs + 2 * (ms ?? 0),
      movedBytes: activity.movedBytes + 100 * moved * seconds,
      epoch: activity.epoch + epochs,
    }
    nowMs += 1000 * seconds
    pace.update(activity, urgency, nowMs)
  }
  return pace
}

const [fast, slow] = [
  { ms: 10, moved: 100 },
  { ms: 900, moved: 100 },
]
/** With a baseline of 10 ms, this adds 16/9 of the allowed 20 ms. */
const probe = { ms: 10 + 320 / 9, moved: 100 }
const shareWithBaseline = (ms: number) => Math.sqrt(20 / (probe.ms - ms))

test.each<[string, Period[], number, Partial<PaceConfig>?]>([
  ['no added latency doubles it', [fast, fast], 4],
  ['the square root of the excess lowers it', [probe], 0.75],
  ['at most by half', [slow], 0.5],
  ['and little latency raises it at most twofold', [{ ...fast, ms: 11 }], 2],
  ['a topology change counts as a move', [{ ms: 900, epochs: 1 }], 0.5],
  ['nothing changes within 500 ms', [{ ...slow, seconds: 0.499 }], 1],
  ['but then', [{ ...slow, seconds: 0.5 }], 0.5],
  ['nor without a heartbeat', [{ moved: 1 }], 1],
  ['it stays near what was achieved', [fast, fast, { ...fast, moved: 2, seconds: 2 }], 6],
  ['its floor', Array(7).fill(slow), 1 / 32],
  ['missing copies have the base rate', [{ ...slow, urgency: 'lacking' }], 1],
  ['a configured limit', [fast], 1, { isPassUnlimited: false }],
  [
    'which re-replication may exceed fourfold',
    Array(3).fill({ ...fast, urgency: 'recopy' }),
    4,
    { isPassUnlimited: false },
  ],
  ['without clients, it does so at once', [{ seconds: 1.5, perSecond: 20, urgency: 'recopy' }], 4],
  ['but not after a shorter pause', [{ seconds: 1.4, perSecond: 20, urgency: 'recopy' }], 1],
  ['a pause restores the speed gradually', [slow, slow, slow, {}], 0.25],
  ['up to the base rate', [fast, {}], 1],
  ['a busy node starts slower', [{ perSecond: 1600 }], 0.5],
  ['down to a tenth', [{ perSecond: 1_000_000 }], 0.1],
  ['and may add less latency', [{ ms: 10 + 160 / 9, moved: 100, perSecond: 400 }], 0.75],
  ['the peak rate halves in a minute of moves', [{ moved: 1, perSecond: 3200 }, { moved: 1, seconds: 59 }, {}], 0.5],
  ['and is forgotten after a gap of 3 s', [{ moved: 1, perSecond: 3200 }, { seconds: 3 }], 1],
  ['a configured latency', [{ ms: 10 + 640 / 9, moved: 100 }], 0.75, { moveLatencyMs: 40 }],
  ['which jitter may exceed', [{ ms: 10 + 32 / 9, moved: 100 }], 0.75, { moveLatencyMs: 1 }],
  ['an idle round trip shifts the baseline by a fifth', [{ ms: 15 }, probe], shareWithBaseline(11)],
  ['by at most a fifth of the allowed latency', [{ ms: 900 }, probe], shareWithBaseline(14)],
  ['not in a short gap', [{ moved: 1 }, { ms: 15, seconds: 2.9 }, probe], 0.75],
  ['but after 3 s', [{ moved: 1 }, { ms: 15, seconds: 3 }, probe], shareWithBaseline(11)],
  ['or downwards', [{ moved: 1 }, { ms: 5 }, probe], shareWithBaseline(9)],
  ['a stale baseline falls halfway', [{ ms: 4 }, probe], shareWithBaseline(7)],
])('the speed: %s', (_, periods, share, config) => {
  expect(paceAfter(periods, config).share).toBeCloseTo(share, 9)
})

test.each<[Period[], object]>([
  [[], { steps: 128, leaderTransfers: 32, learners: 48, intervalFactor: 1, pullShare: 1 }],
  [[fast], { steps: 128, leaderTransfers: 32, learners: 48, intervalFactor: 0.5, pullShare: 2 }],
  [Array(2).fill(slow), { steps: 64, leaderTransfers: 16, learners: 24, intervalFactor: 2, pullShare: 1 }],
  [Array(4).fill(slow), { steps: 32, leaderTransfers: 8, learners: 6, intervalFactor: 4, pullShare: 1 }],
  [
    [{ perSecond: 0, seconds: 2 }],
    { steps: Infinity, leaderTransfers: Infinity, learners: 48, intervalFactor: 1, pullShare: 1 },
  ],
])('the limits after %j', (periods, expected) => {
  const { steps, leaderTransfers, learners, intervalFactor, pullShare } = paceAfter(periods)
  expect({ steps, leaderTransfers, learners, intervalFactor, pullShare }).toEqual(expected)
})
