import * as fc from 'fast-check'
import { describe, expect, test } from 'vitest'
import { createTopology } from '../coordination/create-topology.js'
import { initialConfigs } from '../coordination/partition-config-changes.js'
import { changeTopology, type TopologyChange } from '../coordination/topology-change.js'
import { decodeTopology, encodeTopology } from '../coordination/topology-format.js'
import { loadsOf } from '../port/claim.js'
import { lww } from '../port/resolution.js'
import { heldBy, isPlaced, type Topology } from '../port/topology.js'
import { replicaChanges } from '../testing/replica-changes.js'
import { inFile } from '../testing/strong-bugs.js'
import { withRecopyBug } from '../testing/with-bug.js'
import { nextMoveStep } from './move-policy.js'
import { nextConfigSteps, postponedBy } from './partition-config-policy.js'
import type { MemberFinding } from './recopy-format.js'
import { planRecopy, probationMs, type RecopyView } from './recopy-policy.js'

const hex = (n: number) => n.toString(16).padStart(16, '0')
const wallMs = 1_800_000_000_000
const day = 86_400_000

/**
 * Creates a topology with one node for each space-separated location. A location is a machine and an optional zone, as
 * in `a/x`.
 */
function clusterOf(locations: string, partitions = 64): Topology {
  const nodes = locations
    .split(' ')
    .map((location, i) => ({ id: hex(i + 1), host: location, zone: location.split('/')[1] ?? '', address: '' }))
  return createTopology({ nodes, partitions, strong: true })
}

const five = clusterOf('a b c d e')
const ten = clusterOf('a b c d e f g h i j', 1024)

function changed(topology: Topology, change: TopologyChange | undefined, apply = changeTopology): Topology {
  const outcome = apply(topology, change!, hex(topology.epoch))
  if (outcome.status === 'refused') throw new Error(outcome.message)
  return outcome.status === 'changed' ? outcome.topology : topology
}

/** Returns the topology after the first `count` strong partitions have reached their desired replicas. */
const copied = (topology: Topology, count = topology.partitions): Topology => ({
  ...topology,
  rows: initialConfigs(topology.target).map((configs, i) => (i < count ? configs : topology.rows[i]!)),
})

interface ReportOverrides {
  /**
   * Returns the time until `member` should be replaced (if dead) or get its partitions back (if alive again), according
   * to `reporter`. `undefined` if `reporter` reports nothing about that member.
   */
  wait?: (reporter: number, member: number) => number | undefined
  /** The used bytes of the member's 10,000-byte disk, on which a partition takes 10 bytes. */
  used?: (member: number) => number
}

function viewOf(
  topology: Topology,
  dead: number[],
  { wait = () => 0, used = () => 0 }: ReportOverrides = {},
): RecopyView {
  const living = topology.members.map(({ number }) => number).filter((number) => !dead.includes(number))
  const reports = living.map((reporter) => {
    const findings = topology.members.flatMap((each): MemberFinding | [] => {
      const [member, value] = [each.number, wait(reporter, each.number)]
      const isDead = dead.includes(member)
      return value !== undefined && isDead === isPlaced(each) ? { member, kind: isDead ? 'dead' : 'back', value } : []
    })
    const dataBytes = 10 * heldBy(topology, reporter).length
    return [
      reporter,
      { findings, disk: { device: 1, totalBytes: 10_000, usedBytes: used(reporter), dataBytes } },
    ] as const
  })
  return { self: living[0]!, dead, reports: new Map(reports), wallMs, diskShareMax: 0.85 }
}

const plan = (topology: Topology, dead: number[], overrides?: ReportOverrides) =>
  planRecopy(topology, viewOf(topology, dead, overrides))
const decided = (topology: Topology, dead: number[]) => changed(topology, plan(topology, dead).change)
const copiesBetween = (from: Topology, to: Topology) =>
  replicaChanges(
    from.rows.map((configs) => configs.at(-1)!.owners),
    to.target,
  ).flatMap(({ gained }) => gained)

describe('brakes', () => {
  test.for<[string, Topology, number[], ReportOverrides?]>([
    ['off', five, [5], { wait: () => undefined }],
    ['majority', ten, [1, 2, 3]],
    ['majority', five, [5], { wait: (reporter) => (reporter <= 2 ? 0 : undefined) }],
    ['many-away', five, [4, 5]],
    ['machines', clusterOf('a b c'), [3]],
    ['machines', clusterOf('a b c a b c'), [3, 6]],
    ['machines', clusterOf('a a a a a'), [3]],
    ['zones', clusterOf('a/x b/x c/y d/y e/z'), [5]],
    ['zones', clusterOf('a/x b/x c/x d/x e/y'), [5]],
    ['disk', five, [5], { used: (member) => (member === 2 ? 8450 : 8390) }],
  ])('%s', ([brake, topology, dead, overrides]) => {
    const { change, statuses } = plan(topology, dead, overrides)
    expect(change).toBeUndefined()
    expect(statuses).toMatchObject(dead.map((member) => ({ member, phase: 'held', brake })))
  })

  test.for<[string, Topology, number[], ReportOverrides?]>([
    ['a third of the machines', clusterOf('a b c d e f'), [5, 6]],
    ['one node of a machine', clusterOf('a b c a b c'), [3]],
    ['all nodes of a machine', clusterOf('a b c d a b c d'), [4, 8]],
    ['one machine of a zone', clusterOf('a/x b/x c/y d/y e/z'), [1]],
    ['a disk that stays just below', five, [5], { used: () => 8390 }],
    ['a full disk that the others can do without', five, [5], { used: (member) => (member === 2 ? 9000 : 0) }],
    ['a voter that has restarted', five, [5], { wait: (reporter) => (reporter === 1 ? 600_000 : 0) }],
  ])('none for %s', ([, topology, dead, overrides]) => {
    expect(plan(topology, dead, overrides).change).toMatchObject({ type: 'markOut', members: dead })
  })

  test('a node that has not told of its disk gets nothing', () => {
    const view = viewOf(five, [5])
    const reports = new Map([...view.reports].slice(0, 3))
    expect(planRecopy(five, { ...view, reports })).toEqual({
      statuses: [{ member: 5, phase: 'held', brake: 'no-report', brakeNode: 4 }],
    })
  })

  test('a machine counts as away until its partitions have their new copies', () => {
    const out = decided(five, [5])
    expect(plan(copied(out, 32), [4, 5]).statuses[0]!.brake).toBe('many-away')
    expect(decided(copied(out), [4, 5]).voters).toEqual([1, 2, 3])
  })

  test('maintenance holds off a change, also one that was decided before it', () => {
    const held = changed(five, { type: 'maintenance', members: [5], untilMs: wallMs + 7000 })
    expect(plan(held, [5])).toEqual({ statuses: [{ member: 5, phase: 'maintenance', inMs: 7000 }] })
    expect(changed(held, plan(five, [5]).change)).toBe(held)
    expect(planRecopy(held, { ...viewOf(held, [5]), wallMs: wallMs + 7000 }).change).toBeDefined()
  })

  test('a lost majority is not given up', () => {
    const out = decided(ten, ten.target[0]!.slice(0, 2))
    expect(out.rows).toBe(ten.rows)
    const rest = { ...out, rows: copied(out).rows.with(0, ten.rows[0]!) }
    expect(plan(rest, ten.target[0]!.slice(0, 2)).statuses[0]).toMatchObject({
      brake: 'lost-majority',
      partitionsLeft: 1,
    })
  })

  test('the rest of the copying waits for a dead new owner, or for damage', () => {
    const out = decided(ten, [5])
    const partition = heldBy(out, 5)[0]!
    const rest = { ...out, rows: copied(out).rows.with(partition, ten.rows[partition]!) }
    const [learner] = copiesBetween(rest, rest)
    expect(plan(rest, [5, learner!]).statuses).toContainEqual(
      expect.objectContaining({ brake: 'new-owner-dead', brakeNode: learner }),
    )

    const buckets = [{ name: 'a', number: 1, n: 3, r: 2, w: 2, resolution: lww }]
    const moving = { ...copied(out), buckets, claim: out.claim.with(partition, [1, 2, 5]) }
    const view = viewOf(moving, [5])
    const findings = [{ member: 5, kind: 'damaged', value: partition }] as const
    const reports = new Map(view.reports).set(2, { ...view.reports.get(2)!, findings })
    expect(planRecopy(moving, view).statuses).toMatchObject([{ phase: 'copying', partitionsLeft: 1 }])
    expect(planRecopy(moving, { ...view, reports }).statuses).toMatchObject([{ brake: 'damage', brakeNode: 2 }])
  })

  test('a bucket in which one owner is a quorum waits for it, unless the bucket is deleted', () => {
    const options = { n: 3, r: 3, w: 1, resolution: lww }
    const out = copied(decided(changed(five, { type: 'prefix', step: 'create', prefix: 'a', ttlMs: 0, options }), [5]))
    const view = { isAlive: (member: number) => member !== 5, ready: () => new Set<number>() }
    expect(plan(out, [5]).statuses).toMatchObject([{ phase: 'held', brake: 'bucket' }])
    expect(nextMoveStep(out, view)).toBeUndefined()
    expect(plan(out, [4, 5]).change).toMatchObject({ members: [4] })
    expect(nextMoveStep({ ...out, prefixes: [] }, view)).toMatchObject({ step: 'start' })
    expect(nextMoveStep(changed(out, { type: 'remove', member: 5 }), view)).toMatchObject({ step: 'start' })
  })
})

test('the copies are spread evenly, and the vote goes to a living node', () => {
  const out = changed(ten, plan(ten, [2, 6], { wait: (_, member) => member - 2 }).change)
  expect(out.voters).toEqual([1, 3, 4, 5, 7])
  expect(Math.max(...loadsOf(decided(ten, [2]).target).values())).toBeLessThan((1.05 * 3072) / 9)
})

test('the progress counts what learners have, and new owners beside the dead one', () => {
  const out = decided(ten, [5])
  const [first, ...others] = heldBy(out, 5)
  const config = { ...out.rows[first!]![0]!, owners: [...out.target[first!]!, 5] }
  const view = viewOf(out, [5])
  const reports = new Map(view.reports).set(1, {
    ...view.reports.get(1)!,
    findings: [{ member: 5, kind: 'copied', value: 2500 }],
  })
  const [status] = planRecopy({ ...out, rows: out.rows.with(first!, [config]) }, { ...view, reports }).statuses
  expect(status!.progress! * (others.length + 1)).toBeCloseTo(3.5)
})

test('a full disk gets nothing', () => {
  const { change } = plan(ten, [5], { used: (member) => (member === 2 ? 9000 : 0) })
  expect([...new Set(copiesBetween(ten, changed(ten, change)))].sort((a, b) => a - b)).toEqual([
    1, 3, 4, 6, 7, 8, 9, 10,
  ])
})

test.for(['a a a a b c d', 'a a b c d'])('no machine of %s gets half of the votes', (locations) => {
  const before = clusterOf(locations)
  const { voters, members } = changed(decided(before, [before.members.length]), { type: 'setSettings', settings: {} })
  expect(voters.map((voter) => members[voter - 1]!.host)).toEqual(['a', 'b', 'c'])
})

test('the new owner is added before the dead one goes, so that no single owner can be left', () => {
  const settled = { ...five, rows: five.rows.map(([config]) => [{ ...config!, settled: true }]) }
  const [no, yes] = [() => false, () => true]
  const deadForMs = (member: number) => (member === 5 ? 0 : undefined)
  const view = {
    // Member 4 is the dead node's neighbour on the copyset ring, so they share partitions.
    self: 4,
    deadForMs,
    isSettled: yes,
    isCaughtUp: yes,
    betterLeader: () => undefined,
    hasRestarted: no,
    refuses: no,
  }
  const counts = nextConfigSteps(decided(settled, [5]), view).map((step) => 'owners' in step && step.owners!.length)
  expect(new Set(counts)).toEqual(new Set([4]))
})

test('partitions with the fewest copies go first', () => {
  const joined = changed(five, { type: 'join', node: { id: hex(6), host: 'f', zone: '', address: '' }, life: hex(6) })
  // Make node 1 the leader of every partition that it holds. It then leads some partitions that have a replica on the
  // dead node 5, and some that do not.
  const configs = joined.rows.map(([config]) => [config!.owners.includes(1) ? { ...config!, leader: 1 } : config!])
  const out = decided({ ...joined, rows: configs }, [5])
  const lacking = heldBy(out, 5)
  const view = { self: 1, deadForMs: (member: number) => (member === 5 ? 1 : undefined), refuses: () => false }
  const postponed = [...postponedBy(out, view)]
  expect(postponed).not.toEqual([])
  expect(postponed.filter((partition) => lacking.includes(partition))).toEqual([])
  const moving = { ...out, claim: five.claim, settings: { replicas: 3, movesMax: lacking.length } }
  expect(nextMoveStep(moving, { isAlive: (member) => member !== 5, ready: () => new Set() })).toMatchObject({
    partitions: lacking,
  })
})

describe('a node that returns', () => {
  test.for([0, 300, 1024])('after %i partitions keeps what it has, and only it gets copies', (count) => {
    const before = copied(decided(ten, [4]), count)
    const back = decided(before, [])
    const copies = copiesBetween(before, back)
    expect(loadsOf(back.target).get(4)).toBeOneOf([307, 308])
    expect(copies).toEqual(Array(loadsOf(back.target).get(4)! - heldBy(before, 4).length).fill(4))
  })

  test('and dies again before it has got anything causes no copies', () => {
    const before = copied(decided(ten, [4]))
    expect(copiesBetween(before, decided(decided(before, []), [4]))).toEqual([])
  })

  test('waits for its own report and for room on its disk, and stays drained if an operator says so', () => {
    const out = copied(decided(five, [5]))
    expect(plan(out, [], { wait: (reporter) => (reporter === 5 ? 900 : 0) })).toEqual({
      statuses: [{ member: 5, phase: 'returning', inMs: 900 }],
    })
    expect(plan(out, [], { used: () => 8200 }).statuses).toMatchObject([{ brake: 'disk', brakeNode: 5 }])
    const drained = changed(out, { type: 'drain', member: 5 })
    expect(changed(drained, plan(out, []).change)).toBe(drained)
  })

  test('needs room for all that its zone gives it', () => {
    const out = copied(decided(clusterOf('a/x b/x c/x d/x e/y f/y g/y h/y i/z j/z'), [10]))
    expect([8170, 8190].map((used) => plan(out, [], { used: () => used }).statuses[0]!.phase)).toEqual([
      'returning',
      'held',
    ])
  })

  test('can be the survivor when all others are given up', () => {
    const { target } = changed(decided(five, [5]), { type: 'giveUp', members: [1, 2, 3, 4], copies: [] })
    expect([...loadsOf(target)]).toEqual([[5, 64]])
  })

  test('must stay longer each time, until it has not been out for a week', () => {
    let topology = five
    const minutes = [0, 1, 2, 3, 4, 5, 6, 7, 8, 16].map((days) => {
      const out = changed(topology, { type: 'markOut', members: [5], dead: [5], atMs: wallMs + days * day })
      topology = decided(out, [])
      return probationMs(out.members[4]!, 600_000) / 60_000
    })
    expect(minutes).toEqual([0.5, 20, 40, 80, 160, 320, 640, 1280, 1440, 0.5])
  })
})

const anyCluster = fc.record({
  zones: fc.integer({ min: 1, max: 4 }),
  nodes: fc.array(
    fc.record({
      machine: fc.nat(7),
      isDead: fc.constantFrom(false, false, false, true),
      isPatient: fc.constantFrom(false, false, false, false, true),
    }),
    { minLength: 3, maxLength: 12, size: 'max' },
  ),
  used: fc.constantFrom(0, 0, 8400, 8470),
})

async function checkAnyDecision(modules = { planRecopy, changeTopology }) {
  let decisions = 0
  const property = fc.property(anyCluster, ({ zones, nodes, used }) => {
    const before = clusterOf(nodes.map(({ machine }) => `${machine}/${machine % zones}`).join(' '), 32)
    const at = (member: number) => nodes[member - 1]!
    const dead = nodes.flatMap(({ isDead }, i) => (isDead ? i + 1 : []))
    const view = viewOf(before, dead, { used: () => used, wait: (reporter) => Number(at(reporter).isPatient) })
    const { change, statuses } = modules.planRecopy(before, view)
    expect(statuses.map(({ member }) => member)).toEqual(dead)
    if (change === undefined) return
    decisions++
    const after = changed(before, change, modules.changeTopology)
    expect(decodeTopology(encodeTopology(after))).toEqual(after)
    expect(after.members.filter(({ state }) => state === 'out').map(({ number }) => number)).toEqual(change.members)

    const agreeing = before.voters.filter((voter) => !at(voter).isDead && !at(voter).isPatient)
    expect(2 * agreeing.length).toBeGreaterThan(before.voters.length)
    expect(after.voters.filter((voter) => change.members.includes(voter))).toEqual([])
    expect(2 * after.voters.filter((voter) => !at(voter).isDead).length).toBeGreaterThan(after.voters.length)
    const machines = (those: typeof nodes) => new Set(those.map(({ machine }) => machine)).size
    expect(3 * machines(nodes.filter(({ isDead }) => !isDead))).toBeGreaterThanOrEqual(2 * machines(nodes))

    const crowding = (replicas: readonly number[]) =>
      Math.max(...loadsOf([replicas.map((replica) => at(replica).machine % zones)]).values())
    expect(Math.max(...after.target.map(crowding))).toBeLessThanOrEqual(Math.max(...before.target.map(crowding)))
    for (const { partition, gained, lost } of replicaChanges(before.target, after.target)) {
      expect(lost.every((member) => at(member).isDead) && gained.every((member) => !at(member).isDead)).toBe(true)
      for (const member of gained)
        expect(after.target[partition]!.filter((replica) => at(replica).machine === at(member).machine)).toEqual([
          member,
        ])
    }
    const copies = copiesBetween(before, after)
    expect(copies).toHaveLength(change.members.flatMap((member) => heldBy(before, member)).length)
    const most = Math.max(...loadsOf([copies.map((member) => at(member).machine)]).values())
    expect(used + 10 * most).toBeLessThanOrEqual(8500)
  })
  await fc.assert(property, { numRuns: 600, seed: 1, endOnFailure: true })
  return decisions
}

test('in any cluster, a decision keeps all brakes and makes only the copies that are lacking', async () => {
  expect(await checkAnyDecision()).toBeGreaterThan(50)
})

const [policy, placement] = [inFile('recopy-policy.js'), inFile('replacement-policy.js')]

test.for(
  Object.entries({
    'one voter is enough': policy('waits[majorityOf(voters) - 1]', 'waits[0]'),
    'half of the machines may be away': policy('of * (machines.size', '2 * (machines.size'),
    'the nodes of a machine have a disk each': inFile('disk-space.js')('(added.get(diskName) ?? 0) + more', 'more'),
    'a machine gets two copies': placement('hosts.get(other) !== hosts.get(member)', 'other !== member'),
    'a zone gets a copy too many': placement('< perZone', '<= perZone'),
    'a dead node gets copies': placement(' && !avoided.includes(number)', ''),
  }),
)('that test finds the bug that %s', async ([, bug]) => {
  const modules = await withRecopyBug(bug)
  await expect(checkAnyDecision(modules)).rejects.toThrow('Property failed')
})
