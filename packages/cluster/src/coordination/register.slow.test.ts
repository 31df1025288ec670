import * as fc from 'fast-check'
import { describe, expect, test } from 'vitest'
import { lww } from '../port/resolution.js'
import type { Topology } from '../port/topology.js'
import { CoordinationWorld, type Faults, type ObservedChange } from '../testing/coordination-world.js'
import { type Ballot, noBallot } from './ballot.js'
import { createTopology } from './create-topology.js'
import { defaultProposerConfig, Proposer } from './proposer.js'
import { decodeTopology, encodeTopology } from './topology-format.js'

const noFaults: Faults = { loss: 0, duplicate: 0, delayMaxMs: 5, crash: 0, sync: 0.5 }
const options = { n: 1, r: 1, w: 1, resolution: lww }

interface Scenario {
  readonly nodes: number
  readonly changes: number
  /** Maximum pause between two changes. */
  readonly gapMaxMs: number
  /** Expected number of times that node 1 loses its disk. */
  readonly wipes: number
  readonly faults: Faults
}

/**
 * Runs a scenario in which nodes race to create buckets and change the voters under faults. Then the faults stop, and
 * one more change is made.
 */
function run(seed: number, { nodes, changes, gapMaxMs, wipes, faults }: Scenario) {
  const world = new CoordinationWorld(seed, nodes, faults)
  for (let i = 0; i < changes; i++) {
    world.run(world.random(gapMaxMs))
    const node = 1 + world.random(nodes)
    if (world.random(changes) < wipes) world.wipe(1)
    if (world.random(3) > 0) world.change(node, { type: 'createBucket', name: `b${i}`, options }, 3000)
    else {
      const voters = Array.from({ length: nodes }, (_, each) => each + 1).filter(() => world.random(2) === 0)
      // If node 1 may lose its disk (`wipes`), use at least three voters, so that a majority survives that loss.
      if (voters.length > (wipes > 0 ? 2 : 0)) world.change(node, { type: 'setVoters', voters }, 3000)
    }
  }
  world.faults = noFaults
  world.run(6000)
  world.change(2, { type: 'createBucket', name: 'last', options }, 5000)
  world.run(6000)
  return world
}

const names = (world: CoordinationWorld, member: number) => world.topologyOf(member)!.buckets.map(({ name }) => name)

function violations(world: CoordinationWorld): string[] {
  const found: string[] = []
  for (const [epoch, values] of world.topologies)
    if (values.size > 1) found.push(`${values.size} topologies of epoch ${epoch}`)
  const done = world.changes.filter(({ result }) => result?.status === 'ok')
  const epochOf = ({ result }: ObservedChange) => (result?.status === 'ok' ? result.epoch : 0)
  for (const each of done) {
    const { change } = each
    if (change.type === 'createBucket' && !names(world, 1).includes(change.name)) found.push(`${change.name} is lost`)
    for (const later of done)
      if (later.beganAtMs > each.endedAtMs && epochOf(later) <= epochOf(each))
        found.push(`a change in epoch ${epochOf(later)} began after one in epoch ${epochOf(each)} was acknowledged`)
  }
  for (const { change, result } of world.changes)
    if (result?.status === 'error' && result.code === 'CASKADE_UNAVAILABLE' && change.type === 'createBucket')
      if (names(world, 1).includes(change.name))
        found.push(`${change.name} was created although the answer was CASKADE_UNAVAILABLE`)
  for (let member = 2; member <= world.nodes; member++)
    if (world.topologyOf(member)!.epoch !== world.topologyOf(1)!.epoch) found.push(`node ${member} is behind`)
  if (!names(world, 1).includes('last')) found.push('the change after the faults was not made')
  return found
}

const anyScenario = fc.record({
  nodes: fc.constantFrom(3, 4, 5, 7),
  changes: fc.constantFrom(10, 40),
  gapMaxMs: fc.constantFrom(20, 150, 400),
  wipes: fc.constantFrom(0, 0, 3),
  faults: fc.record({
    loss: fc.constantFrom(0, 0.05, 0.3),
    duplicate: fc.constantFrom(0, 0.3),
    delayMaxMs: fc.constantFrom(5, 60, 600),
    crash: fc.constantFrom(0, 0.001, 0.01, 0.05),
    sync: fc.constantFrom(0.5, 0.02, 0.003),
  }),
})

test('there is one topology per epoch, epochs follow real time, and no acknowledged change is lost', async () => {
  await fc.assert(
    fc.property(fc.integer(), anyScenario, (seed, each) => {
      expect(violations(run(seed, each))).toEqual([])
    }),
    { numRuns: 60 },
  )
})

test('earlier lost races do not delay a change that comes after the faults', () => {
  const found: Scenario = {
    nodes: 4,
    changes: 40,
    gapMaxMs: 20,
    wipes: 3,
    faults: { loss: 0.3, duplicate: 0, delayMaxMs: 600, crash: 0.01, sync: 0.02 },
  }
  expect(violations(run(-1889851412, found))).toEqual([])
})

/** Creates a proposer whose only voter never responds, so that the test can supply the responses. */
function lonelyProposer() {
  const nodes = [{ id: 'node1', host: 'host', zone: 'zone', address: 'address' }]
  const topology = createTopology({ nodes, partitions: 1 })
  const requested: Ballot[] = []
  const sink = { prepare: (_: unknown, ballot: Ballot) => requested.push(ballot), accept() {}, chosen() {} }
  const proposer = new Proposer({ member: 1, boot: 1 }, topology, defaultProposerConfig, () => 1, sink)
  return { requested, now: { monotonicMs: 0, wallMs: 0 }, proposer, topology }
}

test('a node that has lost many races does not wait long once another one has won', () => {
  const { requested, now, proposer, topology } = lonelyProposer()
  const lose = () => {
    const ballot = requested.at(-1)!
    const promised = { ...ballot, counter: ballot.counter + 1 }
    proposer.onPromise({ voter: 1, ballot, promised, acceptedAt: noBallot, value: new Uint8Array() }, now)
    const pauseMs = proposer.wakeAtMs - now.monotonicMs
    now.monotonicMs = proposer.wakeAtMs
    proposer.onTimer(now)
    return pauseMs
  }
  const later = { ...topology, epoch: topology.epoch + 2 }
  proposer.compareAndSet(later, 1e9, { done() {}, conflict() {}, failed() {} }, now)
  const { backoffMinMs, backoffMaxMs } = defaultProposerConfig
  expect(Array.from({ length: 10 }, lose).at(-1)).toBe(backoffMaxMs)
  proposer.learn({ ...topology, epoch: topology.epoch + 1 }, now)
  expect(lose()).toBe(backoffMinMs)
})

test('a read that ends after a lost race leaves no pause for the next operation', () => {
  const { requested, now, proposer } = lonelyProposer()
  const reply = { done() {}, conflict() {}, failed() {} }
  proposer.read(1e9, reply, now)
  const ballot = requested[0]!
  const promised = { ...ballot, counter: 9 }
  proposer.onPromise({ voter: 1, ballot, promised, acceptedAt: noBallot, value: new Uint8Array() }, now)
  proposer.read(1e9, reply, now)
  expect(requested.map(({ counter }) => counter)).toEqual([1, 10])
})

/** A no-op change, which only reads the register. */
const read = { type: 'rows', steps: [] } as const

/** Node 1 reads repeatedly, while all other nodes change the topology as fast as they can. */
function readsBesideChanges(seed: number, nodes: number, faults: Faults) {
  const world = new CoordinationWorld(seed, nodes, faults)
  const latest: ObservedChange[] = []
  while (world.nowMs < 12_000) {
    for (let member = 1; member <= nodes; member++) {
      if (latest[member] !== undefined && latest[member]!.result === undefined) continue
      world.change(member, member === 1 ? read : { type: 'readdress', member, address: `at ${world.nowMs}` }, 2000)
      latest[member] = world.changes.at(-1)!
    }
    world.run(20)
  }
  return world.changes.filter(({ result }) => result !== undefined)
}

test('a read is answered although other nodes win all races', () => {
  const reads = readsBesideChanges(1, 10, { ...noFaults, delayMaxMs: 120 }).filter(({ change }) => change === read)
  expect(reads.length).toBeGreaterThan(12)
  expect(reads.filter(({ result }) => result!.status !== 'ok').length).toBeLessThan(2)
})

test('a read that has lost its race sees every change that was acknowledged before it', () => {
  for (const seed of [1, 2, 3]) {
    const done = readsBesideChanges(seed, 3, { ...noFaults, loss: 0.3, duplicate: 0.1, delayMaxMs: 20 }).flatMap(
      ({ result, ...seen }) => (result!.status === 'ok' ? { ...seen, epoch: result!.epoch } : []),
    )
    const stale = done.filter(
      ({ change, beganAtMs, epoch }) =>
        change === read && done.some((each) => each.endedAtMs < beganAtMs && each.epoch > epoch),
    )
    expect(done.length).toBeGreaterThan(30)
    expect(stale).toEqual([])
  }
})

test('a change that comes too late is answered without the voters', () => {
  const { requested, now, proposer, topology } = lonelyProposer()
  const next = { ...topology, epoch: topology.epoch + 1 }
  const conflicts: Topology[] = []
  const reply = { done() {}, conflict: (newer: Topology) => conflicts.push(newer), failed() {} }
  for (let i = 0; i < 3; i++) proposer.compareAndSet({ ...next, nextMember: 7 }, 1e9, reply, now)
  proposer.learn(next, now)
  expect(conflicts).toEqual([next, next, next])
  expect(requested.length).toBe(1)
})

describe('harsh faults', () => {
  const crashing: Scenario = {
    nodes: 3,
    changes: 100,
    gapMaxMs: 80,
    wipes: 0,
    faults: { loss: 0.05, duplicate: 0.1, delayMaxMs: 20, crash: 0.02, sync: 0.002 },
  }
  const losing: Scenario = {
    nodes: 4,
    changes: 100,
    gapMaxMs: 300,
    wipes: 0,
    faults: { loss: 0.3, duplicate: 0.1, delayMaxMs: 60, crash: 0.005, sync: 0.3 },
  }
  test.each([
    ['crashes', crashing],
    ['lost messages', losing],
    ['lost disks', { ...losing, nodes: 3, wipes: 10 }],
  ] as const)('no violation with many %s', (_, each) => {
    for (const seed of [1, 2, 3, 4, 5]) expect(violations(run(seed, each)), `seed ${seed}`).toEqual([])
  })
})

test('a chosen topology takes effect even if all nodes that knew of it crashed before storing it', () => {
  const world = new CoordinationWorld(1, 5, { ...noFaults, sync: 0.05 })
  world.change(4, { type: 'createBucket', name: 'b', options }, 5000)
  while (world.changes[0]!.result === undefined) world.run(1)
  expect(world.changes[0]!.result).toEqual({ status: 'ok', epoch: 2 })
  const everybody = [1, 2, 3, 4, 5]
  for (const member of everybody) world.crash(member)
  world.run(40)
  expect(everybody.map((member) => world.topologyOf(member)!.epoch)).toEqual([1, 1, 1, 1, 1])
  world.run(15_000)
  expect(everybody.map((member) => world.topologyOf(member)!.epoch)).toEqual([2, 2, 2, 2, 2])
})

test('without faults a change reaches all nodes within 150 ms', () => {
  const world = new CoordinationWorld(1, 7, noFaults)
  world.change(7, { type: 'createBucket', name: 'b', options }, 1000)
  world.run(150)
  expect(world.changes[0]!.result).toEqual({ status: 'ok', epoch: 2 })
  for (let member = 1; member <= world.nodes; member++) expect(world.topologyOf(member)!.epoch).toBe(2)
})

test.each([
  [1, 2, 3],
  [2, 1, 3],
  [3, 2, 0],
])('a proposer at epoch %i does not go back to epoch %i of a voter with a higher ballot', (known, old, newest) => {
  const nodes = [1, 2, 3].map((i) => ({ id: String(i).repeat(16), host: `host${i}`, zone: '', address: '' }))
  const at = (epoch: number) => ({ ...createTopology({ nodes, partitions: 1 }), epoch })
  const now = { monotonicMs: 0, wallMs: 0 }
  const ballot = { counter: 1, member: 3, boot: 1 }
  const promises = [newest, old].map((epoch, i) => ({
    voter: i + 1,
    ballot,
    promised: ballot,
    acceptedAt: epoch === 0 ? noBallot : { ...ballot, member: i + 1 },
    value: epoch === 0 ? new Uint8Array() : encodeTopology(at(epoch)),
  }))
  for (const order of [promises, promises.toReversed()]) {
    const proposed: number[] = []
    const accept = (_voter: unknown, _ballot: Ballot, bytes: Uint8Array) => proposed.push(decodeTopology(bytes).epoch)
    const proposer = new Proposer({ member: 3, boot: 1 }, at(known), defaultProposerConfig, () => 1, {
      prepare() {},
      accept,
      chosen() {},
    })
    proposer.read(1e9, { done() {}, conflict() {}, failed() {} }, now)
    for (const promise of order) proposer.onPromise(promise, now)
    expect(proposed).toEqual([3, 3, 3])
  }
})

test('a change that would make a lost node the only voter fails, and does not block later changes', () => {
  const world = new CoordinationWorld(1, 3, noFaults)
  world.wipe(1)
  world.change(2, { type: 'setVoters', voters: [1] }, 500)
  world.run(600)
  world.change(3, { type: 'createBucket', name: 'b', options }, 1000)
  world.run(1100)
  expect(world.changes.map(({ result }) => result)).toMatchObject([{ code: 'CASKADE_UNAVAILABLE' }, { status: 'ok' }])
})
