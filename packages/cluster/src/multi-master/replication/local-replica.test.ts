import { expect, test } from 'vitest'
import { keyOf, ReplicaRig, statusName, writeOf } from '../../testing/replica-rig.js'
import { defaultBucket, siblingsBucket, text } from '../../testing/small-cluster.js'
import { recordOf, recordText, vectorOf } from '../../testing/test-records.js'
import { recordBytesMax } from '../../wire/frame-format.js'
import type { ClientWrite } from '../../wire/replication-messages.js'
import { encodeContext } from '../record/context-format.js'
import { recordVersion } from '../record/read-record.js'

const key = keyOf('k')
const [old, fresh, both] = ['B1 | B1=x@10', 'C1 | C1=y@20', 'B1 C1 | B1=x@10 C1=y@20']
const rigWith = (record: string | undefined) => new ReplicaRig().put(record === undefined ? {} : { k: record })
const mint = ({ deps, wallMs }: ReplicaRig, write: Partial<ClientWrite> = {}, bucket = siblingsBucket) =>
  statusName(deps.local.mint(0, key, writeOf(write), bucket, wallMs))

test.each([
  [undefined, fresh, fresh, fresh, fresh],
  [undefined, old, old, old, undefined],
  [undefined, 'B1 | B1-@10', undefined, undefined, undefined],
  [undefined, 'B1 | B1-@11', 'B1 | B1-@11', 'B1 | B1-@11', 'B1 | B1-@11'],
  [old, 'B2 | B2-@10.1', 'B2 | B2-@10.1', 'B2 | B2-@10.1', 'B2 | B2-@10.1'],
  [old, both, both, both, both],
  [fresh, old, both, both, fresh],
  [fresh, both, both, 'overloaded', fresh],
  [undefined, both, both, 'overloaded', 'overloaded'],
])(
  'repaired through 10, %s receives %s: a merge gives %s, a write %s and a repair %s',
  (before, received, ...expected) => {
    const outcomes = (['mergeAndStore', 'applyWrite', 'applyRepair'] as const).map((method) => {
      const rig = rigWith(before)
      rig.watermarks.repairedMs[0] = 10
      const status = statusName(rig.deps.local[method](0, key, recordOf(received), siblingsBucket))
      if (status !== 'ok') expect(rig.stored().k).toBe(before)
      return status === 'ok' ? rig.stored().k : status
    })
    expect(outcomes).toEqual(expected)
  },
)

test.each([
  ['corrupt', ['damaged', 'damaged', 'damaged', 'damaged', 'damaged', 'damaged']],
  ['incomplete', ['damaged', 'damaged', 'damaged', 'damaged', 'damaged', 'ok']],
])('a %s record is neither read nor overwritten, except by a refetch', (damage, expected) => {
  const rig = rigWith(old)
  const { local } = rig.deps
  rig.watermarks.repairedMs[0] = 20
  if (damage === 'corrupt') rig.store.corrupt(0, key)
  else rig.watermarks.incomplete.add(0)
  const writes = (['applyWrite', 'applyRepair', 'mergeAndStore'] as const).map(
    (method) => () => local[method](0, key, recordOf(both), siblingsBucket),
  )
  const statuses = [
    mint(rig),
    ...[local.read(0, key), local.readOwned(0, key), ...writes.map((write) => write())].map(statusName),
  ]
  expect([statuses, rig.trees.unreadable.size]).toEqual([expected, Number(damage === 'corrupt')])
})

test('a merge that changes nothing writes nothing, and only a reused dot is reported', () => {
  const rig = rigWith(both)
  const { ticket } = rig.store
  for (const record of [old, 'B1 | B1=a@10', both]) rig.deps.local.applyWrite(0, key, recordOf(record), siblingsBucket)
  expect([rig.store.ticket, rig.events]).toEqual([ticket, ['records-corrupt s two different writes have the same dot']])
})

test('the observer hears of each change, and of the undoing of one that the store refuses', () => {
  const rig = rigWith(old)
  const { local } = rig.deps
  const changes: unknown[] = []
  local.observer = { changed: (_p, _k, ...records) => changes.push(records.map(recordText)), damaged: () => {} }
  const deleted = 'B2 | B2-@30'
  rig.store.shortage = 'reserve'
  const statuses = [fresh, deleted].map((record) =>
    statusName(local.applyWrite(0, key, recordOf(record), siblingsBucket)),
  )
  expect([statuses, local.lsnOf(0, key), local.lsnOf(1, key), local.lsnOf(0, keyOf('other'))]).toEqual([
    ['diskFull', 'ok'],
    // Both records have changed their key entries.
    4,
    0,
    0,
  ])
  local.purge(0, key, recordOf(deleted))
  expect([local.lsnOf(0, key), rig.stored()]).toEqual([5, {}])
  expect(changes).toEqual([
    [old, both],
    [both, old],
    [old, deleted],
    [deleted, undefined],
  ])
  rig.store.failSync()
  expect(statusName(local.put(0, key, undefined, recordOf(deleted)))).toBe('readOnly')
})

const contextOf = (history: string) =>
  encodeContext({ keyHash: 0, history: vectorOf(history), stampMs: 0, stampLogical: 0 })
const restoredRecord = { replaces: false, values: ['p', 'q'].map((value) => ({ value: text(value), expiresAt: 0 })) }

test.each<[string | undefined, Partial<ClientWrite>, string]>([
  [both, { context: contextOf('B1') }, 'A2 B1 C1 | A2=v@1000 C1=y@20'],
  [both, { ifVersion: recordVersion(recordOf(both), 1000) }, 'A2 B1 C1 | A2=v@1000 B1=x@10 C1=y@20'],
  [both, { ifVersion: recordVersion(recordOf(old), 1000) }, 'condition'],
  [both, { ifVersion: 0 }, 'condition'],
  [undefined, { ifVersion: 0 }, 'A2 | A2=v@1000'],
  [undefined, { ifVersion: 1 }, 'condition'],
  [`${old}#1.2`, { ifVersion: 0, requestHigh: 1, requestLow: 2 }, `${old}#1.2`],
  [both, { context: contextOf('A9') }, 'badContext'],
  ['B3 | B1=x@1 B2=y@2 B3=z@3', {}, 'tooManySiblings'],
  [undefined, { restoredRecord }, 'A3 | A2=q@1000 A3=p@1000.1'],
])('minting on %s, case %#', (before, write, expected) => {
  const rig = rigWith(before)
  const status = mint(rig, write, { ...siblingsBucket, resolution: { rule: 'siblings', siblingsMax: 3 } })
  const stored = rig.stored().k
  if (status === 'ok') expect([stored, recordText(rig.deps.local.record)]).toEqual([expected, expected])
  else expect([status, stored]).toEqual([expected, before])
})

test('a minted record has at most 64 MiB', () => {
  const value = new Uint8Array(recordBytesMax - 43)
  const writes = [
    { value: value.subarray(1) },
    { value },
    { restoredRecord: { replaces: true, values: [{ value, expiresAt: 0 }] } },
  ]
  expect(writes.map((write) => mint(new ReplicaRig(), write))).toEqual(['ok', 'tooLarge', 'tooLarge'])
})

test('nothing is minted if the epoch cannot be stored', () => {
  const rig = new ReplicaRig()
  rig.store.failSync()
  expect(mint(rig)).toBe('readOnly')
})

test('earlier epochs are folded once repair has passed the first write of the current one', () => {
  const rig = new ReplicaRig()
  mint(rig, {}, defaultBucket)
  rig.epoch.raise()
  const records = [0, 1000, 1001].map((repairedMs) => {
    rig.watermarks.repairedMs[0] = repairedMs
    mint(rig, {}, defaultBucket)
    rig.wallMs += 10
    return recordText(rig.deps.local.record)!.split(' |')[0]
  })
  expect(records).toEqual(['A2 A(2)2', 'A2 A(2)3', 'A(0)1 A(2)4'])
})
