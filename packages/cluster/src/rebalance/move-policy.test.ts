import { expect, test } from 'vitest'
import { createTopology } from '../coordination/create-topology.js'
import { changeTopology, type TopologyChange } from '../coordination/topology-change.js'
import type { Topology } from '../port/topology.js'
import { bucketOf, digits, moveOf, type Sketch, sketch } from '../testing/topology-sketch.js'
import { awaitsOutReplica, driverOf, lostMembersOf, type MoveView, nextMoveStep } from './move-policy.js'

const nodes = Array.from({ length: 4 }, (_, i) => ({ id: `000000000000000${i}`, host: `h${i}`, zone: '', address: '' }))
const rest: Topology = {
  ...createTopology({ nodes, partitions: 4 }),
  claim: [0, 1, 2, 3].map(() => [1, 2, 3]),
  target: [0, 1, 2, 3].map(() => [1, 2, 3]),
}
const wanted: Topology = { ...rest, target: [[1, 2, 4], [2, 3, 4], ...rest.target.slice(2)] }
const view = (ready: Record<number, number[]> = {}, dead: number[] = []): MoveView => ({
  isAlive: (member) => !dead.includes(member),
  ready: (partition) => new Set(ready[partition]),
})
const after = (topology: Topology, ...views: MoveView[]) =>
  views.reduce((each, seen, i) => {
    const outcome = changeTopology(each, nextMoveStep(each, seen)!, `${i}`.padStart(16, '0'))
    if (outcome.status !== 'changed') throw new Error(outcome.status)
    return outcome.topology
  }, topology)

test('without wanted or pending moves there is no next step', () => {
  expect(nextMoveStep(rest, view())).toBeUndefined()
})

test('as many moves start as allowed, and only if all new owners are alive', () => {
  expect(nextMoveStep(wanted, view())).toEqual({ type: 'moves', step: 'start', partitions: [0, 1] })
  const one = { ...wanted, settings: { ...wanted.settings, movesMax: 1 } }
  expect(nextMoveStep(one, view())).toEqual({ type: 'moves', step: 'start', partitions: [0] })
  expect(nextMoveStep(wanted, view({}, [4]))).toBeUndefined()
})

test('fewer moves start while they give way to clients', () => {
  expect(nextMoveStep(wanted, view(), 256)).toEqual({ type: 'moves', step: 'start', partitions: [0] })
  expect(nextMoveStep(after(wanted, view()), view(), 256)).toBeUndefined()
})

test('a move that waits for a dead owner does not count for that', () => {
  const moves = [{ partition: 0, to: [1, 2, 4], phase: 'readOld' }] as const
  const waiting = { ...wanted, moves }
  expect(nextMoveStep(waiting, view(), 256)).toBeUndefined()
  expect(nextMoveStep(waiting, view({}, [1]), 256)).toEqual({ type: 'moves', step: 'start', partitions: [1] })
})

test('a move advances when all new owners are ready', () => {
  const moving = after(wanted, view())
  expect(nextMoveStep(moving, view({ 0: [1, 2], 1: [2, 3] }))).toBeUndefined()
  expect(nextMoveStep(moving, view({ 0: [1, 2, 4], 1: [2, 3] }))).toEqual({
    type: 'moves',
    step: 'advance',
    partitions: [0],
    readyAt: moving.epoch,
  })
})

test('a move finishes when all owners are ready, except old ones that are leaving and dead', () => {
  const moving = after(wanted, view(), view({ 1: [2, 3, 4] }))
  const ready = { 1: [2, 3, 4] }
  expect(nextMoveStep(moving, view(ready))).toBeUndefined()
  expect(nextMoveStep(moving, view(ready, [1]))).toBeUndefined()
  expect(nextMoveStep(moving, view({ 1: [1, 2, 3, 4] }))).toEqual({
    type: 'moves',
    step: 'finish',
    partitions: [1],
    readyAt: moving.epoch,
  })
  const leaving: Topology = {
    ...moving,
    members: moving.members.map((each) => (each.number === 1 ? { ...each, state: 'leaving' } : each)),
  }
  expect(nextMoveStep(leaving, view(ready))).toBeUndefined()
  expect(nextMoveStep(leaving, view(ready, [1]))).toEqual({
    type: 'moves',
    step: 'finish',
    partitions: [1],
    readyAt: moving.epoch,
  })
})

test('a delayed step is refused if the move has begun again, for example because the N of a bucket has changed', () => {
  const bucket = { name: 'b', number: 1, n: 1, r: 1, w: 1, resolution: { rule: 'lww' } } as const
  const moving = after({ ...wanted, buckets: [bucket] }, view())
  const advance = nextMoveStep(moving, view({ 0: [1, 2, 4] }))!
  const outcomeAfter = (change: TopologyChange) => {
    const { topology } = changeTopology(moving, change, 'a'.repeat(16)) as { topology: Topology }
    return changeTopology(topology, advance, 'b'.repeat(16)).status
  }
  expect(outcomeAfter({ type: 'alterBucket', name: 'b', options: { n: 3, r: 2, w: 2 } })).toBe('refused')
  expect(outcomeAfter({ type: 'moves', step: 'abort', partitions: [1] })).toBe('changed')
})

test('a move is aborted if the target has changed', () => {
  const moving = after(wanted, view())
  expect(nextMoveStep({ ...moving, target: rest.target }, view())).toEqual({
    type: 'moves',
    step: 'abort',
    partitions: [0, 1],
  })
})

test('the driver is the first member that is up and alive', () => {
  expect(driverOf(rest, () => true)).toBe(1)
  expect(driverOf(rest, (member) => member > 2)).toBe(3)
  expect(driverOf(rest, () => false)).toBeUndefined()
})

type Situation = Sketch & { dead?: string; ready?: string; factor?: number }
const aliveIn =
  ({ dead = '' }: Situation) =>
  (member: number) =>
    !digits(dead).includes(member)
const out = { members: { 3: { state: 'out' as const } }, dead: '3' }
const changing = (ownersMin: number, copiesMin: number) => [
  bucketOf(3, 3, 3, { change: { n: 3, r: 2, w: 2, ownersMin, copiesMin } }),
]

const raisedFrom = (n: number, r: number, w: number) => [
  bucketOf(3, 3, 3, { change: { n: 3, r: 3, w: 1, ownersMin: 1, copiesMin: w, from: { n, r, w } } }),
]

test.each<[string, Situation, boolean]>([
  ['a majority bucket', { ...out, buckets: [bucketOf(3, 2, 2)] }, false],
  ['a second bucket with r = 1', { ...out, buckets: [bucketOf(3, 2, 2), bucketOf(3, 1, 3)] }, true],
  ['w = 1', { ...out, buckets: [bucketOf(3, 3, 1)] }, true],
  ['a bucket that it has no replica of', { ...out, buckets: [bucketOf(2, 2, 1)] }, false],
  ['a deleted bucket', { ...out, buckets: [bucketOf(3, 3, 1, { name: '5' })] }, false],
  ['another dead replica', { ...out, dead: '23', buckets: [bucketOf(3, 2, 2)] }, true],
  ['dead replicas that are not out', { ...out, dead: '12', buckets: [bucketOf(3, 2, 2)] }, false],
  ['an earlier w of 1', { ...out, buckets: changing(3, 1) }, true],
  ['an earlier r of 1', { ...out, buckets: changing(3, 3) }, true],
  ['earlier majorities', { ...out, buckets: changing(3, 2) }, false],
  ['stored earlier majorities', { ...out, buckets: raisedFrom(3, 2, 2) }, false],
  ['a stored earlier r of 1', { ...out, buckets: raisedFrom(3, 1, 3) }, true],
  ['a stored earlier n that it was no replica under', { ...out, buckets: raisedFrom(1, 1, 1) }, false],
])('a move waits for a member that is out, with %s', (_, situation, expected) => {
  expect(awaitsOutReplica(sketch(situation), 0, aliveIn(situation))).toBe(expected)
})

const two = { rows: ['1:123', '1:125'], target: ['124', '124'], epoch: 6 }
const [old0, new0, old1, new1] = [0, 1].flatMap((i) => [moveOf('124', 'readOld', i), moveOf('124', 'readNew', i)])
const awaited = { ...out, buckets: [bucketOf(3, 3, 1)] }

test.each<[string, Situation, string | undefined, readyAt?: number]>([
  ['an abort comes first', { ...two, moves: [new0!, moveOf('134', 'readNew', 1)], ready: '12345' }, 'abort 1'],
  ...(
    [
      ['a move that serves reads is finished instead', { ready: '12345' }, 'finish 0', 6],
      ['unless a new replica is dead', { dead: '5' }, 'abort 0'],
      ['or an old one', { dead: '3' }, 'abort 0'],
      ['or no bucket has other replicas in it', { buckets: [bucketOf(2, 2, 1)] }, 'abort 0'],
    ] as [string, Situation, string, number?][]
  ).map(([title, situation, ...expected]): [string, Situation, string, number?] => [
    title,
    { ...two, buckets: [bucketOf(3, 2, 2)], moves: [moveOf('125', 'readNew')], ...situation },
    ...expected,
  ]),
  [
    'only the replicas of a bucket must be ready',
    { ...two, buckets: [bucketOf(1, 1, 1)], moves: [new0!], ready: '1' },
    'finish 0',
    6,
  ],
  ['or alive', { ...two, buckets: [bucketOf(2, 2, 1)], dead: '4' }, 'start 0,1'],
  ['then a finish', { ...two, moves: [old0!, new1!], ready: '12345' }, 'finish 1', 6],
  ['then an advance', { ...two, moves: [new0!, old1!], ready: '124' }, 'advance 1', 6],
  ['then a start', { ...two, moves: [old0!], ready: '12' }, 'start 1'],
  ['the fewest living replicas start first', { ...two, dead: '5' }, 'start 1,0'],
  ['the pace is rounded up', { ...two, settings: { replicas: 3, movesMax: 3 }, factor: 4 }, 'start 0'],
  [
    'a move beyond the limit starts no other',
    {
      rows: Array(4).fill('1:123'),
      target: Array(4).fill('124'),
      moves: [old0!, old1!],
      settings: { replicas: 3, movesMax: 1 },
    },
    undefined,
  ],
  [
    'a move that waits counts for the limit',
    { ...two, moves: [old0!], dead: '3', settings: { replicas: 3, movesMax: 1 } },
    undefined,
  ],
  ['none starts while a bucket changes', { ...two, buckets: changing(3, 2), moves: [old0!] }, undefined],
  ['nor for an awaited replica', { ...two, ...awaited }, 'start 1'],
  [
    'which also holds a move that is ready',
    { ...two, ...awaited, moves: [old0!, old1!], ready: '124' },
    'advance 1',
    6,
  ],
])('%s', (_, situation, expected, readyAt) => {
  const view = { isAlive: aliveIn(situation), ready: () => new Set(digits(situation.ready ?? '')) }
  const [step, partitions] = expected?.split(' ') ?? []
  expect(nextMoveStep(sketch(situation), view, situation.factor)).toEqual(
    expected && { type: 'moves', step, partitions: partitions!.split(',').map(Number), readyAt },
  )
})

test('lost members are dead and have no place, and a removed member never drives', () => {
  const members = { 1: { state: 'removed' }, 2: { state: 'leaving' }, 3: { state: 'drained' } } as const
  const topology = sketch({ members })
  expect([...lostMembersOf(topology, aliveIn({ dead: '34' }))]).toEqual([3])
  expect(['', '45', '2345'].map((dead) => driverOf(topology, aliveIn({ dead })))).toEqual([4, 2, undefined])
})

test('no move starts towards a paused member, and a paused move gives its place to a waiting one', () => {
  const pausing = (partition: number): MoveView => ({ ...view(), isPaused: (each) => each === partition })
  const moving = { ...wanted, moves: [moveOf('124', 'readOld')] }
  const limited = { ...moving, settings: { ...wanted.settings, movesMax: 1 } }
  expect(nextMoveStep(wanted, pausing(0))).toEqual({ type: 'moves', step: 'start', partitions: [1] })
  expect(nextMoveStep(moving, pausing(0), 256)).toEqual({ type: 'moves', step: 'start', partitions: [1] })
  expect(nextMoveStep(limited, pausing(0))).toEqual({ type: 'moves', step: 'abort', partitions: [0] })
  expect(nextMoveStep(limited, { ...view(), isPaused: () => true })).toBeUndefined()
  expect(nextMoveStep({ ...limited, moves: [moveOf('124', 'readNew')] }, pausing(0))).toBeUndefined()
})
