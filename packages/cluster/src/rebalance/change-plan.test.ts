import { expect, test } from 'vitest'
import { createTopology } from '../coordination/create-topology.js'
import type { TopologyChange } from '../coordination/topology-change.js'
import { type ChangePlan, joinsOf, planChanges } from './change-plan.js'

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
