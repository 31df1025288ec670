import { expect, test } from 'vitest'
import type { Bucket } from '../../port/topology.js'
import { ReplicaRig, type RigOptions } from '../../testing/replica-rig.js'
import { ScriptedPulls } from '../../testing/scripted-pulls.js'
import { defaultBucket, siblingsBucket } from '../../testing/small-cluster.js'
import type { ChangeMarks } from '../replication/local-replica.js'
import { UnverifiedPartitions } from '../replication/unverified-partitions.js'
import { LossReports } from './loss-reports.js'
import { Verification } from './verification.js'

const never = Number.POSITIVE_INFINITY
const from = (...members: number[]) => members.map((member) => `verify 0 from ${member}`)
const loss = (member: number, state: string) =>
  `writes-may-be-lost 0 this node may have lost its last multi-master writes, and node ${member} may have their only other copy, but ${state}`
const ofFive: Bucket = { ...siblingsBucket, n: 5, r: 3, w: 3 }
const five = { claim: [[1, 2, 3, 4, 5]], buckets: [ofFive] }

class Rig extends ReplicaRig {
  readonly pulls = new ScriptedPulls(this)
  readonly losses = new LossReports(this.deps)
  readonly verification = new Verification(this.deps, this.pulls, this.losses)
  readonly resets: (readonly number[] | undefined)[] = []

  constructor(options: RigOptions = {}, ...dead: number[]) {
    super({ buckets: [siblingsBucket], ...options })
    for (const member of dead) this.verdicts.set(member, 'dead')
    this.deps.local.marks = { reset: (buckets) => void this.resets.push(buckets) } as ChangeMarks
    this.losePower()
  }

  /** Runs the next check, and returns the open pulls. */
  run(afterMs = 200): string[] {
    this.verification.onTimer(this.at(this.nowMs + afterMs))
    return this.pulls.open
  }

  has(bucket: Bucket = siblingsBucket): boolean {
    return this.deps.unverified.has(0, bucket)
  }

  get afterRestart(): number[] {
    return new UnverifiedPartitions(this.store, this.deps.routes.topology.partitions).partitions
  }
}

test('a replica is verified once it has pulled from both others, and then stores that', () => {
  const rig = new Rig()
  expect([rig.verification.wakeAtMs, rig.afterRestart, rig.verification.partitions]).toEqual([0, [0], 1])
  expect([rig.run(), rig.verification.wakeAtMs, rig.run(), rig.has()]).toEqual([from(2, 3), 1400, from(2, 3), true])
  rig.pulls.end(true)
  expect([rig.has(), rig.verification.partitions, rig.afterRestart]).toEqual([false, 0, [0]])
  expect([rig.run(199), rig.afterRestart, rig.run(1), rig.afterRestart]).toEqual([[], [0], [], []])
  expect([rig.verification.wakeAtMs, rig.events, rig.store.getMeta('unverified')]).toEqual([never, [], undefined])
})

test('the unverified partitions are stored as a bitmap, and a store that has forgotten writes has all', () => {
  const { store } = new ReplicaRig()
  expect(new UnverifiedPartitions(store, 10).size).toBe(0)
  store.forgotWrites = true
  const unverified = new UnverifiedPartitions(store, 10)
  expect([...store.getMeta('unverified')!]).toEqual([0xff, 0x03])
  for (const partition of [0, 2, 8]) unverified.delete(partition)
  store.full = true
  unverified.store()
  expect(unverified.isStored).toBe(false)
  Object.assign(store, { full: false, forgotWrites: false })
  unverified.store()
  expect([...store.getMeta('unverified')!]).toEqual([0xfa, 0x02])
  expect(new UnverifiedPartitions(store, 10).partitions).toEqual([1, 3, 4, 5, 6, 7, 9])
})

test('a failed pull is repeated after a second', () => {
  const rig = new Rig()
  rig.run()
  rig.pulls.end(false)
  expect([rig.run(800), rig.run(), rig.has(), rig.events]).toEqual([[], from(2, 3), true, []])
})

test('while a dead replica may have the only copy, a loss is reported once, and withdrawn when it returns', () => {
  const rig = new Rig({}, 3)
  expect([rig.run(), rig.events, [...rig.verification.awaited]]).toEqual([
    from(2),
    [loss(3, 'is dead or damaged')],
    [[0, 3]],
  ])
  rig.pulls.end(true)
  expect([rig.verification.wakeAtMs, rig.run(1000), rig.has(), rig.events.length]).toEqual([2200, [], true, 1])
  rig.verdicts.clear()
  expect([rig.run(1000), rig.verification.awaited.size, rig.has()]).toEqual([from(3), 0, true])
  rig.pulls.end(true)
  expect([rig.has(), [...rig.losses.partitions], rig.resets]).toEqual([false, [], []])
})

test.each([
  ['leaving', false],
  ['drained', true],
  ['out', true],
] as const)('a dead replica that is %s leaves the partition unverified: %s', (state, waits) => {
  const rig = new Rig({}, 3)
  rig.changeMember(3, { state })
  expect([rig.run(), rig.has(), rig.resets]).toEqual([from(2), true, []])
  rig.pulls.end(true)
  expect([rig.has(), rig.verification.awaited.size]).toEqual([waits, Number(waits)])
  expect([rig.events.slice(1), [...rig.losses.partitions], rig.resets]).toEqual(
    waits ? [[], [], []] : [[loss(3, 'was given up')], [0], [[siblingsBucket.number]]],
  )
})

test('the replica that is awaited is one that has not been given up', () => {
  const rig = new Rig({}, 2, 3)
  rig.changeMember(2, { state: 'leaving' })
  expect([rig.run(), [...rig.verification.awaited]]).toEqual([[], [[0, 3]]])
})

test('a replica that is refetching counts as absent until it can be compared', () => {
  const rig = new Rig({ claim: [[1, 2]], buckets: [{ ...siblingsBucket, n: 2 }] })
  rig.run()
  rig.pulls.end(false, ({ incomplete }) => incomplete.add(2))
  expect([rig.events, rig.run(1000), rig.verification.awaited.size]).toEqual([
    [loss(2, 'is dead or damaged')],
    from(2),
    1,
  ])
  rig.pulls.end(false)
  expect(rig.verification.awaited.size).toBe(0)
})

test.each([
  ['one is dead', [5], [], false],
  ['two are dead', [4, 5], [], true],
  ['one is dead and one unverified', [5], [2], true],
  ['all are unverified', [], [2, 3, 4, 5], false],
])(
  'with five replicas of which %s, only a write quorum of them keeps the partition unverified',
  (_, dead, forgetful, waits) => {
    const rig = new Rig(five, ...dead)
    rig.run()
    let member = 2
    rig.pulls.end(true, ({ unverified }) => forgetful.includes(member++) && unverified.add(0))
    expect([rig.has(ofFive), rig.verification.awaited.size]).toEqual([waits, Number(waits)])
  },
)

test('a bucket that waits for a dead replica holds up no other, and the replicas of each N are pulled once', () => {
  const single: Bucket = { ...ofFive, name: 'single', number: 7, w: 1 }
  const pair: Bucket = { ...defaultBucket, number: 8, n: 2 }
  const rig = new Rig({ ...five, buckets: [ofFive, single, pair] }, 5)
  expect(rig.run()).toEqual(from(2, 3, 4, 2))
  rig.pulls.end(true)
  expect([ofFive, single, pair].map((bucket) => rig.has(bucket))).toEqual([false, true, false])
})

test('a deleted bucket is verified at once, although another bucket of its partition waits', () => {
  const deleted: Bucket = { ...defaultBucket, name: '1' }
  const rig = new Rig({ buckets: [siblingsBucket, deleted] }, 3)
  rig.run()
  expect([rig.has(deleted), rig.has()]).toEqual([false, true])
})

test('a store that cannot tell whether it has lost writes is compared with the live replicas, and reports nothing', () => {
  const rig = new ReplicaRig({ buckets: [siblingsBucket] })
  rig.store.forgotWrites = undefined
  rig.verdicts.set(3, 'dead')
  const unverified = new UnverifiedPartitions(rig.store, 1)
  const pulls = new ScriptedPulls(rig)
  new Verification({ ...rig.deps, unverified }, pulls, new LossReports(rig.deps)).onTimer(rig.now)
  expect([pulls.open, unverified.size, rig.store.getMeta('unverified')]).toEqual([from(2), 1, undefined])
  pulls.end(true)
  expect([unverified.size, rig.events]).toEqual([0, []])
  rig.losePower()
  expect(new UnverifiedPartitions(rig.store, 1).isPrecaution).toBe(false)
})

test('comparisons do not count after the replicas have changed', () => {
  const rig = new Rig()
  rig.run()
  rig.adopt({ claim: [[1, 2, 4]], changedAt: [2] })
  rig.pulls.end(true)
  expect([rig.has(), rig.run()]).toEqual([true, from(2, 4)])
})

test('the target of a move is verified only once it serves reads, against the new replicas', () => {
  const move = { partition: 0, to: [1, 3, 4], phase: 'readOld' } as const
  const rig = new Rig({ claim: [[2, 3, 4]], moves: [move] })
  expect([rig.run(), rig.has()]).toEqual([[], true])
  rig.adopt({ moves: [{ ...move, phase: 'readNew' }], changedAt: [2] })
  expect(rig.run()).toEqual(from(3, 4))
})

test('partitions of other nodes are dropped only once the topology is known to be the latest', () => {
  const rig = new Rig({ claim: [[2, 3, 4]] })
  Object.assign(rig.deps.handshake, { hasLatestTopology: false })
  expect([rig.run(), rig.afterRestart, rig.verification.partitions]).toEqual([[], [0], 0])
  Object.assign(rig.deps.handshake, { hasLatestTopology: true })
  expect([rig.run(), rig.afterRestart]).toEqual([[], []])
})

test('eight partitions are compared at a time, in order, and the next ones begin at once', () => {
  const rig = new Rig({ claim: Array.from({ length: 10 }, () => [1, 2]) })
  const pulls = (...partitions: number[]) => partitions.map((each) => `verify ${each} from 2`)
  expect([rig.run(), rig.verification.wakeAtMs]).toEqual([pulls(0, 1, 2, 3, 4, 5, 6, 7), 1400])
  rig.pulls.end(true)
  expect([rig.verification.wakeAtMs, rig.run(0), rig.verification.partitions]).toEqual([0, pulls(8, 9), 2])
})

test('a permanent loss is announced once for each bucket of a partition', () => {
  const { losses, events, resets } = new Rig()
  losses.report(0, [defaultBucket], 'first')
  losses.report(0, [defaultBucket, siblingsBucket], 'second')
  losses.report(0, [siblingsBucket], 'third')
  losses.report(1, [], 'fourth')
  expect([events, resets, [...losses.partitions]]).toEqual([
    ['writes-may-be-lost 0 first', 'writes-may-be-lost 0 second'],
    [[defaultBucket.number], [siblingsBucket.number]],
    [0],
  ])
})
