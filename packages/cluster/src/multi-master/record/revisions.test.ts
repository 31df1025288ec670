import { expect, test } from 'vitest'
import { lww, type Resolution } from '../../port/resolution.js'
import { recordOf, recordText } from '../../testing/test-records.js'
import { SharedStamps } from '../causality/shared-stamps.js'
import { mergeRecords } from './merge-records.js'
import { recordTimestampMs, recordVersion } from './read-record.js'
import { checkRecord, isValidRecord } from './record-format.js'

const siblings: Resolution = { rule: 'siblings', siblingsMax: 8 }

test('the bytes of a revision and of an eventual write', () => {
  const hexOf = (text: string) => Buffer.from(recordOf(text)).toString('hex')
  const start = `c100010001${'00000100000001000000000002'}${'00000100000001000000000001'}${'0000000000050006'}`
  expect(hexOf('A2 | A1=v@5.6^7.8~9#10.11')).toBe(
    `${start}0e${'000000000009'}${'0000000000070008'}${'0000000a0000000b'}0000000176`,
  )
  expect(hexOf('A2 | A1=v@5.6!')).toBe(`${start}100000000176`)
  for (const text of ['A2 | A1=v@5.6^7.8~9#10.11', 'A2 | A1-@5^7', 'A2 | A1=v@5!']) {
    checkRecord(recordOf(text))
    expect(recordText(recordOf(text))).toBe(text)
  }
  expect(isValidRecord(recordOf('A2 | A1=v@5^0'))).toBe(false)
})

test.each<[string, Resolution, string[], string]>([
  ['later revisions win', lww, ['A1 | A1=a@5', 'A1 B1 | A1=b@5^9', 'A1 B2 | A1=c@5^9.1'], 'A1 B2 | A1=c@5^9.1'],
  ['also without seeing each other', lww, ['A1 B1 | A1=b@5^9', 'A1 C1 | A1=c@5^8'], 'A1 B1 C1 | A1=b@5^9'],
  ['a history does not decide', lww, ['A1 B1 | A1=b@5^9', 'A1 B2 | A1=c@5^8'], 'A1 B2 | A1=b@5^9'],
  ['a later timestamp comes first', lww, ['A1 B1 | A1=b@6^8', 'A1 B2 | A1=c@5^9'], 'A1 B2 | A1=b@6^8'],
  ['a missed write wins', lww, ['A1 B1 | A1=b@5^90', 'A1 C1 | C1-@6', 'A1 | A1=a@5'], 'A1 B1 C1 | C1-@6'],
  ['also by its dot', lww, ['A1 B1 C1 | A1=b@5^90', 'C1 | C1=c@5'], 'A1 B1 C1 | C1=c@5'],
  ['an earlier one loses', lww, ['A1 B1 | A1=b@5^90', 'C1 | C1=c@4'], 'A1 B1 C1 | A1=b@5^90'],
  ['a change of expiry replaces its origin', siblings, ['A1 | A1=a@5', 'A1 B1 | A1=a@7^9~50'], 'A1 B1 | A1=a@7^9~50'],
  ['it goes with its origin', siblings, ['A1 B1 | A1=a@7^9~50', 'A1 C1 | C1-@6', 'A1 | A1=a@5'], 'A1 B1 C1 | C1-@6'],
  [
    'it stays beside a concurrent value',
    siblings,
    ['A1 B1 | A1=a@5^9~50', 'A1 C1 | A1=a@5 C1=c@6', 'A1 D1 | A1=a@5^9~40'],
    'A1 B1 C1 D1 | A1=a@5^9~50 C1=c@6',
  ],
])('merges in any order: %s', (_, resolution, texts, expected) => {
  const counters = { lwwLosses: 0, reusedDots: 0 }
  const rotations = texts.map((_, i) => [...texts.slice(i), ...texts.slice(0, i)])
  for (const order of [...rotations, ...rotations.map((each) => each.toReversed())])
    expect(recordText(order.map(recordOf).reduce((a, b) => mergeRecords(a, b, resolution, counters)))).toBe(expected)
  expect(counters.reusedDots).toBe(0)
})

test('each revision has its own version and time', () => {
  const records = ['A1 | A1=v@5', 'A2 | A1=v@5^9', 'A3 | A1=v@5^9.1~50'].map(recordOf)
  expect(new Set(records.map((record) => recordVersion(record, 0))).size).toBe(3)
  expect(records.map(recordTimestampMs)).toEqual([5, 9, 9])
})

test('members share no timestamp, and a key in the future does not advance the next', () => {
  const topology = { members: [2, 5, 9].map((number) => ({ number })) } as never
  const issued = [2, 9].map((self) => {
    const stamps = new SharedStamps()
    const calls = [
      [10, 0, 0],
      [10, 0, 0],
      [9, 10, 5],
      [10, 50, 2],
      [10, 50, 65_534],
      [10, 0, 0],
      [11, 11, 0],
    ] as const
    return calls.map(([clockMs, stampMs, stampLogical]) => {
      const next = stamps.next(self, topology, clockMs, { stampMs, stampLogical })
      return `${next.stampMs}.${next.stampLogical}`
    })
  })
  expect(issued).toEqual([
    ['10.0', '10.3', '10.6', '50.3', '50.65535', '10.15', '11.3'],
    ['10.2', '10.5', '10.8', '50.5', '51.2', '10.17', '11.2'],
  ])
})
