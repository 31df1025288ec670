import { expect, test } from 'vitest'
import { type LsmOptions, lsmDefaults } from '../lsm/lsm-store.js'
import { FaultStorage } from './fault-storage.js'
import { openInlineBitcask } from './inline-bitcask.js'
import { openInline, storeDirectory } from './inline-store.js'
import { PowerCutStorage } from './power-cut-storage.js'

const bytes = (text: string) => new Uint8Array(Buffer.from(text))
const day = 24 * 3600 * 1000

/** A clock and a `wakeLater` timer for a store, both controlled by the test. */
class ManualClock {
  now = 1000 * day
  #wakeUp: { run: () => void; at: number } | undefined
  readonly options = {
    clock: () => this.now,
    wakeLater: (run: () => void, delayMs: number) => {
      this.#wakeUp = { run, at: this.now + delayMs }
      return () => {
        this.#wakeUp = undefined
      }
    },
  }

  get isArmed(): boolean {
    return this.#wakeUp !== undefined
  }

  /** Advances the clock without using the store. */
  async idle(ms: number): Promise<void> {
    const end = this.now + ms
    while (this.#wakeUp !== undefined && this.#wakeUp.at <= end) {
      const { run, at } = this.#wakeUp
      this.#wakeUp = undefined
      this.now = at
      run()
      for (let turn = 0; turn < 100; turn++) await null
    }
    this.now = end
  }
}

async function emptyStore(options: Partial<LsmOptions> = {}) {
  const disk = new PowerCutStorage({ mapped: false })
  const storage = new FaultStorage(disk)
  const clock = new ManualClock()
  const resolvedOptions = {
    ...clock.options,
    tables: { ...lsmDefaults.tables, compression: 'none' as const },
    ...options,
  }
  const store = await openInline(storage, resolvedOptions)
  const tables = () => disk.list(storeDirectory).filter((name) => name.endsWith('.sst'))
  return {
    storage,
    store,
    clock,
    count: (name: string) => store.stats().details[`lsm.${name}`]!,
    tables: () => tables().length,
    tableBytes: () => tables().reduce((sum, name) => sum + disk.size(`${storeDirectory}/${name}`)!, 0),
    reopen: () => openInline(disk, resolvedOptions),
  }
}

const value = new Uint8Array(400)

test('records under ever newer keys leave no tables behind when they expire', async () => {
  const { store, clock, tables, count } = await emptyStore()
  let tablesMax = 0
  for (let round = 0; round < 16; round++) {
    for (let i = 0; i < 100; i++) {
      store.putSync(bytes(`event:${clock.now + i}`), value, { expiresAt: clock.now + i + 5 * day })
    }
    clock.now += day
    await store.flush()
    if (round >= 8) tablesMax = Math.max(tablesMax, tables())
  }
  // Only the records of the last five loop iterations are unexpired. Each iteration writes about 40 KiB and a table
  // holds 16 KiB, so far fewer than 30 tables are needed.
  expect(tablesMax).toBeLessThan(30)
  expect([...store.scan()]).toHaveLength(499)
  // Each record is written by one flush, and by one compaction at most.
  expect(count('bytesCompacted')).toBeLessThanOrEqual(count('bytesFlushed'))
  await store.close()
})

test('a table is dropped without being read when all its records have expired, also in an idle store', async () => {
  const { store, storage, clock, tables, count } = await emptyStore()
  for (let i = 0; i < 200; i++) store.putSync(bytes(`event:${1000 + i}`), value, { expiresAt: clock.now + day + i })
  await store.flush()
  await store.compactRange()
  expect(tables()).toBeGreaterThan(3)
  const compactions = count('compactions')
  storage.rule = ({ operation, kind }) =>
    kind === 'table' && (operation === 'read' || operation === 'open') ? 'EIO' : undefined
  await clock.idle(day - 1)
  expect(tables()).toBeGreaterThan(3)
  await clock.idle(2000)
  await store.sync()
  expect(tables()).toBe(0)
  expect(count('compactions')).toBe(compactions)
  expect(storage.injected).toEqual([])
  await clock.idle(100 * day)
  expect(clock.isArmed).toBe(false)
  await store.close()
})

test('a table is rewritten when half of it has expired, and not again before there is more to drop', async () => {
  const { store, clock, count, tableBytes } = await emptyStore({ tableBytes: 1 << 20 })
  // Choose expiry times so that the number of live records halves from day to day, until only one of the 512 is left,
  // which never expires.
  for (let i = 0; i < 512; i++) {
    const days = 10 - Math.floor(Math.log2(Math.max(i, 1)))
    store.putSync(bytes(`key ${1000 + i}`), value, i === 0 ? {} : { expiresAt: clock.now + days * day })
  }
  await store.compactRange()
  const compactions = count('compactions')
  const flushed = count('bytesCompacted')
  const before = tableBytes()
  await clock.idle(4 * day)
  await store.sync()
  expect(tableBytes()).toBeLessThan(before / 4)
  await clock.idle(1000 * day)
  expect([...store.scan()]).toHaveLength(1)
  // The table is rewritten only when half of its records have expired. Each compaction thus writes half as much as the
  // one before, and all together write about the original size.
  expect(count('compactions') - compactions).toBeLessThanOrEqual(10)
  expect(count('bytesCompacted') - flushed).toBeLessThan(before * 1.1)
  const last = count('compactions')
  for (let i = 0; i < 20; i++) {
    clock.now += day
    store.putSync(bytes('other'), value)
    await store.flush()
    await store.compactRange({ gte: bytes('other') })
  }
  expect(count('compactions') - last).toBe(20)
  await store.close()
})

test('a table is kept while an open snapshot sees records in it', async () => {
  const { store, clock, count } = await emptyStore({ tableBytes: 1 << 20 })
  store.putSync(bytes('a'), bytes('old'))
  store.putSync(bytes('b'), bytes('old'))
  const snapshot = store.snapshot()
  for (const key of ['a', 'c', 'd', 'e']) store.putSync(bytes(key), bytes('new'), { expiresAt: clock.now + day })
  await store.compactRange()
  const compactions = count('compactions')
  await clock.idle(2 * day)
  expect(count('compactions')).toBe(compactions)
  const keys = (options = {}) => [...store.scan(options)].map(({ key }) => Buffer.from(key).toString())
  expect(keys({ snapshot })).toEqual(['a', 'b'])
  expect(keys()).toEqual(['b'])
  snapshot.close()
  await store.flush()
  expect(count('compactions')).toBe(compactions + 1)
  expect(keys()).toEqual(['b'])
  expect(store.stats().keysEstimate).toBe(1)
  await store.close()
})

test('older values do not return when tables with expired records are dropped', async () => {
  const { store, clock, reopen, tables } = await emptyStore({
    policy: { level0Tables: 8, baseBytes: 1 << 20, growth: 4 },
  })
  for (let i = 0; i < 50; i++) store.putSync(bytes(`key ${i}`), bytes('old'))
  await store.compactRange()
  for (let i = 0; i < 50; i++) store.putSync(bytes(`key ${i}`), bytes('new'), { expiresAt: clock.now + day })
  await store.flush()
  expect(tables()).toBe(2)
  await clock.idle(2 * day)
  expect([...store.scan()]).toEqual([])
  store.putSync(bytes('other'), bytes('value'))
  await store.flush()
  expect([...store.scan()]).toHaveLength(1)
  await store.close()
  const again = await reopen()
  expect([...again.scan()]).toHaveLength(1)
  await again.compactRange()
  expect([...again.scan()]).toHaveLength(1)
  await again.close()
})

test('an idle Bitcask store merges files with expired records', async () => {
  const disk = new PowerCutStorage({ mapped: false })
  const clock = new ManualClock()
  const store = await openInlineBitcask(disk, clock.options)
  for (let i = 0; i < 200; i++) store.putSync(bytes(`key ${i}`), value, { expiresAt: clock.now + day + i })
  await store.flush()
  const before = store.stats().diskBytes
  await clock.idle(2 * day)
  await store.sync()
  expect(store.stats().diskBytes).toBeLessThan(before / 4)
  expect(clock.isArmed).toBe(false)
  await store.close()
})
