// Tables of cases for partition-config-policy.ts. partition-config-policy.test.ts has the random histories.
import { describe, expect, test } from 'vitest'
import type { ConfigStep } from '../coordination/partition-config-changes.js'
import { configsOf, digits, type Sketch, sketch } from '../testing/topology-sketch.js'
import {
  type ConfigPolicyView,
  canWait,
  hasMissingReplicas,
  isTransferringLeadership,
  learnersOf,
  ledBy,
  nextConfigSteps,
  postponedBy,
} from './partition-config-policy.js'
import { nextReplicaStep } from './replica-step-policy.js'

/** A topology and what member `self` (default 1) knows. Each string lists members. */
interface Situation extends Sketch {
  self?: number
  dead?: string
  deadMs?: number
  refusing?: string
  behind?: string
  repairing?: string
  unfit?: string
  stalled?: string
  warming?: string
  unreported?: string
  better?: number
  settled?: true
  restarted?: true
  yields?: true
  limits?: [planned: number, transfers?: number, plannedTransfers?: number]
}

function viewOf(each: Situation): ConfigPolicyView {
  const has = (members: string | undefined, member: number) => members?.includes(`${member}`) === true
  const fitness = {
    reasonsOf: (member: number) => (has(each.unfit, member) || has(each.stalled, member) ? ['reason'] : []),
    isStalled: (member: number) => has(each.stalled, member),
    isWarming: (member: number) => (has(each.unreported, member) ? undefined : has(each.warming, member)),
    mayTakeOver: (member: number) => fitness.reasonsOf(member).length === 0,
    shouldYield: each.yields === true,
  }
  return {
    self: each.self ?? 1,
    deadForMs: (member) => (has(each.dead, member) ? (each.deadMs ?? 0) : undefined),
    isSettled: () => each.settled === true,
    betterLeader: () => each.better,
    hasRestarted: () => each.restarted === true,
    isCaughtUp: (_, member) => !has(each.behind, member),
    refuses: (member) => has(each.refusing, member),
    ...(each.repairing && { isRepairing: (_: number, member: number) => has(each.repairing, member) }),
    ...((each.unfit ?? each.stalled ?? each.warming) && { fitness }),
  }
}

/** Each step is `PARTITION: LEADER`, with `:REPLICAS` if it names them, or `PARTITION: settled`. */
function check(_: string, situation: Situation, expected: string[]): void {
  const topology = sketch(situation)
  const steps = nextConfigSteps(topology, viewOf(situation), ...((situation.limits ?? []) as [number]))
  const text = (step: ConfigStep) =>
    'settled' in step ? step.settled && 'settled' : `${step.leader}${step.owners ? `:${step.owners.join('')}` : ''}`
  expect(steps.map((step) => `${step.partition}: ${text(step)}`)).toEqual(expected)
  for (const { partition, term } of steps) expect(term).toBe(topology.rows[partition]!.length)
}

type Case = [title: string, situation: Situation, steps: string[]]
const failed = { rows: ['3:123'], dead: '3' }
const three = ['1:123', '1:123', '1:123']

describe('failover', () => {
  test.each<Case>([
    ['a healthy partition needs none', {}, []],
    ['nor does a dead follower', { dead: '3' }, []],
    ['the first living member proposes at once', failed, ['0: 1:123']],
    ['the second waits', { ...failed, self: 2, deadMs: 499 }, []],
    ['for 500 ms', { ...failed, self: 2, deadMs: 500 }, ['0: 1:123']],
    ['dead members do not count for the order', { ...failed, self: 4, deadMs: 1000 }, ['0: 1:123']],
    ['a member that counts as dead proposes nothing', { ...failed, self: 3 }, []],
    [
      'successors share the load',
      { ...failed, rows: ['3:123', '3:123', '3:123'] },
      ['0: 1:123', '1: 2:123', '2: 1:123'],
    ],
    ['by what they lead already', { ...failed, rows: ['3:123', '1:145'] }, ['0: 2:123']],
    ['a replica that stays is preferred', { ...failed, target: ['234'] }, ['0: 2:123']],
    ...(['refusing', 'repairing', 'unfit'] as const).map(
      (name): Case => [`so is one that is not ${name}`, { ...failed, [name]: '1' }, ['0: 2:123']],
    ),
    ['if none is willing, a living one leads', { rows: ['1:123'], dead: '1', self: 2, refusing: '23' }, ['0: 2:123']],
    ['an unfit replica beats a stalled one', { ...failed, unfit: '2', stalled: '1' }, ['0: 2:123']],
    ['a stalled one beats none', { ...failed, stalled: '12' }, ['0: 1:123']],
    ['a lost majority has no way out', { dead: '23' }, []],
    ['one of two goes on alone', { rows: ['1:12'], target: ['123'], dead: '2' }, ['0: 1:1']],
    ['two of four drop a dead one, and keep the leader', { rows: ['2:1234'], dead: '34' }, ['0: 2:124']],
    ['an uncommitted change is taken back', { rows: ['1:123 1:1234?'], dead: '34' }, ['0: 1:123']],
    ['but never by two replicas', { rows: ['1:12345 1:1234?'], dead: '345' }, []],
    ['a leader yields to a replica that has more', { self: 2, rows: ['2:123'], better: 3 }, ['0: 3:123']],
    ['also in an earlier configuration', { rows: ['1:1234 1:123?'], better: 4 }, ['0: 4:1234']],
    ['but not to a dead one', { better: 3, dead: '3' }, []],
    ['only the leader knows of one, or of its restart', { self: 2, better: 3, restarted: true, dead: '3' }, []],
    [
      'a restarted leader takes a new term at once',
      { self: 2, rows: ['2:123'], restarted: true, dead: '3' },
      ['0: 2:123'],
    ],
    ['while it warms up, a warm replica leads', { restarted: true, warming: '12' }, ['0: 3:123']],
    ['but not one that has not reported', { restarted: true, warming: '12', unreported: '3' }, ['0: 1:123']],
    ['warmth matters only after a restart', { ...failed, warming: '1' }, ['0: 1:123']],
    ['a leader that refuses writes hands over', { rows: three, refusing: '1' }, ['0: 2:123', '1: 3:123', '2: 2:123']],
    ['at once', { self: 2, rows: ['2:123'], refusing: '2', dead: '3' }, ['0: 1:123']],
    ['within its limit', { rows: three, refusing: '1', limits: [0, 2] }, ['0: 2:123', '1: 3:123']],
    [
      'which counts its transfers in flight',
      { rows: ['1:123 2:123?', '2:123 3:123?', ...three], refusing: '1', limits: [0, 2] },
      ['2: 2:123'],
    ],
    ['but not to replicas that cannot serve', { refusing: '12', repairing: '3' }, []],
    ['or cannot store', { refusing: '12', stalled: '3' }, []],
    [
      'another leader that refuses is left to itself',
      { self: 2, refusing: '12', dead: '4', rows: ['1:123', '3:345'] },
      [],
    ],
  ])('%s', check)
})

describe('an unfit leader', () => {
  const unfit = { unfit: '1', yields: true } as const
  const departing = { yields: true, rows: ['1:12'], target: ['1'] } as const
  const stalled = { stalled: '1', yields: true, rows: ['1:12345?'], behind: '2345', voters: '345' } as const
  test.each<Case>([
    ['stays until it is sure', { unfit: '1' }, []],
    ['spreads its partitions', { ...unfit, rows: three }, ['0: 2', '1: 3', '2: 2']],
    ...(['behind', 'dead'] as const).map(
      (name): Case => [`skips a replica that is ${name}`, { ...unfit, [name]: '2' }, ['0: 3']],
    ),
    ['and one that is unfit', { ...unfit, unfit: '12' }, ['0: 3']],
    ['stays without a successor', { ...unfit, behind: '23' }, []],
    ['or if the replicas cannot agree', { ...unfit, voters: '345', stalled: '1', refusing: '2' }, []],
    ['or the voters', { ...unfit, voters: '145', dead: '4', refusing: '5' }, []],
    ['which etcd replaces', { ...unfit, voters: '145', dead: '45', etcd: 'e' }, ['0: 2']],
    ['stays if only a departing replica could take over', { ...departing, unfit: '1' }, ['0: 1:1']],
    ['unless its disk has stalled', { ...departing, rows: ['1:123'], stalled: '1' }, ['0: 2']],
    ['proposes one step for a partition', { ...unfit, better: 3 }, ['0: 3:123']],
    ['with a stalled disk in recovery takes any replica that writes', { ...stalled, refusing: '2' }, ['0: 3']],
    ['but not after recovery', { ...stalled, rows: ['1:12345'] }, []],
    ['nor with a working disk', { ...stalled, stalled: undefined, unfit: '1' }, []],
  ])('%s', check)
})

describe('replica changes', () => {
  const adding = { target: ['124'] }
  const removing = { rows: ['1:1234'], target: ['124'] }
  const leaving = { rows: ['1:1234'], target: ['234'] }
  const both = { rows: ['1:1234', '1:1234', '1:123'], target: ['234', '234', '124'] }
  test.each<Case>([
    ['the leader reports its commit', { rows: ['2:123 1:123?', '1:145', '2:123?'], settled: true }, ['0: settled']],
    ['and nothing moves before it', { ...adding, rows: ['1:123?'] }, []],
    ['a replica is added first', adding, ['0: 1:1234']],
    ['only by the leader', { ...adding, self: 2 }, []],
    ['once it has caught up', { ...adding, behind: '4' }, []],
    ['and is alive', { ...adding, dead: '4' }, []],
    ['and a majority is', { ...adding, dead: '23' }, []],
    ['a failover comes first', { ...adding, restarted: true }, ['0: 1:123']],
    ['then one is removed', removing, ['0: 1:124']],
    ['but not before the learners have caught up', { rows: ['1:1234'], target: ['156'], nodes: 6, behind: '6' }, []],
    ['unless it is dead', { rows: ['1:1234'], target: ['125'], behind: '5', dead: '3' }, ['0: 1:124']],
    ['nor while the quorum needs it', { ...removing, behind: '24' }, []],
    ['for which a dead replica does not count', { ...removing, behind: '2', dead: '4' }, []],
    ['but the leader does', { ...removing, behind: '12' }, ['0: 1:124']],
    ['a replica that is behind is not needed', { ...removing, behind: '234' }, ['0: 1:124']],
    [
      'a leader that must go hands over first',
      { ...leaving, rows: ['1:1234', '1:1234'], target: ['234', '234'] },
      ['0: 2', '1: 3'],
    ],
    ['to a living replica that has caught up', { ...leaving, behind: '3', dead: '2' }, ['0: 4']],
    ['and is fit', { ...leaving, unfit: '2' }, ['0: 3']],
    ['or waits', { ...leaving, behind: '234' }, []],
    ['without a limit, all steps are proposed', both, ['0: 2', '1: 3', '2: 1:1234']],
    ['a limit on steps', { ...both, limits: [2] }, ['0: 2', '1: 3']],
    ['a limit of none', { ...both, limits: [0] }, []],
    ['a limit on transfers', { ...both, limits: [3, 0, 1] }, ['0: 2', '2: 1:1234']],
  ])('%s', check)

  test.each<[string, string, string, string, string, object | undefined]>([
    ['nothing is left to do', '1:123', '123', 'aaaaaa', '', undefined],
    ['the emptiest zone gets the next replica', '1:123', '145', 'aabbca', '', { add: 5 }],
    ['unless it is dead', '1:123', '145', 'aabbca', '5', { add: 4 }],
    ['the most crowded zone loses one', '1:1234', '15', 'abccaa', '', { remove: 3 }],
    ['but a dead replica goes first', '1:1234', '15', 'abccaa', '2', { remove: 2 }],
    ['the leader goes last', '2:1234', '14', 'aaaaaa', '', { remove: 3 }],
    ['also from the end of the list', '3:1234', '14', 'aaaaaa', '', { remove: 2 }],
    ['a living majority must remain', '1:1234', '124', 'aaaaaa', '24', undefined],
    ['even a bare one', '1:1234', '124', 'aaaaaa', '4', { remove: 3 }],
  ])('the next replica step: %s', (_, config, target, zones, dead, expected) => {
    const { members } = sketch({
      nodes: 6,
      members: Object.fromEntries([...zones].map((zone, i) => [i + 1, { zone }])),
    })
    const isAlive = (member: number) => !digits(dead).includes(member)
    expect(nextReplicaStep(configsOf(config)[0]!, digits(target), members, isAlive)).toEqual(expected)
  })
})

describe('leader balance', () => {
  /** Only member 2 can take a partition from member 1. */
  const uneven = { rows: ['1:123', '1:145'], unfit: '345' }
  test.each<Case>([
    ['a member with two partitions fewer gets one', uneven, ['0: 2']],
    ['but not with one fewer', { ...uneven, rows: [...uneven.rows, '2:234'] }, []],
    ['only the leader proposes it', { ...uneven, self: 2 }, []],
    ...(['behind', 'dead', 'warming'] as const).map(
      (name): Case => [`not to a replica that is ${name}`, { ...uneven, [name]: '2' }, []],
    ),
    ['unless the leader is warming too', { ...uneven, warming: '12' }, ['0: 2']],
    ['not while a leader recovers', { ...uneven, rows: [...uneven.rows, '3:345?'] }, []],
    ['unless its majority is lost', { ...uneven, rows: [...uneven.rows, '3:367?'], nodes: 7, dead: '67' }, ['0: 2']],
    ['not for a partition with learners', { ...uneven, target: ['124', '145'], behind: '4' }, []],
    ['unless they are dead', { ...uneven, target: ['124', '145'], dead: '4' }, ['0: 2']],
    ['not beside other steps', { ...uneven, target: ['123', '134'] }, ['1: 1:1453']],
  ])('%s', check)
})

describe('questions about the partitions', () => {
  const ask = <Result>(
    question: (topology: ReturnType<typeof sketch>, view: ConfigPolicyView) => Result,
    situation: Situation,
  ) => question(sketch(situation), viewOf(situation))
  const [appoint, settle] = [
    { partition: 0, term: 1, leader: 2 },
    { partition: 0, term: 2, settled: true as const },
  ]
  const changing = { rows: ['2:123 1:1234?'] }

  test.each<[ConfigStep, Situation, boolean]>([
    [appoint, {}, true],
    [{ ...appoint, partition: 1 }, {}, false],
    [appoint, { rows: ['1:123 1:123?'] }, false],
    [appoint, { refusing: '1' }, false],
    [appoint, { restarted: true }, false],
    [appoint, { restarted: true, self: 2 }, true],
    [appoint, { unfit: '1' }, false],
    [appoint, { dead: '23' }, false],
    [settle, { ...changing, dead: '4', refusing: '1' }, true],
    [settle, { ...changing, dead: '2' }, false],
    [settle, { ...changing, refusing: '2' }, false],
  ])('the step %j in %j can wait: %s', (step, situation, expected) => {
    expect(ask((topology, view) => canWait(topology, view, step), situation)).toBe(expected)
  })

  const leaving = (number: number) => ({ [number]: { state: 'leaving' as const } })
  test.each<[Situation, boolean]>([
    [{ dead: '3' }, false],
    [{ rows: ['1:123', '1:12'], target: ['123', '123'] }, true],
    [{ members: leaving(3) }, false],
    [{ members: leaving(3), dead: '3' }, true],
    [{ members: leaving(4), dead: '4' }, false],
  ])('replicas are missing in %j: %s', (situation, expected) => {
    expect(ask(hasMissingReplicas, situation)).toBe(expected)
  })

  test.each<[Situation, boolean]>([
    [{}, true],
    [{ rows: ['2:123', '1:123 2:123?'] }, true],
    [{ rows: ['2:123'] }, false],
    [{ voters: '145', dead: '45' }, false],
    [{ refusing: '12', stalled: '3' }, false],
    [{ rows: ['1:12345'], voters: '1', dead: '345' }, false],
  ])('a stopping member still hands over in %j: %s', (situation, expected) => {
    expect(ask(isTransferringLeadership, { refusing: '1', ...situation })).toBe(expected)
  })

  const learning = {
    nodes: 6,
    rows: ['1:123', '1:124', '1:124', '2:123'],
    target: ['125', '126', '124', '125'],
    dead: '3',
  }
  test.each<[Situation, number[]]>([
    [learning, [1]],
    [{ ...learning, dead: '' }, []],
    [{ ...learning, refusing: '5' }, []],
    [{ ...learning, target: ['156', '126', '124', '125'], refusing: '5' }, [1]],
    [{ ...learning, rows: ['1:135', ...learning.rows.slice(1)], dead: '35' }, []],
  ])('in %j the copies of %j are postponed', (situation, expected) => {
    expect([...ask(postponedBy, situation)]).toEqual(expected)
  })

  test('learners are the living members of the target that are no replicas yet', () => {
    const situation = { rows: ['2:123 1:123?', '2:123'], target: ['145', '123'], dead: '5' }
    expect(ask((topology, view) => learnersOf(topology, 0, view), situation)).toEqual([4])
    expect([1, 2, 3, 5].map((member) => ledBy(sketch(situation), member))).toEqual([[0], [1], [], []])
  })
})
