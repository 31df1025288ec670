import { expect, test } from 'vitest'
import { lww, type Resolution } from '../../port/resolution.js'
import { recordOf, recordText, stateOf } from '../../testing/test-records.js'
import { mergeByRule } from './merge-policy.js'
import { mergeRecords } from './merge-records.js'

const siblings: Resolution = { rule: 'siblings', siblingsMax: 1 }
type Case = [a: string, b: string, merged: string, lwwLosses?: number, reusedDots?: number]

function expectMerge(resolution: Resolution, [a, b, merged, lwwLosses = 0, reusedDots = 0]: Case): void {
  for (const [left, right] of [
    [a, b],
    [b, a],
  ] as const) {
    const counters = { lwwLosses: 0, reusedDots: 0 }
    const records = [recordOf(left), recordOf(right)] as const
    const result = mergeRecords(...records, resolution, counters)
    expect({ merged: recordText(result), ...counters }).toEqual({ merged, lwwLosses, reusedDots })
    expect(records.indexOf(result), 'the input that is returned itself').toBe([left, right].indexOf(merged))
    expect(mergeByRule(stateOf(left), stateOf(right), resolution)).toEqual(stateOf(merged))
  }
}

test.each<Case>([
  ['A1 B1 | A1=x@1 B1=y@2', 'A1 B1 | A1=x@1 B1=y@2', 'A1 B1 | A1=x@1 B1=y@2'],
  ['A1 | A1=x@1', 'A2 | A2=y@2', 'A2 | A2=y@2'],
  ['A1 | A1=x@1', 'B1 | B1=y@2', 'A1 B1 | A1=x@1 B1=y@2'],
  ['A1 | A1=x@1', 'A1 B1 | B1=y@2', 'A1 B1 | B1=y@2'],
  ['A1 | A1=x@9', 'A1 B1 | B1=y@2', 'A1 B1 | B1=y@2'],
  ['A1 | A1=x@1', 'A1 B1 | A1=x@1 B1=y@2', 'A1 B1 | A1=x@1 B1=y@2'],
  ['A1 | A1=x@1', 'A2 | A1=x@1 A2=y@2', 'A2 | A1=x@1 A2=y@2'],
  ['A1 B1 | A1=x@1 B1=y@2', 'A2 B1 | A2=z@3 B1=y@2', 'A2 B1 | A2=z@3 B1=y@2'],
  ['A1 B1 | A1=x@1 B1=y@2', 'A2 | A2=z@3', 'A2 B1 | A2=z@3 B1=y@2'],
  ['A1 B1 | A1=x@1 B1=y@2', 'A1 B1 C1 | C1-@3', 'A1 B1 C1 | C1-@3'],
  ['A1 B1 | A1=x@1 B1=y@2', 'B1 C1 | C1-@3', 'A1 B1 C1 | A1=x@1 C1-@3'],
  ['A2 B1 | A2=a@4 B1=b@2', 'A1 B2 | A1=o@1 B2=d@5', 'A2 B2 | A2=a@4 B2=d@5'],
  ['A1 C5 | A1=x@1', 'A1 B1 | B1=y@2', 'A1 B1 C5 | B1=y@2'],
  ['A7 | A7=x@1', 'A(0)1 A(2)1 | A(2)1=y@2', 'A(0)1 A(2)1 | A(2)1=y@2'],
  // Forged contexts: each record has overwritten the other.
  ['A1 B1 | A1=x@1', 'A1 B1 | B1=y@2', 'A1 B1 | B1=y@2'],
  // A reused dot.
  ['A1 B1 | A1=x@1 B1=b@1', 'A1 B1 | A1=a@2 B1=b@1', 'A1 B1 | A1=a@2 B1=b@1', 0, 1],
])('with siblings, %s and %s merge into %s', (...each) => expectMerge(siblings, each))

test.each<Case>([
  ['A1 | A1=x@1', 'A2 | A2=y@2', 'A2 | A2=y@2'],
  ['A1 | A1=x@2', 'B1 | B1=y@1', 'A1 B1 | A1=x@2', 1],
  ['A1 | A1=x@1.1', 'B1 | B1=y@1', 'A1 B1 | A1=x@1.1', 1],
  ['A1 | A1=x@1', 'B1 | B1=y@1', 'A1 B1 | B1=y@1', 1],
  ['A1 | A1=x@1', 'B1 | B1-@2', 'A1 B1 | B1-@2', 1],
  ['A1 C1 | A1=x@1', 'A1 B1 | B1=y@2', 'A1 B1 C1 | B1=y@2'],
  ['A1 | A1=x@9', 'A1 B1 | B1=y@2', 'A1 B1 | A1=x@9', 1],
  ['B1 | B1=x@2', 'A1 B1 | A1=y@2', 'A1 B1 | B1=x@2', 1],
  ['A1 B1 | A1=x@3', 'A1 C1 | A1=x@3', 'A1 B1 C1 | A1=x@3'],
  ['A1 B1 | A1=x@3 B1=y@1', 'C1 | C1=z@2', 'A1 B1 C1 | A1=x@3', 1],
])('with lww, %s and %s merge into %s', (...each) => expectMerge(lww, each))

test.each([
  ['=z@1', '=a@2'],
  ['=z@1', '=a@1.1'],
  ['=a@1~9', '=b@1'],
  ['=@1~9', '-@1'],
  ['=a@1~5#9.9', '=a@1~6'],
  ['=a@1#1.9', '=a@1#2.1'],
  ['=a@1#1.1', '=a@1#1.2'],
])('of two writes with one dot, %s loses to %s, and the dot is counted', (loser, winner) => {
  for (const resolution of [lww, siblings])
    expectMerge(resolution, [`A1 | A1${loser}`, `A1 | A1${winner}`, `A1 | A1${winner}`, 0, 1])
})
