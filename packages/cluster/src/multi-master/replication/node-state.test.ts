import { describe, expect, test } from 'vitest'
import { ModelReplicaStore } from '../../testing/model-replica-store.js'
import { keyOf, nameOf, ReplicaRig, sortedNames } from '../../testing/replica-rig.js'
import { defaultBucket, idOf, siblingsBucket, text, valuesOf } from '../../testing/small-cluster.js'
import { BucketRecords, type KeyPage } from './bucket-records.js'
import { isAlive } from './multi-master-deps.js'
import { RepairWatermarks } from './repair-watermarks.js'
import { type PendingRequest, RequestTable } from './request-table.js'
import { bucketOfKey, keyPrefix, leafOfKey, partitionOf, storedKey } from './stored-key.js'

describe('peers', () => {
  test.each([
    ['alive', false, 0, [false, true]],
    ['alive', true, 1, [false, true]],
    ['suspect', false, 1, [false, true]],
    ['dead', false, 2, [true, true]],
    ['left', false, 2, [false, false]],
  ] as const)(
    'that are %s and unresponsive %s have the suspicion %i',
    (verdict, isUnresponsive, level, unreachable) => {
      const rig = new ReplicaRig()
      const { peers } = rig.deps
      const peer = Object.assign(peers.of(2)!, { isUnresponsive })
      rig.verdicts.set(2, verdict).set(1, verdict)
      expect([peers.suspicionOf(2), isAlive(rig.deps, 2), isAlive(rig.deps, 1)]).toEqual([level, level < 2, true])
      expect([9, 2].map((member) => rig.unreachable.add(member) && peers.isUnreachable(peer))).toEqual(unreachable)
    },
  )

  test('keep their state over a topology, and a node that rejoins keeps only its queue', () => {
    const rig = new ReplicaRig()
    const { peers, routes } = rig.deps
    const [second, third, fourth] = [2, 3, 4].map((member) => peers.of(member)!)
    rig.adopt({ members: [...routes.topology.members, { ...routes.member(2)!, number: 6 }] })
    rig.changeMember(4, { state: 'removed' })
    expect([2, 3, 4, 6].map((member) => [peers.suspicionOf(member), isAlive(rig.deps, member)]).join(' ')).toBe(
      '2,false 0,true 2,false 0,true',
    )
    const kept = [peers.of(3) === third, peers.of(6)!.queue === second!.queue, peers.queueOf(idOf(4)) === fourth!.queue]
    expect(kept).toEqual([true, true, false])
  })

  test('become unresponsive only if they have not replied since the request, and responsive with any reply', () => {
    const peer = new ReplicaRig().deps.peers.of(2)!
    const steps = [() => peer.onTimeout(0), () => peer.onReply(10), () => peer.onTimeout(9), () => peer.onTimeout(10)]
    expect(steps.map((step) => step() ?? peer.isUnresponsive)).toEqual([true, false, false, true])
  })

  test('that are unresponsive but not dead are pinged every 200 ms, while latencies decay', () => {
    const rig = new ReplicaRig()
    const { peers } = rig.deps
    for (const member of [2, 3]) peers.of(member)!.isUnresponsive = true
    for (const ms of [800, 900]) peers.of(4)!.recordLatency(ms)
    rig.verdicts.set(3, 'dead')
    const sent = [1000, 1199, 1200].map((ms) => rig.messenger.onTimer(rig.at(ms)) ?? rig.sent())
    expect([sent, peers.of(4)!.latencyMs]).toEqual([[['2 ping'], [], ['2 ping']], 200 * 0.95 * 0.95])
  })
})

test('a request table gives new ids, wraps them, and wakes each request no later than its deadline', () => {
  const table = new RequestTable<PendingRequest>(1 - 2 ** -31)
  const [first, second] = [50, 100].map(
    (deadlineMs) => ({ id: -1, wakeAtMs: deadlineMs, deadlineMs }) as PendingRequest,
  )
  for (const request of [first!, second!]) table.add(request)
  expect([...table.pending.values()].map(({ id }) => id)).toEqual([2 ** 30 - 1, 0])
  table.add(second!)
  expect([...table.pending.values()].map(({ id }) => id)).toEqual([2 ** 30 - 1, 1])
  table.wakeAt(first!, 70)
  table.wakeAt(second!, 60)
  table.wakeNoLaterThan(second!, 61)
  expect([table.wakeAtMs, table.due(49), table.wakeAtMs, table.due(50), table.wakeAtMs]).toEqual([
    50,
    [],
    50,
    [first],
    60,
  ])
  table.wakeNoLaterThan(second!, 40)
  expect([table.wakeAtMs, table.due(50), table.wakeAtMs]).toEqual([40, [first, second], Number.POSITIVE_INFINITY])
})

describe('record loads', () => {
  test('resume each request once, at its own deadline or after the load of its key', () => {
    const rig = new ReplicaRig()
    const { loads } = rig.deps
    const load = rig.coolDown()
    const resumed: string[] = []
    for (const [name, deadlineMs] of [
      ['a', 1300],
      ['a', 1100],
      ['b', 1200],
      ['b', 1400],
    ] as const) {
      expect(loads.mustWait(0, keyOf(name))).toBe(true)
      loads.postpone(keyOf(name), 5, deadlineMs, () => resumed.push(`${name} ${deadlineMs}`))
    }
    const stateAt = (ms: number) => loads.onTimer(rig.at(ms)) ?? [resumed.splice(0), loads.wakeAtMs]
    expect([loads.wakeAtMs, ...[1099, 1100, 1200].map(stateAt)]).toEqual([
      1100,
      [[], 1100],
      [['a 1100'], 1200],
      [['b 1200'], 1300],
    ])
    load()
    expect([stateAt(1400), loads.mustWait(0, keyOf('a'))]).toEqual([
      [['a 1300', 'b 1400'], Number.POSITIVE_INFINITY],
      false,
    ])
  })

  test.each([
    [0, true],
    [1, false],
  ])('with 16 MiB and %i bytes waiting start another load: %s', (excess, waits) => {
    const rig = new ReplicaRig()
    const { loads } = rig.deps
    const load = rig.coolDown()
    loads.mustWait(0, keyOf('a'))
    loads.postpone(keyOf('a'), (16 << 20) - 517 + excess, 2000, () => {})
    expect([loads.mustWait(0, keyOf('a')), loads.mustWait(0, keyOf('b'))]).toEqual([true, waits])
    load()
    expect(loads.mustWait(0, keyOf('c'))).toBe(true)
  })
})

test('watermarks survive a restart, the fence never goes back, and a refused write changes nothing', () => {
  const store = new ModelReplicaStore()
  const marks = new RepairWatermarks(store, 12)
  for (const ms of [50, 40]) marks.raiseFence(ms)
  for (const partition of [1, 11]) marks.markRepaired(partition, 100 + partition)
  for (const partition of [2, 3, 10]) marks.markIncomplete(partition)
  marks.markComplete(3)
  store.full = true
  for (const write of [
    () => marks.raiseFence(60),
    () => marks.markRepaired(1, 200),
    () => marks.markIncomplete(4),
    () => marks.markComplete(2),
  ])
    expect(write).toThrow('full')
  for (const { fencedMs, repairedMs, incomplete } of [marks, new RepairWatermarks(store, 12)])
    expect([fencedMs, [...repairedMs].join(''), incomplete]).toEqual([50, '0101000000000111', new Set([2, 10])])
  expect(marks.repairedMsFor(1, defaultBucket)).toBe(101)
})

test('a stored key begins with its bucket and its leaf, whatever its length', () => {
  for (const length of [1, 59, 60, 300]) {
    const name = 'k'.repeat(length)
    const key = storedKey(0x1234, text(name))
    expect([bucketOfKey(key), nameOf(key), [...key.subarray(0, 4)]]).toEqual([
      0x1234,
      name,
      [...keyPrefix(0x1234, leafOfKey(key))],
    ])
  }
  expect([...keyPrefix(0x1234)]).toEqual([0x12, 0x34])
})

describe('the local records of a bucket', () => {
  const [first, second] = [0, 1].map((partition) =>
    sortedNames(10).filter((name) => partitionOf(keyOf(name), 2) === partition),
  )
  const [a, b, c, d] = [first![0]!, first![1]!, second![0]!, second![1]!]
  const two = 'A1 B1 | A1=x@1 B1=y@2'
  const rig = new ReplicaRig({
    claim: [
      [1, 2, 3],
      [1, 2, 3],
    ],
    moves: [{ partition: 1, to: [4, 2, 5], phase: 'readNew' }],
  })
  rig
    .put({ [a]: two, [b]: 'A1 | A1-@1' })
    .put({ [c]: two, [d]: two }, siblingsBucket, 1)
    .put({ [b]: two }, defaultBucket)
  const records = new BucketRecords(rig.store, rig.deps.routes.topology, siblingsBucket)
  const textOf = ({ keys, last }: KeyPage) => [keys.map(nameOf), last && nameOf(last)]

  test.each([
    ['', undefined, 9, [a, c, d], undefined],
    ['', undefined, 2, [a, c], c],
    ['', b, 9, [c, d], undefined],
    ['', c, 1, [d], d],
    [c, undefined, 9, [c], undefined],
  ])('with the prefix "%s" after %s and the limit %i are %j, up to %s', (prefix, after, limit, ...expected) => {
    expect(textOf(records.page(text(prefix), after === undefined ? after : keyOf(after), limit, 10))).toEqual(expected)
  })

  test.each([
    [
      [[a, d], undefined],
      [[b, d], undefined],
      [[a, b, d], undefined],
    ],
    [
      [[a, d], d],
      [[b, c], c],
      [[a, b, c], c],
    ],
    [
      [[c], c],
      [[], b],
      [[], b],
    ],
    [
      [[a, c, d], undefined],
      [[a], a],
      [[a], a],
    ],
  ] as [string[], string | undefined][][])('merge the pages %j and %j into %j', (left, right, merged) => {
    const pages = [left!, right!].map(([keys, last]) => ({
      keys: keys.map((name) => keyOf(name)),
      last: last === undefined ? last : keyOf(last),
    }))
    expect([pages, pages.toReversed()].map((each) => textOf(records.merge(each)))).toEqual([merged, merged])
  })

  test('are read by key, and name the replicas that serve reads', () => {
    expect([c, b, 'k'.repeat(32_001)].map((name) => valuesOf(records.read(text(name), 10)))).toEqual([
      ['y', 'x'],
      [],
      [],
    ])
    expect([records.readers(0), records.readers(1)]).toEqual([
      [1, 2, 3],
      [2, 4, 5],
    ])
  })
})
