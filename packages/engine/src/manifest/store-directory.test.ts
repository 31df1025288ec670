import { describe, expect, test } from 'vitest'
import { RecordedDisk, stateOf, tableEntryOf } from '../testing/recorded-disk.js'
import { readManifest } from './manifest-log.js'
import { emptyState, type ManifestEdit } from './manifest-state.js'
import { beginManifest, readDirectory, segmentsWithoutEnd, unlistedSegments } from './store-directory.js'

const failure = (code: string, message: string) => expect.objectContaining({ code, message })
const listed: ManifestEdit = {
  addTables: [tableEntryOf(1)],
  addSegments: [
    { number: 2, salt: 1, end: 11, merged: true },
    { number: 3, salt: 1, end: 9 },
    { number: 4, salt: 1 },
  ],
}
const names = ['000001.sst', '000002.data', '000003.log', '000004.log']

describe('readDirectory', () => {
  const read = ({ storage }: RecordedDisk) => readDirectory(storage, '/store', 'lsm', false)
  const intact = () => {
    const files = new RecordedDisk(...names)
    return { files, path: files.writeManifest(listed) }
  }

  test('returns a new state for an empty directory, unless it is opened read-only', () => {
    const files = new RecordedDisk('LOCK')
    expect(read(files)).toEqual({ state: emptyState(), isNew: true, manifest: undefined })
    expect(() => readDirectory(files.storage, '/store', 'lsm', true)).toThrow(
      failure('CASKADE_IO', 'there is no store in /store: to create one, open it without readOnly'),
    )
  })

  test('returns the state, and the path of a manifest without a torn tail', () => {
    const { files, path } = intact()
    const state = stateOf({ ...listed, nextFile: 101 })
    expect(read(files)).toEqual({ state, isNew: false, manifest: path })
    files.append(path, 'x')
    expect(read(files)).toEqual({ state, isNew: false, manifest: undefined })
  })

  test('refuses an unfinished checkpoint', () => {
    expect(() => read(new RecordedDisk('UNFINISHED'))).toThrow(
      failure('CASKADE_IO', '/store is an unfinished checkpoint or restore: run that again, or remove the directory'),
    )
  })

  const edits = { lsm: {}, bitcask: { bitcask: { secret: [1, 2] } }, 'record log': { recordLog: {} } } as const
  test.each([
    [
      'lsm',
      'bitcask',
      `an lsm store: open it with store 'lsm', or turn it into a bitcask store with "caskade convert"`,
    ],
    [
      'bitcask',
      'lsm',
      `a bitcask store: open it with store 'bitcask', or turn it into an lsm store with "caskade convert"`,
    ],
    ['lsm', 'record log', `an lsm store: open it with store 'lsm'`],
    ['record log', 'bitcask', 'a record log: open it with openRecordLog'],
  ] as const)('opens a directory of the kind %s as such, but not as %s', (actual, expected, text) => {
    const files = new RecordedDisk()
    files.writeManifest(edits[actual])
    expect(readDirectory(files.storage, '/store', actual, true).isNew).toBe(false)
    expect(() => readDirectory(files.storage, '/store', expected, true)).toThrow(
      failure('CASKADE_WRONG_STORE', `/store holds ${text}`),
    )
  })

  test.each([
    ['000001.sst', 9, 10],
    ['000001.sst', 11, 10],
    ['000002.data', 10, 11],
    ['000003.log', 8, 9],
  ])('reports %s as corrupt with %i bytes instead of %i', (name, size, expected) => {
    const { files } = intact()
    files.write(`/store/${name}`, 'x'.repeat(size))
    const what = `it has ${size} bytes, but the manifest says ${expected}: it was truncated, restore it`
    expect(() => read(files)).toThrow(`/store/${name} is damaged at offset ${size}: ${what}`)
  })

  test('names all missing files, or blames the last edit if that is invalid', () => {
    const { files, path } = intact()
    const where = `${path} is damaged at offset ${files.disk.size(path)}`
    for (const name of ['000001.sst', '000004.log']) files.disk.remove(`/store/${name}`)
    expect(() => read(files)).toThrow(`${where}: files it lists are missing: /store/000001.sst, /store/000004.log`)
    files.append(path, 'x')
    expect(() => read(files)).toThrow(`${where}: a manifest record does not match its checksum`)
  })
})

test('the segments to replay are those without an end, and those from the next file number on, in order', () => {
  const { storage } = new RecordedDisk('000008.log', '000009.log', '000010.sst', '1000000.log', '999999.log', 'LOCK')
  const open = [9, 5].map((number) => ({ number, salt: 1 }))
  const state = stateOf({ nextFile: 9, addSegments: [...open, { number: 3, salt: 1, end: 9 }] })
  expect(unlistedSegments(storage, '/store', state)).toEqual([9, 1_000_000, 999_999])
  expect(segmentsWithoutEnd(storage, '/store', state)).toEqual([5, 9, 999_999, 1_000_000])
})

describe('beginManifest', () => {
  const kept = { number: 5, salt: 1, end: 1, bytes: 1, smallestSequence: 1, largestSequence: 1 }
  const live = [...names, '000003.hint', '000005.log', 'notes'].sort()
  function closedStore(...strays: string[]) {
    const files = new RecordedDisk(...live, '000006.keydir', ...strays)
    const path = files.writeManifest({ ...listed, addKept: [kept] }, { keydir: { number: 6, salt: 1 } })
    return { files, path, state: readManifest(files.disk, '/store')!.state }
  }

  test('writes nothing if the manifest is unchanged and no file is stray', () => {
    const { files, path, state } = closedStore()
    const log = beginManifest(files.storage, '/store', state, path)
    expect([log.path, log.hasBegun, state.keydir, files.takeCalls()]).toEqual([path, false, undefined, []])
  })

  test.each([
    ['the state has changed', [], false, 101],
    ['files are stray', ['000002.log', '000007.hint', '000200.sst', 'CURRENT.tmp'], true, 201],
  ])(
    'if %s, writes a manifest above all file numbers, and then deletes what it does not list',
    (_, strays, isUnchanged, number) => {
      const { files, path, state } = closedStore(...strays)
      const log = beginManifest(files.storage, '/store', state, isUnchanged ? path : undefined)
      expect(files.disk.list('/store')).toEqual([...live, 'CURRENT', `MANIFEST-000${number}`].sort())
      const calls = files.takeCalls()
      expect(calls.indexOf('remove 000006.keydir')).toBeGreaterThan(calls.lastIndexOf('syncDirectory /store'))
      expect(readManifest(files.disk, '/store')).toMatchObject({ path: log.path, state })
      log.close()
    },
  )

  test('closes the new manifest if a deletion fails', () => {
    const { files, state } = closedStore()
    files.failOnce('remove 000006.keydir')
    expect(() => beginManifest(files.storage, '/store', state, undefined)).toThrow('000006.keydir')
    expect(files.disk.openFiles).toBe(0)
  })
})
