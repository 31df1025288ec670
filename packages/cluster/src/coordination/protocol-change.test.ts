import { expect, test } from 'vitest'
import { protocolOf } from '../port/protocol.js'
import type { Topology } from '../port/topology.js'
import { createTopology } from './create-topology.js'
import { changeTopology, type TopologyChange } from './topology-change.js'

const hex = (n: number) => `${n}`.padStart(16, '0')
const node = (n: number) => ({ id: hex(n), host: `h${n}`, zone: 'z', address: `10.0.0.${n}:7381` })
const old = createTopology({ nodes: [1, 2, 3].map(node), partitions: 4, strong: true, protocol: 11 })
const raise = (ready: number[], protocol = 12): TopologyChange => ({ type: 'raiseProtocol', protocol, ready })
const attempt = (topology: Topology, change: TopologyChange) => changeTopology(topology, change, hex(topology.epoch))

function changed(topology: Topology, change: TopologyChange): Topology {
  const outcome = attempt(topology, change)
  if (outcome.status !== 'changed') throw new Error(JSON.stringify(outcome))
  return outcome.topology
}

test('a new cluster has protocol 12', () => {
  expect(protocolOf(createTopology({ nodes: [node(1)], partitions: 4 }))).toBe(12)
})

test('the protocol rises when all members are ready, stays through later changes, and never falls', () => {
  const raised = changed(old, raise([1, 2, 3]))
  expect([old, raised].map(protocolOf)).toEqual([11, 12])
  for (const protocol of [11, 12]) expect(attempt(raised, raise([], protocol))).toEqual({ status: 'unchanged' })
  expect(protocolOf(changed(raised, { type: 'join', node: node(4), life: hex(9) }))).toBe(12)
  expect(attempt(raised, raise([1, 2, 3], 13))).toMatchObject({ status: 'refused', code: 'CASKADE_BAD_REQUEST' })
})

test('a node that has joined since the members were asked makes the change fail, also in the place of an old one', () => {
  for (const joining of [4, 3]) {
    const joined = changed(old, { type: 'join', node: node(joining), life: hex(9) })
    expect(attempt(joined, raise([1, 2, 3]))).toEqual({
      status: 'refused',
      code: 'CASKADE_UPGRADE_NEEDED',
      message: 'node 4 has not confirmed that it supports protocol 12',
    })
  }
})

test('a node that is being removed counts, but not the earlier life of a node', () => {
  expect(attempt(changed(old, { type: 'remove', member: 3 }), raise([1, 2])).status).toBe('refused')
  const reborn = changed(old, { type: 'join', node: node(3), life: hex(9) })
  expect(protocolOf(changed(reborn, raise([1, 2, 4])))).toBe(12)
})
