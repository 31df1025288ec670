import { expect, test } from 'vitest'
import type { Bucket } from '../../port/topology.js'
import { StoreError } from '../../store/store-error.js'
import { keyOf, ReplicaRig, statusName } from '../../testing/replica-rig.js'
import { defaultBucket, siblingsBucket } from '../../testing/small-cluster.js'
import { recordOf } from '../../testing/test-records.js'
import { requesterKind } from '../../wire/replication-messages.js'
import { checkTopology, Replica } from './replica.js'

const [x, y, both] = ['A1 | A1=x@10', 'B1 | B1=y@20', 'A1 B1 | A1=x@10 B1=y@20']
const messageOf = (requester: number = requesterKind.minter, bucket: Bucket = siblingsBucket) => ({
  requester,
  id: 9,
  replicaEpoch: 1,
  partition: 0,
  key: keyOf('k', bucket),
})

class Rig extends ReplicaRig {
  readonly replica = new Replica(this.deps, this.messenger, this.hints)

  get(message = messageOf()): string[] {
    this.replica.onGet(2, message)
    return this.sent()
  }

  replicate(record: string, message = messageOf(), hintFor = 0): string[] {
    const bytes = recordOf(record)
    this.replica.onReplicate(2, message, { hintFor, record: bytes }, this.now)
    for (const borrowed of [bytes, message.key]) borrowed.fill(0xee)
    return this.sent()
  }
}

test.each([
  [1, {}, 'ok', 'ok'],
  [4, {}, 'stale', 'ok'],
  [1, { replicaEpoch: 4 }, 'stale', 'stale'],
  [1, { replicaEpoch: 6 }, 'behind', 'behind'],
  [1, { partition: 1, replicaEpoch: 1 }, 'behind', 'behind'],
  [1, { key: Uint8Array.of(0, 9, 0, 0, 1) }, 'behind', 'behind'],
])('member %i in replica epoch 5 finds %j %s as a replica, and %s as a fallback', (self, fields, ...expected) => {
  const { deps } = new ReplicaRig({ self, changedAt: [5] })
  const message = { ...messageOf(), replicaEpoch: 5, ...fields }
  expect([true, false].map((asReplica) => statusName(checkTopology(deps, message, asReplica)))).toEqual(expected)
})

test('a get returns the record or its absence with the repaired time, or why it cannot', () => {
  const rig = new Rig()
  rig.watermarks.repairedMs[0] = 5
  expect([rig.get(), rig.put({ k: both }).get()]).toEqual([
    ['2 reply 9 ok repaired 5'],
    [`2 reply 9 ok repaired 5 ${both}`],
  ])
  rig.store.corrupt(0, keyOf('k'))
  expect([rig.get(), new Rig({ self: 4 }).get()]).toEqual([['2 reply 9 damaged'], ['2 reply 9 stale']])
})

test('a write is merged, advances the clock, and is revealed and acknowledged only when it is durable', () => {
  const rig = new Rig().put({ k: x, other: x })
  rig.store.slow = true
  expect([rig.replicate('B1 | B1=y@20.3'), rig.get(), rig.deps.clock.ms, rig.deps.clock.logical]).toEqual([
    [],
    [],
    20,
    3,
  ])
  expect(rig.get({ ...messageOf(), key: keyOf('other') })).toEqual([`2 reply 9 ok ${x}`])
  rig.store.becomeDurable()
  expect(rig.sent()).toEqual(['2 reply 9 ok', `2 reply 9 ok ${both}.3`])
})

test.each([
  [defaultBucket, requesterKind.minter, y, x, ' A1 B1 | B1=y@20'],
  [defaultBucket, requesterKind.minter, x, y, ''],
  [defaultBucket, requesterKind.reads, y, x, ''],
  [siblingsBucket, requesterKind.minter, y, x, ''],
])('only a minter under lww hears of a later record: %#', (bucket, requester, stored, received, returned) => {
  const rig = new Rig().put({ k: stored }, bucket)
  expect(rig.replicate(received, messageOf(requester, bucket))).toEqual([`2 reply 9 ok${returned}`])
})

test.each([
  [19, 'minter', x, 0, 'ok', both],
  [20, 'minter', x, 0, 'overloaded', x],
  [20, 'minter', undefined, 0, 'overloaded', undefined],
  [20, 'minter', both, 0, 'ok', both],
  [20, 'minter', both, 3, 'overloaded', both],
  [20, 'hints', x, 0, 'ok', both],
] as const)(
  'with the fence %i, y@20 from %s on %s for %i is %s',
  (fencedMs, requester, before, hintFor, status, after) => {
    const rig = new Rig().put(before === undefined ? {} : { k: before })
    rig.watermarks.fencedMs = fencedMs
    expect(rig.replicate(y, messageOf(requesterKind[requester]), hintFor)).toEqual([`2 reply 9 ${status}`])
    expect([rig.stored().k, rig.storedHints()]).toEqual([after, []])
  },
)

test('a fallback keeps a hint without a load, acknowledges it when it is durable, and refuses to be a replica', () => {
  const rig = new Rig({ self: 4 })
  rig.coolDown()
  rig.store.slow = true
  expect([rig.replicate(both), rig.replicate(both, messageOf(), 3)]).toEqual([['2 reply 9 stale'], []])
  rig.store.becomeDurable()
  expect([rig.sent(), rig.storedHints(), rig.stored()]).toEqual([['2 reply 9 ok'], [`3 k ${both}`], {}])
})

test('requests wait for their record in order, with copies of their bytes', () => {
  const rig = new Rig().put({ k: x })
  const load = rig.coolDown()
  expect([rig.get(), rig.replicate(y), rig.get({ ...messageOf(), replicaEpoch: 2 })]).toEqual([
    [],
    [],
    ['2 reply 9 behind'],
  ])
  load()
  expect([rig.sent(), rig.stored(), rig.store.blockingReads]).toEqual([
    [`2 reply 9 ok ${x}`, '2 reply 9 ok'],
    { k: both },
    0,
  ])
})

test('a write for an unknown bucket is answered with behind', () => {
  expect(new Rig().replicate(x, messageOf(requesterKind.minter, { ...defaultBucket, number: 9 }))).toEqual([
    '2 reply 9 behind',
  ])
})

test.each([
  [undefined, 'overloaded'],
  ['C1 | C1=z@30', 'overloaded'],
  [y, 'ok'],
])('a hint with a purged value and a newer one is not stored on %s, and is %s', (before, status) => {
  const rig = new Rig().put(before === undefined ? {} : { k: before })
  rig.watermarks.repairedMs[0] = 15
  const stored = rig.get()
  expect([rig.replicate(both, messageOf(requesterKind.hints)), rig.get()]).toEqual([[`2 reply 9 ${status}`], stored])
})

test('a write that the handshake cannot record is refused', () => {
  const rig = new Rig()
  const beforeWrite = () => {
    throw new StoreError('CASKADE_DISK_FULL', 'full')
  }
  Object.assign(rig.deps.handshake, { unreportedBelowMs: 20, beforeWrite })
  expect([rig.replicate(x), rig.replicate(y)]).toEqual([['2 reply 9 overloaded'], ['2 reply 9 ok']])
})

test('an unverified replica says so to reads and to writes with replacesAll, but not to other requests', () => {
  const rig = new Rig().put({ k: x }).losePower()
  const replacing = () => {
    rig.replica.onReplicate(2, messageOf(), { hintFor: 0, record: recordOf(y), replacesAll: true }, rig.now)
    return rig.sent()
  }
  const reads = [requesterKind.reads, requesterKind.repair].map((each) => rig.get(messageOf(each)))
  expect([...reads, rig.replicate(y), replacing()]).toEqual([
    [`2 reply 9 unverified ${x}`],
    [`2 reply 9 ok ${x}`],
    ['2 reply 9 ok'],
    [`2 reply 9 unverified ${both}`],
  ])
})

test.each([
  ['nothing', undefined, false],
  ['the old value', 'A1 | A1=x@10', false],
  ['the rewrite and another value', 'A2 B1 | A2=x@30 B1=y@20', false],
  ['a write that the rewrite has not seen', 'A1 B1 | B1=y@20', true],
])(
  'a replica with %s refuses a rewrite only if it has an unseen write, and lacks the rewrite',
  (_, stored, refuses) => {
    const rig = new Rig().put(stored === undefined ? {} : { k: stored })
    rig.replica.onReplicate(2, messageOf(), { hintFor: 0, record: recordOf('A2 | A2=x@30'), isRewrite: true }, rig.now)
    expect([rig.sent(), rig.stored().k!.includes('A2=x')]).toEqual([
      [refuses ? `2 reply 9 condition ${stored}` : '2 reply 9 ok'],
      !refuses,
    ])
  },
)
