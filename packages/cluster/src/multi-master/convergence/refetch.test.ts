import { expect, test, vi } from 'vitest'
import { entriesPartition } from '../../store/replica-store.js'
import { defaultBucket, SmallCluster, type SmallClusterOptions, text, valuesOf } from '../../testing/small-cluster.js'
import { storedKey } from '../replication/stored-key.js'

const cluster = (options: SmallClusterOptions = {}) =>
  new SmallCluster({ ...options, config: { repairIntervalMs: 500, hintBytesMax: 0, ...options.config } })

const damage = (of: SmallCluster, member: number, key: string) => of.stores[member]!.corrupt(0, storedKey(0, text(key)))
const refetches = (of: SmallCluster, member: number) =>
  of.events.filter((each) => each.startsWith(`${member} partition-refetched`)).length
const isReadable = (of: SmallCluster, member: number, key: string) => {
  try {
    return of.stored(member, key) !== undefined
  } catch {
    return false
  }
}

test('damaged records of one owner are refetched from the others without a read', () => {
  const of = cluster()
  for (let i = 0; i < 300; i++) of.put(1, `key${i}`, `value${i}`, { level: 'all' })
  damage(of, 2, 'key7')
  damage(of, 2, 'key250')
  // Restart member 2, so that it scans its records to rebuild its hash tree and finds the corruption.
  of.start(2)
  const before = of.nodes[2]!.epoch.actor
  of.run(3000)
  for (const key of ['key7', 'key250']) expect(of.stored(2, key)).toEqual(of.stored(1, key))
  expect(refetches(of, 2)).toBe(1)
  expect(of.nodes[2]!.epoch.actor).toBeGreaterThan(before)
  expect(of.nodes[2]!.repair.trees.of(0)).toBeDefined()
})

test('damage after the tree was built is found by a write of the key', () => {
  // Disable periodic anti-entropy, so that nothing reads the damaged record before the test does.
  const of = cluster({ config: { repairIntervalMs: Number.POSITIVE_INFINITY } })
  for (const key of ['key1', 'key2']) of.put(1, key, 'old', { level: 'all' })
  const { trees } = of.nodes[2]!.repair
  trees.of(0)
  of.run(10)
  expect(trees.of(0)).toBeDefined()
  damage(of, 2, 'key1')
  expect(of.put(1, 'key1', 'new').status).toBe('ok')
  of.run(3000)
  expect(refetches(of, 2)).toBe(1)
  expect(trees.of(0)).toBeDefined()
  intact(of, ['key1', 'key2'])
  expect(valuesOf(of.get(2, 'key1', { level: 'one' }))).toEqual(['new'])
})

test('an owner answers no read until it has pulled from all others, also after a restart', () => {
  const of = cluster()
  of.put(1, 'key', 'old', { level: 'all' })
  of.link = (from, to) => from !== 1 && to !== 1
  of.put(2, 'key', 'new', { level: 'eventual' })
  of.link = (from, to) => from !== 3 && to !== 3
  damage(of, 2, 'key')
  of.start(2)
  // Member 2 can reach only member 1, which has the old value.
  of.run(10_000)
  expect(of.get(2, 'key').status).toBe('error')
  of.crash(2)
  expect(of.get(1, 'key').status).toBe('error')
  of.link = () => true
  of.run(10_000)
  expect(valuesOf(of.get(2, 'key', { level: 'one' }))).toEqual(['new'])
})

test('an owner keeps the readable records that only it has, and reports what it discards', () => {
  const of = cluster()
  of.link = () => false
  for (const key of ['damaged', 'readable']) of.put(1, key, 'alone', { level: 'one' })
  of.run(1500)
  damage(of, 1, 'damaged')
  of.start(1)
  of.link = () => true
  of.run(3000)
  expect(valuesOf(of.get(2, 'readable', { level: 'all' }))).toEqual(['alone'])
  expect(of.events).toContain('1 records-discarded {"partition":0,"ranges":1}')
})

test.each(['before', 'during'])('an intact replica is enough if the third one dies %s the refetch', (when) => {
  const of = cluster()
  of.put(1, 'key', 'value', { level: 'all' })
  of.link = (from, to) => from !== 3 && to !== 3
  if (when === 'before') of.isolate(3)
  damage(of, 2, 'key')
  const { repair } = of.start(2)
  of.run(1500)
  expect(repair.isDamaged(0)).toBe(when === 'during')
  of.isolate(3)
  of.run(6000)
  expect([valuesOf(of.get(1, 'key')), repair.isDamaged(0), repair.blockedReason]).toEqual([['value'], false, undefined])
})

test('a write whose only other copy is on a dead owner is reported, and fetched when that one returns', () => {
  const of = cluster({ config: { repairIntervalMs: Number.POSITIVE_INFINITY } })
  of.put(1, 'key', 'old', { level: 'all' })
  of.isolate(1)
  of.put(2, 'key', 'new')
  of.isolate(3)
  damage(of, 2, 'key')
  const { repair } = of.nodes[2]!
  expect(valuesOf(of.get(2, 'key'))).toEqual(['old'])
  expect([repair.partitionsWithLosses, losses(of)]).toEqual([1, [expect.stringContaining('node 3 may have')]])
  of.isolate()
  of.run(500)
  expect([valuesOf(of.get(2, 'key', { level: 'one' })), repair.partitionsWithLosses]).toEqual([['new'], 0])
})

test('with N=5 and W=3, one damaged and one dead owner lose no write', () => {
  const of = cluster({ nodes: 5, replicas: [1, 2, 3, 4, 5], buckets: [{ ...defaultBucket, n: 5, r: 3, w: 3 }] })
  of.put(1, 'key', 'value', { level: 'all' })
  of.isolate(3)
  damage(of, 2, 'key')
  of.start(2)
  of.run(3000)
  expect([refetches(of, 2), losses(of)]).toEqual([1, []])
})

test('an owner that has lost records withdraws its pulled time, so that no tombstone is collected without it', () => {
  const of = cluster({ config: { tombstoneGraceMs: 0 } })
  of.put(1, 'key', 'value', { level: 'all' })
  // Member 1 receives neither the deletion nor any anti-entropy response, while the others complete their anti-entropy
  // and report their progress.
  const { pulls } = of.nodes[1]!.repair
  const { onResponse } = pulls
  pulls.onResponse = () => {}
  of.link = (_, to) => to !== 1
  of.resultOf(of.request(2, { type: 'delete', key: text('key'), level: 'eventual' }))
  of.run(1500)
  of.link = () => true
  of.run(3000)
  of.isolate(3)
  damage(of, 2, 'key')
  of.nodes[2]!.repair.findDamage()
  of.run(7000)
  expect(valuesOf(of.get(2, 'key', { level: 'one' }))).toEqual(['value'])
  // From here on, member 1 receives anti-entropy responses, and member 2 does not.
  pulls.onResponse = onResponse
  of.nodes[2]!.repair.pulls.onResponse = () => {}
  of.isolate()
  of.run(9000)
  expect(of.get(1, 'key', { level: 'all' }).status).toBe('notFound')
})

test('two damaged owners wait for a dead one, also if one of them does not know that it is dead', () => {
  const of = cluster()
  of.put(1, 'key', 'value', { level: 'all' })
  of.link = (from, to) => from !== 3 && to !== 3
  for (const member of [1, 2]) {
    damage(of, member, 'key')
    of.start(member)
  }
  of.run(2000)
  of.isolate(3)
  of.run(12_000)
  expect(of.get(1, 'key').status).toBe('error')
  expect(of.nodes[1]!.repair.blockedReason).toContain('only node 3 can have an intact copy')
  of.isolate()
  of.run(3000)
  expect([valuesOf(of.get(1, 'key')), of.nodes[1]!.repair.blockedReason, losses(of)]).toEqual([
    ['value'],
    undefined,
    [],
  ])
})

test('a refetch reads a bounded number of records in each turn', () => {
  const of = cluster({ config: { repairIntervalMs: Number.POSITIVE_INFINITY } })
  for (let i = 0; i < 1500; i++) of.put(1, `key${i}`, 'value', { level: 'all' })
  damage(of, 2, 'key7')
  const store = of.stores[2]!
  const discard = vi.spyOn(store, 'discardDamaged')
  const visit = vi.spyOn(store, 'visit')
  of.nodes[2]!.repair.findDamage()
  for (let ms = 0; ms < 1000; ms++) {
    store.scanned = 0
    discard.mockClear()
    visit.mockClear()
    of.run(1)
    // A step that verifies index entries reads no record.
    const entries = 1024 * visit.mock.calls.filter(([partition]) => partition === entriesPartition).length
    expect(discard.mock.calls.reduce((sum, [, , limit]) => sum + limit, store.scanned - entries)).toBeLessThan(600)
    expect(entries).toBeLessThanOrEqual(1024)
  }
  expect([refetches(of, 2), of.stored(2, 'key7')]).toEqual([1, of.stored(1, 'key7')])
})

const single = { ...defaultBucket, n: 1, r: 1, w: 1 }
const losses = (of: SmallCluster) => of.events.filter((each) => each.includes('writes-may-be-lost'))

/** Builds a cluster in which member 1 is the sole replica of two keys, and cannot read one of them. */
function withDamagedSoleReplica(options: SmallClusterOptions): SmallCluster {
  const of = cluster(options)
  for (const key of ['damaged', 'readable']) of.put(1, key, 'value')
  damage(of, 1, 'damaged')
  // This read finds the damage.
  of.get(1, 'damaged')
  return of
}

test('damage in the only copy stays although the partition is to move, until its node leaves', () => {
  const of = withDamagedSoleReplica({ replicas: [1], buckets: [single] })
  const { repair } = of.nodes[1]!
  of.adopt({ ...of.topology, epoch: 2, moves: [{ partition: 0, to: [2], phase: 'readOld' }] })
  of.run(3000)
  expect(of.get(1, 'damaged').status).toBe('error')
  expect(valuesOf(of.get(1, 'readable'))).toEqual(['value'])
  expect([repair.blockedReason, repair.damagedPartitions, losses(of)]).toEqual([
    expect.stringContaining('the only copy'),
    0,
    [],
  ])
  const members = of.topology.members.map((each) => (each.number === 1 ? { ...each, state: 'leaving' as const } : each))
  of.adopt({ ...of.topology, epoch: 3, members })
  of.run(3000)
  expect([repair.blockedReason, repair.partitionsWithLosses, losses(of).length]).toEqual([undefined, 1, 1])
})

test('a refetch for another bucket reports that it may have discarded an only copy', () => {
  const of = withDamagedSoleReplica({ buckets: [single, { ...defaultBucket, name: 'other', number: 1 }] })
  of.run(3000)
  expect([refetches(of, 1), losses(of).length]).toEqual([1, 1])
})

test.each([
  [1, 1, 0],
  [3, 0, 1],
])('with N=%i, writes that the log has lost give %i reports and %i refetches', (n, reports, refetched) => {
  const of = cluster({ buckets: [{ ...single, n }] })
  of.nodes[1]!.repair.refetchAll()
  of.run(3000)
  expect([losses(of).length, refetches(of, 1)]).toEqual([reports, refetched])
  expect(of.nodes[1]!.repair.isDamaged(0)).toBe(false)
})

/** Expects all replicas to have the same records. */
const intact = (of: SmallCluster, keys: readonly string[]) => {
  for (const key of keys)
    for (const member of [1, 2, 3]) expect(of.stored(member, key), `${key} at ${member}`).toEqual(of.stored(1, key))
}

test('two damaged owners refetch from each other the records that they can read', () => {
  const of = cluster()
  const keys = Array.from({ length: 50 }, (_, i) => `key${i}`)
  for (const key of keys) of.put(1, key, `value of ${key}`, { level: 'all' })
  // Keep these two writes from member 3. Each is corrupted below on one of the other two members, which leaves it with
  // only one readable copy.
  of.link = (from, to) => from !== 3 && to !== 3
  for (const key of ['only1', 'only2']) of.put(1, key, 'new')
  of.run(2000)
  for (const key of ['key3', 'key4', 'only1']) expect(damage(of, 1, key)).toBe(true)
  for (const key of ['key30', 'key31', 'only2']) expect(damage(of, 2, key)).toBe(true)
  of.link = () => true
  of.start(1)
  of.start(2)
  of.run(6000)
  intact(of, [...keys, 'only1', 'only2'])
  for (const member of [1, 2]) expect(refetches(of, member)).toBe(1)
  for (const key of ['only1', 'only2']) expect(valuesOf(of.get(3, key, { level: 'all' }))).toEqual(['new'])
})

test('a key that is written during a refetch is merged, not replaced', () => {
  const of = cluster()
  of.put(1, 'key', 'old', { level: 'all' })
  damage(of, 2, 'key')
  of.start(2)
  // Member 2 cannot finish recovering from its corruption, because the responses of member 3 are lost.
  of.link = (from, to) => !(from === 3 && to === 2)
  of.run(1500)
  of.put(1, 'key', 'new')
  of.link = () => true
  of.run(5000)
  expect(valuesOf(of.get(1, 'key', { level: 'all' }))).toEqual(['new'])
  intact(of, ['key'])
})

test('after a power cut at any step of a refetch, the next start completes it', () => {
  for (let survives = 0; ; survives++) {
    const of = cluster()
    const keys = Array.from({ length: 6 }, (_, i) => `key${i}`)
    for (const key of keys) of.put(1, key, `value of ${key}`, { level: 'all' })
    const damaged = ['key0', 'key2', 'key5']
    for (const key of damaged) damage(of, 2, key)
    of.stores[2]!.slow = true
    const { actor } = of.start(2).epoch
    const before = of.stores[2]!.ticket
    for (let i = 0; i < 3000 && refetches(of, 2) === 0; i++) of.run(1)
    expect(refetches(of, 2)).toBe(1)
    const steps = of.stores[2]!.ticket - before
    of.stores[2]!.crash(before + survives)
    const replaced = damaged.filter((key) => isReadable(of, 2, key))
    of.start(2)
    // If any record was discarded, the node must write under a new actor id, so that it reuses no dot.
    if (replaced.length > 0) expect(of.nodes[2]!.epoch.actor).toBeGreaterThan(actor)
    of.run(4000)
    intact(of, keys)
    expect(of.nodes[2]!.repair.trees.of(0)).toBeDefined()
    if (survives === steps) {
      expect(steps).toBeGreaterThanOrEqual(2 * damaged.length)
      return
    }
  }
})
