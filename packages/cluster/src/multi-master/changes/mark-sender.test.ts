import { describe, expect, test } from 'vitest'
import { buckets, ChangeRig, ledBy, names, prefixOf } from '../../testing/change-rig.js'
import type { RigOptions } from '../../testing/replica-rig.js'

/** Member 2 leads. */
function replica(options: RigOptions = {}): ChangeRig {
  const rig = new ChangeRig(options)
  rig.turn()
  return rig
}

const queries = (text: string, at = '') => [2, 3].map((member) => `${at}to ${member}: query ${text}`)
const old = (keys: string[]) => keys.map((key) => `${key}=1@5`)

/** Returns a replica that has just begun to read `a=1@5`. */
function reading(): ChangeRig {
  const rig = replica()
  rig.write('a=1@5')
  rig.run(500)
  return rig
}

describe('the stages of a mark', () => {
  test('a new write waits, is queried, read and requested, until the leader confirms it', () => {
    const rig = replica()
    expect(rig.write('a=1')).toEqual([])
    expect(rig.run(1500)).toEqual([...queries('a=1', '1000 '), '1500 read a'])
    expect(rig.found('a=1')).toEqual(['to 2: request a=1'])
    expect(rig.ages).toEqual({ a: 1500 })
    rig.receive(2, 'published', 'a=1')
    expect([rig.ages, rig.run(20_000)]).toEqual([{}, []])
  })

  test.each([
    ['a=1@99000', queries('a=1@99000')],
    ['a=1@99001', []],
  ])('%s is queried at once only if it is no new write', (text, lines) => {
    expect(replica().write(text)).toEqual(lines)
  })

  test('the first minter reads at once if the leader is no replica', () => {
    const rig = replica(ledBy(3))
    expect(rig.write('a=1', 'b=1')).toEqual(['read b'])
    expect(rig.found('b=1')).toEqual(['to 3: request b=1'])
  })

  test('a leader requests a repaired record from itself', () => {
    const rig = replica(ledBy(1))
    expect(rig.write('b=1@5')).toEqual(['read b'])
    expect(rig.found('b=1@5')).toEqual(['read b'])
    expect(rig.found('b=2')).toEqual(['append p0 t1 b=2'])
    expect([rig.commit(), rig.ages]).toEqual([['to 2: published b=2'], {}])
  })

  test('the query is skipped unless the other replicas can form a majority', () => {
    const rig = replica()
    rig.unreachable.add(3)
    expect(rig.write('a=1@5')).toEqual(['read a'])
  })

  test('the mark of a new write to a bucket that is not in the topology is cleared', () => {
    const rig = replica({ buckets: buckets.slice(0, 1) })
    expect([rig.write('b=1'), rig.ages]).toEqual([[], {}])
  })

  test('a key without a local record is read, and requested under a number that is used once', () => {
    const rig = replica()
    const { key } = rig.parse('a')
    rig.marks.beforeWrite(0, key, undefined, true)
    expect([rig.turn(), rig.found('a')]).toEqual([['read a'], ['to 2: request a']])
    rig.marks.beforeWrite(0, key, undefined, true)
    expect(rig.confirmRequests('a')).toEqual(['read a'])
    rig.found('a')
    expect([rig.confirmRequests('a'), rig.ages]).toEqual([[], {}])
  })

  test.each([
    ['before its query', 900],
    ['before its read', 1400],
  ])('the mark of a key that passes to another bucket %s is cleared', (_, ms) => {
    const rig = replica()
    rig.write('an=1')
    rig.run(ms)
    rig.switchTo({ prefixes: [prefixOf('a', '1'), prefixOf('an', '')] })
    expect([rig.run(100), rig.ages]).toEqual([[], {}])
  })
})

describe('answers to a query', () => {
  test.each([
    ['a majority', [2, 3], 'a=1@5', {}],
    ['one replica twice', [2, 2], 'a=1@5', { a: 1 }],
    ['one replica and another member', [2, 4], 'a=1@5', { a: 1 }],
    ['a majority with another record', [2, 3], 'a=2@5', { a: 1 }],
  ])('from %s leave the lag %j', (_, members, text, ages) => {
    const rig = replica({ config: { marksInMemoryMax: 1 } })
    rig.write('a=1@5')
    for (const member of members) rig.receive(member, 'unmarked', text)
    expect(rig.ages).toEqual(ages)
  })

  test('do not count after its timeout, or for the next query', () => {
    const rig = replica()
    rig.write('a=1@5')
    rig.receive(2, 'unmarked', 'a=1@5')
    rig.run(500)
    rig.receive(3, 'unmarked', 'a=1@5')
    rig.found('a!')
    expect(rig.run(1000)).toEqual(queries('a=1@5', '1000 '))
    rig.receive(3, 'unmarked', 'a=1@5')
    expect(rig.ages).toEqual({ a: 1500 })
  })

  test('and confirmations find their mark among those of the same chain', () => {
    const rig = replica({ config: { marksInMemoryMax: 1 } })
    rig.write('a=1@5', 'b=1')
    for (const member of [2, 3]) rig.receive(member, 'unmarked', 'a=1@5')
    expect(rig.ages).toEqual({ b: 1 })
    rig.write('a=2')
    rig.receive(2, 'published', 'b=1')
    expect(rig.ages).toEqual({ a: 1 })
  })
})

describe('a key that changes again', () => {
  test('keeps its mark and its age at the confirmation of a record that it has not sent', () => {
    const rig = replica()
    rig.write('a=1')
    rig.run(300)
    rig.write('a=2')
    rig.receive(2, 'published', 'a=1')
    expect([rig.ages, rig.run(700)]).toEqual([{ a: 300 }, queries('a=2', '700 ')])
  })

  test('begins again at the confirmation of its request, and is as old as the first later change', () => {
    const rig = reading()
    rig.found('a=1@5')
    for (const text of ['a=2', 'a=3']) {
      rig.run(100)
      rig.turn()
      rig.write(text)
    }
    rig.receive(2, 'published', 'a=1@5')
    expect([rig.ages, rig.run(500)]).toEqual([{ a: 100 }, []])
    rig.receive(2, 'published', 'a=1@5')
    expect(rig.run(500)).toEqual(queries('a=3', '500 '))
  })

  test('during the read is requested with the record that the read has covered', () => {
    const rig = reading()
    expect([rig.write('a=2'), rig.found('a=1@5')]).toEqual([[], ['to 2: request a=1@5']])
  })
})

describe('a read', () => {
  test.each([
    ['a later record', 'a=2', 0, true],
    ['no record', 'a', 4, false],
    ['no record, although all replicas have had the write', 'a', 5, true],
    ['an error', 'a!', 5, false],
  ])('that ends with %s', (_, text, provenMs, isRequested) => {
    expect(reading().found(text, provenMs)).toEqual(isRequested ? ['to 2: request a=1@5'] : [])
  })

  test.each(['a=1@5', 'a!'])('that ends with %s after the confirmation has no effect', (text) => {
    const rig = reading()
    rig.receive(2, 'published', 'a=1@5')
    expect([rig.found(text), rig.run(20_000), rig.ages]).toEqual([[], [], {}])
  })

  test('of a record that is not in memory waits for the disk', () => {
    const rig = replica()
    rig.write('b=1', 'bx=1')
    const load = rig.coolDown()
    expect(rig.run(1100)).toEqual([])
    rig.receive(2, 'published', 'bx=1')
    load()
    expect([rig.turn(), rig.reads[0]!.deadlineMs, rig.store.blockingReads]).toEqual([['read b'], rig.nowMs + 5000, 0])
  })

  test('does not begin if the disk has taken until the timeout', () => {
    const rig = replica()
    rig.write('b=1')
    const load = rig.coolDown()
    rig.run(1000)
    rig.nowMs += 3000
    load()
    expect(rig.turn()).toEqual([])
  })

  test('does not begin for a corrupt record, and the others go on', () => {
    const rig = replica()
    rig.write('b=1', 'bx=1')
    rig.store.corrupt(0, rig.parse('b').key)
    expect(rig.run(1000)).toEqual(['1000 read bx'])
  })

  test.each([
    ['number', { requestsInFlightMax: 8 }, 'b1=1@5'],
    ['bytes', {}, 'b1=1@5*17000000'],
  ])('waits while the %s of its own bucket are at their limit', (_, config, first) => {
    const rig = replica({ config })
    rig.unreachable.add(3)
    expect(rig.write(first, 'b2=1@5', 'a=1@5')).toEqual(['read b1', 'read a'])
    expect(rig.found('b1! a!')).toEqual(['read b2'])
  })
})

describe('a mark that cannot be published', () => {
  test.each<[string, (rig: ChangeRig, isOn: boolean) => unknown]>([
    ['a leader', (rig, isOn) => Object.assign(rig, { hasLeader: !isOn })],
    ['a majority', (rig, isOn) => rig.verdicts.set(2, isOn ? 'dead' : 'alive')],
    ['a complete partition', (rig, isOn) => rig.watermarks.incomplete[isOn ? 'add' : 'delete'](0)],
  ])('without %s waits on disk, and keeps its age', (_, setFault) => {
    const rig = replica()
    rig.write('b=1')
    setFault(rig, true)
    expect(rig.run(2100)).toEqual([])
    const { ticket } = rig.store
    rig.run(1000)
    const later = rig.store.ticket
    expect([rig.run(5000), rig.store.ticket, later - ticket <= 1]).toEqual([[], later, true])
    setFault(rig, false)
    expect([rig.run(150), rig.ages]).toEqual([['150 read b'], { b: 8250 }])
  })

  test('between its query and its read is not read', () => {
    const rig = replica()
    rig.write('a=1@5')
    rig.hasLeader = false
    expect([rig.run(5000), rig.ages]).toEqual([[], { a: 5000 }])
  })

  test('stays in memory if the disk is full', () => {
    const rig = reading()
    rig.store.full = true
    rig.found('a!')
    expect(rig.run(1000)).toEqual(queries('a=1@5', '1000 '))
  })

  test('waits a second again if it fails at the moment of its retry', () => {
    const rig = replica()
    rig.write('b=1@5', 'bx=1@5')
    rig.found('b!')
    rig.hasLeader = false
    rig.run(1000)
    rig.found('bx!')
    rig.hasLeader = true
    expect([rig.run(999), rig.run(1).length]).toEqual([[], 2])
  })

  test('does not postpone the retry of those that have failed before it', () => {
    const rig = replica()
    rig.write(...old(['b1', 'b2']))
    rig.found('b1!')
    rig.run(600)
    rig.found('b2!')
    expect(rig.run(400).sort()).toEqual(['400 read b1', '400 read b2'])
  })

  test('is requested again from a new leader, but not after another change of the topology', () => {
    const rig = reading()
    rig.found('a=1@5')
    expect([rig.switchTo({}), rig.switchTo(ledBy(3))]).toEqual([[], ['read a']])
    expect(rig.found('a=1@5')).toEqual(['to 3: request a=1@5'])
  })
})

describe('a leader that confirms nothing of a bucket', () => {
  /** Returns a replica whose requests for three keys of `b` have timed out, and which has just begun to read one again. */
  function probing(): ChangeRig {
    const rig = replica()
    const records = old(names(3, 'b'))
    rig.write(...records)
    rig.found(records)
    expect(rig.run(4000)).toEqual([expect.stringMatching(/^4000 read b\d$/)])
    return rig
  }
  const answer = (rig: ChangeRig) => rig.found(old(rig.reads.map(({ key }) => Buffer.from(key.subarray(4)).toString())))

  test('gets one of its marks in 10 s', () => {
    const rig = probing()
    answer(rig)
    expect(rig.run(10_000)).toEqual([expect.stringMatching(/^10000 read b\d$/)])
  })

  test.each<[string, (rig: ChangeRig, key: string) => unknown]>([
    ['it confirms one', (rig, key) => rig.confirmRequests(key)],
    ['the topology changes', (rig) => rig.switchTo({})],
  ])('gets the others once %s', (_, change) => {
    const rig = probing()
    change(rig, /b\d/.exec(answer(rig)[0]!)![0])
    expect(rig.run(250)).toHaveLength(2)
  })

  test('gets all marks of another bucket after the usual second', () => {
    const rig = probing()
    rig.unreachable.add(3)
    rig.write(...old(['a1', 'a2']))
    rig.found('a1! a2!')
    expect(rig.run(1000).sort()).toEqual(['1000 read a1', '1000 read a2'])
  })
})

describe('the sweep of spilled marks', () => {
  test('goes on at once when the backlog shrinks, and for other buckets while it is full', () => {
    const rig = replica({ config: { marksInMemoryMax: 1, requestsInFlightMax: 8 } })
    expect(rig.write(...old(names(4, 'b')))).toEqual(['read b0'])
    expect([rig.write('a=1@5'), rig.run(250)]).toEqual([[], queries('a=1@5', '250 ')])
    for (const member of [2, 3]) rig.receive(member, 'unmarked', 'a=1@5')
    const read: string[] = []
    for (let key: string | undefined = 'b0'; key !== undefined;) {
      read.push(key)
      key = rig
        .found(`${key}=1@5`)
        .find((line) => line.startsWith('read'))
        ?.slice(5)
    }
    expect(read.sort()).toEqual(names(4, 'b'))
  })

  test('takes turns between partitions, a page at a time', () => {
    const rig = replica({ config: { pageRecordsMax: 1 } })
    rig.hasLeader = false
    rig.write(...old(['b1', 'b2', "b1'", "b2'"]))
    rig.hasLeader = true
    expect(rig.run(1000).map((line) => line.endsWith("'"))).toEqual([false, true, false, true])
  })

  test('waits until the store can scan, and tries again a second after an error', () => {
    const rig = replica()
    rig.write('b=1@5')
    rig.found('b!')
    rig.store.full = true
    expect(rig.run(1100)).toEqual([])
    rig.store.full = false
    rig.store.sortStepsLeft = 3
    expect([rig.run(900), rig.store.blockingScans]).toEqual([['900 read b'], 0])
  })
})

test('a bucket has at most 8,192 requests and as many queries under way, which leaves room for another', () => {
  const rig = replica()
  const entriesOf = (lines: string[], start: string) =>
    lines.filter((line) => line.startsWith(start)).flatMap((line) => line.split(' ').slice(3)).length
  expect(entriesOf(rig.write(...old(names(8200, 'a'))), 'to 2: query')).toBe(8192)
  let lines = rig.write('b=1@5')
  expect(lines).toEqual(['read b'])
  rig.reads.length = 0
  rig.run(1000)
  for (let round = 0; round < 10; round++) {
    for (const { client, id } of rig.reads.splice(0)) client.found!(id, undefined, 5, rig.now)
    lines = [...lines, ...rig.turn()]
  }
  expect([entriesOf(lines, 'to 2: request'), rig.run(1000)]).toEqual([8192, []])
  expect(rig.write('bx=1@5')).toEqual(['read bx'])
})
