import { expect, test } from 'vitest'
import { createTopology } from '../coordination/create-topology.js'
import type { Topology } from '../port/topology.js'
import { clusterOverview } from './cluster-overview.js'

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
