import { expect, test, vi } from 'vitest'
import { CaskadeError } from '../errors/errors.js'
import { RecordedDisk, stateOf, tableEntryOf } from '../testing/recorded-disk.js'
import { FileWatch } from './file-watch.js'

const state = stateOf({
  addTables: [tableEntryOf(1)],
  addSegments: [
    { number: 2, salt: 1, end: 9, merged: true },
    { number: 3, salt: 1, end: 9 },
    { number: 4, salt: 1 },
  ],
})

function watched() {
  const files = new RecordedDisk('LOCK', 'CURRENT', 'M', '000001.sst', '000002.data', '000003.log', '000004.log')
  const watch = new FileWatch(files.storage, '/store')
  for (const name of ['M', '000004.log']) watch.track(`/store/${name}`)
  const checks = {
    directory: () => watch.checkDirectory(),
    log: () => watch.checkLog(state, '/store/M'),
    finished: () => watch.checkSomeFinished(state),
  }
  /** Returns the names of the checks that fail, each of which must throw `message`. */
  const failing = (message?: string): string[] =>
    Object.entries(checks).flatMap(([name, check]) => {
      try {
        check()
        return []
      } catch (error) {
        expect(error).toMatchObject({ name: 'FilesLostError', message })
        return [name]
      }
    })
  return { files, watch, failing }
}

test.each([
  ['LOCK', ['directory', 'log'], ['directory', 'log']],
  ['CURRENT', ['log'], []],
  ['M', ['log'], ['log']],
  ['000001.sst', ['finished'], []],
  ['000002.data', ['finished'], []],
  ['000003.log', ['finished'], []],
  ['000004.log', ['log', 'finished'], ['log', 'finished']],
])('the removal of %s fails the checks %j, and its replacement %j', (name, removed, replaced) => {
  const { files, failing } = watched()
  const path = `/store/${name}`
  expect(failing()).toEqual([])
  files.write(path, 'a copy')
  expect(failing(`${path} was replaced while it was in use`)).toEqual(replaced)
  const other = watched()
  other.files.disk.remove(path)
  expect(other.failing(`${path} was removed or moved while it was in use`)).toEqual(removed)
})

test('a file that is no longer written may be replaced', () => {
  const { files, watch, failing } = watched()
  watch.untrack('/store/000004.log')
  files.write('/store/000004.log', 'a copy')
  expect(failing()).toEqual([])
})

test('a directory that had no lock file is not expected to have one', () => {
  expect(() => new FileWatch(new RecordedDisk().storage, '/store').checkDirectory()).not.toThrow()
})

test('a failed lookup is no loss, but a bug in the lookup is thrown', () => {
  const { files, watch, failing } = watched()
  const identify = vi.spyOn(files.disk, 'identify').mockImplementation(() => {
    throw new CaskadeError('CASKADE_IO', 'no permission')
  })
  watch.track('/store/M')
  expect(failing()).toEqual([])
  identify.mockImplementationOnce(() => {
    throw new TypeError('a bug')
  })
  expect(() => watch.checkDirectory()).toThrow(TypeError)
  identify.mockRestore()
  files.write('/store/M', 'a copy')
  expect(failing('/store/M was replaced while it was in use')).toEqual(['log'])
})

test('each call checks the next 64 immutable files, and the round then starts again', () => {
  const { disk, storage } = new RecordedDisk()
  const many = stateOf({ addTables: Array.from({ length: 70 }, (_, i) => tableEntryOf(i + 1)) })
  const watch = new FileWatch(storage, '/store')
  const identify = vi.spyOn(disk, 'identify').mockReturnValue('a file')
  const checked = [1, 2, 3].map(() => {
    identify.mockClear()
    watch.checkSomeFinished(many)
    return [identify.mock.calls[0]![0], identify.mock.calls.length]
  })
  expect(checked).toEqual([
    ['/store/000001.sst', 64],
    ['/store/000065.sst', 6],
    ['/store/000001.sst', 64],
  ])
})
