import { expect, test } from 'vitest'
import { type SizerDeps, StoreSizer, sizingDefaults } from './store-sizer.js'

const MiB = 1 << 20

function sizerOf(liveMiB: number, options: Partial<SizerDeps> = {}) {
  const log = { bytesWritten: 0, sequence: 1000 }
  const usage = { liveBytes: liveMiB * MiB, garbageBytes: 0, grownBytes: 7 * MiB, isLarge: false }
  const time = { ms: 5000 }
  const sizer = new StoreSizer({
    ...sizingDefaults,
    isSegmentSizeSet: false,
    monotonicMs: () => time.ms,
    log,
    liveShare: 1 / 8,
    usage: () => ({ ...usage }),
    fullBytes: () => 64 * MiB,
    ...options,
  })
  const write = (mib: number, { writes = 1, newMiB = 0 } = {}) => {
    log.bytesWritten += mib * MiB
    log.sequence += writes
    usage.grownBytes += newMiB * MiB
    sizer.measure()
  }
  const passSeconds = (seconds = 1) => {
    time.ms += 1000 * seconds
    sizer.tick()
  }
  const delayAt = (garbageMiB: number, isJobRunning = true) => {
    usage.garbageBytes = garbageMiB * MiB
    return sizer.delayPerMiB(isJobRunning)
  }
  return { sizer, usage, time, write, passSeconds, delayAt, segmentMiB: () => sizer.segmentBytes / MiB }
}

test('segments are full-size before the first write and in a load, and shrink with the overwrites of the last two', () => {
  const { sizer, write, passSeconds, segmentMiB } = sizerOf(80)
  const sizes = [segmentMiB()]
  for (const newMiB of [1, 0, 0, 1]) {
    sizer.onSegment()
    sizer.onSegment()
    write(1, { newMiB })
    passSeconds()
    sizes.push(segmentMiB())
  }
  expect(sizes).toEqual([64, 64, 20, 10, 20])
})

test('a replica gets the segments of a store that has 16 times its writes', () => {
  const sizes = [false, true].map((isReplica) => {
    const { sizer, write, segmentMiB } = sizerOf(5)
    sizer.isReplica = isReplica
    write(4, { writes: 7500 })
    return segmentMiB()
  })
  expect(sizes).toEqual([6, 48])
})

test('deletions and expiry do not shrink a segment below its share of the live data', () => {
  const { write, segmentMiB } = sizerOf(80)
  write(1, { newMiB: -50 })
  expect(segmentMiB()).toBe(10)
})

test('segments follow a rising write rate at once, and a falling one by halves until the writes stop', () => {
  const { sizer, write, passSeconds, segmentMiB } = sizerOf(5)
  write(30, { writes: 100_000 })
  const sizes = [segmentMiB()]
  for (const mib of [0.01, 0.01, 0.01]) {
    passSeconds()
    write(mib)
    sizes.push(segmentMiB())
  }
  expect([sizes, sizer.isIdle]).toEqual([[54, 54, 26, 12], false])
  passSeconds()
  passSeconds()
  expect([segmentMiB(), sizer.isIdle]).toEqual([4, true])
})

test('a jump of the sequence number does not count as writes', () => {
  const { write, segmentMiB } = sizerOf(5)
  write(0.1, { writes: 1e12 })
  expect(segmentMiB()).toBe(4)
})

test('the rate of a synchronous writer is measured without ticks', () => {
  const { time, write, delayAt, segmentMiB } = sizerOf(5)
  write(20, { writes: 0 })
  time.ms += 1400
  delayAt(0)
  expect(segmentMiB()).toBe(16)
  time.ms += 600
  delayAt(0)
  expect(segmentMiB()).toBe(10)
})

test('writers are delayed only while a job runs', () => {
  const { delayAt } = sizerOf(320)
  expect([delayAt(0), delayAt(223), delayAt(238), delayAt(238, false)]).toEqual([0, 0, 8, 0])
})

test('garbage of an earlier process or burst delays writers only once they have added to it', () => {
  const { delayAt } = sizerOf(5)
  expect([delayAt(500), delayAt(511), delayAt(512), delayAt(100), delayAt(112)]).toEqual([0, 0, 4, 0, 4])
})

test('a writer of many small records may have ten full-size segments of garbage', () => {
  const { sizer, write, delayAt } = sizerOf(5)
  write(100, { writes: 1e6 })
  expect([delayAt(0), delayAt(639), delayAt(640), sizer.segmentGarbage / MiB]).toEqual([0, 0, 4, 64])
})

test('a size that the user has set is kept, and five such segments may be garbage', () => {
  const { write, delayAt, segmentMiB } = sizerOf(5, { isSegmentSizeSet: true })
  write(1)
  expect([segmentMiB(), delayAt(0), delayAt(319), delayAt(320)]).toEqual([64, 0, 0, 4])
})

test.each([
  { name: 'with an infinite ratio', garbageRatio: Infinity, isLarge: false },
  { name: 'in a large store', garbageRatio: 0.7, isLarge: true },
])('$name, segments are full-size and garbage delays no writer', ({ garbageRatio, isLarge }) => {
  const { usage, write, delayAt, segmentMiB } = sizerOf(5, { garbageRatio })
  usage.isLarge = isLarge
  write(1)
  expect([segmentMiB(), delayAt(0), delayAt(1e6)]).toEqual([64, 0, 0])
})
