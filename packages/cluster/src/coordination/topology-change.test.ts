import * as fc from 'fast-check'
import { describe, expect, test } from 'vitest'
import { lww } from '../port/resolution.js'
import type { Topology } from '../port/topology.js'
import { createTopology } from './create-topology.js'
import { movesWanted } from './move-changes.js'
import type { ConfigStep } from './partition-config-changes.js'
import { changeTopology, type TopologyChange } from './topology-change.js'
import { decodeTopology, encodeTopology } from './topology-format.js'

const hex = (n: number) => n.toString(16).padStart(16, '0')
const node = (n: number) => ({ id: hex(n), host: `host${n}`, zone: `zone${n % 3}`, address: `address${n}` })
const cluster = (nodes: number, partitions = 16) =>
  createTopology({ nodes: Array.from({ length: nodes }, (_, i) => node(i + 1)), partitions })

let ids = 0
function changed(topology: Topology, change: TopologyChange): Topology {
  const outcome = changeTopology(topology, change, hex(++ids))
  if (outcome.status !== 'changed') throw new Error(JSON.stringify(outcome))
  return outcome.topology
}

const refusal = (topology: Topology, change: TopologyChange) => {
  const outcome = changeTopology(topology, change, hex(++ids))
  return outcome.status === 'refused' ? outcome.code : outcome.status
}

/** Completes all pending moves, step by step. */
function allMoved(topology: Topology): Topology {
  let now = topology
  for (let wanted = movesWanted(now); wanted.length > 0; wanted = movesWanted(now)) {
    const partitions = wanted.slice(0, now.settings.movesMax)
    for (const step of ['start', 'advance', 'finish'] as const) now = changed(now, { type: 'moves', step, partitions })
  }
  return now
}

const stateOf = (topology: Topology, number: number) => topology.members.find((each) => each.number === number)?.state

describe('members', () => {
  test('a joining member is up once it owns all it should; a leaving one is removed once it owns nothing', () => {
    const joined = changed(cluster(3), { type: 'join', node: node(4), life: hex(77) })
    expect(joined.members[3]).toMatchObject({ number: 4, incarnation: 1, state: 'joining', life: hex(77) })
    expect(joined.claim).toEqual(cluster(3).claim)
    const full = allMoved(joined)
    expect(stateOf(full, 4)).toBe('up')
    const leaving = changed(full, { type: 'leave', member: 1 })
    expect(stateOf(leaving, 1)).toBe('leaving')
    expect(leaving.voters).not.toContain(1)
    const left = allMoved(leaving)
    expect(stateOf(left, 1)).toBe('removed')
    expect(left.claim.flat()).not.toContain(1)
    expect(refusal(left, { type: 'leave', member: 1 })).toBe('CASKADE_NO_SUCH_MEMBER')
  })

  test('a node that lost its data returns as a new member with the next incarnation, and owns nothing yet', () => {
    const back = changed(cluster(4), { type: 'join', node: node(2), life: hex(99), after: 1 })
    expect(back.members.map(({ number, id, incarnation, state }) => [number, id, incarnation, state])).toEqual([
      [1, hex(1), 1, 'up'],
      [2, hex(2), 1, 'leaving'],
      [3, hex(3), 1, 'up'],
      [4, hex(4), 1, 'up'],
      [5, hex(2), 2, 'joining'],
    ])
    expect(back.voters).not.toContain(2)
    expect(back.voters).not.toContain(5)
    const full = allMoved(back)
    expect(full.claim.flat()).not.toContain(2)
    expect(changeTopology(full, { type: 'join', node: node(2), life: hex(99) }, hex(++ids)).status).toBe('unchanged')
  })

  test('a delayed join from an earlier incarnation is refused', () => {
    const next = changed(cluster(4), { type: 'join', node: node(2), life: hex(99), after: 1 })
    expect(refusal(next, { type: 'join', node: node(2), life: hex(98), after: 1 })).toBe('CASKADE_OTHER_LIFE')
    expect(refusal(next, { type: 'join', node: node(2), life: hex(98), after: 0 })).toBe('CASKADE_OTHER_LIFE')
    const again = changed(next, { type: 'join', node: node(2), life: hex(97), after: 2 })
    expect(again.members.at(-1)).toMatchObject({ id: hex(2), incarnation: 3, life: hex(97) })
  })

  test('a replaced member gives all its partitions to the new one', () => {
    const start = cluster(5, 64)
    const replaced = changed(start, { type: 'replace', member: 3, node: node(9), life: hex(5) })
    expect(replaced.epoch).toBe(2)
    const full = allMoved(replaced)
    const sets = (topology: Topology) => topology.claim.map((owners) => owners.toSorted((a, b) => a - b))
    expect(sets(full)).toEqual(
      start.claim.map((owners) => owners.map((each) => (each === 3 ? 6 : each)).sort((a, b) => a - b)),
    )
  })

  test('the last member cannot leave', () => {
    expect(refusal(cluster(1), { type: 'leave', member: 1 })).toBe('CASKADE_LAST_MEMBER')
  })

  test('a repeated change is recognized by its id', () => {
    const change = { type: 'createBucket', name: 'b', options: { n: 3, r: 2, w: 2, resolution: lww } } as const
    const once = changeTopology(cluster(3), change, hex(7))
    expect(once.status === 'changed' && changeTopology(once.topology, change, hex(7)).status).toBe('unchanged')
    expect(once.status === 'changed' && changeTopology(once.topology, change, hex(8))).toMatchObject({
      status: 'refused',
      code: 'CASKADE_BUCKET_EXISTS',
    })
  })
})

describe('moves', () => {
  const joined = changed(cluster(3), { type: 'join', node: node(4), life: hex(77) })
  const [partition] = movesWanted(joined) as [number]
  const step = (topology: Topology, step: 'start' | 'advance' | 'finish' | 'abort') =>
    changed(topology, { type: 'moves', step, partitions: [partition] })

  test('each step takes one epoch and sets changedAt of the partition', () => {
    const started = step(joined, 'start')
    expect(started.moves).toEqual([{ partition, to: joined.target[partition], phase: 'readOld' }])
    expect(started.changedAt![partition]).toBe(3)
    const advanced = step(started, 'advance')
    expect(advanced.moves[0]!.phase).toBe('readNew')
    const finished = step(advanced, 'finish')
    expect(finished.moves).toEqual([])
    expect(finished.claim[partition]).toEqual(joined.target[partition])
    expect(finished.changedAt![partition]).toBe(5)
  })

  test('abort returns to the old owners from either phase', () => {
    for (const under of [step(joined, 'start'), step(step(joined, 'start'), 'advance')]) {
      const aborted = step(under, 'abort')
      expect(aborted.moves).toEqual([])
      expect(aborted.claim).toEqual(joined.claim)
      expect(movesWanted(aborted)).toContain(partition)
    }
  })

  test('steps out of order, repeated steps and too many moves are refused', () => {
    const moves = (step: 'start' | 'advance' | 'finish' | 'abort', partitions: number[]) =>
      ({ type: 'moves', step, partitions }) as const
    expect(refusal(joined, moves('advance', [partition]))).toBe('CASKADE_MOVE_CONFLICT')
    expect(refusal(step(joined, 'start'), moves('finish', [partition]))).toBe('CASKADE_MOVE_CONFLICT')
    expect(refusal(step(joined, 'start'), moves('start', [partition]))).toBe('CASKADE_MOVE_CONFLICT')
    expect(refusal(cluster(3), moves('start', [0]))).toBe('CASKADE_MOVE_CONFLICT')
    expect(refusal(cluster(3), moves('start', [99]))).toBe('CASKADE_BAD_REQUEST')
    expect(refusal(joined, moves('start', [partition, partition]))).toBe('CASKADE_BAD_REQUEST')
    const few = changed(joined, { type: 'setSettings', settings: { movesMax: 1 } })
    expect(refusal(few, moves('start', movesWanted(few).slice(0, 2)))).toBe('CASKADE_TOO_MANY')
  })
})

describe('buckets', () => {
  const create = (n: number, r: number, w: number) =>
    changed(cluster(3), { type: 'createBucket', name: 'b', options: { n, r, w, resolution: lww } })
  const alter = (topology: Topology, options: object) => changed(topology, { type: 'alterBucket', name: 'b', options })

  test('the replication factor goes below the n of a bucket only after its deletion, and no new prefix reuses that bucket', () => {
    const options = { n: 3, r: 2, w: 2, resolution: lww }
    const creation = { type: 'prefix', step: 'create', prefix: 'cart:', ttlMs: 0, options } as const
    const lowering = { type: 'setSettings', settings: { replicas: 1 } } as const
    const created = changed(cluster(3), creation)
    expect(changeTopology(created, lowering, hex(++ids))).toMatchObject({
      message: expect.stringContaining('the bucket "cart:" has n=3'),
    })
    const deleted = changed(created, {
      type: 'prefix',
      step: 'end',
      prefix: 'cart:',
      since: created.epoch,
      stays: false,
    })
    const lowered = allMoved(changed(deleted, lowering))
    expect([lowered.buckets[0]!.n, lowered.claim[0]!.length]).toEqual([3, 1])
    expect(decodeTopology(encodeTopology(lowered))).toEqual(lowered)
    expect(refusal(lowered, creation)).toBe('CASKADE_BAD_REQUEST')
  })

  test('an altered bucket has quorums that meet the old and the new ones, until all partitions have moved', () => {
    let topology = alter(create(3, 3, 1), { n: 2, r: 1, w: 2 })
    const partitions = [...topology.claim.keys()]
    for (const step of ['advance', 'abort', 'advance', 'finish'] as const) {
      expect(topology.buckets[0]).toMatchObject({ n: 3, r: 3, w: 3 })
      topology = changed(topology, { type: 'moves', step, partitions })
    }
    expect(topology.buckets).toEqual(create(2, 1, 2).buckets)
  })

  test('a change of n sets changedAt of every partition', () => {
    const before = create(2, 1, 2)
    expect(new Set(before.changedAt)).toEqual(new Set([1]))
    expect(new Set(alter(before, { n: 3, r: 2 }).changedAt)).toEqual(new Set([3]))
  })

  test('an impossible quorum is refused', () => {
    for (const [n, r, w] of [
      [3, 0, 3],
      [4, 3, 3],
      [3, 4, 1],
      [0, 1, 1],
      [2, 1.5, 2],
    ] as const)
      expect(
        refusal(cluster(5), { type: 'createBucket', name: 'x', options: { n, r, w, resolution: lww } }),
        `${n} ${r} ${w}`,
      ).toBe('CASKADE_BAD_REQUEST')
  })
})

test('voters are on distinct hosts if possible, and stay until they leave', () => {
  expect(cluster(1).voters).toHaveLength(1)
  expect(cluster(2).voters).toHaveLength(1)
  expect(cluster(4).voters).toHaveLength(3)
  expect(cluster(20).voters).toHaveLength(5)
  const crowded = createTopology({
    nodes: [1, 2, 3, 4, 5, 6].map((n) => ({ ...node(n), host: `host${n <= 4 ? 1 : n}`, zone: '' })),
    partitions: 4,
  })
  expect(crowded.voters).toEqual(expect.arrayContaining([5, 6]))
  const chosen = changed(cluster(7), { type: 'setVoters', voters: [3, 5, 7] })
  expect(chosen).toMatchObject({ voters: [3, 5, 7], previousVoters: cluster(7).voters })
  const next = changed(chosen, { type: 'leave', member: 5 })
  expect(next.voters).toEqual(expect.arrayContaining([3, 7]))
  expect(refusal(chosen, { type: 'setVoters', voters: [8] })).toBe('CASKADE_NO_SUCH_MEMBER')
  expect(refusal(chosen, { type: 'setVoters', voters: [] })).toBe('CASKADE_BAD_REQUEST')
})

const anyChange: fc.Arbitrary<TopologyChange> = fc.oneof(
  fc.record({
    type: fc.constant('join' as const),
    node: fc.integer({ min: 1, max: 12 }).map(node),
    life: fc.nat(40).map(hex),
  }),
  fc.record({ type: fc.constantFrom('leave' as const, 'remove' as const), member: fc.integer({ min: 1, max: 14 }) }),
  fc.record({
    type: fc.constant('replace' as const),
    member: fc.integer({ min: 1, max: 14 }),
    node: fc.integer({ min: 1, max: 12 }).map(node),
    life: fc.nat(40).map(hex),
  }),
  fc.record({
    type: fc.constant('createBucket' as const),
    name: fc.constantFrom('a', 'b', 'c'),
    options: fc.record({
      n: fc.integer({ min: 1, max: 4 }),
      r: fc.integer({ min: 1, max: 3 }),
      w: fc.integer({ min: 1, max: 3 }),
      resolution: fc.constant(lww),
    }),
  }),
  fc.record({
    type: fc.constant('setVoters' as const),
    voters: fc.array(fc.integer({ min: 1, max: 14 }), { maxLength: 5 }),
  }),
  fc.record({
    type: fc.constant('setSettings' as const),
    settings: fc.record({ replicas: fc.integer({ min: 1, max: 5 }) }),
  }),
  fc.record({
    type: fc.constant('moves' as const),
    step: fc.constantFrom('start' as const, 'advance' as const, 'finish' as const, 'abort' as const),
    partitions: fc.uniqueArray(fc.nat(7), { minLength: 1, maxLength: 4 }),
  }),
)

test('after any sequence of changes the topology is valid, and encoding it loses nothing', async () => {
  await fc.assert(
    fc.property(fc.array(anyChange, { maxLength: 40 }), (changes) => {
      let topology = cluster(3, 8)
      const numbers = new Map(topology.members.map(({ number, life, id }) => [number, life + id]))
      for (const change of changes) {
        const outcome = changeTopology(topology, change, hex(++ids))
        if (outcome.status !== 'changed') continue
        const next = outcome.topology
        expect(next.epoch).toBe(topology.epoch + 1)
        expect(next.previousVoters).toEqual(topology.voters)
        const present = new Set(next.members.filter(({ state }) => state !== 'removed').map(({ number }) => number))
        for (const replica of [...next.claim, ...next.target, ...next.moves.map(({ to }) => to)].flat())
          expect(present).toContain(replica)
        for (const [partition, owners] of next.claim.entries()) {
          expect(owners.length).toBeGreaterThan(0)
          expect(new Set(owners).size).toBe(owners.length)
          if (owners !== topology.claim[partition]) expect(next.changedAt![partition]).toBe(next.epoch)
        }
        expect(next.voters.length).toBeGreaterThan(0)
        for (const voter of next.voters) expect(present).toContain(voter)
        for (const { number, life, id } of next.members) {
          expect(numbers.get(number) ?? life + id).toBe(life + id)
          numbers.set(number, life + id)
        }
        expect(new Set(next.members.map(({ id, incarnation }) => `${id} ${incarnation}`)).size).toBe(
          next.members.length,
        )
        const bytes = encodeTopology(next)
        expect(encodeTopology(decodeTopology(bytes))).toEqual(bytes)
        topology = next
      }
    }),
    { numRuns: 30 },
  )
})

describe('rows of strong partitions', () => {
  const strong = createTopology({
    nodes: [1, 2, 3, 4].map(node),
    partitions: 1,
    settings: { replicas: 2, movesMax: 1 },
    strong: true,
  })
  const [a, b] = strong.rows[0]![0]!.owners as [number, number]
  const [c, d] = [1, 2, 3, 4].filter((each) => each !== a && each !== b) as [number, number]
  const step = (topology: Topology, ...steps: ConfigStep[]) => changed(topology, { type: 'rows', steps })
  const replicasOf = (topology: Topology) => topology.rows[0]!.map(({ owners }) => owners.length)

  test('a step for a row that is not the latest any more changes nothing', () => {
    const next = step(strong, { partition: 0, term: 1, leader: b })
    expect(next.rows).toEqual([[{ term: 2, leader: b, owners: [a, b], settled: false }]])
    const late: ConfigStep[] = [
      { partition: 0, term: 1, leader: a },
      { partition: 0, term: 1, settled: true },
    ]
    expect(changeTopology(next, { type: 'rows', steps: late }, hex(++ids)).status).toBe('unchanged')
  })

  test('owners change by one, compared with all rows since the settled one, which remain until the next is settled', () => {
    const settled = step(strong, { partition: 0, term: 1, settled: true })
    const more = step(settled, { partition: 0, term: 1, leader: a, owners: [c, b, a] })
    expect(replicasOf(more)).toEqual([2, 3])
    const appoint = (owners: number[]): TopologyChange => ({
      type: 'rows',
      steps: [{ partition: 0, term: 2, leader: owners[0]!, owners }],
    })
    for (const owners of [[a, b, c, d], [a, c], [b, b], []])
      expect(refusal(more, appoint(owners))).toBe('CASKADE_BAD_REQUEST')
    const back = step(more, { partition: 0, term: 2, leader: b, owners: [a, b] })
    const again = step(back, { partition: 0, term: 3, leader: a, owners: [a, b, c] })
    expect(replicasOf(step(again, { partition: 0, term: 4, leader: b }))).toEqual([2, 2, 3])
    const done = step(more, { partition: 0, term: 2, settled: true })
    expect(replicasOf(done)).toEqual([3])
    expect(replicasOf(step(done, { partition: 0, term: 2, leader: c, owners: [a, c] }))).toEqual([3, 2])
  })

  test('a joining member can be a voter as soon as it owns a strong partition', () => {
    const one = createTopology({ nodes: [node(1)], partitions: 2, strong: true })
    const join = (topology: Topology, n: number) => changed(topology, { type: 'join', node: node(n), life: hex(n) })
    const joined = join(join(one, 2), 3)
    const second = step(joined, { partition: 0, term: 1, leader: 1, owners: [1, 2] })
    expect(second.voters).toEqual([1])
    const third = step(second, { partition: 1, term: 1, leader: 1, owners: [1, 3] })
    expect(third.members.map(({ state }) => state)).toEqual(['up', 'joining', 'joining'])
    expect(third.voters).toEqual([1, 2, 3])
  })

  test('a leaving member is removed when no row names it any more. A step that names it then is ignored', () => {
    const leaving = allMoved(changed(strong, { type: 'leave', member: a }))
    expect(stateOf(leaving, a)).toBe('leaving')
    const added = step(leaving, { partition: 0, term: 1, leader: b, owners: [b] })
    expect(stateOf(added, a)).toBe('leaving')
    const left = step(added, { partition: 0, term: 2, settled: true })
    expect(stateOf(left, a)).toBe('removed')
    const back: TopologyChange = { type: 'rows', steps: [{ partition: 0, term: 2, leader: b, owners: [a, b] }] }
    expect(refusal(left, back)).toBe('unchanged')
  })
})

test('members that are given up stop voting at once, also if their successors cannot vote yet', () => {
  const join = (topology: Topology, n: number) => changed(topology, { type: 'join', node: node(n), life: hex(n) })
  const growing = [4, 5].reduce(join, cluster(3))
  expect(changed(growing, { type: 'leave', member: 3 }).voters).toEqual([1, 2, 3])
  expect(changed(growing, { type: 'giveUp', members: [2, 3], copies: [] }).voters).toEqual([1])
})

test('after a give-up the copy of two nodes votes, if the other node cannot', () => {
  const three = createTopology({ nodes: [1, 2, 3].map(node), partitions: 1, strong: true })
  const members = three.members.with(0, { ...three.members[0]!, state: 'joining' })
  const rows = [[{ term: 1, leader: 2, owners: [2], settled: true }]]
  const before = { ...three, members, rows, voters: [3] }
  expect(changed(before, { type: 'giveUp', members: [3], copies: [] }).voters).toEqual([2])
})
