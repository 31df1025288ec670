import assert from 'node:assert/strict'
import { afterEach, describe, expect, test, vi } from 'vitest'
import { repairBitcask } from '../bitcask/repair/repair-run.js'
import { versionMin } from '../bytes/hybrid-time.js'
import type { Store, StoreEvent } from '../interface/store.js'
import { lsmDefaults } from '../lsm/lsm-store.js'
import { repairDirectory } from '../lsm/repair/repair-run.js'
import type { ManifestState } from '../manifest/manifest-state.js'
import { chooseSequenceJump } from '../manifest/sequence-jump-policy.js'
import { type BackendOptions, backends, lsm } from './backends.js'
import { FaultStorage } from './fault-storage.js'
import { bytes } from './intact-store.js'
import { PowerCutStorage } from './power-cut-storage.js'
import { rounds } from './rounds.js'
import { SeededRandom } from './seeded-random.js'

const key = bytes('key')
const hourMs = 3_600_000
afterEach(() => vi.restoreAllMocks())

describe.each(backends)('$name: time', ({ open }) => {
  /** Returns a store whose record has expired, and whose clock was then set back. */
  async function expired(mapped: boolean, observe: (store: Store, disk: PowerCutStorage) => unknown) {
    const time = { now: 100_000 }
    const events: StoreEvent[] = []
    const options: BackendOptions = { durability: 'sync', clock: () => time.now, onEvent: (each) => events.push(each) }
    const disk = new PowerCutStorage({ mapped })
    const store = await open(disk, options)
    await store.put(key, bytes('1'), { expiresAt: 110_000 })
    time.now = 120_000
    await observe(store, disk)
    time.now = 100_000
    return { disk, store, options, time, events }
  }

  test.each([
    ['a read', true, (store: Store) => store.getSync(key)],
    ['a read without mappings', false, (store: Store) => store.getSync(key)],
    ['a scan', true, (store: Store) => [...store.scan()]],
    ['a second', true, (_: Store, disk: PowerCutStorage) => disk.passSecond()],
    ['closing', true, (store: Store) => store.close()],
  ])('after %s, an expiry survives the death of the process', async (_name, mapped, observe) => {
    const { disk, options, events } = await expired(mapped, observe)
    for (const readOnly of [true, false])
      expect((await open(disk.processCrashClone(), { ...options, readOnly })).getSync(key)).toBeUndefined()
    expect(events.map(({ name }) => name)).toContain('clock-behind')
  })

  test('after a second it survives a power cut, and it is in a checkpoint', async () => {
    const { disk, store, options } = await expired(true, (store) => store.getSync(key))
    disk.passSecond()
    await store.checkpoint('/copy')
    const cut = disk.crashClone(0, 1)
    for (const directory of ['/store', '/copy'])
      expect((await open(cut, options, undefined, directory)).getSync(key)).toBeUndefined()
  })

  test('a clock that was far ahead moves the time only up to the last write or expiry, and only while CLOCK is there', async () => {
    const { disk, store, options, time } = await expired(true, (_, disk) => disk.passSecond())
    time.now = 1e12
    expect(store.getSync(key)).toBeUndefined()
    await store.close()
    time.now = 100_000
    expect((await open(disk.processCrashClone(), options)).clock.now()).toBe(120_000)
    disk.remove('/store/CLOCK')
    expect((await open(disk, options)).clock.now()).toBe(100_000)
  })

  test('on a full disk reads go on, and the time is kept when there is space again', async () => {
    let now = 10
    const disk = new PowerCutStorage({ mapped: false })
    const storage = new FaultStorage(disk)
    const store = await open(storage, { clock: () => now })
    store.putSync(key, bytes('1'), { expiresAt: 20 })
    storage.rule = ({ path }) => (path.endsWith('CLOCK') ? 'ENOSPC' : undefined)
    now = 30
    expect(store.getSync(key)).toBeUndefined()
    storage.rule = () => undefined
    disk.passSecond()
    expect((await open(disk.processCrashClone(), { clock: () => 10 })).getSync(key)).toBeUndefined()
  })
})

describe.each(backends)('$name: uniqueVersions', (backend) => {
  const random = new SeededRandom(7)
  const salt = () => random.below(2 ** 30)
  const options: BackendOptions = { uniqueVersions: true, salt }
  const repair = (disk: PowerCutStorage, directory: string) =>
    backend === lsm
      ? repairDirectory(disk, directory, { salt, tables: lsmDefaults.tables, tableBytes: 16 << 10 })
      : repairBitcask(disk, directory, { salt, dataFileBytes: 16 << 10 })

  test.each([
    ['goes on', 50],
    ['stands still', 0],
    ['goes back', -hourMs],
  ])('no version comes twice through copies, power cuts and repairs, if the clock %s', async (_name, stepMs) => {
    let nowMs = Date.UTC(2030, 0)
    vi.spyOn(Date, 'now').mockImplementation(() => nowMs)
    const issued = new Set<number>()
    const first = new PowerCutStorage({ mapped: true })
    // The earlier disk states from which a store may be started. `isDamaged` marks those that need a repair first.
    const pasts: { disk: PowerCutStorage; directory: string; isDamaged?: boolean }[] = []
    for (let restart = 0; restart < rounds(40, 12); restart++) {
      const past = pasts[restart === 1 ? 0 : random.below(pasts.length || 1)] ?? { disk: first, directory: '/store' }
      const { directory } = past
      const disk = past.disk.processCrashClone()
      if (past.isDamaged) {
        disk.remove(`${directory}/CURRENT`)
        await repair(disk, directory)
      }
      nowMs += stepMs
      const store = await backend.open(disk, options, undefined, directory)
      const write = () => {
        for (let i = 0; i < 20; i++) {
          const before = store.getEntry(key)?.version ?? 0
          const version = store.putSync(key, bytes(`${restart} ${i}`))
          assert(version > before && !issued.has(version), `life ${restart} gives ${version} after ${before}`)
          issued.add(version)
        }
      }
      // The first checkpoint is of an empty store.
      await store.checkpoint(`/backup-${restart}`)
      pasts.push({ disk, directory: `/backup-${restart}` })
      write()
      pasts.push({ disk: disk.crashClone(0, restart), directory })
      await store.flush()
      pasts.push({ disk: disk.processCrashClone(), directory, isDamaged: true })
      write()
      await store.close()
      // Also start stores from two copies of this cleanly closed store, but only if the clock advances. Such copies
      // rely on the wall clock alone to issue different versions.
      if (stepMs > 0 && restart === 0) pasts.push({ disk, directory }, { disk, directory })
    }
  })

  test('the leap comes with the first write: changes go over it, and it counts as no writes', async () => {
    const disk = new PowerCutStorage({ mapped: true })
    let store = await backend.open(disk, options)
    expect(store.putSync(bytes('old'), bytes('1'))).toBe(1)
    for (let writes = 1; writes < 7; writes += 2) {
      const { sequence } = store.stats()
      await store.close()
      await (await backend.open(disk, options)).close()
      store = await backend.open(disk, options)
      expect(store.stats()).toMatchObject({ sequence, writes })
      const rolledBack = () => {
        store.putSync(key, bytes('taken back'))
        throw new Error('no')
      }
      expect(() => store.atomic(rolledBack)).toThrow('no')
      const version = store.atomic(() => {
        const put = store.putSync(key, bytes('2'))
        expect(() => store.atomic(rolledBack)).toThrow('no')
        return put
      })
      store.deleteSync(bytes('absent'))
      expect([...store.changes(sequence)].map((change) => change.sequence)).toEqual([version, version + 1])
      expect(store.stats().writes).toBe(writes + 2)
      await store.compactRange()
      expect([store.getEntry(bytes('old'))!.version, store.getEntry(key)!.version]).toEqual([1, version])
    }
    expect(store.stats().sequence).toBeGreaterThan(2 ** 32)
  })
})

test('sequences stay below hybrid times, also with a clock that is far ahead and a million opens', () => {
  const state: Pick<ManifestState, 'leap'> = {}
  let sequence = 0
  for (let i = 0; i < 1_000_000; i++) {
    state.leap = chooseSequenceJump(state, {
      sequence,
      isNew: false,
      hasCrashed: true,
      nowMs: Date.UTC(2200, 0),
      random: 2 ** 32 - 1,
    })
    sequence = state.leap.to + 1
  }
  expect(sequence).toBeLessThan(versionMin)
})

test.for(backends)('$name: changes cross the leaps of all opens', async ({ open }) => {
  let now = Date.UTC(2027, 0)
  const options: BackendOptions = { uniqueVersions: true, changesBytes: 2 ** 20, clock: () => now }
  let disk = new PowerCutStorage({ mapped: true })
  const sequences: number[] = []
  for (let round = 0; round < 7; round++) {
    now += 1000
    const store = await open(disk, options)
    if (round !== 3) sequences.push(store.putSync(key, bytes(`${round}`)))
    for (const [i, since] of [0, ...sequences].entries())
      expect([...store.changes(since)].map(({ sequence }) => sequence)).toEqual(sequences.slice(i))
    if (round % 2 === 0) await store.close()
    else disk = disk.processCrashClone()
  }
  expect(sequences.at(-1)).toBeGreaterThan(2 ** 24)
})
