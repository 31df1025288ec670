import { expect, test } from 'vitest'
import type { MemberNumber } from '../../port/identity.js'
import { modelReplica } from '../../testing/model-replica.js'
import { RepairHistory } from '../../testing/repair-bugs.js'
import { StrongHistory } from '../../testing/strong-history.js'
import { LastCopySaver } from './last-copy-saver.js'

const hasKey = (history: StrongHistory, member: MemberNumber, key: string): boolean =>
  key in history.member(member).store.contents(1)

/** Returns, for each of the member's checkpoints, whether it contains the key. */
const checkpointsWith = (history: StrongHistory, member: MemberNumber, key: string): boolean[] =>
  history.member(member).store.checkpoints.map((values) => values.has(`\x01${key}`))

/**
 * Simulates a cluster in which only the `damaged` members have the acknowledged writes `first` and `last`, and restart
 * with corrupt journals.
 */
function withDamagedJournals(count: number, damaged: readonly MemberNumber[]): RepairHistory {
  const owners = Array.from({ length: count }, (_, i) => i + 1)
  const history = new RepairHistory({ rates: owners.map(() => 1), owners, keptBytes: 1000, checkpointBytes: 1000 })
  const { answered } = history
  for (const key of ['first', 'last']) {
    history.write(1, key)
    history.run(3, [...damaged])
  }
  expect(history.answered - answered).toBe(2)
  for (const number of damaged) {
    history.member(number).storage.damage(0.5, 1)
    history.start(history.member(number))
  }
  return history
}

test.each([
  [3, [1, 2]],
  [5, [1, 2, 3]],
])('of %i owners, %j save the writes that only they have, then follow an intact journal', (count, damaged) => {
  const history = withDamagedJournals(count, damaged)
  expect(hasKey(history, 2, 'last'), 'a follower has its last entry only in the journal').toBe(false)
  history.run(1500)
  expect(history.partition.hasLosses).toBe(true)
  for (const { number, node } of history.members) {
    for (const key of ['first', 'last'])
      expect(checkpointsWith(history, number, key)).toEqual(damaged.includes(number) ? [true] : [])
    expect([hasKey(history, number, 'first'), node.damagedPartitions]).toEqual([false, 0])
  }
})

test('nothing is saved while an intact journal has every acknowledged write', () => {
  const history = new RepairHistory()
  history.member(2).storage.damage(0.5, 1)
  history.start(history.member(2))
  history.appoint(3)
  history.finish()
  expect(history.member(2).store.checkpoints).toEqual([])
})

test('the partition waits while a checkpoint fails, and the owner says why', () => {
  const history = withDamagedJournals(3, [1, 2])
  const { store, node } = history.member(2)
  store.keepFailure = 'no permission'
  history.run(1500)
  expect(node.lastCopySaver.blockedReason).toContain('no permission')
  expect(history.members.map((member) => member.node.leadsSince(1))).toEqual([0, 0, 0])
  expect([1, 2].map((number) => hasKey(history, number, 'first'))).toEqual([true, true])
  store.keepFailure = undefined
  history.run(1500)
  expect(node.lastCopySaver.blockedReason).toBeUndefined()
  expect([checkpointsWith(history, 2, 'last'), node.damagedPartitions]).toEqual([[true], 0])
})

test.each(['process', 'machine'])('an owner whose %s ends during the checkpoint takes another one', (what) => {
  const history = withDamagedJournals(3, [1, 2])
  const member = history.member(2)
  history.run(1)
  member.store.sync()
  member.storage.syncsImmediately = false
  for (let ms = 0; !member.store.isSyncing; ms++) {
    expect(ms).toBeLessThan(1000)
    member.storage.completeSync()
    history.run(1)
  }
  history.run(300)
  expect([member.store.checkpoints, hasKey(history, 2, 'first')]).toEqual([[], true])
  if (what === 'machine') history.loseUnsynced(member, 0, 0)
  member.storage.syncsImmediately = true
  history.start(member)
  history.run(1500)
  expect([checkpointsWith(history, 2, 'last'), member.node.damagedPartitions]).toEqual([[true], 0])
})

test('a learner saves a write that its leader has lost in a power cut, before it starts over', () => {
  const history = new StrongHistory({ rates: [1, 1], owners: [1] })
  const { storage } = history.member(1)
  const { store } = history.member(2)
  history.partition.learners = [2]
  for (const member of history.members) history.syncTopology(member)
  storage.syncsImmediately = false
  history.write(1, 'last')
  history.work(200, [1, 2])
  history.restartMachine(1, 0)
  storage.syncsImmediately = true
  store.keepFailure = 'no space'
  history.appoint(1)
  history.syncTopology(history.member(2))
  history.work(300, [1, 2])
  expect([1, 2].map((number) => hasKey(history, number, 'last'))).toEqual([false, true])
  store.keepFailure = undefined
  history.work(500, [1, 2])
  expect([checkpointsWith(history, 2, 'last'), hasKey(history, 2, 'last')]).toEqual([[true], false])
})

test('a checkpoint covers each complete replica that no earlier one has saved', () => {
  const [unsaved, partial, saved] = [1, 2, 3].map(() => modelReplica([1, 1], 2))
  partial!.partial = true
  const earlier = { commit: 2, progress: { isDurable: true } }
  saved!.checkpoint = earlier
  const restored: unknown[] = []
  const store = { keep: (_: number, done: (result: object) => void) => done({ directory: 'lost' }) }
  const deps = { store, sink: {}, now: { monotonicMs: 0, wallMs: 0 }, config: { chunkRetryMs: 1 } }
  const data = { restoreEntries: (replica: unknown) => restored.push(replica) }
  const saver = new LastCopySaver(deps as never, data as never, () => [unsaved!, partial!, saved!])
  expect([saver.save(unsaved!), saver.isSaved(partial!), saved!.checkpoint === earlier]).toEqual([true, false, true])
  expect(restored.map((each) => each === unsaved)).toEqual([true])
})
