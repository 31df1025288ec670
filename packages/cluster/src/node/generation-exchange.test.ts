import { expect, test } from 'vitest'
import { createTopology } from '../coordination/create-topology.js'
import { StoreError } from '../store/store-error.js'
import { ModelReplicaStore } from '../testing/model-replica-store.js'
import { idOf } from '../testing/small-cluster.js'
import { type GenerationDeps, GenerationExchange } from './generation-exchange.js'
import { decodeGeneration, encodeGeneration, type GenerationMessage } from './generation-format.js'

const nodes = [1, 2, 3, 4].map((member) => ({ id: idOf(member), host: `host${member}`, zone: '', address: '' }))
const counters = (generation: number, boot = 0, mintingEpoch = 0) => ({ generation, boot, mintingEpoch })

/** A restarted member 1 of three, whose process has the id 1. The test plays the others, with the process id 9. */
class Rig {
  topology = createTopology({ nodes: nodes.slice(0, 3), partitions: 1 })
  readonly calls: string[] = []
  readonly exchange: GenerationExchange
  nowMs = 0
  fenceMs = 0
  isHandled = true
  hasForeignRecords = false
  #sent: GenerationMessage[] = []

  readonly store: ModelReplicaStore

  constructor(store = new ModelReplicaStore(), deps: Partial<GenerationDeps> = {}) {
    this.store = store
    this.exchange = new GenerationExchange({
      self: 1,
      store,
      topology: () => this.topology,
      send: (_to, _type, body) => this.#sent.push(decodeGeneration(body)) > 0,
      random: () => 0,
      intervalMs: 5000,
      fsync: { synced: () => store.durableTicket, sync: () => store.ticket },
      hasRestarted: true,
      hadPowerLoss: false,
      counters: () => ({ boot: 2, mintingEpoch: 3 }),
      fenceMs: () => this.fenceMs,
      onSeen: (_, fenceMs) => {
        this.fenceMs = Math.max(this.fenceMs, fenceMs)
      },
      onUnfencedWrites: (ms) => this.calls.push(`unfenced ${ms}`),
      hasForeignRecords: () => this.hasForeignRecords,
      onOldCopy: (boot, epoch) => this.calls.push(`old copy ${boot} ${epoch}`) > 0 && this.isHandled,
      onPowerLoss: (members) => this.calls.push(`power ${[...members]}`),
      ...deps,
    })
  }

  get now() {
    return { monotonicMs: this.nowMs, wallMs: 0 }
  }

  wake(nowMs = this.nowMs): GenerationMessage[] {
    this.nowMs = nowMs
    this.exchange.onTimer(this.now)
    return this.#sent.splice(0)
  }

  /** By default the member confirms the disk. Returns the replies. */
  hear(member: number, fields: Partial<GenerationMessage> = {}): GenerationMessage[] {
    const body = encodeGeneration({
      to: 1,
      epoch: 1,
      run: 9,
      receiverRun: 1,
      own: counters(0),
      seen: counters(0),
      fenceMs: 0,
      unfenced: [],
      unfencedDigest: 0,
      requestsReply: false,
      hadPowerLoss: false,
      ...fields,
    })
    this.exchange.receive(idOf(member), 0, body, this.now, member)
    return this.#sent.splice(0)
  }

  /** Runs the timer through an fsync, and returns each generation that is sent, as `member=generation`. */
  round(nowMs: number): string[] {
    const sent = this.wake(nowMs)
    this.store.sync()
    return [...sent, ...this.wake()].map(({ to, own }) => `${to}=${own.generation}`)
  }
}

test('peers are asked every 100 ms for half a second, then every second, until they have replied', () => {
  const rig = new Rig()
  const asked = (ms: number) => rig.wake(ms).flatMap(({ to, requestsReply }) => (requestsReply ? to : []))
  expect([0, 99, 100].map(asked)).toEqual([[2, 3], [], [2, 3]])
  rig.hear(2)
  expect([499, 599, 1598, 1599].map(asked)).toEqual([[3], [3], [], [3]])
  rig.hear(3)
  expect([2599, 3599].map(asked)).toEqual([[], []])
  rig.topology = createTopology({ nodes, partitions: 1 })
  rig.exchange.adopt()
  expect([rig.exchange.wakeAtMs, asked(3600)]).toEqual([0, [4]])
})

test.each<[string, Partial<GenerationDeps>, (rig: Rig) => unknown, boolean]>([
  ['nobody has replied', {}, (rig) => rig.wake(499), true],
  ['half a second has passed', {}, (rig) => rig.wake(500), false],
  ['a majority has replied', {}, (rig) => rig.hear(2), false],
  ['the reply is for an earlier process', {}, (rig) => rig.hear(2, { receiverRun: 7 }), true],
  ['the reply is for an earlier member', {}, (rig) => rig.hear(2, { to: 7 }), true],
  ['the sender is no member', {}, (rig) => rig.hear(0), true],
  ['the node starts for the first time', { hasRestarted: false }, () => {}, false],
  [
    'half of the members have replied',
    {},
    (rig) => Object.assign(rig, { topology: createTopology({ nodes, partitions: 1 }) }).hear(2),
    true,
  ],
])('if %s, requests wait or not', (_, deps, prepare, isChecking) => {
  const rig = new Rig(undefined, deps)
  rig.wake(0)
  prepare(rig)
  expect(rig.exchange.isChecking(rig.now)).toBe(isChecking)
})

test('a generation rises once its peer has replied and then once per interval, and is sent only after its fsync', () => {
  const rig = new Rig()
  rig.wake(0)
  rig.hear(2)
  expect([rig.wake(1), rig.wake(2), rig.exchange.wakeAtMs, rig.wake(21), rig.exchange.wakeAtMs]).toEqual([
    [],
    [],
    21,
    [],
    41,
  ])
  expect(rig.hear(2, { requestsReply: true })).toMatchObject([{ own: counters(0, 2, 3), requestsReply: false }])
  expect([22, 5000, 5001].map((ms) => rig.round(ms))).toEqual([['2=1'], ['3=0'], ['2=2']])
  expect(new Rig(rig.store).round(0)).toEqual(['2=2', '3=0'])
})

test('the highest counters of a peer and the highest fence survive a restart, until the peer is removed', () => {
  const rig = new Rig()
  for (const own of [counters(5, 1, 9), counters(4, 2, 8)]) rig.hear(2, { own, fenceMs: 70 })
  rig.wake()
  const next = new Rig(rig.store)
  expect([next.exchange.storedFenceMs, next.wake()[0]!.seen]).toEqual([70, counters(5, 2, 9)])
  const { members } = next.topology
  next.topology = {
    ...next.topology,
    members: members.map((each) => (each.number === 2 ? { ...each, state: 'removed' } : each)),
  }
  next.hear(3)
  next.wake()
  expect(new Rig(rig.store).wake()[0]!.seen).toEqual(counters(0))
})

const unfenced = [{ run: 7, stampMs: 50 }]

test('a peer is answered if it asks, if its process is new, or if it reports other unfenced writes', () => {
  const rig = new Rig()
  const steps = [{}, {}, { requestsReply: true }, { run: 8 }, { run: 8, unfenced }, { run: 8, unfenced }, { run: 8 }]
  const replies = steps.map((fields) => rig.hear(2, fields).map((each) => [each.receiverRun, each.unfencedDigest]))
  expect([replies, rig.calls]).toEqual([[[[9, 0]], [], [[9, 0]], [[8, 0]], [[8, 57]], [], []], ['unfenced 50']])
})

test('unfenced writes are taken into account once, also if an old copy repeats them after a restart', () => {
  const rig = new Rig()
  rig.hear(2, { unfenced })
  rig.wake()
  const next = new Rig(rig.store)
  expect([next.hear(2, { unfenced })[0]!.unfencedDigest, next.calls]).toEqual([57, []])
  next.hear(2, { unfenced: [...unfenced, { run: 7, stampMs: 70 }, { run: 6, stampMs: 80 }] })
  next.hear(2, { unfenced: [{ run: 5, stampMs: 50 }] })
  expect(next.calls).toEqual(['unfenced 70', 'unfenced 50'])
})

test('unfenced writes that cannot be taken into account are not acknowledged', () => {
  const onUnfencedWrites = () => {
    throw new StoreError('CASKADE_DISK_FULL', 'full')
  }
  const rig = new Rig(undefined, { onUnfencedWrites })
  expect(rig.hear(2, { unfenced })).toMatchObject([{ unfencedDigest: 0 }])
  expect(rig.hear(2, { unfenced })).toEqual([])
})

test('a peer that has seen a higher generation reveals an old copy, which then moves past all that its peers have seen', () => {
  const rig = new Rig()
  rig.wake()
  rig.isHandled = false
  const later = { seen: counters(7, 4), epoch: 6 }
  rig.nowMs = 9000
  expect([rig.hear(2, later), rig.exchange.isChecking(rig.now), rig.exchange.isConfirmedBy(2)]).toEqual([
    [],
    true,
    false,
  ])
  rig.isHandled = true
  rig.hear(2, later)
  expect([rig.calls, rig.exchange.isChecking(rig.now)]).toEqual([['old copy 4 6', 'old copy 4 6'], false])
  const next = new Rig(rig.store)
  next.hear(2, { seen: counters(7 + 2 ** 24) })
  next.hear(3, { seen: counters(2 ** 24) })
  expect(next.calls).toEqual([])
})

test('a peer that was down reveals an old copy, however far the generations for the others have risen', () => {
  const rig = new Rig()
  rig.hear(2)
  for (const ms of [0, 5000, 10_000]) rig.round(ms)
  const next = new Rig(rig.store)
  next.hear(3, { seen: counters(1, 4) })
  expect(next.calls).toEqual(['old copy 4 1'])
})

const stampsOf = (messages: GenerationMessage[]) =>
  messages.map((each) => each.unfenced.map(({ stampMs }) => stampMs).join())

test('a write is reported to the peers that had not replied, also after a restart, until they acknowledge it', () => {
  const rig = new Rig()
  rig.hear(2)
  rig.exchange.beforeWrite(50)
  expect([2, 3].map((member) => rig.exchange.provenMs(member, 90))).toEqual([90, 49])
  const next = new Rig(rig.store)
  next.exchange.beforeWrite(60)
  next.topology = createTopology({ nodes, partitions: 1 })
  expect(stampsOf(next.wake())).toEqual(['60', '50,60', '50,60'])
  expect([rig, next, new Rig(rig.store)].map(({ exchange }) => exchange.isolatedFromMs)).toEqual([undefined, 60, 60])
  const proven = [51, 31 * 51 + 61].map((unfencedDigest) => {
    next.hear(3, { unfencedDigest })
    return next.exchange.provenMs(3, 90)
  })
  expect([proven, stampsOf(next.hear(3, { requestsReply: true }))]).toEqual([[49, 90], ['']])
})

test('of more than eight unfenced writes, the oldest become one with the earliest timestamp', () => {
  const rig = new Rig()
  for (const ms of [2, 1, 3, 4, 5, 6, 7, 8, 9, 10]) rig.exchange.beforeWrite(ms)
  expect([stampsOf(rig.wake())[0], rig.exchange.unreportedBelowMs]).toEqual(['1,4,5,6,7,8,9,10', 10])
})

test.each([
  ['all is known and handed off', 1, false, '', undefined, 0],
  ['a peer knows a newer topology', 2, false, '50', 50, 40],
  ['records remain to be handed off', 1, true, '50', 50, 0],
])(
  'after all known peers have replied, what is kept for further members depends on whether %s',
  (_, epoch, hasForeignRecords, ...expected) => {
    const rig = Object.assign(new Rig(), { hasForeignRecords })
    rig.exchange.beforeWrite(50)
    for (const member of [2, 3]) rig.hear(member, { epoch, unfencedDigest: 51 })
    rig.round(0)
    const next = Object.assign(new Rig(rig.store), { topology: createTopology({ nodes, partitions: 1 }) })
    const kept = [stampsOf(next.wake())[2], next.exchange.isolatedFromMs]
    rig.exchange.beforeWrite(40)
    expect([...kept, rig.exchange.unreportedBelowMs]).toEqual(expected)
  },
)

test('a power loss counts together with that of a peer, unless the peer has fsynced in between', () => {
  const rig = new Rig(undefined, { hadPowerLoss: true })
  const flags = [5, 5, 6].map((n) => rig.hear(2, { own: counters(n), requestsReply: true })[0]!.hadPowerLoss)
  for (const member of [2, 3, 3]) rig.hear(member, { own: counters(6), hadPowerLoss: true })
  expect([flags, rig.calls]).toEqual([[true, true, false], ['power 1,3']])
  const powered = new Rig()
  expect([powered.hear(2, { hadPowerLoss: true })[0]!.hadPowerLoss, powered.calls]).toEqual([false, []])
})

test('the wait for a first reply ends with one reply, also without a majority, or after five seconds', () => {
  const [replied, alone] = [new Rig(), new Rig()] as const
  replied.topology = createTopology({ nodes, partitions: 1 })
  for (const rig of [replied, alone]) rig.wake(0)
  replied.hear(2)
  const awaits = (rig: Rig, monotonicMs: number) => rig.exchange.awaitsFirstReply({ monotonicMs, wallMs: 0 })
  expect([awaits(replied, 1), awaits(alone, 4999), awaits(alone, 5000)]).toEqual([false, true, false])
})

test('the counters of a member that the topology does not have yet are kept', () => {
  const rig = new Rig()
  rig.hear(4, { own: counters(5) })
  rig.wake()
  expect(new Rig(rig.store).hear(4)[0]!.seen).toEqual(counters(5))
})

test('the topology counts as the latest once a peer has replied, and none knows a newer one', () => {
  const rig = new Rig()
  expect(rig.exchange.hasLatestTopology).toBe(false)
  rig.hear(2)
  expect(rig.exchange.hasLatestTopology).toBe(true)
  rig.hear(3, { epoch: 2 })
  expect(rig.exchange.hasLatestTopology).toBe(false)
  rig.topology = { ...rig.topology, epoch: 2 }
  expect(rig.exchange.hasLatestTopology).toBe(true)
})

test('the topology counts as the latest if the node has no peers', () => {
  const topology = createTopology({ nodes: nodes.slice(0, 1), partitions: 1 })
  const rig = new Rig(undefined, { topology: () => topology })
  expect(rig.exchange.hasLatestTopology).toBe(true)
})
