import { expect, test } from 'vitest'
import { chooseRecoveryPoint, endOfMs, lastCompleteMs, pruneBefore } from './coverage-policy.js'
import { multiMasterPointOf } from './multi-master-policy.js'
import { baseName, contentsOf, multiMasterPieceName, partName, pieceName, takeoverName } from './object-name-format.js'

const startMs = Date.UTC(2027, 0)
const timeOf = (ms: number) => endOfMs(startMs + ms)
const msOf = (time: number) => lastCompleteMs(time) - startMs
const [a, b] = ['a', 'b'].map((digit) => digit.repeat(12)) as [string, string]

const base = (from: number, to: number) => [
  baseName(timeOf(from), timeOf(to), '00000000', a, 1),
  partName(timeOf(from), 0, 'run'),
]
const strong = (from: number, to: number, timeline = a) => pieceName(timeOf(from), timeOf(to), timeline, a)
function piece(from: number, to: number, upTo?: number, { timeline = a, unreachableNodes = 0 } = {}): string {
  const publication = upTo === undefined ? undefined : { upTo: timeOf(upTo), unreachableNodes }
  return multiMasterPieceName(timeOf(from), timeOf(to), timeline, publication)
}

function restored(names: readonly string[], atMs: number): string {
  const contents = contentsOf(names)
  const point = chooseRecoveryPoint(contents, startMs + atMs)
  const { upTo, unreachableNodes, changesTo, pieces } = multiMasterPointOf(contents, point)
  const changes = pieces.length === 0 ? 'alone' : `and ${pieces.length} to ${msOf(changesTo)}`
  return `base ${msOf(point.base.from)} ${changes}: up to ${msOf(upTo)}${' unreachable'.repeat(unreachableNodes)}`
}

const first = [...base(0, 5), strong(0, 100)]
const two = [...first, ...base(20, 40)]

test.each<[string, string[], number, string]>([
  ['a target of 0.4.0', two, 50, 'base 20 alone: up to 20'],
  ['the end of a piece', [...first, piece(0, 10, 9), piece(10, 20, 19)], 20, 'base 0 and 2 to 20: up to 19'],
  ['the middle of a piece', [...first, piece(0, 10, 9), piece(10, 20, 19)], 19, 'base 0 and 2 to 19: up to 9'],
  ['publication just before the end of the base', [...first, piece(0, 10, 4)], 10, 'base 0 alone: up to 0'],
  ['publication at the end of the base', [...first, piece(0, 10, 5)], 10, 'base 0 and 1 to 10: up to 5'],
  ['a piece without a measurement', [...first, piece(0, 10, 9), piece(10, 20)], 20, 'base 0 and 2 to 20: up to 9'],
  ['pieces that begin after the base', [...first, piece(1, 10, 9)], 10, 'base 0 alone: up to 0'],
  ['a gap', [...first, piece(0, 10, 9), piece(11, 20, 19)], 20, 'base 0 and 1 to 10: up to 9'],
  ['a base after the gap', [...two, piece(0, 10, 9), piece(11, 50, 49)], 50, 'base 20 and 1 to 50: up to 49'],
  ['an older base while the newer one waits', [...two, piece(0, 50, 30)], 50, 'base 0 and 1 to 50: up to 30'],
  ['a stall from before the newer base', [...two, piece(0, 50, 10)], 50, 'base 0 and 1 to 50: up to 10'],
  ['a stall across two bases', [...two, ...base(60, 70), piece(0, 80, 10)], 80, 'base 0 and 1 to 80: up to 10'],
  ['a gap before the newer base', [...two, piece(0, 19, 18)], 50, 'base 20 alone: up to 20'],
  ['a gap during the newer base', [...two, piece(0, 30, 29), piece(31, 50, 49)], 50, 'base 0 and 1 to 30: up to 29'],
  [
    'the pieces of a standby',
    [...first, piece(0, 10, 9), piece(0, 15, 14), piece(10, 20, 19), piece(15, 30, 29)],
    25,
    'base 0 and 2 to 25: up to 19',
  ],
  [
    'a node that returns with old writes',
    [...first, piece(0, 10, 9, { unreachableNodes: 1 }), piece(10, 20, 2)],
    20,
    'base 0 and 2 to 20: up to 9 unreachable',
  ],
  [
    'a branch after a rollback',
    [...first, piece(0, 10, 9), piece(10, 100, 99), takeoverName(1, b), strong(15, 100, b)],
    100,
    'base 0 and 2 to 15: up to 9',
  ],
  [
    'the pieces of that branch',
    [...first, piece(0, 100, 99), takeoverName(1, b), strong(15, 100, b), piece(15, 100, 98, { timeline: b })],
    100,
    'base 0 and 2 to 100: up to 98',
  ],
])('the multi-master keys of a recovery point: %s', (_, names, atMs, expected) => {
  expect(restored(names, atMs)).toBe(expected)
})

test('pruning keeps an older base until publication has passed the newest', () => {
  const keptFrom = (upTo: number) => msOf(pruneBefore(contentsOf([...two, piece(0, 100, upTo)]), timeOf(100)))
  expect([keptFrom(39), keptFrom(40)]).toEqual([0, 20])
})
