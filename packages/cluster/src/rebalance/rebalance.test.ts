import { expect, test } from 'vitest'
import { changeTopology, type TopologyChange } from '../coordination/topology-change.js'
import { storedKey } from '../multi-master/replication/stored-key.js'
import type { Topology } from '../port/topology.js'
import { singleRecord } from '../testing/single-record.js'
import { defaultBucket, SmallCluster, type SmallClusterOptions, text, valuesOf } from '../testing/small-cluster.js'

/**
 * Returns a cluster of four nodes, in which members 1 to 3 replicate the only partition. A variable stands in for the
 * consensus register.
 */
function cluster(options: SmallClusterOptions = {}) {
  const of = new SmallCluster({ nodes: 4, ...options, config: { hintBytesMax: 0, ...options.config } })
  const steps: string[] = []
  const changes = { ids: 0 }
  const propose = (change: TopologyChange) => {
    const outcome = changeTopology(of.topology, change, (++changes.ids).toString(16).padStart(16, '0'))
    if (outcome.status !== 'changed') return
    if (change.type === 'moves') steps.push(change.step)
    of.topology = outcome.topology
  }
  const wire = (member: number) => {
    of.nodes[member]!.rebalance.propose = (change, _deadlineMs, ended, now) => {
      propose(change)
      ended({ status: 'ok', epoch: of.topology.epoch }, now)
    }
  }
  for (const member of [1, 2, 3, 4]) wire(member)
  /** Runs the cluster. Every 50 ms one of the `reached` nodes gets the newest topology. */
  const run = (ms: number, reached: readonly number[] = [1, 2, 3, 4]) => {
    for (let i = 0; i < ms; i += 50) {
      const next = reached.find((member) => of.nodes[member]!.topology.epoch < of.topology.epoch)
      if (next !== undefined) of.nodes[next]!.adoptTopology(of.topology, of.now())
      of.run(50)
    }
  }
  const moveTo = (replicas: readonly number[]) => {
    const next: Topology = { ...of.topology, target: [replicas], epoch: of.topology.epoch + 1 }
    of.topology = next
  }
  return { of, steps, propose, run, moveTo, wire }
}

const records = (of: SmallCluster, member: number) => of.stores[member]!.scan(0, undefined, 10_000).length

test('a move gives the new owner all records and leaves none at the old owner', () => {
  const { of, steps, run, moveTo } = cluster()
  for (let i = 0; i < 500; i++) of.put(1, `key${i}`, `value${i}`)
  moveTo([2, 3, 4])
  run(4000)
  expect(steps).toEqual(['start', 'advance', 'finish'])
  expect(of.topology.claim).toEqual([[2, 3, 4]])
  expect([1, 2, 3, 4].map((member) => records(of, member))).toEqual([0, 500, 500, 500])
  expect(valuesOf(of.get(1, 'key7'))).toEqual(['value7'])
})

test('during a move, reads see all acknowledged writes', () => {
  const { of, run, moveTo } = cluster()
  for (let i = 0; i < 100; i++) of.put(1, `key${i}`, 'old')
  moveTo([4, 2, 3])
  for (let i = 0; i < 60; i++) {
    const written = of.request(1 + (i % 4), { type: 'put', key: text(`key${i}`), value: text(`new${i}`) })
    while (!of.results.has(written)) run(50)
    expect(of.results.get(written)!.status).toBe('ok')
    const read = of.request(1 + ((i + 1) % 4), { type: 'get', key: text(`key${i}`) })
    while (!of.results.has(read)) run(50)
    expect(valuesOf(of.results.get(read))).toEqual([`new${i}`])
  }
  run(2000)
  expect(of.topology.moves).toEqual([])
  for (let i = 0; i < 60; i++) expect(valuesOf(of.get(1, `key${i}`, { level: 'all' }))).toEqual([`new${i}`])
})

test('a member that owned the partition, but not the bucket, gets its records', () => {
  const bucket = { ...defaultBucket, n: 1, r: 1, w: 1 }
  const { of, run, moveTo } = cluster({ buckets: [bucket], config: { repairIntervalMs: 1000, tombstoneGraceMs: 0 } })
  of.put(1, 'key', 'value')
  run(5000)
  moveTo([2, 1, 3])
  run(4000)
  expect(of.topology.claim).toEqual([[2, 1, 3]])
  expect(records(of, 1)).toBe(0)
  expect(valuesOf(of.get(1, 'key'))).toEqual(['value'])
})

test.each([1, 2, 3])('a new owner gets the copy that only the old owner %i has', (holder) => {
  const { of, run, moveTo } = cluster()
  of.stores[holder]!.put(0, storedKey(0, text('key')), singleRecord({ value: text('alone') }))
  // No old replica remains in the new set, so the new replica must fetch the record itself.
  moveTo([4])
  run(4000)
  expect([1, 2, 3, 4].map((member) => records(of, member))).toEqual([0, 0, 0, 1])
})

test('a move waits for unreachable new owners, and for old owners that may return', () => {
  for (const away of [4, 1]) {
    const { of, steps, run, moveTo } = cluster()
    of.put(1, 'key', 'value', { level: 'all' })
    moveTo([2, 3, 4])
    run(300)
    of.link = (from, to) => from !== away && to !== away
    run(
      3000,
      [1, 2, 3, 4].filter((member) => member !== away),
    )
    expect(steps).not.toContain('finish')
    of.link = () => true
    run(8000)
    expect(steps[steps.length - 1]).toBe('finish')
    expect(valuesOf(of.get(4, 'key', { level: 'one' }))).toEqual(['value'])
  }
})

test('a move does not wait for an old owner that was removed and is dead', () => {
  const { of, run, propose } = cluster()
  for (let i = 0; i < 20; i++) of.put(1, `key${i}`, 'value')
  of.run(500)
  of.link = (from, to) => from !== 1 && to !== 1
  of.verdicts.set(1, 'dead')
  propose({ type: 'remove', member: 1 })
  run(6000, [2, 3, 4])
  expect([...of.topology.claim[0]!].sort()).toEqual([2, 3, 4])
  expect(records(of, 4)).toBe(20)
})

test('a move goes on as soon as a removed old owner is found dead, without waiting for its pull to time out', () => {
  const { of, steps, run, propose } = cluster()
  of.put(1, 'key', 'value', { level: 'all' })
  of.link = (from, to) => from !== 3 && to !== 3
  propose({ type: 'remove', member: 3 })
  run(1000, [1, 2, 4])
  expect(steps).toEqual(['start'])
  of.verdicts.set(3, 'dead')
  run(2000, [1, 2, 4])
  expect(steps).toContain('advance')
})

test('a move that waits for a dead old owner does not pull from the others again and again', () => {
  const { of, steps, run, moveTo } = cluster()
  of.put(1, 'key', 'value', { level: 'all' })
  of.link = (from, to) => from !== 3 && to !== 3
  of.verdicts.set(3, 'dead')
  moveTo([1, 2, 4])
  run(3000, [1, 2, 4])
  expect(steps).toEqual(['start'])
  expect(of.nodes[4]!.repair.pulls.passes).toBeLessThanOrEqual(2)
})

const damage = (of: SmallCluster, member: number, key: string) => of.stores[member]!.corrupt(0, storedKey(0, text(key)))

test('an old owner with a damaged record repairs it from the others, and the move continues', () => {
  const { of, run, moveTo } = cluster()
  for (let i = 0; i < 200; i++) of.put(1, `key${i}`, `value${i}`, { level: 'all' })
  of.link = () => false
  of.resultOf(of.request(1, { type: 'put', key: text('single'), value: text('alone'), level: 'one' }))
  of.run(1500)
  of.link = () => true
  damage(of, 1, 'key3')
  moveTo([2, 3, 4])
  run(12_000)
  expect(of.topology.moves).toEqual([])
  expect(records(of, 4)).toBe(201)
  expect(valuesOf(of.get(4, 'single', { level: 'one' }))).toEqual(['alone'])
})

test('an owner before and after the move repairs a record that was damaged during the move', () => {
  const { of, run, moveTo } = cluster()
  for (let i = 0; i < 20; i++) of.put(1, `key${i}`, 'old', { level: 'all' })
  moveTo([2, 3, 4])
  // Members 3 and 4 fetch all of the partition's records. Member 2 cannot finish its fetch yet, because messages from
  // member 1 do not reach it.
  of.link = (from, to) => !(from === 1 && to === 2)
  run(2000)
  damage(of, 2, 'key3')
  expect(of.put(3, 'key3', 'new').status).toBe('ok')
  of.link = () => true
  run(8000)
  expect(of.topology.moves).toEqual([])
  expect(of.topology.claim).toEqual([[2, 3, 4]])
  expect(valuesOf(of.get(2, 'key3', { level: 'one' }))).toEqual(['new'])
})

test('a move continues if the only copy of a key is damaged, which is reported', () => {
  const { of, run, moveTo } = cluster()
  for (let i = 0; i < 50; i++) of.put(1, `key${i}`, `value${i}`, { level: 'all' })
  of.link = () => false
  of.resultOf(of.request(1, { type: 'put', key: text('single'), value: text('alone'), level: 'one' }))
  of.run(1500)
  of.link = () => true
  damage(of, 1, 'single')
  moveTo([2, 3, 4])
  run(20_000)
  expect(of.topology.moves).toEqual([])
  expect(records(of, 4)).toBe(50)
  expect(of.events.some((event) => event.includes('records-discarded'))).toBe(true)
})

test('when the driver dies, the next member drives the move', () => {
  const { of, run, moveTo } = cluster({ replicas: [2, 3, 4] })
  moveTo([3, 4, 2])
  run(50)
  of.nodes[1]!.rebalance.propose = undefined
  run(1000)
  expect(of.topology.claim).toEqual([[2, 3, 4]])
  of.verdicts.set(1, 'dead')
  run(6000)
  expect(of.topology.claim).toEqual([[3, 4, 2]])
})

test('the driver pauses after each proposal, so that others can use the register', () => {
  const { of, run, moveTo } = cluster()
  const proposedAtMs: number[] = []
  for (const member of [1, 2, 3, 4]) {
    const { rebalance } = of.nodes[member]!
    const { propose } = rebalance
    rebalance.propose = (change, deadlineMs, ended, now) => {
      proposedAtMs.push(now.monotonicMs)
      propose!(change, deadlineMs, ended, now)
    }
  }
  moveTo([2, 3, 4])
  run(6000)
  expect(proposedAtMs.length).toBeGreaterThanOrEqual(3)
  for (let i = 1; i < proposedAtMs.length; i++)
    expect(proposedAtMs[i]! - proposedAtMs[i - 1]!).toBeGreaterThanOrEqual(300)
})

test('a move continues after a crash of an old owner, a new owner or the driver', () => {
  for (const victim of [1, 2, 4]) {
    const { of, run, moveTo, wire } = cluster({ config: { repairBytesPerSecond: 200_000, hintBytesMax: 0 } })
    for (let i = 0; i < 300; i++) of.put(1, `key${i}`, 'v'.repeat(2000))
    moveTo([2, 3, 4])
    run(700)
    expect(of.topology.moves).toHaveLength(1)
    const before = records(of, 4)
    expect(before).toBeGreaterThan(0)
    expect(before).toBeLessThan(300)
    of.crash(victim)
    wire(victim)
    run(12_000)
    expect(of.topology.moves).toEqual([])
    expect([1, 2, 3, 4].map((member) => records(of, member))).toEqual([0, 300, 300, 300])
  }
})

test('an aborted move leaves no records at the new owner', () => {
  const { of, steps, run, moveTo } = cluster({ config: { repairBytesPerSecond: 200_000, hintBytesMax: 0 } })
  for (let i = 0; i < 300; i++) of.put(1, `key${i}`, 'v'.repeat(2000))
  moveTo([2, 3, 4])
  run(700)
  moveTo([1, 2, 3])
  run(2000)
  expect(steps).toEqual(['start', 'abort'])
  expect([1, 2, 3, 4].map((member) => records(of, member))).toEqual([300, 300, 300, 0])
})

test('a node drops a partition only after its store has sorted its newest writes', () => {
  const { of, steps, run, moveTo } = cluster()
  of.put(1, 'key', 'value')
  moveTo([2, 3, 4])
  while (!steps.includes('finish')) run(50)
  of.stores[1]!.sortStepsLeft = 5
  run(1000)
  expect([of.stores[1]!.blockingScans, records(of, 1)]).toEqual([0, 0])
})

test('a node raises its minting epoch when it drops a partition', () => {
  const { of, run, moveTo } = cluster()
  of.put(1, 'key', 'first', { bucket: 's', level: 'all' })
  const read = of.get(1, 'key', { bucket: 's' })
  if (read.status !== 'ok') throw new Error(read.status)
  const before = of.nodes[1]!.epoch.actor
  moveTo([2, 3, 4])
  run(4000)
  expect(of.nodes[1]!.epoch.actor).toBeGreaterThan(before)
})

test('records that were not dropped are dropped after a restart, once the disk has room', () => {
  const { of, run, moveTo } = cluster()
  of.put(1, 'key', 'value', { level: 'all' })
  moveTo([2, 3, 4])
  run(4000)
  of.stores[1]!.put(0, Uint8Array.of(0, 0, 1), of.stored(2, 'key')!)
  of.stores[1]!.sync()
  of.stores[1]!.full = true
  of.start(1)
  of.run(10)
  expect(records(of, 1)).toBe(1)
  of.stores[1]!.full = false
  of.run(1200)
  expect(records(of, 1)).toBe(0)
})

test('a node that was out hands over its last writes and drops the partition, although its disk is nearly full', () => {
  const of = new SmallCluster({ nodes: 4, config: { hintBytesMax: 1 << 20 } })
  const outages = { times: 1, lastAtMs: 0, partitions: 1, maintenanceUntilMs: 0 }
  of.put(1, 'key', 'value', { level: 'all' })
  of.stores[1]!.shortage = 'margin'
  const members = of.topology.members.with(0, { ...of.topology.members[0]!, outages })
  of.adopt({ ...of.topology, epoch: 2, members, claim: [[4, 2, 3]], target: [[4, 2, 3]], changedAt: [2] })
  of.run(2000)
  expect([records(of, 1), records(of, 4)]).toEqual([0, 1])
})

test('a node that does not know of a lower w yet reads what was written with it', () => {
  const { of, run, propose } = cluster()
  of.put(1, 'key', 'old', { level: 'all' })
  propose({ type: 'alterBucket', name: 'b', options: { r: 3, w: 1 } })
  run(3000, [1])
  of.link = (from) => from !== 1
  const written = of.put(1, 'key', 'new')
  expect([written.status, ...valuesOf(of.get(3, 'key'))]).not.toEqual(['ok', 'old'])
  of.link = () => true
  run(4000)
  of.link = () => false
  expect(of.put(1, 'key', 'newer').status).toBe('ok')
})

test.each([
  [
    { n: 3, r: 3, w: 1 },
    { n: 3, r: 1, w: 3 },
  ],
  [
    { n: 1, r: 1, w: 1 },
    { n: 3, r: 1, w: 3 },
  ],
  [
    { n: 3, r: 3, w: 1 },
    { n: 1, r: 1, w: 1 },
  ],
])('when %o becomes %o, each owner gets the earlier writes, and no other node keeps them', (from, options) => {
  const { of, run, propose } = cluster({ buckets: [{ ...defaultBucket, ...from }] })
  of.stores[from.n]!.put(0, storedKey(0, text('key')), singleRecord({ value: text('alone') }))
  propose({ type: 'alterBucket', name: 'b', options })
  run(3000)
  expect(of.topology.buckets).toEqual([{ ...defaultBucket, ...options }])
  for (const member of [1, 2, 3]) expect(records(of, member)).toBe(member <= options.n ? 1 : 0)
})

test('a member that is away is reported at once and removed after its time; then tombstones are collected', () => {
  const { of, run } = cluster({ config: { awayMaxMs: 4000, repairIntervalMs: 300, tombstoneGraceMs: 0 } })
  of.put(1, 'key', 'value', { level: 'all' })
  of.link = (from, to) => from !== 3 && to !== 3
  of.verdicts.set(3, 'dead')
  of.resultOf(of.request(1, { type: 'delete', key: text('key') }))
  run(1100)
  expect(of.events).toContain('1 collection-stopped {"member":3}')
  run(2500)
  expect([of.topology.members[2]!.state, records(of, 1)]).toEqual(['up', 1])
  run(8000, [1, 2, 4])
  expect([of.topology.members[2]!.state, records(of, 1)]).toEqual(['removed', 0])
})

test.each([
  ['without buckets', [], [3]],
  ['by a node that reaches no majority', [defaultBucket], [1, 2, 3, 4]],
])('nobody is removed %s', (_, buckets, dead) => {
  const { of, run } = cluster({ buckets, config: { awayMaxMs: 1000 } })
  for (const member of dead) of.verdicts.set(member, 'dead')
  run(4000)
  expect(of.topology.epoch).toBe(1)
})

test('a move does not wait for an only owner that has lost its disk, also after its node was removed', () => {
  const { of, steps, run, moveTo } = cluster({ buckets: [{ ...defaultBucket, n: 1, r: 1, w: 1 }] })
  const [lost, ...others] = of.topology.members
  const successor = { ...lost!, number: 5, incarnation: 2, state: 'removed' } as const
  of.topology = { ...of.topology, nextMember: 6, members: [{ ...lost!, state: 'leaving' }, ...others, successor] }
  of.verdicts.set(1, 'dead')
  moveTo([2, 3, 4])
  run(4000, [2, 3, 4])
  expect(steps).toEqual(['start', 'advance', 'finish'])
})

test('a move takes its next step only when a crash cannot undo what the nodes have done', () => {
  const { of, steps, run, moveTo } = cluster()
  of.put(1, 'key', 'value')
  of.stores[4]!.slow = true
  moveTo([2, 3, 4])
  run(3000)
  expect([steps, records(of, 4)]).toEqual([['start'], 1])
  // A real node would store the new topology when the move enters its next phase. These test nodes do not, so simulate
  // that with an unsynced write.
  of.stores[2]!.slow = true
  of.stores[2]!.putMeta('topology', text('next'))
  of.stores[4]!.slow = false
  of.stores[4]!.becomeDurable()
  run(3000)
  expect(steps).toEqual(['start', 'advance'])
  of.stores[2]!.slow = false
  of.stores[2]!.becomeDurable()
  run(3000)
  expect(steps).toEqual(['start', 'advance', 'finish'])
})

/** Cuts member 1 off, and starts re-replicating its partitions (state `out`). The returned function reconnects it. */
function markFirstOut({ of, propose }: ReturnType<typeof cluster>) {
  of.link = (from, to) => from !== 1 && to !== 1
  of.verdicts.set(1, 'dead')
  propose({ type: 'markOut', members: [1], dead: [1], atMs: 1 })
  return () => {
    of.link = () => true
    of.verdicts.delete(1)
  }
}

test('a member that was out passes on more writes than it has room for hints, and brings no deleted value back', () => {
  const all = cluster({ config: { hintBytesMax: 8000, repairIntervalMs: 300, tombstoneGraceMs: 0 } })
  const { of, run } = all
  of.put(1, 'deleted', 'old', { level: 'all' })
  const bringBack = markFirstOut(all)
  for (let i = 0; i < 200; i++) of.put(1, `key${i}`, 'alone', { level: 'one' })
  run(4000, [2, 3, 4])
  of.resultOf(of.request(2, { type: 'delete', key: text('deleted') }))
  run(3000, [2, 3, 4])
  expect([of.topology.claim[0]!.includes(1), records(of, 4)]).toEqual([false, 1])
  bringBack()
  run(15_000)
  expect([1, 2, 3, 4].map((member) => records(of, member))).toEqual([0, 200, 200, 200])
})

test('hints for a member that is out go to a present owner', () => {
  const all = cluster({ config: { hintBytesMax: 8000 } })
  const { of, run } = all
  const hintBytes = () => [2, 3, 4].reduce((sum, member) => sum + of.nodes[member]!.hints.bytes, 0)
  markFirstOut(all)
  of.put(2, 'key', 'value')
  of.run(3000)
  expect(hintBytes()).toBeGreaterThan(0)
  run(5000, [2, 3, 4])
  expect(hintBytes()).toBe(0)
})

test.for([false, true])(
  'if another owner has damage, a move does not wait for a member that is out. Discarded: %s',
  (isDiscarded) => {
    const all = cluster({ config: { hintBytesMax: 8000 } })
    const { of, run, steps } = all
    of.link = (from, to) => from !== 3 && to !== 3
    of.put(1, 'key', 'value')
    of.run(3000)
    of.link = () => false
    damage(of, 2, 'key')
    const { repair } = of.nodes[2]!
    if (isDiscarded) {
      repair.findDamage()
      of.run(1000)
    }
    const bringBack = markFirstOut(all)
    run(15_000, [2, 3, 4])
    const expected = ['finish', false, 1]
    expect([steps.at(-1), repair.isDamaged(0), repair.partitionsWithLosses]).toEqual(expected)
    bringBack()
    run(15_000)
    expect([steps.at(-1), valuesOf(of.get(4, 'key'))]).toEqual(['finish', ['value']])
  },
)

test('the time of a maintenance does not count for the removal', () => {
  const { of, run, propose } = cluster({ config: { awayMaxMs: 4000 } })
  propose({ type: 'maintenance', members: [3], untilMs: of.now().wallMs + 6000 })
  of.verdicts.set(3, 'dead')
  run(8000)
  expect(of.topology.members[2]!.state).toBe('up')
  run(4000)
  expect(of.topology.members[2]!.state).not.toBe('up')
})

test('a new owner gets each record once, although it pulls from all old owners', () => {
  const all = cluster()
  const { of, run } = all
  for (let i = 0; i < 2000; i++) of.put(1, `key${i}`, 'x'.repeat(100), { level: 'all' })
  markFirstOut(all)
  run(4000, [2, 3, 4])
  const stored = of.stores[4]!.scan(0, undefined, 10_000)
  const needed = stored.reduce((sum, { key, record }) => sum + key.length + record.length, 0)
  const pulled = [2, 3, 4].reduce((sum, member) => sum + of.nodes[member]!.repair.pulls.bytes, 0)
  expect(stored).toHaveLength(2000)
  expect(pulled / needed).toBeLessThan(1.1)
})

test('after give-up, reads and repair keep the writes of the one replica that a bucket has left', () => {
  const { of, run, propose } = cluster({
    nodes: 5,
    replicas: [5, 4, 3, 2, 1],
    config: { repairIntervalMs: 300, tombstoneGraceMs: 0 },
  })
  of.topology = { ...of.topology, settings: { replicas: 5, movesMax: 9 } }
  for (let i = 0; i < 20; i++) of.put(3, `key${i}`, 'value', { level: 'all' })
  run(3000)
  expect([records(of, 1), of.nodes[1]!.local.watermarks.repairedMs[0]! > of.wallMs - 2000]).toEqual([0, true])
  of.isolate(4, 5)
  propose({ type: 'giveUp', members: [4, 5], copies: [] })
  for (const member of [1, 2, 3]) of.nodes[member]!.adoptTopology(of.topology, of.now())
  expect([valuesOf(of.get(1, 'key7')), of.put(1, 'new', 'value').status]).toEqual([['value'], 'ok'])
  run(5000, [1, 2, 3])
  expect([1, 2, 3].map((member) => records(of, member))).toEqual([21, 21, 21])
  expect(of.topology).toMatchObject({ moves: [], buckets: [defaultBucket, { n: 3, r: 2, w: 2 }] })
})

test('a change of a bucket that has lost its moves is restarted, and ends', () => {
  const { of, run, propose } = cluster()
  propose({ type: 'alterBucket', name: 'b', options: { r: 1, w: 3 } })
  of.topology = { ...of.topology, moves: [] }
  run(4000)
  expect(of.topology.buckets[0]).toEqual({ ...defaultBucket, r: 1, w: 3 })
})

test('a member that has the only replica of a bucket is not removed after its time', () => {
  const buckets = [{ ...defaultBucket, n: 1, r: 1, w: 1 }]
  const { of, run } = cluster({ buckets, replicas: [3, 1, 2], config: { awayMaxMs: 1000 } })
  of.isolate(3)
  run(4000, [1, 2, 4])
  expect(of.topology.epoch).toBe(1)
})
