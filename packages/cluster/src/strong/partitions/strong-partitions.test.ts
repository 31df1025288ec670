import { expect, onTestFinished, test, vi } from 'vitest'
import { createTopology } from '../../coordination/create-topology.js'
import { join } from '../../coordination/member-changes.js'
import type { ConfigStep } from '../../coordination/partition-config-changes.js'
import type { Verdict } from '../../port/liveness.js'
import { PlannedPace } from '../../rebalance/planned-pace.js'
import { ModelJournalStorage, ModelStrongStore } from '../../testing/model-journal.js'
import { Command } from '../commands/command.js'
import { strongType } from '../commands/command-format.js'
import { defaultStrongConfig } from '../journal/strong-deps.js'
import { StrongNode } from '../journal/strong-node.js'
import { StrongPartitions } from './strong-partitions.js'

/** Creates a member, by default with one partition. Its messages to other members are dropped. */
function member(nodes: number, leader: number, self = 1, count = 1, isRecopying = () => false) {
  const now = { monotonicMs: 1000, wallMs: 1_800_000_000_000 }
  const events: string[] = []
  /** The members that were asked to propose topology changes. */
  const proposers = new Set<string>()
  /** The partition configuration changes that this member has proposed. */
  const steps: ConfigStep[] = []
  /** The leader's state according to the failure detector. */
  const verdict = { now: 'alive' as Verdict }
  const ids = Array.from({ length: nodes }, (_, i) => `node${i + 1}`)
  const created = createTopology({
    nodes: ids.map((id) => ({ id, host: id, zone: 'zone', address: id })),
    partitions: count,
    strong: true,
  })
  const storage = new ModelJournalStorage()
  const partitions = new StrongPartitions({
    self,
    boot: 1,
    topology: { ...created, rows: created.rows.map(([partitionConfig]) => [{ ...partitionConfig!, leader }]) },
    liveness: { of: (id) => (id === `node${leader}` ? verdict.now : 'alive') },
    config: defaultStrongConfig,
    storage,
    store: new ModelStrongStore(storage),
    run: () => {
      events.push('runs')
      return new Uint8Array()
    },
    send: (to, type) => {
      if (type === strongType.configSteps) proposers.add(to)
      return true
    },
    propose(change, _deadlineMs, ended) {
      if (change.type === 'rows') steps.push(...change.steps)
      proposers.add(`node${self}`)
      ended({ status: 'ok', epoch: 1 }, now)
    },
    event: () => {},
    isRecopying,
    now,
  })
  return {
    created,
    events,
    now,
    partitions,
    proposers,
    steps,
    asker: { answered: (_: number, outcome: string) => events.push(outcome) },
    verdict,
    turn() {
      now.monotonicMs++
      partitions.tick(now)
      events.push('turn')
    },
  }
}

test('a command that a turn runs is answered by the clock of the next one', () => {
  const { partitions, asker, events, now, turn } = member(1, 1)
  // The partition has no serving leader yet.
  partitions.submit(new Command(asker, 0, 0, new Uint8Array(), false, 5000), now)
  for (let i = 0; i < 50; i++) turn()
  expect(events.join(' ')).toMatch(/^(turn )*runs turn ok/)
})

test('the outcome of a write is uncertain as soon as its leader is considered dead', () => {
  const { partitions, asker, events, verdict, now, turn } = member(3, 2)
  partitions.submit(new Command(asker, 0, 0, new Uint8Array(), true, 60_000), now)
  turn()
  verdict.now = 'dead'
  partitions.onVerdict()
  turn()
  expect(events).toContain('uncertain')
})

test('a write is not sent to a leader that is considered dead: it waits for the next one', () => {
  const { partitions, asker, events, verdict, now, turn } = member(3, 2)
  verdict.now = 'dead'
  partitions.onVerdict()
  turn()
  partitions.submit(new Command(asker, 0, 0, new Uint8Array(), true, 60_000), now)
  turn()
  partitions.disconnected('node2', true)
  expect(events).toEqual(['turn', 'turn'])
})

test('a member that wishes another leader tells the voters one after the other, and then proposes it itself', () => {
  const { partitions, proposers, verdict, now, turn } = member(7, 2, 7)
  verdict.now = 'dead'
  partitions.onVerdict()
  for (let i = 0; i < 200; i++) {
    now.monotonicMs += 100
    turn()
  }
  expect([...proposers]).toEqual(['node1', 'node3', 'node4', 'node5', 'node7'])
})

test('a proposer with clients and few partitions proposes what can wait', () => {
  const { partitions, asker, proposers, now, turn } = member(1, 1)
  for (let i = 0; i < 5000; i++) {
    partitions.submit(new Command(asker, 0, 0, new Uint8Array(), false, 60_000), now)
    turn()
    // This test never updates the topology, so the member keeps proposing to mark the configuration as committed
    // (`settled`). Record only the later proposals.
    if (i === 3000) proposers.clear()
  }
  expect([...proposers]).toEqual(['node1'])
})

test('a busy member copies slowly, but at the full pace for an owner that lacks its records', () => {
  const { partitions, asker, now, turn } = member(1, 1)
  const share = vi.spyOn(StrongNode.prototype, 'passShare', 'set')
  const isRepairing = vi.spyOn(StrongNode.prototype, 'isRepairing', 'get')
  onTestFinished(() => void vi.restoreAllMocks())
  const shares = [false, true].map((value) => {
    isRepairing.mockReturnValue(value)
    for (let i = 0; i < 3000; i++) {
      for (let j = 0; j < 12; j++) partitions.submit(new Command(asker, 0, 0, new Uint8Array(), false, 60_000), now)
      turn()
    }
    return share.mock.lastCall![0]
  })
  expect(shares).toEqual([0.1, 1])
})

test('a member with clients gathers erasers only while new topologies come', () => {
  const { partitions, asker, created, now, turn } = member(1, 1)
  const gather = vi.spyOn(StrongNode.prototype, 'batchRangeDeleters')
  onTestFinished(() => gather.mockRestore())
  const gathersAfter = (ms: number) => {
    for (let i = 0; i < ms; i++) {
      partitions.submit(new Command(asker, 0, 0, new Uint8Array(), false, 60_000), now)
      turn()
    }
    return gather.mock.lastCall![0]
  }
  expect(gathersAfter(5000)).toBe(false)
  partitions.adopt({ ...created, epoch: created.epoch + 1 }, now)
  expect([gathersAfter(1000), gathersAfter(4000)]).toEqual([true, false])
})

/** Creates member 1 of three as the leader of 64 partitions, in which both followers are caught up. */
function busyLeader(hasClients: boolean) {
  vi.spyOn(StrongNode.prototype, 'isCaughtUp').mockReturnValue(true)
  vi.spyOn(PlannedPace.prototype, 'update').mockImplementation(function (this: PlannedPace) {
    this.hasClients = hasClients
  })
  onTestFinished(() => void vi.restoreAllMocks())
  const { partitions, created, steps, now, turn } = member(3, 1, 1, 64)
  const rows = created.rows.map(([partitionConfig]) => [{ ...partitionConfig!, leader: 1, settled: true }])
  /** Runs for `ms`, and returns the leaders that the member proposes, by partition. */
  const proposedIn = (ms: number) => {
    steps.length = 0
    // Adopt a topology to restart the timer for proposals that have had no effect. If that timer expired, the member
    // would forward its proposals to another member instead of making them itself.
    partitions.adopt({ ...created, rows }, now)
    for (let i = 0; i < ms; i++) turn()
    return new Map(steps.flatMap((step) => ('leader' in step ? [[step.partition, step.leader]] : [])))
  }
  proposedIn(100)
  return { partitions, now, proposedIn }
}

test.for([
  { hasClients: true, hasTime: true, handOvers: 16 },
  { hasClients: true, hasTime: false, handOvers: 64 },
  { hasClients: false, hasTime: true, handOvers: 64 },
])('before a stop, $handOvers partitions are handed over at once (clients: $hasClients, time: $hasTime)', (each) => {
  const { partitions, now, proposedIn } = busyLeader(each.hasClients)
  partitions.handOver(now, each.hasTime)
  expect(proposedIn(500).size).toBe(each.handOvers)
})

test('a member with clients gives no partitions to one that has been back for less than three seconds', () => {
  const { partitions, proposedIn } = busyLeader(true)
  partitions.absent('node2')
  proposedIn(100)
  partitions.present('node2')
  const successors = [1450, 1450, 1450].map((ms) => [...new Set(proposedIn(ms).values())].sort())
  expect(successors).toEqual([[3], [3], [2, 3]])
})

test('a member whose node has come back without its data counts as dead', () => {
  const { partitions, created, now } = member(3, 2)
  partitions.adopt(join(created, created.members[2]!, 'another life'), now)
  expect(partitions.dead).toEqual([3])
})

test('while new copies are made, a leader serves the learners of whole partitions later', () => {
  let isRecopying = true
  const { created, partitions, now, turn } = member(5, 1, 1, 2, () => isRecopying)
  const adopt = vi.spyOn(StrongNode.prototype, 'adopt')
  onTestFinished(() => adopt.mockRestore())
  const learners = () => [0, 1].map((partition) => adopt.mock.calls.findLast(([each]) => each === partition)![2])
  const rows = [5, 3].map((third) => [{ term: 2, leader: 1, owners: [1, 2, third], settled: true }])
  partitions.absent('node5')
  partitions.adopt({ ...created, epoch: 2, rows, target: rows.map(() => [1, 2, 4]) }, now)
  turn()
  expect(learners()).toEqual([[4], []])
  isRecopying = false
  now.monotonicMs += 1000
  turn()
  expect(learners()).toEqual([[4], [4]])
})
