import { takeBrokenInvariants } from '@caskade/engine/testing'
import { expect, test } from 'vitest'
import { lww } from '../../port/resolution.js'
import { siblingsBucket } from '../../testing/small-cluster.js'
import { recordOf, stateOf } from '../../testing/test-records.js'
import { actorOf } from '../causality/actor.js'
import { checkMerged, checkMinted } from './record-invariants.js'

function brokenRule(check: () => void): string | undefined {
  let hasThrown = false
  try {
    check()
  } catch {
    hasThrown = true
  }
  const [error] = takeBrokenInvariants()
  expect(hasThrown).toBe(error !== undefined)
  return error?.rule
}

const uncovered = 'history must cover the dot of each of its siblings'

test.each([
  [undefined, 'A6 | A6=x@1', undefined],
  [undefined, 'A5 | A5=x@1', 'new dot must be above the counter floor'],
  [undefined, 'A6 B1 | A6=x@1 B2=y@1', uncovered],
  ['A7 B2 | A7=x@1 B2=y@1', 'A8 B2 | A8=z@2 B2=y@1', undefined],
  ['A7 B2 | A7=x@1 B2=y@1', 'A7 B2 | A7=z@2 B2=y@1', 'new dot must be above every earlier counter of its actor'],
  ['A7 B2 | A7=x@1 B2=y@1', 'A8 B1 | A8=z@2', 'history must include the history that it extends'],
  ['A7 B2 | A7=x@1 B2=y@1', 'A8 | A8=z@2', 'history must include the history that it extends'],
  // Input: a record that has folded the current epoch, and an invalid one from the disk.
  ['A(0)3 A(4)1 | A(4)1=x@1', 'A(0)3 A6 A(4)1 | A6=z@2', undefined],
  ['A7 | A7=x@1 B2=y@1', 'A8 | A8=z@2 B2=y@1', undefined],
])('minting from %s to %s with the counter floor 5 breaks the rule: %s', (base, minted, rule) => {
  const check = () => checkMinted(base === undefined ? base : recordOf(base), recordOf(minted), actorOf(1, 1), 5)
  expect(brokenRule(check)).toBe(rule && `a minted record's ${rule}`)
})

const dropped = 'siblings must include each write that was not overwritten'
const [left, right] = ['A2 B1 C1 | A2=a@4 B1=b@2 C1=c@3', 'A1 B2 C1 | A1=o@1 B2=d@5 C1=c@3']

test.each([
  ['siblings', left, right, 'A2 B2 C1 | A2=a@4 B2=d@5 C1=c@3', undefined],
  ['siblings', left, right, 'A2 B2 C1 | B2=d@5 C1=c@3', dropped],
  ['siblings', left, right, 'A2 B2 C1 | A2=a@4 C1=c@3', dropped],
  ['siblings', left, right, 'A2 B2 C1 | A2=a@4 B2=d@5', dropped],
  ['siblings', left, right, 'A1 B2 C1 | B2=d@5 C1=c@3', 'history must include both histories'],
  ['siblings', left, right, 'A2 B1 C1 | A2=a@4 C1=c@3', 'history must include both histories'],
  ['siblings', left, right, 'A2 B2 C1 | A2=a@4 B2=d@5 C1=c@3 D1=e@6', uncovered],
  ['lww', left, right, 'A2 B2 C1 | B2=d@5', undefined],
  ['lww', left, right, 'A2 B2 C1 | A2=a@4', dropped],
  // Input: an invalid record from the disk, on either side.
  ['siblings', 'A1 | A2=a@1', 'B1 | B1=b@1', 'A1 B1 | A2=a@1 B1=b@1', undefined],
  ['siblings', 'B1 | B1=b@1', 'A1 | A2=a@1', 'A1 B1 | A2=a@1 B1=b@1', undefined],
])('with %s, merging %s and %s into %s breaks the rule: %s', (name, a, b, merged, rule) => {
  const resolution = name === 'lww' ? lww : siblingsBucket.resolution
  const check = () => checkMerged(stateOf(a), stateOf(b), stateOf(merged), resolution)
  expect(brokenRule(check)).toBe(rule && `a merged record's ${rule}`)
})
