import type { RunningNode } from '@caskade/cluster'
import { expect, test } from 'vitest'
import { type MemberStatus, notReadyReasons, type ReadinessInputs, watchMember } from './readiness.js'

const standalone: ReadinessInputs = {
  phase: 'running',
  writesRefused: undefined,
  loopDelayP99Ms: 20,
  stranger: undefined,
  member: undefined,
}

interface Situation extends Partial<MemberStatus> {
  nodes?: number
  dead?: number[]
  /** Members that hold no partitions, because their replicas were re-created elsewhere. */
  empty?: number[]
  withoutLeader?: number
  leads?: number
  state?: 'up' | 'leaving'
}

/** Builds the inputs of node 1's readiness check, for the cluster state that `situation` describes. */
function member(situation: Situation): ReadinessInputs {
  const { nodes = 3, dead = [], empty = [], withoutLeader = 0, leads = 4, state = 'up', ...rest } = situation
  const members = Array.from({ length: nodes }, (_, i) => ({
    number: i + 1,
    state,
    deadForMs: dead.includes(i + 1) ? 9000 : undefined,
    leads,
    holds: empty.includes(i + 1) ? 0 : 12,
  }))
  const overview = { self: 1, partitions: 32, withoutLeader, members }
  const healthy = {
    voters: [1, 2, 3],
    partitionsBehind: 0,
    partitionsCatchingUp: 0,
    isReturning: true,
    unfitReasons: [],
  }
  return { ...standalone, member: { overview, ...healthy, ...rest } }
}

test('readiness has a reason for each problem', () => {
  expect(notReadyReasons(standalone, 'cluster')).toEqual([])
  expect(notReadyReasons(member({}), 'cluster')).toEqual([])
  const inputs = member({ withoutLeader: 3, partitionsBehind: 2, unfitReasons: ['a sync hangs'] })
  expect(
    notReadyReasons(
      { ...inputs, phase: 'starting', writesRefused: 'the disk is full', loopDelayP99Ms: 900 },
      'cluster',
    ),
  ).toEqual([
    'the node is starting',
    'the store refuses writes: the disk is full',
    'the node is unfit: a sync hangs',
    '3 of 32 partitions have no leader',
    'the node is catching up in 2 of 32 partitions',
    'the event loop is 900 ms late (limit 500 ms)',
  ])
})

test.each<[string, ReadinessInputs]>([
  ['the node is draining', { ...standalone, phase: 'draining' }],
  ['a stranger', { ...standalone, stranger: 'a stranger' }],
  ['the node has not joined its cluster yet', member({ overview: undefined })],
  ['the node is being removed', member({ state: 'leaving' })],
  ['the node is catching up in 2 of 32 partitions', member({ partitionsBehind: 2, partitionsCatchingUp: 2 })],
  ['the node is unfit: a sync hangs', member({ unfitReasons: ['a sync hangs'], leads: 0 })],
  ['the store refuses writes: full', { ...member({ leads: 0 }), writesRefused: 'full' }],
])('both scopes say: %s', (reason, inputs) => {
  expect([notReadyReasons(inputs, 'cluster'), notReadyReasons(inputs, 'node')]).toEqual([[reason], [reason]])
})

test.each<[string, ReadinessInputs]>([
  ['two of seven nodes are dead', member({ nodes: 7, dead: [2, 3], withoutLeader: 7 })],
  ['it has restarted meanwhile', member({ nodes: 7, dead: [6, 7], withoutLeader: 7, partitionsBehind: 2 })],
  ['half of the nodes are dead', member({ nodes: 4, dead: [2, 3], withoutLeader: 20 })],
  ['a minority has most voters', member({ nodes: 7, dead: [4, 5, 6, 7], withoutLeader: 20 })],
  ['most dead nodes hold nothing', member({ nodes: 7, dead: [2, 3, 6, 7], empty: [6, 7], withoutLeader: 9 })],
  ['the cluster is overloaded', { ...member({}), loopDelayP99Ms: 900 }],
  ['no fit replica can take over', member({ unfitReasons: ['a sync hangs'] })],
  ['all disks are full', { ...member({}), writesRefused: 'full' }],
])('only the scope of the node passes if %s', (_, inputs) => {
  expect(notReadyReasons(inputs, 'cluster')).not.toEqual([])
  expect(notReadyReasons(inputs, 'node')).toEqual([])
})

test.each<[string, Situation]>([
  ['one of three', { dead: [2, 3], withoutLeader: 32 }],
  ['one of three with etcd', { dead: [2, 3], voters: [], withoutLeader: 32 }],
  ['two of seven', { nodes: 7, dead: [2, 3, 4, 5, 6], withoutLeader: 29 }],
  ['the copy of a pair', { nodes: 2, dead: [2], voters: [2], withoutLeader: 32 }],
])('cut off: %s', (_, situation) => {
  expect(notReadyReasons(member(situation), 'node')).toEqual(['the node is cut off from the majority'])
})

test.each([
  [{ name: '', unreadable: 0, unwritable: 0 }, true],
  [{ name: '', unreadable: 0, unwritable: 1 }, false],
  [{ name: 'a:', unreadable: 0, unwritable: 0 }, false],
])('with the bucket %j, a node that is cut off keeps its clients: %s', (bucket, isReady) => {
  const inputs = member({ dead: [2, 3], withoutLeader: 32 })
  inputs.member!.overview!.buckets = [bucket]
  expect([notReadyReasons(inputs, 'node').length, notReadyReasons(inputs, 'cluster').length]).toEqual([
    Number(!isReady),
    1,
  ])
})

test('lag fails the scope of the node after a start or an absence, but not while it keeps leading', () => {
  const node = {} as RunningNode
  const statusOf = watchMember({ isClustered: true, node })
  const passes = (leads: number, behind: number) => {
    const strong = { partitionsBehind: behind, partitionsCatchingUp: behind }
    Object.assign(node, member({ leads }).member, { strong })
    return notReadyReasons({ ...standalone, member: statusOf() }, 'node').length === 0
  }
  expect([passes(4, 9), passes(4, 0), passes(4, 9)]).toEqual([false, true, true])
  expect([passes(0, 9), passes(2, 1), passes(2, 0)]).toEqual([false, false, true])
})
