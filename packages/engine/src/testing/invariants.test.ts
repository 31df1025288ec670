import { mkdtempSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { afterEach, describe, expect, onTestFinished, test, vi } from 'vitest'
import type { BitcaskBackground } from '../bitcask/bitcask-background.js'
import { bitcaskDefaults } from '../bitcask/bitcask-store.js'
import { FileTable } from '../bitcask/file-table.js'
import { ReadView } from '../bitcask/read-view.js'
import { DerivedWrites } from '../database/history/derived-writes.js'
import { IndexWrites } from '../database/indexes/index-writes.js'
import { Tasks } from '../database/tasks.js'
import { brokenInvariant, InvariantError, invariant } from '../errors/invariant.js'
import type { Store, StoreEvent } from '../interface/store.js'
import { runPostedJob, type StoreJob } from '../job-run.js'
import type { Job, JobRunner } from '../jobs/job-runner.js'
import { type JobQueue, WorkerPool } from '../jobs/worker-pool.js'
import { ManualCompaction } from '../lsm/compaction/manual-compaction.js'
import { type LsmOptions, lsmDefaults } from '../lsm/lsm-store.js'
import { MappingBudget } from '../lsm/mapping-budget.js'
import { Memtable } from '../lsm/memtable/memtable.js'
import type { MemtableLog } from '../lsm/memtable-log.js'
import { repairDirectory } from '../lsm/repair/repair-run.js'
import { Level } from '../lsm/version/level.js'
import { LiveTable } from '../lsm/version/live-table.js'
import { Version } from '../lsm/version/version.js'
import { VersionSet } from '../lsm/version-set.js'
import type { LiveFiles } from '../manifest/live-files.js'
import { ManifestLog, readManifest } from '../manifest/manifest-log.js'
import { openOn } from '../open.js'
import { backends } from './backends.js'
import { ruleBrokenBy, takeBrokenRules } from './broken-rules.js'
import { openInlineBitcask } from './inline-bitcask.js'
import { InlineJobs } from './inline-jobs.js'
import { openInlineRecordLog } from './inline-record-log.js'
import { openInline } from './inline-store.js'
import { memoryDirectory } from './memory-directory.js'
import { tableOf } from './policy-table.js'
import { PowerCutStorage } from './power-cut-storage.js'
import { SimulatedRuntime } from './simulated-runtime.js'

afterEach(() => void vi.restoreAllMocks())

const bytes = (text: string): Buffer => Buffer.from(text)
const newDisk = (): PowerCutStorage => new PowerCutStorage({ mapped: true })
const internalsOf = (store: object) => store as { live: LiveFiles; log: MemtableLog; background: BitcaskBackground }
const contentOf = (store: Store): string[] =>
  [...store.scan()].map(({ key, value }) => `${Buffer.from(key)}=${Buffer.from(value!)}`).sort()
const manualOnly: Partial<LsmOptions> = { policy: { level0Tables: 100, baseBytes: 1 << 20, growth: 4 } }

/** The records that `fill` leaves. */
const content = ['a=2', 'c=1', 'd=1']

/** Writes two files, the second of which overwrites and deletes records of the first. */
async function fill(store: Store): Promise<void> {
  for (const key of 'abc') store.putSync(bytes(key), bytes('1'))
  await store.flush()
  store.putSync(bytes('a'), bytes('2'))
  store.deleteSync(bytes('b'))
  store.putSync(bytes('d'), bytes('1'))
  await store.flush()
}

/** Expects that one invariant has broken and made the store read-only, and that it reopens with all records. */
async function expectBroken(store: Store, rule: string | RegExp, reopen: () => Promise<Store>): Promise<void> {
  const [broken, ...others] = takeBrokenRules()
  expect([broken, others]).toEqual([typeof rule === 'string' ? rule : expect.stringMatching(rule), []])
  const refusal = {
    code: 'CASKADE_READ_ONLY',
    message:
      `the store is read-only until it is opened again. The cause is a broken invariant: ${broken}. ` +
      'This is a bug in Caskade: please report it with this message',
    cause: expect.any(InvariantError),
  }
  await expect(store.put(bytes('x'), bytes('1'))).rejects.toMatchObject(refusal)
  await expect(store.compactRange()).rejects.toMatchObject(refusal)
  expect(store.stats().readOnlyReason).toBe(refusal.message)
  expect(contentOf(store)).toEqual(content)
  await store.close()
  vi.restoreAllMocks()
  const reopened = await reopen()
  await reopened.compactRange()
  expect(contentOf(reopened)).toEqual(content)
  expect((await reopened.verify()).errors).toEqual([])
  await reopened.close()
}

/** Changes a compaction or merge job, so that it breaks an invariant while it runs. Returns whether it is such a job. */
function spoil(job: Job): boolean {
  const storeJob = job as StoreJob
  if (storeJob.type === 'compact') storeJob.snapshots = [2, 1]
  else if (storeJob.type === 'merge') storeJob.inputs[0]!.live.push(Uint32Array.of(1))
  else return false
  return true
}
const spoiledRules = {
  lsm: 'the snapshots of a compaction must be in ascending order',
  bitcask: 'a merge must visit all 4 live records, but it found 3',
}

/** Spoils all inline compactions and merges, and returns the list of those that have started. */
function spoilInlineJobs(): Job[] {
  const spoiled: Job[] = []
  const { run } = InlineJobs.prototype
  vi.spyOn(InlineJobs.prototype, 'run').mockImplementation(function (this: InlineJobs, job, callback) {
    if (spoil(job)) spoiled.push(job)
    run.call(this, job, callback)
  })
  return spoiled
}

/** Runs compactions and merges, spoiled, in a real thread, and other small jobs in this one. */
class SpoilingPool extends WorkerPool {
  constructor() {
    super(new URL('../job-worker.js', import.meta.url), runPostedJob, 1)
  }

  override runsInPlace(_: JobQueue, job: Job): boolean {
    return !spoil(job)
  }
}

describe.each(backends)('$name', (backend) => {
  async function filled() {
    const disk = newDisk()
    const events: StoreEvent[] = []
    const store = await backend.open(disk, { onEvent: (event) => events.push(event), retryMs: 1 })
    await fill(store)
    return { disk, store, events, reopen: () => backend.open(disk) }
  }

  test('an invalid manifest edit is not written, and makes only its own store read-only', async () => {
    const { disk, store, events, reopen } = await filled()
    const bystander = await backend.open(newDisk())
    const { live } = internalsOf(store)
    const size = disk.size(live.manifest.path)
    expect(() => live.apply({ dropSegments: [999] })).toThrow(InvariantError)
    expect(() => live.apply({ repaired: true })).toThrow(InvariantError)
    expect(disk.size(live.manifest.path)).toBe(size)
    expect(events).toEqual([
      {
        level: 'error',
        name: 'read-only',
        details: { reason: expect.stringMatching(/^broken invariant: a manifest/) },
      },
    ])
    await bystander.put(bytes('a'), bytes('1'))
    await bystander.close()
    await expectBroken(store, 'a manifest edit must drop only live files, but segment 999 is not live', reopen)
    expect(disk.openFiles).toBe(0)
  })

  test('a job that breaks an invariant is not retried, and its caller gets that error', async () => {
    const { store, events, reopen } = await filled()
    const spoiled = spoilInlineJobs()
    await expect(store.compactRange()).rejects.toBeInstanceOf(InvariantError)
    internalsOf(store).background.schedule()
    expect(spoiled).toHaveLength(1)
    expect(events.map(({ name }) => name)).toEqual(['read-only'])
    await expectBroken(store, spoiledRules[backend.name], reopen)
  })

  test('an invariant that breaks in a worker thread reaches the listeners of the main thread', async () => {
    const directory = mkdtempSync(join(memoryDirectory(), 'caskade-invariants-'))
    onTestFinished(() => rmSync(directory, { recursive: true }))
    // An automatic merge, which a timer starts a second after the open, would break the invariant before `compactRange`.
    for (const defaults of [lsmDefaults, bitcaskDefaults]) vi.spyOn(defaults, 'wakeLater').mockReturnValue(() => {})
    const options = { store: backend.name }
    const pool = new SpoilingPool()
    const store = await openOn(pool, directory, options)
    await fill(store)
    await expect(store.compactRange()).rejects.toBeInstanceOf(InvariantError)
    expect(pool.size).toBe(1)
    await expectBroken(store, spoiledRules[backend.name], () => {
      vi.spyOn(pool, 'runsInPlace').mockReturnValue(true)
      return openOn(pool, directory, options)
    })
  })

  test('an atomic batch in which an invariant breaks is rolled back, even if the batch catches the error', async () => {
    const { store, reopen } = await filled()
    const apply = (): void => {
      store.putSync(bytes('a'), bytes('3'))
      expect(() => invariant(false, 'a page must be sorted')).toThrow()
    }
    expect(() => store.atomic(apply)).toThrow(InvariantError)
    await expectBroken(store, 'a page must be sorted', reopen)
  })

  test('a pin that is released twice does not release another one', async () => {
    const { store, reopen } = await filled()
    const unpin = internalsOf(store).live.pin()
    unpin()
    unpin()
    await expectBroken(store, 'a pin on the live files must be released only once', reopen)
  })

  test('scans that outlive a compaction and the store release each file once', async () => {
    const { disk, store } = await filled()
    const scanOf = () => store.borrowRange()[Symbol.iterator]()
    const running = scanOf()
    running.next()
    await store.compactRange()
    const unstarted = scanOf()
    await store.close()
    expect(disk.openFiles).toBeGreaterThan(0)
    if (backend.name === 'lsm') expect(() => unstarted.next()).toThrow(/closed before the scan began/)
    unstarted.return?.()
    running.return?.()
    expect(disk.openFiles).toBe(0)
  })
})

test('a stopped runner still reports an invariant that its running job broke', async () => {
  const runner: JobRunner = new SpoilingPool().runner('background', 'off')
  const errors: unknown[] = []
  runner.run({ type: 'compact' }, (error) => errors.push(error))
  runner.run({ type: 'compact' }, (error) => errors.push(error))
  const broken = { rule: 'a rule must hold', threadId: -1 }
  // Replace the response of the running job, which would otherwise see that the runner is stopping.
  const pooled = runner as unknown as { complete(response: unknown): void }
  const { complete } = pooled
  pooled.complete = () => complete.call(runner, { error: { message: '', code: 'CASKADE_INTERNAL', broken } })
  await runner.stop()
  expect(errors).toEqual([expect.any(InvariantError), expect.objectContaining({ code: 'CASKADE_ABORTED' })])
  expect(takeBrokenRules()).toEqual([broken.rule])
})

describe('an LSM store', () => {
  async function filled() {
    const disk = newDisk()
    const store = await openInline(disk, manualOnly)
    await fill(store)
    return { disk, store, reopen: () => openInline(disk, manualOnly) }
  }

  test('does not start a compaction that would resurrect a deleted key', async () => {
    const { disk, store, reopen } = await filled()
    vi.spyOn(ManualCompaction.prototype, 'next').mockImplementation((levels) => ({
      inputs: [levels[0]![0]!.number],
      outputLevel: 0,
      isBottommost: true,
      isTrivialMove: false,
    }))
    const files = disk.list('/store')
    await expect(store.compactRange({ gte: bytes('a') })).rejects.toBeInstanceOf(InvariantError)
    expect(disk.list('/store')).toEqual(files)
    await expectBroken(store, /^a compaction that drops tombstones must have no older table below it/, reopen)
  })

  test('does not install tables that overlap in their level', async () => {
    const { store, reopen } = await filled()
    await store.compactRange()
    const { assignIngested } = VersionSet.prototype
    vi.spyOn(VersionSet.prototype, 'assignIngested').mockImplementation(function (this: unknown, prepared, sequence) {
      assignIngested.call(this, prepared, sequence, () => 6)
    })
    await expect(store.ingest([{ key: bytes('b'), value: bytes('3') }])).rejects.toBeInstanceOf(InvariantError)
    await expectBroken(store, /^tables \d+ and \d+ of level 6 must not overlap$/, reopen)
  })

  test('does not install the flush of a memtable while an older one is unflushed', async () => {
    const { store, reopen } = await filled()
    const { log } = internalsOf(store)
    for (const key of 'cd') {
      store.putSync(bytes(key), bytes('1'))
      log.rotate()
    }
    log.sealed = log.sealed.toReversed()
    await expect(store.flush()).rejects.toBeInstanceOf(InvariantError)
    await expectBroken(store, /^flushed memtable \d+ must be the oldest one$/, reopen)
  })

  test('opens read-only, instead of postponing it, if an overdue compaction breaks an invariant', async () => {
    const { disk, store, reopen } = await filled()
    for (let i = 0; i < 2; i++) {
      store.putSync(bytes('c'), bytes('1'))
      await store.flush()
    }
    await store.close()
    const spoiled = spoilInlineJobs()
    const events: string[] = []
    const owing = await openInline(disk, { onEvent: ({ name }) => events.push(name) })
    expect([spoiled.length, events]).toEqual([1, ['recovered', 'read-only']])
    await expectBroken(owing, spoiledRules.lsm, reopen)
  })

  test('becomes read-only if a scan releases a memtable too often', async () => {
    const { store, reopen } = await filled()
    vi.spyOn(Memtable.prototype, 'release').mockImplementationOnce(() =>
      invariant(false, 'a count must not go below 0'),
    )
    expect(contentOf(store)).toEqual(content)
    await expectBroken(store, 'a count must not go below 0', reopen)
  })

  test.each([
    ['history', () => vi.spyOn(DerivedWrites.prototype, 'end')],
    ['indexes', () => vi.spyOn(IndexWrites.prototype, 'covers').mockReturnValueOnce(false)],
  ])('rolls back a put and becomes read-only if an invariant of its %s breaks', async (_, spy) => {
    const { store, reopen } = await filled()
    await store.catalog.change((catalog) => catalog)
    spy().mockImplementationOnce(() => {
      throw brokenInvariant('a feature must be consistent')
    })
    expect(() => store.putSync(bytes('a'), bytes('3'))).toThrow(InvariantError)
    await expectBroken(store, 'a feature must be consistent', reopen)
  })

  test('reports a manifest with overlapping tables as corruption, which a repair removes', async () => {
    const { disk, store, reopen } = await filled()
    await store.close()
    const { state } = readManifest(disk, '/store')!
    for (const table of state.tables.values()) table.level = 3
    ManifestLog.begin(disk, '/store', state).close()
    const message = expect.stringMatching(
      /\.sst is damaged .* its keys overlap those of .*\.sst, which is also in level 3$/,
    )
    await expect(reopen()).rejects.toMatchObject({ code: 'CASKADE_CORRUPTION', message })
    const tables = { blockBytes: 4096, bloomBitsPerKey: 10, compression: 'none' } as const
    expect(await repairDirectory(disk, '/store', { tables, tableBytes: 1 << 20, salt: () => 1 })).toMatchObject({
      damage: [{ message }],
      lost: [],
      manifestRebuilt: false,
    })
    const repaired = await reopen()
    expect(contentOf(repaired)).toEqual(content)
    await repaired.close()
  })

  test("reports a table that was replaced by another store's as corruption, in a compaction and a repair", async () => {
    const withKey = async (key: string) => {
      const disk = newDisk()
      const store = await openInline(disk, manualOnly)
      store.putSync(bytes(key), bytes('1'))
      await store.flush()
      return { store, file: disk.contentOf(`/store/${disk.list('/store').find((name) => name.endsWith('.sst'))}`) }
    }
    const [own, foreign] = [await withKey('a'), await withKey('z')]
    own.store.healing.onDamage = () => true
    own.file.set(foreign.file)
    const corruption = { code: 'CASKADE_CORRUPTION', message: expect.stringContaining('one from another store') }
    await expect(own.store.compactRange()).rejects.toMatchObject(corruption)
    await expect(own.store.healing.discardDamagedBlocks()).rejects.toMatchObject(corruption)
    expect(own.store.stats().readOnlyReason).toBeUndefined()
    await Promise.all([own.store.close(), foreign.store.close()])
  })
})

describe('a Bitcask store', () => {
  test('does not merge a file that is not live', async () => {
    const disk = newDisk()
    const store = await openInlineBitcask(disk)
    await fill(store)
    const { segments } = internalsOf(store).live.manifest.state
    const [first] = segments.keys()
    const onProgress = (): void => void segments.delete(first!)
    await expect(store.compactRange({ onProgress })).rejects.toBeInstanceOf(InvariantError)
    const rule = /^the inputs of a merge must be live and finalized, but only \d of \d are$/
    await expectBroken(store, rule, () => openInlineBitcask(disk))
  })

  test('becomes read-only if a data file or a read view is released too often', async () => {
    const releaseView = vi.spyOn(ReadView.prototype, 'release')
    const releaseFile = vi.spyOn(FileTable.prototype, 'release')
    for (const kind of ['view', 'file']) {
      const store = await openInlineBitcask(newDisk())
      await fill(store)
      await store.compactRange()
      const [files, [merged]] = [releaseFile.mock.contexts.at(-1) as FileTable, releaseFile.mock.lastCall!]
      store.snapshot().close()
      if (kind === 'view') (releaseView.mock.contexts.at(-1) as ReadView).release()
      else files.release(merged)
      const rule = /^(a read view|segment \d+) must not be released more often than it was retained$/
      expect(takeBrokenRules()).toEqual([expect.stringMatching(rule)])
      expect(store.stats().readOnlyReason).toContain('must not be released more often')
      await store.close()
    }
  })
})

test('a record log becomes read-only after an invalid manifest edit, and reopens with its records', async () => {
  const disk = newDisk()
  const append = vi.spyOn(ManifestLog.prototype, 'append')
  const log = await openInlineRecordLog(disk)
  log.append(bytes('first'), 0, 5)
  log.commit()
  ;(append.mock.contexts[0] as ManifestLog).state.nextFile = 1
  expect(() => log.rotate()).toThrow(InvariantError)
  const [rule] = takeBrokenRules()
  expect(rule).toMatch(/^the next file number must not go back from \d+ to 1$/)
  expect(() => log.append(bytes('second'), 0, 6)).toThrow(
    `the log is read-only until it is opened again. The cause is a broken invariant: ${rule}.`,
  )
  await log.close()
  const reopened = await openInlineRecordLog(disk)
  const texts = Array.from(reopened.records(), (each) => String(Buffer.from(each.bytes.subarray(each.start, each.end))))
  expect(texts).toEqual(['first'])
  await reopened.close()
})

test('a background task that breaks an invariant is not run again', async () => {
  const runtime = new SimulatedRuntime()
  const tasks = new Tasks(runtime)
  const run = vi.fn(async () => invariant(false, 'a rule must hold'))
  const onError = vi.fn()
  const handle = tasks.add({ name: 'trim', run, everyMs: () => 10, onError })
  await runtime.advance(100)
  handle.wake()
  await runtime.advance(5000)
  expect([run.mock.calls.length, onError.mock.calls.length, tasks.status('trim').state]).toEqual([1, 1, 'failing'])
  expect(takeBrokenRules()).toEqual(['a rule must hold'])
})

test.each<[string, () => { release(): void }]>([
  [
    'a version',
    () => {
      const version = new Version(undefined, [], [], [])
      version.release()
      return version
    },
  ],
  ['a level', () => new Level(1, [])],
  ['a table', () => new LiveTable(tableOf(1, 'a') as never, {} as never)],
  [
    'memtable 1',
    () => {
      const disk = newDisk()
      disk.makeDirectory('/store')
      const memtable = Memtable.create(1, disk.createSegment('/store/000001.log', 8192), 1)
      memtable.release()
      return memtable
    },
  ],
])('%s without references cannot be released', (name, make) => {
  const counted = make()
  expect(ruleBrokenBy(() => counted.release())).toBe(`${name} must not be released more often than it was retained`)
})

test('a table cannot take its part of the mapping budget twice', () => {
  const budget = new MappingBudget(100)
  budget.tryReserve(7, 10, false)
  const undo = budget.release(7)
  undo()
  const rule = 'table 7 must count only once against the mapping budget'
  expect([ruleBrokenBy(undo), ruleBrokenBy(() => budget.tryReserve(7, 10, false))]).toEqual([rule, rule])
  expect(budget.availableBytes(false)).toBe(90)
})
