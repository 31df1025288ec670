import { describe, expect, test } from 'vitest'
import { keyOf, ReplicaRig, type RigOptions, type StatusName } from '../../testing/replica-rig.js'
import { siblingsBucket } from '../../testing/small-cluster.js'
import { recordOf, vectorOf } from '../../testing/test-records.js'
import { type ClientRead, GetCoordinator } from './get-coordinator.js'

const [x, y, both] = ['A1 | A1=x@1', 'B1 | B1=y@2', 'A1 B1 | A1=x@1 B1=y@2']
const gets = (...members: number[]) => members.map((member) => `${member} get k`)
const repairs = (...members: number[]) => members.map((member) => `${member} replicate k ${both}`)
const session = [{ keyHash: 0, history: vectorOf('B1'), stampMs: 2, stampLogical: 0 }]

/** Reads have the id 7 and the deadline 2000. */
class Rig extends ReplicaRig {
  readonly gets = new GetCoordinator(this.deps, this.messenger)

  start(fields: Partial<ClientRead> = {}): string[] {
    const read = { client: this.deps.sink, id: 7, bucket: siblingsBucket, key: keyOf('k'), deadlineMs: 2000 }
    this.gets.start({ ...read, r: 0, session: undefined, ...fields }, this.now)
    return this.sent()
  }

  replied(member: number, record?: string, status: StatusName = 'ok', repairedMs = 0): string[] {
    this.gets.onReply(member, this.reply(status, record, { repairedMs }), this.now)
    return this.sent()
  }

  wake(nowMs: number): string[] {
    this.gets.onTimer(this.at(nowMs))
    return this.sent()
  }

  get wakeTimes(): number[] {
    return [...this.gets.table.pending.values()].map(({ wakeAtMs }) => wakeAtMs)
  }
}

function started(options: RigOptions = { self: 4 }, fields: Partial<ClientRead> = {}): Rig {
  const rig = new Rig(options)
  rig.start(fields)
  return rig
}

test.each([
  [both, both, '7 ok y x'],
  [undefined, undefined, '7 notFound'],
])('a read that finds %s and %s is answered without a repair', (first, second, answer) => {
  const rig = new Rig({ self: 4 })
  expect([rig.start(), rig.replied(1, first), rig.answers.length]).toEqual([gets(1, 2), [], 0])
  expect([rig.replied(2, second), rig.replied(3, x), rig.answers, rig.gets.repairs, rig.wakeTimes]).toEqual([
    [],
    [],
    [answer],
    0,
    [],
  ])
})

test.each([
  [both, x, [2]],
  [x, both, [1]],
  [undefined, both, [1]],
  [both, undefined, [2]],
  [x, y, [1, 2]],
])('a read that finds %s and %s repairs %j, and waits for that', (first, second, stale) => {
  const rig = started()
  rig.replied(1, first)
  expect(rig.replied(2, second)).toEqual(repairs(...stale))
  for (const member of stale) {
    rig.gets.onReply(member, rig.reply('ok', undefined, { id: 1 }), rig.now)
    expect([rig.replied(member, undefined, 'damaged'), rig.answers]).toEqual([[], []])
    rig.replied(member)
  }
  expect([rig.answers, rig.gets.repairs]).toEqual([['7 ok y x'], 1])
})

test('a replica reads and repairs itself, and counts only what is durable', () => {
  const rig = new Rig({ self: 3 })
  rig.store.slow = true
  rig.deps.local.put(0, keyOf('k'), undefined, recordOf(x))
  const sync = () => {
    rig.gets.onDurable(rig.now)
    expect([rig.sent(), rig.answers]).toEqual([[], []])
    rig.store.becomeDurable()
    rig.gets.onDurable(rig.now)
  }
  expect([rig.start(), rig.replied(1, both), rig.stored()]).toEqual([gets(1), [], { k: x }])
  sync()
  expect(rig.stored()).toEqual({ k: both })
  sync()
  expect(rig.answers).toEqual(['7 ok y x'])
})

test.each([
  [3, 1, gets(1)],
  [3, 30, gets(1, 2, 3)],
  [4, 2, gets(1, 2, 3)],
])('with n = %i in the current topology, a read with r = %i sends %j', (n, r, sent) => {
  expect(
    new Rig({ self: 5, claim: [[1, 2, 3, 4]], buckets: [{ ...siblingsBucket, n, w: n - 1 }] }).start({ r }),
  ).toEqual(sent)
})

test('a read prefers replicas by suspicion and then by latency, and replaces failed ones at once', () => {
  const rig = new Rig({ self: 5, claim: [[1, 2, 3, 4]], buckets: [{ ...siblingsBucket, n: 4 }] })
  rig.verdicts.set(1, 'dead').set(2, 'suspect')
  for (const member of [2, 3]) rig.deps.peers.of(member)!.latencyMs = 500
  const sent = [rig.start({ r: 1 }), ...[4, 3, 2, 1].map((member) => rig.replied(member, undefined, 'damaged'))]
  expect([sent, rig.answers]).toEqual([[gets(4), gets(3), gets(2), gets(1), []], []])
})

test('a read replaces its own damaged replica, and one that it cannot send to', () => {
  const rig = new Rig({ claim: [[1, 2, 3, 4]], buckets: [{ ...siblingsBucket, n: 4 }] })
  rig.watermarks.incomplete.add(0)
  expect(rig.start({ r: 1 })).toEqual(gets(2))
  rig.deps.peers.of(2)!.queue.unsynced.bytes(new Uint8Array(16 << 20))
  rig.store.slow = true
  rig.store.putMeta('unsynced', new Uint8Array())
  expect(rig.start({ r: 1 })).toEqual(gets(3))
})

test('a slow read hedges, then resends to the silent replicas, and fails at its deadline', () => {
  const rig = started()
  rig.replied(1, both)
  expect([rig.wakeTimes, rig.wake(1002), rig.wakeTimes]).toEqual([[1002], gets(3), [1202]])
  expect([1, 2, 3].map((member) => rig.deps.peers.of(member)!.latencyMs)).toEqual([0, 1, 0])
  expect([rig.wake(1202), rig.answers.length, rig.wake(2000), rig.gets.hedges]).toEqual([gets(2, 3), 0, [], 2])
  expect([rig.answers, rig.wakeTimes]).toEqual([['7 CASKADE_UNAVAILABLE'], []])
})

test.each([
  [160, 30],
  [1600, 200],
])('after one reply in %i ms, the next read hedges after %i ms', (latencyMs, hedgeMs) => {
  const rig = started({ self: 4 }, { deadlineMs: 9000 })
  rig.at(1000 + latencyMs)
  for (const member of [1, 1, 3]) rig.replied(member)
  expect([1, 3].map((member) => rig.deps.peers.of(member)!.latencyMs)).toEqual([latencyMs / 8, 0])
  rig.start({ deadlineMs: 9000 })
  expect(rig.wakeTimes).toEqual([rig.nowMs + hedgeMs])
})

test('a slow repair goes to all replicas that lack the record, and any of them completes it', () => {
  const rig = started()
  rig.replied(1, both)
  rig.replied(2, x)
  expect([rig.wakeTimes, rig.wake(1002), rig.answers.length]).toEqual([[1002], repairs(2, 3), 0])
  expect([rig.replied(3), rig.answers]).toEqual([[], ['7 ok y x']])
})

test('during a move, a read writes its result to the new replicas too', () => {
  const rig = started({ self: 5, moves: [{ partition: 0, to: [2, 3, 4], phase: 'readOld' }] })
  rig.replied(1, both)
  expect([rig.replied(2, both), rig.answers.length]).toEqual([repairs(3, 4), 0])
  expect([rig.replied(4), rig.answers]).toEqual([[], ['7 ok y x']])
})

test('a topology mismatch and a disconnect of a queried replica wake the read early', () => {
  const rig = started({ self: 4, config: { hedgeDelayMinMs: 100 } })
  rig.gets.onDisconnected(3, rig.now)
  expect([rig.wakeTimes, rig.replied(1, undefined, 'damaged'), rig.wakeTimes]).toEqual([[1100], gets(3), [1100]])
  expect([rig.replied(2, undefined, 'behind'), rig.wakeTimes]).toEqual([[], [1020]])
  rig.gets.onDisconnected(3, rig.now)
  expect(rig.wakeTimes).toEqual([1000])
})

test('a read starts again only if its replicas change', () => {
  const rig = started()
  rig.replied(1, both)
  rig.adopt({})
  rig.gets.onTopology(rig.now)
  expect(rig.sent()).toEqual([])
  rig.adopt({ claim: [[5, 2, 3]], changedAt: [3] })
  rig.gets.onTopology(rig.now)
  expect([rig.sent(), rig.wakeTimes.length, rig.replied(2, both), rig.answers]).toEqual([gets(2, 5), 1, [], []])
})

test('a session read asks further replicas, then all again, and answers without waiting for its repair', () => {
  const rig = started({ self: 4, claim: [[1, 2]] }, { r: 1, session })
  expect([rig.replied(1, x), rig.replied(2, x), rig.wake(1002), rig.wakeTimes]).toEqual([
    gets(2),
    [],
    gets(1, 2),
    [1022],
  ])
  expect([rig.answers.length, rig.replied(2, both), rig.answers]).toEqual([0, repairs(1), ['7 ok y x']])
})

test.each([
  [1, []],
  [2, ['7 notFound']],
])('a session read that is repaired through %i answers %j', (repairedMs, answers) => {
  const [local, remote] = [new Rig(), started({ self: 4 }, { r: 2, session })]
  local.watermarks.repairedMs[0] = repairedMs
  local.start({ r: 1, session })
  remote.replied(1, undefined, 'ok', repairedMs)
  remote.replied(2)
  expect([local.answers, remote.answers]).toEqual([answers, answers])
})

test('if full disks refuse the repair, the read starts again without the holder, but only once', () => {
  const rig = started()
  rig.replied(1, both)
  rig.replied(2, x)
  rig.wake(1002)
  expect([rig.replied(2, undefined, 'diskFull'), rig.replied(3, undefined, 'diskFull'), rig.wakeTimes.length]).toEqual([
    [],
    gets(2, 3),
    1,
  ])
  rig.replied(2, x)
  rig.replied(3, both)
  expect([rig.replied(1, undefined, 'diskFull'), rig.replied(2, undefined, 'diskFull'), rig.answers]).toEqual([
    [],
    [],
    [],
  ])
})

test.each([
  [1999, false, ['7 ok x']],
  [2000, false, []],
  [1999, true, ['7 ok y']],
])('a read whose own record is loaded at %i, hedged %s, answers %j', (atMs, isHedged, answers) => {
  const rig = new Rig().put({ k: x })
  const load = rig.coolDown()
  expect([rig.start({ r: 1 }), rig.answers]).toEqual([[], []])
  if (isHedged) expect([rig.wake(1002), rig.replied(2, y)]).toEqual([gets(2), []])
  rig.at(atMs)
  load()
  expect([rig.sent(), rig.answers, rig.store.blockingReads]).toEqual([[], answers, 0])
})

test('a read whose own record turns out to be corrupt after its load asks another replica', () => {
  const rig = new Rig().put({ k: x })
  const load = rig.coolDown()
  rig.store.corrupt(0, keyOf('k'))
  rig.start({ r: 1 })
  load()
  expect(rig.sent()).toEqual(gets(2))
})

test.each<[string, string | undefined, number, string]>([
  ['has purged it too', undefined, 5, '7 notFound'],
  ['is new', undefined, 0, '7 notFound'],
  ['has it too', x, 5, '7 ok x'],
])(
  'if one replica has a value that another has purged, all are asked, and the third %s',
  (_, third, repairedMs, answer) => {
    for (const order of [1, -1]) {
      const rig = started()
      const steps = [() => rig.replied(1, x), () => rig.replied(2, undefined, 'ok', 5)].sort(() => order)
      expect(steps.map((step) => step())).toEqual([[], gets(1, 2, 3)])
      expect([...steps.map((step) => step()), rig.answers.length]).toEqual([[], [], 0])
      rig.replied(3, third, 'ok', repairedMs)
      expect(rig.answers).toEqual([answer])
    }
  },
)

test('a read of a purged value waits 200 ms for a silent replica, and not for a dead one', () => {
  const answers = [false, true].map((isDead) => {
    const rig = started()
    if (isDead) rig.verdicts.set(3, 'dead')
    for (let i = 0; i < 2; i++)
      for (const [member, record] of [x, undefined].entries()) rig.replied(member + 1, record, 'ok', 5)
    return [1199, 1200].map((ms) => rig.wake(ms) && rig.answers.length)
  })
  expect(answers).toEqual([
    [0, 1],
    [1, 1],
  ])
})

test('a read leaves out a purged sibling by its own repaired time, and repairs the holder', () => {
  const rig = new Rig().put({ k: y })
  rig.watermarks.markRepaired(0, 1)
  rig.start()
  expect([rig.replied(2, both), rig.replied(2, both)]).toEqual([gets(2, 3), []])
  expect(rig.replied(3, y, 'ok', 1)).toEqual([2, 3].map((member) => `${member} replicate k A1 B1 | B1=y@2`))
  for (const member of [2, 3]) rig.replied(member)
  expect(rig.answers).toEqual(['7 ok y'])
})

test('a repaired time that proves nothing hides no value', () => {
  const rig = started()
  rig.deps.handshake.provenMs = (member, ms) => (member === 2 ? 0 : ms)
  expect([rig.replied(1, x), rig.replied(2, undefined, 'ok', 5)]).toEqual([[], [`2 replicate k ${x}`]])
})

test.each([
  [2, ['7 notFound']],
  [1, []],
])(
  'a session read after an upgrade from a repaired time of %i, with all replicas asked, gives %j',
  (legacyMs, answers) => {
    const rig = new Rig({ self: 4 })
    Object.assign(rig.watermarks, { legacyRepairedMs: legacyMs })
    rig.start({ r: 1, session })
    expect([rig.replied(1), rig.replied(2), rig.answers.length]).toEqual([gets(2), gets(3), 0])
    rig.replied(3)
    expect(rig.answers).toEqual(answers)
  },
)

test('a read for a conditional write asks a majority even if R is 1, and returns the repaired time', () => {
  const rig = new Rig({ self: 4, buckets: [{ ...siblingsBucket, r: 1, w: 3 }] })
  const results: unknown[] = []
  const client = { reply: (_: number, result: unknown) => results.push(result) }
  for (const [record, isForUpdate] of [
    [undefined, true],
    [x, true],
    [undefined, false],
  ] as const) {
    expect(rig.start({ client, isForUpdate })).toEqual(isForUpdate ? gets(1, 2) : gets(1))
    rig.replied(1, record, 'ok', 7)
    rig.replied(2, record, 'ok', 5)
  }
  expect(results.map((each) => (each as { repairedMs?: number }).repairedMs)).toEqual([7, 7, undefined])
})

test.each([
  [false, 1],
  [true, 0],
])('with R = N and isForUpdate %s, a read has %i answers before a majority has its result', (isForUpdate, count) => {
  const rig = started({ self: 4, buckets: [{ ...siblingsBucket, r: 3, w: 1 }] }, { isForUpdate })
  expect([rig.replied(1, both), rig.replied(2, x), rig.replied(3, x)]).toEqual([[], [], repairs(2, 3)])
  expect(rig.answers).toHaveLength(count)
  rig.replied(3)
  expect(rig.answers).toEqual(['7 ok y x'])
})

describe('with an unverified replica', () => {
  /** Member 4 has asked the replicas 1 and 2. The first is unverified, and the second lacks the write too. */
  function asked(fields: Partial<ClientRead> = {}): Rig {
    const rig = started({ self: 4 }, fields)
    expect([rig.replied(1, undefined, 'unverified'), rig.replied(2), rig.answers]).toEqual([gets(3), [], []])
    return rig
  }

  test('a read waits for the third replica, however slow it is', () => {
    const rig = asked()
    rig.verdicts.set(3, 'suspect')
    expect([rig.wake(1500), rig.answers]).toEqual([gets(3), []])
    expect(rig.replied(3, both)).toEqual(repairs(1, 2))
    expect([rig.replied(1), rig.answers]).toEqual([[], ['7 ok y x']])
  })

  test('a read ends when all replicas have answered, although all are unverified', () => {
    const rig = started()
    for (const member of [1, 2, 3]) rig.replied(member, both, 'unverified')
    expect(rig.answers).toEqual(['7 ok y x'])
  })

  test('a read ends without it if two verified replicas answer', () => {
    const rig = started({ self: 4, claim: [[1, 2, 3, 5]], buckets: [{ ...siblingsBucket, n: 4, r: 3, w: 3 }] })
    rig.replied(1, both, 'unverified')
    for (const member of [2, 3]) rig.replied(member, both)
    expect(rig.answers).toEqual(['7 ok y x'])
  })

  test.each([
    ['dead', (rig: Rig) => rig.verdicts.set(3, 'dead')],
    ['unreachable', (rig: Rig) => rig.unreachable.add(3)],
    ['refetching', (rig: Rig) => rig.replied(3, undefined, 'damaged')],
  ])('a plain read goes on without a replica that is %s, and the read of a conditional write does not', (_, fail) => {
    const rigs = [asked(), asked({ isForUpdate: true })]
    for (const rig of rigs) {
      fail(rig)
      rig.wake(1500)
    }
    expect(rigs.map(({ answers }) => answers)).toEqual([['7 notFound'], []])
    rigs[1]!.wake(2000)
    expect(rigs[1]!.answers).toEqual(['7 CASKADE_UNAVAILABLE'])
  })

  test('a read for publication waits for a live replica, and fails at once without one', () => {
    const failures: string[] = []
    const rig = asked({ isForUpdate: true, client: { reply: (_, { status }) => failures.push(status), found() {} } })
    rig.wake(1300)
    expect(failures).toEqual([])
    rig.verdicts.set(3, 'dead')
    rig.wake(1600)
    expect(failures).toEqual(['error'])
  })

  test.each([
    [1, 'ok', false],
    [1, 'unverified', true],
    [2, 'unverified', false],
  ] as const)(
    'with W = %i and an %s third reply, the read of a conditional write may miss writes: %s',
    (w, third, may) => {
      const bucket = { ...siblingsBucket, w }
      const rig = new Rig({ self: 4, buckets: [bucket] })
      const results: object[] = []
      rig.start({ bucket, r: 3, isForUpdate: true, client: { reply: (_, result) => results.push(result) } })
      for (const member of [1, 2, 3]) rig.replied(member, both, member === 3 ? third : 'ok')
      expect(results.map((result) => 'mayMissWrites' in result && result.mayMissWrites)).toEqual([may])
    },
  )

  test('the own replica is asked beside both others', () => {
    const rig = new Rig().losePower()
    expect([rig.start(), rig.replied(2), rig.answers]).toEqual([gets(2, 3), [], []])
  })

  test('a read of one replica waits for a verified one only while that is responsive, and for one resend interval', () => {
    const [answered, late, alone] = [new Rig().losePower(), new Rig().losePower(), new Rig().losePower()]
    for (const member of [2, 3]) alone.verdicts.set(member, 'suspect')
    for (const rig of [answered, late, alone]) rig.start({ r: 1 })
    answered.replied(2, x)
    late.wake(1199)
    expect([answered.answers, late.answers, alone.answers]).toEqual([['7 ok x'], [], ['7 notFound']])
    late.wake(1400)
    expect(late.answers).toEqual(['7 notFound'])
  })
})
