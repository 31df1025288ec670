import { expect, test } from 'vitest'
import { isLeft } from '../port/key-move.js'
import { lowestProtocol } from '../port/protocol.js'
import { isDeleted, type Topology } from '../port/topology.js'
import { idOf } from '../testing/small-cluster.js'
import { createTopology } from './create-topology.js'
import type { KeyMoveStep } from './key-move-changes.js'
import { changeTopology, type TopologyChange } from './topology-change.js'
import { decodeTopology, encodeTopology } from './topology-format.js'

const lww = { n: 1, r: 1, w: 1, resolution: { rule: 'lww' } } as const
const first = createTopology({ nodes: [{ id: idOf(1), host: 'h', zone: '', address: 'a' }], partitions: 2 })

const outcomeOf = (topology: Topology, change: TopologyChange) =>
  changeTopology(topology, change, `${topology.epoch}`.padStart(16, '0'))

/** Also checks that the result survives its encoding. */
function changed(topology: Topology, change: TopologyChange): Topology {
  const outcome = outcomeOf(topology, change)
  if (outcome.status !== 'changed') throw new Error(JSON.stringify(outcome))
  const { keyMove, pastKeyMoves, prefixes } = decodeTopology(encodeTopology(outcome.topology))
  expect({ ...outcome.topology, keyMove, pastKeyMoves, prefixes }).toEqual(outcome.topology)
  return outcome.topology
}

const beginning = (prefix = 'p', source = ''): TopologyChange => ({
  type: 'keyMove',
  step: 'begin',
  prefix,
  source,
  target: { ttlMs: 5, options: lww },
  keysTotal: 10,
})
const stepped = (topology: Topology, ...steps: KeyMoveStep[]): Topology =>
  steps.reduce(
    (each, step) => changed(each, { type: 'keyMove', after: each.keyMove!.step, runner: 'r', ...step }),
    topology,
  )
const open = { step: 'open', problem: '' } as const
const closing = (gte: string, lt?: string): KeyMoveStep[] => [{ step: 'hold', gte, lt }, { step: 'close' }]
const moving = (gte: string, lt?: string): KeyMoveStep[] => [...closing(gte, lt), { step: 'switch', keys: 3 }, open]
const reversed = (topology: Topology, source: string, addsBucket = false): Topology =>
  changed(topology, { type: 'keyMove', step: 'reverse', prefix: 'p', source, addsBucket })
const leftOf = ({ keyMove }: Topology): string => [...'abcde'].filter((key) => isLeft(keyMove!, `p${key}`)).join('')
const begun = changed(first, beginning())
const target = begun.buckets[0]!.name

test('keys change their store only at the switch of their window', () => {
  const states = moving('p', 'pc').map((_, i, steps) => stepped(begun, ...steps.slice(0, i + 1)))
  expect(states.map((each) => [each.keyMove!.window?.phase, leftOf(each), each.keyMove!.keysMoved])).toEqual([
    ['held', 'abcde', 0],
    ['closed', 'abcde', 0],
    ['switched', 'cde', 3],
    [undefined, 'cde', 3],
  ])
  const ended = stepped(states[3]!, ...moving('pc'), { step: 'end', endTime: 7 })
  expect(ended.keyMove).toBeUndefined()
  expect(ended.prefixes).toEqual([{ prefix: 'p', multiMaster: target, ttlMs: 5, state: 'active', since: begun.epoch }])
  expect(ended.pastKeyMoves).toEqual([{ prefix: 'p', number: 1, endTime: 7 }])
})

test('only a closed window with a multi-master target leaves late copies, until the next window', () => {
  const lateAfter = (from: Topology, ...steps: KeyMoveStep[]) => stepped(from, ...steps).keyMove!.hasLateCopies
  expect([
    lateAfter(begun, closing('p')[0]!, open),
    lateAfter(begun, ...moving('p', 'pc')),
    lateAfter(begun, ...closing('p'), { step: 'return' }, open),
    lateAfter(begun, ...closing('p'), open, closing('p')[0]!),
    lateAfter(reversed(stepped(begun, ...moving('p', 'pc')), ''), ...closing('p', 'pc'), open),
    lateAfter(reversed(stepped(begun, ...closing('p')), '')),
  ]).toEqual([false, false, true, false, false, true])
})

test('each reversal inverts which keys are left', () => {
  const back = reversed(stepped(begun, ...moving('p', 'pd')), '')
  const further = stepped(back, ...moving('p', 'pb'))
  const forth = reversed(further, target)
  const last = stepped(forth, ...moving('p', 'pb'))
  expect([back, further, forth, last].map(leftOf)).toEqual(['abc', 'bc', 'ade', 'de'])
  expect([back.keyMove!.keysMoved, back.keyMove!.runner]).toEqual([7, ''])
  const ended = stepped(further, ...moving('pb', 'pd'), { step: 'end', endTime: 1 })
  expect([ended.prefixes, isDeleted(ended, ended.buckets[0]!), isDeleted(back, back.buckets[0]!)]).toEqual([
    undefined,
    true,
    false,
  ])
  expect(stepped(reversed(begun, '', true), { step: 'end', endTime: 1 }).prefixes).toMatchObject([{ multiMaster: '' }])
})

test.each<[string, Topology, TopologyChange, string]>([
  ['before the upgrade', { ...first, protocol: lowestProtocol }, beginning(), 'upgrade finish'],
  ['a second move', begun, beginning('q'), 'are moving'],
  ['another source', first, beginning('p', '7'), 'has just changed'],
  ['a stale step', stepped(begun, open), { type: 'keyMove', after: begun.epoch, runner: 'x', ...open }, 'taken over'],
  [
    'a second reversal',
    reversed(begun, ''),
    { type: 'keyMove', step: 'reverse', prefix: 'p', source: '', addsBucket: false },
    'turned',
  ],
  [
    'a nested bucket',
    begun,
    { type: 'prefix', step: 'create', prefix: 'pa', ttlMs: 0, options: undefined },
    'are moving',
  ],
  ['a deletion without a move', begun, { type: 'prefix', step: 'delete', prefix: 'p' }, 'are moving'],
])('%s is refused', (_, topology, change, message) => {
  expect(outcomeOf(topology, change)).toMatchObject({ status: 'refused', message: expect.stringContaining(message) })
})

test('the oldest past move stands for those that are forgotten', () => {
  let topology = first
  for (let i = 1; i <= 18; i++) topology = stepped(changed(topology, beginning(`${i}:`)), { step: 'end', endTime: i })
  expect(topology.pastKeyMoves).toHaveLength(16)
  expect(topology.pastKeyMoves!.slice(0, 2)).toEqual([
    { prefix: '', number: 3, endTime: 3 },
    { prefix: '4:', number: 4, endTime: 4 },
  ])
})
