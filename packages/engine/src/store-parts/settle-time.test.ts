import { Buffer } from 'node:buffer'
import { describe, expect, test } from 'vitest'
import { viewOf } from '../bytes/bytes.js'
import { crc32 } from '../bytes/checksum.js'
import type { Store, StoreEvent } from '../interface/store.js'
import { writeWhole } from '../io/write-whole.js'
import { backends, lsm } from '../testing/backends.js'
import { FaultStorage } from '../testing/fault-storage.js'
import { bytes } from '../testing/intact-store.js'
import { PowerCutStorage } from '../testing/power-cut-storage.js'
import { SimulatedRuntime } from '../testing/simulated-runtime.js'

const hourMs = 3_600_000
const beginMs = Date.UTC(2027, 0)

/** A machine whose clock and uptime advance together, unless the clock is stepped. */
function machine() {
  const state = { uptimeMs: 0, errorMs: 0, bootId: 1 }
  const events: StoreEvent[] = []
  const runtime = Object.assign(new SimulatedRuntime(), { nowMs: () => state.uptimeMs })
  const clock = () => beginMs + state.uptimeMs + state.errorMs
  const options = { clock, runtime, onEvent: (event: StoreEvent) => void events.push(event) }
  const booted = (disk: PowerCutStorage) =>
    Object.assign(disk, { bootTime: () => ({ id: state.bootId, uptimeMs: state.uptimeMs }) })
  return { state, events, options, booted, disk: booted(new PowerCutStorage({ mapped: true })) }
}

const put = (store: Store, key: string, expiresAt: number) =>
  store.putSync(bytes(key), bytes(key), { expiresAt, tag: 2 })
const leftMs = (store: Store, key: string) => (store.getEntry(bytes(key))?.expiresAt ?? Number.NaN) - store.clock.now()

/** Replaces the CLOCK file by one of release 0.6.0. */
function writeFirstVersion(disk: PowerCutStorage, timeMs: number): void {
  const file = Buffer.alloc(48)
  file.write('CSKDCLK\n\x01')
  file.writeDoubleLE(timeMs, 12)
  file.writeUInt32LE(crc32(file, viewOf(file), 0, 20, 0), 20)
  disk.remove('/store/CLOCK')
  writeWhole(disk, '/store/CLOCK', file)
}

describe.each(backends)('$name', ({ open }) => {
  test('a step back is reported once, and outlasts a kill at once and a power cut after a second', async () => {
    const { state, events, options, booted, disk } = machine()
    const store = await open(disk, options)
    put(store, 'key', store.clock.now() + 5000)
    await store.sync()
    Object.assign(state, { uptimeMs: 1000, errorMs: -hourMs })
    expect([leftMs(store, 'key'), store.clock.offsetMs]).toEqual([4000, hourMs])
    const killed = booted(disk.processCrashClone())
    for (const _ of [1, 2]) disk.passSecond()
    expect(events.filter(({ name }) => name === 'clock-behind')).toEqual([
      { level: 'warn', name: 'clock-behind', details: { behindMs: hourMs, timeMs: beginMs + 1000 } },
    ])
    await store.checkpoint('/copy')
    const cut = booted(disk.crashClone(0, 1))
    // On the same boot, downtime and a step forward are told apart.
    Object.assign(state, { uptimeMs: 3000, errorMs: -hourMs / 2 })
    expect(leftMs(await open(killed, options), 'key')).toBe(2000)
    Object.assign(state, { errorMs: -hourMs, bootId: 2 })
    for (const directory of ['/store', '/copy'])
      expect(leftMs(await open(cut, options, undefined, directory), 'key')).toBe(2000)
  })

  test('a clock that is ahead leaves no trace in a store that nobody writes, but the time that passes does', async () => {
    const { state, options, disk } = machine()
    let store = await open(disk, options)
    put(store, 'key', beginMs + hourMs)
    await store.flush()
    await store.close()
    state.errorMs = hourMs / 2
    store = await open(disk, options)
    disk.passSecond()
    expect(leftMs(store, 'key')).toBe(hourMs / 2)
    await store.close()
    state.errorMs = -hourMs
    expect(leftMs(await open(disk, options), 'key')).toBe(hourMs - 1000)
  })

  test('a directory of 0.6.0 whose time stands still goes on, and no key expires before its time by the clock', async () => {
    const { state, events, options, disk } = machine()
    let store = await open(disk, options)
    for (let i = 0; i < 300; i++) put(store, `later${i}`, beginMs + 2 * hourMs)
    put(store, 'expired', beginMs + hourMs)
    put(store, 'lasting', 0)
    await store.close()
    writeFirstVersion(disk, beginMs + hourMs)
    expect((await open(disk.processCrashClone(), { ...options, readOnly: true })).clock.offsetMs).toBe(0)

    const failing = new FaultStorage(disk.processCrashClone())
    failing.rule = ({ path, operation }) =>
      path.endsWith('.log') && /create|allocate|commit/.test(operation) ? 'ENOSPC' : undefined
    expect((await open(failing, options)).clock.offsetMs).toBe(0)
    expect(events.map(({ name }) => name)).toContain('time-not-resumed')

    for (const _ of ['healing', 'healed']) {
      store = await open(disk, options)
      state.uptimeMs += 500
      for (let i = 0; i < 300; i++) expect(leftMs(store, `later${i}`)).toBe(2 * hourMs - state.uptimeMs)
      expect([store.getSync(bytes('expired')), store.clock.offsetMs]).toEqual([undefined, hourMs])
      expect(store.getEntry(bytes('later0'))).toMatchObject({ value: Buffer.from('later0'), tag: 2 })
      expect(store.getEntry(bytes('lasting'))!.expiresAt).toBe(0)
      await store.close()
    }
  })
})

test('without a CLOCK file, time continues from the history, and records keep their versions', async () => {
  const { state, options, disk } = machine()
  state.errorMs = hourMs
  let store = await lsm.open(disk, options)
  await store.catalog!.history.set({})
  const version = put(store, 'key', beginMs + 2 * hourMs)
  await store.close()
  disk.remove('/store/CLOCK')
  state.errorMs = 0
  store = await lsm.open(disk, options)
  expect([store.clock.offsetMs, leftMs(store, 'key')]).toEqual([hourMs - 3000, 2 * hourMs])
  expect(store.getEntry(bytes('key'))!.version).toBe(version)
})
