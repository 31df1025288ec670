// Tables of cases. recopy-policy.slow.test.ts has the large and the random clusters.
import { describe, expect, test } from 'vitest'
import { bucketOf, digits, type Sketch, sketch } from '../testing/topology-sketch.js'
import { gainsOf, membersWithoutSpace, partitionCountsOf } from './disk-space.js'
import type { DiskUse, MemberFinding } from './recopy-format.js'
import { planRecopy, probationMs, type RecopyPlan, type RecopyStatus } from './recopy-policy.js'

const disk = { device: 1, totalBytes: 1000, usedBytes: 100, dataBytes: 100 }
const wallMs = 10_000
const outages = (fields = {}) => ({ times: 1, lastAtMs: 0, partitions: 4, maintenanceUntilMs: 0, ...fields })

/** Each reporter has a list of findings such as 'dead 3 500': a kind, a member and a value. */
interface Situation extends Sketch {
  dead?: string
  reports?: Record<number, string[] | undefined>
  full?: string
}

function plan({ dead = '3', reports, full = '', ...topology }: Situation): RecopyPlan {
  const findingOf = (text: string) => {
    const [kind, member, value] = text.split(' ')
    return { kind, member: Number(member), value: Number(value) } as MemberFinding
  }
  const all = Object.entries({ 1: [], 2: [], 4: [], 5: [], 6: [], ...reports }).flatMap(([from, findings]) => {
    const report = findings && {
      disk: { ...disk, ...(full.includes(from) && { usedBytes: 900 }) },
      findings: findings.map(findingOf),
    }
    return report ? [[Number(from), report] as const] : []
  })
  return planRecopy(sketch({ nodes: 4, ...topology }), {
    self: 1,
    dead: digits(dead),
    reports: new Map(all),
    wallMs,
    diskShareMax: 0.8,
  })
}

const both = (...findings: string[]) => ({ 1: findings, 2: findings })
const due = both('dead 3 0')
const held = (brake: string, brakeNode?: number) => ({ phase: 'held', brake, ...(brakeNode && { brakeNode }) })
const waiting = (inMs: number) => ({ phase: 'waiting', inMs })
const markOut = (members: number[], dead = members, full: number[] = []) => ({
  type: 'markOut',
  members,
  dead,
  full,
  atMs: wallMs,
})
type Case = [title: string, situation: Situation, status: object, change?: object]
const check = (_: string, situation: Situation, status: object, change?: object) =>
  expect(plan(situation)).toEqual({ statuses: [{ member: 3, ...status }], change })

describe('a dead member', () => {
  test.each<Case>([
    ['is marked out when a majority of the voters is due', { reports: due }, waiting(0), markOut([3])],
    [
      'waits for the slowest of that majority',
      { reports: { 1: ['dead 3 900'], 2: ['dead 3 80'], 4: ['dead 3 0'] } },
      waiting(900),
    ],
    ['shows its own timer before that', { reports: { 1: ['dead 3 70'], 2: ['back 3 0', 'dead 4 0'] } }, waiting(70)],
    ['which does not suffice', { reports: { 1: ['dead 3 0'] } }, held('majority')],
    ['without a timer, re-replication is off', { reports: { 1: undefined } }, held('off')],
    ['is due', { reports: due }, waiting(0), markOut([3])],
    ['needs a living majority of the voters', { reports: due, voters: '13' }, held('majority')],
    ['keeps an only copy', { reports: due, rows: ['3:3'] }, held('only-copy')],
    [
      'waits for the end of its maintenance',
      { reports: due, members: { 3: { outages: outages({ maintenanceUntilMs: wallMs + 1 }) } } },
      { phase: 'maintenance', inMs: 1 },
    ],
    [
      'but no longer',
      { reports: due, members: { 3: { outages: outages({ maintenanceUntilMs: wallMs }) } } },
      waiting(0),
      markOut([3]),
    ],
    ['needs another machine', { reports: due, members: { 4: { host: 'host1' } } }, held('machines')],
    ['with room on its disk', { reports: due, full: '4' }, held('disk', 4)],
    ['or a second one', { reports: due, full: '4', nodes: 5 }, waiting(0), markOut([3], [3], [4])],
    ['whose report is needed once the change is due', { reports: { ...due, 4: undefined } }, held('no-report', 4)],
    ['but not before', { reports: { ...both('dead 3 5'), 4: undefined } }, waiting(5)],
  ])('%s', check)

  test('that is leaving or removed has no status', () => {
    expect(plan({ dead: '34', members: { 3: { state: 'leaving' }, 4: { state: 'removed' } } })).toEqual({
      statuses: [],
    })
  })

  const two = { dead: '35', voters: '124', reports: both('dead 3 7', 'dead 5 0') }
  const phases = ({ statuses }: RecopyPlan) =>
    statuses.map((each: RecopyStatus) => `${each.member} ${each.brake ?? each.phase}`)
  test.each<[string, Situation, string[]]>([
    ['two of six machines are replaced', { ...two, nodes: 6, rows: ['1:123', '4:456'] }, ['3 waiting', '5 waiting']],
    ['two of five are too many', { ...two, nodes: 6, rows: ['1:123', '4:145'] }, ['3 many-away', '5 many-away']],
    [
      'but not with five replicas',
      {
        ...two,
        nodes: 7,
        rows: ['1:12345'],
        settings: { replicas: 5, movesMax: 1 },
        reports: { ...two.reports, 7: [] },
      },
      ['3 waiting', '5 waiting'],
    ],
  ])('%s', (_, situation, expected) => {
    expect(phases(plan(situation))).toEqual(expected)
  })

  test('of two, only the one that is due is marked out, and it is planned first', () => {
    const situation = { ...two, nodes: 7, rows: ['1:135', '2:246'], reports: { ...two.reports, 7: [] }, full: '246' }
    const result = plan(situation)
    expect([phases(result), result.change]).toEqual([['3 disk', '5 waiting'], markOut([5], [3, 5])])
  })
})

describe('a member that is out', () => {
  const out = { members: { 3: { state: 'out' as const, outages: outages() } } }
  const copying = {
    ...out,
    rows: ['1:123', '1:123', '1:124'],
    target: ['124', '124', '124'],
    claim: ['124', '124', '124'],
  }
  const left = (partitionsLeft: number, progress: number) => ({ phase: 'copying', partitionsLeft, progress })
  const bucketOnly = { ...out, rows: ['1:124'], claim: ['123'], target: ['124'], buckets: [bucketOf(3, 2, 2)] }
  test.each<Case>([
    ['is copied once it holds nothing', { ...out, rows: ['1:124'] }, { phase: 'copied' }],
    ['has the progress of its partitions', copying, left(2, 0.5)],
    [
      'with what the learners have',
      { ...copying, reports: { 1: ['copied 3 750'], 2: ['copied 3 250', 'copied 4 500'] } },
      left(2, 0.75),
    ],
    ['and with new replicas beside it', { ...copying, rows: ['1:1234', '1:123', '1:124'] }, left(2, 0.75)],
    [
      'which never begins below 0',
      { ...copying, members: { 3: { state: 'out', outages: outages({ partitions: 1 }) } } },
      left(2, 0),
    ],
    ['of the slower kind of replication', bucketOnly, left(1, 0.75)],
    ['without the voters, the copying is held', { ...copying, voters: '13' }, { ...left(2, 0.5), ...held('majority') }],
    [
      'also if a bucket has it as a quorum',
      { ...bucketOnly, buckets: [bucketOf(3, 3, 1)] },
      { ...left(1, 0.75), ...held('bucket') },
    ],
    [
      'or a replica needs it for a repair',
      { ...bucketOnly, reports: { 2: ['damaged 3 1', 'damaged 3 0'] } },
      { ...left(1, 0.75), ...held('damage', 2) },
    ],
    [
      'of this partition',
      { ...bucketOnly, reports: { 2: ['damaged 3 1', 'copied 3 0'], 1: undefined } },
      left(1, 0.75),
    ],
    ['which does not hold strong copies', { ...copying, reports: { 2: ['damaged 3 0', 'damaged 3 1'] } }, left(2, 0.5)],
  ])('%s', check)

  const second = { nodes: 5, members: { ...out.members, 5: { state: 'leaving' as const } }, dead: '35', voters: '124' }
  test.each<Case>([
    [
      'a lost majority holds the copying',
      { ...second, rows: ['1:135'], target: ['124'], claim: ['124'] },
      { ...left(1, 0.75), ...held('lost-majority') },
    ],
    ['but not half of the replicas', { ...second, rows: ['1:1235'], target: ['124'], claim: ['124'] }, left(1, 0.75)],
    [
      'a dead new replica holds it',
      { ...second, target: ['125'], claim: ['125'] },
      { ...left(1, 0.75), ...held('new-owner-dead', 5) },
    ],
    [
      'unless another partition goes on',
      { ...second, rows: ['1:123', '1:123'], target: ['125', '124'], claim: ['125', '124'] },
      left(2, 0.5),
    ],
  ])('%s', check)

  const back = { ...out, rows: ['1:124'], dead: '' }
  const returning = (inMs: number) => ({ phase: 'returning', inMs })
  test.each<Case>([
    [
      'gets its partitions back',
      { ...back, reports: { 1: ['back 3 0'], 3: ['back 3 0'] } },
      returning(0),
      { type: 'takeBack', members: [3] },
    ],
    ['after its own probation', { ...back, reports: { ...both('back 3 0'), 3: ['back 3 4'] } }, returning(4)],
    ['and that of the voters', { ...back, reports: both('back 3 9') }, returning(9)],
    ['needs a majority', { ...back, reports: { 1: ['back 3 0'] } }, held('majority')],
    ['its own report', { ...back, reports: both('back 3 0') }, held('no-report', 3)],
    ['and room', { ...back, reports: { ...both('back 3 0'), 3: ['back 3 0'] }, full: '3' }, held('disk', 3)],
  ])('%s', check)

  test.each([
    [undefined, 2000, 100],
    [1, 2000, 100],
    [2, 2000, 4000],
    [4, 2000, 16_000],
    [30, 2000, 86_400_000],
    [2, Number.POSITIVE_INFINITY, 0],
  ])('after outage %s, with a delay of %d ms, stays on probation for %i ms', (times, afterMs, expected) => {
    expect(probationMs({ ...sketch().members[0]!, outages: times ? outages({ times }) : undefined }, afterMs)).toBe(
      expected,
    )
  })
})

describe('disk space', () => {
  test('partitions are counted in both kinds of replication', () => {
    const topology = sketch({
      rows: ['1:12', '1:13'],
      claim: ['14', '13'],
      target: ['12', '15'],
      buckets: [bucketOf(1, 1, 1)],
    })
    expect([partitionCountsOf(topology), gainsOf(topology)].map(Object.fromEntries)).toEqual([
      { 1: 2, 2: 1, 3: 1, 4: 1 },
      { 2: 1, 5: 1 },
    ])
  })

  // Members 1 and 2 report 300 bytes for three replicas. Member 4 gets two partitions, and may fill 500 bytes.
  const sameDisk = { members: { 5: { host: 'host4' } } }
  test.each<[string, Sketch, Record<number, Partial<DiskUse>>, Record<number, number>, number[]]>([
    ['what fits exactly', {}, { 4: { usedBytes: 300 } }, {}, []],
    ['one byte more', {}, { 4: { usedBytes: 301 } }, {}, [4]],
    ['a disk of unknown size', {}, { 4: { usedBytes: 301, totalBytes: 0 } }, {}, []],
    ['a full disk that gets nothing', {}, { 5: { usedBytes: 999 } }, {}, []],
    ['a member without a report', {}, {}, { 3: 50 }, []],
    ['two nodes on one disk', sameDisk, { 4: { usedBytes: 201 }, 5: { usedBytes: 201 } }, { 5: 1 }, [4, 5]],
    ['also if one gets nothing', sameDisk, { 4: { usedBytes: 301 }, 5: { usedBytes: 301 } }, {}, [4, 5]],
    ['two disks of one machine', sameDisk, { 4: { usedBytes: 201 }, 5: { usedBytes: 201, device: 2 } }, { 5: 1 }, []],
    [
      'the old data of a returning member is reused',
      { members: { 4: { state: 'out' } } },
      { 4: { usedBytes: 400 } },
      {},
      [],
    ],
    ['but no more than that', { members: { 4: { state: 'out' } } }, { 4: { usedBytes: 401 } }, {}, [4]],
    [
      'and does not count for the average',
      { members: { 2: { state: 'out' } } },
      { 2: { dataBytes: 900 }, 4: { usedBytes: 300 } },
      {},
      [],
    ],
  ])('%s', (_, topology, disks, gains, expected) => {
    const reports = new Map(
      [1, 2, 4, 5].map((number) => [
        number,
        { disk: { ...disk, ...(number === 1 && { dataBytes: 200 }), ...disks[number] } },
      ]),
    )
    const allGains = new Map(Object.entries({ 4: 2, ...gains }).map(([number, count]) => [Number(number), count]))
    expect(membersWithoutSpace(sketch({ rows: ['1:12', '1:13'], ...topology }), reports, allGains, 0.5)).toEqual(
      expected,
    )
  })
})
