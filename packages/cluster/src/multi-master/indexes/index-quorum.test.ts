import { expect, test } from 'vitest'
import type { Quorums } from '../../port/topology.js'
import { ReplicaRig, type RigOptions } from '../../testing/replica-rig.js'
import { siblingsBucket } from '../../testing/small-cluster.js'
import type { EntriesResponse } from './index-messages.js'
import { IndexQuorum } from './index-quorum.js'

type Responses = Record<number, Partial<EntriesResponse>>

const claim = [
  [1, 2, 3],
  [3, 2, 1],
  [2, 3, 4],
  [3, 4, 5],
]
const small = { r: 1, w: 1 }

function quorumOf(
  responses: Responses,
  quorums: Partial<Quorums> = {},
  options: RigOptions & { dead?: number; isFirstBuild?: boolean } = {},
) {
  const bucket = { ...siblingsBucket, ...quorums }
  const { dead, isFirstBuild = false, ...topology } = options
  const rig = new ReplicaRig({ claim, buckets: [bucket], ...topology })
  if (dead !== undefined) rig.verdicts.set(dead, 'dead')
  const quorum = new IndexQuorum(rig.deps, bucket, isFirstBuild)
  for (const [member, response] of Object.entries(responses))
    quorum.add(Number(member), { entries: [], refused: [], unverified: [], unbuilt: [], ...response })
  return quorum
}

const from = (...members: number[]): Responses => Object.fromEntries(members.map((member) => [member, {}]))

test('all live replicas are asked, each for a little more than its share', () => {
  expect([quorumOf({}).members, quorumOf({}, {}, { dead: 2 }).members, quorumOf({}, { n: 1 }).members]).toEqual([
    [1, 2, 3, 4, 5],
    [1, 3, 4, 5],
    [1, 2, 3],
  ])
  expect([1, 100, 1000].map((limit) => quorumOf({}).shareOf(limit))).toEqual([1, 85, 675])
  expect(quorumOf({}, {}, { claim: [[1, 2, 3]] }).shareOf(100)).toBe(100)
})

test.each([
  ['a read quorum of each partition', from(2, 3, 4), true],
  ['one replica of a partition', from(1, 2, 3), false],
  ['a replica that is fetching a partition again', { ...from(2, 3), 4: { refused: [3] } }, false],
  ['a replica that has not built a partition', { ...from(2, 3), 4: { unbuilt: [3] } }, false],
  ['gaps in one of two partitions with the same replicas', { ...from(3, 4), 2: { unbuilt: [1] } }, false],
  ['gaps in partitions that others cover', { ...from(2, 3), 4: { unbuilt: [0, 2], refused: [1] } }, true],
  ['an unverified replica', { ...from(2, 3), 4: { unverified: [3] } }, false],
  ['an unverified replica and all others', { ...from(2, 3, 5), 4: { unverified: [3] } }, true],
  [
    'an unverified replica beside a building one',
    { ...from(2, 3), 4: { unverified: [3] }, 5: { unbuilt: [3] } },
    false,
  ],
])('is %s enough?', (_, responses, isEnough) => {
  expect(quorumOf(responses).isComplete).toBe(isEnough)
})

test('during a move, the replicas that serve reads count', () => {
  const moving = (phase: 'readOld' | 'readNew') => ({
    claim: [[1, 2, 3]],
    moves: [{ partition: 0, to: [1, 2, 4], phase }],
  })
  const isComplete = (phase: 'readOld' | 'readNew') => quorumOf(from(1, 4), { r: 2, w: 2 }, moving(phase)).isComplete
  expect([isComplete('readOld'), quorumOf(from(1, 2), {}, moving('readOld')).isComplete]).toEqual([false, true])
})

test('small quorums wait for all live replicas, and for building ones only at first', () => {
  const building = { ...from(1, 2, 3, 4), 5: { unbuilt: [3] } }
  expect([
    quorumOf(from(1, 2, 3, 4), small).isComplete,
    quorumOf(from(1, 2, 3, 4), small, { dead: 5 }).isComplete,
    quorumOf(building, small).isComplete,
    quorumOf(building, small, { isFirstBuild: true }).isComplete,
    quorumOf(building, {}, { isFirstBuild: true }).isComplete,
  ]).toEqual([false, true, true, false, true])
})

test('a page ends at the earliest end of a response, or at its limit', () => {
  const forward = quorumOf({
    1: { entries: ['a', 'e'], last: 'e' },
    2: { entries: ['a', 'b', 'c'], last: 'c' },
    3: { entries: ['d'] },
  })
  expect([9, 3, 2].map((limit) => forward.candidates(limit, false))).toEqual([
    { keys: ['a', 'b', 'c'], last: 'c' },
    { keys: ['a', 'b', 'c'], last: 'c' },
    { keys: ['a', 'b'], last: 'b' },
  ])
  const reverse = quorumOf({ 1: { entries: ['e', 'a'], last: 'a' }, 2: { entries: ['d', 'c'], last: 'c' } })
  expect(reverse.candidates(9, true)).toEqual({ keys: ['e', 'd', 'c'], last: 'c' })
  expect(quorumOf({ 1: { entries: ['b'] }, 2: { entries: ['a'] } }).candidates(2, false)).toEqual({
    keys: ['a', 'b'],
    last: undefined,
  })
})
