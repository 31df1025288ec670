import { expect, test } from 'vitest'
import { bucketOf, moveOf, type Sketch, sketch } from '../testing/topology-sketch.js'
import { awaitsCopies, copyAllowance, dropsBucket, headroomFor, spaceNeededFor } from './space-policy.js'

test('the headroom grows with the margin of the stores, and with the data before and after a copy', () => {
  expect([headroomFor(400, 0), headroomFor(400, 1600), spaceNeededFor(1600, 700)]).toEqual([700, 800, 2400])
})

test.each([
  [700, false, 0],
  [699, false, -1],
  [799, true, -1],
  [800, true, 0],
])('with %i of 800 bytes of headroom free and paused %s, the allowance is %i', (freeBytes, isPaused, expected) => {
  expect(copyAllowance({ device: 1, freeBytes, headroomBytes: 800 }, isPaused)).toBe(expected)
})

const changing = (n: number, to: number, ownersMin: number, from?: number) =>
  bucketOf(n, n, n, {
    change: { n: to, r: to, w: to, ownersMin, copiesMin: 1, ...(from && { from: { n: from, r: from, w: 1 } }) },
  })
const members = [1, 2, 3, 4]

test.each<[string, Sketch, number[]]>([
  ['a balanced cluster', { buckets: [bucketOf(3, 2, 2)] }, []],
  ['a strong learner', { target: ['124'] }, [4]],
  [
    'a bucket that moves later',
    { rows: ['1:124'], claim: ['123'], target: ['124'], buckets: [bucketOf(3, 2, 2)] },
    [4],
  ],
  ['a move beyond n', { rows: ['1:124'], claim: ['123'], target: ['124'], buckets: [bucketOf(2, 2, 1)] }, []],
  ['another order of the replicas', { claim: ['123'], target: ['213'], buckets: [bucketOf(1, 1, 1)] }, [2]],
  [
    'a cluster without strong partitions',
    { rows: [], claim: ['1'], target: ['21'], buckets: [bucketOf(1, 1, 1)] },
    [2],
  ],
  ['a higher n', { buckets: [bucketOf(3, 2, 2), changing(3, 3, 1)] }, [2, 3]],
  ['a higher n that was lowered again', { buckets: [changing(3, 2, 1)] }, [2]],
  ['a lower n', { buckets: [changing(3, 1, 1, 3)] }, []],
  ['other quorums', { buckets: [changing(3, 3, 3)] }, []],
])('the members that await copies with %s', (_, fields, expected) => {
  expect(members.filter((member) => awaitsCopies(sketch(fields), member))).toEqual(expected)
})

test('a move copies a bucket only to the replicas that keep it after its change', () => {
  const topology = sketch({ rows: ['1:123', '1:123'], moves: [moveOf('213', 'readOld', 1), moveOf('321', 'readOld')] })
  const dropping = (bucket: ReturnType<typeof bucketOf>) =>
    members.filter((member) => dropsBucket(topology, bucket, 0, member))
  const buckets = [changing(3, 1, 1), changing(3, 1, 1, 2), changing(3, 3, 1), bucketOf(1, 1, 1)]
  expect(buckets.map(dropping)).toEqual([[1, 2], [1], [], []])
})
