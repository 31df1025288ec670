import assert from 'node:assert/strict'
import { describe, expect, test } from 'vitest'
import { rounds } from '../testing/rounds.js'
import { SeededRandom } from '../testing/seeded-random.js'
import {
  type ClockSteps,
  clockExpiryOf,
  clockTimeOf,
  storedExpiryOf,
  storeTimeOf,
  storeTimesOf,
} from './clock-steps.js'
import { clockStepsMax, offsetAfter, offsetOfCopy, StoreTime } from './store-time.js'

const beginMs = Date.UTC(2027, 0)
const hourMs = 3_600_000
const yearMs = 365 * 24 * hourMs

/** A machine whose clock has an error. A running store reads its time once a second. */
class Machine {
  trueMs = beginMs
  errorMs = 0
  time = new StoreTime(() => this.trueMs)

  constructor() {
    this.now()
  }

  now(): number {
    return this.time.at(this.trueMs + this.errorMs)
  }

  pass(ms: number): void {
    for (let left = ms; left > 0; left -= 1000) {
      this.trueMs += Math.min(left, 1000)
      this.now()
    }
  }

  /** Returns how far store time moves, apart from the time that passes. */
  step(toErrorMs: number, restart?: { downMs: number; reboots: boolean }): number {
    const beforeMs = this.now()
    const { reached } = this.time
    const { downMs = 0, reboots } = restart ?? {}
    this.trueMs += downMs
    this.errorMs = toErrorMs
    if (restart !== undefined) {
      this.time = new StoreTime(() => this.trueMs)
      this.time.resume({ ...reached, timeMs: reached.timeMs + (reboots ? 0 : downMs), isExact: !reboots })
    }
    return this.now() - beforeMs - downMs
  }
}

describe('the model', () => {
  test('store time moves with true time, and further only as far as the clock passes it', () => {
    for (let seed = 0; seed < rounds(3000, 300); seed++) {
      const [random, machine] = [new SeededRandom(seed), new Machine()]
      for (let i = 0; i < 40; i++) {
        const leadMs = machine.now() - machine.trueMs
        const errorMs = random.pick([-1, 0, 1]) * random.pick([3000, 60_000, hourMs, yearMs, 5 * yearMs])
        const downMs = random.pick([0, 10_000, 2 * hourMs])
        const movedMs = machine.step(errorMs, random.chance(0.5) ? { downMs, reboots: false } : undefined)
        assert.equal(movedMs, Math.max(0, errorMs - leadMs), `seed ${seed}`)
        const [startMs, ms] = [machine.now(), random.between(1, 5000)]
        machine.pass(ms)
        assert.equal(machine.now() - startMs, ms)
        assert.equal(clockTimeOf(machine.time.steps, machine.now()), machine.trueMs + errorMs)
        assert(machine.time.steps.length <= clockStepsMax)
      }
    }
  })

  test('a clock that goes back and returns gains no time, also across reboots, and loses at most their downtime', () => {
    for (let seed = 0; seed < rounds(3000, 300); seed++) {
      const [random, machine] = [new SeededRandom(seed), new Machine()]
      machine.step(random.pick([0, 5000, hourMs, yearMs]))
      machine.step(0)
      let [gainedMs, allDownMs] = [0, 0]
      for (let i = 0; i < 10; i++)
        for (const errorMs of [-random.pick([5000, 60_000, hourMs, 50 * yearMs]), 0]) {
          const downMs = random.pick([0, 1500, 2 * hourMs])
          const restart = random.chance(0.7) ? { downMs, reboots: random.chance(0.7) } : undefined
          const movedMs = machine.step(errorMs, restart)
          // A rest of the offset below a second is dropped.
          const lostMsMax = restart?.reboots ? downMs + 1000 : 0
          allDownMs += lostMsMax
          gainedMs += movedMs
          assert(gainedMs <= 0 && gainedMs >= -allDownMs, `seed ${seed}: ${gainedMs}`)
          machine.pass(random.between(1, 3000))
        }
    }
  })

  test.each([0, hourMs])('small corrections of a fast clock add up to no drift, at an offset of %i ms', (offsetMs) => {
    const machine = new Machine()
    machine.step(offsetMs)
    machine.step(0)
    for (let i = 0; i < 1000; i++)
      for (const errorMs of [300, 600, 900, 0]) {
        machine.step(errorMs)
        machine.pass(1000)
      }
    expect([machine.now() - machine.trueMs, machine.time.steps.length]).toEqual([offsetMs, Math.sign(offsetMs)])
  })
})

const steps: ClockSteps = [
  { atMs: 100 * hourMs, offsetMs: 10 * hourMs },
  { atMs: 200 * hourMs, offsetMs: 10 * hourMs + 60_000 },
]
const { offsetMs } = steps[1]!
const timeMs = 300 * hourMs

test.each([
  ['no time has passed', false, 0, offsetMs],
  ['a gap that cannot undo the last step is downtime', false, 58_999, offsetMs],
  ['a longer gap uses up the offset', false, 59_000, offsetMs - 59_000],
  ['a return to an earlier setting takes its offset', false, 60_250, 10 * hourMs],
  ['a return to near that setting does not', false, 60_251, 10 * hourMs - 251],
  ['a known gap is a step', true, 1001, offsetMs - 1001],
  ['a small step forward is believed', true, 1000, offsetMs],
  ['a small step back is waited for', false, -1000, offsetMs],
  ['a larger step back is added', false, -1001, offsetMs + 1001],
  ['a rest of a second is dropped', true, offsetMs - 1000, 0],
  ['a larger rest is kept', true, offsetMs - 1001, 1001],
])('%s', (_, isExact, gapMs, expected) => {
  expect(offsetAfter({ timeMs, steps, isExact }, timeMs - offsetMs + gapMs)).toBe(expected)
})

test('a gap of an hour uses up the offset, except for a copy, whose offset never grows', () => {
  const reached = { timeMs, steps: steps.slice(0, 1), isExact: false }
  const clocks = [-hourMs, hourMs - 1, hourMs, 10 * hourMs].map((gapMs) => timeMs - 10 * hourMs + gapMs)
  expect(clocks.map((ms) => offsetAfter(reached, ms) / hourMs)).toEqual([11, 10, 9, 0])
  expect(clocks.map((ms) => offsetOfCopy(reached, ms) / hourMs)).toEqual([10, 10, 10, 0])
})

test('a clock that stands still, or runs a little faster than the monotonic one, takes no step', () => {
  const machine = new Machine()
  machine.step(-hourMs)
  machine.trueMs += 80_000
  machine.errorMs += 11_000
  machine.now()
  machine.trueMs += 80_000
  machine.errorMs -= 79_999
  machine.now()
  expect(machine.time.steps).toEqual([{ atMs: beginMs, offsetMs: hourMs }])
})

test('a held time takes no step, and is raised to the latest time that it has seen', () => {
  const machine = new Machine()
  const reported: number[] = []
  Object.assign(machine.time, { isHeld: true, onStep: (ms: number) => reported.push(ms) })
  machine.time.resume({ timeMs: beginMs + hourMs, steps: [], isExact: false })
  expect([machine.now(), machine.step(-hourMs), reported]).toEqual([beginMs, -hourMs, []])
  machine.time.raise(0, beginMs - hourMs)
  machine.time.raise(beginMs + hourMs + 1000, beginMs - hourMs)
  expect([machine.now(), machine.time.isHeld, reported]).toEqual([beginMs + hourMs, false, [beginMs + hourMs]])
})

test('a time by the clock means the occurrence at its present setting, or else the last', () => {
  const back = { atMs: 100, offsetMs: 30 }
  const returned = [back, { atMs: 110, offsetMs: 0 }]
  expect([69, 70, 99, 100].map((ms) => storeTimesOf([back], ms))).toEqual([[69], [70, 100], [99, 129], [130]])
  expect([69, 70].map((ms) => storeTimeOf([back], ms))).toEqual([69, 100])
  expect([75, 80, 105].map((ms) => storeTimesOf(returned, ms))).toEqual([[75, 105], [80], []])
  expect([75, 105].map((ms) => storeTimeOf(returned, ms))).toEqual([75, 105])
  expect([99, 100, 110].map((ms) => clockTimeOf(returned, ms))).toEqual([99, 70, 110])
})

test('only a change of the offset by more than a second is a step, and adopted steps replace the own', () => {
  const machine = new Machine()
  const { time } = machine
  expect([machine.step(-1000), machine.step(-1001), time.offsetMs]).toEqual([-1000, 1000, 1001])
  time.resume({ ...time.reached, isExact: false })
  machine.now()
  expect(time.steps).toEqual([{ atMs: beginMs, offsetMs: 1001 }])
  time.isHeld = true
  time.adopt(steps, beginMs - 1001)
  expect([machine.now(), time.steps, time.isHeld]).toEqual([beginMs - 1001 + offsetMs, steps, false])
})

test('an expiry is converted both ways, and stays in its range', () => {
  expect([0, 5, 30].map((ms) => clockExpiryOf(10, ms))).toEqual([0, 1, 20])
  expect([0, 20, 2 ** 53 - 2].map((ms) => storedExpiryOf(10, ms))).toEqual([0, 30, 2 ** 53 - 1])
})
