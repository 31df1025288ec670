import { expect, test } from 'vitest'
import { createTopology } from '../coordination/create-topology.js'
import type { Fitness } from '../port/fitness.js'
import type { Topology } from '../port/topology.js'
import { bucketOf, moveOf, type Sketch, sketch } from '../testing/topology-sketch.js'
import { clusterOverview, withRecopy } from './cluster-overview.js'

const partitions = 8
const created = createTopology({
  nodes: [1, 2, 3, 4].map((n) => ({ id: `node${n}`, host: `host${n}`, zone: '', address: '' })),
  partitions,
  strong: true,
})
const settled: Topology = { ...created, rows: created.rows.map(([config]) => [{ ...config!, settled: true }]) }

const overview = (topology: Topology, dead: readonly number[] = [], leads = true) =>
  clusterOverview(topology, 1, { deadForMs: (member) => (dead.includes(member) ? 7 : undefined) }, () => leads)

test('counts what each member leads and holds', () => {
  const { members, ...rest } = overview(settled)
  expect(members.reduce((sum, { leads }) => sum + leads, 0)).toBe(partitions)
  expect(members.reduce((sum, { holds }) => sum + holds, 0)).toBe(3 * partitions)
  expect(rest).toMatchObject({ withoutLeader: 0, copiesWanted: 3, withFewerCopies: 0, fewestCopies: 3, spareNodes: 1 })
})

test('a partition has no leader while its leader is dead, or has not finished recovery', () => {
  const led = (member: number) => settled.rows.filter(([config]) => config!.leader === member).length
  expect(overview(settled, [2]).withoutLeader).toBe(led(2))
  expect(overview(settled, [], false).withoutLeader).toBe(led(1))
  expect(overview(created).withoutLeader).toBe(partitions - led(1))
})

test('a partition keeps its leader during a planned change, but not after a death', () => {
  const change = (from: number, to: number) => {
    const before = { term: 1, leader: from, owners: [1, 2, 3], settled: true }
    return { ...settled, rows: settled.rows.map(() => [before, { ...before, term: 2, leader: to, settled: false }]) }
  }
  expect(overview(change(2, 3)).withoutLeader).toBe(0)
  expect(overview(change(1, 2)).withoutLeader).toBe(0)
  expect(overview(change(2, 1), [], false).withoutLeader).toBe(0)
  expect(overview(change(2, 3), [2]).withoutLeader).toBe(partitions)
  // The same leader in a new term means that the leader has restarted, which is not a planned change.
  expect(overview(change(1, 1), [], false).withoutLeader).toBe(partitions)
})

test('names who gets the missing copies, and how many nodes may end', () => {
  const rows = settled.rows.map(([config]) => [{ ...config!, leader: 1, owners: [1, 2] }])
  const growing = { ...settled, rows, target: settled.target.map(() => [1, 2, 4]) }
  expect(overview(growing)).toMatchObject({
    withFewerCopies: partitions,
    fewestCopies: 2,
    copyingTo: [4],
    spareNodes: 0,
  })
  expect(overview(growing, [2, 4])).toMatchObject({ fewestCopies: 1, copyingTo: [], withoutLeader: partitions })
})

/** The overview of member 1. Each string lists members. */
function overviewOf({ dead = '', unfit = '', warming = '', serves = true, isCopied = false, ...topology }: Situation) {
  const has = (members: string, member: number) => members.includes(`${member}`)
  const fitness = {
    reasonsOf: (member: number) => (has(unfit, member) ? ['slow-disk', 'crash-loop'] : []),
    isWarming: (member: number) => has(warming, member),
  } as unknown as Fitness
  const liveness = { deadForMs: (member: number) => (has(dead, member) ? 7 : undefined), fitness }
  return clusterOverview(
    sketch(topology),
    1,
    liveness,
    () => serves,
    () => isCopied,
  )
}

type Situation = Sketch & { dead?: string; unfit?: string; warming?: string; serves?: boolean; isCopied?: boolean }

test('the overview of a cluster has every field', () => {
  const members = { 2: { zone: 'z', address: 'a' }, 5: { state: 'removed' as const } }
  const member = (number: number, leads: number, holds: number) => ({
    number,
    host: `host${number}`,
    zone: '',
    address: '',
    state: 'up',
    leads,
    holds,
  })
  expect(overviewOf({ members, rows: ['1:123', '2:124'], dead: '4', unfit: '34', warming: '24', etcd: 'e' })).toEqual({
    self: 1,
    members: [
      member(1, 1, 2),
      { ...member(2, 1, 2), zone: 'z', address: 'a', isWarming: true },
      { ...member(3, 0, 1), unfitReasons: ['slow-disk', 'crash-loop'] },
      { ...member(4, 0, 1), unfitReasons: ['crash-loop'], deadForMs: 7 },
    ],
    ...{ partitions: 2, withoutLeader: 0, replicas: 3, voters: [], etcd: 'e' },
    ...{ copiesWanted: 3, withFewerCopies: 1, fewestCopies: 2, copyingTo: [] },
    ...{ spareNodes: 0, spareMachines: 0, spareZones: 0 },
  })
})

const bucket = [bucketOf(3, 2, 2)]
const pair = { nodes: 2, rows: ['1:1'], claim: ['12'], voters: '1', members: { 2: { state: 'joining' as const } } }
const five = { rows: ['1:12345'], voters: '12345' }

test.each<[string, Situation, object]>([
  [
    'a healthy cluster',
    {},
    { withoutLeader: 0, withFewerCopies: 0, fewestCopies: 3, spareNodes: 1, voters: [1, 2, 3] },
  ],
  ['its own recovery', { serves: false }, { withoutLeader: 1 }],
  ['the recovery of another leader', { rows: ['2:123?'] }, { withoutLeader: 1 }],
  ['a planned transfer', { rows: ['1:123 2:123?'] }, { withoutLeader: 0 }],
  ['a planned transfer to itself', { rows: ['2:123 1:123?'], serves: false }, { withoutLeader: 0 }],
  ['its own restart', { rows: ['1:123 1:123?'], serves: false }, { withoutLeader: 1 }],
  ['a committed term that it does not serve', { rows: ['2:123 1:123'], serves: false }, { withoutLeader: 1 }],
  ['a failover', { rows: ['3:123 2:123?'], dead: '3' }, { withoutLeader: 1 }],
  [
    'copies to two members',
    { rows: ['1:13', '1:123'], target: ['154', '123'], dead: '3' },
    { withFewerCopies: 2, fewestCopies: 1, copyingTo: [4, 5] },
  ],
  ['no copy to send', { rows: ['3:3'], target: ['145'], dead: '3' }, { fewestCopies: 0, copyingTo: [] }],
  [
    'a bucket that is behind',
    { rows: ['1:124'], claim: ['123'], target: ['124'], dead: '3', buckets: bucket },
    { withFewerCopies: 1, copyingTo: [4] },
  ],
  [
    'a deleted bucket',
    {
      rows: ['1:124'],
      claim: ['123'],
      target: ['124'],
      dead: '3',
      buckets: [bucketOf(3, 3, 3, { name: '7' })],
      etcd: 'e',
    },
    { withFewerCopies: 0, spareNodes: 1 },
  ],
  [
    'a pair whose copy is behind',
    pair,
    { pair: { owner: 1, copy: 2 }, copyingTo: [2], members: [{ holds: 1 }, { state: 'joining', holds: 0 }] },
  ],
  [
    'a complete pair',
    { ...pair, isCopied: true },
    { copyingTo: [], fewestCopies: 2, members: [{ holds: 1 }, { state: 'up', holds: 1 }] },
  ],
  [
    'a pair whose copy still votes',
    { ...pair, rows: ['1:12'], isCopied: true },
    { members: [{ holds: 1 }, { holds: 1 }] },
  ],
  ['five replicas', five, { spareNodes: 2 }],
  ['one of them unfit', { ...five, unfit: '5' }, { spareNodes: 1 }],
  ['three voters', { ...five, voters: '123' }, { spareNodes: 1 }],
  ['etcd in their place', { ...five, voters: '1', etcd: 'e' }, { spareNodes: 2 }],
  ['an uncommitted change', { ...five, rows: ['1:1234 1:12345?'] }, { spareNodes: 1 }],
  ['a factor that is being lowered', { ...five, target: ['123'] }, { spareNodes: 1 }],
  ['a replica that is being replaced', { ...five, nodes: 6, target: ['12346'], dead: '6' }, { spareNodes: 2 }],
  ['a bucket with a lower n', { ...five, buckets: bucket }, { spareNodes: 1 }],
  ['a bucket with a high w', { ...five, buckets: [bucketOf(5, 2, 4)] }, { spareNodes: 1 }],
  [
    'a move to a dead member',
    { ...five, nodes: 6, buckets: [bucketOf(5, 3, 3)], moves: [moveOf('12346', 'readOld')], dead: '6' },
    { spareNodes: 1 },
  ],
])('the overview with %s', (_, situation, expected) => {
  expect(overviewOf(situation)).toMatchObject(expected)
})

test('a status of re-replication is shown for a member that is dead, unfit or out', () => {
  const { members } = overviewOf({ dead: '25', unfit: '3', members: { 4: { state: 'out' } } })
  const statuses = [4, 3, 2, 1].map((member) => ({ member, phase: 'waiting' as const, inMs: member }))
  expect(members.map((member) => withRecopy(member, statuses).recopy)).toEqual([
    undefined,
    ...[2, 3, 4].map((inMs) => ({ phase: 'waiting', inMs })),
    undefined,
  ])
})

test.each([
  [bucketOf(3, 1, 1), 1],
  [bucketOf(5, 1, 1), 2],
  [bucketOf(5, 2, 2), 2],
  [bucketOf(5, 2, 4), 1],
])('conditional writes and read repair limit the nodes that may stop under %j', (bucket, spareNodes) => {
  expect(overview(sketch({ rows: ['1:12345'], voters: '12345', buckets: [bucket] })).spareNodes).toBe(spareNodes)
})

test('a bucket with small quorums counts the partitions in which only conditional writes fail', () => {
  const topology = sketch({ rows: ['1:12345'], voters: '12345', buckets: [bucketOf(3, 1, 1)] })
  expect(overview(topology, [2]).buckets![0]).not.toHaveProperty('withoutMajority')
  expect(overview(topology, [2, 3]).buckets).toMatchObject([{ unreadable: 0, unwritable: 0, withoutMajority: 1 }])
})
