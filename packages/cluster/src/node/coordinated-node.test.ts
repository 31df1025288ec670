import { expect, test } from 'vitest'
import { lww } from '../port/resolution.js'
import { Command } from '../strong/commands/command.js'
import { CoordinatedCluster } from '../testing/coordinated-cluster.js'
import { ModelReplicaStore } from '../testing/model-replica-store.js'
import { idOf } from '../testing/small-cluster.js'

const bucket = (name: string) =>
  ({ type: 'createBucket', name, options: { n: 3, r: 2, w: 2, resolution: lww } }) as const

test('a topology change made through one node reaches all nodes and survives their restart', () => {
  const cluster = new CoordinatedCluster(5)
  expect(cluster.change(4, bucket('b'))).toEqual({ status: 'ok', epoch: 2 })
  cluster.run(500)
  for (let node = 1; node <= 5; node++) expect(cluster.node(node).topology!.epoch).toBe(2)
  for (let node = 1; node <= 5; node++) {
    cluster.crash(node)
    cluster.start(node)
    expect(cluster.node(node).topology!.buckets.map(({ name }) => name)).toEqual(['b'])
  }
  expect(cluster.change(1, bucket('c'))).toEqual({ status: 'ok', epoch: 3 })
  expect(cluster.change(2, bucket('c'))).toMatchObject({ status: 'error', code: 'CASKADE_BUCKET_EXISTS' })
})

test('a minority cannot change the topology and answers CASKADE_UNAVAILABLE', () => {
  const cluster = new CoordinatedCluster(5)
  cluster.run(100)
  cluster.link = (a, b) => a <= 2 === b <= 2
  expect(cluster.change(1, bucket('left'))).toMatchObject({ status: 'error', code: 'CASKADE_UNAVAILABLE' })
  expect(cluster.change(3, bucket('right'))).toMatchObject({ status: 'ok' })
  cluster.link = () => true
  cluster.run(3000)
  expect(cluster.node(1).topology!.buckets.map(({ name }) => name)).toEqual(['right'])
})

test('a new node joins through a seed, and refuses requests until it is a member', () => {
  const cluster = new CoordinatedCluster(3)
  cluster.start(4)
  const request = { type: 'get', id: 1, bucket: 'b', key: Uint8Array.of(1), deadlineMs: 9999 } as const
  cluster.node(4).request(request, { monotonicMs: cluster.nowMs, wallMs: 0 })
  expect(cluster.results.get(1)).toMatchObject({ status: 'error', code: 'CASKADE_UNAVAILABLE' })
  cluster.run(3000)
  expect(cluster.node(4).topology!.members[3]).toMatchObject({ number: 4, id: idOf(4), incarnation: 1 })
  expect(cluster.node(1).topology!.members).toHaveLength(4)
  // After a restart, the node is still the same member.
  cluster.crash(4)
  cluster.start(4)
  cluster.run(3000)
  expect(cluster.node(4).topology!.members).toHaveLength(4)
  expect(cluster.change(4, bucket('b'))).toMatchObject({ status: 'ok' })
})

test('a node that crashes at any time while it joins ends up as exactly one member', () => {
  for (let crashAfterMs = 1; crashAfterMs < 40; crashAfterMs += 3) {
    const cluster = new CoordinatedCluster(3)
    cluster.start(4)
    cluster.run(900)
    cluster.store(4).slow = true
    cluster.run(crashAfterMs)
    cluster.crash(4)
    cluster.start(4)
    cluster.run(5000)
    const members = cluster.node(1).topology!.members.filter(({ id }) => id === idOf(4))
    expect(members).toHaveLength(1)
    expect(cluster.node(4).topology?.epoch).toBe(cluster.node(1).topology!.epoch)
  }
})

test('a node that lost its data joins as a new member with the next incarnation', () => {
  const cluster = new CoordinatedCluster(4)
  cluster.run(1000)
  cluster.crash(2)
  cluster.start(2, { store: new ModelReplicaStore() })
  cluster.run(5000)
  const { members, voters } = cluster.node(3).topology!
  expect(members.filter(({ id }) => id === idOf(2))).toMatchObject([
    { number: 2, incarnation: 1, state: 'removed' },
    { number: 5, incarnation: 2, state: 'up' },
  ])
  expect(voters).not.toContain(2)
  expect(cluster.change(2, bucket('b'))).toMatchObject({ status: 'ok' })
})

test('a node that was removed from the cluster while it was down stops after its start', () => {
  const cluster = new CoordinatedCluster(4)
  cluster.run(1000)
  const old = cluster.store(2)
  cluster.crash(2)
  cluster.start(2, { store: new ModelReplicaStore() })
  cluster.run(5000)
  cluster.crash(2)
  // The node starts on the disk of its first incarnation.
  cluster.start(2, { store: old })
  cluster.run(5000)
  expect(cluster.node(2).halted).toBe('removed')
})

test('a node that restarts with another address updates it in the topology', () => {
  const cluster = new CoordinatedCluster(3)
  cluster.run(1000)
  cluster.crash(2)
  cluster.start(2, { address: 'elsewhere' })
  cluster.run(3000)
  expect(cluster.node(1).topology!.members[1]!.address).toBe('elsewhere')
  expect(cluster.node(3).addressOf(idOf(2))).toBe('elsewhere')
})

test('a node refuses to start on the disk of another node', () => {
  const cluster = new CoordinatedCluster(3)
  expect(() => cluster.start(4, { store: cluster.store(1) })).toThrow(/this data directory belongs to node/)
})

test('all other nodes find out that a node is dead', () => {
  const cluster = new CoordinatedCluster(5)
  cluster.run(5000)
  cluster.crash(3)
  cluster.run(60_000)
  expect(cluster.events.filter((event) => event.includes('verdict') && event.includes('dead')).length).toBe(4)
})

test('two nodes that join an empty cluster own all strong partitions within a second, and vote', () => {
  const cluster = new CoordinatedCluster(1, { partitions: 128, strong: true })
  cluster.run(500)
  cluster.start(2)
  cluster.start(3)
  cluster.run(1000)
  const { voters, rows } = cluster.node(1).topology!
  expect(voters).toEqual([1, 2, 3])
  for (const [config, ...others] of rows) {
    expect(config!.owners).toEqual([1, 2, 3])
    expect(others.every(({ owners }) => owners.length === 3)).toBe(true)
  }
})

/** Sends a write to a partition that node 3 leads, and returns the outcomes reported within a second. */
function writeAtLeader3(cluster: CoordinatedCluster, from: number, meanwhile = () => {}) {
  const partition = cluster.node(from).topology!.rows.findIndex((configs) => configs.at(-1)!.leader === 3)
  expect(partition).not.toBe(-1)
  const outcomes: string[] = []
  const asker = { answered: (_: number, outcome: string) => outcomes.push(outcome) }
  const now = { monotonicMs: cluster.nowMs, wallMs: 1_700_000_000_000 + cluster.nowMs }
  cluster.node(from).strong!.submit(new Command(asker, 0, partition, new Uint8Array(), true, cluster.nowMs + 5000), now)
  cluster.node(from).tick(now)
  meanwhile()
  cluster.run(1000)
  return outcomes
}

test('a command of a new member is answered by a leader that has not heard of the member yet', () => {
  const cluster = new CoordinatedCluster(3, { strong: true })
  cluster.run(3000)
  cluster.link = (_, to) => to !== 3
  cluster.start(4)
  cluster.run(1500, () => cluster.node(4).strong !== undefined)
  expect(cluster.node(3).topology!.members).toHaveLength(3)
  cluster.link = () => true
  expect(writeAtLeader3(cluster, 4)).toEqual(['ok'])
})

test('a command is answered that reaches its leader between its start and its first turn', () => {
  const cluster = new CoordinatedCluster(3, { strong: true })
  cluster.run(3000)
  const restart = () => {
    cluster.nowMs++
    cluster.crash(3)
    cluster.start(3)
  }
  expect(writeAtLeader3(cluster, 1, restart)).toEqual(['ok'])
})
