import { expect, test } from 'vitest'
import { newCatalog } from '../interface/new-ids.js'
import { keyOf } from '../testing/policy-table.js'
import { stateOf, tableEntryOf } from '../testing/recorded-disk.js'
import { applyEdit, emptyState, type ManifestEdit, snapshotEdit, tableEntry } from './manifest-state.js'

const kept = (number: number) => ({ number, salt: 1, end: 9, bytes: 9, smallestSequence: 1, largestSequence: 1 })
const settings = {
  bitcask: { secret: [1, 2] },
  recordLog: { unsyncedIn: 'id' },
  repaired: true,
  leap: { from: 1, to: 2, atMs: 3, skipped: 4 },
  mayBeBehind: true,
  catalog: { value: newCatalog(), reserved: 5 },
} satisfies ManifestEdit
const full = {
  nextFile: 9,
  sequence: 8,
  addTables: [tableEntryOf(1), tableEntryOf(2)],
  addSegments: [
    { number: 5, salt: 1 },
    { number: 6, salt: 1 },
  ],
  addKept: [kept(3), kept(4)],
  ...settings,
} satisfies ManifestEdit
const keydir = { number: 7, salt: 1 }

test('a new state has the first format, and no files', () => {
  const [tables, segments, kept] = [new Map(), new Map(), new Map()]
  expect(emptyState()).toStrictEqual({ format: 1, nextFile: 1, sequence: 0, tables, segments, kept })
})

test('a snapshot edit has the whole state except the keydir snapshot, and omits what is not set', () => {
  const state = stateOf({ ...full, keydir })
  expect(state).toMatchObject({ ...settings, keydir })
  expect(snapshotEdit(state)).toStrictEqual(full)
  const cleared = stateOf({ repaired: false, mayBeBehind: false })
  expect(snapshotEdit(cleared)).toStrictEqual({ nextFile: 1, sequence: 0, addTables: [], addSegments: [] })
})

test.each<ManifestEdit>([{}, { nextFile: 8, sequence: 7 }])('the edit %j changes nothing', (edit) => {
  const state = stateOf({ ...full, keydir })
  applyEdit(state, edit)
  expect(state).toStrictEqual(stateOf({ ...full, keydir }))
})

test('an edit drops files before it adds any, and can clear flags', () => {
  const state = stateOf(full)
  const added = {
    addTables: [tableEntryOf(2, { level: 3 })],
    addSegments: [{ number: 6, salt: 1, end: 9 }],
    addKept: [kept(5)],
  }
  const changed = { nextFile: 10, sequence: 11, repaired: false, mayBeBehind: false }
  applyEdit(state, { dropTables: [1, 2], dropSegments: [5, 6], dropKept: [3, 4, 5], ...added, ...changed })
  expect(state).toStrictEqual(stateOf({ ...settings, ...added, ...changed }))
})

test.each([
  [{}, {}],
  [{ rangeSpan: { lower: 'Yg==', upper: 'Yw==' } }, { rangeSpan: { lower: keyOf('b'), upper: keyOf('c') } }],
  [{ rangeSpan: { lower: 'Yg==' } }, { rangeSpan: { lower: keyOf('b'), upper: undefined } }],
])('the keys of a table with %j are stored in base64, and `checked` is not stored', (stored, inMemory) => {
  const entry = tableEntryOf(1, stored)
  const meta = stateOf({ addTables: [entry] }).tables.get(1)!
  expect(meta).toStrictEqual({ ...entry, smallestKey: keyOf('a'), largestKey: keyOf('z'), ...inMemory })
  expect(tableEntry({ ...meta, checked: true })).toStrictEqual(entry)
})
