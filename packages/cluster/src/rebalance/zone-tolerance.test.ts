import assert from 'node:assert/strict'
import { rounds, SeededRandom } from '@caskade/engine/testing'
import { expect, test } from 'vitest'
import { createTopology } from '../coordination/create-topology.js'
import { initialConfigs } from '../coordination/partition-config-changes.js'
import { changeTopology, type TopologyChange } from '../coordination/topology-change.js'
import { desiredReplicas } from '../coordination/two-nodes.js'
import { groupsBy, hostOf, zoneOf } from '../placement/quota-policy.js'
import { keepsMajority, type PartitionConfig } from '../port/partition-config.js'
import { defaultSettings, isPlaced, type Member, type Topology } from '../port/topology.js'
import { clusterOverview } from './cluster-overview.js'
import { planRecopy } from './recopy-policy.js'
import { nextReplicaStep } from './replica-step-policy.js'
import { toleratedFailures } from './tolerance-policy.js'

const hex = (n: number) => n.toString(16).padStart(16, '0')
const bucket = { name: 'b', number: 1, n: 3, r: 2, w: 2, resolution: { rule: 'lww' } } as const
const nodeOf = (index: number, zone: number, host: number) => ({
  id: hex(index + 1),
  host: `h${host}`,
  zone: `z${zone}`,
  address: '',
})

function apply(topology: Topology, change: TopologyChange): Topology {
  const outcome = changeTopology(topology, change, hex(topology.epoch))
  assert(outcome.status !== 'refused', JSON.stringify(outcome))
  return outcome.status === 'changed' ? outcome.topology : topology
}

/**
 * Returns the topology with all replica moves completed. It ends with a no-op settings change, which promotes the
 * joining members and updates the voters.
 */
function settled(topology: Topology): Topology {
  const rows = initialConfigs(desiredReplicas(topology)).map(([config]) => [{ ...config!, settled: true }])
  return apply({ ...topology, rows }, { type: 'setSettings', settings: {} })
}

/** Returns the cluster overview, adding a bucket with three replicas if the cluster is large enough. */
function overviewOf(topology: Topology) {
  const hasBucket = topology.target[0]!.length >= 3
  const shown = hasBucket ? { ...topology, buckets: [bucket] } : topology
  return { hasBucket, ...clusterOverview(shown, 1, { deadForMs: () => undefined }, () => true) }
}

function survives({ voters, rows, claim }: Topology, hasBucket: boolean, lost: number[]): boolean {
  const quorums = [
    voters,
    ...rows.map(([config]) => config!.owners),
    ...(hasBucket ? claim.map((each) => each.slice(0, 3)) : []),
  ]
  return quorums.every((members) => keepsMajority(members, lost))
}

/** Returns the member numbers of every combination of `count` groups. */
const unions = (groups: Member[][], count: number): number[][] =>
  count === 0
    ? [[]]
    : groups.flatMap((group, i) =>
        unions(groups.slice(i + 1), count - 1).map((rest) => [...group.map(({ number }) => number), ...rest]),
      )

function check(topology: Topology): void {
  const { hasBucket, spareNodes, spareMachines, spareZones } = overviewOf(topology)
  const placed = topology.members.filter(isPlaced)
  const [machines, zones] = [groupsBy(placed, hostOf), groupsBy(placed, zoneOf)]
  for (const [groups, tolerated] of [
    [placed.map((member) => [member]), spareNodes],
    [machines, spareMachines],
    [zones, spareZones],
  ] as [Member[][], number][]) {
    assert(
      unions(groups, tolerated).every((lost) => survives(topology, hasBucket, lost)),
      'status promises too much',
    )
    if (groups.length <= 12)
      assert(
        !unions(groups, tolerated + 1).every((lost) => survives(topology, hasBucket, lost)),
        'status promises too little',
      )
  }
  const { replicas } = topology.settings
  // Five replicas survive the loss of a zone only if they fit with at most two per zone.
  const capacity = zones.reduce((sum, zone) => sum + Math.min(2, groupsBy(zone, hostOf).length), 0)
  if (zones.length >= 3 && (replicas === 3 || (replicas === 5 && capacity >= 5)))
    assert(spareZones > 0, 'a zone is needed')
  if (machines.length >= 3 && replicas === 3) assert(spareMachines > 0, 'a machine is needed')
}

test.for(Array.from({ length: rounds(30, 6) }, (_, i) => i + 1))(
  'status is true, and any zone may fail, after joins, drains and removals in random order: seed %i',
  (seed) => {
    const random = new SeededRandom(seed)
    const [size, zones, hosts] = [
      seed === 1 ? 40 : random.between(3, 41),
      random.between(3, 6),
      random.pick([1, 3, 99]),
    ]
    // Half of the clusters grow one zone after the other.
    const isSorted = random.chance(0.5)
    const draw = (index: number) =>
      nodeOf(
        index,
        isSorted ? Math.min(Math.floor((index * zones) / size), zones - 1) : random.below(zones),
        random.below(hosts),
      )
    const settings = { ...defaultSettings, replicas: random.pick([3, 3, 5]) }
    let topology = createTopology({ nodes: [draw(0)], partitions: 16, settings, strong: true })
    for (let joined = 1; joined < size;) {
      const placed = topology.members.filter(isPlaced)
      const drained = topology.members.find(({ state }) => state === 'drained')
      const member = random.pick(placed).number
      const others: TopologyChange[] = [
        { type: 'drain', member },
        { type: 'remove', member },
        { type: 'refill', member: drained?.number ?? member },
        { type: 'setSettings', settings: { replicas: random.pick([1, 3, 3, 5]) } },
      ]
      const isJoin = placed.length < 4 || random.chance(0.7)
      topology = settled(
        apply(topology, isJoin ? { type: 'join', node: draw(joined++), life: hex(0) } : random.pick(others)),
      )
      check(topology)
    }
  },
)

test('a cluster whose voters crowd one zone spreads them with its next change, also while a member is out', () => {
  const nodes = [0, 0, 0, 0, 1, 1, 2, 2].map((zone, i) => nodeOf(i, zone, i))
  const crowded = {
    ...settled(createTopology({ nodes, partitions: 16, strong: true })),
    voters: [1, 2, 3, 5, 7],
  }
  expect(overviewOf(crowded).spareZones).toBe(0)
  expect(overviewOf(settled(crowded)).spareZones).toBe(1)
  const members = crowded.members.map((each) => (each.number === 4 ? { ...each, state: 'out' as const } : each))
  expect(settled({ ...crowded, members }).voters).toEqual([1, 2, 5, 6, 7])
})

test('while owners change, no zone has more than half of them', () => {
  const random = new SeededRandom(1)
  const members = Array.from({ length: 12 }, (_, i) => ({ ...nodeOf(i, i % 3, i), number: i + 1 }) as Member)
  const drawReplicas = () => {
    const [count, first] = [random.pick([3, 5]), random.below(12)]
    const positions = [0, 1, 2].map(() => random.below(4))
    return Array.from({ length: count }, (_, i) => {
      const zone = (first + i) % 3
      return 1 + zone + 3 * ((positions[zone]! + Math.floor(i / 3)) % 4)
    })
  }
  for (let round = 0; round < 500; round++) {
    let owners = drawReplicas()
    const target = drawReplicas()
    while (owners.length !== target.length || owners.some((replica) => !target.includes(replica))) {
      const { add, remove } = nextReplicaStep(
        { leader: owners[0]!, owners } as unknown as PartitionConfig,
        target,
        members,
        () => true,
      )!
      owners = add === undefined ? owners.filter((replica) => replica !== remove) : [...owners, add]
      for (const zone of [0, 1, 2])
        assert(
          2 * owners.filter((replica) => (replica - 1) % 3 === zone).length <= owners.length,
          `${owners} to ${target}`,
        )
    }
  }
})

test('a broken link needs a relay that survives, and a node that catches up is no spare', () => {
  const tolerated = { nodes: 1, machines: 1, zones: 1 }
  const membersIn = (zones: string) =>
    [...zones].map((zone, i) => ({
      node: i + 1,
      host: `h${i}`,
      zone,
      state: 'alive' as const,
      brokenLinks: i === 0 ? [{ node: 2 }] : [],
    }))
  expect(toleratedFailures(tolerated, membersIn('abc'))).toEqual({ nodes: 0, machines: 0, zones: 0 })
  expect(toleratedFailures(tolerated, membersIn('abcc'))).toEqual({ nodes: 1, machines: 1, zones: 0 })
  expect(toleratedFailures(tolerated, membersIn('abca'))).toEqual(tolerated)
  const behind = membersIn('abcabc').map((each) => ({ ...each, partitionsBehind: Number(each.zone === 'a') }))
  expect(toleratedFailures({ nodes: 2, machines: 2, zones: 2 }, behind)).toEqual({ nodes: 0, machines: 0, zones: 1 })
})

test.for([
  [3, 3],
  [5, 4],
])('with %i replicas, new copies are made while up to %i of ten machines are away', ([replicas, most]) => {
  const nodes = Array.from({ length: 10 }, (_, i) => nodeOf(i, 0, i))
  const settings = { ...defaultSettings, replicas: replicas! }
  const topology = createTopology({ nodes, partitions: 16, settings, strong: true })
  const isHeld = (count: number) => {
    const dead = [10, 9, 8, 7, 6].slice(0, count)
    const { statuses } = planRecopy(topology, { self: 1, dead, reports: new Map(), wallMs: 0, diskShareMax: 1 })
    return statuses[0]!.brake === 'many-away'
  }
  expect([isHeld(most!), isHeld(most! + 1)]).toEqual([false, true])
})
