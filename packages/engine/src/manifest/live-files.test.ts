import { expect, test, vi } from 'vitest'
import { CaskadeError, type ErrorCode } from '../errors/errors.js'
import { InvariantError } from '../errors/invariant.js'
import type { Job, JobCallback, JobRunner } from '../jobs/job-runner.js'
import { InlineJobs } from '../testing/inline-jobs.js'
import { PowerCutStorage } from '../testing/power-cut-storage.js'
import { RecordedDisk, stateOf, tableEntryOf } from '../testing/recorded-disk.js'
import { LiveFiles, type RemoveJob, runRemove } from './live-files.js'
import { manifestVersion } from './manifest-format.js'
import { ManifestLog } from './manifest-log.js'
import { emptyState } from './manifest-state.js'

function liveFiles() {
  const disk = new PowerCutStorage({ mapped: false })
  disk.makeDirectory('/store')
  const files = ['/store/000010.sst', '/store/000011.sst']
  for (const file of files) disk.create(file).close()
  const state = stateOf({ nextFile: 100, addTables: [tableEntryOf(10), tableEntryOf(11)] })
  const failures: unknown[] = []
  const live: LiveFiles = new LiveFiles(ManifestLog.begin(disk, '/store', state), new InlineJobs(disk), (error) => {
    failures.push(error)
    live.halt()
  })
  const tables = () => disk.list('/store').filter((name) => name.endsWith('.sst'))
  return { disk, live, failures, files, tables }
}

test('after a failed sync of the manifest no file is removed, though the next sync would succeed', async () => {
  const { disk, live, failures, files, tables } = liveFiles()
  const { syncFile } = disk
  disk.syncFile = () => {
    disk.syncFile = syncFile
    throw new CaskadeError('CASKADE_IO', 'the device failed')
  }
  live.apply({ dropTables: [10] }, [files[0]!])
  live.apply({ dropTables: [11] }, [files[1]!])
  await live.drain()
  expect(failures).toHaveLength(1)
  expect(tables()).toHaveLength(2)
})

test('without a free descriptor, obsolete files wait for the next change', async () => {
  const { disk, live, failures, files, tables } = liveFiles()
  const { syncFile } = disk
  disk.syncFile = () => {
    throw new CaskadeError('CASKADE_EXHAUSTED', 'too many open files')
  }
  live.apply({ dropTables: [10] }, [files[0]!])
  await live.drain()
  expect(tables()).toHaveLength(2)
  disk.syncFile = syncFile
  live.apply({ dropTables: [11] }, [files[1]!])
  await live.drain()
  expect(failures).toEqual([])
  expect(tables()).toEqual([])
})

/** Returns `LiveFiles` whose deletion jobs end only when the test calls `finish`. */
function withHeldJobs() {
  const files = new RecordedDisk()
  const jobs: { job: RemoveJob; callback: JobCallback<void> }[] = []
  const failures: unknown[] = []
  const remover = {
    busy: false,
    run: (job: Job, callback: JobCallback<never>) =>
      void jobs.push({ job: job as RemoveJob, callback: callback as JobCallback<void> }),
    pump: vi.fn(),
    wait: vi.fn(),
    stop: vi.fn(async () => {}),
  }
  const manifest = ManifestLog.begin(files.storage, '/store', { ...emptyState(), nextFile: 100 })
  const live = new LiveFiles(manifest, remover as JobRunner, (error) => failures.push(error))
  files.takeCalls()
  const running = (): (readonly string[])[] => jobs.map(({ job }) => job.files)
  const finish = (code?: ErrorCode): void => jobs.shift()!.callback(code && new CaskadeError(code, 'failed'), undefined)
  return { files, live, remover, jobs, failures, running, finish }
}

async function hasResolved(promise: Promise<void>): Promise<boolean> {
  return Promise.race([promise.then(() => true), new Promise<boolean>((resolve) => setImmediate(resolve, false))])
}

test('a deletion job syncs the manifest before it removes any file', () => {
  const files = new RecordedDisk('M', 'a', 'b')
  runRemove(files.storage, { type: 'remove', manifest: '/store/M', files: ['/store/a', '/store/b'] })
  expect(files.takeCalls()).toEqual(['sync M', 'remove a', 'remove b'])
})

test.each([
  [0, []],
  [
    5,
    [
      [4, 0],
      [1, 0],
    ],
  ],
  [32, Array(8).fill([4, 0])],
  [33, [[33, Infinity]]],
])('%i obsolete files are deleted in small jobs, or in one that needs a thread', (count, expected) => {
  const { live, jobs, finish } = withHeldJobs()
  live.apply({}, count === 0 ? undefined : Array(count).fill('file'))
  const sizes: unknown[] = []
  for (; jobs.length > 0; finish()) {
    expect(jobs).toMatchObject([{ job: { type: 'remove', manifest: live.manifest.path } }])
    sizes.push([jobs[0]!.job.files.length, jobs[0]!.job.bytes])
  }
  expect(sizes).toEqual(expected)
})

test('no file is deleted if its edit fails', () => {
  const { files, live, running } = withHeldJobs()
  files.failOnce('append MANIFEST-000100')
  expect(() => live.apply({}, ['a'])).toThrow('injected')
  live.apply({}, ['b'])
  expect(running()).toEqual([['b']])
})

test('deletions wait for the last pin, but drain() does not', async () => {
  const { files, live, running } = withHeldJobs()
  const [first, second] = [live.pin(), live.pin()]
  live.apply({}, ['a'])
  expect(await hasResolved(live.drain())).toBe(true)
  expect(files.takeCalls()).toEqual(['append MANIFEST-000100', 'sync MANIFEST-000100'])
  first()
  expect(running()).toEqual([])
  second()
  expect(running()).toEqual([['a']])
  live.pin()
  expect(await hasResolved(live.removed())).toBe(true)
})

test('drain() waits for all deletions, which run one at a time', async () => {
  const { live, remover, running, finish } = withHeldJobs()
  for (const file of 'ab') live.apply({}, [file])
  const drained = live.drain()
  expect([await hasResolved(drained), running(), remover.pump.mock.calls.length]).toEqual([false, [['a']], 1])
  finish()
  expect([await hasResolved(drained), running()]).toEqual([false, [['b']]])
  finish()
  expect(await hasResolved(drained)).toBe(true)
})

test.each([
  ['CASKADE_ABORTED', 0, ['a', 'b']],
  ['CASKADE_EXHAUSTED', 0, ['a', 'b']],
  ['CASKADE_IO', 1, ['b']],
] as const)(
  'after a deletion fails with %s, %i failures are reported, and %j are deleted later',
  async (code, count, later) => {
    const { live, failures, running, finish } = withHeldJobs()
    for (const file of 'ab') live.apply({}, [file])
    const removed = live.removed()
    finish(code)
    expect([await hasResolved(removed), failures.length, running()]).toEqual([true, count, []])
    void live.removed()
    expect(running()).toEqual([later])
  },
)

test('after halt(), edits are still written unless an invariant has broken, and no file is deleted', () => {
  const { live, running } = withHeldJobs()
  live.halt(new Error('an fsync failed'))
  live.apply({}, ['a'])
  expect(running()).toEqual([])
  const broken = new InvariantError('a rule must hold')
  live.halt(broken)
  expect(() => live.apply({})).toThrow(broken)
})

test('raiseFormat accepts only known versions, and makes the store fail only after a lasting error', () => {
  const { files, live, failures } = withHeldJobs()
  for (const version of [manifestVersion + 1, 2.5])
    expect(() => live.raiseFormat(version)).toThrow(
      `must be at most ${manifestVersion} in this release, got ${version}`,
    )
  files.failOnce('create MANIFEST-000101', 'ENOSPC')
  expect(() => live.raiseFormat()).toThrow('ENOSPC')
  live.raiseFormat()
  expect([live.manifest.state.format, failures]).toEqual([2, []])
  files.failOnce('create MANIFEST-000103')
  expect(() => live.raiseFormat(manifestVersion)).toThrow('EIO')
  expect(failures).toMatchObject([{ code: 'CASKADE_IO' }])
})

test.each([
  ['is written anew', undefined, /^\/store\/CURRENT was damaged at offset 0, and has been rewritten$/, 0],
  ['stays after halt()', 'halt', /with a valid checksum$/, 0],
  ['stays on a full disk', 'ENOSPC', /valid checksum; it cannot be rewritten: .*ENOSPC/, 0],
  ['makes the store fail if it cannot be written', 'EIO', /valid checksum; it cannot be rewritten: .*EIO/, 1],
] as const)('a damaged CURRENT %s', (_, obstacle, message, count) => {
  const { files, live, failures } = withHeldJobs()
  expect(live.checkManifest()).toEqual([])
  files.write('/store/CURRENT', 'garbage')
  if (obstacle === 'halt') live.halt()
  else if (obstacle !== undefined) files.failOnce('create MANIFEST-000101', obstacle)
  const isHealed = obstacle === undefined || undefined
  expect(live.checkManifest()).toEqual([
    { file: '/store/CURRENT', offset: 0, message: expect.stringMatching(message), isHealed },
  ])
  expect([failures.length, live.manifest.findDamage() === undefined]).toEqual([count, isHealed === true])
})

test('a lost file makes the store fail, and close() stops the runner and closes the manifest', async () => {
  const { files, live, remover, failures } = withHeldJobs()
  live.apply({})
  await live.sync()
  live.pump()
  files.disk.remove('/store/CURRENT')
  files.disk.passSecond()
  await live.close()
  expect(failures).toMatchObject([{ name: 'FilesLostError' }])
  expect(files.takeCalls().at(-1)).toBe('sync MANIFEST-000100')
  expect([remover.pump.mock.calls.length, remover.stop.mock.calls.length, files.disk.openFiles]).toEqual([1, 1, 0])
})
