import fc from 'fast-check'
import { expect, test } from 'vitest'
import { isKeptByAnother, piecesBetween } from './chain-policy.js'
import { chooseMoment, endOfMs, pruneBefore, restorableSpans, usableBases } from './coverage-policy.js'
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

test('whatever the runners of three pasts have written, a base and its pieces are of one past', () => {
  const pasts = [() => a, (ms: number) => (ms > 5 ? b : a), (ms: number) => (ms > 9 ? c : a)]
  const objects = (maxLength: number) =>
    fc.array(fc.tuple(fc.constantFrom(...pasts), fc.nat(14), fc.integer({ min: 1, max: 8 })), {
      maxLength,
      size: 'max',
    })
  let branches = 0
  fc.assert(
    fc.property(objects(5), objects(60), (bases, pieces) => {
      const contents = contentsOf([
        ...bases.flatMap(([past, from, length]) => base(from, from + length, past(from + length))),
        ...pieces
          .filter(([past, from, length]) => past(from + 1) === past(from + length))
          .map(([past, from, length]) => piece(from, from + length, past(from + 1), past(from))),
      ])
      for (const { base, chain, to } of usableBases(contents)) {
        const past = pasts[[a, b, c].indexOf(chain.timeline)]!
        const used = [base, ...piecesBetween(chain, base.from, to)]
        expect(used.filter((each) => each.timeline !== past((each.to - timeOf(0)) / 4096))).toEqual([])
        if (base.timeline !== chain.timeline) branches++
      }
    }),
    { numRuns: 300 },
  )
  expect(branches).toBeGreaterThan(0)
})

test('the past that has taken the target over last counts, also if another one has later times', () => {
  const names = [...base(0, 1, a), piece(0, 50, a), takeoverName(1, a), piece(10, 20, b), takeoverName(2, b)]
  expect(() => chooseMoment(contentsOf(names), undefined)).toThrow('no base follows')
  const contents = contentsOf([...names, ...base(10, 11, b)])
  const pastAt = (atMs?: number) => chooseMoment(contents, atMs).chain.timeline
  expect([pastAt(), pastAt(startMs + 5), pastAt(startMs + 15), pastAt(startMs + 30)]).toEqual([b, a, b, a])
})

test('unsure moments, and those of a base without its parts, are not offered', () => {
  const names = [...base(0, 1, a), piece(0, 50, a), unsureName({ from: timeOf(10), to: timeOf(20) }, a)]
  expect(restorableSpans(contentsOf(names))).toEqual([
    { from: timeOf(1), to: timeOf(10) },
    { from: timeOf(21), to: timeOf(50) },
  ])
  expect(() => chooseMoment(contentsOf(names), startMs + 11)).toThrow(/exactly.*\.010Z and .*\.021Z/)
  expect(chooseMoment(contentsOf(names), startMs + 11, true).time).toBe(timeOf(11))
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
  const isKept = (timeline: string, order: string[]) =>
    isKeptByAnother(
      contentsOf([piece(0, 20, a), piece(10, 15, c), ...order.map((id, i) => takeoverName(i + 1, id))]),
      timeline,
      timeOf(10),
    )
  expect([isKept(c, [a]), isKept(a, [a, c]), isKept(b, [a, c, a])]).toEqual([false, false, false])
  expect([isKept(c, [a, c, a]), isKept(c, [a, c, a, b])]).toEqual([true, true])
})
