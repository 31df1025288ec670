import { expect, test } from 'vitest'
import type { Topology } from '../port/topology.js'
import { awaitedReplicas, isGivenUp } from './replica-policy.js'

test.each([
  ['alive', undefined, {}, true],
  ['dead for less than the time before re-replication', 599, {}, true],
  ['dead for longer', 600, {}, false],
  ['in maintenance', 9000, { outages: { maintenanceUntilMs: 10_001 } }, true],
  ['dead after its maintenance', 9000, { outages: { maintenanceUntilMs: 10_000 } }, false],
  ['dead and out', 1, { state: 'out' }, false],
  ['restarting during its removal', 1, { state: 'leaving' }, true],
  ['dead and removed', 120_000, { state: 'leaving', outages: { maintenanceUntilMs: 10_001 } }, false],
])('entries for an owner or learner that is %s', (_, deadMs, member, isKept) => {
  for (const owners of [[1, 2], [1]]) {
    const members = [
      { number: 1, state: 'up' },
      { number: 2, state: 'up', ...member },
    ]
    const topology = { members, rows: [[{ owners }]], target: [[1, 2]] } as unknown as Topology
    const alive = { deadForMs: (number: number) => (number === 2 ? deadMs : undefined) }
    expect(awaitedReplicas(topology, alive, 0, 600, 10_000)).toEqual(isKept ? [1, 2] : [1])
  }
})

test.each([
  ['removed', undefined, true],
  ['unlisted', undefined, true],
  ['leaving', undefined, false],
  ['leaving', 119_999, false],
  ['leaving', 120_000, true],
  ['up', 120_000, false],
])('a member that is %s and dead for %s ms is given up: %s', (state, deadMs, expected) => {
  const topology = { members: state === 'unlisted' ? [] : [{ number: 2, state }] } as unknown as Topology
  expect(isGivenUp(topology, { deadForMs: () => deadMs }, 2)).toBe(expected)
})
