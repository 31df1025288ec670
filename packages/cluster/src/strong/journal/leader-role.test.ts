import { describe, expect, test } from 'vitest'
import {
  append,
  appendAck,
  appendReject,
  chunkAck,
  config,
  heartbeatAck,
  idsPerBoot,
  prepareAck,
  resumePoint,
  settled,
  startTime,
  storedKeyOf,
} from '../../testing/scripted-messages.js'
import { type ScriptedNode, type ScriptOptions, scriptedFollower, scriptedLeader } from '../../testing/scripted-node.js'
import { hiddenKind } from './locks.js'
import { attemptId, writeLock } from './transaction-format.js'

const toMember = (member: number, lines: readonly string[]): string[] =>
  lines.filter((line) => line.includes(`to ${member}:`))
const timesOf = (lines: readonly string[]): number[] => lines.map((line) => Number.parseInt(line, 10))

/** Returns a leader whose entries up to `last` member 2 has applied. Member 3 has acknowledged only entry 1. */
function committed(last: number, options?: ScriptOptions, value = 'v'): ScriptedNode {
  const script = scriptedLeader(options)
  for (let number = 2; number <= last; number++) {
    script.put(String.fromCharCode(95 + number), value)
    script.turn()
    script.receive(2, appendAck(1, number, number))
  }
  return script
}

describe('a write', () => {
  test('is answered once a majority has it, and the followers later get the commit index', () => {
    const script = scriptedLeader()
    expect(script.write('a', 'b')).toEqual([
      'log 2/1',
      'log 3/1',
      'to 2: append t1 after=1/1 entries=[2/1 3/1] commit=1 last=3',
      'to 3: append t1 after=1/1 entries=[2/1 3/1] commit=1 last=3',
    ])
    expect(script.node.held).toEqual({
      commitWaiters: 2,
      uncommittedEntries: 2,
      uncommittedBytes: 20,
      inFlightBytes: 168,
    })
    expect(script.receive(3, appendAck(1, 2, 1))).toEqual(['apply 2/1', 'answer 1 ok'])
    expect(script.receive(2, appendAck(1, 3, 1))).toEqual(['apply 3/1', 'answer 2 ok'])
    expect(script.receive(3, appendAck(1, 3, 1))).toEqual([])
    expect(script.run(80)).toEqual([
      '80 to 2: append t1 after=3/1 commit=3 last=3',
      '80 to 3: append t1 after=3/1 commit=3 last=3',
    ])
    script.receive(2, appendAck(1, 3, 3))
    script.receive(3, appendAck(1, 3, 3))
    expect([script.run(1000), script.node.held]).toEqual([[], {}])
  })

  test.each([
    [[1, 2], 1],
    [[1, 2, 3], 1],
    [[1, 2, 3, 4], 2],
    [[1, 2, 3, 4, 5], 2],
  ])('with the replicas %j needs %i acknowledgements, and none of a learner', (owners, needed) => {
    const script = scriptedLeader({ owners })
    script.adopt([settled(1, 1, owners)], [9])
    script.write('a')
    const acks = [9, ...owners.slice(1)].map((member) => script.receive(member, appendAck(1, 2, 1), appendAck(1, 2, 1)))
    expect(acks.findIndex((lines) => lines.includes('answer 1 ok'))).toBe(needed)
  })

  test.each([
    ['of a lower term', appendAck(0, 2)],
    ['of a higher term', appendAck(2, 2)],
    ['of an earlier entry', appendAck(1, 1)],
    ['of an entry that does not exist', appendAck(1, 3)],
    ['of another partition', appendAck(1, 2, 0, 2)],
  ])('is not committed by an acknowledgement %s', (_, ack) => {
    const script = scriptedLeader()
    script.write('a')
    expect(script.receive(2, ack)).toEqual([])
  })

  test('with machine durability counts at the leader only up to its last fsync', () => {
    const script = scriptedLeader({ durability: 'machine' })
    script.storage.syncsImmediately = false
    expect(script.write('a').at(-1)).toBe('fsync')
    expect(script.receive(2, appendAck(1, 2, 1))).toEqual([])
    script.storage.completeSync()
    expect(script.write('b').slice(0, 3)).toEqual(['log 3/1', 'apply 2/1', 'answer 1 ok'])
    expect(script.receive(2, appendAck(1, 3, 2))).toEqual([])
    expect(script.completeSyncs()).toEqual(['apply 3/1', 'answer 2 ok'])
  })

  test("does not count at the leader before the term's first entry is fsynced", () => {
    const script = scriptedLeader()
    script.storage.syncsImmediately = false
    script.adopt([settled(1, 1), config(2, 1)])
    expect(script.receive(2, appendAck(2, 2, 1))).toEqual([])
    expect(script.completeSyncs().slice(0, 2)).toEqual(['apply 2/2', 'settled t2'])
  })

  test('gets a later time than its predecessor if the clock is set back', () => {
    const script = scriptedLeader()
    script.run(10)
    script.put('a')
    script.wallAheadMs = -50
    script.write('b')
    expect(script.lastSent('append').entries.map(({ time }) => time - startTime)).toEqual([110 * 4096, 110 * 4096 + 1])
  })

  test.each([false, true])('is refused while the uncommitted bytes exceed their limit (blocks: %s)', (hasBlocks) => {
    const script = scriptedLeader({ pendingBytesMax: 20, hasBlocks })
    expect(['a', 'b', 'c', 'd'].map((key) => script.put(key))).toEqual([true, true, true, false])
    script.turn()
    script.receive(2, appendAck(1, 2, 1))
    expect([script.put('d'), script.put('e')]).toEqual([true, false])
  })

  test('that is aborted leaves nothing', () => {
    const script = scriptedLeader()
    script.node.begin(1, script.now)!.putSync(storedKeyOf('a'), Buffer.from('v'))
    script.node.abort()
    expect([script.node.view.hasWritten, script.turn()]).toEqual([false, []])
  })

  test('is uncertain at its deadline, and may still commit', () => {
    const script = scriptedLeader()
    script.put('a', 'v', 1, 10)
    script.put('b', 'v', 1, 15)
    script.turn()
    expect(script.run(15)).toEqual(['10 answer 1 uncertain', '15 answer 2 uncertain'])
    expect(script.receive(2, appendAck(1, 3))).toEqual(['apply 2/1', 'apply 3/1'])
  })

  test.each([
    ['has both', append(2, '3/1', [2], { commit: 4 }), ['answer 1 ok', 'answer 2 ok']],
    ['has the first', append(2, '2/1', [2], { commit: 3 }), ['answer 1 ok', 'answer 2 elsewhere']],
    ['has neither', append(2, '1/1', [2], { commit: 2 }), ['answer 1 elsewhere', 'answer 2 elsewhere']],
    ['has committed only the first', append(2, '2/1', [2], { commit: 2 }), ['answer 1 ok']],
    ['has committed nothing yet', append(2, '1/1', [2], { commit: 1 }), []],
  ])('and the next one of a deposed leader are answered if its successor %s', (_, message, answers) => {
    const script = scriptedLeader()
    script.write('a', 'b')
    expect(script.receive(2, message).filter((line) => line.startsWith('answer'))).toEqual(answers)
  })
})

test('a leader steps down if another node sends entries in the same term', () => {
  const script = scriptedLeader()
  expect(script.receive(2, append(1, '1/1'))).toEqual([
    'to 2: leaseRelease t1',
    'to 2: appendAck t1 match=1 applied=1',
    'to 3: leaseRelease t1',
  ])
  expect([script.put('a'), script.node.hasAbandonedTerm(1, 1)]).toEqual([false, true])
})

describe('a read', () => {
  function withoutLease(): ScriptedNode {
    const script = scriptedLeader()
    script.granting.clear()
    script.run(100)
    return script
  }

  function endsNow(script: ScriptedNode, key: string): boolean {
    script.node.begin(1, script.now)!.getEntry(storedKeyOf(key))
    return script.node.endNow()
  }

  test('is answered without messages until the leases of a majority end', () => {
    const script = scriptedLeader()
    script.granting.delete(2)
    script.run(200)
    script.granting.clear()
    script.run(99)
    script.get('a')
    expect([script.turn(), script.readsNow('a'), endsNow(script, 'a')]).toEqual([['answer 1 ok'], true, true])
    script.run(1)
    expect([script.readsNow('a'), endsNow(script, 'a'), script.node.hasLease(1)]).toEqual([false, false, false])
  })

  test('of an uncommitted write waits for its commit, and one of another key does not', () => {
    const script = scriptedLeader()
    script.write('a', 'b')
    expect([script.readsNow('a'), endsNow(script, 'a'), script.readsNow('c'), endsNow(script, 'c')]).toEqual([
      false,
      false,
      true,
      true,
    ])
    for (const key of 'bac') script.get(key)
    expect(script.turn()).toEqual(['answer 5 ok'])
    expect(script.receive(2, appendAck(1, 2))).toEqual(['apply 2/1', 'answer 1 ok', 'answer 4 ok'])
    expect(script.receive(2, appendAck(1, 3))).toEqual(['apply 3/1', 'answer 2 ok', 'answer 3 ok'])
  })

  test('of an uncommitted write may run elsewhere after its deadline', () => {
    const script = scriptedLeader()
    script.write('a')
    script.get('a', 1, 10)
    expect([script.turn(), script.run(10)]).toEqual([[], ['10 answer 2 elsewhere']])
  })

  test('that has written cannot end immediately', () => {
    const script = scriptedLeader()
    script.node.begin(1, script.now)!.deleteSync(storedKeyOf('a'))
    expect(script.node.endNow()).toBe(false)
  })

  test('without a lease waits for the next one, or until its deadline', () => {
    const script = withoutLease()
    for (const timeoutMs of [100, 10, 100]) script.get('a', 1, timeoutMs)
    expect([script.turn(), script.node.held]).toEqual([[], { leaseWaiters: 3 }])
    script.granting.add(3)
    expect(script.run(25)).toEqual(['10 answer 2 elsewhere', '25 answer 1 ok', '25 answer 3 ok'])
  })

  test('does not overtake one that waits for the end of the turn', () => {
    const script = scriptedLeader()
    expect(script.readsNow('a')).toBe(true)
    script.get('a')
    expect([script.readsNow('a'), endsNow(script, 'a')]).toEqual([false, false])
    script.turn()
    expect(script.readsNow('a')).toBe(true)
  })

  test('without a lease runs at the next leader, unless a later write commits', () => {
    const script = withoutLease()
    script.get('a')
    script.write('b')
    script.receive(2, appendAck(1, 2))
    script.get('a')
    script.write('c')
    script.get('a')
    const answers = (lines: string[]): string[] => lines.filter((line) => line.startsWith('answer'))
    expect(answers(script.adopt([settled(1, 1), config(2, 2)]))).toEqual(['answer 1 ok', 'answer 5 elsewhere'])
    expect(answers(script.receive(2, append(2, '3/1', [2], { commit: 4 })))).toEqual(['answer 4 ok', 'answer 3 ok'])
  })

  test('takes the ordinary path while any key is locked, and is blocked only by its own key', () => {
    const script = scriptedLeader({ hasBlocks: true })
    expect(script.readsNow('b')).toBe(true)
    const lock = writeLock({ home: 2, limitMs: 1, keys: [storedKeyOf('a')] })
    script.command((view) => view.putHidden(hiddenKind.lock, attemptId(1, 1), lock))
    expect([script.readsNow('b'), endsNow(script, 'b'), script.node.view.blockedBy]).toEqual([false, true, undefined])
    endsNow(script, 'a')
    expect([script.node.view.blockedBy?.keys, script.node.held]).toMatchObject([['\x01a'], { locks: 1, lockedKeys: 1 }])
    script.command((view) => view.deleteHidden(hiddenKind.lock, attemptId(1, 1)))
    expect(script.readsNow('a')).toBe(true)
  })

  test('takes the ordinary path while its record is loaded from disk', () => {
    const script = scriptedLeader()
    const load = (source: Uint8Array) => (source[1] === 97 ? Promise.resolve() : undefined)
    Object.assign(script.store.records, { loader: { isNeeded: true, load } })
    expect([script.readsNow('a'), script.readsNow('b')]).toEqual([false, true])
  })
})

describe('a follower that does not acknowledge', () => {
  test('gets the missing entries ten times, and then a probe every 20 retry periods', () => {
    const lines = committed(3).run(1000)
    const resent = 'to 3: append t1 after=1/1 entries=[2/1 3/1] commit=3 last=3'
    expect(lines).toEqual([
      ...[20, 40, 60, 80, 100, 120, 140, 160, 180, 200].map((ms) => `${ms} ${resent}`),
      '220 to 3: append t1 after=2/1 entries=[3/1] commit=3 last=3',
      '620 to 3: append t1 after=3/1 commit=3 last=3',
    ])
  })

  test('keeps getting the newest entry while that waits for a majority', () => {
    const script = scriptedLeader()
    script.write('a', 'b')
    script.run(220)
    expect(toMember(3, script.run(40))).toEqual(
      [20, 40].map((ms) => `${ms} to 3: append t1 after=2/1 entries=[3/1] commit=1 last=3`),
    )
  })

  test('and answers no heartbeat is asked half as often each time, and at once when it answers again', () => {
    const script = committed(2)
    script.granting.delete(3)
    expect(timesOf(script.run(1700))).toEqual([20, 40, 60, 95, 165, 305, 585, 985, 1385])
    script.granting.add(3)
    expect(script.run(25)).toEqual(['25 to 3: append t1 after=1/1 entries=[2/1] commit=2 last=2'])
  })

  test('is given twice its heartbeat round trip', () => {
    const script = scriptedLeader()
    script.granting.delete(3)
    script.receive(3, heartbeatAck(script.nowMs - 15))
    script.write('a')
    expect(timesOf(toMember(3, script.run(35)))).toEqual([30])
  })

  test('because its disk is full is only probed, every 20 retry periods', () => {
    const script = committed(2)
    script.granting.delete(3)
    script.receive(3, heartbeatAck(script.nowMs, { refuses: true }))
    expect(script.run(799)).toEqual(['400 to 3: append t1 after=2/1 commit=2 last=2'])
  })

  test.each([
    [983, 'after=1/1 entries=[2/1]'],
    [984, 'after=2/1'],
  ])('gets an entry again only up to 1 KiB, and is otherwise probed first (value of %i bytes)', (bytes, text) => {
    expect(committed(2, {}, 'v'.repeat(bytes)).run(20)).toEqual([`20 to 3: append t1 ${text} commit=2 last=2`])
  })

  test('gets no more than one message of entries in flight, and each partition its share', () => {
    const script = scriptedLeader({ messageBytes: 100, partitions: [1, 2] })
    expect(toMember(3, script.write('a', 'b', 'c', 'd'))).toEqual([
      'to 3: append t1 after=1/1 entries=[2/1 3/1 4/1] commit=1 last=5',
    ])
    script.put('a', 'v', 2)
    script.put('b', 'v', 2)
    expect(toMember(3, script.turn())).toEqual(['to 3: append p2:t1 after=1/1 entries=[2/1] commit=1 last=3'])
    expect(toMember(3, script.receive(3, appendAck(1, 3)))).toEqual([])
    expect(toMember(3, script.receive(3, appendAck(1, 4)))).toEqual([
      'to 3: append t1 after=4/1 entries=[5/1] commit=4 last=5',
    ])
  })

  test('gets only its share of a message again after a timeout', () => {
    expect(committed(4, { messageBytes: 16 * 43 }).run(20)).toEqual([
      '20 to 3: append t1 after=1/1 entries=[2/1 3/1] commit=4 last=4',
    ])
  })
})

describe('after a rejection, the leader', () => {
  const from = (after: number): string[] => [
    `to 3: append t1 after=${after}/${Math.min(after, 1)} entries=[${[1, 2, 3, 4]
      .slice(after)
      .map((number) => `${number}/1`)
      .join(' ')}] commit=4 last=4`,
  ]

  test.each<[string, number, ReturnType<typeof appendReject>, string[]]>([
    ['resends from the applied index', 0, appendReject(1, 3, 0), from(0)],
    ['keeps the match index after a timeout', 20, appendReject(1, 3, 0), from(2)],
    ['keeps the match index after ten timeouts', 200, appendReject(1, 3, 0), from(2)],
    ['drops the match index after eleven timeouts', 220, appendReject(1, 3, 0), from(0)],
    ['drops the match index if that entry is rejected', 20, appendReject(1, 2, 1), from(1)],
    ['skips to a higher applied index', 20, appendReject(1, 4, 3), from(3)],
    ['ignores the rejection of an entry that it has not sent', 0, appendReject(1, 5, 0), []],
    ['ignores a rejection of another term', 0, appendReject(2, 3, 0), []],
    ['ignores a rejection that reports more applied entries than it has', 0, appendReject(1, 3, 5), []],
  ])('%s', (_, ms, reject, lines) => {
    const script = committed(4)
    script.receive(3, appendAck(1, 2, 1))
    script.run(ms)
    expect([script.receive(3, reject), script.node.copies(1, 4)!.followers]).toEqual([lines, [2]])
  })
})

describe('a restarted follower', () => {
  test('gets the commit index at once', () => {
    const script = scriptedLeader()
    expect(script.receive(3, heartbeatAck(script.nowMs, { version: 2 * idsPerBoot }))).toEqual([
      'to 3: append t1 after=1/1 commit=1 last=1',
    ])
  })

  test('that may have lost entries is probed with its boot number, whenever it asks', () => {
    const script = scriptedLeader()
    script.run(100)
    const resync = (boot: number): string[] => script.receive(3, { kind: 'resyncRequest', boot })
    expect(resync(2)).toEqual(['to 3: append t1 after=0/0 entries=[1/1] commit=1 last=1 followerBoot=2'])
    script.receive(3, appendAck(1, 1, 1))
    expect(script.run(100)).toEqual([])
    for (const boot of [2, 1]) {
      expect(resync(boot)).toEqual(['to 3: append t1 after=1/1 commit=1 last=1 followerBoot=2'])
      script.receive(3, appendAck(1, 1, 1))
      expect(script.run(100)).toEqual([])
    }
  })

  test("does not get its boot number before the term's first entry is committed", () => {
    const script = scriptedFollower([1], 1)
    script.adopt([settled(1, 1), config(2, 2)])
    script.receive(3, { kind: 'resyncRequest', boot: 2 })
    expect(toMember(3, script.receive(1, prepareAck(2, '1/1')))).toEqual([
      'to 3: append t2 after=1/1 entries=[2/2] commit=1 last=2',
    ])
    expect(toMember(3, script.receive(1, appendAck(2, 2)))).toEqual([
      'to 3: append t2 after=2/2 commit=2 last=2 followerBoot=2',
    ])
  })
})

describe('a snapshot', () => {
  const sends = (id: string, fields: string, to = 4): string =>
    `to ${to}: snapshotChunk t1 id=${id} from=17/1 ${fields}`
  const records = [...'abcdefghijklmnop'].map((key) => `${key}=v`)

  /** Returns a leader with 17 committed entries, which has probed the new learner 4. */
  function withLearner(last = 17, options?: ScriptOptions): ScriptedNode {
    const script = committed(last, options)
    script.receive(3, appendAck(1, last, last))
    script.granting.add(4)
    expect(script.adopt([settled(1, 1)], [4])).toEqual([
      `to 4: append t1 after=${last - 1}/1 entries=[${last}/1] commit=${last} last=${last}`,
    ])
    script.run(25)
    return script
  }

  function begun(options?: ScriptOptions): ScriptedNode {
    const script = withLearner(17, options)
    expect(script.receive(4, appendReject(1, 16))).toEqual([sends('1.0', 'last=17')])
    return script
  }

  test('goes to a new learner one chunk at a time, and appends follow', () => {
    const script = begun()
    expect(script.node.held).toEqual({ outgoingSnapshots: 1 })
    expect(script.receive(4, chunkAck(1, 1))).toEqual([
      sends('1.1', `resume=(,,17,17/1) writes=[${records.slice(0, 8).join(' ')}] last=17`),
    ])
    expect(script.node.held).toEqual({ outgoingSnapshots: 1, chunkSlots: 1 })
    expect(toMember(4, script.write('q'))).toEqual([])
    expect(script.receive(4, chunkAck(1, 2))).toEqual([
      sends('1.2', `resume=(,h,17,17/1) writes=[${records.slice(8).join(' ')}] end=17/1 last=18`),
    ])
    expect(script.node.isCaughtUp(1, 4)).toBe(false)
    expect(script.receive(4, appendAck(1, 17, 17))).toEqual([
      'to 4: append t1 after=17/1 entries=[18/1] commit=17 last=18',
    ])
    expect([script.node.isCaughtUp(1, 4), script.node.held.outgoingSnapshots, script.node.held.chunkSlots]).toEqual([
      true,
      undefined,
      undefined,
    ])
  })

  test('does not go to a learner that lacks only 16 entries, or to a voting replica', () => {
    expect(withLearner(16).receive(4, appendReject(1, 15))[0]).toMatch(/^to 4: append t1 after=0\/0 /)
    expect(committed(17).receive(3, appendReject(1, 16))[0]).toMatch(/^to 3: append t1 after=0\/0 /)
  })

  test('goes to a voting replica that needs a trimmed entry', () => {
    const script = committed(17, { keptBytes: 0, checkpointBytes: 0, hasBacklog: false })
    script.run(5)
    expect(toMember(3, script.receive(3, appendReject(1, 16, 16)))).toEqual([sends('1.0', 'last=17', 3)])
  })

  test('resumes an interrupted one, also for a voting replica', () => {
    const script = committed(17)
    expect(script.receive(3, appendReject(1, 16, 0, resumePoint('', 'n', 16, '16/1')))).toEqual([
      sends('1.0', 'resume=(,n,16,16/1) last=17', 3),
    ])
    expect(script.receive(3, chunkAck(1, 1))).toEqual([
      sends('1.1', 'resume=(,n,16,17/1) writes=[p=v o=v p=v] end=17/1 last=17', 3),
    ])
  })

  test.each([
    ['of another term', chunkAck(2, 1)],
    ['of another snapshot', chunkAck(1, 1, 2)],
    ['of no chunk', chunkAck(1, 0)],
    ['of an earlier entry', appendAck(1, 16)],
    ['that rejects an append', appendReject(1, 0)],
  ])('is not advanced by a reply %s', (_, message) => {
    const script = begun()
    expect([script.receive(4, message), script.node.held]).toEqual([[], { outgoingSnapshots: 1 }])
  })

  test('repeats its chunk, and is given up after 100 retry periods', () => {
    const lines = begun().run(2220)
    expect(lines.slice(0, 10)).toEqual(
      [200, 400, 600, 800, 1000, 1200, 1400, 1600, 1800, 2000].map((ms) => `${ms} ${sends('1.0', 'last=17')}`),
    )
    expect(lines.slice(10)).toEqual(['2220 to 4: append t1 after=16/1 entries=[17/1] commit=17 last=17'])
  })

  test.each<[string, (script: ScriptedNode) => void]>([
    ['the learner is dropped', (script) => script.adopt([settled(1, 1)])],
    ['the leader steps down', (script) => script.adopt([settled(1, 1), config(2, 2)], [4])],
    ['the learner restarts', (script) => script.receive(4, heartbeatAck(script.nowMs, { version: 2 * idsPerBoot }))],
  ])('releases its scan and its chunk slot if %s', (_, interrupt) => {
    const script = begun({ messageBytes: 128, scannedPerTurn: 1 })
    script.receive(4, chunkAck(1, 1))
    expect(script.node.held).toEqual({ outgoingSnapshots: 1, chunkSlots: 1, storePassReaders: 1 })
    interrupt(script)
    expect({ ...script.node.held, inFlightBytes: undefined }).toEqual({})
  })

  test("waits for the commit of the term's first entry if its receiver is a learner", () => {
    const script = withLearner()
    script.adopt([settled(1, 1), config(2, 1)], [4])
    expect(script.receive(4, appendReject(2, 16))).toEqual([])
    expect(toMember(4, script.receive(2, appendAck(2, 18, 17)))).toEqual([
      'to 4: snapshotChunk t2 id=1.0 from=18/2 last=18',
    ])
  })

  test.each([
    ['at once', undefined, 0],
    ['after a chunk retry period if it could resume', resumePoint('', 'a', 1, '1/1'), 200],
  ])("begins before the term's first entry commits for a voting replica: %s", (_, resume, ms) => {
    const script = scriptedFollower([1, 1], 2, { keptBytes: 0, checkpointBytes: 0, hasBacklog: false })
    script.run(100)
    script.adopt([settled(1, 1), config(2, 2)])
    script.receive(3, prepareAck(2, '0/0'))
    const lines = [...script.receive(3, appendReject(2, 2, 0, resume)).map((line) => `0 ${line}`), ...script.run(200)]
    expect(lines.find((line) => line.includes('snapshotChunk'))).toBe(
      `${ms} to 3: snapshotChunk t2 id=1.0 from=2/1 last=3`,
    )
  })

  test.each<[string, (script: ScriptedNode) => void, boolean]>([
    ['the other follower acknowledges', () => {}, true],
    [
      'the other follower has been silent for two leases',
      (script) => {
        script.granting.delete(2)
        script.run(200)
      },
      false,
    ],
    [
      'the other follower has been silent for less',
      (script) => {
        script.granting.delete(2)
        script.run(199)
      },
      true,
    ],
    [
      'the other follower has timed out eleven times',
      (script) => {
        script.write('z')
        script.run(220)
      },
      false,
    ],
    [
      'the other follower needs a snapshot too',
      (script) => script.receive(2, appendReject(1, 2, 0, resumePoint('', '', 1, '1/1'))),
      false,
    ],
  ])('for a voting replica is throttled or not if %s', (_, steps, isThrottled) => {
    const script = committed(3)
    script.receive(3, appendReject(1, 2, 0, resumePoint('', '', 1, '1/1')))
    steps(script)
    script.receive(3, chunkAck(1, 1))
    expect([script.node.visited, script.node.scannedBytes > 0]).toEqual([2, isThrottled])
  })

  test('is one of at most 16 with a chunk in flight to a node, and the next one follows each acknowledgement', () => {
    const partitions = Array.from({ length: 18 }, (_, i) => i + 1)
    const script = scriptedLeader({ partitions })
    const resume = resumePoint('', '', 1, '1/1')
    script.receive(3, ...partitions.map((partition) => ({ ...appendReject(1, 1, 0, resume), partition })))
    const partitionsIn = (lines: string[]): string[] => lines.map((line) => /snapshotChunk (\S+)/.exec(line)![1]!)
    const lines = script.receive(3, ...partitions.map((partition) => chunkAck(1, 1, partition, partition)))
    expect([lines.length, script.node.held.chunkSlots]).toEqual([16, 18])
    expect(partitionsIn(script.receive(3, appendAck(1, 1, 1, 2), chunkAck(1, 2, 2, 2)))).toEqual(['p17:t1'])
    expect(partitionsIn(script.receive(3, chunkAck(1, 2, 3, 3)))).toEqual(['p18:t1'])
    expect(script.node.held.chunkSlots).toBe(16)
  })

  test.each([
    [0, [1, 1, 1, 1, 4, 8, 16, 32, 64, 64]],
    [3, [1, 1, 1, 1, 4, 8, 16, 16]],
    [15, [1, 1, 1, 1, 4, 4, 4]],
  ])('that waits for acknowledgements beside %i others has chunks of %j records', (others, sizes) => {
    const partitions = Array.from({ length: 1 + others }, (_, i) => i + 1)
    // One record fills a chunk of the initial size. Four such chunks are queued before the size changes.
    const script = scriptedLeader({ partitions, messageBytes: 128 * 21, scannedPerTurn: 1, keptBytes: 1 << 20 })
    const resume = resumePoint('', '', 1, '1/1')
    const reject = (partition: number) => ({ ...appendReject(1, 1, 0, resume), partition })
    for (const partition of partitions.slice(1)) {
      script.receive(3, reject(partition))
      script.receive(3, chunkAck(1, 1, partition - 1, partition))
    }
    for (let i = 100; i < 400; i++) script.write(`k${i}`)
    script.receive(2, appendAck(1, 301))
    script.receive(3, reject(1))
    const chunks = sizes.map((_, index) => script.receive(3, chunkAck(1, index + 1, 1 + others))[0]!)
    expect(chunks.map((chunk) => chunk.match(/k\d+=/g)!.length)).toEqual(sizes)
  })

  test('ends although each round trip brings ten times the writes that its first chunks hold', () => {
    const script = scriptedLeader({ messageBytes: 128 * 21, keptBytes: 1 << 20 })
    script.receive(3, appendReject(1, 1, 0, resumePoint('', '', 1, '1/1')))
    const chunks = Array.from({ length: 12 }, (_, round) => {
      script.write(...Array.from({ length: 10 }, (_, i) => `k${100 + 10 * round + i}`))
      script.receive(2, appendAck(1, 11 + 10 * round))
      return script.receive(3, chunkAck(1, round + 1)).join()
    })
    expect(chunks.filter((chunk) => chunk.includes(' end='))).toHaveLength(1)
  })
})
