import { hasWantedOwners } from '@caskade/cluster/internal/changes'
import type { TopologyChange } from '@caskade/cluster/testing'
import { ciCases } from '@caskade/engine/testing'
import { expect, onTestFinished, test } from 'vitest'
import { caskadeCluster, partitions } from '../clusters/caskade-cluster.js'
import type { Plan } from '../plans/plan.js'
import { movingPlan, withShortages } from '../plans/space-plans.js'
import { drawPlan } from '../plans/swarm-policy.js'
import { simulationRun } from '../simulation-run.js'
import { SizedDisk } from '../world/sized-disk.js'
import { Trace } from '../world/trace.js'
import { modelDisk, World } from '../world/world.js'
import { probeWrites } from '../world/write-probe.js'

interface Layout {
  readonly nodes: number
  readonly replicas: number
  /** The bucket's number of replicas. */
  readonly n: number
  /** Strong partitions are copied as snapshots or, if they have few entries, as journals. */
  readonly data: 'snapshots' | 'journals' | 'bucket'
  readonly recopyAfterMs?: number
}

/** Each partition has about this much data. */
const partitionBytes = 24_000
const quorumsFor = (n: number) => ({ n, r: (n >> 1) + 1, w: (n >> 1) + 1 })

async function loadedCluster({ n, data, ...layout }: Layout) {
  const drawn = drawPlan({ seed: 4, nodes: layout.nodes, strong: true, faults: [] })
  const buckets = [{ name: 'b', rule: 'lww', ...quorumsFor(n) } as const]
  const locations = Array.from({ length: 9 }, (_, i) => ({ host: `host${i}`, zone: '' }))
  const plan: Plan = { ...drawn, ...layout, buckets, locations, strong: { owners: layout.replicas, config: {} } }
  const times = { latencyMs: [1, 3], syncMs: [1, 3] } as const
  const parts = { makeDisk: modelDisk, trace: new Trace(undefined), ...caskadeCluster(plan) }
  const world = new World({ seed: plan.seed, ...times, ...parts })
  const disks: SizedDisk[] = []
  const addNode = () => {
    const node = world.addNode()
    disks.push(new SizedDisk(world, node))
    node.start()
  }
  for (let i = 0; i < layout.nodes; i++) addNode()
  onTestFinished(() => expect(world.failures).toEqual([]))
  const advance = (ms: number, isDone?: () => boolean) => world.run(world.nowMs + ms, isDone)
  await advance(3000)

  const first = world.nodes[0]!
  const perPartition = data === 'journals' ? 3 : 24
  const value = 'v'.repeat(partitionBytes / perPartition)
  /** Writes or reads all records, and returns how many of the replies are right. */
  async function useRecords(writes: boolean): Promise<number> {
    let [left, right] = [0, 0]
    const count = (isRight: boolean) => {
      left--
      right += Number(isRight)
    }
    for (let i = 0; i < partitions * perPartition; i++, left++) {
      if (data === 'bucket') {
        const request = { bucket: 'b', key: Buffer.from(`key${i}`), deadlineMs: first.monotonicMs(5000) }
        first.request(
          (id) =>
            writes ? { ...request, id, type: 'put', value: Buffer.from(value) } : { ...request, id, type: 'get' },
          (result) => count(result?.status === 'ok'),
        )
      } else {
        const command = writes ? { kind: 'set', value } : { kind: 'get' }
        const sent = JSON.stringify({ key: `${String.fromCharCode(i % partitions)}key${i}`, command })
        first.command(i % partitions, Buffer.from(sent, 'latin1'), writes, 5000, (outcome, reply) =>
          count(outcome === 'ok' && (writes || Buffer.from(reply!).includes(value))),
        )
      }
    }
    await advance(6000, () => left === 0)
    return right
  }
  async function expectWritable(): Promise<void> {
    let down: string[] | undefined
    probeWrites(world, [first], 3000, (names) => {
      down = names
    })
    await advance(5000, () => down !== undefined)
    expect(down).toEqual([])
  }
  const records = await useRecords(true)
  expect(records).toBe(partitions * perPartition)
  await expectWritable()
  await advance(500)
  const pausedNodes = () =>
    world.nodes.flatMap(({ process }) =>
      process ? [(process.overview?.pausedCopies ?? []).map(({ node }) => node)] : [],
    )
  let changes = 0
  return {
    world,
    disks,
    addNode,
    advance,
    async change(change: TopologyChange): Promise<void> {
      const seen = world.change(0, change, `${++changes}`.padStart(16, 'a'), 5000)
      await advance(5000, () => seen.outcome === 'ok')
      expect(seen.outcome).toBe('ok')
    },
    /** Expects that exactly these members have paused, that all nodes know it, and that clients are not affected. */
    async expectPaused(members: number[]): Promise<void> {
      await advance(12_000)
      for (const known of pausedNodes()) expect(known).toEqual(members)
      expect(hasWantedOwners(world.topology!)).toBe(false)
      await expectWritable()
      expect(disks.filter(({ wasFull }) => wasFull)).toHaveLength(0)
    },
    async expectFinished(): Promise<void> {
      await advance(30_000, () => hasWantedOwners(world.topology!))
      await advance(4000)
      expect([hasWantedOwners(world.topology!), pausedNodes().flat()]).toEqual([true, []])
      expect(await useRecords(false)).toBe(records)
      await expectWritable()
      expect(disks.filter(({ wasFull }) => wasFull)).toHaveLength(0)
    },
  }
}

const factor = (replicas: number): TopologyChange => ({ type: 'setSettings', settings: { replicas } })
const bucketN = (n: number): TopologyChange => ({ type: 'alterBucket', name: 'b', options: quorumsFor(n) })
const [drain, undrain] = [{ type: 'drain', member: 4 } as const, { type: 'refill', member: 4 } as const]

const moves: [name: string, layout: Layout, change: TopologyChange, back: TopologyChange, paused: number[]][] = [
  [
    'a higher factor, by snapshots',
    { nodes: 3, replicas: 1, n: 1, data: 'snapshots' },
    factor(3),
    factor(1),
    [1, 2, 3],
  ],
  ['a higher factor, by journals', { nodes: 3, replicas: 1, n: 1, data: 'journals' }, factor(3), factor(1), [1, 2, 3]],
  ['a higher n', { nodes: 3, replicas: 3, n: 1, data: 'bucket' }, bucketN(3), bucketN(1), [1, 2, 3]],
  ['a drain of strong partitions', { nodes: 4, replicas: 3, n: 3, data: 'snapshots' }, drain, undrain, [1, 2, 3]],
  ['a drain of a bucket', { nodes: 4, replicas: 3, n: 3, data: 'bucket' }, drain, undrain, [1, 2, 3]],
]

test.for(moves)('%s pauses before the disks fill, and resumes after a restart once there is space', async (move) => {
  const [, layout, change, , paused] = move
  const cluster = await loadedCluster(layout)
  for (const disk of cluster.disks) disk.leave(40_000)
  await cluster.change(change)
  await cluster.expectPaused(paused)
  cluster.world.nodes[1]!.stop()
  cluster.world.nodes[1]!.start()
  await cluster.expectPaused(paused)
  for (const disk of cluster.disks) disk.enlarge()
  await cluster.expectFinished()
  expect(cluster.world.events['copies-resumed']).toBeGreaterThanOrEqual(paused.length)
})

test.for(moves)('taking back %s ends the pause, and frees the partial copies', async (move) => {
  const [, layout, change, back, paused] = move
  const cluster = await loadedCluster(layout)
  const usedBytes = () => cluster.disks.reduce((sum, disk) => sum + disk.usedBytes, 0)
  const before = usedBytes()
  for (const disk of cluster.disks) disk.leave(40_000)
  await cluster.change(change)
  await cluster.expectPaused(paused)
  await cluster.change(back)
  await cluster.expectFinished()
  expect(usedBytes() - before).toBeLessThan(5000)
})

const kinds = ['snapshots', 'bucket'] as const

test.for(kinds)('a node that joins with too small a disk pauses until it is removed: %s', async (data) => {
  const cluster = await loadedCluster({ nodes: 3, replicas: 3, n: 3, data })
  cluster.addNode()
  cluster.disks[3]!.leave(100_000)
  await cluster.expectPaused([4])
  await cluster.change({ type: 'remove', member: 4 })
  await cluster.expectFinished()
})

test.for(kinds)('re-replication and the removal of a dead node pause, and finish later: %s', async (data) => {
  const cluster = await loadedCluster({ nodes: 4, replicas: 3, n: 3, data, recopyAfterMs: 2000 })
  for (const disk of cluster.disks) disk.leave(40_000)
  cluster.world.nodes[3]!.stop()
  await cluster.advance(15_000, () => cluster.world.topology!.members[3]!.state === 'out')
  await cluster.expectPaused([1, 2, 3])
  await cluster.change({ type: 'remove', member: 4 })
  await cluster.expectPaused([1, 2, 3])
  for (const disk of cluster.disks) disk.enlarge()
  await cluster.expectFinished()
})

test.for(kinds)('a cluster without headroom can change quorums and grow: %s', async (data) => {
  const cluster = await loadedCluster({ nodes: 3, replicas: 3, n: 3, data })
  for (const disk of cluster.disks) disk.leave(-40_000)
  await cluster.change({ type: 'alterBucket', name: 'b', options: { r: 3 } })
  await cluster.expectFinished()
  cluster.addNode()
  await cluster.advance(5000, () => cluster.world.topology!.members.length === 4)
  await cluster.expectFinished()
  expect(cluster.world.topology!.members[3]!.state).toBe('up')
  expect(cluster.world.events['copies-paused']).toBeUndefined()
})

test('moves to a paused node do not hold up the moves to other nodes', async () => {
  const cluster = await loadedCluster({ nodes: 4, replicas: 1, n: 1, data: 'bucket' })
  await cluster.change({ type: 'setSettings', settings: { movesMax: 1 } })
  cluster.disks[0]!.leave(-40_000)
  await cluster.change(drain)
  await cluster.expectPaused([1])
  await cluster.advance(20_000)
  const { claim, target } = cluster.world.topology!
  expect(new Set(target.filter((_, partition) => claim[partition]!.includes(4)).flat())).toEqual(new Set([1]))
})

test('the second node of two catches up after a restart, even without headroom', async () => {
  const cluster = await loadedCluster({ nodes: 1, replicas: 3, n: 1, data: 'snapshots' })
  cluster.addNode()
  await cluster.advance(5000)
  await cluster.expectFinished()
  cluster.disks[1]!.leave(-40_000)
  cluster.world.nodes[1]!.stop()
  cluster.world.nodes[1]!.start()
  await cluster.expectFinished()
  expect(cluster.world.events['copies-paused']).toBeUndefined()
})

test.for(ciCases([2, 3, 4, 5, 6], 0))('pauses at random times lose nothing: seed %i', async (seed) => {
  const plan = movingPlan(seed)
  const prepare = (world: World) => withShortages(world, plan)
  const { violations, counts } = await simulationRun(plan, { cluster: caskadeCluster, prepare })
  expect(violations).toEqual([])
  expect(counts['event.copies-paused']).toBeGreaterThan(0)
})
