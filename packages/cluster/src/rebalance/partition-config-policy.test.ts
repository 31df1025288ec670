import { rounds, SeededRandom } from '@caskade/engine/testing'
import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { createTopology } from '../coordination/create-topology.js'
import { ascending } from '../coordination/partition-config-changes.js'
import { changeTopology, type TopologyChange } from '../coordination/topology-change.js'
import { decodeTopology, encodeTopology } from '../coordination/topology-format.js'
import { desiredReplicas } from '../coordination/two-nodes.js'
import { countLeaders } from '../placement/leader-policy.js'
import { preferredLeaders } from '../placement/preferred-leaders.js'
import { takeoverFactor } from '../placement/takeover.js'
import { majorityOf, type PartitionConfig } from '../port/partition-config.js'
import { defaultSettings, type Topology } from '../port/topology.js'
import { type ConfigPolicyView, canWait, learnersOf, nextConfigSteps } from './partition-config-policy.js'

const allLearners = (topology: Topology, view: ConfigPolicyView) =>
  topology.rows.map((_, i) => learnersOf(topology, i, view))

const hex = (n: number) => n.toString(16).padStart(16, '0')
const node = (n: number) => ({ id: hex(n), host: `host${n}`, zone: '', address: '' })
const stepMs = 200

interface WorldOptions {
  readonly seed: number
  readonly members: number
  readonly partitions: number
  readonly replicas?: number
  readonly hosts?: number
}

/**
 * A model cluster whose members propose the changes that `nextConfigSteps` returns. Nodes become leaders, catch up and
 * restart as `StrongNode` does, but without exchanging messages.
 */
class World {
  topology: Topology
  changes = 0
  /** The smallest number of replicas that any partition has had after any topology change. */
  fewestReplicas = Number.POSITIVE_INFINITY
  readonly deadSince = new Map<number, number>()
  /** Members whose disks are full. */
  readonly refusing = new Set<number>()
  /** The replicas that have all records of their partition, as `member/partition`. */
  readonly #complete = new Set<string>()
  /** The terms that a leader began before it restarted, as `partition/term`. */
  readonly #ended = new Set<string>()
  readonly #random: SeededRandom
  /** The most recent topologies. A member may act on any of them, because it may not know the newest yet. */
  #known: Topology[]
  #nowMs = 0

  constructor({ seed, members, partitions, replicas = 3, hosts = members }: WorldOptions) {
    this.#random = new SeededRandom(seed)
    this.topology = createTopology({
      nodes: Array.from({ length: members }, (_, i) => ({ ...node(i + 1), host: `host${(i % hosts) + 1}` })),
      partitions,
      settings: { ...defaultSettings, replicas },
      strong: true,
    })
    this.#known = [this.topology]
    for (const [partition, { owners }] of this.last.entries())
      for (const replica of owners) this.#complete.add(`${replica}/${partition}`)
  }

  get last(): PartitionConfig[] {
    return this.topology.rows.map((configs) => configs.at(-1)!)
  }

  isAlive = (member: number) => !this.deadSince.has(member)

  works({ owners }: PartitionConfig): boolean {
    return owners.filter(this.isAlive).length >= majorityOf(owners)
  }

  change(change: TopologyChange): void {
    const before = this.topology
    const outcome = changeTopology(before, change, hex(++this.changes))
    if (outcome.status === 'refused' && change.type === 'rows') throw new Error(outcome.message)
    if (outcome.status !== 'changed') return
    this.topology = outcome.topology
    this.#check(before)
  }

  /** Checks that terms rise by one, and that each new configuration differs by at most one replica. */
  #check(before: Topology): void {
    for (const [partition, { term, owners }] of this.last.entries()) {
      this.fewestReplicas = Math.min(this.fewestReplicas, owners.length)
      const old = before.rows[partition]!.at(-1)!
      const changed = 2 * new Set([...owners, ...old.owners]).size - owners.length - old.owners.length
      if (term !== old.term && (term !== old.term + 1 || changed > 1)) throw new Error(`partition ${partition}`)
      if (term === old.term && changed > 0) throw new Error(`partition ${partition}`)
    }
  }

  end(member: number): void {
    this.deadSince.set(member, this.#nowMs)
  }

  /** Restarts the node, possibly before the others have noticed its crash. */
  start(member: number): void {
    this.deadSince.delete(member)
    for (const [partition, { term, leader, owners }] of this.last.entries()) {
      if (leader === member) this.#ended.add(`${partition}/${term}`)
      const others = owners.filter((each) => each !== member && this.#has(each, partition))
      if (others.length >= majorityOf(owners) && this.#random.chance(0.2))
        this.#complete.delete(`${member}/${partition}`)
    }
  }

  #has(member: number, partition: number): boolean {
    return this.#complete.has(`${member}/${partition}`)
  }

  view(self: number): ConfigPolicyView {
    const isCurrent = (partition: number, term: number) => this.last[partition]!.term === term
    const hasRestarted = (partition: number, term: number) => this.#ended.has(`${partition}/${term}`)
    return {
      self,
      deadForMs: (member) => {
        const since = this.deadSince.get(member)
        return since === undefined ? undefined : this.#nowMs - since
      },
      hasRestarted,
      isSettled: (partition, term) =>
        isCurrent(partition, term) &&
        !hasRestarted(partition, term) &&
        this.#has(self, partition) &&
        this.works(this.last[partition]!),
      betterLeader: (partition, term) =>
        isCurrent(partition, term) && !this.#has(self, partition) && this.works(this.last[partition]!)
          ? this.last[partition]!.owners.find((replica) => this.isAlive(replica) && this.#has(replica, partition))
          : undefined,
      isCaughtUp: (partition, member) =>
        this.isAlive(member) && !this.refusing.has(member) && this.#has(member, partition),
      refuses: (member) => this.refusing.has(member),
    }
  }

  /**
   * Lets each member evaluate the policy once, and applies the proposals in random order. Returns whether anything
   * happened.
   */
  step(): boolean {
    this.#nowMs += stepMs
    const isLearning = !this.#learn()
    const members = this.topology.members.map(({ number }) => number).filter(this.isAlive)
    const proposals = members
      .map((member) => nextConfigSteps(this.#random.pick(this.#known), this.view(member)))
      .filter((steps) => steps.length > 0)
    while (proposals.length > 0)
      this.change({ type: 'rows', steps: proposals.splice(this.#random.below(proposals.length), 1)[0]! })
    const isQuiet = this.#known.length === 1 && this.#known[0] === this.topology
    this.#known = isQuiet ? this.#known : [...this.#known.slice(-2), this.topology]
    if (this.#known.every((known) => known === this.topology)) this.#known = [this.topology]
    return isLearning || !isQuiet
  }

  /**
   * Lets followers and learners catch up at random, and other members drop their records. Returns whether all have
   * caught up.
   */
  #learn(): boolean {
    const { members } = this.topology
    const alive = members.map(({ number }) => number).filter(this.isAlive)
    const learners = new Map(alive.map((each) => [each, allLearners(this.topology, this.view(each))]))
    let isDone = true
    for (const [partition, { leader, owners, settled }] of this.last.entries()) {
      if (!settled || !this.isAlive(leader)) continue
      const learning = learners.get(leader)![partition]!
      for (const member of alive)
        if (owners.includes(member) || learning.includes(member)) {
          if (this.#random.chance(0.5)) this.#complete.add(`${member}/${partition}`)
          isDone &&= this.#has(member, partition)
        } else if (!learners.get(member)![partition]!.includes(member)) this.#complete.delete(`${member}/${partition}`)
    }
    return isDone
  }

  settle(): void {
    const stepsMax = 200
    for (let stepCount = 0; this.step(); stepCount++)
      if (stepCount > stepsMax) throw new Error('there is no end of changes')
    expect(decodeTopology(encodeTopology(this.topology))).toEqual(this.topology)
  }
}

const event = fc.record({
  kind: fc.constantFrom(
    'end',
    'end',
    'start',
    'start',
    'restart',
    'leave',
    'drain',
    'refill',
    'join',
    'look',
    'settle',
  ),
  member: fc.integer({ min: 1, max: 9 }),
})

function happen(world: World, { kind, member }: { kind: string; member: number }): void {
  const isKnown = world.topology.members.some(({ number }) => number === member)
  if (kind === 'look') world.step()
  else if (kind === 'settle') world.settle()
  else if (kind === 'join') world.change({ type: 'join', node: node(100 + world.changes), life: hex(0) })
  else if (!isKnown) return
  else if (kind === 'leave' || kind === 'drain' || kind === 'refill') world.change({ type: kind, member })
  else if (kind === 'end') world.end(member)
  else if (kind === 'restart' || !world.isAlive(member)) world.start(member)
}

const worlds: fc.Arbitrary<WorldOptions> = fc.record({
  seed: fc.nat(),
  members: fc.integer({ min: 1, max: 8 }),
  partitions: fc.constantFrom(4, 16, 32),
})

/** Returns the difference between the most and the fewest partitions that a live member leads. */
function unevenness(world: World): number {
  const counts = countLeaders(world.last.map(({ leader }) => leader))
  const led = world.topology.members
    .filter(({ number }) => world.isAlive(number))
    .map(({ number }) => counts.get(number) ?? 0)
  return Math.max(...led) - Math.min(...led)
}

test('a partition of which a majority is alive gets a living leader, and the changes come to an end', async () => {
  await fc.assert(
    fc.property(worlds, fc.array(event, { maxLength: 20 }), (options, events) => {
      const world = new World(options)
      for (const each of events) happen(world, each)
      world.settle()
      for (const config of world.last)
        if (world.works(config)) expect([world.isAlive(config.leader), config.settled]).toEqual([true, true])
      for (const { number } of world.topology.members) world.start(number)
      world.settle()
      for (const [partition, { owners }] of world.last.entries())
        expect(owners).toEqual(ascending(desiredReplicas(world.topology)[partition]!))
    }),
    { numRuns: rounds(300, 15) },
  )
})

test('members lead equally many partitions, also after one has died, and after it has returned', () => {
  const world = new World({ seed: 1, members: 5, partitions: 256 })
  expect(unevenness(world)).toBeLessThanOrEqual(2)
  world.settle()
  world.end(2)
  world.settle()
  expect(unevenness(world)).toBeLessThanOrEqual(2)
  expect(world.last.every(({ leader }) => leader !== 2)).toBe(true)
  world.start(2)
  world.settle()
  expect(unevenness(world)).toBeLessThanOrEqual(2)
})

const leadersOf = (world: World) => world.last.map(({ leader }) => leader)
const mostLed = (world: World) => Math.max(...countLeaders(leadersOf(world)).values())

test.for([
  [3, 2],
  [5, 3],
  [10, 1],
] as const)('%i machines of %i nodes take over as predicted, and the leaders return', ([hosts, nodes]) => {
  const world = new World({ seed: 1, members: hosts * nodes, hosts, partitions: 256 })
  const first = leadersOf(world)
  const mean = 256 / (hosts * nodes)
  const { atFailover, balanced } = takeoverFactor(hosts, nodes, 256)
  const dead = Array.from({ length: nodes }, (_, i) => 1 + i * hosts)
  world.settle()
  for (const member of dead) world.end(member)
  world.step()
  expect(mostLed(world)).toBeCloseTo(atFailover * mean)
  world.settle()
  expect(mostLed(world)).toBeLessThanOrEqual(Math.round(balanced * mean) + 1)
  expect(balanced).toBeLessThan((1.1 * hosts) / (hosts - 1))
  for (const member of dead) world.start(member)
  world.settle()
  expect(leadersOf(world)).toEqual(first)
})

test('the neighbours of a living member that cannot lead pass leaderships on', () => {
  const world = new World({ seed: 1, members: 10, partitions: 256 })
  world.settle()
  world.refusing.add(4)
  world.settle()
  expect(mostLed(world)).toBeLessThanOrEqual(256 / 9 + 2)
})

test('after a join and after a removal, the preferred leaders lead', () => {
  const world = new World({ seed: 1, members: 7, partitions: 64 })
  for (const change of [
    { type: 'join', node: node(8), life: hex(0) },
    { type: 'leave', member: 3 },
  ] as const) {
    world.change(change)
    world.settle()
    expect(leadersOf(world)).toEqual(preferredLeaders(world.topology.target, world.topology.circle!))
  }
})

test('a member whose disk refuses writes leads nothing while others can, and leads again later', () => {
  const world = new World({ seed: 1, members: 3, partitions: 16 })
  world.settle()
  const ledBy = (member: number) => world.last.filter(({ leader }) => leader === member).length
  world.refusing.add(1)
  world.settle()
  expect(ledBy(1)).toBe(0)
  world.refusing.add(2).add(3)
  world.settle()
  expect(ledBy(1)).toBe(0)
  world.refusing.clear()
  world.settle()
  expect(unevenness(world)).toBeLessThanOrEqual(2)
})

test('one change replaces a dead leader everywhere. The first living member proposes it, later also the second', () => {
  const world = new World({ seed: 1, members: 4, partitions: 16 })
  world.settle()
  world.end(1)
  const propose = (member: number, ms: number) =>
    nextConfigSteps(world.topology, { ...world.view(member), deadForMs: (each) => (each === 1 ? ms : undefined) })
  expect([propose(3, 0), propose(4, 0)]).toEqual([[], []])
  const steps = propose(2, 0)
  expect(propose(3, 500)).toEqual(steps)
  world.change({ type: 'rows', steps })
  expect(world.last.filter(({ leader }) => leader === 1)).toEqual([])
})

test('of two owners, one goes on alone when the other is dead', () => {
  const world = new World({ seed: 1, members: 2, partitions: 4, replicas: 2 })
  world.settle()
  world.end(1)
  world.settle()
  expect(world.last.map(({ owners }) => owners)).toEqual([[2], [2], [2], [2]])
  world.start(1)
  world.settle()
  expect(world.last.map(({ owners }) => owners)).toEqual([
    [1, 2],
    [1, 2],
    [1, 2],
    [1, 2],
  ])
})

test('the second of two nodes only learns, and does not vote. With a third one, all three do', () => {
  const world = new World({ seed: 1, members: 1, partitions: 4 })
  const after = (change: TopologyChange) => {
    world.change(change)
    world.settle()
    const { topology } = world
    return { voters: topology.voters, owners: world.last[0]!.owners, learners: learnersOf(topology, 0, world.view(1)) }
  }
  const three = { voters: [1, 2, 3], owners: [1, 2, 3], learners: [] }
  expect(after({ type: 'join', node: node(2), life: hex(0) })).toEqual({ voters: [1], owners: [1], learners: [2] })
  expect(after({ type: 'join', node: node(3), life: hex(0) })).toEqual(three)
  expect(after({ type: 'drain', member: 1 })).toEqual({ voters: [2], owners: [2], learners: [3] })
  expect(after({ type: 'refill', member: 1 })).toEqual(three)
})

test.each(['leave', 'drain', 'replace'] as const)(
  '%s of a dead member never leaves two owners where three nodes remain',
  async (type) => {
    const faults = fc.array(
      fc.record({
        kind: fc.constantFrom('look', 'look', 'look', 'end', 'start'),
        member: fc.integer({ min: 2, max: 5 }),
      }),
      { maxLength: 30, size: 'max' },
    )
    const sizes = fc.integer({ min: type === 'replace' ? 3 : 4, max: 7 })
    await fc.assert(
      fc.property(fc.nat(), sizes, faults, (seed, members, events) => {
        const world = new World({ seed, members, partitions: 16 })
        world.settle()
        world.end(1)
        world.change(type === 'replace' ? { type, member: 1, node: node(99), life: hex(0) } : { type, member: 1 })
        for (const each of events) happen(world, each)
        for (const member of world.deadSince.keys()) if (member !== 1) world.start(member)
        world.settle()
        expect(world.fewestReplicas).toBe(3)
        expect(world.last.filter(({ owners }) => owners.length !== 3 || owners.includes(1))).toEqual([])
      }),
      { numRuns: rounds(300, 12) },
    )
  },
)

test('on the way to two nodes, no owner goes before the learners have their copies', () => {
  const world = new World({ seed: 1, members: 5, partitions: 32 })
  world.settle()
  for (const member of [3, 4, 5]) world.change({ type: 'leave', member })
  const learners = allLearners(world.topology, world.view(1))
  const steps = [1, 2, 3, 4, 5].flatMap((member) => nextConfigSteps(world.topology, world.view(member)))
  expect(steps.filter(({ partition }) => learners[partition]!.length > 0)).toEqual([])
})

test('one of three nodes that is replaced votes until its successor can', () => {
  const world = new World({ seed: 1, members: 3, partitions: 4 })
  world.change({ type: 'replace', member: 3, node: node(4), life: hex(0) })
  expect(world.topology.voters).toEqual([1, 2, 3])
  world.settle()
  expect(world.topology.voters).toEqual([1, 2, 4])
})

test('only changes in a partition that works can wait for other steps', () => {
  const config: PartitionConfig = { term: 1, leader: 1, owners: [1, 2, 3], settled: true }
  const { topology } = new World({ seed: 1, members: 4, partitions: 1 })
  const waits = (
    configs: PartitionConfig[],
    step: { settled: true } | { leader: number; owners?: number[] },
    dead: number[] = [],
    known: Partial<ConfigPolicyView> = {},
  ) =>
    canWait(
      { ...topology, rows: [configs] },
      {
        self: 1,
        deadForMs: (member) => (dead.includes(member) ? 0 : undefined),
        isSettled: () => true,
        betterLeader: () => undefined,
        hasRestarted: () => false,
        isCaughtUp: () => true,
        refuses: () => false,
        ...known,
      },
      { partition: 0, term: configs.length, ...step },
    )
  const next = { ...config, term: 2, settled: false }
  const four = [1, 2, 3, 4]
  expect(waits([config], { leader: 1, owners: four })).toBe(true)
  expect(waits([config, { ...next, owners: four }], { settled: true })).toBe(true)
  expect(waits([config], { leader: 2 })).toBe(true)
  expect(waits([config, { ...next, leader: 2 }], { settled: true })).toBe(true)
  expect(waits([config], { leader: 2 }, [1])).toBe(false)
  expect(waits([config, { ...next, leader: 2 }], { settled: true }, [1])).toBe(false)
  expect(waits([config, { ...next, leader: 2 }], { leader: 3 })).toBe(false)
  expect(waits([config], { leader: 2 }, [], { refuses: (member) => member === 1 })).toBe(false)
  expect(waits([config], { leader: 1, owners: [1, 2, 3] }, [], { hasRestarted: () => true })).toBe(false)
  expect(waits([{ ...config, owners: four }], { leader: 1, owners: [1, 2, 3] }, [3, 4])).toBe(false)
})

test('planned steps are limited, and hand-overs before a stop have a limit of their own', () => {
  const { topology } = new World({ seed: 1, members: 3, partitions: 16 })
  const rows = topology.rows.map(() => [{ term: 1, leader: 1, owners: [1, 2, 3], settled: true }])
  const steps = (isStopping: boolean, plannedMax: number, leaderTransfersMax?: number) => {
    const view: ConfigPolicyView = {
      self: 1,
      deadForMs: () => undefined,
      isSettled: () => true,
      betterLeader: () => undefined,
      hasRestarted: () => false,
      isCaughtUp: () => true,
      refuses: (member) => isStopping && member === 1,
    }
    return nextConfigSteps({ ...topology, rows }, view, plannedMax, leaderTransfersMax).length
  }
  expect([0, 3, 100].map((plannedMax) => steps(false, plannedMax))).toEqual([0, 3, 10])
  expect(steps(true, 3)).toBe(16)
  expect(steps(true, 3, 5)).toBe(5)
  // A leadership transfer that is already in flight also counts against the limit of 5 transfers.
  rows[0]!.push({ term: 2, leader: 2, owners: [1, 2, 3], settled: false })
  expect(steps(true, 3, 5)).toBe(4)
})

test('an owner stays while too few of the others are level to commit without it', () => {
  const { topology } = new World({ seed: 1, members: 5, partitions: 1 })
  const rows = [[{ term: 1, leader: 1, owners: [1, 2, 3, 4, 5], settled: true }]]
  const replicasAfter = (caughtUp: number[]) =>
    nextConfigSteps(
      { ...topology, rows, target: [[1, 2, 3]] },
      {
        self: 1,
        deadForMs: () => undefined,
        isSettled: () => true,
        betterLeader: () => undefined,
        hasRestarted: () => false,
        isCaughtUp: (_, member) => caughtUp.includes(member),
        refuses: () => false,
      },
    ).flatMap((step) => ('owners' in step ? [step.owners] : []))
  expect(replicasAfter([4, 5])).toEqual([])
  expect(replicasAfter([2, 4, 5])).toEqual([[1, 2, 3, 5]])
})

test.each([
  ['keeps leadership if only a departing replica could take it', [1], [1, 2], false, [{ leader: 1, owners: [1] }]],
  ['keeps leadership if the other desired replica is unfit too', [1, 3], [1, 2, 3], false, [{ owners: [1, 3] }]],
  ['yields to a departing replica if its disk is stalled', [1], [1, 2, 4], true, [{ leader: 2 }]],
  ['yields to a departing replica that can add a desired one', [1, 4], [1, 2], false, [{ leader: 2 }]],
  ['yields to a desired replica', [1, 4], [1, 2, 4], false, [{ leader: 4 }]],
  ['yields if it is departing itself', [3], [1, 2, 3], false, [{ leader: 2 }]],
])('an unfit leader %s', (_, desired, owners, isStalled, expected) => {
  const { topology } = new World({ seed: 1, members: 4, partitions: 1, replicas: 2 })
  const isUnfit = (member: number) => member === 1 || member === 3
  const steps = nextConfigSteps(
    { ...topology, voters: [2], rows: [[{ term: 1, leader: 1, owners, settled: true }]], target: [desired] },
    {
      self: 1,
      deadForMs: () => undefined,
      isSettled: () => true,
      betterLeader: () => undefined,
      hasRestarted: () => false,
      isCaughtUp: () => true,
      refuses: () => false,
      fitness: {
        reasonsOf: (member) => (isUnfit(member) ? ['wrong-clock'] : []),
        isStalled: (member) => isStalled && member === 1,
        isWarming: () => false,
        mayTakeOver: (member) => !isUnfit(member),
        shouldYield: true,
      },
    },
  )
  expect(steps).toMatchObject(expected)
})
