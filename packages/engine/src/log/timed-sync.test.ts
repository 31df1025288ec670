import { setImmediate } from 'node:timers/promises'
import { describe, expect, test } from 'vitest'
import type { Store, StoreEvent } from '../interface/store.js'
import type { SegmentFile } from '../io/storage.js'
import { type BackendOptions, bitcask, encryptedLsm, lsm } from '../testing/backends.js'
import { FaultStorage } from '../testing/fault-storage.js'
import { PowerCutStorage } from '../testing/power-cut-storage.js'

const key = Buffer.from('key')
const value = Buffer.from('value')

async function passSecond(disk: PowerCutStorage): Promise<void> {
  disk.passSecond()
  await setImmediate()
}

describe.each([
  ['lsm', lsm, true],
  ['lsm without mappings', lsm, false],
  ['encrypted lsm', encryptedLsm('koffi'), true],
  ['bitcask', bitcask, true],
])('%s', (_, { open }, mapped) => {
  type Ending = (disk: PowerCutStorage, store: Store) => unknown
  const journaled: Ending = async (disk, store) => {
    store.isJournaled = true
    await passSecond(disk)
    disk.exit()
  }
  const exitsWhileClosing: Ending = (disk, store) => {
    void store.close()
    disk.exit()
  }

  test.each<[string, BackendOptions, Ending, boolean]>([
    ['at once', {}, () => {}, false],
    ['after a second', {}, passSecond, true],
    ['after an exit', {}, (disk) => disk.exit(), true],
    ['after an exit during close', {}, exitsWhileClosing, true],
    ['after a second with os', { durability: 'os' }, passSecond, false],
    ['after an exit with os', { durability: 'os' }, (disk) => disk.exit(), false],
    ["beside an application's journal", {}, journaled, false],
  ])('a power cut %s', async (_, options, end, survives) => {
    const disk = new PowerCutStorage({ mapped })
    const store = await open(disk, options)
    store.putSync(key, value)
    const ending = end(disk, store)
    if (ending !== undefined) await ending
    await using next = await open(disk.crashClone(0, 1))
    expect(next.getSync(key) !== undefined).toBe(survives)
    await store.close()
  })

  test('an idle store does not sync, even while its records expire', async () => {
    let nowMs = 0
    const disk = new PowerCutStorage({ mapped })
    await using store = await open(disk, { clock: () => nowMs })
    store.putSync(key, value, { expiresAt: 1500 })
    store.putSync(value, value, { expiresAt: 1e9 })
    const syncedEachSecond: string[][] = []
    disk.onChange = (operation, path) => {
      if (operation === 'sync') syncedEachSecond.at(-1)!.push(path.replace(/.*\/\d*|-\d+/g, ''))
    }
    for (let second = 1; second <= 6; second++) {
      nowMs = 1000 * second
      syncedEachSecond.push([])
      if (second >= 4) expect(store.getSync(key)).toBeUndefined()
      await passSecond(disk)
    }
    disk.exit()
    expect(syncedEachSecond.slice(1)).toEqual([[], [], ['CLOCK'], [], []])
  })

  test.each<[string, Ending]>([
    ['timed fsync', passSecond],
    ['fsync at the exit', (disk) => disk.exit()],
  ])('a failed %s is reported', async (_, end) => {
    const disk = new PowerCutStorage({ mapped })
    const storage = new FaultStorage(disk)
    const events: StoreEvent[] = []
    const store = await open(storage, { onEvent: (event) => events.push(event) })
    store.putSync(key, value)
    storage.rule = ({ operation, path }) => (operation === 'sync' && !path.includes('MANIFEST') ? 'EIO' : undefined)
    await end(disk, store)
    expect(events.at(-1)?.name).toBe('read-only')
    await store.close()
  })
})

test('ten timed syncs of one huge page in a row seal its segment', async () => {
  const disk = new PowerCutStorage({ mapped: true })
  let isSlowToSync = false
  const create = disk.createSegment.bind(disk)
  disk.createSegment = (...options): SegmentFile =>
    Object.defineProperty(create(...options), 'isSlowToSync', { get: () => isSlowToSync })
  await using store = await lsm.open(disk)
  let syncs = 0
  while (syncs < 30 && !disk.list(store.directory).some((name) => name.endsWith('.sst'))) {
    isSlowToSync = ++syncs !== 5
    store.putSync(key, value)
    await passSecond(disk)
  }
  expect(syncs).toBe(15)
})
