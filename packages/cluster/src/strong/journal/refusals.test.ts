import { expect, test, vi } from 'vitest'
import { StoreError } from '../../store/store-error.js'
import { append, chunk, heartbeat, heartbeatAck, prepare, storedKeyOf } from '../../testing/scripted-messages.js'
import { scriptedFollower, scriptedLeader } from '../../testing/scripted-node.js'
import { hiddenKind } from './locks.js'

test('a node whose disk has refused a write pauses for a retry period, and says so for 5 seconds', () => {
  const script = scriptedFollower([1], 1)
  script.storage.isFull = true
  expect(script.receive(1, append(1, '1/1', [1]))).toEqual(['failed CASKADE_DISK_FULL'])
  script.storage.isFull = false
  script.run(19)
  expect(script.receive(1, append(1, '1/1', [1]), prepare(1), chunk(1, '1/1', 0))).toEqual([])
  expect(script.receive(1, { kind: 'fetchEntries', partition: 1, term: 1, prevIndex: 1, prevTerm: 1 })).toHaveLength(1)
  script.run(1)
  expect(script.receive(1, append(1, '1/1', [1]))).toEqual(['log 2/1', 'to 1: appendAck t1 match=2 applied=1'])
  script.run(4979)
  expect(script.receive(1, heartbeat())).toEqual(['to 1: heartbeatAck follows=[t1] refuses'])
  script.run(1)
  expect(script.receive(1, heartbeat())).toEqual(['to 1: heartbeatAck follows=[t1]'])
})

test('a leader believes the latest report of each follower', () => {
  const script = scriptedLeader()
  const refusing = (): boolean[] => [1, 2, 3].map((member) => script.node.refusals.refuses(member))
  for (const member of [2, 3]) script.receive(member, heartbeatAck(100, { refuses: true }))
  expect([refusing(), script.node.refusals.isPausing, script.node.isCaughtUp(1, 2)]).toEqual([
    [false, true, true],
    false,
    false,
  ])
  script.receive(2, heartbeatAck(100))
  script.node.refusals.isStopping = true
  expect([refusing(), script.node.isCaughtUp(1, 2)]).toEqual([[true, false, true], true])
})

test('a nearly full disk rejects puts, but not deletions or locks, and is reported once', () => {
  const script = scriptedLeader({ owners: [1] })
  script.store.isNearlyFull = true
  for (const key of 'ab') expect(() => script.put(key)).toThrow('the disk is nearly full')
  expect([script.node.view.hasWritten, script.turn(), script.node.refusals.refuses(1)]).toEqual([
    false,
    ['failed CASKADE_DISK_FULL'],
    true,
  ])
  script.command((view) => view.deleteSync(storedKeyOf('a')))
  script.command((view) => view.putHidden(hiddenKind.token, Buffer.from('t'), Buffer.from('r'), 1))
  expect(script.turn().filter((line) => line.startsWith('answer'))).toEqual(['answer 3 ok', 'answer 4 ok'])
  script.store.isNearlyFull = false
  script.run(25)
  expect(script.node.refusals.refuses(1)).toBe(false)
})

test('a write that the log refuses is rolled back, and gets no outcome', () => {
  const script = scriptedLeader({ owners: [1] })
  const { batches } = script.node.view
  script.storage.isFull = true
  const batch = batches.current + 1
  expect(() => script.put('a')).toThrow('the disk is full')
  script.storage.isFull = false
  expect([batches.isValid(batch), script.turn(), script.node.held]).toEqual([false, ['failed CASKADE_DISK_FULL'], {}])
})

test('an error that is not from the disk is not handled', () => {
  const script = scriptedFollower([1], 1)
  vi.spyOn(script.storage, 'append').mockImplementation(() => {
    throw new TypeError('a bug')
  })
  expect(() => script.receive(1, append(1, '1/1', [1]))).toThrow('a bug')
})

test('corruption that is neither in the store nor in an entry counts as a refused write', () => {
  const script = scriptedFollower([1], 1)
  script.node.refusals.onError(new StoreError('CASKADE_CORRUPTION', 'elsewhere'))
  expect([script.turn(), script.node.refusals.isPausing]).toEqual([['failed CASKADE_CORRUPTION'], true])
})

test("corruption of a sole replica's store pauses only its scans", () => {
  const script = scriptedLeader({ owners: [1] })
  script.write('a')
  expect(script.corrupt('a')).toEqual(['only copy damaged'])
  const { refusals } = script.node
  refusals.onError(new StoreError('CASKADE_CORRUPTION', 'a record'))
  expect([script.turn(), refusals.isPausing, refusals.passesResumeAtMs]).toEqual([[], false, 300])
  refusals.onError(new StoreError('CASKADE_IO', 'a write'))
  expect(script.turn()).toEqual(['failed CASKADE_IO'])
})

test('a node whose store is removing corruption reports no failed write, but should not lead', () => {
  const script = scriptedFollower([1], 1)
  script.storage.syncsImmediately = false
  script.corrupt('k1')
  script.node.refusals.onError(new StoreError('CASKADE_CORRUPTION', 'a record'))
  expect([script.turn(), script.node.refusals.refuses(2), script.node.refusals.refuses(1)]).toEqual([[], true, false])
})
