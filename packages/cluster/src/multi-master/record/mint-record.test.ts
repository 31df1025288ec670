import { describe, expect, test } from 'vitest'
import type { Resolution } from '../../port/resolution.js'
import { actorOf } from '../causality/actor.js'
import { HybridClock } from '../causality/hybrid-clock.js'
import { contextOf, decodeContext, encodeContext } from './context-format.js'
import { mergeRecords } from './merge-records.js'
import { type MintParams, mintRecord } from './mint-record.js'
import { recordTimestampMs, recordVersion, visibleSiblings } from './read-record.js'
import { checkRecord, decodeRecord } from './record-format.js'

const key = Buffer.from('k')
const wallMs = 1_000_000
const write = (value: string, requestLow = 0) => ({
  value: Buffer.from(value),
  tombstone: false,
  expiresAt: 0,
  requestHigh: 0,
  requestLow,
})
const mintOf = (member: number, resolution: Resolution): MintParams & { clock: HybridClock } => ({
  actor: actorOf(member, 0),
  clock: new HybridClock(1000),
  resolution,
})
const valuesOf = (record: Uint8Array) =>
  visibleSiblings(record, wallMs).map(({ value }) => Buffer.from(value).toString())
const codeOf = (act: () => unknown) => {
  try {
    return act()
  } catch (error) {
    return (error as { code?: string }).code
  }
}

describe.each<[string, Resolution]>([
  ['lww', { rule: 'lww' }],
  ['siblings', { rule: 'siblings', siblingsMax: 3 }],
])('minting under %s', (rule, resolution) => {
  test('a write with the context of the present value replaces it', () => {
    const mint = mintOf(1, resolution)
    const first = mintRecord(undefined, undefined, write('1'), mint, wallMs)
    const second = mintRecord(first, contextOf(key, first), write('2'), mint, wallMs)
    expect(valuesOf(second)).toEqual(['2'])
    expect(recordVersion(second, wallMs)).not.toBe(recordVersion(first, wallMs))
  })

  test('a write without a context replaces the present value only under lww', () => {
    const mint = mintOf(1, resolution)
    const first = mintRecord(undefined, undefined, write('1'), mint, wallMs)
    const second = mintRecord(first, undefined, write('2'), mint, wallMs)
    expect(valuesOf(second)).toEqual(rule === 'lww' ? ['2'] : ['2', '1'])
  })

  test('a retry of a request that is in the record changes nothing', () => {
    const mint = mintOf(1, resolution)
    const first = mintRecord(undefined, undefined, write('1', 77), mint, wallMs)
    expect(mintRecord(first, undefined, write('1', 77), mint, wallMs)).toBe(first)
    expect(mintRecord(first, contextOf(key, first), write('1', 77), mint, wallMs)).toBe(first)
  })

  test('a write has a later stamp than the writes it replaces, even if the clock is behind', () => {
    const fast = mintOf(1, resolution)
    const slow = mintOf(2, resolution)
    const first = mintRecord(undefined, undefined, write('1'), fast, wallMs + 900)
    const local = mintRecord(first, contextOf(key, first), write('2'), slow, wallMs)
    expect(recordTimestampMs(local)).toBe(wallMs + 900)
    const unseen = mintRecord(undefined, contextOf(key, first), write('2'), mintOf(3, resolution), wallMs)
    expect(decodeRecord(unseen).siblings[0]).toMatchObject({ stampMs: wallMs + 900, stampLogical: 1 })
  })

  test('malformed and forged contexts are refused', () => {
    const mint = mintOf(1, resolution)
    const first = mintRecord(undefined, undefined, write('1'), mint, wallMs)
    const context = (change: object) => encodeContext({ ...decodeContext(contextOf(key, first)), ...change })
    const put = (bytes: Uint8Array) => codeOf(() => mintRecord(first, bytes, write('2'), mint, wallMs))
    expect(put(Buffer.from('nonsense'))).toBe('CASKADE_BAD_CONTEXT')
    expect(put(new Uint8Array())).toBe('CASKADE_BAD_CONTEXT')
    expect(put(contextOf(key, first).subarray(1))).toBe('CASKADE_BAD_CONTEXT')
    expect(put(context({ history: [5, 5] })), 'no member').toBe('CASKADE_BAD_CONTEXT')
    expect(put(context({ history: [actorOf(1, 0), 0] })), 'no counter').toBe('CASKADE_BAD_CONTEXT')
    expect(put(context({ history: [actorOf(1, 0), 2] })), 'own writes never made').toBe('CASKADE_BAD_CONTEXT')
    const unknown = { history: [actorOf(2, 0), 1] }
    expect(put(context({ ...unknown, stampMs: wallMs + 1001 }))).toBe('CASKADE_CLOCK_SKEW')
    expect(mint.clock.refused).toBe(1)
    expect(put(context({ ...unknown, stampMs: wallMs + 1000 }))).toBeInstanceOf(Uint8Array)
  })

  test('a value with a stamp far ahead can be replaced, and does not advance the clock', () => {
    const mint = mintOf(1, resolution)
    const wild = mintRecord(undefined, undefined, write('1'), mintOf(2, resolution), wallMs + 1_000_000)
    const replaced = mintRecord(wild, contextOf(key, wild), write('2'), mint, wallMs)
    expect(valuesOf(mergeRecords(replaced, wild, resolution))).toEqual(['2'])
    expect(mint.clock).toMatchObject({ ms: wallMs, refused: 1 })
    expect(recordTimestampMs(mintRecord(undefined, undefined, write('3'), mint, wallMs))).toBe(wallMs)
  })

  test('a value with a stamp far ahead can be overwritten with its context', () => {
    const hoursAhead = mintRecord(undefined, undefined, write('1'), mintOf(2, resolution), wallMs + 7_200_000)
    const mint = mintOf(1, resolution)
    const replaced = mintRecord(hoursAhead, contextOf(key, hoursAhead), write('2'), mint, wallMs)
    expect(decodeRecord(replaced).siblings.map(({ value }) => Buffer.from(value).toString())).toEqual(['2'])
    expect(recordTimestampMs(replaced)).toBeGreaterThanOrEqual(wallMs + 7_200_000)
  })
})

test('a write beyond siblingsMax is refused, unless expired values make room', () => {
  const mint = mintOf(1, { rule: 'siblings', siblingsMax: 2 })
  const first = mintRecord(undefined, undefined, { ...write('1'), expiresAt: wallMs + 1 }, mint, wallMs)
  const full = mintRecord(first, undefined, write('2'), mint, wallMs)
  expect(codeOf(() => mintRecord(full, undefined, write('3'), mint, wallMs))).toBe('CASKADE_TOO_MANY_SIBLINGS')
  expect(valuesOf(mintRecord(full, undefined, write('3'), mint, wallMs + 1))).toEqual(['3', '2'])
})

test('deleted and expired values are not visible, but their history remains', () => {
  const mint = mintOf(1, { rule: 'lww' })
  const expiring = mintRecord(undefined, undefined, { ...write('1'), expiresAt: wallMs + 1 }, mint, wallMs)
  expect([visibleSiblings(expiring, wallMs).length, visibleSiblings(expiring, wallMs + 1).length]).toEqual([1, 0])
  const endless = mintRecord(expiring, undefined, { ...write('1'), expiresAt: 2 ** 53 - 1 }, mint, wallMs)
  expect(visibleSiblings(endless, wallMs)[0]!.expiresAt).toBe(2 ** 48 - 1)
  const deleted = mintRecord(expiring, undefined, { ...write(''), tombstone: true }, mint, wallMs)
  expect(visibleSiblings(deleted, wallMs)).toEqual([])
  expect(recordVersion(deleted, wallMs)).toBe(0)
  expect(decodeRecord(deleted).history).toEqual([mint.actor, 2])
})

test('a request that two owners minted is one value', () => {
  const resolution: Resolution = { rule: 'siblings', siblingsMax: 3 }
  const [one, two] = [1, 2].map((member) =>
    mintRecord(undefined, undefined, write('1', 77), mintOf(member, resolution), wallMs),
  )
  for (const merged of [mergeRecords(one!, two!, resolution), mergeRecords(two!, one!, resolution)]) {
    expect(valuesOf(merged)).toEqual(['1'])
  }
})

test('the merge of two records with the most siblings has all of them', () => {
  const resolution: Resolution = { rule: 'siblings', siblingsMax: 255 }
  const [one, two] = [mintOf(1, resolution), mintOf(2, resolution)].map((mint) => {
    let record: Uint8Array | undefined
    for (let i = 0; i < 255; i++) record = mintRecord(record, undefined, write(`${i}`), mint, wallMs)
    return record!
  })
  const merged = mergeRecords(one!, two!, resolution)
  checkRecord(merged)
  expect(valuesOf(merged)).toHaveLength(510)
})

test('a write whose forged context makes the history too long is refused', () => {
  const mint = mintOf(1, { rule: 'lww' })
  const first = mintRecord(undefined, undefined, write('1'), mint, wallMs)
  const history = Array.from({ length: 1 << 14 }, (_, i) => [actorOf(2 + i, 0), 1]).flat()
  const context = encodeContext({ keyHash: 0, history, stampMs: 0, stampLogical: 0 })
  expect(codeOf(() => mintRecord(first, context, write('2'), mint, wallMs))).toBe('CASKADE_BAD_CONTEXT')
})
