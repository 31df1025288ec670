import { expect, test } from 'vitest'
import { storageError } from '../io/storage-error.js'
import { InlineJobs } from '../testing/inline-jobs.js'
import { PowerCutStorage } from '../testing/power-cut-storage.js'
import { SegmentPreallocator } from './segment-preallocator.js'

const capacity = 64 << 10

/** Creates a preallocator whose jobs stay queued until the test calls `runner.pump`. */
function setUp() {
  const storage = new PowerCutStorage({ mapped: true })
  storage.makeDirectory('/d')
  storage.makeDirectory('/m')
  storage.create('/m/MANIFEST-000001').close()
  const changes: string[] = []
  storage.onChange = (operation) => changes.push(operation)
  const runner = new InlineJobs(storage, () => {})
  let number = 10
  const failures: unknown[] = []
  const warnings: string[] = []
  const host = {
    manifest: {
      path: '/m/MANIFEST-000001',
      allocateFile: () => number++,
      beginIfDue: () => {},
      append: () => {},
      sync: () => changes.push('sync'),
    },
    onFailure: (error: unknown) => failures.push(error),
    onWarning: ({ code }: { code: string }) => warnings.push(code),
  }
  const preallocator = new SegmentPreallocator(storage, '/d', capacity, runner, host)
  const active = storage.createSegment('/d/active', capacity, 8 << 10)
  return { storage, changes, runner, preallocator, active, failures, warnings }
}

test('space is allocated ahead of the writer in few steps, and the next segment is created once', () => {
  const { runner, preallocator, active, changes } = setUp()
  const requested: string[] = []
  for (let end = 4096; end < capacity; end += 512) {
    changes.length = 0
    preallocator.prepare(active, end)
    runner.pump()
    if (changes.length > 0) requested.push(changes.join(' '))
    if (end + 512 > active.allocated) active.allocate(end + (8 << 10))
  }
  expect(requested.filter((change) => change === 'sync createSegment syncDirectory')).toHaveLength(1)
  expect(requested.length).toBeLessThan(10)
})

test('no segment is created before the manifest is synced: it lists the segment before', () => {
  const { preallocator, changes } = setUp()
  changes.length = 0
  preallocator.create(0)
  expect(changes).toEqual(['sync', 'createSegment', 'syncDirectory'])
})

test('a prepared segment is used once, and its name is on disk', () => {
  const { storage, runner, preallocator, active } = setUp()
  active.allocate(capacity)
  preallocator.prepare(active, capacity - 100)
  runner.pump()
  const taken = preallocator.take(0)!
  expect([taken.number, taken.file.capacity, taken.file.allocated]).toEqual([10, capacity, 8 << 10])
  expect(storage.crashClone(0, 1).list('/d')).toContain('000010.log')
  expect(preallocator.take(0)).toBeUndefined()
})

test('a prepared segment gets enough disk space for a large record', () => {
  const { runner, preallocator, active } = setUp()
  active.allocate(capacity)
  preallocator.prepare(active, capacity - 100)
  runner.pump()
  expect(preallocator.take(40_000)!.file.allocated).toBeGreaterThanOrEqual(40_000)
})

test('if the next segment is still being prepared, the writer waits for it', () => {
  const { preallocator, active } = setUp()
  active.allocate(capacity)
  preallocator.prepare(active, capacity - 100)
  expect(preallocator.take(0)!.number).toBe(10)
})

test('a prepared segment that is ready too late, or too small, is removed, so that numbers ascend', () => {
  const { storage, runner, preallocator, active } = setUp()
  active.allocate(capacity)
  preallocator.prepare(active, capacity - 100)
  const { wait } = runner
  runner.wait = () => {}
  expect(preallocator.take(0)).toBeUndefined()
  runner.wait = wait
  runner.pump()
  expect(storage.list('/d')).toEqual(['active'])
  preallocator.prepare(active, capacity - 100)
  runner.pump()
  expect(preallocator.take(capacity + 1)).toBeUndefined()
  expect(storage.list('/d')).toEqual(['active'])
})

test('a prepared segment without space for a large record gives back what it has', () => {
  const { storage, runner, preallocator, active } = setUp()
  active.allocate(capacity)
  preallocator.prepare(active, capacity - 100)
  runner.pump()
  storage.onChange = (operation) => {
    if (operation === 'allocate') throw storageError(operation, '/d', Object.assign(new Error(), { code: 'ENOSPC' }))
  }
  expect(() => preallocator.take(40_000)).toThrow(expect.objectContaining({ code: 'CASKADE_DISK_FULL' }))
  expect(storage.list('/d')).toEqual(['active'])
})

test('closing removes the prepared segment', () => {
  const { storage, runner, preallocator, active } = setUp()
  active.allocate(capacity)
  preallocator.prepare(active, capacity - 100)
  runner.pump()
  preallocator.close()
  expect(storage.list('/d')).toEqual(['active'])
})

test('a segment whose records are in tables before its space is allocated is no failure', () => {
  const { storage, runner, preallocator, active, warnings } = setUp()
  preallocator.prepare(active, active.allocated)
  active.close()
  storage.remove('/d/active')
  runner.pump()
  expect(warnings).toEqual([])
})

test('failures are reported; if the directory cannot be synced, the store must take no more writes', () => {
  for (const [operation, code] of [
    ['createSegment', 'ENOSPC'],
    ['syncDirectory', 'EIO'],
  ] as const) {
    const { storage, runner, preallocator, active, failures, warnings } = setUp()
    active.allocate(capacity)
    storage.onChange = (name) => {
      if (name === operation) throw storageError(operation, '/d', Object.assign(new Error(code), { code }))
    }
    preallocator.prepare(active, capacity - 100)
    runner.pump()
    expect(preallocator.take(0)).toBeUndefined()
    expect(warnings).toEqual([code === 'EIO' ? 'CASKADE_IO' : 'CASKADE_DISK_FULL'])
    expect(failures).toHaveLength(code === 'EIO' ? 1 : 0)
  }
})
