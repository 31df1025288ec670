import assert from 'node:assert/strict'
import { describe, expect, test, vi } from 'vitest'
import type { BitcaskOptions } from '../bitcask/bitcask-store.js'
import type { Store, StoreEvent } from '../interface/store.js'
import type { Storage } from '../io/storage.js'
import type { StoreRunners } from '../log/log-store.js'
import { policyFor } from '../lsm/compaction/growth-policy.js'
import type { LsmOptions } from '../lsm/lsm-store.js'
import { reserveName } from '../manifest/file-names.js'
import { nextTurn } from '../tools/real-timers.js'
import { encryptedOn } from './encrypted-disk.js'
import { FaultStorage } from './fault-storage.js'
import { openInlineBitcask } from './inline-bitcask.js'
import { InlineJobs } from './inline-jobs.js'
import { openInline, storeDirectory } from './inline-store.js'
import { PowerCutStorage } from './power-cut-storage.js'
import { rounds } from './rounds.js'
import { SeededRandom } from './seeded-random.js'

type Options = Partial<LsmOptions & BitcaskOptions>
type Open = (storage: Storage, options?: Options, later?: (run: () => void) => void) => Promise<Store>

// These tests use the store's default memtable and file sizes divided by 128. Timers do not fire, so background work
// that waits for `startDelayMs` never starts, unless a test supplies its own `wakeLater` timer.
const memtableBytes = 512 << 10
const lsmSizes = { memtableBytes, policy: policyFor(memtableBytes), tableBytes: 256 << 10, garbageBytesMin: 32 << 10 }
const lsm: Open = (storage, options, later) =>
  openInline(storage, { ...lsmSizes, startDelayMs: 1000, ...options }, later)
const bitcask: Open = (storage, options, later) =>
  openInlineBitcask(
    storage,
    { dataFileBytes: 1 << 20, policy: {}, snapshotKeysMin: 100_000, startDelayMs: 1000, ...options },
    later,
  )
const encrypted: Open = (storage, ...others) => lsm(encryptedOn(storage, 'node:crypto'), ...others)
const sliced: Open = (storage, options, later) =>
  lsm(
    storage,
    { memtableBytes: 32 << 10, policy: policyFor(32 << 10), tableBytes: 32 << 10, ...options } as Options,
    later,
  )
const both = Object.entries({ lsm, bitcask })

const keyOf = (i: number): string => `key:${String(i).padStart(6, '0')}`
const stat = (store: Store, name: string): number => store.stats().details[name] ?? 0
const mergesOf = (store: Store): number => stat(store, 'lsm.compactions') + stat(store, 'bitcask.merges')
const settle = async (): Promise<void> => {
  for (let turn = 0; turn < 20; turn++) await nextTurn()
}

const endings = ['close', 'natural exit', 'exit at once', 'kills during the open'] as const
type Ending = (typeof endings)[number]

/** A store directory that successive short-lived processes open, with a model of its expected content. */
class Sessions {
  disk = new PowerCutStorage({ mapped: true })
  nowMs = 1_800_000_000_000
  readonly random = new SeededRandom(1)
  readonly model = new Map<string, { value: Buffer; expiresAt: number }>()
  filesMax = 0
  mergedBytes = 0
  readonly #open: Open
  readonly #pool = Buffer.from(Array.from({ length: 1 << 17 }, () => this.random.below(256)))

  constructor(open: Open) {
    this.#open = open
  }

  record(key: string, bytes: number, expiresAt = 0): { key: Buffer; value: Buffer } {
    const start = this.random.below(this.#pool.length - bytes)
    const value = this.#pool.subarray(start, start + bytes)
    this.model.set(key, { value, expiresAt })
    return { key: Buffer.from(key), value }
  }

  put(store: Store, name: string, bytes = 500, expiresAt = 0): void {
    const { key, value } = this.record(name, bytes, expiresAt)
    store.putSync(key, value, { expiresAt })
  }

  delete(store: Store, key: string): void {
    store.deleteSync(Buffer.from(key))
    this.model.delete(key)
  }

  fill(count: number, bytesOf = (_: number): number => 500): Promise<void> {
    return this.run('close', async (store) => {
      for (let i = 0; i < count; i++) this.put(store, keyOf(i), bytesOf(i))
      await store.compactRange()
    })
  }

  async run(ending: Ending, work: (store: Store) => unknown = () => {}): Promise<void> {
    for (let kills = ending === 'kills during the open' ? this.random.below(3) : 0; kills > 0; kills--)
      await this.#killOpen(this.random.below(50))
    const { store, kill } = await this.#start(this.disk)
    await work(store)
    if (ending === 'close') await store.close()
    else if (ending === 'natural exit') await settle()
    this.mergedBytes += stat(store, 'lsm.bytesCompacted') + stat(store, 'bitcask.bytesMerged')
    if (ending !== 'close') this.disk = kill()
    // Add one for the `LOCK` file of a real directory.
    this.filesMax = Math.max(this.filesMax, this.disk.list(storeDirectory).length + 1)
    this.nowMs += 3_600_000
  }

  async #start(disk: PowerCutStorage): Promise<{ store: Store; kill: () => PowerCutStorage }> {
    let isAlive = true
    const later = (run: () => void) => setImmediate(() => isAlive && run())
    const store = await this.#open(disk, { clock: () => this.nowMs }, later)
    const kill = () => {
      isAlive = false
      return disk.processCrashClone()
    }
    return { store, kill }
  }

  async #killOpen(callsLeft: number): Promise<void> {
    const { disk } = this
    let left: PowerCutStorage | undefined
    disk.onChange = () => {
      if (callsLeft-- === 0) left = disk.processCrashClone()
    }
    const last = (await this.#start(disk)).kill()
    this.disk = left ?? last
  }

  get live(): [string, Buffer][] {
    return [...this.model].flatMap<[string, Buffer]>(([key, { value, expiresAt }]) =>
      expiresAt === 0 || expiresAt > this.nowMs ? [[key, value]] : [],
    )
  }

  /** Bytes on disk, excluding the file that reserves space for a full disk, and space preallocated for later writes. */
  get dataBytes(): number {
    const names = this.disk.list(storeDirectory).filter((name) => name !== reserveName)
    return names.reduce((sum, name) => {
      const content = this.disk.contentOf(`${storeDirectory}/${name}`)
      return sum + (name.endsWith('.log') ? content.findLastIndex((byte) => byte !== 0) : content.length)
    }, 0)
  }

  check(store: Store, label = ''): void {
    const { live } = this
    assert.equal([...store.scan({ keysOnly: true })].length, live.length, label)
    for (const [key, value] of live) assert(value.equals(store.getSync(Buffer.from(key))!), `${key} ${label}`)
  }
}

const keys = 400
const someKey = (sessions: Sessions): string => keyOf(sessions.random.below(keys))
const ingest = (sessions: Sessions, store: Store, key: string) => store.ingest([sessions.record(key, 500)])

const workloads: Record<string, (sessions: Sessions, store: Store, n: number) => unknown> = {
  'one write': (sessions, store) => sessions.put(store, someKey(sessions)),
  'ascending keys': (sessions, store, n) => sessions.put(store, keyOf(keys + n), 2000),
  'many writes': (sessions, store) => {
    for (let i = 0; i < 100; i++) sessions.put(store, someKey(sessions))
  },
  'the same large value': (sessions, store) => sessions.put(store, 'large', 60_000),
  deletes: (sessions, store, n) => {
    for (let i = 0; i < 12; i++) sessions.delete(store, keyOf(12 * n + i))
  },
  'deleted ranges': (sessions, store, n) => {
    store.deleteRangeSync({ gte: Buffer.from(keyOf(12 * n)), lt: Buffer.from(keyOf(12 * n + 12)) })
    for (let i = 0; i < 12; i++) sessions.model.delete(keyOf(12 * n + i))
  },
  clear: async (sessions, store, n) => {
    if (n % 9 === 0) await store.clear().then(() => sessions.model.clear())
    sessions.put(store, someKey(sessions))
  },
  'expiring keys': (sessions, store, n) => sessions.put(store, `session:${n}`, 30_000, sessions.nowMs + 7_000_000),
  'ingests of new keys': (sessions, store, n) => ingest(sessions, store, keyOf(keys + n)),
  'ingests of present keys': (sessions, store) => ingest(sessions, store, someKey(sessions)),
  'mostly reads': (sessions, store, n) =>
    n % 3 === 0 ? sessions.put(store, someKey(sessions)) : sessions.check(store),
}

async function expectBounded(open: Open, filled: number, ending: Ending, name: string, filesMax = 20): Promise<void> {
  const sessions = new Sessions(open)
  await sessions.fill(filled)
  for (let n = 0; n < rounds(150, 40); n++) await sessions.run(ending, (store) => workloads[name]!(sessions, store, n))
  expect(sessions.filesMax).toBeLessThanOrEqual(filesMax)
  await sessions.run('close', (store) => sessions.check(store))
  const liveBytes = sessions.live.reduce((sum, [, value]) => sum + value.length, 0)
  // Allow for the unmerged data of up to six short-lived processes.
  const sessionBytes = /large|expiring|many/.test(name) ? 60_000 : 10_000
  expect(sessions.dataBytes).toBeLessThan(2.2 * liveBytes + 6 * sessionBytes)
}

describe.each(both)('%s', (_, open) => {
  const cases = Object.keys(workloads).flatMap((name, i) =>
    endings.filter((_, j) => rounds(1, 0) === 1 || i === 0 || (i + j) % 2 === 0).map((ending) => ({ name, ending })),
  )
  test.each(cases)('files and bytes stay bounded: $name, $ending', ({ name, ending }) =>
    expectBounded(open, keys, ending, name),
  )

  test.each(endings)('a store that begins empty stays bounded: %s', (ending) =>
    expectBounded(open, 0, ending, 'ascending keys'),
  )

  test('many sessions of one write seldom rewrite the store', async () => {
    const sessions = new Sessions(open)
    await sessions.fill(keys)
    const count = rounds(3000, 300)
    for (let n = 0; n < count; n++) await sessions.run('close', (store) => sessions.put(store, someKey(sessions)))
    expect(sessions.filesMax).toBeLessThanOrEqual(20)
    expect(sessions.dataBytes).toBeLessThan(2.3 * keys * 500)
    expect(sessions.mergedBytes / count).toBeLessThan((keys * 500) / 20)
    await sessions.run('close', (store) => sessions.check(store))
  })

  test.each(endings)('sessions that write nothing reclaim what one has deleted: %s', async (ending) => {
    const sessions = new Sessions(open)
    await sessions.fill(keys)
    await sessions.run(ending, (store) => {
      for (let i = 0; i < keys; i++) if (i % 10 !== 0) sessions.delete(store, keyOf(i))
    })
    for (let n = 0; n < 3; n++) await sessions.run(ending, (store) => sessions.check(store))
    expect(sessions.dataBytes).toBeLessThan(40_000)
  })

  test('a few large values among many small ones are reclaimed', async () => {
    const sessions = new Sessions(open)
    await sessions.fill(keys, (i) => (i % 100 === 0 ? 60_000 : 10))
    for (let n = 0; n < 7; n++) await sessions.run('close', (store) => sessions.delete(store, keyOf(100 * n)))
    expect(sessions.dataBytes).toBeLessThan(60_000)
  })

  /** Returns a fully synced store with so much compaction debt that the next open has to merge. */
  async function withCompactionDebt(ending: Ending): Promise<Sessions> {
    const sessions = new Sessions(open)
    await sessions.fill(keys)
    for (let n = 0; ; n++) {
      await sessions.run(ending, (store) => {
        sessions.put(store, keyOf(n % 3))
        sessions.delete(store, keyOf(10 + n))
        return store.sync()
      })
      if (mergesOf(await open(sessions.disk.processCrashClone())) > 0) return sessions
    }
  }

  test.each(['close', 'exit at once'] as const)(
    'a crash after any storage call of the owed work loses nothing; sessions ended by %s',
    async (ending) => {
      const sessions = await withCompactionDebt(ending)
      const { disk } = sessions
      const crashes: [string, PowerCutStorage][] = []
      disk.onChange = (operation, path) => {
        crashes.push([`kill after ${operation} ${path}`, disk.processCrashClone()])
        for (const p of [0, 0.5])
          crashes.push([`power cut after ${operation} ${path}`, disk.crashClone(p, crashes.length)])
      }
      expect(mergesOf(await open(disk))).toBeGreaterThan(0)
      expect(crashes.length).toBeGreaterThan(30)
      for (const [label, clone] of crashes) {
        await using store = await open(clone)
        sessions.check(store, label)
        assert.deepEqual((await store.verify()).errors, [], label)
      }
    },
  )

  test.each(['EIO', 'ENOSPC'] as const)('an open survives %s at any storage call of the owed work', async (fault) => {
    const sessions = await withCompactionDebt('close')
    const counting = new FaultStorage(sessions.disk.processCrashClone())
    await open(counting, { isServer: true }, () => {})
    let failed = 0
    for (let index = counting.calls + 1; ; index++) {
      const disk = sessions.disk.processCrashClone()
      const storage = new FaultStorage(disk)
      storage.rule = (call) => (call.index === index ? fault : undefined)
      const store = await open(storage)
      storage.rule = () => undefined
      sessions.check(store)
      await store.close().catch(() => assert(store.stats().readOnlyReason))
      await using next = await open(disk)
      sessions.check(next)
      if (storage.injected.length === 0) break
      failed++
    }
    expect(failed).toBeGreaterThan(10)
  })

  test.each(['EIO', 'ENOSPC'] as const)('after a merge that fails with %s, a session works as usual', async (fault) => {
    const sessions = await withCompactionDebt('close')
    const storage = new FaultStorage(sessions.disk)
    storage.rule = ({ operation, path }) =>
      /\.(sst|data)$/.test(path) && operation.startsWith('create') ? fault : undefined
    const events: StoreEvent[] = []
    const store = await open(storage, { clock: () => sessions.nowMs, onEvent: (event) => events.push(event) })
    sessions.put(store, 'new')
    await settle()
    expect(storage.injected).toHaveLength(1)
    storage.rule = () => undefined
    await store.close()
    expect(events.map(({ name }) => name)).toEqual(['recovered', 'compaction-postponed'])
    await using next = await open(sessions.disk)
    sessions.check(next)
    expect(mergesOf(next)).toBeGreaterThan(0)
  })

  test('a server does not wait for owed work, and starts it at once', async () => {
    const sessions = await withCompactionDebt('exit at once')
    const jobs: (() => void)[] = []
    await using store = await open(sessions.disk, { isServer: true }, (run) => jobs.push(run))
    expect(mergesOf(store)).toBe(0)
    for (let turn = 0; turn < 100; turn++) jobs.shift()?.()
    expect(mergesOf(store)).toBeGreaterThan(0)
    jobs.push = (run) => Number(setImmediate(run))
    for (const run of jobs) run()
  })

  test('servers that end before their background work leave few files too', async () => {
    const sessions = new Sessions(open)
    await sessions.fill(keys)
    for (let n = 0; n < 40; n++) {
      // Let jobs run only during open and close.
      let isAwaited = true
      const store = await open(sessions.disk, { isServer: true }, (run) => setImmediate(() => isAwaited && run()))
      isAwaited = false
      for (let i = 0; i < 100; i++) sessions.put(store, someKey(sessions))
      inlineRunnerOf(store, 'compactor').pump = () => {}
      isAwaited = true
      await store.close()
      expect(sessions.disk.list(storeDirectory).filter((name) => name !== 'CLOCK').length).toBeLessThanOrEqual(21)
    }
    await sessions.run('close', (store) => sessions.check(store))
  })

  test('work that is not owed starts after the start delay, and not during close', async () => {
    const sessions = new Sessions(open)
    // Create work for a compaction, by opening the store, writing and closing it four times. This leaves four level 0
    // tables in an LSM store. In Bitcask, the last writes overwrite the first data file completely.
    for (const [from, to] of [
      [0, 100],
      [100, 200],
      [200, 300],
      [0, 100],
    ] as const)
      await sessions.run('close', (store) => {
        for (let i = from; i < to; i++) sessions.put(store, keyOf(i))
      })
    const changes: string[] = []
    sessions.disk.onChange = (operation, path) => changes.push(`${operation} ${path}`)
    await sessions.run('close', settle)
    expect(changes).toEqual([])
    const timers: (() => void)[] = []
    const wakeLater = (run: () => void) => {
      timers.push(run)
      return () => {}
    }
    await using store = await open(sessions.disk, { wakeLater })
    for (const run of timers) run()
    await settle()
    expect(mergesOf(store)).toBe(1)
  })
})

describe('lsm', () => {
  test.each(['close', 'exit at once'] as const)('an encrypted store stays bounded: %s', (ending) =>
    expectBounded(encrypted, keys, ending, 'one write'),
  )

  test.each(['one write', 'many writes', 'deletes', 'ingests of present keys'])(
    'a store with slices stays bounded: %s',
    (name) => expectBounded(sliced, keys, 'exit at once', name, 60),
  )

  test.each(['close', 'exit at once'] as const)('the history is trimmed: %s', async (ending) => {
    const sessions = new Sessions(lsm)
    await sessions.run('close', (store) => store.catalog!.history.set({ keepMs: 4 * 3_600_000 }))
    for (let n = 0; n < 100; n++) await sessions.run(ending, (store) => sessions.put(store, 'key', 10_000))
    expect(sessions.filesMax).toBeLessThanOrEqual(20)
    expect(sessions.dataBytes).toBeLessThan(350_000)
    await sessions.run('close', (store) => sessions.check(store))
  })

  test('tombstones of keys that never reached a table do not cause a rewrite at each open', async () => {
    const sessions = new Sessions(lsm)
    await sessions.fill(20, () => 20_000)
    sessions.mergedBytes = 0
    for (let n = 0; n < 5; n++)
      await sessions.run('close', (store) => {
        for (let i = 0; i < 10; i++) sessions.delete(store, `${keyOf(2 * i)} temporary`)
      })
    expect(sessions.mergedBytes).toBe(0)
  })

  test('segments of killed processes count for changesBytes with the space that they take', async () => {
    const sessions = new Sessions((storage, options, later) =>
      lsm(storage, { ...options, changesBytes: 64 << 10 }, later),
    )
    for (let n = 0; n < 60; n++) await sessions.run('exit at once', (store) => sessions.put(store, 'key', 10))
    // The log segments retained for `changes` take 8 KiB each, and must fit into the 64 KiB of `changesBytes`. Up to
    // four more segments may be waiting for their flush.
    const segments = sessions.disk.list(storeDirectory).filter((name) => name.endsWith('.log'))
    expect(segments.length).toBeLessThanOrEqual(64 / 8 + 4)
  })

  test.each([{ freeBytes: 300_000 }, { freeBytes: 120_000 }])(
    'files stay few on a disk without room for a merge of all of level 0: %o',
    async ({ freeBytes }) => {
      const sessions = new Sessions(lsm)
      for (let n = 0; n < 3; n++)
        await sessions.run('close', (store) => {
          for (let i = n; i < 4 * keys; i += 3) sessions.put(store, keyOf(i))
        })
      sessions.disk.totalBytes = sessions.disk.usedBytes + freeBytes
      for (let n = 0; n < 40; n++)
        await sessions.run('close', (store) => {
          for (let i = 0; i < 10; i++) sessions.delete(store, keyOf(10 * n + i))
        })
      expect(sessions.filesMax).toBeLessThanOrEqual(20)
      await sessions.run('close', (store) => sessions.check(store))
    },
  )

  test('a damaged table neither fails the open nor lets level 0 grow', async () => {
    const sessions = new Sessions(lsm)
    await sessions.fill(keys)
    const table = sessions.disk.list(storeDirectory).find((name) => name.endsWith('.sst'))
    sessions.disk.contentOf(`${storeDirectory}/${table}`)[50_000]! ^= 1
    for (let n = 0; n < 60; n++)
      await sessions.run('close', (store) => {
        for (const i of [0, keys - 1]) sessions.put(store, keyOf(i), 10_000)
      })
    expect(sessions.filesMax).toBeLessThanOrEqual(20)
  })

  /**
   * Returns a store whose next flush triggers a compaction within level 0. The returned `hold(name)` pauses the store's
   * flush or compaction jobs, and returns a function that resumes them.
   */
  async function beforeMerge() {
    const sessions = new Sessions(lsm)
    await sessions.fill(keys)
    for (let n = 0; n < 5; n++)
      await sessions.run('close', (store) => {
        for (const i of [1, 5, 9]) sessions.put(store, keyOf(i), 100)
      })
    const store = await lsm(sessions.disk)
    const hold = (name: 'flusher' | 'compactor') => {
      const runner = inlineRunnerOf(store, name)
      const { pump } = runner
      runner.pump = () => {}
      return () => {
        runner.pump = pump
        runner.pump()
        return settle()
      }
    }
    const expectMerged = async () => {
      expect(mergesOf(store)).toBe(1)
      expect(stat(store, 'lsm.bytesCompacted')).toBeLessThan(10_000)
      sessions.check(store)
      await store.close()
      await sessions.run('close', (reopened) => sessions.check(reopened))
    }
    return { sessions, store, hold, expectMerged }
  }

  test('an ingest beside a merge within level 0 stays newer than its output', async () => {
    const { sessions, store, hold, expectMerged } = await beforeMerge()
    const release = hold('compactor')
    await ingest(sessions, store, keyOf(5))
    await ingest(sessions, store, keyOf(5))
    sessions.put(store, keyOf(9))
    await store.flush()
    expect(stat(store, 'lsm.level0.tables')).toBe(8)
    await release()
    await expectMerged()
  })

  test('a memtable that is older than an ingested table stays newer than the merged ones', async () => {
    const { sessions, store, hold, expectMerged } = await beforeMerge()
    const { background } = store as unknown as { background: { callBeforeFlush(): Promise<void> } }
    const release = hold('flusher')
    // Write from `callBeforeFlush`, which the ingest calls just before it installs its tables. The write is thus still
    // older than the ingested records.
    background.callBeforeFlush = async () => sessions.put(store, keyOf(1))
    await ingest(sessions, store, keyOf(5))
    await settle()
    await release()
    await expectMerged()
  })

  test('a merge within level 0 keeps tombstones, and what a snapshot sees', async () => {
    const { sessions, store, expectMerged } = await beforeMerge()
    const seen = sessions.model.get(keyOf(5))!.value
    const snapshot = store.snapshot()
    sessions.delete(store, keyOf(5))
    store.deleteRangeSync({ gte: Buffer.from(keyOf(9)), lt: Buffer.from(keyOf(11)) })
    for (const i of [9, 10]) sessions.model.delete(keyOf(i))
    await store.flush()
    await settle()
    expect(seen.equals(store.getSync(Buffer.from(keyOf(5)), { snapshot })!)).toBe(true)
    await expectMerged()
  })

  test('a merge within level 0 whose input is repaired meanwhile is repeated', async () => {
    const { sessions, store, hold, expectMerged } = await beforeMerge()
    const { background } = store as unknown as { background: { salvage(table: number): Promise<unknown> } }
    const newest = sessions.disk.list(storeDirectory).findLast((name) => name.endsWith('.sst'))!
    const release = hold('compactor')
    sessions.put(store, keyOf(5))
    await store.flush()
    await background.salvage(Number.parseInt(newest, 10))
    await release()
    await expectMerged()
  })
})

/** Returns the runner underneath one of the store's guarded runners. No job runs while its `pump` is replaced. */
function inlineRunnerOf(store: object, name: keyof StoreRunners): InlineJobs {
  const wait = vi.spyOn(InlineJobs.prototype, 'wait').mockImplementation(() => {})
  ;(store as { runners: StoreRunners }).runners[name].wait(0)
  const [runner] = wait.mock.contexts
  wait.mockRestore()
  return runner as InlineJobs
}
