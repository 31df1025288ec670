import { expect, test } from 'vitest'
import { ClusterClock } from './cluster-clock.js'

const beginMs = 1e12

function startingClock() {
  const machine = { nowMs: 0, errorMs: 0, pauseMs: 0 }
  const monotonicMs = () => {
    machine.nowMs += machine.pauseMs
    machine.pauseMs = 0
    return machine.nowMs
  }
  const clock = new ClusterClock({ wallMs: () => beginMs + machine.nowMs + machine.errorMs, monotonicMs })
  clock.distrust()
  return { machine, clock }
}

test('a starting node uses a lower bound of the time', () => {
  const { machine, clock } = startingClock()
  clock.lowerBoundMs = beginMs - 5000
  Object.assign(machine, { nowMs: 800, errorMs: 1e9 })
  expect(clock.now()).toBe(beginMs - 4300)
})

test.for([1e9, -1e9, 1500])('no reading shows a jump of %i ms before it is confirmed', (errorMs) => {
  const { machine, clock } = startingClock()
  clock.correct(0)
  Object.assign(machine, { nowMs: 100, errorMs })
  expect([clock.now(), clock.machineMs]).toEqual([beginMs + 100, beginMs + 100 + errorMs])
  clock.correct(0)
  expect([clock.now(), clock.time.offsetMs]).toEqual([beginMs + 100 + Math.max(0, errorMs), Math.max(0, -errorMs)])
})

test('a pause between the readings of the two clocks is no jump', () => {
  const { machine, clock } = startingClock()
  clock.correct(0)
  Object.assign(machine, { nowMs: 1, pauseMs: 5000 })
  expect([clock.now(), clock.now(), clock.jumps]).toEqual([beginMs + 1, beginMs + 5001, 0])
})

test('a starting node guesses by its system clock, and forgets what its peers said when that clock is stepped', () => {
  const { machine, clock } = startingClock()
  const guessAt = (nowMs: number, errorMs: number) => {
    Object.assign(machine, { nowMs, errorMs })
    clock.now()
    return clock.guessMs! - beginMs
  }
  expect(guessAt(100, 0)).toBe(100)
  clock.guessCorrectionMs = -5000
  expect([guessAt(200, 0), guessAt(300, -9000)]).toEqual([-4800, -8700])
  clock.correct(2000)
  expect([clock.guessMs, clock.startCorrectionMs]).toEqual([undefined, -7000])
  guessAt(400, 60_000)
  expect(clock.startCorrectionMs).toBe(-7000)
})
