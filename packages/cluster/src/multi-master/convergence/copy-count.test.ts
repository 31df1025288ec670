import { ok } from 'node:assert'
import { rounds, SeededRandom } from '@caskade/engine/testing'
import { expect, test } from 'vitest'
import { gates } from '../../port/protocol.js'
import type { Bucket } from '../../port/topology.js'
import { ReplicaRig } from '../../testing/replica-rig.js'
import { ScriptedPulls } from '../../testing/scripted-pulls.js'
import { defaultBucket, SmallCluster } from '../../testing/small-cluster.js'
import { type CatchUpRequest, CatchUps } from './catch-ups.js'
import { CopyCount, type PartitionWrites } from './copy-count.js'

/** A cluster in which member 1 writes a key, and then counts its copies. */
class Waiter {
  readonly cluster: SmallCluster
  /** The members that answer no poll, like those of an earlier release. */
  readonly silent = new Set<number>()
  /** The members that have fsynced their store while it had the key. */
  readonly synced = new Set<number>()
  /** When each member that has lost power has started again. */
  readonly startedAtMs = new Map<number, number>()
  /** The member that counts. */
  client = 1
  readonly #bucket: Bucket
  #copies!: CopyCount

  constructor(quorums: Partial<Bucket> = {}, protocol: number = gates.bucketWaits.protocol, spares = 0) {
    this.#bucket = { ...defaultBucket, ...quorums }
    const replicas = [1, 2, 3, 4, 5].slice(0, this.#bucket.n)
    // Without hints, only a pull can bring a late replica the write.
    const config = { hintBytesMax: 0 }
    this.cluster = new SmallCluster({ nodes: replicas.length + spares, replicas, buckets: [this.#bucket], config })
    this.cluster.adopt({ ...this.cluster.topology, epoch: 2, protocol })
  }

  /** Writes the key while these members are cut off. */
  write(onDisk: boolean, missing: number[] = [], fields: Partial<PartitionWrites> = {}): this {
    const since = { sinceMs: this.cluster.nowMs, sinceEpoch: this.cluster.topology.epoch }
    this.cluster.isolate(...missing)
    expect(this.cluster.put(1, 'k', 'v').status).toBe('ok')
    this.cluster.run(300)
    const writes = { bucket: 0, partition: 0, copies: this.#bucket.w, ...since, isConfirmed: false, ...fields }
    this.#copies = new CopyCount([writes], onDisk, this.cluster.nodes[this.client]!.repair.lostReplicas)
    return this
  }

  losePower(member: number): void {
    const store = this.cluster.stores[member]!
    store.dropPartition(0)
    store.forgotWrites = true
    this.startedAtMs.set(member, this.cluster.nowMs)
    this.cluster.start(member)
  }

  get holders(): number[] {
    return [...this.cluster.nodes.keys()].filter((member) => member > 0 && this.cluster.stored(member, 'k'))
  }

  /** Polls every 10 ms, and returns the count. */
  wait(ms: number): number {
    const { cluster } = this
    const { routes } = cluster.nodes[this.client]!
    for (let waitedMs = 0; waitedMs < ms; waitedMs += 10) {
      for (const { member, request, onResponse } of this.#copies.polls(routes)) {
        if (this.silent.has(member) || !cluster.link(this.client, member)) continue
        const { catchUps } = cluster.nodes[member]!.repair
        onResponse(catchUps.poll(request, cluster.nowMs - (this.startedAtMs.get(member) ?? 0)), cluster.nowMs)
        const onSynced = catchUps.beginSync()
        if (onSynced !== undefined && cluster.stored(member, 'k')) this.synced.add(member)
        onSynced?.()
      }
      cluster.run(10)
    }
    return this.#copies.count(routes)
  }
}

test.each<[quorums: Partial<Bucket>, missing: number[], dead: number[], inMemory: number, onDisk: number]>([
  [{}, [], [], 3, 3],
  [{}, [3], [], 3, 3],
  [{}, [3], [3], 2, 2],
  [{}, [3], [2], 2, 2],
  [{}, [3], [2, 3], 2, 0],
  [{ w: 3 }, [], [2, 3], 3, 1],
  [{ w: 1, r: 1 }, [2, 3], [], 3, 3],
  [{ w: 1, r: 1 }, [2, 3], [3], 1, 0],
  [{ n: 1, w: 1, r: 1 }, [], [], 1, 1],
  [{ n: 5, w: 3, r: 3 }, [4, 5], [2], 4, 4],
  [{ n: 5, w: 3, r: 3 }, [4, 5], [2, 3], 3, 3],
  [{ n: 5, w: 2, r: 4 }, [3, 4, 5], [4, 5], 2, 0],
])('with %j, a write that %j have missed, and %j dead: %i copies, %i on disk', (quorums, missing, dead, ...counts) => {
  const found = [false, true].map((onDisk) => {
    const waiter = new Waiter(quorums).write(onDisk, missing)
    waiter.cluster.isolate(...dead)
    const count = waiter.wait(400)
    expect(onDisk ? waiter.synced.size : waiter.holders.length).toBeGreaterThanOrEqual(count)
    return count
  })
  expect(found).toEqual(counts)
})

test.each<[string, boolean, Partial<Bucket>, Partial<PartitionWrites>, number]>([
  ['the write quorum', false, {}, {}, 2],
  ['nothing on disk', true, {}, {}, 0],
  ["a write's own quorum", false, {}, { copies: 1 }, 1],
  ['a quorum that was lowered', false, {}, { copies: 3 }, 2],
  ['an earlier confirmation', true, {}, { isConfirmed: true }, 3],
  ['the copies during a change', false, { change: { copiesMin: 1, ownersMin: 2 } as Bucket['change'] }, {}, 1],
  [
    'the replicas from before a change',
    true,
    { change: { copiesMin: 1, ownersMin: 2 } as Bucket['change'] },
    { isConfirmed: true },
    2,
  ],
])('without a poll, the count is %s', (_, onDisk, quorums, fields, count) => {
  expect(new Waiter(quorums).write(onDisk, [], fields).wait(0)).toBe(count)
})

test.each([
  [[2], [3], 3],
  [[1, 2], [3], 0],
])('after a power cut of %j, a write that %j has missed is on %i disks', (cut, missing, count) => {
  const waiter = new Waiter().write(true, missing)
  for (const member of cut) waiter.losePower(member)
  waiter.cluster.isolate()
  expect([waiter.wait(2000), waiter.holders.length]).toEqual([count, count])
})

test.each([
  [[2], [3], 'dead', 3, 3],
  [[2], [1], 'dead', 3, 3],
  [[2], [1, 3], 'dead', 0, 0],
  [[], [1, 3], 'alive', 3, 3],
])('a write that %j has missed, after %j were replaced while %s, is on %i disks', (missing, gone, state, ...counts) => {
  const waiter = new Waiter({}, undefined, 2)
  waiter.client = 2
  waiter.write(true, missing)
  const { cluster } = waiter
  cluster.isolate(...(state === 'dead' ? gone : []))
  const claim = [[1, 2, 3].map((member) => (gone.includes(member) ? 4 + gone.indexOf(member) : member))]
  cluster.adopt({ ...cluster.topology, epoch: 3, changedAt: [3], claim, target: claim })
  const count = waiter.wait(400)
  expect([count, waiter.holders.filter((member) => claim[0]!.includes(member)).length]).toEqual(counts)
})

test('only the replacements after a write count against it', () => {
  const { cluster } = new Waiter({}, undefined, 2)
  const replace = (epoch: number, dead: number, replicas: number[]) => {
    cluster.isolate(dead)
    cluster.adopt({ ...cluster.topology, epoch, changedAt: [epoch], claim: [replicas], target: [replicas] })
  }
  replace(3, 2, [1, 4, 3])
  replace(4, 3, [1, 4, 3])
  replace(5, 3, [1, 4, 5])
  const { lostReplicas } = cluster.nodes[1]!.repair
  expect([2, 3, 4, 5].map((epoch) => lostReplicas.countSince(0, 3, epoch))).toEqual([2, 1, 1, 0])
  expect(lostReplicas.countSince(0, 1, 2)).toBe(0)
})

test('a power cut before the write does not matter', () => {
  const waiter = new Waiter()
  for (const member of [1, 2, 3]) waiter.losePower(member)
  waiter.cluster.run(1000)
  expect(waiter.write(true).wait(200)).toBe(3)
})

test.each([
  [11, [3], [], 2],
  [11, [2, 3], [], 1],
  [11, [2, 3], [3], 0],
  [12, [2, 3], [], 0],
])('with protocol %i, %j answering no poll and %j dead, %i disks are confirmed', (protocol, silent, dead, count) => {
  const waiter = new Waiter({}, protocol).write(true)
  for (const member of silent) waiter.silent.add(member)
  waiter.cluster.isolate(...dead)
  expect(waiter.wait(200)).toBe(count)
})

test('under random faults, no more disks are confirmed than have the write', () => {
  const counts = new Set<number>()
  for (let seed = 1; seed <= rounds(1000, 60); seed++) {
    const random = new SeededRandom(seed)
    const n = random.pick([2, 3, 5])
    const w = 1 + random.below(n)
    const members = Array.from({ length: n }, (_, i) => i + 1)
    const waiter = new Waiter({ n, w, r: 1 + random.below(n) }).write(true, members.slice(w))
    for (let step = 0; step < 8; step++) {
      const lossRate = random.pick([0, 0, 0.3])
      waiter.cluster.isolate(...members.filter((member) => member > 1 && random.chance(0.2)))
      const { link } = waiter.cluster
      waiter.cluster.link = (from, to) => link(from, to) && !random.chance(lossRate)
      const member = random.pick(members)
      if (random.chance(0.2) && !waiter.synced.has(member)) waiter.losePower(member)
      else if (random.chance(0.2) && !waiter.startedAtMs.has(member)) waiter.cluster.crash(member)
      const count = waiter.wait(random.pick([10, 30, 300]))
      ok(count <= waiter.synced.size, `seed ${seed}: ${count} disks confirmed, but ${waiter.synced.size} have it`)
      counts.add(count)
    }
  }
  expect([...counts].sort()).toEqual([0, 1, 2, 3, 4, 5])
})

class Rig extends ReplicaRig {
  readonly pulls = new ScriptedPulls(this)
  readonly catchUps = new CatchUps(this.deps, this.pulls)

  poll(request: Partial<CatchUpRequest> = {}): string {
    const { ticket, sources } = this.catchUps.poll({ onDisk: false, partitions: [[0, 1, 0]], ...request }, 0)
    return `ticket ${ticket}: ${sources.join(' ')}`
  }
}

test('only a pull that began after the ticket counts, and waits share their pulls', () => {
  const rig = new Rig()
  const both = ['wait 0 from 2', 'wait 0 from 3']
  expect([rig.poll(), rig.poll(), rig.poll(), rig.pulls.open]).toEqual([
    ...[1, 2, 3].map((i) => `ticket ${i}: 1`),
    both,
  ])
  rig.pulls.end(true)
  expect([rig.poll({ ticket: 1 }), rig.pulls.open]).toEqual(['ticket 1: 1,2,3', []])
  for (const [isComplete, unverified] of [
    [false, []],
    [true, [2]],
    [true, []],
  ] as const) {
    expect([rig.poll({ ticket: 2 }), rig.pulls.open]).toEqual(['ticket 2: 1', both])
    rig.pulls.end(isComplete, (findings) => unverified.map((member) => findings.unverified.add(member)))
  }
  expect([rig.poll({ ticket: 3 }), rig.poll({ ticket: 9 }), rig.poll()]).toEqual([
    'ticket 3: 1,2,3',
    'ticket 9: 1',
    'ticket 10: 1',
  ])
})

test('only an fsync that began after the pull counts', () => {
  const rig = new Rig()
  const request = { ticket: 1, onDisk: true }
  expect([rig.poll({ ticket: 1 }), rig.catchUps.beginSync(), rig.poll(request)]).toEqual([
    'ticket 1: 1',
    undefined,
    'ticket 1: ',
  ])
  const early = rig.catchUps.beginSync()!
  rig.pulls.end(true)
  early()
  expect(rig.poll(request)).toBe('ticket 1: 1')
  rig.catchUps.beginSync()!()
  expect([rig.poll(request), rig.catchUps.beginSync()]).toEqual(['ticket 1: 1,2,3', undefined])
})

test.each<[string, () => Rig, Partial<CatchUpRequest>?]>([
  ['is no replica', () => new Rig({ self: 4 })],
  ['knows other replicas', () => new Rig(), { partitions: [[0, 2, 0]] }],
  ['lacks the bucket', () => new Rig(), { partitions: [[0, 1, 7]] }],
  [
    'refetches the partition',
    () => {
      const rig = new Rig()
      rig.deps.local.watermarks.incomplete.add(0)
      return rig
    },
  ],
])('a node that %s confirms nothing', (_, create, request) => {
  const rig = create()
  expect([rig.poll(request), rig.pulls.open]).toEqual(['ticket 1: ', []])
})

test('eight pulls from a replica run at once, and none from a dead one', () => {
  const rig = new Rig({ claim: Array(10).fill([1, 2, 3]) })
  rig.verdicts.set(3, 'dead')
  rig.poll({ partitions: Array.from({ length: 10 }, (_, partition) => [partition, 1, 0]) })
  expect(rig.pulls.open).toHaveLength(8)
  rig.pulls.end(true)
  expect(rig.pulls.open).toEqual(['wait 8 from 2', 'wait 9 from 2'])
})
