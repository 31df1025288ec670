import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { piecesBetween } from './chain-policy.js'
import { chooseRecoveryPoint, dateOf, datesOfSpan, endOfMs, pruneBefore } from './coverage-policy.js'
import { baseName, contentsOf, partName, pieceName, type RepositoryContents } from './object-name-format.js'

const startMs = Date.UTC(2027, 0)
const timeOf = (ms: number) => endOfMs(startMs + ms)
const points = Array.from({ length: 45 }, (_, ms) => ms)

const contentsWith = (bases: number[][], pieces: number[][]) =>
  contentsOf([
    'changes/something else',
    ...bases.map(([from, to]) => baseName(timeOf(from!), timeOf(to!), '00000000')),
    ...bases.map(([from]) => partName(timeOf(from!), 0, 'run')),
    ...pieces.map(([from, to]) => pieceName(timeOf(from!), timeOf(to!))),
  ])

const spans = (maxLength: number, longest: number) =>
  fc.array(
    fc.tuple(fc.nat(30), fc.integer({ min: 1, max: longest })).map(([from, length]) => [from, from + length]),
    { maxLength },
  )
const anyContents = fc.tuple(spans(4, 3), spans(20, 8)).map(([bases, pieces]) => contentsWith(bases, pieces))

/**
 * Reference definition of a restorable time: a base backup has ended by then, and incremental backups cover every
 * millisecond since that base began.
 */
const isCovered = ({ bases, pieces }: RepositoryContents, ms: number) =>
  bases.some(
    (base) =>
      base.to <= timeOf(ms) &&
      points
        .map(timeOf)
        .filter((time) => time > base.from && time <= timeOf(ms))
        .every((time) => pieces.some(({ from, to }) => from < time && time <= to)),
  )

test('exactly the covered moments are chosen, each with pieces that have no gap', async () => {
  await fc.assert(
    fc.property(anyContents, (contents) => {
      for (const ms of points) {
        if (!isCovered(contents, ms)) {
          expect(() => chooseRecoveryPoint(contents, startMs + ms)).toThrow(
            expect.objectContaining({ code: 'CASKADE_NO_SUCH_MOMENT' }),
          )
          continue
        }
        const { base, chain, time } = chooseRecoveryPoint(contents, startMs + ms)
        let at = base.from
        for (const { from, to } of piecesBetween(chain, base.from, time)) {
          expect(from <= at && to > at).toBe(true)
          at = to
        }
        expect(base.to <= time && at >= time).toBe(true)
      }
    }),
    { numRuns: 40 },
  )
})

test('pruning keeps every moment from the oldest wanted one on, and the newest', async () => {
  await fc.assert(
    fc.property(anyContents, fc.nat(44), (contents, oldest) => {
      const before = pruneBefore(contents, timeOf(oldest))
      const left = {
        ...contents,
        bases: contents.bases.filter(({ from }) => from >= before),
        pieces: contents.pieces.filter(({ to }) => to > before),
      }
      const covered = points.filter((ms) => isCovered(contents, ms))
      const required = covered.filter((ms) => ms >= oldest || ms === covered.at(-1))
      expect(required.filter((ms) => !isCovered(left, ms))).toEqual([])
    }),
    { numRuns: 300 },
  )
})

test('pruning drops a base that a later one replaces', () => {
  const contents = contentsWith(
    [
      [0, 1],
      [10, 11],
      [20, 21],
    ],
    [[0, 30]],
  )
  expect([5, 15, 29, 40].map((ms) => pruneBefore(contents, timeOf(ms)))).toEqual([0, 10, 20, 20].map(timeOf))
})

test('a moment that is not covered names the nearest ones, and the newest is not taken across a gap', () => {
  const pieces = [
    [0, 10],
    [20, 30],
  ]
  expect(() =>
    chooseRecoveryPoint(
      contentsWith(
        [
          [0, 1],
          [20, 22],
        ],
        pieces,
      ),
      startMs + 15,
    ),
  ).toThrow(/\.015Z cannot be restored.*\.010Z and .*\.022Z/)
  expect(() => chooseRecoveryPoint(contentsWith([[0, 1]], pieces), undefined)).toThrow(
    pieceName(timeOf(10), timeOf(20)),
  )
})

test('up to its end, a span lists exactly the moments that a restore accepts, whatever the clock did', async () => {
  const anySteps = fc
    .uniqueArray(fc.tuple(fc.nat(40), fc.nat(8)), { selector: ([ms]) => ms, maxLength: 4 })
    .map((steps) => steps.sort(([a], [b]) => a - b).map(([ms, offsetMs]) => ({ atMs: startMs + ms, offsetMs })))
  await fc.assert(
    fc.property(anySteps, fc.integer({ min: 10, max: 20 }), fc.integer({ min: 20, max: 35 }), (steps, from, to) => {
      const contents = { ...contentsWith([[from - 1, from]], [[from - 1, to]]), clockSteps: steps }
      const listed = datesOfSpan(steps, { from: timeOf(from), to: timeOf(to) })
      const endMs = dateOf(steps, timeOf(to)).getTime()
      for (const ms of points.map((each) => startMs + each)) {
        const restore = expect(() => chooseRecoveryPoint(contents, ms))
        if (listed.some((span) => +span.from <= ms && ms <= +span.to)) restore.not.toThrow()
        else if (ms <= endMs) restore.toThrow(/cannot be restored|--inexact/)
      }
    }),
    { numRuns: 500 },
  )
})

test('a span has a hole where a clock that was behind skipped moments on its return', () => {
  const steps = [
    { atMs: startMs + 10, offsetMs: 5 },
    { atMs: startMs + 20, offsetMs: 0 },
  ]
  expect(datesOfSpan(steps, { from: timeOf(1), to: timeOf(30) })).toEqual([
    { from: new Date(startMs + 1), to: new Date(startMs + 14) },
    { from: new Date(startMs + 20), to: new Date(startMs + 30) },
  ])
})
