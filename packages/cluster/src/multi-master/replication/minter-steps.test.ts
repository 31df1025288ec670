import { CaskadeError } from '@caskade/engine'
import { describe, expect, test } from 'vitest'
import type { ConditionalMint } from '../../port/client-request.js'
import type { Bucket } from '../../port/topology.js'
import { keyOf, ReplicaRig, type RigOptions, type StatusName, statusName, writeOf } from '../../testing/replica-rig.js'
import { defaultBucket, siblingsBucket, text } from '../../testing/small-cluster.js'
import { recordOf } from '../../testing/test-records.js'
import { ByteReader } from '../../wire/byte-reader.js'
import { ByteWriter } from '../../wire/byte-writer.js'
import { type ClientWrite, readClientWrite, writeClientWrite } from '../../wire/replication-messages.js'
import { FenceClock } from '../convergence/fence-clock.js'
import { contextOf } from '../record/context-format.js'
import { recordVersion } from '../record/read-record.js'
import { GetCoordinator } from './get-coordinator.js'
import { Minter } from './minter.js'

const minted = 'A2 | A2=v@1000'
const copy = (member: number, record = minted) => `${member} replicate k ${record}`
const hint = (member: number) => `${member} k ${minted}`
const sloppy = { sloppy: true }
/** write-order.test.ts has the rules from the gate `oneOrder` on. */
const belowGate = { protocol: 11 }

/** Writes have the id 7 and the deadline 2000. */
class Rig extends ReplicaRig {
  readonly minter = new Minter(this.deps, this.messenger, this.hints, new GetCoordinator(this.deps, this.messenger), {
    packed: 0,
    general: 0,
  })

  constructor(options: RigOptions = {}) {
    super({ ...options, config: { packsRequests: false, ...options.config } })
  }

  start(write: Partial<ClientWrite> = {}, bucket: Bucket = siblingsBucket, origin = 1, name = 'k'): string {
    const route = this.deps.routes.writeRoute(0, bucket)
    return statusName(this.minter.start(origin, 7, bucket, route, keyOf(name, bucket), writeOf(write), 2000, this.now))
  }

  /** Ends the turn, in which the own record becomes durable. */
  turn(): string[] {
    const sent = this.sent()
    this.minter.onDurable(this.now)
    return sent
  }

  replied(member: number, status: StatusName = 'ok', record?: string): string[] {
    this.minter.onReply(member, this.reply(status, record), this.now)
    return this.turn()
  }

  wake(nowMs: number): string[] {
    this.minter.onTimer(this.at(nowMs))
    return this.turn()
  }

  get wakeTimes(): number[] {
    return [...this.minter.table.pending.values()].map(({ wakeAtMs }) => wakeAtMs)
  }

  get unresponsive(): number[] {
    return [1, 2, 3, 4, 5].filter((member) => this.deps.peers.of(member)!.isUnresponsive)
  }
}

function started(write: Partial<ClientWrite> = {}, options: RigOptions = {}, bucket?: Bucket): Rig {
  const rig = new Rig(options)
  expect(rig.start(write, bucket)).toBe('ok')
  rig.turn()
  return rig
}

test('a write is answered with both siblings after w replicas have it, and forgotten after all have it', () => {
  const rig = new Rig().put({ k: 'B1 | B1=x@5' })
  const record = 'A2 B1 | A2=v@1000 B1=x@5'
  expect([rig.start(), rig.turn(), rig.answers]).toEqual(['ok', [copy(2, record), copy(3, record)], []])
  expect([rig.replied(4), rig.answers, rig.wakeTimes]).toEqual([[], [], [1200]])
  rig.at(1050)
  expect([rig.replied(3), rig.answers, rig.wakeTimes]).toEqual([[], ['7 ok v x'], [1250]])
  expect([rig.replied(2), rig.answers, rig.wakeTimes]).toEqual([[], ['7 ok v x'], []])
  expect([rig.replied(2), rig.stored(), rig.storedHints()]).toEqual([[], { k: record }, []])
})

test('the own replica counts only once its record is durable', () => {
  const rig = new Rig()
  rig.epoch.reserve(0, 0)
  rig.store.sync()
  rig.store.slow = true
  rig.start()
  expect([rig.turn(), rig.replied(2), rig.answers]).toEqual([[copy(2), copy(3)], [], []])
  rig.store.becomeDurable()
  expect([rig.turn(), rig.answers]).toEqual([[], ['7 ok']])
})

test.each<[string, (rig: Rig) => unknown, Partial<ClientWrite>, string]>([
  ['on a node that is no replica', (rig) => rig.adopt({ claim: [[2, 3, 4]] }), {}, 'stale'],
  ['on a nearly full disk', (rig) => Object.assign(rig.store, { shortage: 'margin' }), {}, 'diskFull'],
  [
    'that deletes on a nearly full disk',
    (rig) => Object.assign(rig.store, { shortage: 'margin' }),
    { tombstone: true },
    'ok',
  ],
  ['with a false condition', () => {}, { ifVersion: 5 }, 'condition'],
  ['with one dead replica', (rig) => rig.verdicts.set(1, 'dead').set(2, 'dead').set(3, 'suspect'), {}, 'ok'],
  ['of all with one dead replica', (rig) => rig.verdicts.set(3, 'dead'), { w: 3 }, 'unavailable'],
  ['with two dead replicas', (rig) => rig.verdicts.set(2, 'dead').set(3, 'dead'), {}, 'unavailable'],
  ['with a fallback for one of them', (rig) => rig.verdicts.set(2, 'dead').set(3, 'dead').set(4, 'dead'), sloppy, 'ok'],
  [
    'with too few fallbacks',
    (rig) => rig.verdicts.set(2, 'dead').set(3, 'dead').set(4, 'dead'),
    { ...sloppy, w: 3 },
    'ok',
  ],
  ['with two fallbacks', (rig) => rig.verdicts.set(2, 'dead').set(3, 'dead'), { ...sloppy, w: 3 }, 'ok'],
])('a write %s is stored only if it is accepted', (_, prepare, write, status) => {
  const rig = new Rig()
  prepare(rig)
  const accepted = Number(status === 'ok')
  expect([rig.start(write), Object.keys(rig.stored()).length, rig.wakeTimes.length]).toEqual([
    status,
    accepted,
    accepted,
  ])
})

test('a full table evicts only a write that was answered, and keeps its hint', () => {
  const rig = started({}, { config: { requestsInFlightMax: 2 } })
  rig.start({}, siblingsBucket, 1, 'second')
  rig.turn()
  expect(rig.start()).toBe('overloaded')
  rig.replied(2)
  expect([rig.start(), rig.answers, rig.storedHints()]).toEqual(['ok', ['7 ok'], ['3 second A3 | A3=v@1000.1']])
})

test('silent replicas get hints and resends at doubling intervals, until the write ends as uncertain', () => {
  const rig = started()
  const both = [copy(2), copy(3)]
  expect([rig.wake(1199), rig.storedHints(), rig.unresponsive]).toEqual([[], [], []])
  expect([rig.wake(1200), rig.storedHints(), rig.unresponsive, rig.wakeTimes]).toEqual([
    both,
    [hint(2), hint(3)],
    [2, 3],
    [1400],
  ])
  expect([rig.wake(1400), rig.wakeTimes, rig.wake(1800), rig.wakeTimes]).toEqual([both, [1800], both, [2000]])
  expect([rig.answers.length, rig.wake(2000), rig.answers, rig.wakeTimes]).toEqual([0, [], ['7 CASKADE_UNCERTAIN'], []])
})

test('only the replica that has not acknowledged gets the resend and the hint', () => {
  const rig = started({ w: 3 })
  rig.replied(2)
  expect([rig.wake(1200), rig.storedHints()]).toEqual([[copy(3)], [hint(3)]])
})

test.each([
  [999, [hint(3)]],
  [1000, []],
])('after the answer, repaired through %i, the hints are %j', (repairedMs, hints) => {
  const rig = started()
  rig.replied(2)
  rig.watermarks.repairedMs[0] = repairedMs
  expect([rig.wake(1200), rig.storedHints(), rig.answers, rig.wakeTimes]).toEqual([[], hints, ['7 ok'], []])
})

test('a dead replica gets a hint at once, and is not awaited', () => {
  const rig = new Rig()
  rig.verdicts.set(2, 'suspect').set(3, 'dead')
  rig.start()
  expect([rig.turn(), rig.storedHints()]).toEqual([[copy(2)], [hint(3)]])
  expect([rig.replied(2), rig.answers, rig.wakeTimes]).toEqual([[], ['7 ok'], []])
})

test('a replica whose hint did not fit is still awaited', () => {
  const rig = started({}, { config: { hintBytesMax: 0 } })
  rig.replied(3, 'diskFull')
  expect([rig.replied(2), rig.answers, rig.wakeTimes]).toEqual([[], ['7 ok'], [1200]])
})

test('an acknowledgement at the deadline is too late', () => {
  const rig = started()
  rig.at(2000)
  expect([rig.replied(2), rig.answers, rig.storedHints()]).toEqual([[], ['7 CASKADE_UNCERTAIN'], [hint(3)]])
})

test.each<[StatusName, string[], string[], number[]]>([
  ['diskFull', ['7 CASKADE_UNCERTAIN'], [hint(2), hint(3)], []],
  ['overloaded', [], [hint(2), hint(3)], [1200]],
  ['stale', [], [], [1020]],
  ['behind', [], [], [1020]],
])('if both other replicas reply %s, the answers are %j', (status, ...expected) => {
  const rig = started()
  expect([rig.replied(2, status), rig.answers.length, rig.replied(3, status)]).toEqual([[], 0, []])
  expect([rig.answers, rig.storedHints(), rig.wakeTimes]).toEqual(expected)
})

test('a disconnect wakes only a write that awaits that replica, and marks nobody as unresponsive', () => {
  const rig = started({ w: 3 })
  rig.replied(2)
  for (const member of [2, 4]) rig.minter.onDisconnected(member, rig.at(1010))
  expect(rig.wakeTimes).toEqual([1200])
  rig.minter.onDisconnected(3, rig.now)
  expect([rig.wake(1010), rig.unresponsive, rig.wakeTimes]).toEqual([[copy(3)], [], [1210]])
})

describe('an eventual write', () => {
  const standIn = (fallback: number, replica: number) => `${fallback} hint for ${replica} k ${minted}`

  test.each([
    [{ 2: 'dead', 3: 'dead' }, [standIn(4, 2), standIn(5, 3)], []],
    [{ 2: 'suspect' }, [copy(2), copy(3), standIn(4, 2)], []],
    [{ 2: 'dead', 4: 'suspect' }, [copy(3), standIn(5, 2)], []],
    [{ 2: 'dead', 4: 'dead', 5: 'suspect' }, [copy(3), standIn(5, 2)], []],
    [{ 2: 'dead', 3: 'dead', 5: 'dead' }, [standIn(4, 2)], [hint(3)]],
  ] as const)('with %j sends %j', (verdicts, sent, hints) => {
    const rig = new Rig()
    for (const [member, verdict] of Object.entries(verdicts)) rig.verdicts.set(Number(member), verdict)
    rig.start(sloppy)
    expect([rig.turn(), rig.storedHints()]).toEqual([sent, hints])
  })

  test('counts each fallback for its replica, and resends only to the silent one', () => {
    const rig = started({ ...sloppy, w: 3 })
    expect([rig.replied(2, 'diskFull'), rig.replied(3, 'diskFull')]).toEqual([[standIn(4, 2)], [standIn(5, 3)]])
    expect([rig.replied(4), rig.replied(2), rig.answers]).toEqual([[], [], []])
    expect([rig.wake(1200), rig.unresponsive]).toEqual([
      [copy(3), standIn(5, 3)],
      [2, 3, 4, 5],
    ])
    expect([rig.replied(5), rig.answers, rig.wakeTimes]).toEqual([[], ['7 ok'], []])
  })
})

describe('a write that loses under lww', () => {
  const later = 'A2 B1 | B1=x@1500'

  test('is minted once more, above all later records, and needs a new quorum', () => {
    const rig = started({ w: 3, ifVersion: 0 }, belowGate, defaultBucket)
    const again = 'A3 B1 C1 | A3=v@1500.1'
    expect([rig.replied(2, 'ok', later), rig.replied(3, 'ok', 'A2 C1 | C1=y@1400')]).toEqual([
      [],
      [copy(2, again), copy(3, again)],
    ])
    rig.minter.onReply(3, rig.reply('ok', undefined, { id: 1 }), rig.now)
    expect([rig.replied(2, 'ok', 'A3 B2 | B2=z@1600'), rig.answers]).toEqual([[], []])
    expect([rig.replied(3), rig.answers, rig.stored(defaultBucket)]).toEqual([[], ['7 ok'], { k: again }])
  })

  test.each<[string, Partial<ClientWrite>, boolean, boolean]>([
    ['a deletion', { tombstone: true }, false, true],
    ['a conditional deletion', { tombstone: true, ifVersion: 0 }, false, false],
    ['a put on a full disk', {}, true, false],
  ])('as %s is minted again, or else uncertain', (_, write, full, isMinted) => {
    const rig = started(write, belowGate, defaultBucket)
    rig.store.full = full
    const expected = isMinted ? [2, []] : [0, ['7 CASKADE_UNCERTAIN']]
    expect([rig.replied(2, 'ok', later).length, rig.answers]).toEqual(expected)
  })

  test('is uncertain if its node is no minter any more', () => {
    const rig = started({}, belowGate, defaultBucket)
    rig.adopt({ claim: [[2, 3, 4]], changedAt: [2] })
    rig.minter.onTopology(rig.now)
    expect([rig.turn(), rig.replied(2, 'ok', later), rig.answers.length]).toEqual([[copy(2), copy(3), copy(4)], [], 0])
    expect([rig.replied(3), rig.answers]).toEqual([[], ['7 CASKADE_UNCERTAIN']])
  })
})

test('a change of replicas restarts the count, except after the answer', () => {
  const rig = started({ w: 3 })
  rig.replied(2)
  rig.adopt({})
  rig.minter.onTopology(rig.now)
  expect(rig.turn()).toEqual([])
  rig.adopt({ claim: [[1, 2, 4]], changedAt: [3] })
  for (let i = 0; i < 2; i++) rig.minter.onTopology(rig.now)
  expect([rig.turn(), rig.replied(4), rig.answers.length]).toEqual([[copy(2), copy(4)], [], 0])
  expect([rig.replied(2), rig.answers]).toEqual([[], ['7 ok']])
  rig.start()
  rig.turn()
  rig.replied(2)
  rig.adopt({ claim: [[1, 2, 5]], changedAt: [4] })
  rig.minter.onTopology(rig.now)
  expect(rig.turn()).toEqual([])
})

test('after a change of replicas, a node that cannot read its record does not count itself', () => {
  const rig = started()
  rig.watermarks.incomplete.add(0)
  rig.adopt({ changedAt: [2] })
  rig.minter.onTopology(rig.now)
  rig.turn()
  expect([rig.replied(2), rig.answers.length, rig.replied(3), rig.answers]).toEqual([[], 0, [], ['7 ok']])
})

describe('a forwarded write', () => {
  const forward = (rig: Rig, write: Partial<ClientWrite> = {}, replicaEpoch = 1) => {
    const message = { requester: 2, id: 9, replicaEpoch, partition: 0, key: keyOf('k') }
    rig.minter.onForward(4, message, 150, writeOf(write), rig.now)
    return rig.turn()
  }

  test('is answered without its large value, or as uncertain at its deadline', () => {
    const rig = new Rig()
    forward(rig, { value: text('x'.repeat(600)) })
    expect(rig.replied(2)).toEqual(['4 reply 9 ok A2 | A2=@1000'])
    rig.replied(3)
    forward(rig)
    expect([rig.wakeTimes, rig.wake(1150), rig.answers]).toEqual([[1150], ['4 reply 9 uncertain'], []])
  })

  test('is refused with another replica epoch, a false condition, or over 5 seconds after its deadline', () => {
    const rig = new Rig()
    expect([forward(rig, {}, 2), forward(rig, { ifVersion: 5 })]).toEqual([
      ['4 reply 9 behind'],
      ['4 reply 9 condition'],
    ])
    rig.wallMs = 7001
    expect([forward(rig), rig.stored()]).toEqual([['4 reply 9 unavailable'], {}])
    rig.wallMs = 7000
    expect(forward(rig)).toHaveLength(2)
  })

  test.each([
    [1149, [copy(2), copy(3)], [1150]],
    [1150, ['4 reply 9 unavailable'], []],
  ])('whose record is loaded at %i sends %j', (atMs, sent, wakeTimes) => {
    const rig = new Rig()
    const load = rig.coolDown()
    expect([forward(rig, {}, 0), forward(rig)]).toEqual([['4 reply 9 stale'], []])
    rig.at(atMs)
    load()
    expect([rig.turn(), rig.wakeTimes]).toEqual([sent, wakeTimes])
  })
})

describe('a conditional write', () => {
  const contextFor = (record?: string) => (record === undefined ? undefined : contextOf(keyOf('k'), recordOf(record)))
  /** A write with the timestamp 900.3, by a leader that has read `read`. */
  const conditional = (read?: string, fields: Partial<ConditionalMint> = {}): Partial<ClientWrite> => ({
    conditional: { stampMs: 900, stampLogical: 3, seen: contextFor(read), repairedMs: 0, ...fields },
  })
  const [x, both] = ['B1 | B1=x@5', 'B1 C1 | B1=x@5 C1=y@6']

  test.each<[string | undefined, string | undefined, Partial<ConditionalMint>, string | undefined]>([
    [undefined, undefined, {}, 'A2 | A2=v@900.3'],
    [x, x, {}, 'A2 B1 | A2=v@900.3'],
    [undefined, x, {}, 'A2 B1 | A2=v@900.3'],
    [x, both, {}, 'A2 B1 C1 | A2=v@900.3'],
    [x, 'B2 | B2=y@90000', { stampMs: 90_001 }, 'A2 B2 | A2=v@90001.3'],
    [x, undefined, {}, undefined],
    [both, x, {}, undefined],
    ['B2 | B2-@6', x, {}, undefined],
    ['B1 | B1-@5', undefined, { repairedMs: 4 }, undefined],
    ['B1 | B1-@5', undefined, { repairedMs: 5 }, 'A2 B1 | A2=v@900.3 B1-@5'],
    ['B1 | B1=x@900.2', 'B1 | B1=x@900.2', {}, 'A2 B1 | A2=v@900.3'],
    ['B1 | B1=x@900.3', 'B1 | B1=x@900.3', {}, undefined],
    ['B1 | B1=x@900.3', 'B1 C1 | B1=x@900.3', {}, undefined],
    [undefined, undefined, { stampMs: 2 ** 48 }, undefined],
  ])('on the record %s, after a read of %s, with %j, stores %s', (record, read, fields, result) => {
    const rig = new Rig().put(record === undefined ? {} : { k: record })
    expect([rig.start(conditional(read, fields)), rig.stored().k]).toEqual(
      result === undefined ? ['condition', record] : ['ok', result],
    )
  })

  test('replaces only what its own context covers, and must be later than that context', () => {
    const rig = new Rig().put({ k: both })
    expect(rig.start({ ...conditional(both), context: contextFor('D1 | D1=z@900.3') })).toBe('condition')
    expect(rig.start({ ...conditional(both), context: contextFor(x) })).toBe('ok')
    expect(rig.stored()).toEqual({ k: 'A3 B1 C1 | A3=v@900.3 C1=y@6' })
  })

  test('gives all siblings of an imported record its timestamp', () => {
    const rig = new Rig()
    const values = ['new', 'old'].map((value) => ({ value: text(value), expiresAt: 0 }))
    rig.start({ ...conditional(), restoredRecord: { values, replaces: false } })
    expect(rig.stored()).toEqual({ k: 'A3 | A2=old@900.3 A3=new@900.3' })
  })

  test('is followed by later plain writes to any key', () => {
    const rig = new Rig()
    rig.start(conditional(undefined, { stampMs: 3000 }))
    rig.start({}, siblingsBucket, 1, 'other')
    expect(rig.stored().other).toBe('A3 | A3=v@3000.5')
  })

  test.each<[string, (rig: Rig, ms: number) => unknown]>([
    ['its own fence', (rig, ms) => rig.watermarks.raiseFence(ms)],
    ["another member's fence", (rig, ms) => new FenceClock(rig.deps.clock, 1000, ms)],
  ])('is refused up to %s', (_, fence) => {
    const statusAt = (ms: number) => {
      const rig = new Rig()
      fence(rig, ms)
      return rig.start(conditional())
    }
    expect([statusAt(899), statusAt(900)]).toEqual(['ok', 'condition'])
  })

  test('is reported to peers with unknown fences, and refused if that fails', () => {
    const rig = new Rig()
    const reported: number[] = []
    const beforeWrite = (ms: number) => {
      if (reported.push(ms) > 1) throw new CaskadeError('CASKADE_DISK_FULL', 'full')
    }
    Object.assign(rig.deps.handshake, { unreportedBelowMs: 901, beforeWrite })
    const statuses = [901, 900, 899].map((stampMs) =>
      rig.start(conditional(undefined, { stampMs }), siblingsBucket, 1, `${stampMs}`),
    )
    expect([statuses, reported]).toEqual([
      ['ok', 'ok', 'condition'],
      [900, 899],
    ])
  })

  test.each([
    [{ w: 1 }, 1, 1],
    [{ w: 3 }, 1, 2],
    [{ w: 2 }, 3, 2],
    [{ w: 1, change: { ...siblingsBucket, ownersMin: 1, copiesMin: 1 } }, 1, 2],
  ])('in a bucket with %j and with w = %i needs %i other replicas', (settings, w, count) => {
    const rig = started({ ...conditional(), w }, {}, { ...siblingsBucket, ...settings } as Bucket)
    const answerCounts = [rig.answers.length, ...[2, 3].map((member) => rig.replied(member) && rig.answers.length)]
    expect(answerCounts.indexOf(1)).toBe(count)
  })

  test('is refused without a live majority, even with w = 1', () => {
    const rig = new Rig()
    rig.verdicts.set(2, 'dead').set(3, 'dead')
    expect([rig.start({ ...conditional(), w: 1 }, { ...siblingsBucket, w: 1 }), rig.stored()]).toEqual([
      'unavailable',
      {},
    ])
  })

  test('is uncertain, and not minted again, if a replica has a later timestamp', () => {
    const rig = started(conditional(), {}, defaultBucket)
    rig.replied(2, 'ok', 'A2 B1 | B1=x@950')
    expect([rig.answers, rig.stored(defaultBucket)]).toEqual([['7 CASKADE_UNCERTAIN'], { k: 'A2 | A2=v@900.3' }])
  })

  test.each<[Partial<ClientWrite>, string[]]>([
    [conditional(), ['2 get k', '4 reply 7 condition']],
    [{ ifVersion: 0 }, ['4 reply 7 condition']],
    [conditional(x), ['2 replicate k A2 B1 | A2=v@900.3', '3 replicate k A2 B1 | A2=v@900.3']],
  ])('from another node starts a read repair if it is refused (%#)', (write, sent) => {
    const rig = new Rig().put({ k: x })
    const message = { requester: 2, id: 7, replicaEpoch: 1, partition: 0, key: keyOf('k') }
    const writer = new ByteWriter()
    writeClientWrite(writer, writeOf(write))
    const reader = new ByteReader()
    reader.reset(writer.copy())
    rig.minter.onForward(4, message, 1000, readClientWrite(reader), rig.now)
    expect(rig.turn()).toEqual(sent)
  })
})

describe('with an unverified replica', () => {
  test('a plain write counts it at once', () => {
    const rig = new Rig().losePower()
    rig.start()
    expect([rig.turn(), rig.replied(2), rig.answers]).toEqual([[copy(2), copy(3)], [], ['7 ok']])
  })

  test.each(['minter', 'replica'])('a write with replacesAll replaces the sibling that the %s has forgotten', (who) => {
    const rig = who === 'minter' ? new Rig().losePower() : new Rig()
    rig.start({ replacesAll: true })
    rig.turn()
    expect([rig.replied(2, who === 'minter' ? 'ok' : 'unverified'), rig.answers]).toEqual([[], []])
    const again = 'A3 B1 | A3=v@1000.1'
    expect(rig.replied(3, 'ok', 'A2 B1 | A2=v@1000 B1=x@5')).toEqual([copy(2, again), copy(3, again)])
    expect([rig.replied(2), rig.answers]).toEqual([[], ['7 ok']])
  })

  test.each([
    ['dies', (rig: Rig) => rig.verdicts.set(3, 'dead') && rig.wake(1200)],
    ['fails', (rig: Rig) => rig.replied(3, 'damaged')],
  ])('a write with replacesAll goes on when the third replica %s', (_, fail) => {
    const rig = started({ replacesAll: true })
    rig.replied(2, 'unverified')
    fail(rig)
    expect(rig.answers).toEqual(['7 ok'])
  })
})

describe('a rewrite', () => {
  const [base, rewritten] = ['B1 | B1=v@5', 'A2 B1 | A2=v@1000']
  const seen = (bucket: Bucket = siblingsBucket) => contextOf(keyOf('k', bucket), recordOf(base))

  function rewriting(value = 'v', bucket = siblingsBucket): Rig {
    const rig = new Rig(belowGate).put({ k: base }, bucket)
    rig.start(
      { value: text(value), conditional: { stampMs: 1000, stampLogical: 0, repairedMs: 0, seen: seen(bucket) } },
      bucket,
    )
    return rig
  }

  test('is marked only if it keeps the value, in a bucket with siblings', () => {
    const rigs = [rewriting(), rewriting('w'), rewriting('v', defaultBucket)]
    expect(rigs.map((rig) => rig.turn()[0]!.split(' ')[1])).toEqual(['rewrite', 'replicate', 'replicate'])
  })

  test('is no deletion, and no write without a condition', () => {
    const conditional = { stampMs: 1000, stampLogical: 0, repairedMs: 0, seen: seen() }
    const kinds = [{ conditional, tombstone: true }, {}].map((write) => {
      const rig = new Rig(belowGate).put({ k: base })
      rig.start(write)
      return rig.turn()[0]!.split(' ')[1]
    })
    expect(kinds).toEqual(['replicate', 'replicate'])
  })

  test.each(['B2 | B2=w@7', 'B2 | B2-@7'])('is withdrawn if a replica refuses it with %s', (other) => {
    const rig = rewriting()
    rig.turn()
    const withdrawn = `A2 ${other}`
    expect([rig.wake(1200), rig.storedHints()]).toEqual([[`2 rewrite k ${rewritten}`, `3 rewrite k ${rewritten}`], []])
    expect([rig.replied(2, 'condition', other), rig.answers, rig.stored()]).toEqual([
      [],
      ['7 CASKADE_UNCERTAIN'],
      { k: withdrawn },
    ])
    expect(rig.storedHints()).toEqual([`2 k ${withdrawn}`, `3 k ${withdrawn}`])
  })

  test.each([
    ['a concurrent value', 'C1 | C1=w@7'],
    ['another rewrite', 'B2 | B2=v@7'],
  ])('is sent again without its mark if a replica has only %s', (_, other) => {
    const rig = rewriting()
    rig.turn()
    expect([rig.replied(2, 'condition', other), rig.replied(2), rig.answers]).toEqual([
      [copy(2, rewritten)],
      [],
      ['7 ok'],
    ])
  })

  test('is not withdrawn once it is acknowledged', () => {
    const rig = rewriting()
    rig.turn()
    rig.replied(2)
    expect([rig.replied(3, 'condition', 'B2 | B2=w@7'), rig.stored()]).toEqual([[copy(3, rewritten)], { k: rewritten }])
  })

  test.each([
    ['just above its value', 'B1 | B1=v@5', 0, undefined, 'A2 B1 | A2=v@5.1'],
    ['in the next millisecond if the counter is used up', 'B1 | B1=v@5.65535', 0, undefined, 'A2 B1 | A2=v@6'],
    ['above the fence', 'B1 | B1=v@5', 500, undefined, 'A2 B1 | A2=v@501.1'],
    ['above its context', 'B1 | B1=v@5', 0, 'B1 C1 | C1-@9', 'A2 B1 C1 | A2=v@9.1'],
  ])('without a leader gets a timestamp %s, and is never minted again', (_, stored, fenceMs, read, expected) => {
    const rig = new Rig(belowGate).put({ k: stored }, defaultBucket)
    rig.watermarks.raiseFence(fenceMs)
    const context = read === undefined ? undefined : contextOf(keyOf('k', defaultBucket), recordOf(read))
    rig.start({ ifVersion: recordVersion(recordOf(stored), 1000), context }, defaultBucket)
    expect(rig.turn()).toEqual([copy(2, expected), copy(3, expected)])
    expect([rig.replied(2, 'ok', 'A2 B2 | B2=w@900'), rig.answers]).toEqual([[], ['7 CASKADE_UNCERTAIN']])
  })
})
