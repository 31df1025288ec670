import type { Topology } from '@caskade/cluster/internal'
import { expect, test } from 'vitest'
import { isMinority } from './minority.js'

// In the first column, each word lists the replicas of one partition.
test.each([
  ['123', '1', true],
  ['123', '23', false],
  ['123', '345', true],
  ['1', '1', false],
  ['1', '2', true],
  ['12', '1', true],
  ['123 234 341 412', '12', false],
  ['123 234 345 451 512', '12', true],
  ['123 234 345 451 512', '345', false],
])('with the owners %s, the nodes %s are a minority: %s', (replicaSets, nodes, expected) => {
  const rows = replicaSets.split(' ').map((word) => [{ owners: [9] }, { owners: Array.from(word, Number) }])
  expect(isMinority({ rows } as unknown as Topology, Array.from(nodes, Number))).toBe(expected)
})
