import { expect, test } from 'vitest'
import { StarvationMeter } from './starvation-meter.js'
import { fitVerdict, type HealthSample, nextVerdict, reasonsOf } from './verdict-policy.js'

const calm = { syncMs: 0, starvedShare: 0, crashes: 0 }
const usual: HealthSample = {
  ...calm,
  elapsedMs: 1000,
  uptimeMs: 0,
  isClockWrong: false,
  members: 3,
  peers: [calm, calm],
}

/** Returns the seconds at which the set of failed health checks changes. */
function changes(seconds: number, sampleAt: (second: number) => Partial<HealthSample>): number[] {
  let verdict = fitVerdict
  return Array.from({ length: seconds }, (_, second) => second).filter((second) => {
    const before = reasonsOf(verdict).join()
    verdict = nextVerdict(verdict, { ...usual, uptimeMs: 1000 * second, ...sampleAt(second) })
    return reasonsOf(verdict).join() !== before
  })
}

test('a measurement around its threshold changes the verdict once', () => {
  expect(changes(600, (second) => ({ syncMs: second % 30 === 0 ? 5000 : 3000 }))).toEqual([0])
  expect(changes(600, (second) => ({ starvedShare: second % 40 < 20 ? 0.35 : 0.25 }))).toEqual([7])
})

test('each relapse doubles the recovery time, until an hour has passed without one', () => {
  expect(changes(3000, (second) => ({ syncMs: second % 60 === 0 ? 5000 : 0 }))).toEqual([0, 10, 60, 80, 120, 160, 180])
  expect(changes(5000, (second) => ({ syncMs: second % 4000 === 0 ? 5000 : 0 }))).toEqual([0, 10, 4000, 4010])
})

test('one long pause is not starvation', () => {
  expect(changes(60, (second) => (second === 5 ? { starvedShare: 1, elapsedMs: 600_000 } : {}))).toEqual([])
})

test('starvation and crashes count only if most members are better off', () => {
  const sick = { syncMs: 0, starvedShare: 0.9, crashes: 4 }
  expect(changes(60, () => ({ ...sick, peers: [calm, { ...sick, starvedShare: 0.3, crashes: 2 }] }))).toEqual([])
  expect(changes(60, () => ({ ...sick, members: 1, peers: [] }))).toEqual([])
})

test('a crash loop ends with enough uptime', () => {
  expect([2, 3, 4, 200].map((crashes) => changes(100, () => ({ crashes })))).toEqual([[], [0, 10], [0, 20], [0, 60]])
})

test.for([
  [0, 1],
  [900, 0.1],
] as const)('a late turn with %i ms of CPU time is a starved share of %f', ([usedMs, share]) => {
  let cpuMs = 0
  const meter = new StarvationMeter(0, () => cpuMs)
  cpuMs = usedMs
  meter.onTurn(1000)
  expect(meter.sample(1000)).toBe(share)
})
