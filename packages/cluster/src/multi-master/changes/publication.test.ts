import { describe, expect, test, vi } from 'vitest'
import { marksPartition } from '../../store/replica-store.js'
import { ChangeRig, historySince, ledBy, names, prefixOf, startMs } from '../../testing/change-rig.js'
import type { RigOptions } from '../../testing/replica-rig.js'
import { decodeMarkingState, slotKey, spilledKey, stateKey } from './mark-format.js'

function started(options: RigOptions = {}): ChangeRig {
  const rig = new ChangeRig(options)
  rig.turn()
  return rig
}

/** The time up to which a node that begins to mark at `startMs` may have unmarked changes. */
const trustedMs = startMs + 5000
const stateOf = ({ store }: ChangeRig) => decodeMarkingState(store.get(marksPartition, stateKey)!)

function isUnpublished(rig: ChangeRig, text: string): boolean {
  const { partition, key, record } = rig.parse(text)
  return rig.marks.isUnpublished(partition, key, record!)
}

/** Writes records whose marks go to the disk. */
function spill(rig: ChangeRig, ...texts: string[]): void {
  rig.hasLeader = false
  rig.write(...texts)
  rig.run(1000)
}

function restart(rig: ChangeRig): string[] {
  rig.start()
  return rig.turn()
}

describe('a query', () => {
  test.each([
    ['the same record without a mark', 'a=1', 'a=1', true],
    ['another record', 'a=1', 'a=2', false],
    ['no record', 'ax=1', 'a=1', false],
    ['a record from before its marks', `a=1@${trustedMs}`, `a=1@${trustedMs}`, false],
    ['a record from just after', `a=1@${trustedMs + 1}`, `a=1@${trustedMs + 1}`, true],
  ])('to a replica with %s', (_, stored, asked, isAnswered) => {
    const rig = started()
    rig.receiveRecords([stored], true)
    expect(rig.receive(3, 'query', asked)).toEqual(isAnswered ? [`to 3: unmarked ${asked}`] : [])
  })

  test('gets no answer about a key with a mark in memory or on disk', () => {
    const rig = started()
    spill(rig, 'a=1')
    rig.write('ax=1')
    expect(rig.receive(3, 'query', 'a=1', 'ax=1')).toEqual([])
  })

  test.each([
    [499, ['to 3: unmarked a=1']],
    [500, []],
  ])('that waits %i ms for the disk gets %j', (ms, lines) => {
    const rig = started()
    rig.receiveRecords(['a=1'], true)
    const load = rig.coolDown()
    expect(rig.receive(3, 'query', 'a=1')).toEqual([])
    rig.run(ms)
    load()
    expect([rig.run(0).map((line) => line.slice(2)), rig.store.blockingReads]).toEqual([lines, 0])
  })

  test('or a confirmation from a node that is no member is ignored', () => {
    const rig = started()
    rig.write('a=1')
    rig.receive(0, 'published', 'a=1')
    expect(rig.ages).toEqual({ a: 1 })
  })
})

describe('a copy for a new replica', () => {
  test.each([
    [true, {}],
    [false, { a: 40_000 }],
    [undefined, { a: 1 }],
  ])('whose source says isPublished = %s leaves the lag %j', (isPublished, ages) => {
    const rig = started()
    rig.receiveRecords(['a=1@60000'], isPublished)
    expect(rig.ages).toEqual(ages)
  })

  test('of a published record takes over the mark of its key', () => {
    const rig = started()
    rig.write('a=1')
    rig.receiveRecords(['a=2'], true)
    rig.receive(2, 'published', 'a=1')
    expect(rig.ages).toEqual({ a: 1 })
  })

  test('that arrives before the time is known keeps its age through a restart', () => {
    const rig = new ChangeRig()
    rig.receiveRecords(['a=1@60000'], false)
    restart(rig)
    expect(rig.ages).toEqual({ a: 40_000 })
  })
})

describe('isUnpublished()', () => {
  test.each([
    [0, 50_000, false],
    [50_000, 50_000, false],
    [50_000, 50_001, true],
    [50_000, trustedMs, true],
    [50_000, trustedMs + 1, false],
  ])(
    'of a partition that is repaired up to %i, for an unmarked record of %i, is %s',
    (repairedMs, stampMs, expected) => {
      const rig = started()
      rig.watermarks.repairedMs[0] = repairedMs
      expect(isUnpublished(rig, `a=1@${stampMs}`)).toBe(expected)
    },
  )

  test('is true for a key with a mark, also if that is unreadable, and for all keys while the marks are in doubt', () => {
    const rig = started()
    spill(rig, 'a=1', 'ax=1')
    rig.store.corrupt(marksPartition, spilledKey(0, rig.parse('ax').key))
    expect(['a=1', 'ax=1', 'ay=1'].map((text) => isUnpublished(rig, text))).toEqual([true, true, false])
    rig.marks.onDamage(false)
    expect(isUnpublished(rig, 'ay=1')).toBe(true)
    rig.run(0)
    expect(isUnpublished(rig, 'ay=1')).toBe(false)
  })
})

describe('a reset', () => {
  const reset = (rig: ChangeRig, buckets?: number[]): string[] => {
    rig.marks.reset(buckets)
    return rig.turn()
  }

  test.each([
    [undefined, ['append p0 t1 reset']],
    [[2], ['append p0 t1 reset(b)']],
    [[1, 2], ['append p0 t1 reset(a) reset(b)']],
    [[], []],
  ])('of the buckets %j needs no majority of them', (buckets, lines) => {
    const rig = started({
      ...ledBy(1),
      prefixes: [prefixOf('a', '1'), prefixOf('an', ''), prefixOf('b', '2')],
    })
    for (const member of [2, 3]) rig.verdicts.set(member, 'dead')
    expect(reset(rig, buckets)).toEqual(lines)
  })

  test('counts as a lag of all buckets until it is confirmed, and is repeated if it is caused again meanwhile', () => {
    const rig = started()
    expect([reset(rig, [2]), reset(rig, [2])]).toEqual([['to 2: request reset:2'], []])
    expect([rig.confirmRequests('reset:2'), rig.ages]).toEqual([['to 2: request reset:2'], { all: 1 }])
    expect([rig.confirmRequests('reset:2'), rig.ages]).toEqual([[], {}])
  })

  test('of a deleted bucket reaches no reader', () => {
    const rig = started({ ...ledBy(1), prefixes: [prefixOf('a', '1')] })
    expect([reset(rig, [2]), rig.ages]).toEqual([[], {}])
  })

  test.each([
    ['is deleted', [], 'reset(b)'],
    ['gets another prefix', [prefixOf('c', '2')], 'reset(b,c)'],
  ])('that is pending across a restart reaches the former readers if its bucket %s', (_, prefixes, write) => {
    const rig = started()
    reset(rig, [2])
    rig.adopt({ ...ledBy(1), prefixes })
    expect(restart(rig)).toEqual([`append p0 t1 ${write}`])
  })

  test('from a node that does not know the new prefix of the bucket reaches its readers', () => {
    const rig = started({ prefixes: [] })
    reset(rig, [2])
    expect(rig.switchTo({ ...ledBy(1), prefixes: [prefixOf('c', '2')] })).toEqual(['append p0 t1 reset(c)'])
  })

  test('is owed while the disk is full', () => {
    const rig = started()
    rig.store.full = true
    expect([reset(rig, [1, 2]), rig.run(1500), rig.ages]).toEqual([[], [], { all: 500 }])
    rig.store.full = false
    expect(rig.run(500)).toEqual(['500 to 2: request reset:1 reset:2'])
  })
})

describe('damage', () => {
  const corruptSpilled = (rig: ChangeRig, name: string) =>
    rig.store.corrupt(marksPartition, spilledKey(0, rig.parse(name).key))

  test('elsewhere in the store costs no mark, and causes no reset', () => {
    const rig = started()
    spill(rig, 'b=1')
    rig.hasLeader = true
    rig.marks.onDamage(false)
    expect([rig.run(1000), stateOf(rig).trustedAfterMs]).toEqual([['1000 read b'], trustedMs])
  })

  test('to a slot is repaired from memory', () => {
    const rig = started()
    rig.write('b=1')
    rig.store.corrupt(marksPartition, slotKey(0))
    rig.run(100)
    rig.marks.onDamage(false)
    expect([rig.run(0), stateOf(rig).trustedAfterMs]).toEqual([[], trustedMs + 100])
    expect(restart(rig)).toEqual(['read b'])
  })

  test('to spilled marks resets only the buckets that had some, also if the memory for marks is full', () => {
    const rig = started({ config: { marksInMemoryMax: 1 } })
    spill(rig, 'b=1')
    corruptSpilled(rig, 'b')
    rig.hasLeader = true
    rig.run(1500)
    rig.write('a=1', 'bx=1')
    expect(rig.run(500)).toEqual(['500 to 2: request reset:2'])
    rig.confirmRequests('reset:2')
    expect(rig.ages).toEqual({ a: 500, b: 500 })
    rig.run(2000)
    expect(stateOf(rig).trustedAfterMs, 'the marks are discarded once').toBe(trustedMs + 3000)
  })

  test('to the log resets the buckets with spilled marks, and the node no longer vouches for earlier records', () => {
    const rig = started()
    spill(rig, 'b=1')
    rig.hasLeader = true
    rig.marks.onDamage(true)
    expect([rig.run(0), stateOf(rig).trustedAfterMs]).toEqual([['0 to 2: request reset:2'], trustedMs + 1000])
  })

  test('that a node finds at its start resets all buckets, once', () => {
    const rig = started()
    rig.write('b=1')
    rig.store.corrupt(marksPartition, slotKey(0))
    expect(restart(rig)).toEqual(['to 2: request reset'])
    rig.confirmRequests('reset')
    rig.run(3000)
    expect([restart(rig), rig.ages]).toEqual([[], {}])
  })

  test('causes a reset also if the node crashes just after it has discarded the marks', () => {
    const rig = started()
    spill(rig, 'b=1')
    corruptSpilled(rig, 'b')
    rig.hasLeader = true
    const { store } = rig
    const drop = store.dropPartition.bind(store)
    vi.spyOn(store, 'dropPartition').mockImplementationOnce((partition) => {
      drop(partition)
      store.sync()
    })
    rig.run(2000)
    store.crash()
    expect(restart(rig)).toEqual(['to 2: request reset'])
  })
})

describe('a node that learns late of the history', () => {
  function late(): ChangeRig {
    const rig = new ChangeRig({ catalog: { revision: 1, value: { id: '' } }, config: { pageRecordsMax: 1 } })
    rig.receiveRecords(['b1=1@50000', 'b2=1@50001', "b3'=1@90000"])
    rig.watermarks.raiseFence(50_000)
    rig.hasLeader = false
    const before = rig.deps.routes
    rig.adopt({ catalog: historySince(80_000) })
    rig.feed.adopt(before)
    return rig
  }
  const readsOf = (rig: ChangeRig) => {
    rig.hasLeader = true
    return rig.run(2000).map((line) => line.split(' ').at(-1))
  }

  test('lags in all buckets until it has marked the records after its fence', () => {
    const rig = late()
    const hasMarks = () => rig.feed.hasMarks('1', (key) => key[0] === 0x61)
    expect([rig.ages, hasMarks()]).toEqual([{ all: 25_000 }, true])
    expect(['b1=1@50000', 'b2=1@50001'].map((text) => isUnpublished(rig, text))).toEqual([false, true])
    rig.turn()
    expect([rig.ages, hasMarks()]).toEqual([{ b: 49_999 }, false])
    expect([readsOf(rig), stateOf(rig)]).toEqual([['b2', "b3'"], { trustedAfterMs: trustedMs, scanAfterMs: undefined }])
  })

  test('scans again after a restart in the middle, but not after its end', () => {
    const rig = late()
    rig.feed.onTimer(rig.now, undefined)
    rig.watermarks.raiseFence(95_000)
    restart(rig)
    expect(readsOf(rig).sort()).toEqual(['b2', "b3'"])
    rig.start()
    expect(rig.ages.all).toBeUndefined()
  })

  test('pauses its scan for a second after an error', () => {
    const rig = late()
    rig.store.shortage = 'reserve'
    rig.turn()
    rig.store.shortage = undefined
    expect([rig.run(999), rig.ages.all, rig.run(1), rig.ages.all]).toEqual([[], 25_999, [], undefined])
  })

  test('resets all buckets if the scan finds corruption', () => {
    const rig = late()
    rig.store.corrupt(0, rig.parse('b2').key)
    expect(readsOf(rig).sort()).toEqual(["b3'", 'reset'])
  })
})

describe('the upkeep', () => {
  test('stores once from when on the marks are complete, also without a journal', () => {
    const rig = new ChangeRig()
    rig.hasJournal = false
    rig.store.full = true
    rig.write()
    rig.store.full = false
    rig.run(1000)
    expect([stateOf(rig).trustedAfterMs, rig.feed.wakeAtMs]).toEqual([trustedMs, Number.POSITIVE_INFINITY])
    const { ticket } = rig.store
    restart(rig)
    expect([rig.store.ticket, rig.write('b=1@5'), rig.run(5000)]).toEqual([ticket, [], []])
  })

  test('stores no state while the time is only a guess', () => {
    const rig = new ChangeRig()
    rig.feed.onTimer({ ...rig.now, wallMs: 5, guessMs: 7 }, undefined)
    expect(rig.store.get(marksPartition, stateKey)).toBeUndefined()
    rig.run(1000)
    expect(stateOf(rig).trustedAfterMs).toBe(trustedMs + 1000)
  })

  test('deletes the slots of confirmed marks, so that a restart does not publish their keys again', () => {
    const rig = started()
    rig.write('b=1')
    rig.receive(2, 'published', 'b=1')
    rig.run(2000)
    expect([rig.feed.wakeAtMs, restart(rig)]).toEqual([Number.POSITIVE_INFINITY, []])
  })
})

test('hasMarks() looks at the prefix of marks in memory, and at the bucket of spilled ones', () => {
  const rig = started()
  spill(rig, 'bx=1')
  rig.write('ax=1', 'az=1')
  const cases = [
    ['1', 'ax'],
    ['1', 'ay'],
    ['2', 'by'],
    ['3', 'ax'],
  ] as const
  expect(
    cases.map(([bucket, prefix]) => rig.feed.hasMarks(bucket, (key) => Buffer.from(key).toString().startsWith(prefix))),
  ).toEqual([true, false, true, false])
})

test('the entries for a member are split into messages of about 64 KiB, and none goes to an unknown member', () => {
  const rig = started()
  rig.write(...names(4, 'a'.repeat(30_000)).map((key) => `${key}=1@5`))
  expect(rig.messageBytes).toEqual([3, 3, 1, 1].map((entries) => entries * 30_021))
  rig.receiveRecords(['ax=1'], true)
  expect(rig.receive(9, 'query', 'ax=1')).toEqual([])
})
