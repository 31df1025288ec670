import * as fc from 'fast-check'
import { describe, expect, test } from 'vitest'
import { isSnapshotBetween, noRangeTombstones, RangeTombstones, visibleSequences } from './range-tombstones.js'

// Keys are single letters a..j, so that a range is a set of them.
const letters = [...'abcdefghij']
const key = (letter: string) => new Uint8Array(Buffer.from(letter))

interface Deletion {
  from: number
  to: number | undefined
}
const deletion: fc.Arbitrary<Deletion> = fc
  .tuple(fc.nat(8), fc.option(fc.integer({ min: 1, max: 6 }), { nil: undefined, freq: 6 }))
  .map(([from, length]) => ({ from, to: length && Math.min(from + length, 9) }))
const snapshots = fc.uniqueArray(fc.nat(14), { maxLength: 4 }).map((all) => all.sort((a, b) => a - b))

const bound = (index: number | undefined) => (index === undefined ? undefined : key(letters[index]!))
const covers = ({ from, to }: Deletion, i: number) => i >= from && (to === undefined || i < to)

/**
 * Returns the sequence of the newest deletion up to `max` that covers key `i`, or 0. Deletions get sequences 1, 2, 3
 * and so on.
 */
const newest = (deletions: readonly Deletion[], i: number, max: number) =>
  deletions.reduce((found, each, at) => (covers(each, i) && at + 1 <= max ? at + 1 : found), 0)

const built = (deletions: readonly Deletion[], snapshots: readonly number[]) =>
  deletions.reduce(
    (ranges, { from, to }, i) => ranges.with(bound(from)!, bound(to), i + 1, snapshots),
    noRangeTombstones,
  )

function expectLookups(ranges: RangeTombstones, deletions: readonly Deletion[], sequences: readonly number[]): void {
  for (const [i, letter] of letters.entries())
    for (const sequence of sequences)
      expect(ranges.newestCovering(key(letter), 0, 1, sequence)).toBe(newest(deletions, i, sequence))
}

describe('range tombstones', () => {
  test('find the newest deletion of every key, at each snapshot and without one', async () => {
    await fc.assert(
      fc.property(fc.array(deletion, { maxLength: 12 }), snapshots, (deletions, snapshots) => {
        const ranges = built(deletions, snapshots)
        expectLookups(ranges, deletions, [...snapshots, Infinity])
        for (let i = 1; i < ranges.fragments.length; i++) {
          const { upper } = ranges.fragments[i - 1]!
          expect(upper !== undefined && Buffer.compare(upper, ranges.fragments[i]!.lower) <= 0).toBe(true)
        }
      }),
    )
  })

  test('are the same after merging and cutting', async () => {
    await fc.assert(
      fc.property(
        fc.array(deletion, { maxLength: 12 }),
        snapshots,
        fc.nat(12),
        fc.nat(9),
        (deletions, snapshots, at, cut) => {
          const older = built(deletions.slice(0, at), snapshots)
          const newer = deletions
            .slice(at)
            .reduce((r, { from, to }, i) => r.with(bound(from)!, bound(to), at + i + 1, snapshots), noRangeTombstones)
          const merged = RangeTombstones.merged([newer, older], snapshots)
          expectLookups(merged, deletions, [...snapshots, Infinity])
          const pieces = [merged.within(undefined, bound(cut)), merged.within(bound(cut), undefined)]
          expectLookups(RangeTombstones.merged(pieces, snapshots), deletions, [...snapshots, Infinity])
          for (const [i, letter] of letters.entries())
            expect(pieces[i < cut ? 1 : 0]!.newestCovering(key(letter), 0, 1, Infinity)).toBe(0)
        },
      ),
    )
  })

  test('hide a record exactly when every read that could see it also sees a newer deletion', async () => {
    await fc.assert(
      fc.property(
        fc.array(deletion, { maxLength: 12 }),
        snapshots,
        fc.nat(13),
        fc.nat(9),
        (deletions, snapshots, record, i) => {
          const hidden = built(deletions, snapshots).hides(key(letters[i]!), 0, 1, record, snapshots)
          const reads = [...snapshots.filter((sequence) => sequence >= record), Infinity]
          expect(hidden).toBe(reads.every((sequence) => newest(deletions, i, sequence) > record))
        },
      ),
    )
  })

  test('cover a range of keys only if each of its keys is hidden', async () => {
    await fc.assert(
      fc.property(
        fc.array(deletion, { maxLength: 12 }),
        snapshots,
        fc.nat(9),
        fc.nat(9),
        fc.tuple(fc.nat(6), fc.nat(6)),
        fc.boolean(),
        (deletions, snapshots, a, b, [x, y], isUpperInclusive) => {
          const [low, high] = [Math.min(a, b), Math.max(a, b)]
          const [oldest, newestRecord] = [Math.min(x, y), Math.max(x, y)]
          const ranges = built(deletions, snapshots)
          const span = { lower: bound(low)!, upper: bound(high), isUpperInclusive }
          if (!ranges.coversAll(span, oldest, newestRecord, snapshots)) return
          for (let i = low; isUpperInclusive ? i <= high : i < high; i++)
            for (const sequence of [oldest, newestRecord])
              expect(ranges.hides(key(letters[i]!), 0, 1, sequence, snapshots)).toBe(true)
        },
      ),
    )
    const all = noRangeTombstones.with(key('b'), key('e'), 5, []).with(key('e'), undefined, 6, [])
    expect(all.coversAll({ lower: key('c'), upper: undefined, isUpperInclusive: false }, 1, 4, [])).toBe(true)
    expect(all.coversAll({ lower: key('c'), upper: key('f'), isUpperInclusive: true }, 1, 4, [])).toBe(true)
    expect(all.coversAll({ lower: key('c'), upper: key('f'), isUpperInclusive: true }, 1, 4, [2])).toBe(false)
    expect(all.coversAll({ lower: key('a'), upper: key('f'), isUpperInclusive: true }, 1, 4, [])).toBe(false)
    expect(all.coversAll({ lower: key('c'), upper: key('f'), isUpperInclusive: true }, 1, 5, [])).toBe(false)
  })

  test('drop deletions that no read sees, and join adjacent fragments', () => {
    const many = Array.from({ length: 100 }, (_, i) => ({ from: i % 9, to: (i % 9) + 1 }))
    expect(built([...many, { from: 0, to: undefined }], []).fragments).toEqual([
      { lower: key('a'), upper: undefined, sequences: [101] },
    ])
    expect(
      built(many, [])
        .withoutUpTo(95)
        .fragments.flatMap(({ sequences }) => sequences),
    ).toEqual([100, 96, 97, 98, 99])
    expect(RangeTombstones.merged([noRangeTombstones], [])).toBe(noRangeTombstones)
  })

  test('a snapshot between two sequences', () => {
    expect(isSnapshotBetween([5], 5, 6)).toBe(true)
    expect(isSnapshotBetween([5], 6, 7)).toBe(false)
    expect(isSnapshotBetween([5], 3, 5)).toBe(false)
    expect(isSnapshotBetween([], 1, 9)).toBe(false)
    expect(visibleSequences([9, 8, 6, 5, 2], [1, 5, 8])).toEqual([9, 8, 5])
  })
})
