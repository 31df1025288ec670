import { expect, test } from 'vitest'
import { StrongHistory } from '../../testing/strong-history.js'

/**
 * Simulates a cluster in which member 1 is the only replica of the keys `a` to `c`, and `b` is corrupt. Member 2 holds
 * the second partition.
 */
function withDamagedRecord() {
  const history = new StrongHistory({ rates: [1, 1], owners: [1], secondReplicas: [2], hasBacklog: true })
  const member = history.member(1)
  for (const key of 'abc') history.write(1, key)
  history.work(20, [1])
  member.store.corruptKey(history.partition.keyOf('b'))
  return { history, member, records: member.store.contents(1) }
}

test('a copy that meets damage of the only owner waits, while the owner serves and erases nothing', () => {
  const { history, member, records } = withDamagedRecord()
  // A learner gets a snapshot only if there are many entries.
  for (let i = 0; i < 20; i++) history.write(1, 'd')
  history.work(5, [1])
  history.partition.learners = [2]
  for (const each of history.members) history.syncTopology(each)
  history.work(300, [1, 2])
  expect([member.store.damage, member.node.isCaughtUp(1, 2)]).toEqual([expect.any(String), false])
  expect([member.node.refusals.refuses(1), member.store.isCorrupt]).toEqual([false, true])
  const { answered } = history
  history.write(1, 'e')
  history.work(5, [1, 2])
  expect(history.answered).toBe(answered + 1)
  expect(member.store.contents(1)).toMatchObject(records)
})

test.each([
  ['in no readable entry', 0.99],
  ['in an entry that is applied again', 0],
])('with a damaged journal and a damaged record %s, the only owner serves and waits for no repair', (_, offset) => {
  const { history, member, records } = withDamagedRecord()
  member.store.corruptKey(history.partition.keyOf('c'))
  member.storage.damage(offset, 1)
  history.start(member)
  history.partition = history.partitions[1]!
  history.partition.settle(1)
  history.syncTopology(member)
  history.partition = history.partitions[0]!
  history.appoint(1)
  history.work(500, [1])
  expect(member.node.leadsSince(1)).toBeGreaterThan(0)
  expect([member.node.damagedPartitions, member.node.refusals.refuses(1)]).toEqual([0, false])
  expect(member.store.contents(1)).toEqual(records)
  expect(history.partition.hasLosses).toBe(true)
})
