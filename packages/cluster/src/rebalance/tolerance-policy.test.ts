import { expect, test } from 'vitest'
import { isMissingData, type LocatedCondition, toleratedFailures } from './tolerance-policy.js'

type Conditions = Record<number, Partial<LocatedCondition>>
const broken = (...nodes: number[]) => ({ brokenLinks: nodes.map((node) => ({ node })) })
const behind = { partitionsBehind: 1 }

// Members 1 and 2 share a machine, 1 to 3 share a zone, and 4 and 5 have a zone each.
test.each<[string, Conditions, [nodes: number, machines: number, zones: number]]>([
  ['nothing', { 1: { partitionsBehind: 0, unfitReasons: [], isSilent: false } }, [4, 3, 2]],
  ...[behind, { refusesWrites: true }, { damagedPartitions: 1 }, { lastingDamage: 'x' }, { isSilent: true }].map(
    (condition): [string, Conditions, [number, number, number]] => [
      JSON.stringify(condition),
      { 1: condition },
      [3, 2, 1],
    ],
  ),
  [
    'a member that the estimate already excludes',
    { 1: { ...behind, unfitReasons: ['x'] }, 2: { ...behind, state: 'dead', isSilent: true } },
    [4, 3, 2],
  ],
  ['two nodes of a machine', { 1: behind, 2: behind }, [2, 2, 1]],
  ['more zones than may fail', { 1: behind, 4: behind, 5: behind }, [1, 0, 0]],
  ['a broken link with three relays in one zone', { 4: broken(5) }, [2, 1, 0]],
  ['a broken link with relays in three zones', { 1: broken(2) }, [2, 2, 2]],
  ['a relay that one end does not hear', { 1: broken(2, 3) }, [1, 1, 1]],
  ['a relay that does not hear the other end', { 1: broken(2), 3: broken(2) }, [1, 1, 1]],
  ['a dead relay', { 1: broken(2), 3: { state: 'dead' } }, [1, 1, 1]],
  ['a silent relay', { 1: broken(2), 3: { isSilent: true } }, [1, 1, 1]],
  ['a broken link to a dead member', { 1: broken(2), 2: { state: 'dead' } }, [4, 3, 2]],
])('the tolerated failures with %s', (_, conditions, [nodes, machines, zones]) => {
  const members = [...'aaabc'].map((zone, i) => ({
    node: i + 1,
    state: 'alive' as const,
    zone,
    host: `${Math.max(i, 1)}`,
    ...conditions[i + 1],
  }))
  expect(toleratedFailures({ nodes: 4, machines: 3, zones: 2 }, members)).toEqual({ nodes, machines, zones })
})

test('only a living member is missing data', () => {
  expect((['alive', 'dead'] as const).map((state) => isMissingData({ state, ...behind }))).toEqual([true, false])
})
