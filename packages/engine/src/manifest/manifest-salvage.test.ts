import { describe, expect, test } from 'vitest'
import { newCatalog } from '../interface/new-ids.js'
import { RecordedDisk, stateOf, tableEntryOf } from '../testing/recorded-disk.js'
import { encodeManifestHeader } from './manifest-format.js'
import { ManifestLog } from './manifest-log.js'
import { repairedStateFields, salvageManifest, salvageStore } from './manifest-salvage.js'
import { emptyState, type ManifestEdit } from './manifest-state.js'

const listed: ManifestEdit = {
  nextFile: 100,
  addTables: [tableEntryOf(1)],
  addSegments: [
    { number: 2, salt: 1, end: 9, merged: true },
    { number: 3, salt: 1 },
  ],
}
const state = stateOf({ ...listed, nextFile: 101 })
const dropped = new Set<number>()
const salvage = ({ storage }: RecordedDisk) => salvageManifest(storage, '/store')
const missing = (name: string) => ({ file: `/store/${name}`, offset: 0, message: `/store/${name} is missing` })
const damageOf = (file: string, text: string) => ({ file, offset: 0, message: expect.stringContaining(text) })

describe('salvageManifest', () => {
  test('finds no damage in an empty directory, an intact store, or a torn last edit', () => {
    expect(salvage(new RecordedDisk())).toEqual({ state: emptyState(), isComplete: true, dropped, damage: [] })
    const files = new RecordedDisk('000001.sst', '000002.data', '000003.log')
    const path = files.writeManifest(listed)
    expect(salvage(files)).toEqual({ state, isComplete: true, dropped, damage: [] })
    files.append(path, 'x')
    expect(salvage(files)).toEqual({ state, isComplete: true, dropped, damage: [] })
  })

  test('reports missing files, and distrusts the manifest only if its last edit is invalid too', () => {
    const files = new RecordedDisk()
    const path = files.writeManifest(listed)
    const damage = ['000001.sst', '000002.data', '000003.log'].map(missing)
    expect(salvage(files)).toEqual({ state, isComplete: true, dropped, damage })
    const torn = { file: path, offset: files.disk.size(path), message: 'a manifest record does not match its checksum' }
    files.append(path, 'x')
    expect(salvage(files)).toEqual({ state, isComplete: false, dropped, damage: [...damage, torn] })
  })

  test('without a valid CURRENT, reads the newest manifest, and lists the files that its edits have dropped', () => {
    const files = new RecordedDisk('MANIFEST-000050', 'notes')
    const tables = [1, 4].map((number) => tableEntryOf(number))
    const log = ManifestLog.begin(files.disk, '/store', { ...stateOf({ ...listed, addTables: tables }), format: 3 })
    log.append({ dropTables: [1, 4], addTables: [tableEntryOf(4, { level: 1 })] })
    log.append({ dropSegments: [2, 3] })
    log.append({ addSegments: [{ number: 3, salt: 1 }] })
    files.write('/store/CURRENT', 'garbage')
    const damage = [damageOf('/store/CURRENT', 'does not contain the name of a manifest')]
    expect(salvage(files)).toEqual({ state: log.state, isComplete: false, dropped: new Set([1, 2]), damage })
  })

  test.each([
    ['there is none', [], []],
    ['it is unreadable', ['MANIFEST-000050'], [damageOf('/store', 'only 15 bytes long')]],
  ])('without CURRENT, starts from an empty state if the manifest is needed but %s', (_, manifests, more) => {
    const damage = [damageOf('/store/CURRENT', 'the file is missing'), ...more]
    const files = new RecordedDisk('000001.sst', ...manifests)
    expect(salvage(files)).toEqual({ state: emptyState(), isComplete: false, dropped, damage })
  })

  test.each(['CURRENT', 'notes'])('takes no newer format for damage, if the file %s is overwritten', (name) => {
    const files = new RecordedDisk()
    files.write(files.writeManifest({}), encodeManifestHeader(99))
    files.write(`/store/${name}`, 'garbage')
    expect(() => salvage(files)).toThrow(expect.objectContaining({ code: 'CASKADE_NEWER_FORMAT' }))
  })
})

test('salvageStore continues the file numbers above those of the manifest and of all files', () => {
  const nextFileWith = (name: string, hasManifest: boolean): number => {
    const files = new RecordedDisk(name)
    if (hasManifest) files.writeManifest({}, { nextFile: 1 })
    return salvageStore(files.storage, '/store').state.nextFile
  }
  expect([
    nextFileWith('000007.sst', false),
    nextFileWith('000007.sst', true),
    nextFileWith('000200.log', true),
  ]).toEqual([8, 101, 201])
  expect(() => nextFileWith('notes', false)).toThrow(
    expect.objectContaining({ code: 'CASKADE_IO', message: 'there is no store in /store' }),
  )
})

test('a repaired store keeps its format, jump and catalog, may be behind, and has stale indexes', () => {
  expect(repairedStateFields(emptyState())).toStrictEqual({ format: 1, mayBeBehind: true })
  const [leap, catalog] = [
    { from: 1, to: 2, atMs: 3, skipped: 4 },
    { value: newCatalog(), reserved: 5 },
  ]
  expect(repairedStateFields({ ...stateOf({ leap, catalog }), format: 3 })).toStrictEqual({
    format: 3,
    leap,
    mayBeBehind: true,
    catalog: { ...catalog, past: 'repaired', hasStaleIndexes: true },
  })
  // A copy that was never opened still needs its own database id.
  expect(repairedStateFields(stateOf({ catalog: { ...catalog, past: 'copied' } })).catalog?.past).toBe('copied')
})
