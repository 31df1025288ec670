import assert from 'node:assert/strict'
import { rounds, SeededRandom } from '@caskade/engine/testing'
import { describe, expect, test } from 'vitest'
import { countLeaders } from '../placement/leader-policy.js'
import { fairShares, groupsBy, hostOf, spreadLimitsOf, zoneOf } from '../placement/quota-policy.js'
import { loadsOf } from '../port/claim.js'
import { defaultSettings, isPlaced, type Topology } from '../port/topology.js'
import { replicaChanges } from '../testing/replica-changes.js'
import { createTopology, type NewNode } from './create-topology.js'
import { initialConfigs } from './partition-config-changes.js'
import { changeTopology, type TopologyChange } from './topology-change.js'
import { decodeTopology, encodeTopology } from './topology-format.js'

/** Maps a node's index to its host and zone. */
type Shape = (index: number) => readonly [host: number, zone: number]

const hex = (n: number) => n.toString(16).padStart(16, '0')
const range = (from: number, to: number) => Array.from({ length: to - from }, (_, i) => from + i)
const unevenHosts = range(0, 30).flatMap((host) => Array<number>([4, 8, 2, 16, 6][host % 5]!).fill(host))
const flat: Shape = (i) => [i, 0]
const eightPerHost: Shape = (i) => [i >> 3, 0]

function nodeOf(shape: Shape, index: number): NewNode {
  const [host, zone] = shape(index)
  return { id: hex(index + 1), host: `h${host}`, zone: `z${zone}`, address: '' }
}

function found(shape: Shape, count: number, { partitions = 1024, replicas = 3 } = {}): Topology {
  const nodes = range(0, count).map((i) => nodeOf(shape, i))
  return createTopology({ nodes, partitions, settings: { ...defaultSettings, replicas }, strong: true })
}

/** Applies the changes together, and completes their moves. */
function changed(topology: Topology, ...changes: TopologyChange[]): Topology {
  const next = changes.reduce((before, change) => {
    const outcome = changeTopology(before, change, hex(before.epoch))
    assert(outcome.status !== 'refused', JSON.stringify(change))
    return outcome.status === 'changed' ? outcome.topology : before
  }, topology)
  const members = next.members.map((each) => (isPlaced(each) ? { ...each, state: 'up' as const } : each))
  return { ...next, members, rows: initialConfigs(next.target, next.circle) }
}

const joinOf = (shape: Shape, index: number): TopologyChange => ({
  type: 'join',
  node: nodeOf(shape, index),
  life: hex(0),
})
const gains = (from: Topology, to: Topology) => replicaChanges(from.target, to.target).flatMap(({ gained }) => gained)
const sharesOf = ({ members, partitions, settings }: Topology) =>
  fairShares(members.filter(isPlaced), partitions, settings.replicas)
const copysets = ({ rows }: Topology) => new Set(rows.map(([config]) => config!.owners.join())).size

/**
 * Adds `count` nodes at once. Checks that the number of moved partition replicas is at most twice the number that the
 * new nodes hold in a balanced placement.
 */
function grown(before: Topology, shape: Shape, count = 1): Topology {
  const indexes = range(before.nextMember - 1, before.nextMember - 1 + count)
  const after = changed(before, ...indexes.map((i) => joinOf(shape, i)))
  const shares = sharesOf(after)
  const least = indexes.reduce((sum, i) => sum + Math.ceil(shares.get(i + 1)!), 0)
  expect(gains(before, after).length, `moves to ${shares.size} nodes`).toBeLessThanOrEqual(2 * least)
  checkReplicas(after)
  return after
}

function checkReplicas(topology: Topology): void {
  const placed = topology.members.filter(isPlaced)
  const byNumber = new Map(placed.map((member) => [member.number, member]))
  const { perHost, perZone } = spreadLimitsOf(placed, topology.settings.replicas)
  for (const numbers of new Map(topology.target.map((replicas) => [replicas.join(), replicas])).values()) {
    const replicas = numbers.map((number) => byNumber.get(number)!)
    assert.equal(new Set(replicas).size, Math.min(topology.settings.replicas, placed.length))
    assert(groupsBy(replicas, hostOf).every(({ length }) => length <= perHost))
    assert(groupsBy(replicas, zoneOf).every(({ length }) => length <= perZone))
  }
  const loads = loadsOf(topology.target)
  for (const [number, share] of sharesOf(topology)) {
    const load = loads.get(number) ?? 0
    const isFair = load >= Math.floor(0.95 * share) && load <= Math.max(1.05 * share, Math.ceil(share))
    assert(isFair, `node ${number} of ${placed.length} has ${load} partitions, and a share of ${share}`)
  }
}

/** Checks that leadership is balanced, and the mean and maximum number of peers that a node replicates with. */
function checkPeers({ rows }: Topology, meanMax: number, most: number): void {
  const links = rows.flatMap(([config]) =>
    config!.owners.filter((replica) => replica !== config!.leader).map((replica) => [replica, config!.leader].sort()),
  )
  const peers = [...loadsOf([...new Map(links.map((link) => [link.join(), link])).values()]).values()]
  expect.soft(Math.max(...peers), `most peers of ${peers.length} nodes`).toBeLessThanOrEqual(most)
  expect
    .soft(peers.reduce((a, b) => a + b) / peers.length, `mean peers of ${peers.length} nodes`)
    .toBeLessThanOrEqual(meanMax)
  const led = [...countLeaders(rows.map(([config]) => config!.leader)).values()]
  expect(led).toHaveLength(peers.length)
  expect(Math.max(...led) - Math.min(...led)).toBeLessThanOrEqual(1)
}

describe.for<[name: string, shape: Shape, twoPeersFrom: number]>([
  ['one node per host', flat, 3],
  ['two zones', (i) => [i, i % 2], 3],
  ['three zones', (i) => [i, i % 3], Number.POSITIVE_INFINITY],
  ['four zones', (i) => [i, i % 4], 7],
  ['eight nodes per host', eightPerHost, 32],
  ['eight nodes per host in three zones', (i) => [i >> 3, (i >> 3) % 3], Number.POSITIVE_INFINITY],
  ['uneven hosts', (i) => [unevenHosts[i]!, 0], 60],
])('3 to 120 nodes, %s', ([, shape, twoPeersFrom]) => {
  test('founded together', () => {
    for (let count = 3; count <= 120; count += count < 12 ? 1 : rounds(1, 9)) {
      const topology = found(shape, count)
      checkReplicas(topology)
      expect.soft(copysets(topology)).toBeLessThanOrEqual(count)
      if (count >= twoPeersFrom) checkPeers(topology, 2, 2)
      // In a small cluster, allow each node to replicate with more other nodes. A host or zone with few nodes may need
      // a replica of every partition, so its nodes share partitions with many others.
      else checkPeers(topology, 4, count < 30 ? count : 8)
    }
  })

  test('joining one by one', () => {
    let topology = found(shape, 3)
    for (let count = 4; count <= 120; count++) {
      topology = grown(topology, shape)
      if (count >= twoPeersFrom) checkPeers(topology, 2, 2)
      else checkPeers(topology, 6.5, 24)
    }
  })
})

test('machines of eight nodes join, and as few sets of machines share a partition as with one node each', () => {
  let topology = grown(found(eightPerHost, 8), eightPerHost, 8)
  for (let machines = 3; machines <= 10; machines++) {
    topology = grown(topology, eightPerHost, 8)
    checkPeers(topology, 2, 2)
  }
  for (const { target } of [topology, found(eightPerHost, 80)])
    expect(
      new Set(
        target.map((owners) =>
          owners
            .map((number) => (number - 1) >> 3)
            .sort()
            .join(),
        ),
      ).size,
    ).toBe(10)
})

test('120 nodes leave one by one', () => {
  const random = new SeededRandom(1)
  for (let before = found(flat, 120), count = 120; count > 3; count--) {
    const member = random.pick(before.members.filter(isPlaced)).number
    const after = changed(before, { type: 'leave', member })
    expect(gains(before, after).length).toBeLessThanOrEqual(2 * loadsOf(before.target).get(member)!)
    checkReplicas(after)
    checkPeers(after, 2, 2)
    before = after
  }
})

test.for([
  [2, 1024, 2],
  [3, 64, 2],
  [3, 16384, 2],
  [4, 256, 4],
  [5, 1024, 4],
] as const)('%i replicas of %i partitions: %i peers', ([replicas, partitions, peers]) => {
  let topology = found(flat, 9, { replicas, partitions })
  for (const count of [1, 1, 3]) {
    topology = grown(topology, flat, count)
    checkPeers(topology, peers, peers)
  }
})

test('random changes keep hosts, zones and loads within their limits', () => {
  // The first three need a chain of more than two transfers.
  for (const seed of [469, 964, 1437, ...range(1, rounds(600, 60) + 1)]) {
    const random = new SeededRandom(seed)
    const [hosts, zones] = [1 + random.below(12), 1 + random.below(5)]
    const shape: Shape = () => [random.below(hosts), random.below(zones)]
    const options = {
      replicas: 1 + random.below(5),
      partitions: random.pick([1, 16, 64, 256]),
    }
    let topology = found(shape, 3 + random.below(30), options)
    for (let step = 0; step < 10; step++) {
      checkReplicas(topology)
      assert.deepEqual(decodeTopology(encodeTopology(topology)).circle, topology.circle)
      const member = random.pick(topology.circle!)
      const joining = { node: nodeOf(shape, topology.nextMember), life: hex(0) }
      const changes: TopologyChange[] = [
        { type: 'join', ...joining },
        { type: 'replace', member, ...joining },
        { type: 'refill', member },
        { type: 'setSettings', settings: { replicas: 1 + random.below(5) } },
      ]
      if (topology.members.filter(isPlaced).length > 3)
        changes.push({ type: 'leave', member }, { type: 'drain', member })
      topology = changed(topology, random.pick(changes))
    }
  }
})

test('a bootstrap plan evens out the loads through a chain of three transfers', () => {
  const places = [
    [4, 2],
    [3, 0],
    [4, 1],
    [1, 2],
    [4, 1],
    [2, 1],
    [4, 1],
    [4, 2],
    [4, 1],
    [1, 0],
    [1, 0],
    [4, 1],
    [2, 2],
    [3, 2],
    [4, 0],
    [0, 1],
  ] as const
  // Node 2 has a share of 4.
  expect(loadsOf(found((i) => places[i]!, places.length, { partitions: 16, replicas: 4 }).target).get(2)).toBe(4)
})

describe.for([10, 40, 120])('one of %i nodes', (count) => {
  const before = found(flat, count)
  const out = changed(before, { type: 'markOut', members: [5], dead: [5], atMs: 1 })
  const replacement: TopologyChange = { type: 'replace', member: 5, node: nodeOf(flat, count), life: hex(0) }

  test('is replaced, and only its successor gets copies', () => {
    const after = changed(before, replacement)
    expect(new Set(gains(before, after))).toEqual(new Set([count + 1]))
    checkPeers(after, 2, 2)
  })

  test('is dead, and at most twelve nodes get its copies', () => {
    expect(gains(before, out)).toHaveLength(loadsOf(before.target).get(5)!)
    expect(new Set(gains(before, out)).size).toBeLessThanOrEqual(12)
    checkPeers(out, 5.5, 10)
  })

  test.for<TopologyChange>([{ type: 'takeBack', members: [5] }, { type: 'leave', member: 5 }, replacement])(
    'is out, and $type restores two peers',
    (change) => {
      const after = changed(out, change)
      checkReplicas(after)
      checkPeers(after, 2, 2)
    },
  )
})

describe('a stored cluster without a copyset ring', () => {
  const all = range(1, 11)
  const triples = all.flatMap((a) => all.flatMap((b) => all.flatMap((c) => (a < b && b < c ? [[a, b, c]] : []))))
  const { circle: _, ...founded } = found(flat, 10)
  const target = founded.target.map((last, partition) =>
    partition < 8 * triples.length ? triples[partition % triples.length]! : last,
  )
  const upgraded: Topology = { ...founded, claim: target, target, rows: initialConfigs(target) }

  test('moves nothing extra for a replacement', () => {
    const replaced = changed(upgraded, { type: 'replace', member: 5, node: nodeOf(flat, 10), life: hex(0) })
    expect(new Set(gains(upgraded, replaced))).toEqual(new Set([11]))
  })

  test('converges within six joins', () => {
    expect(copysets(upgraded)).toBe(120)
    checkPeers(
      range(0, 6).reduce((topology) => grown(topology, flat), upgraded),
      2,
      2,
    )
  })

  test('converges if three nodes in turn are drained and refilled', () => {
    const cycle = (topology: Topology, member: number) =>
      changed(changed(topology, { type: 'drain', member }), { type: 'refill', member })
    checkPeers([1, 2, 3].reduce(cycle, upgraded), 2, 2)
  })
})
