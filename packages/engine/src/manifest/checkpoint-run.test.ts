import { expect, test, vi } from 'vitest'
import { newCatalog } from '../interface/new-ids.js'
import { RecordedDisk, stateOf, tableEntryOf } from '../testing/recorded-disk.js'
import { writeCheckpoint } from './checkpoint-run.js'
import { type CopyJob, runCopy } from './copy-run.js'
import { readManifest } from './manifest-log.js'
import type { CatalogState, ManifestEdit } from './manifest-state.js'

const segments = [
  { number: 2, salt: 1, end: 7, merged: true },
  { number: 3, salt: 1, end: 8 },
]
const lsm: ManifestEdit = { nextFile: 9, addTables: [tableEntryOf(1)], addSegments: segments.slice(1) }
const finished = ['000001.sst', '000003.log', 'CLOCK', 'CURRENT', 'MANIFEST-000009']

function setUp(...inTarget: string[]) {
  const files = new RecordedDisk('000001.sst', '000002.data', '000002.hint', '000003.log')
  for (const name of inTarget) files.write(`/copy/${name}`, 'old')
  const abort = new AbortController()
  const copy = vi.fn(async (job: CopyJob) => runCopy(files.disk, job))
  const addClock = (): void => files.storage.create('/copy/CLOCK').close()
  const write = (edit = lsm, synced = Promise.resolve()): Promise<void> =>
    writeCheckpoint(files.storage, '/store', '/copy', stateOf(edit), synced, copy, addClock, abort.signal)
  const copied = (): string[] => files.disk.list('/copy').filter((name) => name !== 'LOCK')
  return { files, abort, copy, write, copied }
}

test('a checkpoint is marked as unfinished until its files and its manifest are durable', async () => {
  const { files, write, copied } = setUp()
  await write()
  const calls = files.takeCalls().map((call) => call.replace('/copy/', ''))
  expect(calls.filter((call) => !/MANIFEST|CURRENT\.tmp/.test(call))).toEqual([
    ...['makeDirectory /copy', 'lock LOCK'],
    ...['create UNFINISHED', 'append UNFINISHED', 'sync UNFINISHED', 'syncDirectory /copy'],
    ...['link 000001.sst', 'link 000003.log', 'create CLOCK', 'syncDirectory /copy'],
    ...['syncDirectory /copy', 'rename CURRENT', 'syncDirectory /copy'],
    ...['remove UNFINISHED', 'syncDirectory /copy'],
  ])
  expect([copied(), files.disk.openFiles]).toEqual([finished, 0])
  expect(readManifest(files.disk, '/copy')!.state).toEqual(stateOf({ ...lsm, nextFile: 10, mayBeBehind: true }))
  files.disk.lock('/copy/LOCK', 'exclusive').release()
})

test.each<[string, ManifestEdit, [string, number][]]>([
  [
    'an LSM store',
    { ...lsm, addSegments: segments },
    [
      ['000001.sst', 10],
      ['000002.data', 7],
      ['000003.log', 8],
    ],
  ],
  [
    'a Bitcask store',
    { nextFile: 9, addSegments: segments, bitcask: { secret: [1, 2] } },
    [
      ['000002.data', 7],
      ['000002.hint', 11],
      ['000003.log', 8],
    ],
  ],
])('without hard links, the files of %s are copied up to their ends', async (_, edit, sizes) => {
  const { files, copy, write } = setUp()
  vi.spyOn(files.disk, 'link').mockReturnValue(false)
  await write(edit)
  expect(copy.mock.calls.flat()).toEqual(
    sizes.map(([name, bytes]) => ({ type: 'copy', from: `/store/${name}`, to: `/copy/${name}`, bytes })),
  )
})

test.each<[Partial<CatalogState>, Partial<CatalogState>]>([
  [{ openIn: 'witness', past: 'repaired', hasStaleIndexes: false }, {}],
  [{ hasStaleIndexes: true }, { hasStaleIndexes: true }],
  [{ handedOverAt: 0 }, { hasStaleIndexes: true }],
  [{ isBare: true }, { isBare: true }],
])('the copy of a catalog with %j is marked as copied, with %j', async (original, kept) => {
  const { files, write } = setUp()
  const catalog = { value: newCatalog(), reserved: 5 }
  await write({ ...lsm, catalog: { ...catalog, ...original } })
  expect(readManifest(files.disk, '/copy')!.state.catalog).toEqual({ ...catalog, past: 'copied', ...kept })
})

test.each([
  [['notes'], 'notes'],
  [['notes', 'UNFINISHED'], 'notes'],
  [['000001.sst', 'CURRENT'], '000001.sst'],
])('a target with %j is refused, and keeps its own files', async (names, content) => {
  const { write, copied } = setUp(...names)
  await expect(write()).rejects.toMatchObject({
    code: 'CASKADE_IO',
    message: `cannot write a checkpoint to /copy: it contains ${content}; choose an empty or new directory`,
  })
  expect(copied()).toEqual(names.filter((name) => name !== 'UNFINISHED'))
})

test('another open store in the target is refused before its lock is touched', async () => {
  const { files, write } = setUp('CURRENT')
  await expect(write()).rejects.toThrow('it contains CURRENT')
  expect(files.takeCalls()).toEqual(['makeDirectory /copy'])
})

test('an unfinished checkpoint is removed first, and its marker last', async () => {
  const { files, write, copied } = setUp('UNFINISHED', 'CURRENT', 'CLOCK', '000007.sst', '.keep')
  await write()
  expect(
    files
      .takeCalls()
      .slice(2, 8)
      .map((call) => call.replace('/copy/', '')),
  ).toEqual([
    ...['remove CURRENT', 'remove CLOCK', 'remove 000007.sst', 'syncDirectory /copy'],
    ...['remove UNFINISHED', 'syncDirectory /copy'],
  ])
  expect(copied()).toEqual(['.keep', ...finished])
})

test.each(['sync /copy/UNFINISHED', 'link /copy/000003.log', 'rename /copy/CURRENT', 'remove /copy/UNFINISHED'])(
  'a checkpoint that fails at "%s" leaves the target as it was',
  async (call) => {
    for (const existed of [false, true]) {
      const { files, write } = setUp()
      if (existed) files.disk.makeDirectory('/copy')
      files.failOnce(call)
      await expect(write()).rejects.toMatchObject({ code: 'CASKADE_IO' })
      expect([files.disk.makeDirectory('/copy'), files.disk.list('/copy')]).toEqual([!existed, []])
      files.disk.lock('/copy/LOCK', 'exclusive').release()
    }
  },
)

test('no manifest is written if the files could not be synced', async () => {
  const { files, write } = setUp()
  await expect(write(lsm, Promise.reject(new Error('fsync failed')))).rejects.toThrow('fsync failed')
  expect(files.takeCalls()).not.toContain('create /copy/CLOCK')
})

test.each([
  ['link', 1, 0],
  ['copy', 2, 1],
  ['last copy', 2, 2],
])('an abort during the %s stops a checkpoint before its next step', async (step, links, copies) => {
  const { files, abort, copy, write } = setUp()
  const link = vi.spyOn(files.disk, 'link').mockImplementation(() => {
    if (step === 'link') abort.abort()
    return false
  })
  copy.mockImplementation(async () => void (copy.mock.calls.length === copies && abort.abort()))
  await expect(write()).rejects.toMatchObject({ name: 'AbortError' })
  expect([link.mock.calls.length, copy.mock.calls.length]).toEqual([links, copies])
})

test('a checkpoint yields to the event loop before each 64th link', async () => {
  const { files, write } = setUp()
  const link = vi.spyOn(files.disk, 'link').mockReturnValue(true)
  const written = write({ nextFile: 200, addTables: Array.from({ length: 130 }, (_, i) => tableEntryOf(i + 1)) })
  expect(link).toHaveBeenCalledTimes(63)
  await new Promise(setImmediate)
  expect(link).toHaveBeenCalledTimes(127)
  await written
  expect(link).toHaveBeenCalledTimes(130)
})
