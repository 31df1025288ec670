import { expect, test } from 'vitest'
import { keyOf, ReplicaRig, type RigOptions, type StatusName, writeOf } from '../../testing/replica-rig.js'
import { siblingsBucket } from '../../testing/small-cluster.js'
import type { ClientWrite } from '../../wire/replication-messages.js'
import { Forwarder } from './forwarder.js'
import { GetCoordinator } from './get-coordinator.js'
import { Minter } from './minter.js'

const to = (member: number, remainingMs = 1000) => [`${member} forward k=v within ${remainingMs}`]

/** Writes have the id 7 and the deadline 2000. */
class Rig extends ReplicaRig {
  readonly forwarder = new Forwarder(
    this.deps,
    this.messenger,
    new Minter(this.deps, this.messenger, this.hints, new GetCoordinator(this.deps, this.messenger), {
      packed: 0,
      general: 0,
    }),
  )

  constructor(options: RigOptions = {}) {
    super({ ...options, config: { packsRequests: false, ...options.config } })
  }

  queue(write: Partial<ClientWrite> = {}): void {
    this.forwarder.start(7, siblingsBucket, keyOf('k'), writeOf(write), 2000, this.now)
  }

  start(write: Partial<ClientWrite> = {}): string[] {
    this.queue(write)
    return this.sent()
  }

  replied(status: StatusName, record?: string): string[] {
    this.forwarder.onReply(this.reply(status, record), this.now)
    return this.sent()
  }

  wake(nowMs: number): string[] {
    this.forwarder.onTimer(this.at(nowMs))
    return this.sent()
  }

  get wakeTimes(): number[] {
    return [...this.forwarder.table.pending.values()].map(({ wakeAtMs }) => wakeAtMs)
  }
}

test('a forwarded write is answered once, with the siblings that its minter returns', () => {
  const rig = new Rig({ self: 4 })
  expect([rig.start(), rig.wakeTimes]).toEqual([to(1), [1200]])
  for (let i = 0; i < 2; i++) rig.replied('ok', 'A2 B1 | A2=v@9 B1=x@5')
  expect([rig.answers, rig.wakeTimes]).toEqual([['7 ok v x'], []])
})

test.each([
  [4, {}, [], false, 1],
  [4, { 1: 'suspect' }, [], false, 2],
  [4, { 1: 'dead', 2: 'suspect', 3: 'suspect' }, [], false, 2],
  [4, { 1: 'suspect', 2: 'suspect', 3: 'dead' }, [1], false, 2],
  [4, {}, [1], false, 1],
  [4, { 1: 'dead', 2: 'dead', 3: 'suspect' }, [3], false, 'nobody'],
  [4, {}, [], true, 1],
  [3, {}, [], false, 1],
  [3, {}, [], true, 'itself'],
  [2, { 1: 'suspect', 2: 'dead' }, [], false, 'itself'],
] as const)(
  'member %i with %j, unreachable %j and sloppy %s lets %s mint',
  (self, verdicts, unreachable, sloppy, minter) => {
    const rig = new Rig({ self })
    for (const [member, verdict] of Object.entries(verdicts)) rig.verdicts.set(Number(member), verdict)
    for (const member of unreachable) rig.unreachable.add(member)
    const forwards = rig.start({ sloppy }).filter((message) => message.includes('forward'))
    expect([forwards, 'k' in rig.stored(), rig.answers, rig.wakeTimes.length]).toEqual([
      typeof minter === 'number' ? to(minter) : [],
      minter === 'itself',
      minter === 'nobody' ? ['7 CASKADE_UNAVAILABLE'] : [],
      forwards.length,
    ])
  },
)

test.each<[StatusName, string]>([
  ['uncertain', 'UNCERTAIN'],
  ['overloaded', 'OVERLOADED'],
  ['condition', 'CONDITION'],
  ['badContext', 'BAD_REQUEST'],
  ['tooLarge', 'BAD_REQUEST'],
  ['tooManySiblings', 'TOO_MANY_SIBLINGS'],
])('after the status %s no other replica is tried', (status, code) => {
  const rig = new Rig({ self: 4 })
  rig.start()
  expect([rig.replied(status), rig.answers, rig.wakeTimes]).toEqual([[], [`7 CASKADE_${code}`], []])
})

test('each replica is tried once, also this node, and the last refusal is the result', () => {
  const rig = new Rig({ self: 2 })
  rig.store.shortage = 'margin'
  expect([rig.start(), rig.replied('damaged'), rig.replied('readOnly')]).toEqual([to(1), to(3), []])
  expect(rig.answers).toEqual(['7 CASKADE_READ_ONLY'])
})

test('a write that this node mints after a refusal is no longer awaited from others', () => {
  const rig = new Rig({ self: 2 })
  rig.start()
  expect([rig.replied('diskFull').length, rig.wakeTimes]).toEqual([2, []])
})

test('after a topology mismatch all replicas are tried again in 20 ms, but not after the deadline', () => {
  const rig = new Rig({ self: 4, claim: [[1, 2]] })
  expect([rig.start(), rig.replied('behind'), rig.replied('diskFull'), rig.wakeTimes]).toEqual([
    to(1),
    to(2),
    [],
    [1020],
  ])
  expect([rig.wake(1020), rig.replied('diskFull'), rig.replied('diskFull')]).toEqual([to(1, 980), to(2, 980), []])
  rig.start()
  rig.at(2000)
  expect([rig.replied('stale'), rig.answers]).toEqual([[], ['7 CASKADE_DISK_FULL', '7 CASKADE_UNAVAILABLE']])
})

test('new replicas are all tried, by the current settings of the bucket', () => {
  const rig = new Rig({ self: 4 })
  rig.start()
  rig.adopt({ claim: [[5, 2, 3]], changedAt: [2], buckets: [{ ...siblingsBucket, n: 1 }] })
  expect([rig.replied('diskFull'), rig.replied('diskFull'), rig.answers]).toEqual([to(5), [], ['7 CASKADE_DISK_FULL']])
})

test.each(['its deadline', 'unreachable'])('a silent minter is checked every 100 ms, until it is %s', (end) => {
  const rig = new Rig({ self: 4 })
  rig.start()
  expect([rig.wake(1230), rig.wakeTimes, rig.deps.peers.of(1)!.isUnresponsive, rig.answers]).toEqual([
    [],
    [1300],
    true,
    [],
  ])
  if (end === 'unreachable') rig.unreachable.add(1)
  expect([rig.wake(end === 'unreachable' ? 1300 : 2000), rig.answers]).toEqual([[], ['7 CASKADE_UNCERTAIN']])
})

test.each([
  [1, true, true, [], ['7 CASKADE_UNCERTAIN']],
  [1, true, false, to(2), []],
  [1, false, true, to(1), []],
  [2, true, true, [], []],
])('a disconnect of %i, sent %s and arrived %s, gives %j and %j', (member, wasSent, mayHaveArrived, ...expected) => {
  const rig = new Rig({ self: 4 })
  rig.deps.peers.of(2)!.queue.frames = 5
  rig.queue()
  if (wasSent) rig.sent()
  rig.forwarder.onDisconnected(rig.deps.peers.of(member)!, mayHaveArrived, rig.now)
  expect([rig.sent(), rig.answers]).toEqual(expected)
})

test.each([{ requestsInFlightMax: 1 }, { peerBytesMax: 210 }])('with %j the second write is overloaded', (config) => {
  const rig = new Rig({ self: 4, config })
  rig.deps.peers.of(1)!.queue.longBytes = 30
  rig.queue()
  rig.queue({ value: new Uint8Array(100) })
  expect([rig.sent(), rig.answers, rig.wakeTimes]).toEqual([to(1), ['7 CASKADE_OVERLOADED'], [1200]])
})
