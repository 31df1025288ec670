import { crc32 } from 'node:zlib'
import { expect, test } from 'vitest'
import { lww, type Resolution } from '../../port/resolution.js'
import { writeOf } from '../../testing/replica-rig.js'
import { text } from '../../testing/small-cluster.js'
import { recordOf, recordText, vectorOf } from '../../testing/test-records.js'
import { actorOf } from '../causality/actor.js'
import { HybridClock } from '../causality/hybrid-clock.js'
import { counterMax } from '../causality/vector-bytes.js'
import { encodeContext } from './context-format.js'
import { foldEpochs } from './fold-epochs.js'
import { type MintParams, mintRecord } from './mint-record.js'
import { mintRestored } from './mint-restored.js'
import type { RecordError } from './record-error.js'
import { expiresAtMax } from './record-format.js'

const upTo = (siblingsMax: number): Resolution => ({ rule: 'siblings', siblingsMax })

type Mint = (existing: Uint8Array | undefined, context: Uint8Array | undefined, params: MintParams) => Uint8Array

/** Member B mints at the time 100, with the counter floor 3 and a tolerated skew of 50. A context is `history@stamp`. */
function outcomeOf(resolution: Resolution, before: string, context: string, mint: Mint): string | undefined {
  const [history, stampMs = 0] = context.split('@')
  const encoded = encodeContext({ keyHash: 0, history: vectorOf(history!), stampMs: Number(stampMs), stampLogical: 0 })
  const params = { actor: actorOf(2, 1), counterFloor: 3, clock: new HybridClock(50), resolution }
  try {
    return recordText(mint(before === '' ? undefined : recordOf(before), context === '' ? undefined : encoded, params))
  } catch (error) {
    return (error as RecordError).code
  }
}

const put =
  (fields = {}): Mint =>
  (existing, context, params) =>
    mintRecord(existing, context, writeOf(fields), params, 100)
const two = 'A1 C1 | A1=x@1 C1=y@2'

test.each([
  ['', '', 'B4 | B4=v@100'],
  ['', 'A1@120', 'A1 B4 | B4=v@120.1'],
  [two, '', 'A1 B4 C1 | A1=x@1 B4=v@100 C1=y@2'],
  [two, 'A1', 'A1 B4 C1 | B4=v@100 C1=y@2'],
  [two, 'C1', 'A1 B4 C1 | A1=x@1 B4=v@100'],
  [two, 'A1 C1', 'A1 B4 C1 | B4=v@100'],
  [two, 'A1 D1', 'A1 B4 C1 D1 | B4=v@100 C1=y@2'],
  [two, 'A1 C2', 'A1 B4 C2 | B4=v@100'],
  [two, 'A1@999', 'A1 B4 C1 | B4=v@100 C1=y@2'],
  [two, 'A2@150', 'A2 B4 C1 | B4=v@150.1 C1=y@2'],
  [two, 'A2@151', 'CASKADE_CLOCK_SKEW'],
  [two, 'B3', 'A1 B4 C1 | A1=x@1 B4=v@100 C1=y@2'],
  [two, 'B4', 'CASKADE_BAD_CONTEXT'],
  ['B7 | B6=x@1 B7=y@2', 'B6', 'B8 | B7=y@2 B8=v@100'],
  ['B7 | B6=x@1 B7=y@2', 'B7', 'B8 | B8=v@100'],
  ['B7 | B6=x@1 B7=y@2', 'B8', 'CASKADE_BAD_CONTEXT'],
  ['A1 C1 | A1=x@900.4 C1=y@900.2', 'A1', 'A1 B4 C1 | B4=v@900.5 C1=y@900.2'],
  ['A1 C1 | A1=x@900.2 C1=y@900.4', 'A1 C1', 'A1 B4 C1 | B4=v@900.5'],
  ['A3 | A1=x@1 A2=y@2 A3=z@3', '', 'CASKADE_TOO_MANY_SIBLINGS'],
  ['A3 | A1=x@1 A2=y@2~100 A3=z@3', '', 'A3 B4 | A1=x@1 A3=z@3 B4=v@100'],
  ['A2 | A1-@1 A2=y@2~100', '', 'A2 B4 | A1-@1 A2=y@2~100 B4=v@100'],
  [`B${counterMax - 1} | B1=x@1`, 'B1', `B${counterMax} | B${counterMax}=v@100`],
  [`B${counterMax} | B1=x@1`, 'B1', 'CASKADE_BAD_CONTEXT'],
])('with three siblings at most, a put on "%s" with the context "%s" gives %s', (before, context, expected) => {
  expect(outcomeOf(upTo(3), before, context, put())).toBe(expected)
})

test.each([
  ['A1 | A1=x@1', '', 'A1 B4 | B4=v@100'],
  ['C1 | C1=x@1', '', 'B4 C1 | B4=v@100'],
  ['A1 B2 C1 | B2=x@1', '', 'A1 B4 C1 | B4=v@100'],
  ['A1 B9 C1 | C1=x@900.7', '', 'A1 B10 C1 | B10=v@900.8'],
  [two, 'A1', 'A1 B4 C1 | B4=v@100'],
  [`B${counterMax} | B1=x@1`, '', 'CASKADE_BAD_CONTEXT'],
])('with lww, a put on "%s" with the context "%s" gives %s', (before, context, expected) => {
  expect(outcomeOf(lww, before, context, put())).toBe(expected)
})

test.each(['', 'A1 C1'])('with the context "%s", a write is a retry only if both halves of its id match', (context) => {
  const before = 'A1 C1 | A1=x@1#5.6 C1=y@2#7.0'
  const isRetry = ([requestHigh, requestLow]: number[]) =>
    outcomeOf(upTo(3), before, context, put({ requestHigh, requestLow })) === before
  expect(
    [
      [5, 6],
      [7, 0],
      [5, 0],
      [7, 6],
      [0, 0],
    ].map(isRetry),
  ).toEqual([true, true, false, false, false])
})

test('a minted sibling has the kind, expiry and request id of its write', () => {
  const writes = [{ tombstone: true, requestHigh: 1, requestLow: 2 }, { expiresAt: 7 }, { expiresAt: 2 ** 50 }]
  expect(writes.map((write) => outcomeOf(lww, '', '', put(write)))).toEqual([
    'B4 | B4-@100#1.2',
    'B4 | B4=v@100~7',
    `B4 | B4=v@100~${expiresAtMax}`,
  ])
})

const values = [
  { value: text('new'), expiresAt: 2 ** 50 },
  { value: text('old'), expiresAt: 0 },
]
const added = `B4=old@100 B5=new@100.1~${expiresAtMax}`
const restore =
  (replaces: boolean, restored = values): Mint =>
  (existing, context, params) =>
    mintRestored(existing, context, { values: restored, replaces }, params, 100)

test.each([
  ['', '', `B5 | ${added}`],
  [two, '', `A1 B5 C1 | A1=x@1 ${added} C1=y@2`],
  [two, 'A1', `A1 B5 C1 | ${added} C1=y@2`],
  ['A2 | A1-@1 A2=y@2~100', '', `A2 B5 | ${added}`],
  [two, 'B4', 'CASKADE_BAD_CONTEXT'],
  [`B${counterMax - 1} | B1=x@1`, '', 'CASKADE_BAD_CONTEXT'],
])('a restore that adds two values to "%s" with the context "%s" gives %s', (before, context, expected) => {
  expect(outcomeOf(upTo(1), before, context, restore(false))).toBe(expected)
})

test('a restore that replaces drops all siblings, and derives the request ids from the values', () => {
  expect(outcomeOf(upTo(1), two, '', restore(true))).toBe(
    `A1 B5 C1 | B4=old@100#${crc32('old')}.1 B5=new@100.1~${expiresAtMax}#${crc32('new')}.2`,
  )
})

test.each([
  [two, upTo(2), 28, 1, false],
  [two, upTo(2), 29, 1, true],
  [two, lww, 13, 1, false],
  [two, lww, 14, 1, true],
  ['', upTo(2), 31, 1, false],
  [two, upTo(2), 1, (24 << 20) - 2, false],
  [two, upTo(2), 1, (24 << 20) - 1, true],
])('adding to "%s" with %j %i values of %i bytes is refused: %s', (before, resolution, count, bytes, isRefused) => {
  const many = Array.from({ length: count }, () => ({ value: new Uint8Array(bytes), expiresAt: 0 }))
  const mint: Mint = (...given) => restore(false, many)(...given) && recordOf(two)
  expect(outcomeOf(resolution, before, '', mint)).toBe(isRefused ? 'CASKADE_TOO_MANY_SIBLINGS' : two)
})

test.each([
  ['A5 B1 B(2)7 B(3)1 C1', 'A5 B(0)2 B(3)1 C1'],
  ['B(0)1 B(2)7 B(3)1 B(4)1', 'B(0)2 B(3)1 B(4)1'],
  ['A5 B(0)1 B(3)1 B(4)1', 'A5 B(0)1 B(3)1 B(4)1'],
])('in the third epoch of B, the history %s is folded into %s', (before, after) => {
  expect(recordText(foldEpochs(recordOf(`${before} | B(3)1=x@1`), actorOf(2, 3)))).toBe(`${after} | B(3)1=x@1`)
})
