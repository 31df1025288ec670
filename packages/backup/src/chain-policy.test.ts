import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { isHeldByOtherCopy, piecesBetween } from './chain-policy.js'
import { chooseRecoveryPoint, endOfMs, pruneBefore, restorableSpans, usableBases } from './coverage-policy.js'
import { baseName, contentsOf, partName, pieceName, takeoverName, unsureName } from './object-name-format.js'

const startMs = Date.UTC(2027, 0)
const timeOf = (ms: number) => endOfMs(startMs + ms)
const [a, b, c] = ['a', 'b', 'c'].map((letter) => letter.repeat(12)) as [string, string, string]
const piece = (from: number, to: number, timeline: string, parent?: string) =>
  pieceName(timeOf(from), timeOf(to), timeline, parent)
const base = (from: number, to: number, timeline: string) => [
  baseName(timeOf(from), timeOf(to), '00000000', timeline, 1),
  partName(timeOf(from), 0, 'run'),
]

test('whatever the runners of three pasts have written, a base and its pieces are of one past', async () => {
  const lineages = [() => a, (ms: number) => (ms > 5 ? b : a), (ms: number) => (ms > 9 ? c : a)]
  const objects = (maxLength: number) =>
    fc.array(fc.tuple(fc.constantFrom(...lineages), fc.nat(14), fc.integer({ min: 1, max: 8 })), {
      maxLength,
      size: 'max',
    })
  let branches = 0
  await fc.assert(
    fc.property(objects(5), objects(60), (bases, pieces) => {
      const contents = contentsOf([
        ...bases.flatMap(([lineage, from, length]) => base(from, from + length, lineage(from + length))),
        ...pieces
          .filter(([lineage, from, length]) => lineage(from + 1) === lineage(from + length))
          .map(([lineage, from, length]) => piece(from, from + length, lineage(from + 1), lineage(from))),
      ])
      for (const { base, chain, to } of usableBases(contents)) {
        const lineage = lineages[[a, b, c].indexOf(chain.timeline)]!
        const used = [base, ...piecesBetween(chain, base.from, to)]
        expect(used.filter((each) => each.timeline !== lineage((each.to - timeOf(0)) / 4096))).toEqual([])
        if (base.timeline !== chain.timeline) branches++
      }
    }),
    { numRuns: 300 },
  )
  expect(branches).toBeGreaterThan(0)
})

test('the past that has taken the target over last counts, also if another one has later times', () => {
  const names = [...base(0, 1, a), piece(0, 50, a), takeoverName(1, a), piece(10, 20, b), takeoverName(2, b)]
  expect(() => chooseRecoveryPoint(contentsOf(names), undefined)).toThrow('no later base backup')
  const contents = contentsOf([...names, ...base(10, 11, b)])
  const timelineAt = (atMs?: number) => chooseRecoveryPoint(contents, atMs).chain.timeline
  expect([timelineAt(), timelineAt(startMs + 5), timelineAt(startMs + 15), timelineAt(startMs + 30)]).toEqual([
    b,
    a,
    b,
    a,
  ])
})

test('unsure moments, and those of a base without its parts, are not offered', () => {
  const names = [...base(0, 1, a), piece(0, 50, a), unsureName({ from: timeOf(10), to: timeOf(20) }, a)]
  expect(restorableSpans(contentsOf(names))).toEqual([
    { from: timeOf(1), to: timeOf(10) },
    { from: timeOf(21), to: timeOf(50) },
  ])
  expect(() => chooseRecoveryPoint(contentsOf(names), startMs + 11)).toThrow(
    /may lack earlier writes.*\.010Z and .*\.021Z/,
  )
  expect(chooseRecoveryPoint(contentsOf(names), startMs + 11, true).time).toBe(timeOf(11))
  expect(restorableSpans(contentsOf(names.filter((name) => !name.startsWith('parts'))))).toEqual([])
})

test('a wrong clock of an abandoned past neither blocks the moments of the new one, nor pruning', () => {
  const abandoned = [...base(0, 1, a), piece(0, 900, a), unsureName({ from: timeOf(5), to: timeOf(900) }, a)]
  const contents = contentsOf([
    ...abandoned,
    takeoverName(1, a),
    takeoverName(2, b),
    ...base(10, 11, b),
    piece(10, 20, b),
  ])
  expect(restorableSpans(contents).at(-1)).toEqual({ from: timeOf(11), to: timeOf(20) })
  expect(pruneBefore(contents, timeOf(15))).toBe(timeOf(10))
})

test('a clone that has given way does not get the target when its original restarts', () => {
  const isHeld = (timeline: string, order: string[]) =>
    isHeldByOtherCopy(
      contentsOf([piece(0, 20, a), piece(10, 15, c), ...order.map((id, i) => takeoverName(i + 1, id))]),
      timeline,
      timeOf(10),
    )
  expect([isHeld(c, [a]), isHeld(a, [a, c]), isHeld(b, [a, c, a])]).toEqual([false, false, false])
  expect([isHeld(c, [a, c, a]), isHeld(c, [a, c, a, b])]).toEqual([true, true])
})
