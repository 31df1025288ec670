import { wallMsOf } from '@caskade/engine'
import { rounds } from '@caskade/engine/testing'
import { describe, expect, test } from 'vitest'
import { StoreError } from '../../store/store-error.js'
import type { Member } from '../../testing/strong-cluster.js'
import { StrongHistory } from '../../testing/strong-history.js'
import { runStrongHistory } from '../../testing/strong-world.js'
import type { StrongMessage } from './strong-message.js'

test('random histories keep every promise', () => {
  let answered = 0
  for (let seed = 1; seed <= rounds(300, 40); seed++) {
    try {
      answered += runStrongHistory({ seed }, seed % 10 === 0 ? 1000 : 300).answered
    } catch (error) {
      throw new Error(`seed ${seed}`, { cause: error })
    }
  }
  expect(answered).toBeGreaterThan(2000)
})

test('random histories with repairs in place and backlogs keep every promise', () => {
  for (let seed = 1; seed <= rounds(600, 40); seed++)
    expect(() => runStrongHistory({ seed, hasRepairs: true, hasBlocks: seed % 2 === 0 }), `seed ${seed}`).not.toThrow()
})

test('random histories with early trims and throttled stores keep every promise', () => {
  for (let seed = 1; seed <= rounds(600, 20); seed++) {
    const options = { seed, hasRepairs: true, hasBlocks: seed % 2 === 0, isSmall: true }
    expect(() => runStrongHistory(options), `seed ${seed}`).not.toThrow()
  }
})

test('a new leader reports a possible loss only once, although the throttle interrupts its first commit', () => {
  expect(() => runStrongHistory({ seed: 38, hasRepairs: true, hasBlocks: true, isSmall: true })).not.toThrow()
})

test('an owner that is only sent entries that it has forgotten gets later ones', () => {
  expect(() => runStrongHistory({ seed: 483 })).not.toThrow()
})

test('an owner that stops while it notes the end of a snapshot does not go on without its records', () => {
  expect(() => runStrongHistory({ seed: 101_901 })).not.toThrow()
})

test('after damage, an entry may have the number and the time of one that was lost', () => {
  expect(() => runStrongHistory({ seed: 501_126 })).not.toThrow()
})

test('followers that restart while nobody writes grant leases again', () => {
  const history = new StrongHistory()
  for (const number of [2, 3]) {
    history.start(history.member(number))
    history.syncTopology(history.member(number))
    history.work(150, [1, 2, 3])
  }
  history.read(1)
  history.turn(1)
  expect(history.answered).toBe(1)
})

test('an owner whose machine went down while nobody writes counts again', () => {
  const history = new StrongHistory()
  history.member(2).storage.syncsImmediately = false
  history.write(1)
  history.work(5, [1, 2, 3])
  history.restartMachine(2, 0)
  history.syncTopology(history.member(2))
  history.member(2).storage.syncsImmediately = true
  history.work(150, [1, 2, 3])
  history.appoint(2)
  history.work(250, [2, 3])
  history.write(2)
  history.work(5, [2, 3])
  expect(history.answered).toBe(2)
})

test('a promise of an earlier process is on disk before it is repeated', () => {
  const history = new StrongHistory()
  const { storage } = history.member(3)
  storage.syncsImmediately = false
  history.appoint(2)
  history.work(150, [2, 3])
  history.start(history.member(3))
  history.work(150, [2, 3])
  history.restartMachine(3, 0)
  storage.syncsImmediately = true
  history.write(1)
  history.work(20, [1, 3])
  history.work(200, [2, 3])
})

test('an answer to a heartbeat of an earlier process grants no lease', () => {
  const history = new StrongHistory()
  history.work(2000, [1, 2, 3])
  history.start(history.member(1))
  history.appoint(1)
  history.work(250, [1, 2, 3])
  // Deliver a heartbeat of the earlier process, whose send time is from the clock before the restart.
  history.deliver('heartbeat', 1, 2, ({ sentMs }) => sentMs > 2000)
  history.turn(2)
  history.deliver('heartbeatAck', 2, 1)
  history.appoint(2)
  history.work(250, [2, 3])
  history.write(2)
  history.work(5, [2, 3])
  history.read(1)
  history.turn(1)
  expect(history.answered).toBe(1)
})

test('a leader answers writes while others follow without a pause, though each must be synced', () => {
  const history = new StrongHistory({ rates: [1], durability: 'machine' })
  const { storage } = history.member(1)
  storage.syncsImmediately = false
  for (let i = 0; i < 10; i++) {
    history.write(1)
    storage.completeSync()
    history.turn(1)
  }
  expect(history.answered).toBeGreaterThan(5)
})

test('a new leader gets a journal whose way takes longer than the usual answer', () => {
  const history = new StrongHistory({ retryMs: 1 })
  history.write(1)
  history.work(5, [1, 3])
  history.appoint(2)
  history.work(300, [2, 3])
  history.write(2)
  history.work(10, [2, 3])
  expect(history.answered).toBe(2)
})

test('a leader whose machine was suspended answers nothing by its old leases', () => {
  const history = new StrongHistory()
  history.appoint(2)
  const since = history.nowMs
  history.work(250, [2, 3])
  history.write(2)
  history.work(5, [2, 3])
  // Simulate a suspension, during which the monotonic clock of member 1 stood still.
  history.member(1).startedAtMs += history.nowMs - since
  history.read(1)
  history.turn(1)
  expect(history.answered).toBe(1)
})

test('writes that a leader had not passed on are refused as soon as its successor has committed an entry', () => {
  const history = new StrongHistory()
  for (let i = 0; i < 3; i++) history.write(1)
  history.turn(1)
  history.appoint(2)
  history.work(150, [2, 3])
  expect(history.partition.waiting).toBe(3)
  history.work(50, [1, 2, 3])
  expect(history.partition.waiting).toBe(0)
  expect(history.answered).toBe(0)
})

test('a read does not go to the next leader if that one has a write that came after it', () => {
  const history = new StrongHistory()
  history.read(1)
  history.write(1)
  history.appoint(2)
  history.syncTopology(history.member(1))
  history.work(150, [1, 2, 3])
  expect(history.answered).toBe(2)
})

test('a node that reads two new rows soon after its start takes up the last one, although nobody writes', () => {
  const history = new StrongHistory({ rates: [1, 1], owners: [1] })
  const leader = history.member(1)
  history.start(leader)
  history.appoint(1)
  history.work(5, [1])
  history.syncTopology(leader)
  history.work(5, [1])
  for (const owners of [[1], [1, 2]]) history.partition.addConfig(1, owners)
  for (const member of history.members) history.syncTopology(member)
  history.work(300, [1, 2])
  expect(history.partitionConfigs.at(-1)).toMatchObject({ term: 4, settled: true })
})

test('a read that gets no lease is answered at its deadline, although nothing else happens', () => {
  const history = new StrongHistory()
  const { node } = history.member(1)
  // Give the leader the current topology, which records that the first entry of the leader's term is committed.
  history.syncTopology(history.member(1))
  history.work(200, [1, 2, 3])
  history.work(200, [1])
  history.read(1)
  expect(node.wakeAtMs).toBe(0)
  history.work(310, [1])
  expect(history.partition.waiting).toBe(0)
})

test('an owner that was removed drops what a leader sends that has not heard of it', () => {
  const history = new StrongHistory({ owners: [1, 2] })
  const { partition } = history
  const removed = history.member(3)
  partition.learners = [3]
  history.syncTopology(history.member(1))
  partition.learners = []
  history.syncTopology(removed)
  history.write(1)
  history.work(50, [1, 2, 3])
  expect(removed.store.contents(1)).toEqual({})
})

test('a follower that lacks many entries gets them without a pause', () => {
  const history = new StrongHistory({ retryMs: 1000, messageBytes: 1 })
  history.work(3000, [1, 2, 3])
  for (let i = 0; i < 20; i++) history.write(1)
  history.work(100, [1, 2])
  expect(history.answered).toBe(20)
  history.work(1500, [1, 2, 3])
  expect(history.member(1).node.isCaughtUp(1, 3)).toBe(true)
})

test('a turn looks only once at each read that waits for a lease', () => {
  const history = new StrongHistory()
  const leader = history.member(1)
  history.work(200, [1])
  for (let i = 0; i < 100; i++) history.read(1)
  let clockReads = 0
  const { monotonicMs, wallMs } = history.clock(leader)
  leader.node.tick({
    wallMs,
    get monotonicMs() {
      clockReads++
      return monotonicMs
    },
  })
  expect(clockReads).toBeLessThan(200)
  expect(history.partition.waiting).toBe(100)
})

test('a leader that hears nothing of its successor delays it by one lease', () => {
  const history = new StrongHistory()
  history.appoint(2)
  history.work(130, [1, 2, 3], ({ kind }, to) => to === 1 && kind !== 'heartbeatAck')
  history.write(2)
  history.work(5, [2, 3])
  expect(history.answered).toBe(1)
})

test('the next leader does not wait for ever if it hears late that the one before goes on in another term', () => {
  const history = new StrongHistory({ secondReplicas: [1, 2] })
  const [first, second] = history.partitions
  // Member 1 leads the second partition, so it keeps requesting leases.
  history.partition = second!
  for (const member of history.members) history.syncTopology(member)
  history.work(200, [1, 2, 3])
  history.partition = first!
  history.appoint(1)
  for (let turns = 0; turns < 2; turns++) history.turn(1)
  history.appoint(2)
  history.turn(2)
  history.deliver('append', 1, 2, ({ term }) => term === 2)
  history.work(500, [1, 2, 3])
  history.write(2)
  history.work(5, [1, 2, 3])
  expect(history.answered).toBe(1)
})

test('a partition without a majority does not hold back the log of the others', () => {
  const history = new StrongHistory({ secondReplicas: [1], keptBytes: 0, checkpointBytes: 0 })
  const { storage } = history.member(1)
  const [first, second] = history.partitions
  history.write(1)
  history.work(1, [1])
  const { lsn } = storage
  history.partition = second!
  history.syncTopology(history.member(1))
  history.work(20, [1])
  for (let i = 0; i < 50; i++) {
    history.write(1)
    history.work(3, [1])
  }
  expect(storage.begin).toBeGreaterThan(lsn)
  expect(history.answered).toBe(50)
  history.partition = first!
  history.work(20, [1, 2, 3])
  expect(history.answered).toBe(51)
})

test('an owner that refuses the entries of one partition takes those of the next one in the same frame', () => {
  const history = new StrongHistory({ secondReplicas: [1, 2, 3] })
  history.partition = history.partitions[1]!
  for (const member of history.members) history.syncTopology(member)
  history.work(150, [1, 2, 3])
  // Member 2 misses an entry of the first partition.
  history.partition = history.partitions[0]!
  history.write(1)
  history.turn(1)
  for (history.partition of history.partitions) history.write(1)
  const frame: StrongMessage[] = []
  history.work(1, [1, 2], (message, to) => to === 2 && frame.push(message) > 0)
  expect(frame.filter(({ kind }) => kind === 'append')).toMatchObject([{ partition: 1 }, { partition: 2 }])
  history.member(2).node.receive(1, frame, history.clock(history.member(2)))
  history.work(3, [1, 2], (_, to) => to === 2)
  expect(history.partitions.map(({ answered }) => answered)).toEqual([0, 1])
})

/** Simulates a cluster in which member 1 is the only voting replica and never fsyncs, and member 2 is a learner. */
function withLearner(options: ConstructorParameters<typeof StrongHistory>[0] = {}) {
  const history = new StrongHistory({ rates: [1, 1], owners: [1], ...options })
  history.partition.learners = [2]
  for (const member of history.members) history.syncTopology(member)
  const leader = history.member(1)
  leader.storage.syncsImmediately = false
  return { history, leader, learner: history.member(2) }
}

test('a learner begins anew if its leader has lost what it had applied', () => {
  const { history, leader, learner } = withLearner()
  history.write(1)
  history.work(50, [1, 2])
  expect(learner.store.contents(1)).not.toEqual({})
  history.restartMachine(1, 0)
  leader.storage.syncsImmediately = true
  history.appoint(1)
  history.work(100, [1, 2])
  expect(learner.store.contents(1)).toEqual(leader.store.contents(1))
})

test('a learner begins anew if its leader has fewer entries than it has given back', () => {
  const { history, leader, learner } = withLearner({ keptBytes: 0, checkpointBytes: 0 })
  for (let i = 0; i < 10; i++) {
    history.write(1)
    history.work(10, [1, 2])
  }
  history.restartMachine(1, 0)
  leader.storage.syncsImmediately = true
  history.appoint(1)
  history.work(300, [1, 2])
  expect(leader.node.isCaughtUp(1, 2)).toBe(true)
  expect(learner.store.contents(1)).toEqual(leader.store.contents(1))
})

test('an owner acknowledges nothing that it cannot compare', () => {
  const { history, leader, learner } = withLearner({ keptBytes: 0, checkpointBytes: 0 })
  for (let i = 0; i < 5; i++) {
    history.write(1)
    history.work(5, [1, 2])
    learner.store.sync()
  }
  history.restartMachine(1, 0)
  leader.storage.syncsImmediately = true
  history.appoint(1)
  history.work(10, [1])
  // The learner's entries differ from the leader's at the same indexes, but the learner knows only the term of its last
  // entry.
  history.appoint(1, [1, 2])
  history.syncTopology(learner)
  history.work(1, [1, 2])
  history.write(1)
  history.work(50, [1, 2])
  history.appoint(2, [2])
  history.work(150, [2])
  history.read(2)
  history.turn(2)
})

test('an owner that follows reads what it has applied, if that is new enough', () => {
  const history = new StrongHistory()
  const here = (since = 0) => {
    const member = history.member(3)
    return member.node.readHere(1, since, history.clock(member))
  }
  history.write(1)
  history.work(100, [1, 2, 3])
  const { appliedTime } = history.member(1).node.status(1)!
  expect(here(appliedTime)).toBeDefined()
  expect(here(appliedTime + 1)).toBeUndefined()
  history.write(1)
  history.work(100, [1, 2, 3])
  expect(here(appliedTime + 1)).toBeDefined()
  // After a restart, the store may reflect entries that the journal does not show as committed.
  history.start(history.member(3))
  history.syncTopology(history.member(3))
  expect(here()).toBeUndefined()
  history.work(100, [1, 2, 3])
  expect(here(appliedTime + 1)).toBeDefined()
})

test('a learner that is given up during its snapshot holds up no other one', () => {
  const history = new StrongHistory({
    owners: [1],
    keptBytes: 0,
    checkpointBytes: 0,
    messageBytes: 1,
    scannedPerTurn: 1,
  })
  for (const key of 'abcdefghijkl') history.operate(history.member(1), key, true)
  history.work(20, [1])
  const learn = (learner: number) => {
    history.partition.learners = [learner]
    for (const member of history.members) history.syncTopology(member)
  }
  learn(2)
  history.work(5, [1, 2])
  // Learner 2 stops responding.
  history.work(50, [1])
  learn(3)
  history.work(300, [1, 3])
  expect(history.member(3).store.contents(1)).toEqual(history.member(1).store.contents(1))
})

test('a learner gets a snapshot although the journal does not go back to where its reading began', () => {
  const history = new StrongHistory({
    rates: [1, 1],
    owners: [1],
    keptBytes: 5,
    checkpointBytes: 5,
    scannedPerTurn: 1,
  })
  for (let i = 0; i < 100; i++) history.operate(history.member(1), `${i}`, true)
  for (let ms = 0; ms < 50; ms++) {
    history.write(1)
    history.work(1, [1])
  }
  history.partition.learners = [2]
  for (const member of history.members) history.syncTopology(member)
  for (let ms = 0; ms < 500; ms++) {
    history.write(1)
    history.work(1, [1, 2])
  }
  expect(history.member(1).node.isCaughtUp(1, 2)).toBe(true)
})

test('an owner knows how old the records of a snapshot are', () => {
  const history = new StrongHistory({ owners: [1, 2], keptBytes: 0, checkpointBytes: 0 })
  for (let i = 0; i < 5; i++) {
    history.write(1)
    history.work(5, [1, 2])
  }
  history.partition.learners = [3]
  for (const member of history.members) history.syncTopology(member)
  const [leader, , learner] = history.members
  const key = history.partition.keyOf('a')
  for (let ms = 0; ms < 100; ms++) {
    history.write(1)
    history.work(1, [1, 2, 3])
    const { appliedTime } = leader!.node.status(1)!
    const view = learner!.node.readHere(1, appliedTime, history.clock(learner!))
    if (view !== undefined) expect(view.getEntry(key)?.version).toBe(appliedTime)
  }
  history.work(150, [1, 2, 3])
  const { appliedTime } = leader!.node.status(1)!
  expect(learner!.node.readHere(1, appliedTime, history.clock(learner!))).toBeDefined()
})

test('if the process ends during a turn, the journal has what the store has', () => {
  const history = new StrongHistory()
  for (let i = 0; i < 2; i++) {
    history.write(1)
    history.work(5, [1, 2])
  }
  const member = history.member(3)
  history.deliver('append', 1, 3, ({ prevIndex: before, commit }) => before === 1 && commit === 1)
  history.deliver('append', 1, 3, ({ prevIndex: before, commit }) => before === 2 && commit === 2)
  expect(member.store.contents(1)).toEqual({ a: 'a37' })
  history.start(member)
  const [stored] = member.storage.stored()
  expect(stored!.journal.last).toBeGreaterThanOrEqual(2)
})

test.each(['after', 'during'])('a learner that is no longer needed %s its snapshot removes its records', (when) => {
  const small = { keptBytes: 0, checkpointBytes: 0, messageBytes: 1, scannedPerTurn: 1 }
  const history = new StrongHistory({ owners: [1], ...small })
  for (const key of 'abcdefgh') history.operate(history.member(1), key, true)
  history.work(20, [1])
  const learn = (...learners: number[]) => {
    history.partition.learners = learners
    for (const member of history.members) history.syncTopology(member)
  }
  learn(2)
  const { node, store } = history.member(2)
  for (let ms = 0; ms < 300 && (when === 'after' || store.contents(1).b === undefined); ms++) history.work(1, [1, 2])
  expect([store.contents(1).b !== undefined, node.status(1)!.partial]).toEqual([true, when === 'during'])
  learn()
  history.work(100, [1, 2])
  expect(store.contents(1)).toEqual({})
  expect(node.status(1)!.partial).toBe(false)
})

test('a node keeps the records that it has given away while it gathers erasers, unless it is to learn them again', () => {
  const history = new StrongHistory({ owners: [1] })
  const { node, store } = history.member(2)
  const learn = (...learners: number[]) => {
    history.partition.learners = learners
    for (const member of history.members) history.syncTopology(member)
    node.batchRangeDeleters(true)
    history.work(300, [1, 2])
  }
  history.write(1)
  learn(2)
  learn()
  expect([store.contents(1).a !== undefined, node.status(1)!.partial]).toEqual([true, true])
  learn(2)
  expect(node.status(1)!.partial).toBe(false)
  expect(store.contents(1)).toEqual(history.member(1).store.contents(1))
})

test('if the process ends while an owner gives up its records, it goes on with that', () => {
  const history = new StrongHistory({ keptBytes: 0, checkpointBytes: 0 })
  const { storage, store } = history.member(3)
  for (const key of 'abc') history.operate(history.member(1), key, true)
  history.work(50, [1, 2, 3])
  for (let i = 0; i < 5; i++) {
    history.write(1)
    history.work(5, [1, 2])
  }
  const records = store.contents(1)
  history.work(50, [1, 2, 3], ({ kind }) => kind === 'snapshotChunk')
  storage.commit = () => {
    throw new Error('the process ends')
  }
  expect(() => {
    history.deliver('snapshotChunk', 1, 3)
    history.turn(3)
  }).toThrow('the process ends')
  Reflect.deleteProperty(storage, 'commit')
  history.start(history.member(3))
  if (!history.member(3).node.status(1)!.partial) expect(store.contents(1)).toEqual(records)
})

test('a leader whose disk refuses the first entry of its next term forgets what it had not committed', () => {
  const history = new StrongHistory()
  const { storage } = history.member(1)
  history.write(1)
  history.appoint(1)
  storage.append = () => {
    throw new StoreError('CASKADE_DISK_FULL', 'the disk is full')
  }
  history.turn(1)
  Reflect.deleteProperty(storage, 'append')
  for (let ms = 0; ms < 300; ms++) {
    history.read(1)
    history.work(1, [1, 2, 3])
  }
  history.appoint(1)
  history.work(300, [1, 2, 3])
  const { answered } = history
  history.write(1)
  history.work(5, [1, 2, 3])
  expect(history.answered).toBe(answered + 1)
})

test('if all disks are nearly full, values are refused before they are in a journal', () => {
  const history = new StrongHistory()
  const { number } = history.partition
  const leader = history.member(1)
  history.write(1)
  history.work(5, [1, 2, 3])
  for (const { store } of history.members) store.isNearlyFull = true
  history.work(200, [1, 2, 3])
  expect(history.members.map((member) => member.node.refusals.refuses(member.number))).toEqual([true, true, true])
  const applied = () => history.members.map(({ node }) => node.status(number)!.applied)
  const before = applied()

  history.write(1)
  history.work(50, [1, 2, 3])
  expect([history.answered, applied()]).toEqual([1, before])

  for (const { store } of history.members) store.isNearlyFull = false
  history.write(1)
  history.work(50, [1, 2, 3])
  expect([history.answered, leader.node.refusals.refuses(1)]).toEqual([2, false])
})

test('a leader whose disk refuses what is committed goes on with reads, and says that it should not lead', () => {
  const history = new StrongHistory()
  const [first, second] = history.members
  first!.store.apply = () => {
    throw new StoreError('CASKADE_DISK_FULL', 'the disk is full')
  }
  history.write(1)
  history.work(5, [1, 2, 3])
  // Let the leases expire, so that the read has to wait for new ones.
  history.nowMs += 200
  history.operate(first!, 'b', false)
  history.work(50, [1, 2, 3])
  expect(history.answered).toBe(1)
  expect(first!.node.refusals.refuses(1)).toBe(true)
  history.appoint(2)
  history.work(300, [1, 2, 3])
  expect([1, 3].map((member) => second!.node.isCaughtUp(1, member))).toEqual([false, true])
  Reflect.deleteProperty(first!.store, 'apply')
  history.work(6000, [1, 2, 3])
  expect(second!.node.isCaughtUp(1, 1)).toBe(true)
})

test('while a full disk keeps a leader from finishing recovery, the time of the partition does not run ahead', () => {
  const history = new StrongHistory()
  const leader = history.member(2)
  history.appoint(2)
  history.work(150, [2, 3], ({ kind }) => kind === 'prepareAck')
  leader.storage.isFull = true
  history.work(5000, [2, 3])
  leader.storage.isFull = false
  history.work(50, [2, 3])
  const { leads, appliedTime } = leader.node.status(1)!
  expect(leads).toBe(true)
  expect(wallMsOf(appliedTime) - history.clock(leader).wallMs).toBeLessThanOrEqual(history.config.leaseMs)
})

test('what has expired stays so if the clock of the leader is put back', () => {
  const history = new StrongHistory({ rates: [1], owners: [1] })
  const { node } = history.member(1)
  const key = history.partition.keyOf('a')
  const now = history.clock(history.member(1))
  const readAt = (wallMs: number) => {
    const found = node.begin(1, { ...now, wallMs })!.getEntry(key)
    node.abort()
    return found
  }
  node.begin(1, now)!.putSync(key, key, { expiresAt: now.wallMs + 1000 })
  history.partition.began(1, 'a', '', '')
  node.end(1, now.monotonicMs + 1e6)
  expect(readAt(now.wallMs + 500)).toBeDefined()
  expect(readAt(now.wallMs + 1000)).toBeUndefined()
  expect(readAt(now.wallMs + 500)).toBeUndefined()
})

describe('what has expired at a leader stays so at the next one', () => {
  /** Simulates a cluster in which member 1 has written a record that expires after 300 ms. */
  function withRecord() {
    const history = new StrongHistory()
    const [first, second] = history.members as [Member, Member]
    const key = history.partition.keyOf('a')
    const now = history.clock(first)
    first.node.begin(1, now)!.putSync(key, Buffer.from('value'), { expiresAt: now.wallMs + 300 })
    history.partition.began(1, 'a', 'value', '')
    first.node.end(1, now.monotonicMs + 1000)
    const readAt = (member: Member) => {
      const found = member.node.begin(1, history.clock(member))!.getEntry(key)
      member.node.abort()
      return found
    }
    return { history, first, second, readAt }
  }

  test('if its clock is behind', () => {
    const { history, first, second, readAt } = withRecord()
    second.clockSetBackMs = 5000
    history.work(299, [1, 2, 3])
    expect(readAt(first)).toBeDefined()
    history.work(1, [1, 2, 3])
    expect(readAt(first)).toBeUndefined()
    history.appoint(2)
    history.work(150, [2, 3])
    expect(readAt(second)).toBeUndefined()
  })

  test('if the clock of the leader was ahead for a moment', () => {
    const { history, first, second, readAt } = withRecord()
    history.work(10, [1, 2, 3])
    first.clockSetBackMs = -5000
    readAt(first)
    first.clockSetBackMs = 0
    history.work(50, [1, 2, 3])
    expect(readAt(first)).toBeUndefined()
    history.appoint(2)
    history.work(150, [2, 3])
    expect(readAt(second)).toBeUndefined()
  })

  test.each([false, true])('if only the leader itself can tell how late it was (after a start: %s)', (hasRestarted) => {
    const { history, first, second, readAt } = withRecord()
    history.work(10, [1, 2, 3])
    second.clockSetBackMs = 5000
    history.work(290, [1, 3])
    expect(readAt(first)).toBeUndefined()
    if (hasRestarted) history.start(first)
    history.appoint(2)
    history.syncTopology(first)
    history.work(300, [1, 2])
    expect(readAt(second)).toBeUndefined()
  })
})

test.each<[string, (history: StrongHistory) => readonly number[]]>([
  [
    'the leader hands over',
    (history) => {
      history.appoint(2)
      history.syncTopology(history.member(1))
      return [1, 2, 3]
    },
  ],
  [
    'the leader dies',
    (history) => {
      history.appoint(2)
      return [2, 3]
    },
  ],
  [
    'a machine has just gone down',
    (history) => {
      history.restartMachine(3, 0)
      history.appoint(2)
      return [1, 2, 3]
    },
  ],
  [
    'its own machine has just gone down',
    (history) => {
      history.restartMachine(2, 0)
      history.appoint(2)
      return [1, 2, 3]
    },
  ],
  [
    'its own machine went down, and it has caught up',
    (history) => {
      history.restartMachine(2, 0)
      history.work(150, [1, 2, 3])
      history.appoint(2)
      return [2, 3]
    },
  ],
])('the time of a new leader is not ahead of the clocks, so nothing expires early: %s', (_, change) => {
  const history = new StrongHistory()
  history.write(1)
  history.work(37, [1, 2, 3])
  const working = change(history)
  const second = history.member(2)
  for (let ms = 0; second.node.leadsSince(1) === 0 && ms < 1000; ms++) history.work(1, working)
  const now = history.clock(second)
  expect(second.node.begin(1, now)!.nowMs).toBe(now.wallMs)
})

test.each(['ranges', 'records'])('a follower with damaged %s heals although nobody writes', (mark) => {
  const history = new StrongHistory()
  const [first, second] = history.members as [Member, Member]
  history.write(1)
  history.work(200, [1, 2, 3])
  second.store.corrupt(0)
  if (mark === 'ranges') second.store.scrub()
  else {
    second.store.repair(true)
    history.start(second)
  }
  history.work(2, [2])
  expect(second.node.damagedPartitions).toBe(1)
  history.work(300, [1, 2, 3])
  expect(second.node.damagedPartitions).toBe(0)
  expect(second.store.contents(1)).toEqual(first.store.contents(1))
})

test.each(['none', 'process', 'machine'])(
  'an owner whose applied entries were overwritten says so, and takes the records of the leader (restart: %s)',
  (restart) => {
    const history = new StrongHistory()
    const [first, , third] = history.members as [Member, Member, Member]
    const losses: string[] = []
    history.partition.onKnownLoss = (_, why) => void losses.push(why)
    // Member 2 acknowledges a write without storing it, as if its disk had been rolled back to an old copy.
    history.write(1)
    history.turn(1)
    const matchIndex = first.node.status(1)!.applied + 1
    first.node.receive(2, [{ kind: 'appendAck', partition: 1, term: 1, matchIndex, applied: 0 }], history.clock(first))
    history.turn(1)
    expect(first.store.contents(1).a).toBeDefined()
    for (const { store } of history.members) store.onApply = () => {}
    if (restart === 'process') history.start(first)
    if (restart === 'machine') history.restartMachine(1, 1, 1)
    history.appoint(3)
    history.work(300, [2, 3])
    history.syncTopology(first)
    history.work(600, [1, 2, 3])
    expect(losses).toEqual(['overwritten'])
    expect(first.store.checkpoints.map((values) => values.has('\x01a'))).toEqual([true])
    expect(first.store.contents(1)).toEqual(third.store.contents(1))
  },
)

test('a partition that moves away while it heals counts as damaged no more', () => {
  const history = new StrongHistory({ rates: [1, 1, 1, 1] })
  history.write(1)
  history.work(100, [1, 2, 3, 4])
  history.startDamaged(4)
  const { node } = history.member(4)
  for (let i = 0; i < 400 && !node.status(1)!.partial; i++) history.work(1, [1, 2, 3, 4])
  expect(node.damagedPartitions).toBe(1)
  history.appoint(1, [1, 2, 3])
  history.work(300, [1, 2, 3])
  for (const member of history.members) history.syncTopology(member)
  history.work(1000, [1, 2, 3, 4])
  expect(node.damagedPartitions).toBe(0)
})

test('a loss is reported although the leader that has found it is replaced before its first entry is committed', () => {
  const history = new StrongHistory({ rates: [1, 1] })
  for (const { storage } of history.members) storage.syncsImmediately = false
  history.write(1)
  history.work(20, [1, 2])
  expect(history.answered).toBe(1)
  for (const member of history.members) {
    history.restartMachine(member.number, 0)
    member.storage.syncsImmediately = true
  }
  history.appoint(1)
  history.work(300, [1, 2], ({ kind }) => kind === 'appendAck')
  history.appoint(2, [2])
  // Unless the loss is reported, the new leader would silently replace the lost entry with another one.
  history.work(300, [1, 2])
  history.write(2)
  history.work(20, [2])
  expect(history.answered).toBe(2)
})

test('of two owners, one that remembers everything is enough to know that nothing is lost', () => {
  const history = new StrongHistory({ rates: [1, 1] })
  const { partition } = history
  const losses: number[] = []
  partition.onLoss = (_, leader) => losses.push(leader)
  history.member(2).storage.syncsImmediately = false
  history.write(1)
  history.work(5, [1, 2])
  expect(history.answered).toBe(1)
  history.restartMachine(2, 0)
  history.member(2).storage.syncsImmediately = true
  history.appoint(2)
  history.work(250, [1, 2])
  history.write(2)
  history.work(5, [1, 2])
  expect(history.answered).toBe(2)
  expect(losses).toEqual([])
})

test('a new leader of two owners takes over a write that the other one had not passed on', () => {
  const history = new StrongHistory({ rates: [1, 1] })
  history.write(1)
  history.appoint(2)
  history.syncTopology(history.member(1))
  history.work(250, [1, 2])
  expect(history.answered).toBe(1)
})

test('an owner that had begun anew as a learner causes no false alarm', () => {
  expect(() => runStrongHistory({ seed: 2438 })).not.toThrow()
})

test('a write that must be synced is answered in the turn after the sync', () => {
  const history = new StrongHistory({ rates: [1], durability: 'machine', retryMs: 1000 })
  history.work(1000, [1])
  for (let answered = 1; answered <= 20; answered++) {
    history.write(1)
    history.work(2, [1])
    expect(history.answered).toBe(answered)
  }
})

test('a follower whose disk is full seldom tries to write, is seldom asked to, and catches up later', () => {
  const history = new StrongHistory()
  const [first, , third] = history.members
  let attempts = 0
  third!.storage.append = () => {
    attempts++
    throw new StoreError('CASKADE_DISK_FULL', 'the disk is full')
  }
  history.write(1)
  history.work(5, [1, 2, 3])
  for (let i = 0; i < 10; i++) history.deliver('append', 1, 3)
  expect(attempts).toBe(1)
  history.work(2000, [1, 2, 3])
  expect(attempts).toBeLessThan(20)
  Reflect.deleteProperty(third!.storage, 'append')
  history.work(500, [1, 2, 3])
  expect(third!.node.status(1)!.applied).toBe(first!.node.status(1)!.applied)
})

test('after a hand-over, the old leader answers its last write without waiting for a timer', () => {
  const history = new StrongHistory({ retryMs: 1000 })
  const answered = history.answered
  history.write(1)
  history.appoint(2)
  for (const member of history.members) history.syncTopology(member)
  history.work(50, [1, 2, 3])
  expect(history.answered).toBe(answered + 1)
})

test('a leader that is asked by its successor releases its leases, also before it has read the new row', () => {
  // With four replicas, the old and the new leader do not form a majority.
  const history = new StrongHistory({ rates: [1, 1, 1, 1], retryMs: 1000 })
  history.appoint(2)
  history.work(15, [1, 2, 3, 4])
  expect(history.member(2).node.status(history.partition.number)?.leads).toBe(true)
})

test('a snapshot is not given up while the pass over the store has not filled a piece yet', () => {
  const history = new StrongHistory({
    rates: [1, 1],
    owners: [1],
    retryMs: 1,
    scannedPerTurn: 1,
    messageBytes: 1 << 30,
  })
  for (let i = 0; i < 300; i++) history.operate(history.member(1), `key${i}`, true)
  history.work(20, [1])
  history.partition.learners = [2]
  for (const member of history.members) history.syncTopology(member)
  history.work(500, [1, 2])
  expect(history.member(2).node.status(1)).toMatchObject({ applied: 301, partial: false })
})

test('an owner with half a snapshot takes the entries of the next leader', () => {
  const history = new StrongHistory({ owners: [1, 2] })
  for (let i = 0; i < 20; i++) history.write(1)
  history.work(20, [1, 2])
  history.partition.learners = [3]
  for (const member of history.members) history.syncTopology(member)
  history.work(30, [1, 2, 3], ({ kind }) => kind === 'chunkAck')
  expect(history.member(3).node.status(1)).toMatchObject({ partial: true })
  history.appoint(2, [1, 2, 3])
  history.work(500, [2, 3])
  expect(history.member(3).node.status(1)).toMatchObject({ applied: 22, partial: false })
})
