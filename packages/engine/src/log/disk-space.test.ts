import { expect, test } from 'vitest'
import type { StoreEvent } from '../interface/store.js'
import { openInline } from '../testing/inline-store.js'
import { PowerCutStorage } from '../testing/power-cut-storage.js'
import { DiskSpace } from './disk-space.js'
import { WriteThrottle } from './write-throttle.js'

const mib = 1 << 20

function volume() {
  const state = { free: 1024 * mib, debt: 0, written: 0, isBusy: false }
  const storage = Object.assign(new PowerCutStorage({ mapped: true }), {
    space: () => ({ total: 1024 * mib, free: state.free }),
  })
  const user = {
    neededBytes: () => 128 * mib,
    debtBytes: () => state.debt,
    writtenBytes: () => state.written,
    isFreeingSpace: () => state.isBusy,
  }
  const events: StoreEvent[] = []
  return { state, events, space: new DiskSpace(storage, '/', (event) => events.push(event), user) }
}

test('check() reports once that values are refused, and once that they are accepted again', () => {
  const { state, events, space } = volume()
  const starts = [200, 100, 90, 150, 300, 300].map(
    (free) => Object.assign(state, { free: free * mib }) && space.check(),
  )
  expect(starts).toEqual([false, true, false, false, false, false])
  expect(events.filter(({ name }) => name.startsWith('values-'))).toEqual([
    { level: 'warn', name: 'values-refused', details: { message: expect.stringContaining('only 100 MiB left') } },
    { level: 'info', name: 'values-accepted', details: { freeBytes: 300 * mib } },
  ])
})

test.each([2, 20, 200])('a writer of 1 GiB/s settles at the %i MiB/s that the store frees', (freedPerSecond) => {
  const { state, space } = volume()
  for (let i = 0; i < 5000; i++) {
    expect(space.check()).toBe(false)
    state.free += ((1 + space.delayPerMiB) / 1000) * freedPerSecond * mib - mib
  }
  expect(1000 / (1 + space.delayPerMiB)).toBeCloseTo(freedPerSecond, 0)
})

test('writers leave the space that a due compaction needs', () => {
  const { state, space } = volume()
  state.free = 500 * mib
  expect([space.check(), space.delayPerMiB]).toEqual([false, 0])
  state.debt = 400 * mib
  expect([space.check(), space.delayPerMiB]).toEqual([false, 1000])
})

test('a shortage is tolerated only if it begins during a job, and only for a limited amount of writes', () => {
  const isRefused = (...steps: object[]) => {
    const { state, space } = volume()
    return steps.some((step) => Object.assign(state, step) && space.check())
  }
  const duringJob = { free: 100 * mib, isBusy: true }
  expect(isRefused({ free: 100 * mib })).toBe(true)
  expect(isRefused(duringJob, { isBusy: false, written: 15 * mib })).toBe(false)
  expect(isRefused(duringJob, { written: 16 * mib })).toBe(true)
  expect(isRefused(duringJob, { free: 200 * mib, written: 16 * mib }, duringJob)).toBe(false)
  expect(isRefused(duringJob, { free: 63 * mib })).toBe(true)
})

test('a store slows its writers before it refuses them, and not while most of the disk is free', async () => {
  const storage = new PowerCutStorage({ mapped: true })
  storage.totalBytes = 4 * mib
  await using store = await openInline(storage, {
    tables: { blockBytes: 4096, bloomBitsPerKey: 10, compression: 'none' },
  })
  const pausedMs = () => store.stats().details['lsm.pausedMs']
  let next = 0
  const put = () => store.putSync(Buffer.from(String(1e6 + next++)), Buffer.alloc(1000))
  while (storage.usedBytes < 2 * mib) put()
  expect(pausedMs()).toBe(0)
  while (storage.usedBytes < 3.9 * mib) put()
  expect(pausedMs()).toBeGreaterThan(0)
})

test('the writers of a server await the whole pause for disk space, and its thread is never blocked', async () => {
  const wait = () => expect.unreachable('the thread was blocked')
  const throttle = new WriteThrottle({
    everyBytes: 1,
    owedPauseMsMax: 10,
    areWritersAsync: true,
    delayPerMiB: () => 0,
    wait,
  })
  for (const written of [1, 2]) throttle.throttle(written * mib, 30)
  await throttle.pause()
  expect([throttle.pauses.totalMs, throttle.pause()]).toEqual([60, undefined])
})
