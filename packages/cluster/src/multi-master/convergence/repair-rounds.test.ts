import { describe, expect, test } from 'vitest'
import { keyOf, ReplicaRig, type RigOptions } from '../../testing/replica-rig.js'
import { ScriptedPulls } from '../../testing/scripted-pulls.js'
import { decodeRepairReport, type RepairReport } from './repair-format.js'
import { RepairRounds } from './repair-rounds.js'
import { ReplicaScrub } from './replica-scrub.js'

/** Rounds take 800 ms, and the grace period is 100 ms. */
class Rig extends ReplicaRig {
  readonly pulls = new ScriptedPulls(this)
  readonly repaired: number[] = []
  readonly reports: (RepairReport & { to: number })[] = []
  blocked: number[] = []
  readonly rounds = new RepairRounds(this.deps, {
    pulls: this.pulls,
    send: (to, _type, body) => this.reports.push({ ...decodeRepairReport(body), to: Number.parseInt(to, 16) }) > 0,
    blocked: () => this.blocked,
    onRepaired: (partition) => this.repaired.push(partition),
  })

  constructor(options: RigOptions = {}) {
    super({ ...options, config: { repairIntervalMs: 800, tombstoneGraceMs: 100, ...options.config } })
  }

  hear(fields: Partial<RepairReport> = {}, members = [2, 3, 4, 5]): this {
    const report = {
      epoch: this.deps.routes.epoch,
      wallMs: 1000,
      fencedMs: 800,
      blocked: new Set<number>(),
      pulledMs: new Map(),
    }
    for (const member of members) this.rounds.onReport(member, { ...report, ...fields }, this.now)
    return this
  }

  /** Returns the report that is sent, if any. */
  wake(nowMs: number): RepairReport | undefined {
    this.reports.length = 0
    this.rounds.onTimer(this.at(nowMs))
    return this.reports[0]
  }
}

describe('repair rounds', () => {
  test('report to all other members four times per interval, and check eight times', () => {
    const rig = new Rig().hear({ fencedMs: 500 }).hear({ wallMs: 700, fencedMs: 0 }, [4])
    rig.changeMember(5, { state: 'removed' })
    rig.hear({ wallMs: 1, fencedMs: 0 }, [5])
    rig.blocked = [0]
    rig.wake(1000)
    const report = { epoch: 2, wallMs: 1000, fencedMs: 600, blocked: new Set([0]), pulledMs: new Map() }
    expect([rig.reports, rig.deps.clock.ms]).toEqual([[2, 3, 4].map((to) => ({ ...report, to })), 651])
    const steps = [1099, 1100, 1200].map((ms) => [rig.wake(ms) !== undefined, rig.rounds.wakeAtMs])
    expect(steps).toEqual([
      [false, 1100],
      [false, 1200],
      [true, 1300],
    ])
  })

  test.each<[string, (rig: Rig) => unknown, number]>([
    ['all clocks are ahead of its own', (rig) => rig.hear({ wallMs: 5000 }), 900],
    ['a member has not reported', (rig) => rig.hear({ fencedMs: 0 }, [2, 3, 4]), 0],
    [
      'a report is of a later epoch',
      (rig) => rig.hear({ fencedMs: 0 }, [2, 3, 4]).hear({ epoch: 2, fencedMs: 0 }, [5]),
      0,
    ],
    ['a member has a fence in the future', (rig) => rig.hear({ fencedMs: 5000 }, [2]), 5000],
    ['the disk is full', (rig) => Object.assign(rig.hear().store, { full: true }), 0],
  ])('if %s, set the right fence', (_, prepare, fencedMs) => {
    const rig = new Rig()
    prepare(rig)
    expect(rig.wake(1000)?.fencedMs).toBe(fencedMs)
  })

  test.each<RigOptions>([{ buckets: [] }, { config: { repairIntervalMs: Number.POSITIVE_INFINITY } }])(
    'do nothing with %j',
    (options) => {
      const rig = new Rig(options)
      expect([rig.wake(1000), rig.pulls.open, rig.rounds.wakeAtMs <= 2000]).toEqual([undefined, [], true])
    },
  )

  test('pull each own partition that is not moving, at a random time and then once per interval', () => {
    const rig = new Rig({
      claim: [
        [1, 2, 3],
        [2, 3, 4],
        [1, 2, 3],
        [4, 5, 1],
      ],
      moves: [{ partition: 2, to: [1, 2, 4], phase: 'readOld' }],
    })
    Object.assign(rig.deps, { random: () => 0.25 })
    rig.verdicts.set(5, 'dead')
    const openAt = (ms: number) => {
      rig.wake(ms)
      return rig.pulls.open
    }
    const pulls = ['repair 0 from 2,3', 'repair 3 from 4']
    expect([1000, 1100, 1200].map(openAt)).toEqual([[], [], pulls])
    rig.pulls.end(true)
    expect([1900, 2000, 2800].map(openAt)).toEqual([[], pulls, pulls])
  })

  const none = () => {}

  test.each<[string, (rig: Rig) => unknown, (rig: Rig) => unknown, number | undefined]>([
    [
      'is the lowest fence at the start of the pull',
      (rig) => rig.hear({ fencedMs: 700 }, [5]),
      (rig) => rig.hear(),
      700,
    ],
    ['ignores what is blocked elsewhere', (rig) => rig.hear({ blocked: new Set([1]) }), none, 800],
    ['is absent if a member is blocked', (rig) => rig.hear({ blocked: new Set([0]) }, [5]), none, undefined],
    ['is absent if this node is blocked', (rig) => rig.blocked.push(0), none, undefined],
    ['is absent if a replica is dead', (rig) => rig.verdicts.set(3, 'dead'), none, undefined],
    ['is absent if the reports predate the replicas', (rig) => rig.adopt({ changedAt: [2] }), none, undefined],
    ['is absent if the replicas have changed since', none, (rig) => rig.adopt({ changedAt: [2] }), undefined],
    ['is absent if it cannot be made durable', none, (rig) => Object.assign(rig.store, { full: true }), undefined],
    ['is withdrawn when records are lost', none, (rig) => rig.rounds.invalidate(0), undefined],
  ])('report a pulled time that %s', (_, before, after, pulledMs) => {
    const rig = new Rig().hear()
    before(rig)
    rig.wake(1000)
    rig.pulls.end(true)
    after(rig)
    expect(rig.wake(1200)!.pulledMs.get(0)).toBe(pulledMs)
  })

  test('report no pulled time after a failed pull, and report at once when records are lost', () => {
    const rig = new Rig().hear()
    rig.wake(1000)
    rig.pulls.end(false)
    expect(rig.wake(1200)!.pulledMs.size).toBe(0)
    rig.rounds.invalidate(0)
    expect(rig.wake(1201)).toBeDefined()
  })

  test('raise the repaired time to the lowest pulled time of the replicas, once it is stored', () => {
    const rig = new Rig().hear()
    rig.wake(1000)
    rig.pulls.end(true)
    const steps = [
      [900, undefined],
      [900, 700],
      [700, 700],
      [600, 900],
      [900, 900, 1],
      [900, 900],
    ].map(([second, third, isFull], i) => {
      rig.hear({ pulledMs: new Map([[0, second!]]) }, [2]).hear({ pulledMs: new Map(third ? [[0, third]] : []) }, [3])
      rig.store.full = isFull === 1
      rig.wake([1200, 1300, 1400, 1600, 1700, 1800][i]!)
      return `${rig.watermarks.repairedMs[0]} ${rig.repaired.length}`
    })
    expect(steps).toEqual(['0 0', '700 1', '700 1', '700 1', '700 1', '800 2'])
  })
})

describe('with a fence in the future', () => {
  test('the fence advances at half speed, and new timestamps stay half a grace period above it', () => {
    const rig = new Rig().hear({ fencedMs: 5000 })
    const steps = [1000, 1200, 3000].map((ms) => [rig.wake(ms)!.fencedMs, rig.deps.clock.ms])
    expect(steps).toEqual([
      [5000, 5051],
      [5100, 5151],
      [6000, 6051],
    ])
    expect([11_051, 11_052].map((ms) => rig.deps.clock.observe(ms, 0, 1000))).toEqual([true, false])
  })

  test('the repaired time follows a fence into the future', () => {
    const rig = new Rig()
    rig.watermarks.raiseFence(5000)
    rig.hear({ fencedMs: 5000, pulledMs: new Map([[0, 5000]]) }).wake(1000)
    rig.pulls.end(true)
    rig.wake(1200)
    expect(rig.watermarks.repairedMs[0]).toBe(5000)
  })

  test('values count as expired by the slowest clock, which the own earlier report does not hold back', () => {
    const rig = new Rig().hear({ wallMs: 3000 }).hear({ wallMs: 2000 }, [3])
    const steps = [1000, 2500].map((wallMs, i) => {
      rig.wallMs = wallMs
      rig.wake(1000 + 100 * i)
      return [rig.watermarks.wallMs, rig.watermarks.slowestWallMs]
    })
    expect(steps).toEqual([
      [1000, 1000],
      [2500, 2000],
    ])
  })

  test('a fence that no timestamp could exceed is ignored', () => {
    expect(new Rig().hear({ fencedMs: 2 ** 47 }).wake(1000)!.fencedMs).toBe(900)
  })
})

describe('a scrub', () => {
  function scrubOf(options: RigOptions = {}) {
    const rig = new Rig({
      claim: [
        [1, 2, 3],
        [1, 2, 4],
      ],
      ...options,
    })
    const scrub = new ReplicaScrub(rig.deps, rig.pulls)
    const wake = (ms = 1000) => {
      scrub.onTimer(rig.at(ms))
      return rig.pulls.open
    }
    return { rig, scrub, wake }
  }

  test('compares one partition at a time, and reports findings and partitions with a dead replica', () => {
    const { rig, scrub, wake } = scrubOf()
    rig.verdicts.set(4, 'dead')
    expect([wake(), wake()]).toEqual([['scrub 0 from 2,3'], ['scrub 0 from 2,3']])
    rig.pulls.end(true, (findings) =>
      ['removed', 'undecided'].map((kind) => findings.count(kind as 'removed', keyOf('k'))),
    )
    expect([wake(), scrub.progress.isDone]).toEqual([['scrub 1 from 2'], false])
    rig.pulls.end(true)
    const differences = [{ partition: 0, removed: 1, undecided: 1, keys: ['k'] }]
    expect([wake(), scrub.progress, scrub.wakeAtMs]).toEqual([
      [],
      { isDone: true, differences, unchecked: [1] },
      Number.POSITIVE_INFINITY,
    ])
  })

  test('tries each partition twelve times, 250 ms apart, and counts undecided keys once', () => {
    const { rig, scrub, wake } = scrubOf()
    for (let i = 0; i < 24; i++) {
      if (i % 12 > 0) expect(wake(999 + 250 * i)).toEqual([])
      expect(wake(1000 + 250 * i)).toEqual([i < 12 ? 'scrub 0 from 2,3' : 'scrub 1 from 2,4'])
      rig.pulls.end(false, (findings) => findings.count('undecided', keyOf('k')))
    }
    const differences = [0, 1].map((partition) => ({ partition, removed: 0, undecided: 1, keys: ['k'] }))
    expect(scrub.progress).toEqual({ isDone: false, differences, unchecked: [0, 1] })
  })

  test.each([
    [1, 'scrub 0 from 2,3'],
    [4, 'scrub 0 from '],
  ])('at member %i leaves out the target of a move', (self, pull) => {
    expect(scrubOf({ self, moves: [{ partition: 0, to: [2, 3, 4], phase: 'readOld' }] }).wake()).toEqual([pull])
  })
})
