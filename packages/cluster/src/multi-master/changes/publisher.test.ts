import { describe, expect, test } from 'vitest'
import { ChangeRig, ledBy, names, prefixOf } from '../../testing/change-rig.js'
import type { RigOptions } from '../../testing/replica-rig.js'

function leader(options: RigOptions = {}): ChangeRig {
  const rig = new ChangeRig({ ...ledBy(1), ...options })
  rig.turn()
  return rig
}

const readsOf = (keys: string[]) => keys.map((key) => `read ${key}`)
const writesOf = (keys: string[], record = '=1') => keys.map((key) => key + record)

describe('a batch', () => {
  test('is read at a majority, committed, and then confirmed to all replicas', () => {
    const rig = leader()
    expect(rig.write('a=1', 'ax=1')).toEqual(['read a', 'read ax'])
    expect(rig.reads[0]).toMatchObject({ r: 2, isForUpdate: true, isPlain: false, deadlineMs: rig.nowMs + 5000 })
    expect(rig.found('ax=1')).toEqual([])
    expect(rig.found('a=1')).toEqual(['append p0 t1 a=1 ax=1'])
    expect([rig.feed.published, rig.ages]).toEqual([0, { a: 1 }])
    expect(rig.commit()).toEqual(['to 2: published a=1 ax=1', 'to 3: published a=1 ax=1'])
    expect([rig.feed.published, rig.ages, rig.run(20_000)]).toEqual([2, {}, []])
  })

  test('reads a key once, and confirms to each requester the record that it has named', () => {
    const rig = leader()
    rig.write("a'=1")
    rig.receive(2, 'request', 'b=1')
    rig.receive(4, 'request', 'b=2')
    expect(rig.run(100)).toEqual(['100 read b'])
    expect(rig.found('b=3')).toEqual(['append p0 t1 b=3'])
    expect(rig.commit()).toEqual(['to 2: published b=1 b=3', 'to 4: published b=2'])
  })

  test('publishes the other keys if one read fails', () => {
    const rig = leader()
    rig.receive(4, 'request', 'a1=1', 'a2=1', 'a3=1')
    expect(rig.found('a1=1 a2! a3=1')).toEqual(['append p0 t1 a1=1 a3=1'])
    expect(rig.commit()[0]).toBe('to 4: published a1=1 a3=1')
  })

  test('confirms nothing if its commit fails, and the next one begins', () => {
    const rig = leader()
    rig.receive(2, 'request', 'a=1')
    rig.found('a=1')
    rig.receive(2, 'request', 'ax=1')
    expect([rig.commit(false), rig.feed.published]).toEqual([[], 0])
    expect(rig.run(100)).toEqual(['100 read ax'])
  })

  test('commits under the term in which its reads began, also if the role was lost and regained', () => {
    const rig = leader()
    rig.receive(2, 'request', 'a=1')
    rig.term = 3
    rig.receive(2, 'request', 'b=1')
    rig.run(100)
    expect(rig.found('a=1 b=1')).toEqual(['append p0 t1 a=1', 'append p0 t3 b=1'])
  })

  test('lists an absent key as deleted only for a requester', () => {
    const rig = leader()
    rig.write('a=1')
    expect([rig.found('a'), rig.ages]).toEqual([[], { a: 1 }])
    rig.receive(2, 'request', 'ax')
    rig.run(100)
    expect(rig.found('ax')).toEqual(['append p0 t1 ax-'])
    expect(rig.commit()).toEqual(['to 2: published ax'])
  })

  test('omits a key that has passed to another bucket before or during its read', () => {
    const rig = leader()
    rig.receive(4, 'request', 'an=1', 'ax=1')
    rig.switchTo({ prefixes: [prefixOf('a', '1'), prefixOf('an', '')] })
    expect(rig.found('an=1 ax=1')).toEqual(['append p0 t1 ax=1'])
    expect(rig.commit()[0]).toBe('to 4: published an=1 ax=1')
    expect([rig.receive(4, 'request', 'an=1'), rig.run(1000)]).toEqual([[], []])
  })

  test('has a reset of its bucket in place of a record over 128 MiB', () => {
    const rig = leader()
    rig.receive(2, 'request', 'b=1')
    rig.reads[0]!.client.found!(0, new Uint8Array((128 << 20) + 1), 0, rig.now)
    expect(rig.turn()).toEqual(['append p0 t1 reset(b)'])
  })

  test('leaves out the keys after 16 MiB of records', () => {
    const rig = leader()
    rig.receive(4, 'request', 'a1=1', 'a2=1', 'a3=1')
    expect(rig.found('a1=1*9000000 a2=1*9000000 a3=1')).toEqual(['append p0 t1 a1=1 a2=1'])
    expect(rig.commit()[0]).toBe('to 4: published a1=1 a2=1')
  })
})

describe('the queue of a partition and bucket', () => {
  test('waits for its running batch and the next round, in which writes to a key merge', () => {
    const rig = leader()
    rig.write('a=1')
    expect([rig.write('a=2'), rig.write('a=3'), rig.run(150)]).toEqual([[], [], []])
    rig.found('a=1')
    expect(rig.commit()).toEqual(['read a', 'to 2: published a=1', 'to 3: published a=1'])
    rig.found('a=3')
    rig.commit()
    expect([rig.write('a=4'), rig.run(100)]).toEqual([[], ['100 read a']])
  })

  test('skips a key that has been confirmed meanwhile', () => {
    const rig = leader()
    rig.write("a'=1")
    rig.write('a=1')
    rig.receive(2, 'published', 'a=1')
    expect(rig.run(900)).toEqual([])
  })

  test.each([
    ['256 keys', names(257, 'a'), '=1', 256],
    ['1 MiB', names(3, 'a'), '=1*600000', 2],
  ])('needs no new round after a batch of %s', (_, keys, record, count) => {
    const rig = leader()
    expect(rig.receive(2, 'request', ...writesOf(keys, record))).toEqual(readsOf(keys.slice(0, count)))
    rig.found(writesOf(keys.slice(0, count)))
    expect(rig.commit(false)).toEqual(readsOf(keys.slice(count)))
  })

  test('asks for a turn as soon as its full batch has ended', () => {
    const rig = leader()
    rig.receive(2, 'request', 'a1=1*1100000', 'a2=1')
    rig.found('a1=1')
    rig.appends.shift()!(false)
    expect(rig.run(0)).toEqual(['0 read a2'])
  })

  test('is kept until the leader serves', () => {
    const rig = leader()
    rig.term = 0
    expect([rig.receive(2, 'request', 'a=1'), rig.run(250)]).toEqual([[], []])
    rig.term = 2
    expect(rig.run(100)).toEqual(['50 read a'])
  })

  test('is dropped by a node that does not lead', () => {
    const rig = leader(ledBy(2))
    rig.term = 0
    rig.receive(3, 'request', 'a=1')
    rig.term = 2
    expect([rig.switchTo(ledBy(1)), rig.run(1000)]).toEqual([[], []])
  })
})

describe('two buckets', () => {
  test('share an entry if their reads end together, but two partitions do not', () => {
    const rig = leader()
    rig.receive(4, 'request', 'a=1', "a'=1", 'b=1')
    expect(rig.found("a=1 a'=1 b=1")).toEqual(['append p0 t1 a=1 b=1', "append p1 t1 a'=1"])
    expect(rig.commit()).toEqual(['to 4: published a=1 b=1', 'to 2: published a=1 b=1', 'to 3: published a=1'])
  })

  test('share no entry if the first is large', () => {
    const rig = leader()
    rig.receive(4, 'request', 'a=1', 'b=1')
    expect(rig.found('a=1*1100000 b=1')).toEqual(['append p0 t1 a=1', 'append p0 t1 b=1'])
  })

  test('without a majority of one, only the other is read', () => {
    const rig = leader()
    rig.verdicts.set(2, 'dead')
    expect(rig.receive(3, 'request', 'b=1', 'a=1')).toEqual(['read a'])
    rig.verdicts.clear()
    expect(rig.run(1000)).toEqual([])
  })

  test('one is published while the reads of the other wait, and have used up the limit', () => {
    const rig = leader({ config: { requestsInFlightMax: 16 } })
    expect(rig.receive(2, 'request', 'b1=1', 'b2=1', 'b3=1', "b'=1")).toEqual(['read b1', 'read b2'])
    rig.receive(2, 'request', 'a=1')
    expect(rig.run(100)).toEqual(['100 read a'])
    expect(rig.found('a=1')).toEqual(['append p0 t1 a=1'])
    expect(rig.found('b1!')).toEqual(["read b'"])
  })

  test('one is read while the other holds 16 MiB of records, until those are committed', () => {
    const rig = leader()
    expect(rig.receive(2, 'request', 'b=1*17000000', "b'=1", 'a=1')).toEqual(['read b', 'read a'])
    rig.found('b=1')
    expect(rig.commit(false)).toEqual(["read b'"])
  })

  test('one is queued although the queue of the other is full, which empties again', () => {
    const rig = leader()
    const long = names(540, 'b'.repeat(31_000))
    rig.term = 0
    rig.receive(2, 'request', ...long)
    rig.receive(2, 'request', "b'", 'a')
    rig.term = 1
    expect(rig.run(100).filter((line) => line.length < 100)).toEqual(['100 read a'])
    rig.receive(2, 'request', "b'")
    expect(rig.run(100)).toEqual(["100 read b'"])
  })
})
