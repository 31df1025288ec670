import { expect, test } from 'vitest'
import type { HistoryChange } from '../../interface/store-history.js'
import { ChangeSelection } from './change-selection.js'
import {
  asMultiMaster,
  asMultiMasterReset,
  decodeHistoryPage,
  encodeHistoryPage,
  encodeWrite,
  newHistoryKey,
  readHistoryRecord,
  writeHistoryKey,
} from './history-format.js'
import { encodeMultiMasterState } from './multi-master-format.js'

const bytes = (hex: string) => Uint8Array.from(Buffer.from(hex.replaceAll(' ', ''), 'hex'))
const none = bytes('')
const siblings = [
  { value: bytes('aaaa'), tag: 2, expiresAt: 2 ** 48 - 1, timestampMs: 2 ** 40 + 1 },
  { value: none, tag: 0, expiresAt: 0, timestampMs: 7 },
]
const states = [
  { context: bytes('cc'), siblings },
  { context: bytes('dd'), siblings: [] },
]
const record = bytes(
  [
    '00000000',
    '1c 0100 29000000 0900000000000000 6b 01000000 cc',
    '010000000001 ffffffffffff 02000000 02 aaaa',
    '070000000000 000000000000 00000000 00',
    '18 0100 05000000 6c 01000000 dd',
    '28 0000 00000000',
  ].join(''),
)

function changesOf(value: Uint8Array): HistoryChange[] {
  const [key, changes] = [newHistoryKey(), [] as HistoryChange[]]
  writeHistoryKey(key, 100, 0, -1)
  readHistoryRecord(key, 0, value, 0, value.length, changes)
  return changes
}

test('the states of multi-master keys have the bytes of docs/internals/engine/history.md', () => {
  const target = Buffer.alloc(200)
  const write = (at: number, key: Uint8Array, value: Uint8Array, tag: number, version: number) =>
    encodeWrite(target, at, key, 0, key.length, value, 0, value.length, 0, tag, version)
  let end = write(4, bytes('6b'), encodeMultiMasterState(states[0]!), asMultiMaster, 9)
  end = write(end, bytes('6c'), encodeMultiMasterState(states[1]!), asMultiMaster, 0)
  end = write(end, none, none, asMultiMasterReset, 0)
  expect(target.toString('hex', 0, end)).toBe(Buffer.from(record).toString('hex'))
})

test('a change has the latest sibling as its value, and is a deletion without siblings', () => {
  const { value, tag, expiresAt } = siblings[0]!
  expect(changesOf(record)).toMatchObject([
    { type: 'put', key: bytes('6b'), value, tag, expiresAt, version: 9, multiMaster: states[0] },
    { type: 'delete', key: bytes('6c'), multiMaster: states[1] },
    { type: 'reset', last: true, multiMaster: { siblings: [] } },
  ])
})

test('a page carries the states to clients', () => {
  const page = {
    id: 'ab'.repeat(16),
    changes: changesOf(record),
    end: { time: 100, order: 3 },
    latest: 101,
    isNewest: true,
  }
  expect(decodeHistoryPage(Buffer.from(encodeHistoryPage(page)))).toEqual(page)
})

test.each([
  [{}, []],
  [{ multiMaster: true }, ['put', 'delete', 'reset']],
  [{ multiMaster: true, prefix: bytes('6c') }, ['delete', 'reset']],
])('the request %j selects %j', (request, types) => {
  const selection = new ChangeSelection(request, { time: 99, order: 0 })
  selection.add({ changes: changesOf(record), end: { time: 100, order: 3 } }, 0)
  expect(selection.changes.map(({ type }) => type)).toEqual(types)
})

test.each([
  [{ prefix: bytes('6b') }, 1],
  [{ prefix: bytes('6b'), database: 0 }, 1],
  [{ prefix: bytes('6c') }, 0],
  [{ database: 1 }, 0],
])('the request %j selects a reset with a key scope %i times, and without the scope', (request, count) => {
  const selection = new ChangeSelection({ ...request, multiMaster: true }, { time: 99, order: 0 })
  const changes = changesOf(bytes('00000000 28 0000 04000000 00 0100 6b'))
  selection.add({ changes, end: { time: 100, order: 3 } }, 0)
  expect(selection.changes).toMatchObject(Array(count).fill({ type: 'reset', key: none, value: none }))
})

test.each([
  [{ database: 0 }, 1],
  [{ database: 0, prefix: bytes('6b6b') }, 1],
  [{ database: 0, prefix: bytes('6c') }, 0],
  [{ database: 0, multiMaster: true }, 0],
  [{ database: 1 }, 0],
  [{}, 0],
])('the request %j selects the reset of a move %i times, as an ordinary one', (request, count) => {
  const selection = new ChangeSelection(request, { time: 99, order: 0 })
  selection.add({ changes: changesOf(bytes('00000000 38 0000 04000000 00 0100 6b')), end: { time: 100, order: 3 } }, 0)
  expect(selection.changes.map(({ type, value, multiMaster }) => [type, value.length, multiMaster])).toEqual(
    Array(count).fill(['reset', 0, undefined]),
  )
})
