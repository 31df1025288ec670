// Tables of cases for what dead members mean for plans, moves and the status of buckets.
import { describe, expect, test } from 'vitest'
import type { TopologyChange } from '../coordination/topology-change.js'
import type { Bucket } from '../port/topology.js'
import { bucketOf, digits, hexId, moveOf, type Sketch, sketch } from '../testing/topology-sketch.js'
import { bucketOverviews } from './bucket-overview.js'
import { planChanges } from './change-plan.js'
import { clusterOverview } from './cluster-overview.js'
import { moveBlockers } from './move-blockers.js'

const five = { rows: ['1:12345'], voters: '12345', settings: { replicas: 5, movesMax: 9 } }
const majorities = [bucketOf(3, 2, 2)]
const raising: Bucket = bucketOf(5, 4, 4, {
  change: { n: 5, r: 3, w: 3, ownersMin: 3, copiesMin: 2, from: { n: 3, r: 2, w: 2 } },
})
const whileRaising = { ...five, buckets: [raising], moves: [moveOf('12345', 'readOld')] }
const inState = (state: 'leaving' | 'out', members: string) => ({
  members: Object.fromEntries(digits(members).map((number) => [number, { state }])),
})

describe('a plan', () => {
  const remove = (members: string) => digits(members).map((member): TopologyChange => ({ type: 'remove', member }))
  const alter = (n: number, r: number, w: number): TopologyChange[] => [
    { type: 'alterBucket', name: 'b', options: { n, r, w } },
  ]
  const factor = (replicas: number, raisesBuckets = false): TopologyChange[] => [
    { type: 'setSettings', settings: { replicas }, raisesBuckets },
  ]
  const onlyCopies = 'may have the only copies of writes in'
  const three = { voters: '12345' }
  test.each<[string, Sketch, TopologyChange[], dead: string, refusal: string | undefined]>([
    ['removes one of three', { ...five, buckets: majorities }, remove('1'), '1', undefined],
    ['removes two that share no bucket', { ...five, buckets: majorities }, remove('14'), '14', undefined],
    [
      'does not remove a write quorum',
      { ...five, buckets: majorities },
      remove('12'),
      '12',
      `nodes 1 and 2 are dead, and ${onlyCopies} the bucket "b": start them, or see what is lost with "caskade node give-up 1 2"`,
    ],
    [
      'nor its second node',
      { ...five, ...inState('leaving', '1'), buckets: majorities },
      remove('2'),
      '12',
      onlyCopies,
    ],
    ['nor an only replica', { ...five, buckets: [bucketOf(1, 1, 1)] }, remove('1'), '1', 'node 1 is dead, and may'],
    ['nor most strong replicas', three, remove('12'), '12', `${onlyCopies} strong partitions`],
    ['removes two of three with w = 3', { ...five, buckets: [bucketOf(3, 1, 3)] }, remove('12'), '12', undefined],
    ['removes a replica with w = 1', { ...five, buckets: [bucketOf(3, 3, 1)] }, remove('1'), '1', undefined],
    [
      'ignores a deleted bucket',
      { ...five, buckets: [bucketOf(3, 2, 2, { name: '7' })] },
      remove('12'),
      '12',
      undefined,
    ],
    ['removes the nodes that a raise of n adds', whileRaising, remove('45'), '45', undefined],
    [
      'does not raise n without a new replica',
      { ...five, buckets: majorities },
      alter(5, 3, 3),
      '5',
      'a change of the bucket "b" cannot finish while node 5 is dead: start or remove it first',
    ],
    ['nor change w without a replica', { ...five, buckets: majorities }, alter(3, 1, 3), '3', 'cannot finish'],
    ['changes w without a node that has no bucket', { ...five, buckets: majorities }, alter(3, 1, 3), '5', undefined],
    [
      'does not need interim quorums that are dead',
      { ...three, ...inState('leaving', '3'), target: ['124'], buckets: majorities },
      alter(3, 1, 3),
      '3',
      'needs r=2 and w=3 of 3 replicas, but node 3 is dead',
    ],
    ['takes back a raise of n', whileRaising, alter(3, 2, 2), '35', undefined],
    ['repeats it', whileRaising, alter(5, 3, 3), '35', undefined],
    ['but asks for nothing else', whileRaising, alter(3, 1, 3), '35', 'cannot finish'],
    ['does not raise the factor without a new replica', three, factor(5), '5', 'the replication factor cannot finish'],
    ['raises it without an old one', { ...three, buckets: majorities }, factor(5), '3', undefined],
    ['but not the buckets', { ...three, buckets: majorities }, factor(5, true), '3', 'cannot finish while node 3'],
    ['does not lower it to a dead replica', { ...five, buckets: majorities }, factor(3), '1', 'would hold some'],
    ['takes back a raise', { ...five, rows: ['1:1234'], claim: ['12345'] }, factor(3), '1', undefined],
    ['takes back a raise of the buckets too', whileRaising, factor(3), '1', undefined],
    ['takes back a lowering', { ...three, rows: ['1:1234'], claim: ['123'] }, factor(5), '5', undefined],
  ])('%s', (_, topology, changes, dead, refusal) => {
    const plan = planChanges(sketch(topology), changes, digits(dead))
    expect(plan.status === 'refused' ? plan.message : undefined).toEqual(refusal && expect.stringContaining(refusal))
  })
})

const moving = { ...five, nodes: 6, buckets: majorities, target: ['62345'] }

test.each<[string, Sketch, dead: string, awaited: string, irreplaceable: string]>([
  ['nobody at rest', { ...five, buckets: majorities }, '12', '', ''],
  ['nor a lost majority at rest', {}, '23', '', ''],
  ['a new strong replica', { rows: ['1:123'], claim: ['124'] }, '34', '4', ''],
  ['a strong majority', { rows: ['1:123'], claim: ['124'] }, '23', '23', ''],
  ['the only remaining replica', { rows: ['1:123'], claim: ['2'] }, '2', '2', ''],
  ['not half of the strong replicas', { rows: ['1:1234'], claim: ['124'] }, '34', '', ''],
  ['departed strong replicas', { ...inState('leaving', '23'), claim: ['145'] }, '23', '23', '23'],
  ['a replica of a bucket', moving, '2', '2', ''],
  ['not a replica that no bucket uses', moving, '5', '', ''],
  ['not a departed replica', { ...moving, ...inState('leaving', '1') }, '1', '', ''],
  ['one that is out and a quorum', { ...moving, ...inState('out', '1'), buckets: [bucketOf(3, 1, 3)] }, '1', '1', ''],
  ['a departed write quorum', { ...moving, ...inState('leaving', '124'), target: ['356'] }, '124', '124', '124'],
  ['the same with only two', { ...moving, ...inState('leaving', '12'), target: ['3456'] }, '12', '12', '12'],
  [
    'not an only replica that has rejoined',
    { ...moving, members: { 1: { state: 'leaving' }, 6: { id: hexId(1) } }, buckets: [bucketOf(1, 1, 1)] },
    '1',
    '',
    '',
  ],
  ['all replicas of a changing bucket', whileRaising, '5', '5', ''],
])('moves wait for %s', (_, topology, dead, awaited, irreplaceable) => {
  expect(moveBlockers(sketch(topology), digits(dead))).toMatchObject({
    awaited: digits(awaited),
    irreplaceable: digits(irreplaceable),
  })
})

describe('the overview of a bucket', () => {
  const one = { ...five, nodes: 6, buckets: [bucketOf(1, 1, 1)] }
  // The expected values are: unreadable, unwritable, fewestCopies, deadReplicas and needsGiveUp.
  test.each<[string, Sketch, string, [number, number, number, string, boolean]]>([
    ['all alive', { ...five, buckets: majorities }, '', [0, 0, 3, '', false]],
    ['one replica and another node dead', { ...five, buckets: majorities }, '14', [0, 0, 2, '', false]],
    ['two of three dead', { ...five, rows: ['1:12345', '1:12345'], buckets: majorities }, '124', [2, 2, 1, '12', true]],
    ['r = 1', { ...five, buckets: [bucketOf(3, 1, 3)] }, '12', [0, 1, 1, '12', false]],
    ['w = 1', { ...five, buckets: [bucketOf(3, 3, 1)] }, '1', [1, 0, 2, '1', false]],
    [
      'a small r, whose read repair needs more',
      { ...five, buckets: [bucketOf(5, 2, 4)] },
      '12',
      [1, 1, 3, '12', false],
    ],
    ['n = 1', one, '1', [1, 1, 0, '1', true]],
    ['fewer nodes than n', { rows: ['1:12'], buckets: [bucketOf(5, 3, 3)] }, '', [0, 0, 2, '', false]],
    ['a dead new replica', { ...one, moves: [moveOf('62345', 'readOld')] }, '6', [0, 1, 1, '6', false]],
    ['which already serves reads', { ...one, moves: [moveOf('62345', 'readNew')] }, '6', [1, 1, 1, '6', false]],
    ['interim quorums', whileRaising, '35', [1, 1, 2, '35', false]],
  ])('with %s', (_, topology, dead, [unreadable, unwritable, fewestCopies, deadReplicas, needsGiveUp]) => {
    expect(bucketOverviews(sketch(topology), digits(dead))).toMatchObject([
      { unreadable, unwritable, fewestCopies, deadReplicas: digits(deadReplicas), needsGiveUp },
    ])
  })

  test('has its prefix and its change, and deleted buckets have none', () => {
    const prefixes = [{ prefix: 'cart:', multiMaster: '4', ttlMs: 0, state: 'active', since: 1 } as const]
    const buckets = [{ ...raising, name: '4' }, bucketOf(3, 2, 2, { name: '7', number: 2 })]
    const change = { to: { n: 5, r: 3, w: 3 }, from: { n: 3, r: 2, w: 2 }, waitsFor: [5] }
    expect(bucketOverviews(sketch({ ...whileRaising, buckets, prefixes }), [5])).toMatchObject([
      { name: 'cart:', n: 5, r: 4, w: 4, change },
    ])
  })

  test('is part of the overview of a cluster without strong partitions', () => {
    const topology = sketch({ ...five, rows: [], claim: ['12345'], buckets: majorities })
    const overview = clusterOverview(topology, 5, { deadForMs: (member) => (member <= 2 ? 1 : undefined) }, () => false)
    expect(overview).toMatchObject({
      withoutLeader: 0,
      withFewerCopies: 1,
      spareNodes: 0,
      buckets: [{ unwritable: 1 }],
    })
  })
})
