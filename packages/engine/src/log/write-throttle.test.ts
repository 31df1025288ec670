import { expect, test } from 'vitest'
import { WriteThrottle } from './write-throttle.js'

const throttleOf = (delayPerMiB: () => number, wait: (ms: number) => void) =>
  new WriteThrottle({ everyBytes: 256 << 10, owedPauseMsMax: 10, delayPerMiB, wait })

test('writers pause as long for each MiB as they should, in short pauses', () => {
  const waits: number[] = []
  const throttle = throttleOf(
    () => 81,
    (ms) => waits.push(ms),
  )
  let written = 0
  for (; written < 8 << 20; written += 1000) if (throttle.isDue(written)) throttle.throttle(written)
  const total = waits.reduce((sum, ms) => sum + ms, 0)
  expect(total / 8).toBeGreaterThan(70)
  expect(total / 8).toBeLessThan(90)
  expect(throttle.pauses.longestMs).toBeLessThanOrEqual(25)
  expect(throttle.pauses.count).toBe(waits.length)
})

test('writers do not pause while background work keeps up', () => {
  const throttle = throttleOf(
    () => 0,
    () => expect.unreachable(),
  )
  for (let written = 0; written < 4 << 20; written += 1000) if (throttle.isDue(written)) throttle.throttle(written)
  expect(throttle.pause()).toBeUndefined()
  expect(throttle.pauses.count).toBe(0)
})

test('writers almost stop when background work is far behind, still in short pauses', () => {
  const throttle = throttleOf(
    () => 5000,
    () => {},
  )
  for (let written = 0; written < 4 << 20; written += 1000) if (throttle.isDue(written)) throttle.throttle(written)
  expect(throttle.pauses.totalMs / 4).toBeGreaterThan(800)
  expect(throttle.pauses.longestMs).toBeLessThanOrEqual(25)
})

test('small writes pause briefly, large ones longer, and none once background work has caught up', () => {
  const waits: number[] = []
  let delay = 5000
  const throttle = throttleOf(
    () => delay,
    (ms) => waits.push(ms),
  )
  let written = 256 << 10
  throttle.throttle(written)
  expect(waits).toEqual([25])
  for (let i = 0; i < 40; i++) {
    written += 100
    expect(throttle.isDue(written)).toBe(true)
    throttle.throttle(written)
    expect(waits.pop()).toBe(25)
  }
  written += 1 << 20
  throttle.throttle(written)
  expect(waits.at(-1)).toBeCloseTo(16 * 25, 0)
  delay = 0
  written += 100
  throttle.throttle(written)
  expect(waits.length).toBe(2)
  expect(throttle.isDue(written + 100)).toBe(false)
  expect(throttle.pause()).toBeUndefined()
})

test('all writers await the same pause', async () => {
  const wait = () => expect.unreachable()
  const throttle = new WriteThrottle({
    everyBytes: 1,
    owedPauseMsMax: 1000,
    delayPerMiB: () => 2,
    wait,
  })
  throttle.throttle(1 << 20)
  const pause = throttle.pause()
  expect(pause).toBeInstanceOf(Promise)
  expect(throttle.pause()).toBe(pause)
  await pause
  expect(throttle.pause()).toBeUndefined()
})

test('writers that await their pauses are not blocked, and a pause pays what exceeds a quarter of a second', async () => {
  const throttle = throttleOf(
    () => 280,
    () => expect.unreachable('the thread was blocked'),
  )
  expect(throttle.pause()).toBeUndefined()
  throttle.throttle(1 << 20)
  await throttle.pause()
  expect(throttle.pauses.totalMs).toBe(30)
  await throttle.pause()
  expect(throttle.pauses.totalMs).toBe(55)
})

test('writers that ask for a pause but do not await it are blocked after a second of delay', () => {
  const waits: number[] = []
  const throttle = throttleOf(
    () => 500,
    (ms) => waits.push(ms),
  )
  void throttle.pause()
  throttle.throttle(1 << 20)
  expect(waits).toEqual([])
  throttle.throttle(2 << 20)
  expect(waits).toHaveLength(1)
})

test('the long delay of a large write ends once background work has caught up, without a further write', () => {
  let delay = 1000
  const throttle = new WriteThrottle({
    everyBytes: 16 << 20,
    owedPauseMsMax: 10,
    areWritersAsync: true,
    delayPerMiB: () => delay,
    wait: () => {},
  })
  throttle.throttle(16 << 20)
  expect(throttle.owedMs).toBeGreaterThan(15_000)
  delay = 0
  expect([throttle.pause(), throttle.owedMs]).toEqual([undefined, 0])
})
