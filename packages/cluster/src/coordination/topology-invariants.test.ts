import { takeBrokenInvariants } from '@caskade/engine/testing'
import { expect, test } from 'vitest'
import { bucketOf, configsOf, hexId, moveOf, type Sketch, sketch } from '../testing/topology-sketch.js'
import { changeTopology } from './topology-change.js'
import { checkTopologyChange } from './topology-invariants.js'

const buckets = [bucketOf(3, 2, 2)]
const removed = { 4: { state: 'removed' } } as const
const moved = { buckets, claim: ['124'], changedAt: [2] }

/** `dropped` is the number of configurations that the change drops from the start of the first partition's list. */
function brokenRule(before: Sketch, after: Sketch & { dropped?: number }, isForced: boolean): string | undefined {
  const next = sketch({ epoch: 2, claim: before.claim ?? ['123'], ...after })
  const rows = next.rows.map((configs, i) => configs.slice(i === 0 ? after.dropped : 0))
  try {
    checkTopologyChange(sketch({ claim: ['123'], ...before }), { ...next, rows }, isForced)
  } catch {}
  return takeBrokenInvariants()[0]?.rule
}

test.each<[string, Sketch, Sketch & { dropped?: number }]>([
  ['a higher protocol', { protocol: 11 }, { protocol: 12 }],
  ['a new member and a new bucket', { buckets }, { nodes: 6, buckets: [...buckets, bucketOf(1, 1, 1, { number: 2 })] }],
  ['a removal of a member that holds nothing', {}, { members: removed }],
  [
    'a removed member that an earlier change has left as a voter',
    { members: removed },
    { members: removed, voters: '4' },
  ],
  ['one more replica', {}, { rows: ['1:123 2:1234?'] }],
  ['a new leader in place of an uncommitted one', { rows: ['1:123?'] }, { rows: ['1:123? 2:123?'], dropped: 1 }],
  ['a commit and a further step', { rows: ['1:123 1:1234?'] }, { rows: ['1:123 1:1234 1:124?'], dropped: 1 }],
  ['the end of a move', { buckets, moves: [moveOf('124', 'readNew')] }, moved],
  ['a new replica that no bucket uses', { buckets: [bucketOf(2, 2, 1)] }, { ...moved, buckets: [bucketOf(2, 2, 1)] }],
  ['new replicas without a bucket', {}, { ...moved, buckets: [] }],
])('%s breaks no invariant', (_, before, after) => {
  expect(brokenRule(before, after, false)).toBeUndefined()
})

test.each<[string, Sketch, Sketch & { dropped?: number }, isExcusedByForce?: true]>([
  [
    'bucket 1 must get other quorums only at the end of a change, or by taking it back',
    { buckets },
    { buckets: [bucketOf(3, 1, 3)] },
  ],
  ['the protocol must not fall from 12 to 11', { protocol: 12 }, { protocol: 11 }],
  ['the number of partitions must stay 1', {}, { claim: ['123', '123'] }],
  ['the number of partitions must stay 1', {}, { rows: [] }],
  ['bucket 1 must keep its number', { buckets }, {}],
  ['member number 6 must not be used again', { nextMember: 7 }, { nodes: 6 }],
  ['member 4 must stay removed', { members: removed }, {}],
  ['member 4 must not be removed', {}, { members: removed, voters: '124' }],
  ['member 4 must not be removed', {}, { members: removed, rows: ['1:123 1:1234?'] }],
  ['member 4 must not be removed', { claim: ['124'] }, { members: removed }],
  ['member 4 must not be removed', {}, { members: removed, moves: [moveOf('124', 'readOld')] }],
  ['the term of partition 0 must not fall from 2 to 1', { rows: ['1:123 2:123?'] }, {}],
  ['term 1 of partition 0 must keep its leader', {}, { rows: ['2:123'] }],
  ['term 1 of partition 0 must keep its leader', {}, { rows: ['1:124'] }],
  ['leader 4 of partition 0 must be one of its replicas', {}, { rows: ['1:123 4:123?'] }],
  ['term 2 of partition 0 must differ', {}, { rows: ['1:123 1:124?'] }, true],
  ['term 3 of partition 0 must differ', { rows: ['1:123 1:1234?'] }, { rows: ['1:123 1:1234? 1:124?'] }, true],
  ['term 2 of partition 0 must differ', { rows: ['1:123?'] }, { rows: ['1:123? 1:124?'], dropped: 1 }, true],
  ['the committed term 1 of partition 0 must stay', {}, { rows: ['1:123 2:123?'], dropped: 1 }, true],
  ['partition 0 must get new multi-master replicas only at the end', { buckets }, moved, true],
  ['partition 0 must get new multi-master', { buckets, moves: [moveOf('124', 'readOld')] }, moved, true],
  ['partition 0 must get new multi-master', { buckets, moves: [moveOf('125', 'readNew')] }, moved, true],
  ['the replicas of partition 0 must be marked as changed in epoch 2', {}, { claim: ['124'] }],
])('%s: %j to %j', (rule, before, after, isExcusedByForce) => {
  expect(brokenRule(before, after, false)).toContain(rule)
  if (isExcusedByForce) expect(brokenRule(before, after, true)).toBeUndefined()
  else expect(brokenRule(before, after, true)).toContain(rule)
})

test('changeTopology checks each change, and does not turn a broken invariant into a refusal', () => {
  // The number of the next member changes during the join, as if `join` had taken a used one.
  const topology = sketch()
  let reads = 0
  const broken = Object.defineProperty({ ...topology }, 'nextMember', {
    enumerable: true,
    get: () => (reads++ ? 9 : 6),
  })
  const node = { id: hexId(6), host: 'host6', zone: '', address: '' }
  expect(() => changeTopology(broken, { type: 'join', node, life: hexId(1) }, hexId(1))).toThrow('broken invariant')
  expect(takeBrokenInvariants()).toMatchObject([{ rule: 'member number 6 must not be used again' }])
})

test('an odd topology from a disk or a peer breaks no invariant', () => {
  const odd = { ...sketch({ members: removed, voters: '124' }), rows: [configsOf('1:123 4:145 2:2?')] }
  const steps = [{ partition: 0, term: 3, settled: true as const }]
  expect(changeTopology(odd, { type: 'rows', steps }, hexId(1)).status).toBe('changed')
})
