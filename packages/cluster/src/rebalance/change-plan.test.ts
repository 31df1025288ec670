import { describe, expect, test } from 'vitest'
import { createTopology } from '../coordination/create-topology.js'
import type { TopologyChange } from '../coordination/topology-change.js'
import { copysetKey } from '../port/claim.js'
import type { Topology } from '../port/topology.js'
import { bucketOf, hexId } from '../testing/topology-sketch.js'
import { type ChangePlan, joinsOf, planChanges } from './change-plan.js'
import { copiesLeft } from './move-progress.js'

const locations = (first: number, last: number) =>
  Array.from({ length: last - first + 1 }, (_, i) => ({ host: `host${first + i}`, zone: '' }))

const clusterOf = (count: number) =>
  createTopology({
    nodes: locations(1, count).map((location, i) => ({ ...location, id: String(i).padStart(16, 'a'), address: '' })),
    partitions: 1024,
    strong: true,
  })

const drains = (first: number, last: number) =>
  locations(first, last).map((_, i): TopologyChange => ({ type: 'drain', member: first + i }))

test.each([
  [3, 4],
  [3, 5],
  [5, 10],
  [10, 11],
  [10, 9],
  [10, 5],
  [10, 3],
  [5, 4],
])(
  'from %i to %i nodes: at most a third more moves than must, and no node has over 1.05 times its share',
  (from, to) => {
    const changes = to > from ? joinsOf(locations(from + 1, to)) : drains(to + 1, from)
    const { members } = planChanges(clusterOf(from), changes, []) as ChangePlan
    const least = (3072 * Math.abs(to - from)) / Math.max(from, to)
    expect(members.reduce((sum, { gets }) => sum + gets, 0)).toBeLessThanOrEqual(1.34 * least)
    expect(Math.max(...members.map(({ after }) => after))).toBeLessThanOrEqual((1.05 * 3072) / to)
  },
)

test('a node that replaces another one gets its partitions, and hardly anything else moves', () => {
  const { members } = planChanges(clusterOf(5), joinsOf(locations(6, 6), 2), [2]) as ChangePlan
  expect(members[5]!.gets).toBeGreaterThanOrEqual(610)
  expect(members.reduce((sum, { gets }) => sum + gets, 0)).toBe(members[1]!.before)
})

test('a change is refused if a dead node would be the only one that votes', () => {
  expect(planChanges(clusterOf(3), drains(3, 3), [1])).toMatchObject({
    status: 'refused',
    message: expect.stringMatching(/node 1/),
  })
  expect(planChanges(clusterOf(3), drains(1, 1), [1])).toMatchObject({ pair: { owner: 2, copy: 3 } })
})

describe('during an unfinished change', () => {
  const factor = (replicas: number): TopologyChange => ({ type: 'setSettings', settings: { replicas } })
  const planOf = (topology: Topology, ...changes: TopologyChange[]) =>
    planChanges({ ...topology, recentChanges: [] }, changes, []) as ChangePlan
  const copiesOf = ({ members }: ChangePlan) => members.reduce((sum, { gets }) => sum + gets, 0)
  /** The cluster's nodes are in `zones` zones. With `n`, it has a bucket. */
  const founded = (count: number, zones: number, replicas: number, n: number) =>
    createTopology({
      nodes: locations(1, count).map(({ host }, i) => ({ host, zone: `${i % zones}`, id: hexId(i + 1), address: '' })),
      partitions: 64,
      strong: true,
      settings: { replicas, movesMax: 9 },
      buckets: n === 0 ? [] : [bucketOf(n, n, 1)],
    })

  test.each<[string, number, TopologyChange[], TopologyChange]>([
    ['a raise from 1 to 3', 1, [factor(3)], factor(1)],
    ['a raise from 3 to 5', 3, [factor(5)], factor(3)],
    ['two raises', 1, [factor(3), factor(5)], factor(1)],
    ['a lowering', 5, [factor(3)], factor(5)],
    ['a drain', 3, [{ type: 'drain', member: 2 }], { type: 'refill', member: 2 }],
  ])('taking back %s needs no copies, and restores the replicas', (_, replicas, changes, undo) => {
    for (const [count, zones] of [
      [5, 1],
      [7, 3],
      [10, 4],
    ] as const)
      for (const n of [0, 1, Math.min(replicas, 3)]) {
        const before = founded(count, zones, replicas, n)
        const plan = planOf(planOf(before, ...changes).next, undo)
        expect([copiesOf(plan), plan.bucketCopies]).toEqual([0, 0])
        expect(plan.next.target.map(copysetKey)).toEqual(before.target.map(copysetKey))
      }
  })

  test.each([
    [3, 5],
    [5, 3],
  ])('going from %i replicas to %i and back halfway copies only what was dropped', (first, second) => {
    for (const n of [0, 3]) {
      const before = founded(10, 4, first, n)
      const { next } = planOf(before, factor(second))
      const isDone = (i: number) => i % 2 === 0 && (first < second || next.claim[i] !== next.target[i])
      const rows = next.rows.map((configs, i) => (isDone(i) ? [{ ...configs[0]!, owners: next.target[i]! }] : configs))
      const plan = planOf({ ...next, rows }, factor(first))
      const dropped = rows.reduce((sum, [config]) => sum + Math.max(0, first - config!.owners.length), 0)
      expect([copiesOf(plan), plan.bucketCopies]).toEqual([dropped, 0])
    }
  })

  test('removing a node that has just joined needs no copies', () => {
    const joined = planOf(founded(7, 1, 3, 3), ...joinsOf(locations(8, 8))).next
    expect(copiesOf(planOf(joined, { type: 'remove', member: 8 }))).toBe(0)
  })

  test('a plan counts from the present replicas, so it includes the copies of the earlier change', () => {
    const raised = planOf(founded(6, 1, 3, 0), factor(5)).next
    for (const changes of [[], drains(6, 6), joinsOf(locations(7, 7))]) {
      const plan = planOf(raised, ...changes)
      expect(copiesOf(plan)).toBe([...copiesLeft(plan.next, []).values()].reduce((a, b) => a + b))
      expect(plan.members.reduce((sum, { before }) => sum + before, 0)).toBe(3 * 64)
    }
  })

  test('a raise of the buckets counts their copies on nodes that hold the partition', () => {
    const plan = planOf(founded(5, 1, 5, 3), { type: 'setSettings', settings: {}, raisesBuckets: true })
    expect([copiesOf(plan), plan.bucketCopies]).toEqual([0, 2 * 64])
  })
})
