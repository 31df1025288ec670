import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { compareBytes, viewOf } from '../../bytes/bytes.js'
import { scanRange } from '../../keys/scan-range.js'
import { kindDelete, kindPut, RecordView } from '../../log/record.js'
import type { RecordCursor } from '../record-cursor.js'
import { MergeCursor } from './merge-cursor.js'
import { borrowedEntryMapper, VisibleScan } from './visible-scan.js'

interface Version {
  key: number[]
  sequence: number
  kind: number
  expiresAt: number
}

const bytesOf = (key: readonly number[]) => Uint8Array.from(key)
const byOrder = (a: Version, b: Version) => compareBytes(bytesOf(a.key), bytesOf(b.key)) || b.sequence - a.sequence

/** A cursor over an array. Each step overwrites the previous record's memory. */
class ArrayCursor extends RecordView implements RecordCursor {
  valid = false
  readonly #versions: readonly Version[]
  #at = 0
  readonly #memory = new Uint8Array(16)

  get keyView(): DataView {
    return viewOf(this.keyBytes)
  }

  constructor(versions: readonly Version[]) {
    super()
    this.#versions = versions.toSorted(byOrder)
    this.keyBytes = this.#memory
    this.valueBytes = this.#memory
  }

  nextKey(): void {
    const key = this.#versions[this.#at]!.key.join()
    this.#moveTo(this.#versions.findLastIndex((each) => each.key.join() === key) + 1)
  }

  #moveTo(at: number): void {
    this.#at = at
    const version = this.#versions[at]
    this.valid = version !== undefined
    if (version === undefined) return
    this.#memory.fill(0xee)
    this.#memory.set(version.key, 1)
    this.keyStart = 1
    this.keyEnd = 1 + version.key.length
    this.#memory[12] = version.sequence
    this.valueStart = 12
    this.valueEnd = 13
    this.sequence = version.sequence
    this.kind = version.kind
    this.expiresAt = version.expiresAt
  }

  first = () => this.#moveTo(0)
  last = () => this.#moveTo(this.#versions.length - 1)
  next = () => this.#moveTo(this.#at + 1)
  previous = () => this.#moveTo(this.#at - 1)

  repeatsKey(): boolean {
    const [before, version] = [this.#versions[this.#at - 1], this.#versions[this.#at]!]
    return before !== undefined && String(before.key) === String(version.key)
  }

  seek(source: Uint8Array, start: number, end: number): void {
    const found = this.#versions.findIndex(({ key }) => compareBytes(bytesOf(key), source.subarray(start, end)) >= 0)
    this.#moveTo(found === -1 ? this.#versions.length : found)
  }
}

const key = fc.array(fc.constantFrom(0, 1, 2, 255), { minLength: 1, maxLength: 3 })
const version = fc.record({
  key,
  kind: fc.constantFrom(kindPut, kindPut, kindDelete),
  expiresAt: fc.constantFrom(0, 0, 5, 50),
  source: fc.nat(4),
})
const bound = fc.option(key, { nil: undefined })

test('returns the newest visible version of each key, in both directions, and releases once', async () => {
  await fc.assert(
    fc.property(
      fc.array(version, { maxLength: 60, size: 'max' }),
      fc.record({
        gte: bound,
        lt: bound,
        reverse: fc.boolean(),
        limit: fc.constantFrom(1, 3, Infinity),
        part: fc.double({ min: 0, max: 1, noNaN: true }),
      }),
      (made, { gte, lt, reverse, limit, part }) => {
        const versions = made.map((each, i) => ({ ...each, sequence: i + 1 }))
        const sequenceMax = Math.floor(part * versions.length)
        const now = 10
        const expected = [
          ...new Map(
            versions.filter(({ sequence }) => sequence <= sequenceMax).map((each) => [String(each.key), each]),
          ).values(),
        ]
          .filter(({ kind, expiresAt }) => kind === kindPut && (expiresAt === 0 || expiresAt > now))
          .filter((each) => gte === undefined || compareBytes(bytesOf(each.key), bytesOf(gte)) >= 0)
          .filter((each) => lt === undefined || compareBytes(bytesOf(each.key), bytesOf(lt)) < 0)
          .sort(byOrder)
        if (reverse) expected.reverse()
        const cursors = Array.from(
          { length: 5 },
          (_, i) => new ArrayCursor(versions.filter(({ source }) => source === i)),
        )
        let released = 0
        const scan = new VisibleScan(new MergeCursor(cursors, reverse ? 'reverse' : 'forward'), {
          range: scanRange({ ...(gte && { gte: bytesOf(gte) }), ...(lt && { lt: bytesOf(lt) }) }),
          reverse,
          limit,
          mapRecord: borrowedEntryMapper(reverse, false),
          sequenceMax,
          now,
          empty: [],
          onEmpty: () => {},
          emptyKeysMin: 1,
          release: () => released++,
        })
        const found: [number[], number, number][] = []
        for (let step = scan.next(); !step.done; step = scan.next()) {
          const { keyBytes, keyStart, keyEnd, sequence, bytes, valueStart } = step.value
          found.push([[...keyBytes.subarray(keyStart, keyEnd)], sequence, bytes[valueStart]!])
        }
        expect(found).toEqual(expected.slice(0, limit).map((each) => [each.key, each.sequence, each.sequence]))
        scan.return()
        expect(released).toBe(1)
      },
    ),
    { numRuns: 500 },
  )
})

test('a scan of a snapshot does not jump over the version that it sees', () => {
  const versions = [1, 2, 3, 4, 5].map((sequence) => ({ key: [1], sequence, kind: kindPut, expiresAt: 0 }))
  const scan = new VisibleScan(new MergeCursor([new ArrayCursor(versions)], 'forward'), {
    range: scanRange({}),
    reverse: false,
    limit: 10,
    mapRecord: ({ sequence }) => ({ sequence }),
    sequenceMax: 3,
    now: 0,
    release: () => {},
    empty: [],
    onEmpty: () => {},
    emptyKeysMin: 10,
  })
  expect([scan.next().value, scan.next().value]).toEqual([{ sequence: 3 }, undefined])
})
