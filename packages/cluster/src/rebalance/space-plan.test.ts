import { expect, test } from 'vitest'
import { createTopology } from '../coordination/create-topology.js'
import { changeTopology, type TopologyChange } from '../coordination/topology-change.js'
import { defaultSettings, type Topology } from '../port/topology.js'
import { bucketOf, hexId, sketch } from '../testing/topology-sketch.js'
import { joinsOf } from './change-plan.js'
import { planSpace, type SpaceReport } from './space-plan.js'

/** Sixteen partitions, with a bucket for each of `ns`. */
function cluster(nodes: number, replicas: number, ns: number[] = [], host?: string): Topology {
  return createTopology({
    nodes: Array.from({ length: nodes }, (_, i) => ({
      id: hexId(i + 1),
      host: host ?? `h${i}`,
      zone: '',
      address: '',
    })),
    partitions: 16,
    strong: true,
    settings: { ...defaultSettings, replicas },
    buckets: ns.map((n, i) => bucketOf(n, n, n, { name: `b${i + 1}`, number: i + 1 })),
  })
}

const diskOf = (freeBytes: number, device = 1) => ({ device, freeBytes, headroomBytes: 100 })

/** A strong partition has 16 bytes, and one of a bucket 160. No disk has space, unless `own` says so. */
function reportsOf({ members, rows }: Topology, own: Record<number, SpaceReport | undefined> = {}) {
  const reports = new Map<number, SpaceReport>()
  for (const { number } of members) {
    const strongBytes = 16 * rows.filter((configs) => configs.at(-1)!.owners.includes(number)).length
    reports.set(number, { disk: diskOf(0), strongBytes, bucketBytes: { 1: 160, 2: 160 } })
  }
  for (const [number, report] of Object.entries(own))
    if (report === undefined) reports.delete(Number(number))
    else reports.set(Number(number), { ...reports.get(Number(number)), ...report })
  return reports
}

function changed(topology: Topology, change: TopologyChange): Topology {
  const outcome = changeTopology(topology, change, hexId(1000 + topology.epoch))
  if (outcome.status !== 'changed') throw new Error(outcome.status)
  return outcome.topology
}

/** Each shortage as NODES:BYTES, with ! if it is refused. */
function shortagesOf(
  topology: Topology,
  changes: TopologyChange[],
  dead: number[] = [],
  reports = reportsOf(topology),
) {
  const { shortages } = planSpace(topology, changes, reports, dead)
  return shortages.map(({ nodes, copyBytes, isRefused }) => `${nodes}:${copyBytes}${isRefused ? '!' : ''}`).join(' ')
}

const factor = (replicas: number): TopologyChange => ({ type: 'setSettings', settings: { replicas } })
const bucketN = (n: number, r = n): TopologyChange => ({ type: 'alterBucket', name: 'b1', options: { n, r, w: n } })
const ofMember = (type: 'drain' | 'remove' | 'refill', member: number): TopologyChange => ({ type, member })
const newNode = [{ host: 'new', zone: '' }]

test.each<[string, Topology, TopologyChange[], strongBytes: number, bucketBytes: number]>([
  ['a higher factor leaves a bucket with its n', cluster(4, 1, [1]), [factor(3)], 32 * 16, 0],
  ['a higher n copies only that bucket', cluster(3, 3, [1, 1]), [bucketN(3)], 0, 32 * 160],
  [
    'both are raised',
    cluster(3, 1, [1]),
    [{ type: 'setSettings', settings: { replicas: 3 }, raisesBuckets: true }],
    32 * 16,
    32 * 160,
  ],
  ['other quorums copy nothing', cluster(3, 3, [3]), [bucketN(3, 1)], 0, 0],
  ['a drain copies both stores', cluster(4, 3, [3, 3]), [ofMember('drain', 4)], 12 * 16, 24 * 160],
  ['a second node gets everything', cluster(1, 3, [3]), joinsOf(newNode), 16 * 16, 16 * 160],
])('estimates: %s', (_, topology, changes, strongBytes, bucketBytes) => {
  expect(planSpace(topology, changes, reportsOf(topology), [])).toMatchObject({ strongBytes, bucketBytes })
})

test('a disk must have its copies, the headroom, and the headroom for the copies', () => {
  const topology = cluster(4, 3)
  const reports = reportsOf(topology, { 1: { disk: diskOf(168) }, 2: { disk: diskOf(167) }, 3: { disk: undefined } })
  expect(planSpace(topology, [ofMember('drain', 4)], reports, [])).toEqual({
    strongBytes: 192,
    bucketBytes: 0,
    shortages: [{ nodes: [2], copyBytes: 64, neededBytes: 168, freeBytes: 167, isRefused: true }],
    unchecked: [3],
  })
})

const four = cluster(4, 3)
const draining = changed(four, ofMember('drain', 4))

test.each<[string, Topology, TopologyChange[], dead: number[], string]>([
  ['a drain', four, [ofMember('drain', 4)], [], '1:64! 2:64! 3:64!'],
  ['the removal of a live node', four, [ofMember('remove', 4)], [], '1:64! 2:64! 3:64!'],
  ['the removal of a dead node', four, [ofMember('remove', 4)], [4], '1:64 2:64 3:64'],
  ['the drain of a dead node', four, [ofMember('drain', 4)], [4], '1:64 2:64 3:64'],
  ['the removal of a live node while another is dead', four, [ofMember('remove', 4)], [3], '1:64! 2:64! 3:64!'],
  ['a repeated drain', draining, [ofMember('drain', 4)], [], '1:64 2:64 3:64'],
  ['a drain that is taken back', draining, [ofMember('refill', 4)], [], ''],
  ['a lower factor', four, [factor(1)], [], ''],
  ['a higher n that is taken back', changed(cluster(3, 3, [1]), bucketN(3)), [bucketN(1)], [], ''],
  ['a new node of unknown size', cluster(3, 3), joinsOf(newNode), [], ''],
  ['a pair, whose second node has all records', changed(cluster(1, 3), joinsOf(newNode)[0]!), [], [], ''],
  ['a drain on a shared disk', cluster(4, 3, [], 'one'), [ofMember('drain', 4)], [], '1,2,3:192!'],
])('on full disks, the shortages of %s', (_, topology, changes, dead, expected) => {
  expect(shortagesOf(topology, changes, dead)).toBe(expected)
})

test('nodes on one machine have separate disks if their devices differ', () => {
  const topology = cluster(4, 3, [], 'one')
  const reports = reportsOf(topology, { 2: { disk: diskOf(0, 2) } })
  expect(shortagesOf(topology, [ofMember('drain', 4)], [], reports)).toBe('1,3:128! 2:64!')
})

test('a small new node is refused, unless it replaces a dead one', () => {
  const topology = cluster(3, 3)
  const reports = reportsOf(topology, { 4: { disk: diskOf(0) } })
  const joins = [joinsOf(newNode), joinsOf(newNode, 2), joinsOf(newNode, 3)]
  expect(joins.map((changes) => shortagesOf(topology, changes, [3], reports))).toEqual(['4:192!', '4:256!', '4:256'])
})

test("partitions have the size that their holders measure, or the others' if the holders measure none", () => {
  const topology = cluster(2, 1)
  const bytesWith = (second: SpaceReport | undefined) =>
    planSpace(topology, [ofMember('drain', 2)], reportsOf(topology, { 2: second }), []).strongBytes
  expect([bytesWith({ strongBytes: 8000 }), bytesWith(undefined)]).toEqual([8000, 128])
})

test.each<[string, 'drained' | 'out', rows: string[], string]>([
  ['is refused if it holds nothing any more', 'drained', ['1:12', '1:12'], '3:32!'],
  ['is not refused while it still holds a partition', 'drained', ['1:123', '1:12'], '3:16'],
  ['reuses its old records after an outage', 'out', ['1:12', '1:12'], '3:22!'],
])('giving a member its share again %s', (_, state, rows, expected) => {
  const topology = sketch({ nodes: 3, members: { 3: { state } }, rows, target: ['12', '12'], voters: '1' })
  const reports = reportsOf(topology, { 3: { strongBytes: rows[0] === '1:123' ? 16 : 10 } })
  expect(shortagesOf(topology, [ofMember('refill', 3)], [], reports)).toBe(expected)
})

test('partitions that no holder has measured count as the average of all other members', () => {
  const topology = cluster(4, 1)
  const reports = reportsOf(topology, { 1: { strongBytes: 4 * 64 }, 4: undefined })
  expect(planSpace(topology, [ofMember('drain', 4)], reports, []).strongBytes).toBe(4 * 32)
})

test('a repeated change does not report unknown disks', () => {
  const reports = reportsOf(draining, { 3: { disk: undefined } })
  expect(planSpace(draining, [ofMember('drain', 4)], reports, []).unchecked).toEqual([])
})

test('a shared disk has the least free space that its nodes have measured', () => {
  const topology = cluster(4, 3, [], 'one')
  const reports = reportsOf(topology, { 2: { disk: diskOf(9999) } })
  expect(shortagesOf(topology, [ofMember('drain', 4)], [], reports)).toBe('1,2,3:192!')
})
