import { describe, expect, test } from 'vitest'
import { keyOf, ReplicaRig, type RigOptions, sortedNames } from '../../testing/replica-rig.js'
import { defaultBucket, idOf, siblingsBucket } from '../../testing/small-cluster.js'
import { recordOf } from '../../testing/test-records.js'
import { messageType } from '../../wire/message-type.js'
import { epochOfActor } from '../causality/actor.js'
import { leafOfKey } from '../replication/stored-key.js'
import { CollectableTimes } from './collectable-times.js'
import { HashTree } from './hash-tree.js'
import { PartitionDrop } from './partition-drop.js'
import { PartitionHandoff } from './partition-handoff.js'
import { Repair } from './repair.js'
import { decodeRepairReport, encodePullRequest } from './repair-format.js'
import { TombstoneCollection } from './tombstone-collection.js'

const [x, both] = ['A1 | A1=x@10', 'A1 B1 | A1=x@10 B1=y@20']
const deletedAt = (ms: number) => `A1 | A1-@${ms}`
const [a, b, c, d, e] = sortedNames(5) as [string, string, string, string, string]
const never = Number.POSITIVE_INFINITY
const short = { config: { pageRecordsMax: 2 } }

test('each leaf is due once, from the earliest time of its records', () => {
  const times = new CollectableTimes()
  const [first, second] = [a, b].map((name) => leafOfKey(keyOf(name)))
  for (const [name, record] of [
    [a, deletedAt(7)],
    [a, deletedAt(5)],
    [a, deletedAt(9)],
    [b, deletedAt(6)],
    [c, both],
  ])
    times.add(keyOf(name!), recordOf(record!))
  expect([4, 5, 1e9, 1e9].map((ms) => times.takeDue(ms))).toEqual([[], [first], [second], []])
  expect(times.markAllDue().takeDue(0)).toHaveLength(4096)
})

describe('the trees of a partition', () => {
  test('are built a page per turn, count each change once, and are kept apart by n', () => {
    const rig = new ReplicaRig({ ...short, buckets: [{ ...defaultBucket, n: 2 }, siblingsBucket] })
    rig.put({ [a]: x, [b]: x, [c]: x, [d]: x }).put({ [e]: x }, { ...siblingsBucket, number: 9 })
    const { trees, deps } = rig
    expect([trees.of(0), trees.isBuilding]).toEqual([undefined, true])
    for (const name of [b, c]) deps.local.applyWrite(0, keyOf(name), recordOf(both), siblingsBucket)
    expect([0, 1].map(() => trees.build() ?? trees.isBuilding)).toEqual([true, false])
    deps.local.purge(0, keyOf(d), recordOf(x))
    const expected = new HashTree()
    for (const [name, record] of [
      [a, x],
      [b, both],
      [c, both],
    ])
      expected.toggle(keyOf(name!), recordOf(record!))
    expect([trees.of(0)!.of(3).hashesOf(0, [0]), trees.of(0)!.of(2).isEmpty]).toEqual([expected.hashesOf(0, [0]), true])
  })

  test('wait for the store to sort', () => {
    const { trees, store } = new ReplicaRig()
    store.sortStepsLeft = 5
    expect([trees.prepareScan(), trees.isBuilding, trees.of(0)]).toEqual([false, true, undefined])
    expect([[0, 1, 2].map(() => trees.build() ?? trees.isBuilding), store.blockingScans]).toEqual([
      [true, true, false],
      0,
    ])
  })

  test('are not built again after a read error, until they are discarded', () => {
    const rig = new ReplicaRig().put({ [a]: x })
    const { trees, store } = rig
    trees.of(0)
    store.corrupt(0, keyOf(a))
    trees.rebuild(0)
    rig.put({ [a]: x })
    trees.rebuild(0)
    expect([trees.of(0), [...trees.unreadable], trees.isBuilding]).toEqual([undefined, [0], false])
    trees.discard(0)
    expect([trees.of(0)?.isReady, trees.unreadable.size]).toEqual([true, 0])
  })

  test.each([
    [[defaultBucket, { ...siblingsBucket, w: 3 }], true],
    [[defaultBucket, { ...siblingsBucket, n: 2 }], false],
    [[defaultBucket, siblingsBucket, { ...siblingsBucket, number: 2 }], false],
  ])('survive a topology only if no bucket has a new n: %#', (buckets, isKept) => {
    const rig = new ReplicaRig({ ...short, claim: [[1], [1]] }).put({ [a]: x, [b]: x }, siblingsBucket, 1)
    const [tree] = [0, 1].map((partition) => rig.trees.of(partition))
    rig.adopt({ buckets })
    rig.trees.adopt(rig.deps.routes)
    expect([rig.trees.isBuilding, rig.trees.of(0) === tree]).toEqual([isKept, isKept])
  })
})

describe('tombstone collection', () => {
  function collect(rig: ReplicaRig, repairedMs: number): number {
    const collection = new TombstoneCollection(rig.deps, rig.trees)
    rig.watermarks.repairedMs[0] = repairedMs
    for (let steps = 0; steps === 0 || collection.cursors.size > 0; steps++) {
      expect(steps).toBeLessThan(50)
      collection.schedule(0)
      collection.step()
      if (rig.trees.isBuilding) rig.trees.build()
    }
    return collection.collected
  }

  test.each([1, 2, 100])(
    'with pages of %i purges exactly what is due in all buckets, and the rest later',
    (pageRecordsMax) => {
      const kept = { [b]: 'A1 B1 | A1-@5 B1=y@6', [d]: deletedAt(11) }
      const rig = new ReplicaRig({ config: { pageRecordsMax } })
      rig.put({ ...kept, [a]: deletedAt(10), [c]: 'A1 B1 | A1-@5 B1=y@6~10', [e]: deletedAt(1) })
      rig.put({ [a]: deletedAt(11), [e]: deletedAt(10) }, defaultBucket)
      expect([collect(rig, 10), rig.stored(), rig.stored(defaultBucket)]).toEqual([4, kept, { [a]: deletedAt(11) }])
      expect([collect(rig, 11), Object.keys(rig.stored()), rig.stored(defaultBucket)]).toEqual([2, [b], {}])
      rig.store.scanned = 0
      expect([collect(rig, 12), rig.store.scanned]).toEqual([0, 0])
    },
  )

  test('reads on within a leaf that fills several pages, and skips the leaves in between', () => {
    const rig = new ReplicaRig(short)
    const records = [x, x, x, deletedAt(1), x, x, x, x, x, deletedAt(1)]
    for (const [i, record] of records.entries())
      rig.store.put(0, Uint8Array.of(0, 1, 0, i < 4 ? 0 : i, i), recordOf(record))
    rig.trees.of(0)
    while (rig.trees.isBuilding) rig.trees.build()
    rig.store.scanned = 0
    expect([collect(rig, 5), rig.store.scanned]).toEqual([2, 7])
  })

  test('makes up for a scan that the store has interrupted, and waits for it to sort', () => {
    const rig = new ReplicaRig().put({ [a]: deletedAt(1), [b]: deletedAt(1) })
    rig.store.full = true
    expect(collect(rig, 5)).toBe(0)
    Object.assign(rig.store, { full: false, sortStepsLeft: 4 })
    expect([collect(rig, 6), rig.store.blockingScans]).toEqual([2, 0])
  })

  test('scans all leaves of a partition without a tree', () => {
    const rig = new ReplicaRig().put({ [a]: deletedAt(1), [b]: both })
    rig.trees.damaged(0)
    expect([collect(rig, 5), rig.stored()]).toEqual([1, { [b]: both }])
  })
})

describe('a former replica', () => {
  const outages = { times: 1, lastAtMs: 0, partitions: 1, maintenanceUntilMs: 0 }

  function dropOf(options: RigOptions, wasOut = false) {
    const rig = new ReplicaRig({ self: 4, ...options })
    if (wasOut) rig.changeMember(4, { outages })
    const drop = new PartitionDrop(rig.deps, rig.trees, rig.epoch, new PartitionHandoff(rig.deps, rig.hints))
    const wake = (ms = 1000) => drop.onTimer(rig.at(ms)) ?? drop.wakeAtMs
    return { rig, drop, wake }
  }

  test('drops only the buckets that it has lost, in a new epoch and without hints', () => {
    const { rig, drop, wake } = dropOf({
      self: 3,
      buckets: [{ ...defaultBucket, n: 2 }, siblingsBucket, { ...defaultBucket, number: 2, n: 1 }],
    })
    rig.put({ [a]: both }).put({ [a]: x, [b]: x }, defaultBucket)
    expect([rig.trees.of(0)!.of(2).isEmpty, wake(), rig.trees.of(0)!.of(2).isEmpty]).toEqual([false, never, true])
    expect([rig.stored(), rig.stored(defaultBucket), rig.events, rig.storedHints()]).toEqual([
      { [a]: both },
      {},
      ['partition-dropped 0 0'],
      [],
    ])
    expect([epochOfActor(rig.epoch.actor), drop.unchecked.size]).toEqual([1, 0])
  })

  test('checks 32 partitions per turn, and later only those whose replicas have changed', () => {
    const { rig, drop, wake } = dropOf({ claim: Array(64).fill([1, 2, 3]) })
    expect([wake(), drop.unchecked.size, wake(), drop.unchecked.size]).toEqual([0, 32, never, 0])
    rig.adopt({ changedAt: Array(64).fill(1).with(5, 2) })
    drop.adopt()
    expect([[...drop.unchecked], drop.wakeAtMs]).toEqual([[5], 0])
    drop.checkAll()
    expect(drop.unchecked.size).toBe(64)
  })

  test('keeps its records while the store sorts or cannot store the epoch, and drops unreadable ones', () => {
    const { rig, wake } = dropOf({}, true)
    rig.put({ [a]: both }).store.corrupt(0, keyOf(a))
    Object.assign(rig.store, { full: true, sortStepsLeft: 2 })
    expect([wake(), rig.events.length, wake()]).toEqual([0, 0, 2000])
    rig.store.full = false
    rig.events.length = 0
    expect([wake(1999), wake(2000), rig.events]).toEqual([
      2000,
      never,
      ['records-discarded 0 1', 'partition-dropped 0 1'],
    ])
  })

  test.each([
    [[], 1],
    [[1], 2],
    [[1, 2, 3], 1],
  ])('that was out, with %j dead, hands unrepaired records to %i page by page', (dead, target) => {
    const { rig, wake } = dropOf(short, true)
    rig.put({ [a]: both, [b]: x, [c]: both }).put({ [a]: both, [b]: x }, defaultBucket)
    rig.watermarks.repairedMs[0] = 10
    for (const member of dead) rig.verdicts.set(member, 'dead')
    // For each bucket, one turn hands a page over, and one purges a page.
    const turns = Array.from({ length: 5 }, () => [wake(), rig.events.length])
    expect([turns.flat(), rig.stored()]).toEqual([[0, 0, 0, 0, 0, 1, 0, 1, never, 2], {}])
    expect(rig.storedHints()).toEqual([a, a, c].map((name) => `${target} ${name} ${both}`))
  })

  test.each([
    [228, 2],
    [227, 1],
    [100, 0],
  ])('with %i bytes for hints stores %i of 114 bytes, and waits', (hintBytesMax, hints) => {
    const { rig, wake } = dropOf({ config: { hintBytesMax } }, true)
    rig.put({ [a]: both, [b]: both, [c]: both })
    expect([wake(), rig.storedHints().length, Object.keys(rig.stored())]).toEqual([2000, hints, [a, b, c]])
  })

  test('on a nearly full disk adds 512 KiB of hints at a time, and goes on where it stopped', () => {
    const { rig, wake } = dropOf({}, true)
    const half = `A1 | A1=${'x'.repeat((256 << 10) - 73)}@20`
    rig.put({ [a]: half, [b]: half, [c]: both, [d]: both })
    rig.hints.add(5, 0, keyOf(e), recordOf(both), siblingsBucket)
    rig.store.shortage = 'margin'
    expect([wake(), rig.hints.targets.get(1)]).toEqual([2000, 2])
    for (const hint of rig.hints.page(1, undefined, 9)) rig.hints.remove(hint)
    expect([wake(2000), rig.storedHints()]).toEqual([never, [`1 ${c} ${both}`, `1 ${d} ${both}`, `5 ${e} ${both}`]])
  })
})

describe('repair', () => {
  function repairOf(options: RigOptions = {}) {
    const rig = new ReplicaRig({ config: { repairIntervalMs: never }, ...options })
    const sent: { type: number; body: Uint8Array }[] = []
    const repair = new Repair(
      rig.deps,
      rig.hints,
      rig.epoch,
      rig.messenger,
      (_to, type, body) => sent.push({ type, body }) > 0,
    )
    return { rig, repair, sent }
  }

  test('scans one partition per turn for damage, and is healing until that is refetched', () => {
    const { rig, repair } = repairOf({
      claim: [
        [1, 2],
        [1, 2],
      ],
    })
    rig.put({ [a]: both }).store.corrupt(0, keyOf(a))
    const turn = () =>
      repair.onTimer(rig.now) ?? [repair.wakeAtMs, repair.isHealing, repair.isDamaged(0), repair.isDamaged(1)]
    expect(turn()).toEqual([2000, false, false, false])
    repair.findDamage()
    expect([repair.wakeAtMs, turn(), turn(), repair.damagedPartitions]).toEqual([
      0,
      [0, true, false, false],
      [0, true, true, false],
      1,
    ])
    expect([turn().slice(1), repair.trees.unreadable.size]).toEqual([[true, true, false], 0])
  })

  test('keeps the 16 latest scrubs, and runs them', () => {
    const { rig, repair } = repairOf({ claim: [[1]] })
    repair.onTimer(rig.now)
    const scrubs = Array.from({ length: 16 }, (_, i) => repair.scrub(`${i}`))
    expect([repair.wakeAtMs, repair.scrub('0') === scrubs[0]]).toEqual([0, true])
    for (let i = 0; i < 2; i++) repair.onTimer(rig.now)
    expect(['16', '1', '0'].map((id) => repair.scrub(id).isDone)).toEqual([false, true, false])
  })

  test('reports partitions as blocked that have hints, await their drop or are incomplete', () => {
    const { rig, repair, sent } = repairOf({ claim: Array(64).fill([1, 2, 3]), config: {} })
    rig.hints.add(2, 3, keyOf(a), recordOf(x), siblingsBucket)
    rig.watermarks.incomplete.add(5)
    repair.onTimer(rig.now)
    const unchecked = Array.from({ length: 32 }, (_, i) => 32 + i)
    expect(decodeRepairReport(sent[0]!.body).blocked).toEqual(new Set([3, 5, ...unchecked]))
  })

  test('answers only the pulls of members', () => {
    const { rig, repair, sent } = repairOf()
    const query = { level: 0, indexes: [0], hashes: [], bucket: 0, after: new Uint8Array() }
    const pull = encodePullRequest({ ...query, requestId: 1, partition: 0, replicaEpoch: 1, n: 3 })
    for (const member of [0, 2]) repair.receive(idOf(2), messageType.pull, pull, rig.now, member)
    expect(sent.map(({ type }) => type)).toEqual([messageType.pulled])
  })
})
