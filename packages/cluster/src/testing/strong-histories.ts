import type { StrongMessage } from '../strong/journal/strong-message.js'
import { Violation } from './checked-partition.js'
import type { StrongModules } from './strong-cluster.js'
import { StrongHistory } from './strong-history.js'

/** Returns a scripted test cluster in which only members 1 and `other` have an acknowledged write. */
function withWriteAt(other: number, modules: StrongModules | undefined): StrongHistory {
  const history = new StrongHistory({ modules })
  history.write(1)
  history.work(5, [1, other])
  return history
}

/**
 * Scripted test scenarios that random testing seldom finds. Each passes on the real code, but breaks a guarantee if the
 * deliberate bug of the same name is injected. See `strongBugs`.
 */
export const strongHistories: Record<string, (modules?: StrongModules) => void> = {
  'a promise is not on disk before it is sent'(modules) {
    const history = new StrongHistory({ modules })
    const { storage } = history.member(3)
    storage.syncsImmediately = false
    history.appoint(2)
    history.work(150, [2, 3])
    history.restartMachine(3, 0)
    storage.syncsImmediately = true
    // With the bug, member 3 has promised to follow the new leader, but lost that promise in the power loss. It then
    // follows the old leader, member 1, again.
    history.write(1)
    history.work(20, [1, 3])
    history.work(200, [2, 3])
  },

  'an owner that has given up its damaged journal stays whole'(modules) {
    const history = withWriteAt(3, modules)
    history.startDamaged(3)
    history.deliver('append', 1, 3)
    history.work(5, [3])
    history.appoint(2)
    history.work(300, [2, 3])
  },

  'the journal of an owner with damaged records does not count'(modules) {
    const history = withWriteAt(3, modules)
    history.startDamaged(3)
    history.appoint(2)
    history.work(300, [2, 3])
    if (history.member(3).store.contents(1).a === undefined)
      throw new Violation('the write is lost, or not learned again')
  },

  'a leader with damaged records serves'(modules) {
    const history = withWriteAt(2, modules)
    const { node, store } = history.member(1)
    // Leave a write pending at the leader, so that the leader cannot step down when it detects the corruption below.
    history.operate(history.member(1), 'b', true)
    store.corrupt(0)
    store.scrub()
    history.work(3, [1])
    if (node.isHealing) throw new Error('the damage has not been removed')
    history.read(1)
    history.turn(1)
  },

  'a promise is forgotten with the data'(modules) {
    const history = new StrongHistory({ modules, rates: [1, 1], owners: [1] })
    history.appoint(2, [1, 2])
    history.work(200, [1, 2])
    history.appoint(2, [2])
    history.work(50, [1, 2])
    history.syncTopology(history.member(1))
    history.write(2)
    history.work(50, [1, 2])
    history.member(1).knownConfigs.clear()
    history.start(history.member(1))
    // Member 1 reads an old configuration, in which it was the sole replica.
    history.syncTopology(history.member(1), 1)
    history.work(200, [1])
  },

  'a leader that restarts takes up its old term'(modules) {
    const history = new StrongHistory({ modules, rates: [1, 1, 1, 1, 1] })
    history.member(1).storage.syncsImmediately = false
    history.write(1)
    history.turn(1)
    history.deliver('append', 1, 2)
    history.restartMachine(1, 0)
    history.member(1).storage.syncsImmediately = true
    history.syncTopology(history.member(1))
    history.work(200, [1, 3, 4, 5])
    // If the restarted leader has wrongly resumed its old term, two different entries now have the same index and term.
    history.work(200, [1, 2, 3, 4, 5])
  },

  'copies of entries of earlier terms commit them'(modules) {
    const history = new StrongHistory({ modules, messageBytes: 1 })
    history.write(1)
    history.appoint(2)
    history.work(200, [2, 3], ({ kind }) => kind === 'append')
    history.appoint(1)
    // Member 3 receives the entry of the write from term 1, but not the next entry, which is the first of the new term.
    history.work(250, [1, 3], (message) => message.kind === 'append' && message.prevIndex === 1)
    history.work(30, [1, 3], (message) => message.kind === 'append' && message.prevIndex === 2)
    history.appoint(2)
    history.work(250, [2, 3])
  },

  'a late message cuts the journal'(modules) {
    const history = new StrongHistory({ modules })
    for (const prevIndex of [1, 2]) {
      history.write(1)
      history.turn(1)
      history.deliver('append', 1, 2, (message) => message.prevIndex === prevIndex)
    }
    history.turn(2)
    history.deliver('append', 1, 2, ({ prevIndex }) => prevIndex === 1)
    history.deliver('appendAck', 2, 1, ({ matchIndex }) => matchIndex === 3)
    history.turn(1)
    history.appoint(3)
    history.work(250, [2, 3])
  },

  'acknowledgements of other terms count'(modules) {
    const history = new StrongHistory({ modules, rates: [1, 1, 1, 1, 1] })
    for (let i = 0; i < 3; i++) history.write(1)
    history.turn(1)
    history.deliver('append', 1, 2)
    history.turn(2)
    history.appoint(3)
    history.work(200, [3, 4, 5])
    history.appoint(1)
    history.work(250, [1, 4, 5])
    history.write(1)
    history.work(10, [1, 4])
    // Deliver a stale acknowledgement: member 2 had entry 4 of term 1.
    history.deliver('appendAck', 2, 1, ({ matchIndex }) => matchIndex === 4)
    history.turn(1)
    history.appoint(5)
    history.work(250, [2, 3, 5])
  },

  'a lease does not allow for the drift of clocks'(modules) {
    const history = new StrongHistory({ modules, rates: [0.9, 1.1, 1.1] })
    history.appoint(2)
    history.compete([2, 3])
  },

  'a leader goes on after rows of other leaders'(modules) {
    const history = new StrongHistory({ modules })
    history.appoint(2)
    history.work(200, [2, 3])
    history.appoint(1)
    history.work(250, [1, 2, 3])
  },

  'a leader releases its leases and goes on'(modules) {
    const history = new StrongHistory({ modules })
    history.appoint(2)
    history.syncTopology(history.member(1))
    history.turn(1)
    for (const member of [2, 3]) history.deliver('leaseRelease', 1, member)
    history.work(10, [2, 3])
    history.write(2)
    history.work(5, [2, 3])
    history.read(1)
    history.turn(1)
  },

  'an owner drops its data before the row without it is settled'(modules) {
    const history = new StrongHistory({ modules })
    history.write(1)
    history.work(10, [1, 2])
    history.partition.addConfig(3, [1, 3])
    history.syncTopology(history.member(2))
    history.appoint(3, [1, 2, 3])
    history.work(250, [2, 3])
  },

  'an owner drops its data because of an old row'(modules) {
    const history = new StrongHistory({ modules })
    history.appoint(1, [1, 3])
    history.work(50, [1, 3])
    history.appoint(1, [1, 2, 3])
    history.write(1)
    history.work(50, [1, 2])
    history.syncTopology(history.member(2), 2)
    history.appoint(3)
    history.work(250, [2, 3])
  },

  'an owner counts again after an old message'(modules) {
    const history = new StrongHistory({ modules })
    history.member(2).storage.syncsImmediately = false
    for (let i = 0; i < 2; i++) {
      history.write(1)
      history.work(5, [1, 2])
    }
    history.restartMachine(2, 0)
    history.member(2).storage.syncsImmediately = true
    history.deliver('append', 1, 2, ({ prevIndex }) => prevIndex === 1)
    history.appoint(3)
    history.work(250, [2, 3])
  },

  'a snapshot replaces a journal that has its last entry'(modules) {
    const history = new StrongHistory({ modules, keptBytes: 0, checkpointBytes: 0 })
    for (let i = 0; i < 3; i++) {
      history.write(1)
      history.turn(1)
    }
    // Make the leader trim the first of the three writes from its journal, while it believes that member 2 is missing
    // that write.
    for (const prevIndex of [1, 2]) {
      history.deliver('append', 1, 3, (message) => message.prevIndex === prevIndex)
      history.turn(3)
      history.deliver('appendAck', 3, 1)
      history.turn(1)
      history.member(1).store.sync()
    }
    history.work(30, [1])
    for (const prevIndex of [1, 2, 3])
      history.deliver('append', 1, 2, (message) => message.prevIndex === prevIndex && message.commit === 1)
    history.turn(2)
    history.deliver('appendAck', 2, 1)
    history.turn(1)
    history.deliver('snapshotChunk', 1, 2)
    history.appoint(3)
    history.work(250, [2, 3])
  },

  'records of a snapshot are added to old ones'(modules) {
    const history = new StrongHistory({ modules, scannedPerTurn: 1, keptBytes: 0, checkpointBytes: 0 })
    for (const key of 'ABCDEFGHIJKLMNOPQRSTUVWXYZ') history.operate(history.member(1), key, true)
    history.work(120, [1, 2, 3])
    for (let i = 0; i < 5; i++) {
      history.write(1)
      history.work(5, [1, 2])
    }
    // Give the leader more event loop turns, so that it reads its records for the snapshot faster than member 3 deletes
    // its old ones.
    history.work(200, [1, 1, 1, 1, 1, 1, 1, 1, 2, 3])
    history.appoint(3)
    history.work(150, [1, 2, 3])
    history.read(3)
    history.turn(3)
  },

  'a snapshot lacks what was written while it was read'(modules) {
    const history = new StrongHistory({
      modules,
      rates: [1, 1],
      owners: [1],
      scannedPerTurn: 1,
      keptBytes: 0,
      checkpointBytes: 0,
    })
    for (const key of 'abcdefghijklmnopqrstuvwxyz') history.operate(history.member(1), key, true)
    history.work(20, [1])
    history.partition.learners = [2]
    for (const member of history.members) history.syncTopology(member)
    // Write to the leader in the middle of its scan for member 2's snapshot: after the scan has read the first record,
    // but before it has read the last.
    history.work(30, [1, 2])
    history.write(1)
    history.work(100, [1, 2])
    history.appoint(2, [1, 2])
    history.work(150, [1, 2])
    history.read(2)
    history.turn(2)
  },

  'a snapshot lacks entries of which its records have something'(modules) {
    const history = new StrongHistory({ modules, keptBytes: 0, checkpointBytes: 0 })
    const { storage } = history.member(1)
    for (let i = 0; i < 5; i++) {
      history.write(1)
      history.work(5, [1, 2])
    }
    storage.syncsImmediately = false
    history.member(2).storage.syncsImmediately = false
    history.operate(history.member(1), 'b', true)
    history.work(5, [1, 2])
    storage.syncsImmediately = true
    // Restart member 1. Its store has the write of `b`, but its journal does not record that this write was applied.
    history.start(history.member(1))
    history.appoint(1)
    history.work(300, [1, 3], ({ kind }, to) => to === 1 && kind === 'appendAck')
    // Members 1 and 2, the only replicas with the write of `b` in their journals, both lose that entry.
    history.restartMachine(2, 0)
    history.member(2).storage.syncsImmediately = true
    storage.damage(0, storage.lsn)
    history.start(history.member(1))
    history.appoint(3)
    history.work(300, [1, 2, 3])
    history.operate(history.member(3), 'b', false)
    history.turn(3)
  },

  'damage takes promises'(modules) {
    const history = new StrongHistory({ modules })
    const third = history.member(3)
    history.appoint(2)
    history.work(300, [2, 3])
    third.storage.damage(0, third.storage.lsn)
    history.start(third)
    // Member 1 does not know of its successor, and must not get member 3's acknowledgement.
    history.write(1)
    history.work(400, [1, 3])
  },

  'a damaged journal is better than others'(modules) {
    const history = new StrongHistory({ modules, rates: [1, 1] })
    const [first, second] = history.members
    second!.storage.syncsImmediately = false
    history.write(1)
    history.work(5, [1, 2])
    // After this power loss, member 2 still has the acknowledged write, but cannot prove that its journal has lost
    // nothing.
    history.restartMachine(2, 1)
    second!.storage.syncsImmediately = true
    first!.storage.damage(0, first!.storage.lsn)
    first!.store.crash(0)
    history.start(first!)
    history.appoint(1)
    history.work(300, [1, 2])
    // Member 2 has replaced member 1 as leader. Give member 2 the topology that says so.
    history.syncTopology(second!)
    history.work(400, [1, 2])
    if (first!.store.contents(1).a === undefined) throw new Violation('a write was given up that member 2 had')
  },

  'a learner that has restarted keeps what its leader has lost'(modules) {
    const history = new StrongHistory({ modules, rates: [1, 1], owners: [1] })
    const [leader, learner] = history.members
    history.partition.learners = [2]
    for (const member of history.members) history.syncTopology(member)
    leader!.storage.syncsImmediately = false
    history.operate(leader!, 'b', true)
    history.work(50, [1, 2])
    // Restart the learner. Its store has the write of `b`, but its journal does not record that this write was applied.
    history.start(learner!)
    history.restartMachine(1, 0)
    leader!.storage.syncsImmediately = true
    history.appoint(1)
    history.syncTopology(learner!)
    history.write(1)
    history.work(100, [1, 2])
    history.appoint(2, [1, 2])
    history.work(200, [1, 2])
    history.operate(learner!, 'b', false)
    history.turn(2)
  },

  'the longest journal wins, whatever its last term'(modules) {
    const history = new StrongHistory({ modules })
    for (let i = 0; i < 5; i++) history.write(1)
    history.appoint(2)
    history.work(200, [2, 3])
    history.appoint(3)
    history.work(250, [1, 3])
    // Member 3 may have found that member 1 has the better journal, and handed leadership to it. Give member 1 the
    // latest topology, so that it would take over.
    history.syncTopology(history.member(1))
    history.work(250, [1, 3])
  },

  'an acknowledgement covers all that the owner has'(modules) {
    const history = withConflictingTail(modules)
    history.work(200, [3, 4, 5], ({ kind }, to) => kind === 'append' && to === 5)
    history.work(60, [2, 3], (message) => message.kind === 'append' && message.prevIndex === 3)
    history.appoint(5)
    history.work(250, [1, 2, 5])
  },

  'an owner applies what it has not compared'(modules) {
    const history = withConflictingTail(modules)
    history.work(200, [3, 4, 5])
    history.work(60, [2, 3], (message) => message.kind === 'append' && message.prevIndex === 3)
  },

  'an appointed leader does not wait for the lease that it has granted'(modules) {
    const history = new StrongHistory({ modules })
    history.work(120, [1, 2])
    history.appoint(2)
    history.compete([2, 3])
  },

  'an owner promises at once after a restart'(modules) {
    const history = new StrongHistory({ modules })
    for (const number of [2, 3]) history.start(history.member(number))
    history.appoint(2)
    history.compete([2, 3])
  },

  'an owner that was asked for a higher term goes on granting leases'(modules) {
    const history = new StrongHistory({ modules })
    history.appoint(2)
    history.compete([1, 2, 3], ({ kind }, to) => to === 1 && kind !== 'heartbeatAck')
  },

  'a lease counts from its answer'(modules) {
    const history = new StrongHistory({ modules })
    history.work(500, [1, 2, 3])
    // The restart resets member 1's monotonic clock.
    history.start(history.member(1))
    history.appoint(1)
    history.work(250, [1, 2, 3])
    history.appoint(2)
    history.compete([2, 3])
  },

  'a read that waits for an entry needs no lease'(modules) {
    const history = new StrongHistory({ modules })
    history.write(1)
    history.turn(1)
    history.deliver('append', 1, 2)
    history.turn(2)
    history.appoint(2)
    history.work(200, [2, 3])
    history.write(2)
    history.work(5, [2, 3])
    history.read(1)
    history.turn(1)
    history.deliver('appendAck', 2, 1, ({ term }) => term === 1)
    history.turn(1)
  },

  'a leader counts entries that are not synced'(modules) {
    const history = new StrongHistory({ modules, rates: [1], durability: 'machine' })
    history.member(1).storage.syncsImmediately = false
    history.write(1)
    history.turn(1)
    history.restartMachine(1, 0)
    history.member(1).storage.syncsImmediately = true
    history.appoint(1)
    history.work(20, [1])
  },

  'a damaged owner keeps its records when another node leads'(modules) {
    const history = new StrongHistory({ modules })
    const member = history.member(3)
    const { storage } = member
    storage.syncsImmediately = false
    for (const key of 'ab') history.operate(history.member(1), key, true)
    history.work(30, [1, 2, 3])
    storage.sync()
    storage.completeSync()
    // The store loses the writes of both `a` and `b`, and the journal loses the write of `a`.
    history.loseUnsynced(member, 1, 0)
    storage.damage((storage.lsn - 2) / storage.lsn, 1)
    storage.syncsImmediately = true
    history.start(member)
    history.syncTopology(member)
    history.work(200, [1, 2, 3])
    if (member.store.contents(1).a === undefined) throw new Violation('member 3 has not learned the write again')
    history.appoint(3)
    history.work(250, [2, 3])
    history.read(3)
    history.turn(3)
  },

  'a new entry gets the time of a lost one'(modules) {
    const history = new StrongHistory({ modules })
    for (const { storage } of history.members) storage.syncsImmediately = false
    history.work(1000, [1, 2, 3])
    history.write(1)
    history.work(20, [1, 2, 3])
    for (const member of history.members) {
      member.clockSetBackMs = 5000
      history.restartMachine(member.number, 0)
      member.storage.syncsImmediately = true
    }
    history.appoint(2)
    history.work(300, [1, 2, 3])
  },

  'an entry counts before its time is reserved'(modules) {
    const history = new StrongHistory({ modules, rates: [1], owners: [1] })
    const member = history.member(1)
    member.storage.syncsImmediately = false
    // The member's clock is 20 seconds ahead until the power loss.
    member.clockSetBackMs = -20_000
    history.write(1)
    history.work(5, [1])
    history.restartMachine(1, 0)
    member.clockSetBackMs = 0
    member.storage.syncsImmediately = true
    history.appoint(1)
    history.work(20, [1])
  },

  'the first entry of a term is not synced'(modules) {
    const history = new StrongHistory({ modules })
    const isAppend = ({ kind }: StrongMessage) => kind === 'append'
    history.appoint(2)
    history.work(200, [2, 3], isAppend)
    history.appoint(1)
    history.work(250, [1, 3], isAppend)
    history.appoint(2)
    history.work(250, [2, 3])
    // Members 2 and 3 keep their entry of term 2 through the power losses. With the bug, they lose their entry of term
    // 4. Member 1's journal then looks newer than theirs, because it ends with an entry of term 3.
    history.restartMachine(2, 0)
    history.restartMachine(3, 0.5, 0)
    history.appoint(2)
    history.work(400, [1, 2, 3], ({ kind }, to) => kind === 'append' && to === 3)
  },
}

/**
 * Returns a scripted test cluster with conflicting journal tails. Members 1 and 2 have entries 2 to 5 of term 1, and
 * member 3 has only those up to 3. Member 3 has been appointed leader twice, so its entries 4 and 5 will be different.
 */
function withConflictingTail(modules: StrongModules | undefined): StrongHistory {
  const history = new StrongHistory({ modules, rates: [1, 1, 1, 1, 1], messageBytes: 1 })
  for (let i = 0; i < 4; i++) history.write(1)
  history.work(30, [1, 2])
  history.work(60, [1, 3], (message) => message.kind === 'append' && message.prevIndex > 2)
  history.appoint(3)
  history.work(200, [3, 4, 5], ({ kind }) => kind === 'append')
  history.appoint(3)
  return history
}
