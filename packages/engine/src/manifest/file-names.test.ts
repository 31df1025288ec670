import { join } from 'node:path'
import { expect, test } from 'vitest'
import { RecordedDisk } from '../testing/recorded-disk.js'
import { firstContentOf } from './empty-directory.js'
import {
  clockPath,
  dataPath,
  hintPath,
  keydirPath,
  lockPath,
  lostPath,
  parseFileName,
  reserveName,
  segmentPath,
  tablePath,
  unfinishedName,
} from './file-names.js'
import { otherManifests, storeFiles } from './store-files.js'

test.each([
  [tablePath('d', 7), '000007.sst', { kind: 'table', number: 7 }],
  [segmentPath('d', 1_234_567), '1234567.log', { kind: 'segment', number: 1_234_567 }],
  [dataPath('d', 7, false), '000007.log', { kind: 'segment', number: 7 }],
  [dataPath('d', 7, true), '000007.data', { kind: 'data', number: 7 }],
  [hintPath('d', 7), '000007.hint', { kind: 'hint', number: 7 }],
  [keydirPath('d', 7), '000007.keydir', { kind: 'keydir', number: 7 }],
  [lockPath('d'), 'LOCK', undefined],
  [lostPath('d'), 'lost', undefined],
  [clockPath('d'), 'CLOCK', undefined],
  [join('d', reserveName), 'RESERVE', undefined],
  [join('d', unfinishedName), 'UNFINISHED', undefined],
])('%s is named as released, and parses back', (path, name, parsed) => {
  expect([path, parseFileName(name)]).toEqual([join('d', name), parsed])
})

test('parseFileName recognises manifests and temporary files', () => {
  expect(parseFileName('MANIFEST-1234567')).toEqual({ kind: 'manifest', number: 1_234_567 })
  for (const name of ['CURRENT.tmp', 'MANIFEST-000007.tmp', '000007.sst.tmp', '1234567.log.tmp'])
    expect(parseFileName(name)).toEqual({ kind: 'temporary', number: 0 })
})

test("parseFileName ignores files that are not the engine's, so that they are never deleted", () => {
  const names = [
    ...['00007.sst', 'x000007.sst', '000007.sst.1', '000007xsst', '000007.txt', 'abcdef.log', `${2 ** 52}.log`],
    ...['MANIFEST-00007', 'OLD-MANIFEST-000007', 'MANIFEST-000007.bak', 'MANIFEST-abcdef', 'CURRENT'],
    ...['my-CURRENT.tmp', 'CURRENT.tmp.1', '7.sst.tmp', 'MANIFEST-7.tmp', '000007.data.tmp', 'notes.tmp'],
  ]
  expect(names.filter((name) => parseFileName(name) !== undefined)).toEqual([])
})

test("storeFiles lists the engine's files, and otherManifests all manifests but one", () => {
  const { storage } = new RecordedDisk('MANIFEST-000003', 'notes', '000002.sst', 'MANIFEST-000001')
  expect(storeFiles(storage, '/store')).toEqual([
    { kind: 'table', number: 2, path: '/store/000002.sst' },
    { kind: 'manifest', number: 1, path: '/store/MANIFEST-000001' },
    { kind: 'manifest', number: 3, path: '/store/MANIFEST-000003' },
  ])
  expect(otherManifests(storage, '/store', '/store/MANIFEST-000003')).toEqual(['/store/MANIFEST-000001'])
})

test('a directory counts as empty with only the entries of file systems, desktops and git', () => {
  const ignored = [
    ...['LOCK', '._LOCK', 'lost+found', '.snapshot', '.snapshots', '.zfs', '.gitkeep', '.keep'],
    ...['.DS_Store', '.fseventsd', '.Spotlight-V100', '.TemporaryItems', '.Trashes'],
    ...['$RECYCLE.BIN', 'System Volume Information', 'desktop.ini', 'Thumbs.db'],
  ]
  expect(firstContentOf(ignored)).toBeUndefined()
  for (const name of ['._notes', 'LO._CK', 'x_LOCK', '.git']) expect(firstContentOf([...ignored, name, 'z'])).toBe(name)
})
