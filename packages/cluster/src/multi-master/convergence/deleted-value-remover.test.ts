import { describe, expect, test } from 'vitest'
import type { Level } from '../../port/client-request.js'
import {
  defaultBucket,
  SmallCluster,
  type SmallClusterOptions,
  siblingsBucket,
  succeeded,
  text,
  valuesOf,
} from '../../testing/small-cluster.js'
import { storedKey } from '../replication/stored-key.js'

const config = { repairIntervalMs: 500, tombstoneGraceMs: 50 }
const hiddenOf = (of: SmallCluster, member: number) => of.stores[member]!.scanMeta('hidden/', undefined, 100)
const levels: Level[] = ['one', 'quorum', 'all']

describe.each([defaultBucket, siblingsBucket])('$resolution.rule', ({ name: bucket, number }) => {
  const read = (of: SmallCluster, member: number, key: string, level: Level) =>
    valuesOf(of.get(member, key, { bucket, level, deadlineMs: of.nowMs + 20 }))
  const remove = (of: SmallCluster, member: number, key: string) =>
    of.stores[member]!.remove(0, storedKey(number, text(key)))

  /**
   * Builds a cluster in which the keys `gone` and `again` were deleted and their tombstones purged, and `again` was
   * then given a new value. The returned `uncover` function brings the deleted records back on one member.
   */
  function deleted(options: SmallClusterOptions = {}) {
    const of = new SmallCluster({ config, ...options })
    const written = ['gone', 'again', 'live'].map((key) => {
      const { context } = succeeded(of.put(1, key, 'old', { bucket, level: 'all' }))
      return { key: text(key), context }
    })
    const losses = of.stores.map((store) => store.flush())
    for (const each of written.slice(0, 2)) of.resultOf(of.request(1, { type: 'delete', bucket, ...each }))
    of.run(3000)
    expect(of.stored(1, 'gone', number)).toBeUndefined()
    // Write through a different replica than the one that wrote the deleted value, so that the new record's version
    // vector does not cover that value.
    of.put(of.topology.claim[0]!.at(-1)!, 'again', 'new', { bucket, level: 'eventual' })
    of.run(10)
    const uncover = (member: number) => losses[member]!(() => true)
    const damageLog = (member: number) => {
      of.nodes[member]!.repair.prepareLoss()
      uncover(member)
      of.nodes[member]!.repair.refetchAll()
    }
    return { of, uncover, damageLog }
  }

  function expectNoneBack(of: SmallCluster, members: readonly number[], ms: number): void {
    for (const untilMs = of.nowMs + ms; of.nowMs < untilMs;)
      for (const member of members)
        for (const level of levels)
          for (const key of ['gone', 'again']) expect(read(of, member, key, level)).not.toContain('old')
  }

  function expectHealed(of: SmallCluster, members: readonly number[]): void {
    for (const member of members) {
      const values = ['gone', 'again', 'live'].map((key) => read(of, member, key, 'one'))
      expect([member, values, of.nodes[member]!.repair.isDamaged(0)]).toEqual([member, [[], ['new'], ['old']], false])
    }
  }

  test.each([[[1]], [[1, 2]]])('no read finds the values that log damage uncovers at %j', (damaged) => {
    const { of, damageLog } = deleted()
    for (const member of damaged) damageLog(member)
    expectNoneBack(of, [1, 2, 3], 1000)
    of.run(3000)
    expectHealed(of, [1, 2, 3])
    expect([1, 2, 3].flatMap((member) => hiddenOf(of, member))).toEqual([])
    expect(of.events.filter((each) => each.includes('writes-may-be-lost'))).toEqual([])
  })

  test('a restart does not forget the damage', () => {
    const { of, damageLog } = deleted()
    damageLog(1)
    of.stores[1]!.restart()
    of.start(1)
    expectNoneBack(of, [1, 2, 3], 500)
    expectHealed(of, [1, 2, 3])
  })

  test('while a replica is dead, the values are hidden, and removed when it confirms', () => {
    const { of, damageLog } = deleted()
    of.isolate(2)
    damageLog(1)
    expectNoneBack(of, [1, 3], 1000)
    of.crash(1)
    of.run(2000)
    expectHealed(of, [1, 3])
    expect(hiddenOf(of, 1)).not.toEqual([])
    of.isolate()
    of.run(2000)
    expectHealed(of, [1, 2, 3])
    expect(hiddenOf(of, 1)).toEqual([])
  })

  test('a hidden value returns if the dead replica has it', () => {
    const { of, damageLog } = deleted()
    remove(of, 3, 'live')
    of.start(3)
    of.isolate(2)
    damageLog(1)
    of.run(1000)
    expect(of.stored(1, 'live', number)).toBeUndefined()
    of.isolate()
    of.run(2000)
    expect([read(of, 1, 'live', 'one'), hiddenOf(of, 1)]).toEqual([['old'], []])
  })

  test('repair rounds remove the values of a node that does not know of its damage, but not while a replica is away', () => {
    const { of, uncover } = deleted()
    uncover(1)
    of.start(1)
    of.isolate(2)
    of.run(3000)
    expect(read(of, 1, 'gone', 'one')).toEqual(['old'])
    of.isolate()
    of.run(3000)
    expectHealed(of, [1, 2, 3])
    for (const member of [2, 3]) expect(of.stored(member, 'again', number)).toEqual(of.stored(1, 'again', number))
  })

  test.each([true, false])('the target of a move does not keep them, damage known: %s', (isKnown) => {
    const { of, uncover, damageLog } = deleted({ nodes: 4 })
    if (isKnown) damageLog(1)
    else {
      uncover(1)
      of.start(1)
    }
    const to = [4, 2, 3]
    of.adopt({
      ...of.topology,
      epoch: 2,
      changedAt: [2],
      target: [to],
      moves: [{ partition: 0, to, phase: 'readOld' }],
    })
    of.run(2000)
    of.adopt({ ...of.topology, epoch: 3, changedAt: [3], claim: [to], moves: [] })
    expectHealed(of, to)
  })

  test('the scrub removes what all others have deleted, and names a value that only one replica lacks', () => {
    const { of, uncover } = deleted()
    uncover(1)
    remove(of, 3, 'live')
    for (const member of [1, 3]) of.start(member)
    const [first, second] = [1, 2].map((member) => of.nodes[member]!.repair.scrub('id'))
    of.run(40)
    expect(first).toMatchObject({ isDone: true, unchecked: [], differences: [{ undecided: 1 }] })
    expect(first!.differences[0]!.keys).toContain('gone')
    expect(second!.differences).toEqual([{ partition: 0, removed: 0, undecided: 1, keys: ['live'] }])
    of.run(3000)
    expect(['gone', 'live'].map((key) => read(of, 1, key, 'all'))).toEqual([[], ['old']])
  })

  test('a write that only the damaged node has is kept', () => {
    const { of } = deleted({ config: { ...config, hintBytesMax: 0 } })
    of.link = () => false
    succeeded(of.put(1, 'alone', 'value', { bucket, level: 'one' }))
    of.run(1500)
    of.link = () => true
    of.nodes[1]!.repair.refetchAll()
    of.run(8000)
    expect(read(of, 2, 'alone', 'one')).toEqual(['value'])
  })

  test('a replica that is refetching confirms nothing', () => {
    const { of } = deleted()
    for (const member of [2, 3]) {
      of.nodes[member]!.repair.prepareLoss()
      remove(of, member, 'live')
    }
    of.nodes[1]!.repair.refetchAll()
    of.run(3000)
    for (const member of [2, 3]) of.nodes[member]!.repair.refetchAll()
    of.run(3000)
    expectHealed(of, [1, 2, 3])
  })
})

test('with N=1 nothing is removed, also if the target of a move has a repaired time', () => {
  const of = new SmallCluster({ config, buckets: [{ ...defaultBucket, n: 1, r: 1, w: 1 }, siblingsBucket] })
  of.put(1, 'key', 'value')
  of.run(3000)
  const to = [2, 1, 3]
  of.adopt({ ...of.topology, epoch: 2, changedAt: [2], target: [to], moves: [{ partition: 0, to, phase: 'readOld' }] })
  of.nodes[1]!.repair.refetchAll()
  of.run(3000)
  for (const member of [1, 2]) expect(of.stored(member, 'key')).toBeDefined()
})
