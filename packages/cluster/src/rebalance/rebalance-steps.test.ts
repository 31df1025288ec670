// The exact effects of one node's `Rebalance` and `AbsenceMonitor`. rebalance.test.ts runs whole moves.
import { describe, expect, test } from 'vitest'
import type { PullScheduler } from '../multi-master/convergence/pull-scheduler.js'
import { ReplicaRig } from '../testing/replica-rig.js'
import { bucketOf, digits, hexId, moveOf, type Sketch, sketch } from '../testing/topology-sketch.js'
import { AbsenceMonitor } from './absence-monitor.js'
import { decodeReady, encodeReady, moveType } from './move-format.js'
import { type Propose, Rebalance } from './rebalance.js'

type Situation = Sketch & { self?: number; dead?: string; config?: object }

function rigOf({ self = 4, dead = '', config, ...topology }: Situation) {
  const rig = new ReplicaRig({
    ...sketch({ rows: [], claim: ['123'], buckets: [bucketOf(3, 2, 2)], ...topology }),
    self,
    config,
  })
  for (const member of digits(dead)) rig.verdicts.set(member, 'dead')
  const effects: string[] = []
  const proposals: Parameters<Propose>[2][] = []
  const propose: Propose = (change, deadlineMs, onDone) => {
    effects.push(`${Object.values(change).join(' ')} until ${deadlineMs}`)
    proposals.push(onDone)
  }
  return { rig, effects, proposals, propose }
}

/** A node during the move of partition 0 from 123 to 124. `at` runs its timer, and returns the effects. */
function mover(situation: Situation = {}) {
  const { rig, effects, proposals, propose } = rigOf({
    target: ['124'],
    moves: [moveOf('124', 'readOld')],
    ...situation,
  })
  const pulls: ((isComplete: boolean) => void)[] = []
  const pull: PullScheduler['pull'] = (partition, from, purpose, done) => {
    effects.push(`${purpose} ${partition} from ${from.map(({ member, n }) => `${member}/${n}`).join(' ')}`)
    pulls.push(done)
  }
  const rebalance = new Rebalance(rig.deps, { pull } as PullScheduler, (id, type, body) => {
    const { from, to, moves } = decodeReady(body)
    expect([type, from, id]).toEqual([moveType.ready, rig.deps.self, hexId(to)])
    return (
      effects.push(`ready ${moves.map(({ partition, replicaEpoch }) => `${partition}@${replicaEpoch}`)} >${to}`) > 0
    )
  })
  rebalance.propose = propose
  return {
    ...{ rig, rebalance, pulls, proposals },
    at(ms: number) {
      rebalance.onTimer(rig.at(ms))
      return effects.splice(0)
    },
    hear(from: number, replicaEpoch = 1, { to = 1, sender = 0, type = moveType.ready as number } = {}) {
      rebalance.receive(
        hexId(sender || from),
        type,
        encodeReady({ from, to, moves: [{ partition: 0, replicaEpoch }] }),
        rig.now,
      )
    },
    adopt(fields: Parameters<ReplicaRig['adopt']>[0]) {
      rig.adopt(fields)
      rebalance.adopt()
    },
    /** Makes a write that is not durable until the returned function is called. */
    writeSlowly() {
      rig.store.slow = true
      rig.store.putMeta('name', Uint8Array.of(1))
      rig.store.sync()
      return () => rig.store.becomeDurable()
    },
  }
}

const fill = 'fill 0 from 1/3 2/3 3/3'
const leaving = (...numbers: number[]) =>
  Object.fromEntries(numbers.map((each) => [each, { state: 'leaving' as const }]))
const changing = (copiesMin: number) => [bucketOf(3, 3, 3, { change: { n: 3, r: 2, w: 2, ownersMin: 3, copiesMin } })]

describe('a replica', () => {
  test.each<[string, Situation, string[]]>([
    ['fetches from all old replicas', {}, [fill]],
    ['except itself', { self: 2 }, ['fill 0 from 1/3 3/3']],
    ['unless it is not a new one', { self: 3 }, []],
    [
      'once for each n in which it takes part',
      { self: 2, buckets: [1, 2, 3, 3].map((n, i) => bucketOf(n, n, 1, { name: `b${i}`, number: i + 1 })) },
      ['fill 0 from 1/2 1/3 3/3'],
    ],
    ['waits for a dead one', { dead: '3' }, []],
    ['but not if that is leaving', { dead: '3', members: leaving(3) }, ['fill 0 from 1/3 2/3']],
    ['unless two such are a write quorum', { dead: '23', members: leaving(2, 3) }, []],
    ['or were one before a change', { dead: '23', members: leaving(2, 3), buckets: changing(2) }, []],
    ['with w = 3 they are none', { dead: '23', members: leaving(2, 3), buckets: changing(3) }, ['fill 0 from 1/3']],
    [
      'with w = 1 one source is enough',
      { dead: '23', members: leaving(2, 3), buckets: [bucketOf(3, 3, 1)] },
      ['fill 0 from 1/3'],
    ],
    ['but not none', { dead: '123', members: leaving(1, 2, 3), buckets: [bucketOf(3, 3, 1)] }, []],
    [
      'except in a deleted bucket',
      { dead: '123', members: leaving(1, 2, 3), buckets: [bucketOf(3, 3, 1, { name: '7' })] },
      ['fill 0 from '],
    ],
    ['which is still fetched if it can be', { buckets: [bucketOf(3, 2, 2, { name: '7' })] }, [fill]],
    [
      'waits for a member that is out and a quorum',
      { dead: '3', members: { 3: { state: 'out' } }, buckets: [bucketOf(3, 3, 1)] },
      [],
    ],
  ])('%s', (_, situation, expected) => {
    expect(mover(situation).at(0)).toEqual(expected)
  })

  test('is ready once its fetch is complete and durable, and says so every 200 ms', () => {
    const { rebalance, pulls, at, writeSlowly } = mover()
    expect([at(0), at(200)]).toEqual([[fill], []])
    pulls[0]!(false)
    expect([at(399), at(400)]).toEqual([[], [fill]])
    const becomeDurable = writeSlowly()
    pulls[1]!(true)
    expect(at(600)).toEqual([])
    becomeDurable()
    expect([at(800), at(1000), rebalance.wakeAtMs]).toEqual([['ready 0@1 >1'], ['ready 0@1 >1'], 1200])
  })

  test('starts over if the move does, whatever the earlier fetch reports', () => {
    const { pulls, at, adopt } = mover()
    at(0)
    adopt({ changedAt: [2] })
    expect(at(1)).toEqual([fill])
    pulls[0]!(false)
    adopt({})
    expect(at(2)).toEqual([])
    pulls[1]!(true)
    expect(at(202)).toEqual(['ready 0@2 >1'])
  })

  test('is ready for the finish once the topology is durable, and sleeps after the move', () => {
    const { rebalance, at, adopt, writeSlowly } = mover({ self: 3, moves: [moveOf('124', 'readNew')] })
    expect(at(0)).toEqual(['ready 0@1 >1'])
    const becomeDurable = writeSlowly()
    adopt({ changedAt: [2] })
    expect([at(1), at(201)]).toEqual([[], []])
    becomeDurable()
    rebalance.cannotStore = (member) => member === 1
    expect(at(401)).toEqual(['ready 0@2 >2'])
    adopt({ moves: [], claim: [digits('124')] })
    expect([at(402), rebalance.wakeAtMs]).toEqual([[], Number.POSITIVE_INFINITY])
  })
})

describe('the driver', () => {
  function driver(situation: Situation = {}) {
    const node = mover({ self: 1, epoch: 3, changedAt: [2], ...situation })
    node.at(0)
    node.pulls[0]!(true)
    node.hear(2, 2)
    return node
  }

  test('advances when all new replicas are ready, and pauses after each proposal', () => {
    const { rig, proposals, at, hear } = driver()
    expect(at(200)).toEqual([])
    hear(4, 2)
    hear(4, 1)
    expect([at(400), at(600)]).toEqual([['moves advance 0 3 until 5400'], []])
    Object.assign(rig.deps, { random: () => 0.5 })
    proposals[0]!({ status: 'ok', epoch: 3 }, rig.at(600))
    expect([at(849), at(1049), at(1249)]).toEqual([[], [], ['moves advance 0 3 until 6249']])
  })

  test.each<[string, number, object]>([
    ['of an earlier phase', 1, {}],
    ['of a later phase', 3, {}],
    ['for another member', 2, { to: 2 }],
    ['from another node', 2, { sender: 5 }],
    ['of another type', 2, { type: moveType.ready + 1 }],
  ])('does not count a report %s', (_, replicaEpoch, fields) => {
    const { at, hear } = driver()
    hear(4, replicaEpoch, fields)
    expect(at(200)).toEqual([])
  })

  test('proposes nothing if it is told not to', () => {
    const { at, hear } = driver({ config: { drivesMoves: false } })
    hear(4, 2)
    expect(at(200)).toEqual([])
  })
})

describe('an absent member', () => {
  /** Runs the monitor of member 1 each second up to `untilMs`. Members are removed after 5 s. */
  function monitored(situation: Situation = {}) {
    const { rig, effects, proposals, propose } = rigOf({
      self: 1,
      dead: '3',
      config: { awayMaxMs: 5000 },
      ...situation,
    })
    const monitor = new AbsenceMonitor(rig.deps)
    const run = (fromMs: number, untilMs: number) => {
      for (let ms = fromMs; ms <= untilMs; ms += 500) monitor.onTimer({ monotonicMs: ms, wallMs: ms }, propose)
      return [...rig.events.splice(0), ...effects.splice(0)]
    }
    return { rig, monitor, proposals, run }
  }

  test('is logged at once, and removed after its time, by one proposal at a time', () => {
    const { rig, monitor, proposals, run } = monitored()
    expect([run(1000, 6500), [...monitor.sinceMs]]).toEqual([['collection-stopped 3'], [[3, 1000]]])
    expect(run(7000, 9000)).toEqual(['remove 3 until 12000'])
    proposals[0]!({ status: 'error', code: 'CASKADE_UNAVAILABLE', message: '' }, rig.now)
    expect(run(10_000, 10_000)).toEqual(['remove 3 until 15000'])
    proposals[1]!({ status: 'ok', epoch: 2 }, rig.now)
    rig.verdicts.clear()
    expect([run(11_000, 11_000), monitor.sinceMs.size]).toEqual([['away-too-long 3'], 0])
  })

  test('of two, the one that returns is no longer timed', () => {
    const { rig, monitor, run } = monitored({ dead: '34' })
    run(1000, 1000)
    rig.verdicts.delete(3)
    run(2000, 2000)
    expect([...monitor.sinceMs]).toEqual([[4, 1000]])
  })

  const outages = { times: 0, lastAtMs: 0, partitions: 0, maintenanceUntilMs: 3000 }
  test.each<[string, Situation, number | undefined]>([
    ['after its maintenance', { members: { 3: { outages } } }, 8000],
    ['as one of two among five', { dead: '35', members: { 5: { state: 'leaving' } } }, 7000],
    ['not as one of two among four', { dead: '34', members: { 5: { state: 'removed' } } }, undefined],
    ['not without a bucket', { buckets: [] }, undefined],
    ['not while it is leaving', { members: leaving(3) }, undefined],
    ['not with the only copy', { claim: ['3'], buckets: [bucketOf(1, 1, 1)] }, undefined],
  ])('is removed %s', (_, situation, atMs) => {
    const proposed = monitored(situation)
      .run(1000, 20_000)
      .filter((each) => each.startsWith('remove'))
    expect(proposed).toEqual(atMs ? [`remove 3 until ${atMs + 5000}`] : [])
  })

  test.each([
    [61_500, 1],
    [62_000, 0],
  ])('after this node was paused until %i ms, gets %i proposals', (resumedAtMs, count) => {
    const { run } = monitored()
    run(1000, 1000)
    expect(run(resumedAtMs, resumedAtMs)).toHaveLength(count)
  })
})
