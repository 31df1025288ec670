import { expect, test } from 'vitest'
import type { Bucket, Move, Topology } from '../../port/topology.js'
import { ReplicaRig, type RigOptions } from '../../testing/replica-rig.js'
import { defaultBucket, idOf, siblingsBucket } from '../../testing/small-cluster.js'
import { bitOf, gainedBuckets, type Route } from './route.js'

const claim = [
  [1, 2, 3],
  [3, 1, 2],
]
const routesOf = (options: RigOptions) => new ReplicaRig({ claim, ...options }).deps.routes
const move = (phase: Move['phase'], partition = 1): Move[] => [{ partition, to: [2, 4, 1], phase }]
const ledBy = (leader: number) => [
  [],
  [3, leader].map((each) => ({ term: 1, leader: each, owners: [], settled: true })),
]
const altered = (n: number, ownersMin: number): Bucket => ({
  ...defaultBucket,
  change: { n, r: 1, w: n, ownersMin, copiesMin: 1 },
})

const atRest: Route = {
  partition: 1,
  replicaEpoch: 1,
  n: 3,
  members: [3, 1, 2],
  membersMask: 0b111,
  readSets: [0b111],
  writeSets: [0b111],
  retainedSets: [0b111],
  minters: [0, 1, 2],
  fallbacks: [5, 4],
}
const sets = [0b0111, 0b1110]
const moving = { members: [3, 1, 2, 4], membersMask: 0b1111, writeSets: sets, retainedSets: sets, fallbacks: [5] }
const pair = { n: 2, members: [3, 1], membersMask: 3, readSets: [3], minters: [0, 1] }

test.each<[string, RigOptions, Bucket, Partial<Route>]>([
  ['at rest', {}, defaultBucket, {}],
  ['with an n above the factor', {}, { ...defaultBucket, n: 5 }, {}],
  ['after a change', { changedAt: [9, 7] }, defaultBucket, { replicaEpoch: 7 }],
  ['while another one moves', { moves: move('readNew', 0) }, defaultBucket, {}],
  ['with a strong leader', { rows: ledBy(2) }, defaultBucket, { minters: [2, 0, 1] }],
  ['with a strong leader that is no replica', { rows: ledBy(5) }, defaultBucket, {}],
  ['with n = 2', {}, { ...defaultBucket, n: 2 }, { ...pair, writeSets: [3], retainedSets: [3], fallbacks: [4, 5, 2] }],
  ['while it is copied', { moves: move('readOld') }, defaultBucket, moving],
  [
    'after it was copied',
    { moves: move('readNew') },
    defaultBucket,
    { ...moving, readSets: [0b1110], minters: [2, 3, 1] },
  ],
  [
    'with n = 2 while it is copied',
    { moves: move('readOld') },
    { ...defaultBucket, n: 2 },
    { ...moving, ...pair, members: [3, 1, 2, 4], membersMask: 15, writeSets: [3, 12], retainedSets: [3, 12] },
  ],
  ['while n is raised', { rows: ledBy(2) }, altered(3, 2), { minters: [0, 1], retainedSets: [3, 3] }],
  ['while n is lowered', {}, altered(1, 1), { minters: [0], retainedSets: [1, 1] }],
  [
    'while n is lowered in a move',
    { moves: move('readOld') },
    altered(1, 1),
    { ...moving, minters: [0], retainedSets: [1, 4] },
  ],
])('the write route of a partition %s', (_, options, bucket, differences) => {
  const routes = routesOf(options)
  routes.writeRoute(0, bucket)
  routes.writeRoute(1, { ...altered(2, 1), number: 9 })
  expect(routes.writeRoute(1, bucket)).toEqual({ ...atRest, ...differences })
  expect(routes.writeRoute(1, bucket)).toBe(routes.writeRoute(1, bucket))
  expect(routes.replicaEpochOf(1)).toBe(differences.replicaEpoch ?? 1)
})

test('only members that are up are fallbacks, in the order of their numbers', () => {
  const { members } = routesOf({}).topology
  const states = ['up', 'up', 'joining', 'up', 'out'] as const
  const changed = members.map((member, i) => ({ ...member, state: states[i]! })).reverse()
  expect(routesOf({ members: changed }).route(0, 1).fallbacks).toEqual([2, 4])
  expect(routesOf({ claim: [[1, 2, 3, 4, 5]] }).route(0, 5).fallbacks).toEqual([])
})

test('a route has at most 30 members', () => {
  const routes = routesOf({ claim: [Array.from({ length: 31 }, (_, i) => i + 1)] })
  expect(routes.route(0, 30).membersMask).toBe(2 ** 30 - 1)
  expect(() => routes.route(0, 31)).toThrow('partition 0 has 31 replicas, but at most 30 are supported')
})

test('members, their bits and buckets are looked up', () => {
  const routes = routesOf({})
  expect([1, 2, 3, 4].map((member) => bitOf(atRest, member))).toEqual([2, 4, 1, 0])
  expect([routes.member(2)?.id, routes.memberOf(idOf(4))?.number, routes.member(6)]).toEqual([idOf(2), 4, undefined])
  expect([routes.bucket('s'), routes.bucketByNumber(0), routes.bucket('x')]).toEqual([
    siblingsBucket,
    defaultBucket,
    undefined,
  ])
})

test.each<[string, Partial<Topology>, number[]]>([
  ['takes the place of a lost replica', { claim: [[1, 4, 5]] }, [0]],
  ['joins the replicas of a bucket whose n rises', { buckets: [{ ...defaultBucket, n: 4 }] }, [0]],
  ['begins to serve reads in a move', { moves: [{ partition: 0, to: [1, 2, 4], phase: 'readNew' }] }, [0]],
  ['is only being filled', { moves: [{ partition: 0, to: [1, 2, 4], phase: 'readOld' }] }, []],
  ['gets a new bucket', { buckets: [defaultBucket, { ...defaultBucket, number: 5, n: 5 }] }, []],
  ['keeps its place', {}, []],
])('a member that %s has gained a bucket in the partitions %j', (_, fields, gained) => {
  const rig = new ReplicaRig({ self: 4, claim: [[1, 2, 3, 4, 5]], buckets: [defaultBucket] })
  const before = rig.deps.routes
  rig.adopt({ changedAt: [2], ...fields })
  const expected = gained.map((partition) => [partition, [defaultBucket.number]])
  expect([4, 1].map((member) => [...gainedBuckets(before, rig.deps.routes, member)])).toEqual([expected, []])
})
