import { databasePrefixes, valueTag } from '@caskade/engine'
import { expect, test } from 'vitest'
import { type BackupRecord, decodeRecords, encodeRecords, stateRecord } from './backup-record-format.js'
import type { PieceChanges } from './change-sort.js'
import { bucketsOfMovedKeys, movedKeyTest, stateAs, withMovedChanges } from './moved-keys.js'
import type { BucketSettings, Move } from './repository.js'

const recordOf = (kind: BackupRecord['kind'], key: string, time = 0, tag = 0, value = ''): BackupRecord => ({
  kind,
  key: Buffer.from(key),
  value: Buffer.from(value),
  tag,
  expiresAt: 0,
  stamp: 0,
  time,
})
const siblingsOf = (key: string, count: number): Uint8Array =>
  encodeRecords(Array.from({ length: count }, (_, i) => recordOf('sibling', key, 0, 0, `${i}`)))
const published = (key: string, time: number, count = 1) => stateRecord(Buffer.from(key), siblingsOf(key, count), time)
const written = (key: string, time: number, tag = 0) =>
  stateRecord(Buffer.from(key), encodeRecords([recordOf('put', key, 0, tag)]), time)

async function* each<T>(...items: T[]): AsyncGenerator<T> {
  yield* items
}
const piece = (from: number, to: number, ...records: BackupRecord[]): PieceChanges => ({
  from,
  to,
  records: encodeRecords(records),
})

test('only the keys of database 0 move', () => {
  const [some, all] = [movedKeyTest([{ prefix: 'a' }, { prefix: 'cd' }]), movedKeyTest([{ prefix: '' }])]
  expect(['a', 'ab', 'b', 'c', 'cde'].filter((key) => some(Buffer.from(key)))).toEqual(['a', 'ab', 'cde'])
  const keys = [Buffer.from('\0a'), Buffer.concat([databasePrefixes[3]!, Buffer.from('a')])]
  expect(keys.map(all)).toEqual([true, false])
})

test('both kinds of changes are merged by time, however the pieces are cut', async () => {
  const strong = each(
    piece(
      1,
      10,
      recordOf('put', 'm0', 1),
      recordOf('put', 'm1', 3),
      recordOf('put', 'other', 4),
      recordOf('delete', 'm1', 10),
    ),
    piece(10, 20, recordOf('deleteRange', 'a', 11)),
    piece(20, 30, recordOf('put', 'm3', 30), recordOf('put', 'm4', 31)),
  )
  const multiMaster = each(
    piece(1, 5, published('m1', 2), published('x', 5)),
    piece(
      5,
      22,
      published('x', 5),
      published('m2', 9),
      published('m2', 20, 0),
      published('m3', 21),
      published('m3', 23),
    ),
  )
  const merged = await Array.fromAsync(withMovedChanges(multiMaster, strong, [{ prefix: 'm' }]))
  const textOf = ({ kind, key, value, time }: BackupRecord): string =>
    `${time} ${Buffer.from(key)} ${kind === 'put' ? decodeRecords(value).next().value!.kind : `is ${kind}`}`
  expect(merged.map(({ from, to, records }) => [from, to, ...decodeRecords(records).map(textOf)])).toEqual([
    [1, 10, '2 m1 sibling', '3 m1 put', '5 x sibling', '9 m2 sibling', '10 m1 is delete'],
    [10, 20, '11 a is deleteRange', '20 m2 is delete'],
    [20, 30, '21 m3 sibling', '30 m3 put'],
  ])
})

test('a state takes the kind of its bucket', () => {
  const as = (isMultiMaster: boolean, state: Uint8Array) =>
    Array.from(decodeRecords(stateAs(isMultiMaster, state)), ({ kind, value }) => kind + Buffer.from(value))
  const collection = written('k', 1, valueTag.hash).value
  expect([as(true, siblingsOf('k', 2)), as(false, siblingsOf('k', 2))]).toEqual([['sibling0', 'sibling1'], ['put0']])
  expect([as(true, written('k', 1).value), as(true, collection), as(false, collection)]).toEqual([
    ['sibling'],
    [],
    ['put'],
  ])
})

const strong: BucketSettings = { prefix: 'm', kind: 'strong' }
const lww: BucketSettings = { prefix: 'm', kind: 'multi-master', rule: 'lww' }
const siblings = (siblingsMax: number): BucketSettings => ({ ...lww, rule: 'siblings', siblingsMax })
const hash = (time: number) => written('m1', time, valueTag.hash)

test.each<
  [string, BucketSettings | undefined, BucketSettings | undefined, number | undefined, BackupRecord[], unknown]
>([
  ['before the first copy', undefined, lww, undefined, [written('m1', 5), published('x', 6, 2)], undefined],
  ['after the first copy', strong, lww, undefined, [hash(4), published('m1', 5)], lww],
  ['a copy to a strong bucket', lww, strong, 11, [written('m1', 5), published('m2', 6)], lww],
  ['a collection after the last copy', lww, strong, 11, [hash(5)], strong],
  ['the end', siblings(2), undefined, 10, [published('m1', 10, 2)], undefined],
  ['a new rule without siblings', lww, siblings(2), undefined, [published('m1', 5)], lww],
  ['a new rule with siblings', lww, siblings(2), undefined, [published('m1', 5, 2)], siblings(2)],
  ['a reversal that no runner saw', strong, strong, 11, [published('m1', 5, 3), published('m2', 6, 2)], siblings(3)],
  ['the same without a bucket', undefined, undefined, 11, [published('m1', 4), published('m1', 5, 2)], siblings(2)],
  ['a first bucket', undefined, lww, undefined, [published('m1', 5)], lww],
  ['a strong bucket again', strong, { ...strong, ttlSeconds: 1 }, 11, [published('m1', 5)], strong],
  ['a write after the end', strong, lww, 4, [hash(5)], strong],
  ['two moves that no runner saw', lww, lww, 11, [published('m1', 4), hash(5)], strong],
])('the bucket at time 10: %s', async (_, before, after, endTime, puts, expected) => {
  const settingsOf = (bucket: BucketSettings | undefined, moves?: Move[]) => ({
    catalog: undefined,
    buckets: [...(bucket ? [bucket] : []), { ...strong, prefix: 'm:nested' }],
    moves,
  })
  const later = settingsOf(after, [{ prefix: 'm', ...(endTime && { endTime }) }])
  expect(await bucketsOfMovedKeys(settingsOf(before), later, each(...puts), 10)).toEqual(
    settingsOf(expected as never).buckets,
  )
})

test('a move that had ended before the earlier settings does not bring later ones', async () => {
  const settingsOf = (bucket: BucketSettings) => ({
    catalog: undefined,
    buckets: [bucket],
    moves: [{ prefix: 'm', endTime: 1 }],
  })
  expect(await bucketsOfMovedKeys(settingsOf(lww), settingsOf({ ...lww, ttlSeconds: 1 }), each(), 10)).toEqual([lww])
})

test('each key follows its own move and its own bucket', async () => {
  const [outer, nested, other] = ['', 'm', 'x'].map((prefix) => ({ ...lww, prefix })) as [
    BucketSettings,
    BucketSettings,
    BucketSettings,
  ]
  const known = { prefix: 'a', endTime: 1 }
  const earlier = { catalog: undefined, buckets: [outer, nested], moves: [known] }
  const moves = [known, { prefix: 'x', endTime: 8 }, { prefix: '', endTime: 11 }]
  const later = { ...earlier, buckets: [outer, nested, other], moves }
  const puts = each(published('m1', 5, 2), published('x1', 6, 2))
  expect(await bucketsOfMovedKeys(earlier, later, puts, 10)).toEqual([outer, siblings(2), other])
})
