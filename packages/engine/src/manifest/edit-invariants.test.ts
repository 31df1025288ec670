import { expect, test } from 'vitest'
import { ruleBrokenBy } from '../testing/broken-rules.js'
import { checkEdit } from './edit-invariants.js'
import { applyEdit, emptyState, type ManifestEdit, type TableEntry } from './manifest-state.js'

const table = (number: number) => ({ number, level: 1, smallestKey: '', largestKey: '' }) as TableEntry
const kept = (number: number) => ({ number, salt: 1, end: 9, bytes: 9, smallestSequence: 1, largestSequence: 1 })
const state = emptyState()
applyEdit(state, {
  nextFile: 20,
  addTables: [table(2), table(3)],
  addKept: [kept(4)],
  addSegments: [
    { number: 6, salt: 1, end: 9 },
    { number: 10, salt: 1 },
    { number: 15, salt: 1, end: 9, merged: true },
  ],
})

test.each<[string, ManifestEdit]>([
  ['no change', {}],
  ['a flush', { addTables: [table(19)], dropSegments: [10], addKept: [kept(10)], dropKept: [4] }],
  ['a compaction', { dropTables: [2, 3], addTables: [table(18), table(19)] }],
  ['a move to another level', { dropTables: [2], addTables: [table(2)] }],
  ['a new log segment below the number of a merge output', { addSegments: [{ number: 11, salt: 2 }] }],
  ['the end of a live segment', { addSegments: [{ number: 10, salt: 1, end: 9 }] }],
  ['a merge', { dropSegments: [6, 15], addSegments: [{ number: 8, salt: 1, end: 9, merged: true }] }],
])('checkEdit accepts %s', (_, edit) => {
  expect(ruleBrokenBy(() => checkEdit(state, edit))).toBeUndefined()
})

const alreadyLive = (number: number) => `a manifest edit must not add file ${number}, which is already live`

test.each<[ManifestEdit, string]>([
  [{ dropTables: [2, 6] }, 'a manifest edit must drop only live files, but table 6 is not live'],
  [{ dropSegments: [4] }, 'a manifest edit must drop only live files, but segment 4 is not live'],
  [{ dropKept: [6] }, 'a manifest edit must drop only live files, but retained segment 6 is not live'],
  [{ dropTables: [2, 2] }, 'a manifest edit must not drop table 2 twice'],
  [{ addTables: [table(2)], dropTables: [3] }, alreadyLive(2)],
  [{ addTables: [table(4)] }, alreadyLive(4)],
  [{ addTables: [table(6)] }, alreadyLive(6)],
  [{ addSegments: [{ number: 2, salt: 1 }] }, alreadyLive(2)],
  [{ addSegments: [{ number: 10, salt: 1 }] }, alreadyLive(10)],
  [{ addSegments: [{ number: 10, salt: 2, end: 9 }] }, alreadyLive(10)],
  [{ addSegments: [{ number: 6, salt: 1, end: 10 }] }, alreadyLive(6)],
  [{ addSegments: [{ number: 10, salt: 1, end: 9 }], dropSegments: [10] }, alreadyLive(10)],
  [{ addTables: [table(19)], addSegments: [{ number: 19, salt: 1 }] }, 'a manifest edit must not add file 19 twice'],
  [{ addTables: [table(20)] }, 'added file 20 must be below the next file number 20'],
  [{ addKept: [kept(10)] }, 'segment 10 must leave the log in the edit that retains it'],
  [{ addKept: [kept(10), kept(10)], dropSegments: [10] }, 'a manifest edit must not add file 10 twice'],
  [
    { addSegments: [{ number: 11, salt: 1, end: 9 }] },
    'a manifest edit must not record the end of segment 11, which is not live',
  ],
  [{ addSegments: [{ number: 9, salt: 1 }] }, 'new log segment 9 must have a higher number than segment 10'],
])('checkEdit rejects %j', (edit, rule) => {
  expect(ruleBrokenBy(() => checkEdit(state, edit))).toBe(rule)
})
