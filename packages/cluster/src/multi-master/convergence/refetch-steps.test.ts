import { expect, test } from 'vitest'
import type { Bucket } from '../../port/topology.js'
import { keyOf, ReplicaRig, type RigOptions, sortedNames } from '../../testing/replica-rig.js'
import { ScriptedPulls } from '../../testing/scripted-pulls.js'
import { defaultBucket, siblingsBucket } from '../../testing/small-cluster.js'
import { epochOfActor } from '../causality/actor.js'
import { LossReports } from './loss-reports.js'
import { Refetch } from './refetch.js'

const both = 'A1 B1 | A1=x@10 B1=y@20'
const [a, b, c] = sortedNames(3) as [string, string, string]
const never = Number.POSITIVE_INFINITY
const soleLoss = 'writes-may-be-lost 0 the only copy of multi-master records is damaged'
const waitsFor = (member: number) =>
  `only node ${member} can have an intact copy of some keys of partition 0, and it is dead`

class Rig extends ReplicaRig {
  readonly pulls = new ScriptedPulls(this)
  readonly invalidated: number[] = []
  readonly losses = new LossReports(this.deps)
  readonly refetch = new Refetch(this.deps, {
    losses: this.losses,
    trees: this.trees,
    pulls: this.pulls,
    epoch: this.epoch,
    invalidate: (each) => this.invalidated.push(each),
  })

  constructor(options: RigOptions = {}, dead: number[] = []) {
    super({ buckets: [siblingsBucket], ...options })
    for (const member of dead) this.verdicts.set(member, 'dead')
  }

  damage(): this {
    this.put({ [a]: both, [b]: both, [c]: both })
    for (const name of [a, c]) this.store.corrupt(0, keyOf(name))
    this.trees.damaged(0)
    return this
  }

  /** Runs the turns that are due, and returns the open pulls. */
  run(nowMs = this.nowMs + 200): string[] {
    this.at(nowMs)
    for (let turns = 0; turns < 10; turns++) this.refetch.onTimer(this.now)
    return this.pulls.open
  }

  get partitionsWithLosses(): number {
    return new Set([...this.losses.partitions, ...this.refetch.withMissingWrites]).size
  }

  get state(): unknown[] {
    return [
      [...this.watermarks.incomplete],
      this.refetch.partitions,
      this.partitionsWithLosses,
      this.refetch.blockedReason,
    ]
  }
}

test('a refetch marks the partition, raises the epoch, discards page by page, pulls, and clears the mark', () => {
  const rig = new Rig({ config: { pageRecordsMax: 2 } })
  expect(rig.refetch.wakeAtMs).toBe(never)
  expect(rig.damage().state).toEqual([[], 1, 0, undefined])
  rig.refetch.onTimer(rig.now)
  expect([rig.state, rig.invalidated, epochOfActor(rig.epoch.actor), rig.refetch.wakeAtMs]).toEqual([
    [[0], 1, 0, undefined],
    [0],
    1,
    0,
  ])
  rig.store.sortStepsLeft = 2
  for (const ms of [1200, 1400]) rig.refetch.onTimer(rig.at(ms))
  expect([rig.events, rig.pulls.open, rig.invalidated]).toEqual([[], [], [0]])
  expect([rig.run(1400), rig.run(), rig.stored()]).toEqual([
    ['refetch 0 from 2,3'],
    ['refetch 0 from 2,3'],
    { [b]: both },
  ])
  rig.pulls.end(true)
  expect([rig.events, rig.state, rig.refetch.wakeAtMs]).toEqual([
    ['records-discarded 0 2', 'partition-refetched 0'],
    [[], 0, 0, undefined],
    never,
  ])
})

test.each([
  [false, false],
  [true, true],
])('after a pull that is complete %s with a full disk %s, the next begins in 200 ms', (isComplete, full) => {
  const rig = new Rig().damage()
  rig.run(1000)
  rig.store.full = full
  rig.pulls.end(isComplete)
  expect([rig.refetch.wakeAtMs, rig.run(1199), rig.run(1200), rig.state[0]]).toEqual([
    1200,
    [],
    ['refetch 0 from 2,3'],
    [0],
  ])
})

test('a discard that the store refuses starts again', () => {
  const rig = new Rig().damage()
  rig.refetch.onTimer(rig.now)
  rig.store.full = true
  expect([rig.run(), rig.events.length]).toEqual([[], 0])
  rig.store.full = false
  expect([rig.run(), rig.events]).toEqual([['refetch 0 from 2,3'], ['records-discarded 0 2']])
})

test.each<[RigOptions, number[], number]>([
  [{}, [2, 3], 2],
  [{ buckets: [{ ...defaultBucket, n: 2 }, siblingsBucket] }, [2], 2],
])('with %j and the dead replicas %j, nothing is discarded until %i returns', (options, dead, awaited) => {
  const rig = new Rig(options, dead).damage()
  expect([rig.run(), rig.state, rig.events]).toEqual([[], [[], 1, 0, waitsFor(awaited)], []])
  rig.verdicts.clear()
  expect([rig.refetch.blockedReason, rig.run().length]).toEqual([undefined, 1])
})

test('a dead replica that is leaving is not awaited', () => {
  const rig = new Rig({}, [3]).damage()
  rig.changeMember(3, { state: 'leaving' })
  expect(rig.run()).toEqual(['refetch 0 from 2'])
  rig.pulls.end(true, ({ incomplete }) => incomplete.add(2))
  expect(rig.state).toEqual([[], 0, 1, undefined])
})

test('a refetch whose only live source is damaged too waits for the dead one', () => {
  const rig = new Rig({}, [3]).damage()
  rig.run()
  rig.pulls.end(true, ({ incomplete }) => incomplete.add(2))
  expect(rig.state).toEqual([[0], 1, 0, waitsFor(3)])
  rig.run()
  rig.pulls.end(false)
  expect(rig.state).toEqual([[0], 1, 0, undefined])
})

const five = { n: 5, r: 3, w: 3 }
const deadCopy = (member: number) =>
  `multi-master records were damaged, and node ${member} may have their only other copy, but is dead`

test.each<[Partial<Bucket>, number[], number[], string | undefined]>([
  [{}, [], [2], undefined],
  [{}, [], [2, 3], 'the multi-master records of all replicas were damaged'],
  [{}, [3], [], deadCopy(3)],
  [{ r: 1, w: 3 }, [3], [], undefined],
  [{ r: 2, w: 3, change: { n: 3, r: 1, w: 3, ownersMin: 3, copiesMin: 2 } }, [3], [], deadCopy(3)],
  [five, [5], [], undefined],
  [five, [5], [2], deadCopy(5)],
  [five, [4, 5], [], deadCopy(4)],
  [five, [], [2, 3, 4], undefined],
])(
  'with %j, the dead replicas %j and the damaged ones %j, the reported loss is: %s',
  (quorums, dead, damaged, reason) => {
    const rig = new Rig({ claim: [[1, 2, 3, 4, 5]], buckets: [{ ...siblingsBucket, ...quorums }] }, dead).damage()
    rig.run()
    rig.pulls.end(true, ({ incomplete }) => damaged.map((member) => incomplete.add(member)))
    const losses = reason === undefined ? [] : [`writes-may-be-lost 0 ${reason}`]
    expect([rig.events.slice(1), rig.state]).toEqual([
      [...losses, 'partition-refetched 0'],
      [[], 0, losses.length, undefined],
    ])
  },
)

test('a skipped replica is pulled from when it returns, which withdraws the loss', () => {
  const rig = new Rig({}, [3]).damage()
  rig.run()
  rig.pulls.end(true)
  expect(rig.run()).toEqual([])
  rig.verdicts.clear()
  for (const isComplete of [false, true]) {
    expect([rig.run(), rig.run(), rig.partitionsWithLosses]).toEqual([['repair 0 from 2,3'], ['repair 0 from 2,3'], 1])
    rig.pulls.end(isComplete)
  }
  expect([rig.partitionsWithLosses, rig.refetch.wakeAtMs]).toEqual([0, never])
})

test.each([
  [2, 1],
  [3, 0],
])('with w = %i, %i losses remain if the partition moves before the skipped replica returns', (w, losses) => {
  const rig = new Rig({ buckets: [{ ...siblingsBucket, w }] }, [3]).damage()
  rig.run()
  rig.pulls.end(true)
  rig.adopt({ claim: [[1, 2, 4]], changedAt: [2] })
  expect([rig.run(), rig.partitionsWithLosses, rig.refetch.wakeAtMs]).toEqual([[], losses, never])
})

test('a sole replica discards nothing until it is departing and has a successor, and then reports its loss once', () => {
  const rig = new Rig({ claim: [[1]], config: { pageRecordsMax: 1 } }).damage()
  const blocked = [[], [[], 0, 0, 'the only copy of some multi-master records of partition 0']]
  rig.changeMember(1, { state: 'drained' })
  expect([rig.run(), rig.state]).toEqual(blocked)
  rig.changeMember(1, { state: 'up' })
  rig.adopt({ moves: [{ partition: 0, to: [2], phase: 'readOld' }] })
  expect([rig.run(), rig.state]).toEqual(blocked)
  rig.changeMember(1, { state: 'drained' })
  expect([rig.refetch.blockedReason, rig.run(), rig.events]).toEqual([
    undefined,
    ['refetch 0 from 2'],
    [soleLoss, 'records-discarded 0 2'],
  ])
})

test('a loss of the log marks the replicated partitions first, pauses, and reports the others as lost', () => {
  const rig = new Rig({ claim: [[1], [1, 2], [2, 3], [3, 1]] })
  const tree = rig.trees.of(1)
  rig.refetch.prepareLoss()
  expect([rig.run(), rig.state, rig.invalidated, epochOfActor(rig.epoch.actor)]).toEqual([
    [],
    [[1, 3], 2, 0, undefined],
    [1, 3],
    1,
  ])
  rig.refetch.onLostWrites()
  expect([rig.run(), rig.events, rig.state]).toEqual([
    ['refetch 1 from 2', 'refetch 3 from 3'],
    [soleLoss],
    [[1, 3], 2, 1, undefined],
  ])
  expect(rig.trees.of(1)).not.toBe(tree)
})

test('after a loss on a full disk, a partition is marked in memory, and on disk before it is pulled', () => {
  const rig = new Rig()
  rig.store.full = true
  rig.refetch.onLostWrites()
  expect([rig.run(), rig.state[0]]).toEqual([[], [0]])
  rig.store.full = false
  expect([rig.run(), rig.store.getMeta('incomplete/0')]).toEqual([['refetch 0 from 2,3'], new Uint8Array()])
})
